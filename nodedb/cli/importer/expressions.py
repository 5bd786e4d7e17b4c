"""Translates the expressions and queries of MySQL and SQLite with sqlglot.

sqlglot carries the syntax over. What is added here follows from types: both dialects mix truth
values, numbers and texts, which we keep apart.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any, Final

import sqlglot
from sqlglot import exp
from sqlglot.errors import ParseError, SqlglotError

from nodedb.cli.importer.expression_types import (
    NUMBERS,
    TEXTS,
    ExpressionKinds,
    alternatives,
    kind_of_type,
)
from nodedb.cli.importer.functions import (
    as_text,
    mysql_function,
    rendered,
    shared_function,
    sqlite_function,
    written,
)
from nodedb.cli.importer.quoting import folded_name
from nodedb.cli.importer.words import NotUnderstood

if TYPE_CHECKING:
    from nodedb.cli.importer.definitions import SourceTable

_COMPARISONS: Final = (
    *(exp.EQ, exp.NEQ, exp.GT, exp.GTE, exp.LT, exp.LTE, exp.NullSafeEQ, exp.NullSafeNEQ),
    *(exp.In, exp.Between),
)
_BY_ORDER: Final = (exp.Max, exp.Min, exp.GT, exp.GTE, exp.LT, exp.LTE)
_COMPUTING: Final = (
    *(exp.Add, exp.Sub, exp.Mul, exp.Div, exp.Mod, exp.Neg, exp.Sum, exp.Avg, exp.Abs),
    *(exp.BitwiseAnd, exp.BitwiseOr),
)
_OF_TEXTS: Final = (
    *(exp.Lower, exp.Upper, exp.Trim, exp.Substring, exp.Left, exp.Right, exp.Replace, exp.Pad),
)


class DialectTranslator:
    """A ``SqlTranslator`` for ``mysql`` or ``sqlite``."""

    def __init__(self, dialect: str, *, is_case_sensitive: bool) -> None:
        self.database = ""
        """The source's own name, with which it may qualify its tables."""
        self._dialect = dialect
        self._is_case_sensitive = is_case_sensitive
        self._relations: dict[str, dict[str, str]] = {}
        self._kinds = ExpressionKinds({}, "")
        logging.getLogger("sqlglot").setLevel(logging.CRITICAL)  # What fails is listed.

    def learn(self, relation: str, types: dict[str, str]) -> None:
        """Take note of the types of a table's or view's columns."""
        self._relations[relation] = types

    def expression(self, text: str, table: SourceTable, wanted: str = "") -> str:
        """Translate an expression over a table's columns; ``wanted`` is a type."""
        return self._translate(text, table.name, kind_of_type(wanted))

    def query(self, text: str) -> str:
        """Translate a view's query."""
        return self._translate(text, "", "")

    def _translate(self, text: str, own: str, wanted: str) -> str:
        self._kinds = ExpressionKinds(self._relations, own)
        try:
            holder = exp.Paren(this=sqlglot.parse_one(text, read=self._dialect))
            is_query = isinstance(holder.this, exp.Query)
            if isinstance(holder.this, (exp.Alias, exp.Command)) or not (own or is_query):
                raise NotUnderstood(f"not understood: {text[:60]}")
            self._resolve_names(holder, own)
            for node in reversed(list(holder.this.dfs())):
                self._convert_arguments(node)
                if (other := self._counterpart(node)) is not None:
                    node.replace(other)
            if wanted == "boolean":
                self._to_condition(holder.this)
            elif wanted in NUMBERS:
                self._to_number(holder.this)
            return rendered(holder.this)
        except ParseError as error:
            near = error.errors[0].get("highlight") if error.errors else None
            raise NotUnderstood(f'not understood at "{near or text[:40]}"') from None
        except (SqlglotError, RecursionError, IndexError) as error:
            raise NotUnderstood(f"not translated: {error}") from None

    # Names

    def _resolve_names(self, tree: Any, own: str) -> None:
        for select in tree.find_all(exp.Select):
            for output in list(select.expressions):
                if not isinstance(output, (exp.Alias, exp.Column, exp.Star)):
                    name = output.sql(self._dialect, comments=False)
                    output.replace(exp.alias_(output.copy(), name, quoted=True))
        for column in list(tree.find_all(exp.Column)):
            is_string = self._dialect == "sqlite" and own and column.this.args.get("quoted")
            if is_string and folded_name(column.name) not in self._relations.get(own, {}):
                column.replace(exp.Literal.string(column.name))
        for identifier in tree.find_all(exp.Identifier):
            identifier.set("this", folded_name(identifier.name))
            identifier.set("quoted", value=True)
        for node in tree.find_all(exp.Table, exp.Column):
            if node.text("db").lower() in (self.database, "main"):
                node.set("db", None)
        for column in list(tree.find_all(exp.Column)):
            if self._kinds.source_of(column) is None:
                self._resolve_column(column)

    def _resolve_column(self, column: Any) -> None:
        """Replace what is no column: the rowid, or an output's name where we allow none."""
        if column.name in ("rowid", "oid", "_rowid_", "_rowid"):
            for columns in self._kinds.visible(column):
                if "rowid alias" in columns:
                    column.set("this", exp.to_identifier(columns["rowid alias"], quoted=True))
                    return
        clause = column.find_ancestor(exp.Having, exp.Where, exp.Order, exp.Select)
        if clause is None or column.table or not isinstance(clause.parent, exp.Select):
            return
        for output in clause.parent.expressions:
            if output.alias == column.name and not isinstance(column.parent, exp.Ordered):
                column.replace(exp.Paren(this=output.this.copy()))

    # Types

    def _convert_arguments(self, node: Any) -> None:
        kinds = self._kinds
        argument: Any
        if isinstance(node, (exp.Where, exp.Having, exp.Not)):
            self._to_condition(node.this)
        elif isinstance(node, exp.Connector):
            self._to_condition(node.this)
            self._to_condition(node.expression)
        elif isinstance(node, exp.Join):
            self._to_condition(node.args.get("on"))
        elif isinstance(node, exp.If):
            if not (isinstance(node.parent, exp.Case) and node.parent.this):
                self._to_condition(node.this)
        elif isinstance(node, exp.Is) and isinstance(node.expression, exp.Boolean):
            self._to_condition(node.this)
        elif isinstance(node, _COMPUTING):
            for argument in list(node.iter_expressions()):
                self._to_number(argument)
        elif isinstance(node, (exp.Max, exp.Min)) and kinds.of(node.this) == "boolean":
            self._to_number(node.this)
        elif isinstance(node, _BY_ORDER) and _is_of_enums(node, kinds):
            # MySQL sorts an enum by its position, but compares it as a text.
            for argument in list(node.iter_expressions()):
                self._to_text(argument)
        elif isinstance(node, _COMPARISONS):
            self._make_comparable(list(node.iter_expressions()))
        elif isinstance(node, (exp.Concat, exp.ConcatWs, exp.DPipe)):
            for argument in list(node.iter_expressions()):
                self._to_text(argument)
        elif isinstance(node, exp.GroupConcat):
            value: Any = node.this
            while isinstance(value, (exp.Order, exp.Distinct)):
                value = value.this or value.expressions[0]
            self._to_text(value)
        elif isinstance(node, (exp.Like, *_OF_TEXTS, exp.Length)):
            if kinds.of(node.this) in (*NUMBERS, "enum", "date", "timestamp"):
                self._to_text(node.this)
        elif isinstance(node, exp.Case) and node.this:
            self._make_comparable([node.this, *(branch.this for branch in node.args["ifs"])])
        self._make_alike(alternatives(node))

    def _make_comparable(self, values: list[Any]) -> None:
        found = {self._kinds.of(value) for value in values}
        if not found & set(NUMBERS):
            if "enum" in found and sum(not value.is_string for value in values) > 1:
                for value in values:
                    self._to_text(value)
            return
        constants = [value for value in values if self._kinds.of(value) != "boolean"]
        if "boolean" in found and all(
            each.is_int and each.name in ("0", "1") for each in constants
        ):
            for constant in constants:
                constant.replace(exp.Boolean(this=constant.name == "1"))
            return
        for value in values:
            self._to_number(value)

    def _make_alike(self, values: list[Any]) -> None:
        found = {self._kinds.of(value) for value in values}
        if len(found - {""}) < 2:
            return
        is_text = bool(found & {*TEXTS, "enum"})
        for value in values:
            if is_text:
                self._to_text(value)
            else:
                self._to_number(value)

    def _to_condition(self, node: Any) -> None:
        if node is not None and self._kinds.of(node) in NUMBERS:
            node.replace(written("boolean", "({0} <> 0)", node))
        elif node is not None and self._kinds.of(node) == "json text":
            node.replace(written("boolean", "({0} NOT IN ('0', 'false'))", node))

    def _to_number(self, node: Any) -> None:
        kind = self._kinds.of(node)
        if kind == "boolean":
            node.replace(written("integer", "CAST({0} AS integer)", node))
        elif kind == "enum":
            node.replace(written("integer", "array_position(enum_range({0}), {0})", node))
        elif kind in ("json text", "json"):
            node.replace(written("numeric", "CAST({0} AS numeric)", node))

    def _to_text(self, node: Any) -> None:
        if self._kinds.of(node) == "enum" and not self._is_case_sensitive:
            node.replace(written("citext", "CAST({0}::text AS citext)", node))
        elif not isinstance(node, exp.Null):
            node.replace(as_text(node, self._kinds))

    # Nodes

    def _counterpart(self, node: Any) -> Any:
        if isinstance(node, exp.Introducer):
            return node.expression
        if isinstance(node, exp.Collate):
            ignores_case = node.expression.name.lower().endswith(("nocase", "_ci"))
            kind = "citext" if ignores_case else "text"
            return written(kind, f"CAST({{0}} AS {kind})", node.this)
        if isinstance(node, exp.Cast):
            return self._cast(node)
        if isinstance(node, exp.With):
            # SQLite needs no RECURSIVE.
            for part in node.expressions:
                if any(table.name == part.alias for table in part.find_all(exp.Table)):
                    node.set("recursive", node.args.get("recursive") or self._dialect == "sqlite")
        if (found := shared_function(node, self._kinds, self._dialect)) is not None:
            return found
        return self._of_mysql(node) if self._dialect == "mysql" else self._of_sqlite(node)

    def _cast(self, node: Any) -> Any:
        name = node.to.this.name.lower()
        kind = "text" if name.startswith("char") else kind_of_type(name)
        if kind == "text" and not node.to.expressions:
            return written("text", "CAST({0} AS text)", as_text(node.this, self._kinds))
        if kind == "integer":
            self._to_number(node.this)
            cut = "trunc" if self._dialect == "sqlite" else "round"
            return written("integer", f"CAST({cut}(CAST({{0}} AS numeric)) AS bigint)", node.this)
        return written("json", "CAST({0} AS jsonb)", node.this) if kind == "json" else None

    def _of_mysql(self, node: Any) -> Any:
        kinds = self._kinds
        if isinstance(node, (exp.Div, exp.Avg)) and kinds.of(node) != "float":
            return self._quotient(node)
        if isinstance(node, (exp.Add, exp.Sub, exp.Mul)) and kinds.of(node) == "integer":
            # MySQL computes in 64 bits; adding zero widens all that is narrower, and only that.
            node.this.replace(written("integer", "({0} + 0::bigint)", node.this))
        if isinstance(node, exp.RegexpLike) and kinds.of(node.this) == "enum":
            self._to_text(node.this)
        if isinstance(node, (exp.Concat, exp.ConcatWs, *_OF_TEXTS)) and any(
            kinds.of(argument) == "citext" for argument in node.iter_expressions()
        ):
            # A text that is made of one without case has none either.
            return written("citext", "CAST({0} AS citext)", node)
        return mysql_function(node, kinds)

    def _quotient(self, node: Any) -> Any:
        """Divide exactly; a result that is shown has four more places than the dividend."""
        scale = self._kinds.scale(node.this)
        exact = node
        if isinstance(node, exp.Div):
            template = "(CAST({0} AS numeric) / NULLIF({1}, 0))"
            exact = written("numeric", template, node.this, node.expression)
        outer = node.parent
        while isinstance(outer, exp.Paren):
            outer = outer.parent
        if scale is None or not isinstance(outer, exp.Alias):
            return exact
        return written("numeric", f"round({{0}}, {scale + 4})", exact)

    def _of_sqlite(self, node: Any) -> Any:
        if isinstance(node, exp.Like) and not self._is_case_sensitive:
            like = exp.ILike(**node.args)
            if isinstance(node.parent, exp.Escape) or "\\" not in rendered(like.expression):
                return like
            return exp.Escape(this=like, expression=exp.Literal.string(""))
        if isinstance(node, exp.Div) and self._kinds.of(node) == "integer":
            # Our sum of bigints is no integer, and would be divided exactly.
            template = "(CAST({0} AS bigint) / NULLIF(CAST({1} AS bigint), 0))"
            return written("integer", template, node.this, node.expression)
        return sqlite_function(node, self._kinds)


def _is_of_enums(node: Any, kinds: ExpressionKinds) -> bool:
    found = {kinds.of(argument) for argument in node.iter_expressions()}
    return "enum" in found and not found & set(NUMBERS)
