"""Expressions. One without tables is computed by its site's own function, from the frame.

Any other is a query for the session; the function then only converts the row that comes back.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sql.ast.query import Select, Values
from sql.ast.walk import walk
from sql.binder import bound as b
from sql.binder.calling.by_rules import follow_rules
from sql.binder.coerce import coerce
from sql.binder.collations.assignment import assign_to_expression
from sql.binder.inlining import Inliner
from sql.binder.literals.time_literals import with_read_times
from sql.binder.overloads.user_routines import check_execute
from sql.binder.query import bind_query
from sql.binder.scopes.names import ProgramVariable
from sql.binder.statement import new_state
from sql.errors import CardinalityViolation, SqlError, SqlSyntaxError
from sql.functions.builtin import REGISTRY
from sql.parser.rules import STANDARD
from sql.planner.walk import has_subquery, rewrite
from sql.plpgsql.arrays import only_looks
from sql.plpgsql.conversions import converted
from sql.plpgsql.folding import folded
from sql.plpgsql.records import anonymous_layout
from sql.plpgsql.sites import BodyEnvironment, Site
from sql.types.base import NO_TYPMOD
from sql.types.catalog import TEXT, UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.node import Node
    from sql.binder.state import BindState
    from sql.planner.compiler.codegen import Writer
    from sql.planner.compiler.writer import Value
    from sql.plpgsql.frame import Frame
    from sql.plpgsql.mentions import Mentions
    from sql.plpgsql.syntax import Fragment
    from sql.programs.host import ProgramStatement
    from sql.types.base import Row, SqlType


class ExpressionWriter:
    """Binds the select list of a site, and writes what is computed from it."""

    def __init__(self, site: Site, writer: Writer, mentions: Mentions) -> None:
        self._site = site
        self._writer = writer
        self._mentions = mentions
        self._host = site.environment.host
        self.state: BindState = new_state(self._host.context.catalog, REGISTRY, ())
        self.state.variables = mentions
        self._references = list(mentions.parameters)
        for index, reference in enumerate(self._references):
            writer.columns[index] = mentions.code(writer, reference)

    def without_tables(self, query: Select) -> Sequence[b.BoundExpr] | None:
        """Return the select list of a query that is nothing else, or None."""
        if query.from_items or has_query(query):
            return None
        with self._site.binding():
            plan = bind_query(self.state, query, None, resolve=False).plan
        if self.state.needs.has_system_values:
            return None  # Only a whole statement is checked for their uses.
        if self._host.rules is not STANDARD:
            plan = follow_rules(b.BoundStatement("select", plan, (), ()), self._host.rules).plan
        if isinstance(plan, b.ProjectPlan) and isinstance(plan.input, b.OneRow):
            return None if has_subquery(plan) else plan.expressions
        return None

    def fetched(self, query: Select) -> Sequence[b.BoundExpr]:
        """Write what runs a query, and return the columns of its row: NULLs if it has none."""
        writer, mentions = self._writer, self._mentions
        statement = self._site.prepare(query, mentions)
        bound = statement.bound()
        assert bound is not None
        fetch = writer.constant(partial(_only_row, statement, self._site.fragment.text))
        writer.line(f"r = {fetch}({mentions.tuple_code(writer)})")
        for at, column in enumerate(bound.columns):
            index = len(self._references) + at
            writer.columns[index] = f"(r and r[{at:d}])"
            mentions.columns.append(ProgramVariable(index, column.type, column.typmod))
        return [b.ParameterRef(each.index, each.type, each.typmod) for each in mentions.columns]

    def value(self) -> b.BoundExpr:
        """Return the site's fragment as one value; a literal of no type is a text."""
        query = self._site.parsed.statement
        assert isinstance(query, Select)
        values = self.without_tables(query) or self.fetched(query)
        if len(values) != 1:
            error = SqlSyntaxError(f"query returned {len(values)} columns")
            raise _of_query(error, self._site.fragment.text)
        value = values[0]
        return self.planned(coerce(self.state, value, TEXT) if value.type is UNKNOWN else value)

    def planned(self, expression: b.BoundExpr) -> b.BoundExpr:
        """Return an expression with its collations worked in, and its constant parts computed."""
        with self._site.binding():
            if self.state.collated:
                expression = assign_to_expression(self.state, expression, (), ())
            if self.state.needs.routines:
                expression = Inliner(self.state).rewrite(expression)
            expression = with_read_times(expression, self.state.catalog, self._site.first_formats)
            return folded(expression, self._host.context)

    def emit(self, expression: b.BoundExpr) -> Value:
        """Write what computes an expression; 42501 for a function that may not be called."""
        check_execute(self.state.catalog, self.state.needs.routines)
        return self._writer.emit(rewrite(expression, self._over_frame))

    def _over_frame(self, node: Any) -> b.BoundExpr | None:
        """Make columns of the parameters: the writer knows where those are."""
        if isinstance(node, b.ParameterRef):
            return b.ColumnVar(node.index, node.type, node.typmod)
        if not only_looks(node):
            return None
        if isinstance(node, b.SubscriptExpr):
            subscripts = rewrite(node.subscripts, self._over_frame)
            return replace(node, operand=self._unsettled(node.operand), subscripts=subscripts)
        assert isinstance(node, b.CallExpr)
        rest = rewrite(node.args[1:], self._over_frame)
        return replace(node, args=(self._unsettled(node.args[0]), *rest))

    def _unsettled(self, array: b.BoundExpr) -> Any:
        """Read an array variable as it is (``sql.plpgsql.arrays``)."""
        if isinstance(array, b.ParameterRef) and array.index < len(self._references):
            variable, field = self._references[array.index]
            if not field:
                self._writer.columns[-variable.slot] = f"v[{variable.slot:d}]"
                return b.ColumnVar(-variable.slot, array.type, array.typmod)
        return rewrite(array, self._over_frame)


class TypedSite(Site):
    """An expression of any type: ``run`` returns (value, type)."""

    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Compute the value."""
        expressions = ExpressionWriter(self, writer, mentions)
        value = expressions.value()
        writer.line(f"return {expressions.emit(value).code}, {writer.constant(value.type)}")

    def text(self, frame: Frame) -> str | None:
        """Return the value as a client would see it."""
        return self.environment.assigner.text(*self.run(frame))


class ValueSite(Site):
    """An expression whose value ``run`` returns as one of a given type."""

    def __init__(
        self,
        environment: BodyEnvironment,
        fragment: Fragment,
        sql_type: SqlType,
        typmod: int = NO_TYPMOD,
    ) -> None:
        super().__init__(environment, fragment)
        self._target = sql_type, typmod

    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Compute and convert the value."""
        expressions = ExpressionWriter(self, writer, mentions)
        value = converted(expressions.state, expressions.value(), *self._target)
        writer.line(f"return {expressions.emit(value).code}")


class RowSite(Site):
    """A list of expressions: ``run`` returns (row, layout)."""

    def write(self, writer: Writer, mentions: Mentions) -> None:
        """Compute the values."""
        expressions, query = ExpressionWriter(self, writer, mentions), self.parsed.statement
        assert isinstance(query, Select)
        values = expressions.without_tables(query) or expressions.fetched(query)
        codes = "".join(f"{expressions.emit(expressions.planned(v)).code}, " for v in values)
        layout = anonymous_layout(tuple(value.type for value in values), ())
        writer.line(f"return ({codes}), {writer.constant(layout)}")


def has_query(tree: Node) -> bool:
    """Tell whether a query stands below the root of a tree."""
    return any(isinstance(node, Select | Values) and node is not tree for node in walk(tree))


def _only_row(statement: ProgramStatement, text: str, values: Row) -> Row | None:
    rows = statement.execute(values, 2).rows
    if len(rows) > 1:
        raise _of_query(CardinalityViolation("query returned more than one row"), text)
    return rows[0] if rows else None


def _of_query(error: SqlError, text: str) -> SqlError:
    return error.add_context(f"query: {text}")
