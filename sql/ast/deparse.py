"""Syntax trees back to SQL text, in the manner of PostgreSQL's own printer.

Guarantees: the text parses to the same tree (spans aside). Every operator is in parentheses, so no
precedence is relied on; key words are upper case; names are quoted only where they must be. What
PostgreSQL shows after analysis (LIKE as ~~, IN as = ANY) stays as written: nothing is resolved.
Type names are printed as format_type does. Source: PostgreSQL docs, "System Information Functions".
"""

import re
from collections.abc import Callable
from typing import Any, Final

from sql.ast import query as q
from sql.ast.deparse_names import (
    operator_text,
    qualified_name_text,
    quote_identifier,
    quote_literal,
    type_name_text,
)
from sql.ast.deparse_xml import passing_text, xml_text
from sql.ast.node import Node
from sql.ast.sql_json import PREDICATE, QUERIES, JsonPrinter, form_of

_BARE_FIELD: Final = re.compile(r"[a-z_][a-z0-9_]*\Z")
_TRIM_SIDES: Final = {"btrim": "BOTH", "ltrim": "LEADING", "rtrim": "TRAILING"}
_SUBSCRIPTABLE: Final = (q.ColumnRef, q.Parameter, q.Subscript, q.FieldSelect)
_CAST_BARE: Final = (q.StringLiteral, q.NullLiteral, q.RowConstructor)
_FRAME_BOUNDS: Final = {
    "unbounded_preceding": "UNBOUNDED PRECEDING",
    "preceding": "{} PRECEDING",
    "current_row": "CURRENT ROW",
    "following": "{} FOLLOWING",
    "unbounded_following": "UNBOUNDED FOLLOWING",
}
_JOINS: Final = {
    "inner": "JOIN",
    "left": "LEFT JOIN",
    "right": "RIGHT JOIN",
    "full": "FULL JOIN",
    "cross": "CROSS JOIN",
}
_INDENT: Final = 8
_INDENT_MAX: Final = 40
_BREAK: Final = "\0"
"""A new line that takes the place of the spaces before it; no SQL text has this character."""


_BREAKS: Final = re.compile(f" *{_BREAK}")
_PLAIN_KEYS: Final = (
    q.ColumnRef,
    q.IntegerLiteral,
    q.NumericLiteral,
    q.StringLiteral,
    q.GroupingSet,
    q.RowConstructor,
)


def deparse_expression(expression: q.Expression) -> str:
    """Print one scalar expression on one line."""
    return _Printer(pretty=False).expression(expression)


def deparse_query(query: q.DmlStatement, *, pretty: bool = False, shift: int = 0) -> str:
    """Print a query or data-modifying statement, without semicolon.

    ``pretty`` breaks lines and indents as pg_get_viewdef does, with its leading space; the lines
    after the first stand ``shift`` columns further right.
    """
    return _Printer(pretty=pretty).whole(query, shift)


def _spaces(indent: int, more: int = 0) -> str:
    """Indent a line; deep ones begin at the left again, a column a step, as in PostgreSQL."""
    if indent >= _INDENT_MAX:
        indent = (_INDENT_MAX + (indent - _INDENT_MAX) * 2 // _INDENT) % _INDENT_MAX
    return " " * (indent + more)


def _search(search: q.SearchClause | None) -> str:
    if search is None:
        return ""
    order = "BREADTH" if search.breadth else "DEPTH"
    columns = ", ".join(map(quote_identifier, search.columns))
    return f" SEARCH {order} FIRST BY {columns} SET {quote_identifier(search.sequence)}"


def _unnested(call: q.Expression) -> q.Expression | None:
    """Return the one argument of a call of unnest."""
    match call:
        case q.FunctionCall(("unnest",) | ("pg_catalog", "unnest"), (array,)):
            return array
        case _:
            return None


def _has_tail(node: q.Query) -> bool:
    return bool(node.with_clause or node.order_by or node.limit or node.offset)


class _Printer:
    """Prints statements clause by clause, and expressions by a method for each class of node.

    ``level`` counts the queries around the one being printed; ``pretty`` breaks lines.
    """

    is_bare = False
    """Whether expressions go without parentheses around them."""

    def __init__(self, *, pretty: bool) -> None:
        self.pretty = pretty
        self.level = 0
        self.cases = 0
        self.shift = 0

    def whole(self, node: q.DmlStatement, shift: int = 0) -> str:
        """Print a statement that is in no other, lines after the first ``shift`` columns right."""
        self.shift = shift
        return _BREAKS.sub("\n", self.statement(node, 0))

    def alone(self, node: q.Expression, *, is_in_clause: bool) -> str:
        """Print an expression that is in no statement, indented as in a clause or not at all."""
        self.level = 0 if is_in_clause else -1
        return _BREAKS.sub("\n", self.expression(node))

    def statement(self, node: q.DmlStatement, level: int) -> str:
        """Print any statement at a nesting level."""
        outer, self.level = self.level, level
        if isinstance(node, q.Insert):
            text = self._insert(node)
        elif isinstance(node, q.Update):
            text = self._update(node)
        elif isinstance(node, q.Delete):
            text = self._delete(node)
        elif isinstance(node, q.Merge):
            text = self._merge(node)
        else:
            text = self._query(node)
        self.level = outer
        return text

    # --- layout ---

    def _clause(self, words: str, columns: int) -> str:
        """Separate a clause: a new line indented by ``columns`` when pretty, else a space."""
        if not self.pretty:
            return f" {words}"
        return "\n" + _spaces(self.level * _INDENT + self.shift, columns) + words

    def _items(self, items: list[str], columns: int) -> str:
        if not self.pretty:
            return ", ".join(items)
        margin = "\n" + _spaces(self.level * _INDENT + self.shift, columns)
        return "".join(
            item if number == 0 else f",{'' if item[0] == _BREAK else margin}{item}"
            for number, item in enumerate(items)
        )

    def _margin(self, inner: int = 0) -> str:
        return "\n" + _spaces((self.level + inner) * _INDENT + self.shift)

    def case_lines(self, head: str, branches: list[str]) -> str:
        """Print a CASE over several lines, from a new one on."""
        columns = (self.level + 1) * _INDENT + self.cases * 4 + self.shift
        margin, inner = _BREAK + _spaces(columns), _BREAK + _spaces(columns + 4)
        return margin + head + "".join(inner + b for b in branches) + f"{margin}END"

    # --- queries ---

    def _query(self, node: q.Query) -> str:
        text = self._with(node.with_clause)
        if isinstance(node, q.Select):
            text += self._select(node)
        elif isinstance(node, q.Values):
            comma = "," if self.pretty else ", "
            rows = [f"({comma.join(map(self.expression, row))})" for row in node.rows]
            text += (" " if self.pretty else "") + "VALUES " + ", ".join(rows)
        else:
            text += self._set_operation(node)
        return text + self._tail(node)

    def _with(self, clause: q.WithClause | None) -> str:
        if clause is None:
            return ""
        tables = [self._common_table(table) for table in clause.tables]
        lead = " " if self.pretty else ""
        end = self._margin() if self.pretty else " "
        return f"{lead}WITH {'RECURSIVE ' if clause.recursive else ''}{', '.join(tables)}{end}"

    def _common_table(self, table: q.CommonTable) -> str:
        columns = f"({', '.join(map(quote_identifier, table.columns))})" if table.columns else ""
        hint = {None: "", True: "MATERIALIZED ", False: "NOT MATERIALIZED "}[table.materialized]
        body = self.statement(table.statement, self.level + 1)
        if self.pretty:
            body = f"{self._margin(1)}{body}{self._margin(1)}"
        tail = _search(table.search) + self._cycle(table.cycle)
        return f"{quote_identifier(table.name)}{columns} AS {hint}({body}){tail}"

    def _cycle(self, cycle: q.CycleClause | None) -> str:
        if cycle is None:
            return ""
        columns = ", ".join(map(quote_identifier, cycle.columns))
        values = ""
        value, default = self._constant(cycle.value), self._constant(cycle.default)
        if (value, default) != ("true", "false"):
            values = f" TO {value} DEFAULT {default}"
        path = quote_identifier(cycle.path)
        return f" CYCLE {columns} SET {quote_identifier(cycle.mark)}{values} USING {path}"

    def _constant(self, node: q.Expression) -> str:
        """Write a constant where the grammar takes no cast."""
        if not isinstance(node, q.TypeCast):
            return self.expression(node)
        if isinstance(node.operand, q.StringLiteral):
            return f"{type_name_text(node.type_name)} {self.expression(node.operand)}"
        return self._constant(node.operand)

    def _set_operation(self, node: q.SetOperation) -> str:
        word = node.operator.upper() + (" ALL" if node.all else "")
        if not self.pretty:
            return f"{self._operand(node.left)} {word} {self._operand(node.right)}"
        left, margin = node.left, self._margin()
        if isinstance(left, q.SetOperation) and not _has_tail(left):
            if (left.operator, left.all) == (node.operator, node.all):
                text = self._set_operation(left) + margin
            else:
                text = self._nested(left) + " "
        else:
            text = self._operand(left) + margin
        if isinstance(node.right, q.SetOperation) and not _has_tail(node.right):
            return f"{text}{word} {self._nested(node.right)}"
        return f"{text}{word}{margin}{self._operand(node.right)}"

    def _nested(self, node: q.SetOperation) -> str:
        body = self.statement(node, self.level + 1)
        return f"({self._margin(1)}{body}{self._margin()})"

    def _operand(self, node: q.Query) -> str:
        text = self._query(node)
        is_plain = isinstance(node, q.Values) or (isinstance(node, q.Select) and not node.locking)
        return text if is_plain and not _has_tail(node) else f"({text})"

    def _select(self, node: q.Select) -> str:
        head = " SELECT" if self.pretty else "SELECT"
        if node.distinct_on is not None:
            head += " DISTINCT"
            head += f" ON ({self._keys(node.distinct_on)})" if node.distinct_on else ""
        if node.targets:
            head += " " + self._items([self._target(target) for target in node.targets], 4)
        parts = [head]
        if node.from_items:
            parts.append(self._from("FROM", node.from_items))
        if node.where is not None:
            parts.append(self._clause(f"WHERE {self.expression(node.where)}", 2))
        if node.group_by:
            word = "GROUP BY DISTINCT" if node.group_distinct else "GROUP BY"
            parts.append(self._clause(f"{word} {self._keys(node.group_by)}", 2))
        if node.having is not None:
            parts.append(self._clause(f"HAVING {self.expression(node.having)}", 1))
        if node.windows:
            windows = ", ".join(
                f"{quote_identifier(window.name)} AS {self.window(window)}"
                for window in node.windows
            )
            parts.append(self._clause(f"WINDOW {windows}", 2))
        return "".join(parts)

    def _target(self, target: q.Target) -> str:
        text = self.expression(target.expression)
        return f"{text} AS {quote_identifier(target.label)}" if target.label else text

    def _tail(self, node: q.Query) -> str:
        parts: list[str] = []
        if node.order_by:
            parts.append(self._clause(f"ORDER BY {self.sort_keys(node.order_by)}", 2))
        if node.offset is not None:
            parts.append(self._clause(f"OFFSET {self.expression(node.offset)}", 1))
        if node.limit is not None:
            count = self.expression(node.limit)
            # FETCH takes a primary only, which parentheses always are.
            text = f"FETCH FIRST ({count}) ROWS WITH TIES" if node.with_ties else f"LIMIT {count}"
            parts.append(self._clause(text, 1))
        for lock in () if isinstance(node, q.Values) else node.locking:
            of = f" OF {', '.join(map(quote_identifier, lock.of))}" if lock.of else ""
            wait = {"wait": "", "nowait": " NOWAIT", "skip": " SKIP LOCKED"}[lock.wait]
            parts.append(self._clause(f"FOR {lock.strength.upper()}{of}{wait}", 1))
        return "".join(parts)

    def sort_keys(self, keys: tuple[q.SortKey, ...]) -> str:
        """Print the keys of ORDER BY."""
        return ", ".join(map(self._sort_key, keys))

    def _sort_key(self, key: q.SortKey) -> str:
        nulls = {None: "", True: " NULLS FIRST", False: " NULLS LAST"}[key.nulls_first]
        return f"{self._key(key.expression)}{' DESC' if key.descending else ''}{nulls}"

    def _keys(self, nodes: tuple[q.Expression, ...]) -> str:
        return ", ".join(map(self._key, nodes))

    def _key(self, node: q.Expression) -> str:
        """Print what is sorted or grouped by; PostgreSQL puts calls in parentheses there."""
        match node:
            case q.TypeCast(q.IntegerLiteral(value), q.TypeName("int4")) if value >= 0:
                if node.type_name == q.TypeName("int4", span=node.type_name.span):
                    return f"{value}::integer"  # The cast only tells it from a position.
        text = self.expression(node)
        is_call = isinstance(node, q.FunctionCall) and form_of(node) not in (PREDICATE, *QUERIES)
        needs = self.pretty and (is_call or (self.is_bare and not isinstance(node, _PLAIN_KEYS)))
        return f"({text})" if needs else text

    # --- FROM ---

    def _from(self, word: str, items: tuple[q.FromItem, ...]) -> str:
        return self._clause(f"{word} {self._items([*map(self._from_item, items)], 4)}", 3)

    def _from_item(self, item: q.FromItem) -> str:
        if isinstance(item, q.TableRef):
            text = f"{'ONLY ' if item.only else ''}{qualified_name_text(item.name)}"
            text += f" {self._alias(item.alias)}" if item.alias else ""
            return text + self._sample(item.sample)
        if isinstance(item, q.SubqueryRef):
            body = self.statement(item.query, self.level + 1)
            if item.alias is not None and item.alias.name == "*VALUES*":
                body = body.lstrip()
            text = f"{'LATERAL ' if item.lateral else ''}({body})"
            return text + (f" {self._alias(item.alias)}" if item.alias else "")
        if isinstance(item, q.FunctionRef):
            return self._function(item)
        return self._join(item)

    def _sample(self, sample: q.TableSample | None) -> str:
        if sample is None:
            return ""
        is_quoted = "." in sample.method  # By ``sql.binder.printing``, with its schema.
        method = sample.method if is_quoted else quote_identifier(sample.method)
        text = f" TABLESAMPLE {method} ({self.expressions(sample.args)})"
        if sample.seed is None:
            return text
        return f"{text} REPEATABLE ({self.expression(sample.seed)})"

    def _join(self, item: q.JoinRef) -> str:
        word = ("NATURAL " if item.natural else "") + _JOINS[item.kind]
        text = self._from_item(item.left) + self._clause(f"{word} {self._joined(item.right)}", 5)
        if item.condition is not None:
            condition = self.expression(item.condition)
            text += f" ON ({condition})" if self.pretty and not self.is_bare else f" ON {condition}"
        elif item.using:
            text += f" USING ({', '.join(map(quote_identifier, item.using))})"
            text += f" AS {quote_identifier(item.using_alias)}" if item.using_alias else ""
        elif item.kind != "cross" and not item.natural:
            text += " ON TRUE"
        return f"({text})" + (f" {self._alias(item.alias)}" if item.alias else "")

    def _joined(self, item: q.FromItem) -> str:
        """Print the right side of a join."""
        return self._from_item(item)

    def _function(self, item: q.FunctionRef) -> str:
        calls = self.expressions(item.calls)
        if item.definitions:
            pairs = zip(item.calls, item.definitions, strict=True)
            calls = ", ".join(
                self.expression(call) + (f" AS {self._alias(alias)}" if alias else "")
                for call, alias in pairs
            )
        text = f"ROWS FROM({calls})" if item.rows_from else calls
        if self.pretty and len(item.calls) > 1 and not any(item.definitions):
            arrays = tuple(filter(None, map(_unnested, item.calls)))
            text = f"UNNEST({self.expressions(arrays)})" if len(arrays) == len(item.calls) else text
        if item.lateral:
            text = f"LATERAL {text}"
        if item.ordinality:
            text += " WITH ORDINALITY"
        if item.alias is None:
            return text
        return f"{text} {'' if item.alias.name else 'AS '}{self._alias(item.alias)}"

    def _alias(self, alias: q.Alias) -> str:
        name = quote_identifier(alias.name) if alias.name else ""
        if not alias.columns:
            return name
        columns = list(map(quote_identifier, alias.columns))
        if alias.column_types:
            pairs = zip(columns, alias.column_types, strict=True)
            columns = [f"{column} {type_name_text(kind)}" for column, kind in pairs]
        return f"{name}({', '.join(columns)})"

    # --- data-modifying statements ---

    def _head(self, clause: q.WithClause | None, words: str) -> str:
        return f"{self._with(clause)}{' ' if self.pretty else ''}{words}"

    def _insert(self, node: q.Insert) -> str:
        text = self._head(node.with_clause, f"INSERT INTO {qualified_name_text(node.table)}")
        if node.alias:
            text += f" AS {quote_identifier(node.alias)}"
        text += self._inserted(node, 2)
        if node.on_conflict is not None:
            text += self._on_conflict(node.on_conflict)
        return text + self._returning(node)

    def _inserted(self, node: q.Insert, columns: int) -> str:
        """Print an INSERT's columns and rows; a single row is indented by ``columns``."""
        text, source = "", node.source
        if node.columns:
            subscripts = node.column_subscripts or ((),) * len(node.columns)
            text = f" ({', '.join(map(self._assigned, node.columns, subscripts))})"
        if node.overriding:
            text += f" OVERRIDING {node.overriding.upper()} VALUE"
        if source is None:
            return f"{text} DEFAULT VALUES"
        if not isinstance(source, q.Values) or _has_tail(source):
            return f"{text} {self.statement(source, self.level + 1)}"
        if len(source.rows) > 1:
            return f"{text} {self._query(source).lstrip()}"
        return text + self._clause(f"VALUES ({self.expressions(source.rows[0])})", columns)

    def _assigned(self, column: str, subscripts: tuple[q.Subscript, ...]) -> str:
        return quote_identifier(column) + "".join(map(self.brackets, subscripts))

    def _on_conflict(self, node: q.OnConflict) -> str:
        text = " ON CONFLICT"
        if node.target is not None and node.target.constraint:
            text += f" ON CONSTRAINT {quote_identifier(node.target.constraint)}"
        elif node.target is not None:
            keys = ", ".join(map(self._conflict_key, node.target.expressions))
            text += f"{'' if self.pretty else ' '}({keys}){self._where(node.target.where)}"
        if node.action == "nothing":
            return f"{text} DO NOTHING"
        text += f" DO UPDATE SET {self._assignments(node.assignments)}"
        return text + self._where(node.where)

    def _conflict_key(self, key: q.Expression) -> str:
        is_call = self.pretty and isinstance(key, q.FunctionCall) and not key.syntax
        text = self.expression(key)
        return text if is_call or isinstance(key, q.ColumnRef) else f"({text})"

    def _assignments(self, assignments: tuple[q.Assignment, ...]) -> str:
        return ", ".join(map(self._assignment, assignments))

    def _assignment(self, node: q.Assignment) -> str:
        names = ", ".join(map(quote_identifier, node.columns))
        subscripts = "".join(map(self.brackets, node.subscripts))
        # A list of one column was written in parentheses only for a row or a query.
        is_list = len(node.columns) > 1
        target = f"({names})" if is_list else names + subscripts
        return f"{target} = {self.expression(node.value)}"

    def _where(self, condition: q.Expression | None) -> str:
        return "" if condition is None else self._clause(f"WHERE {self.expression(condition)}", 2)

    def _returning(self, node: q.Modification) -> str:
        if not node.returning:
            return ""
        aliases = ", ".join(
            f"{each.version.upper()} AS {quote_identifier(each.name)}"
            for each in node.row_aliases
            if each.name != each.version or not self.pretty
        )
        head = f"RETURNING WITH ({aliases})" if aliases else "RETURNING"
        return self._clause(f"{head} {self._items([*map(self._target, node.returning)], 4)}", 2)

    def _update(self, node: q.Update) -> str:
        text = self._head(node.with_clause, f"UPDATE {self._from_item(node.table)}")
        text += f" SET {self._assignments(node.assignments)}"
        if node.from_items:
            text += self._from("FROM", node.from_items)
        return text + self._where(node.where) + self._returning(node)

    def _delete(self, node: q.Delete) -> str:
        text = self._head(node.with_clause, f"DELETE FROM {self._from_item(node.table)}")
        if node.using:
            text += self._from("USING", node.using)
        return text + self._where(node.where) + self._returning(node)

    def _merge(self, node: q.Merge) -> str:
        text = self._head(node.with_clause, f"MERGE INTO {self._from_item(node.table)}")
        text += self._clause(f"USING {self._from_item(node.source)}", 3)
        text += self._clause(f"ON {self.expression(node.condition)}", 3)
        implied = "" if any(clause.is_by_source for clause in node.clauses) else " BY TARGET"
        for clause in node.clauses:
            text += self._clause(f"WHEN {clause.match.removesuffix(implied)}", 3)
            if clause.condition is not None:
                text += self._clause(f"AND {self.expression(clause.condition)}", 4)
            text += self._clause(f"THEN {self._merge_action(clause)}", 4)
        return text + self._returning(node)

    def _merge_action(self, clause: q.MergeWhen) -> str:
        if clause.action == "update":
            return f"UPDATE SET {self._assignments(clause.assignments)}"
        if clause.insert is not None:
            return "INSERT" + self._inserted(clause.insert, 5)
        return "DELETE" if clause.action == "delete" else "DO NOTHING"

    # --- expressions ---

    def expression(self, node: q.Expression) -> str:
        return _METHODS[type(node)](self, node)

    def expressions(self, nodes: tuple[q.Expression, ...]) -> str:
        return ", ".join([self.expression(node) for node in nodes])

    def operand(self, node: q.Expression, parent: q.Expression, *, is_left: bool = False) -> str:
        """Print what stands beside an operator or key word, where precedence counts."""
        del parent, is_left  # Here every operator brings its own parentheses.
        return self.expression(node)

    def subquery(self, query: q.Query) -> str:
        cases, shift = self.cases, self.shift
        self.cases, self.shift = 0, shift + cases * 4
        text = self.statement(query, self.level + 1)
        self.cases, self.shift = cases, shift
        return f"({text})"

    # --- constants and names ---

    def integer(self, node: q.IntegerLiteral) -> str:
        return str(node.value) if node.value >= 0 else f"({node.value})"

    def numeric(self, node: q.NumericLiteral) -> str:
        return f"({node.text})" if node.text.startswith("-") else node.text

    def string(self, node: q.StringLiteral) -> str:
        return quote_literal(node.value)

    def bit_string(self, node: q.BitStringLiteral) -> str:
        return f"{node.digits[0].upper()}'{node.digits[1:]}'"

    def boolean(self, node: q.BooleanLiteral) -> str:
        return "true" if node.value else "false"

    def null(self, _node: q.NullLiteral) -> str:
        return "NULL"

    def parameter(self, node: q.Parameter) -> str:
        return f"${node.number}"

    def column(self, node: q.ColumnRef) -> str:
        return ".".join(map(quote_identifier, node.parts))

    def star(self, node: q.Star) -> str:
        return ".".join([*map(quote_identifier, node.qualifier), "*"])

    def field(self, node: q.FieldSelect) -> str:
        field = "*" if node.field == "*" else quote_identifier(node.field)
        operand = self.expression(node.operand)
        is_chained = isinstance(node.operand, q.Subscript | q.FieldSelect)
        return f"{operand}.{field}" if is_chained else f"({operand}).{field}"

    def subscript(self, node: q.Subscript) -> str:
        operand = self.expression(node.operand)
        if node.begins_anew or not isinstance(node.operand, _SUBSCRIPTABLE):
            operand = f"({operand})"
        return operand + self.brackets(node)

    def brackets(self, node: q.Subscript) -> str:
        """``[i]`` or ``[a:b]``; in the target of an assignment also ``.field``."""
        if isinstance(node.operand, q.StringLiteral) and not (node.lower or node.is_slice):
            return f".{quote_identifier(node.operand.value)}"
        lower = self.expression(node.lower) if node.lower else ""
        if not node.is_slice:
            return f"[{lower}]"
        upper = self.expression(node.upper) if node.upper else ""
        return f"[{lower}:{upper}]"

    # --- operators ---

    def unary(self, node: q.UnaryOp) -> str:
        name = operator_text(node.operator)
        if name == "-" and isinstance(node.operand, q.IntegerLiteral | q.NumericLiteral):
            # Written bare, the sign would become part of the literal.
            name = "OPERATOR(-)"
        return f"({name} {self.operand(node.operand, node)})"

    def binary(self, node: q.BinaryOp) -> str:
        left, right = self.operand(node.left, node, is_left=True), self.operand(node.right, node)
        return f"({left} {operator_text(node.operator)} {right})"

    def conjunction(self, node: q.And) -> str:
        return f"({' AND '.join(self.operand(item, node) for item in node.operands)})"

    def disjunction(self, node: q.Or) -> str:
        return f"({' OR '.join(self.operand(item, node) for item in node.operands)})"

    def negation(self, node: q.Not) -> str:
        return f"(NOT {self.operand(node.operand, node)})"

    def is_null(self, node: q.IsNull) -> str:
        return f"({self.operand(node.operand, node)} IS {'NOT ' if node.negated else ''}NULL)"

    def boolean_test(self, node: q.BooleanTest) -> str:
        test = f"IS {'NOT ' if node.negated else ''}{node.value.upper()}"
        return f"({self.operand(node.operand, node)} {test})"

    def distinct(self, node: q.IsDistinctFrom) -> str:
        word = "IS NOT DISTINCT FROM" if node.negated else "IS DISTINCT FROM"
        return f"({self.operand(node.left, node)} {word} {self.operand(node.right, node)})"

    def between(self, node: q.Between) -> str:
        word = (
            ("NOT " if node.negated else "") + "BETWEEN" + (" SYMMETRIC" if node.symmetric else "")
        )
        low, high = self.operand(node.low, node), self.operand(node.high, node)
        return f"({self.operand(node.operand, node)} {word} {low} AND {high})"

    def like(self, node: q.Like) -> str:
        word = "SIMILAR TO" if node.kind == "similar" else node.kind.upper()
        escape = f" ESCAPE {self.operand(node.escape, node)}" if node.escape else ""
        negated = "NOT " if node.negated else ""
        operand, pattern = self.operand(node.operand, node), self.operand(node.pattern, node)
        return f"({operand} {negated}{word} {pattern}{escape})"

    def in_list(self, node: q.InList) -> str:
        word = "NOT IN" if node.negated else "IN"
        return f"({self.operand(node.operand, node)} {word} ({self.expressions(node.items)}))"

    def in_subquery(self, node: q.InSubquery) -> str:
        word = "NOT IN" if node.negated else "IN"
        return f"({self.operand(node.operand, node)} {word} {self.subquery(node.query)})"

    def quantified(self, node: q.QuantifiedComparison) -> str:
        left = f"{self.operand(node.left, node)} {operator_text(node.operator)}"
        return f"({left} {node.quantifier.upper()} ({self.expression(node.array)}))"

    def quantified_subquery(self, node: q.QuantifiedSubquery) -> str:
        left = f"{self.operand(node.left, node)} {operator_text(node.operator)}"
        return f"({left} {node.quantifier.upper()} {self.subquery(node.query)})"

    def cast(self, node: q.TypeCast) -> str:
        operand = self.expression(node.operand)
        is_whole_row = isinstance(node.operand, q.Star) and node.type_name.type_id
        if not (isinstance(node.operand, _CAST_BARE) or is_whole_row or operand == "ARRAY[]"):
            operand = f"({operand})" if not operand.startswith("(-") else operand
        return f"{operand}::{type_name_text(node.type_name)}"

    def collate(self, node: q.Collate) -> str:
        name = ".".join(map(quote_identifier, node.collation))
        return f"({self.operand(node.operand, node)} COLLATE {name})"

    # --- sub-queries and constructors ---

    def exists(self, node: q.Exists) -> str:
        return f"(EXISTS {self.subquery(node.query)})"

    def scalar(self, node: q.ScalarSubquery) -> str:
        return self.subquery(node.query)

    def array_subquery(self, node: q.ArraySubquery) -> str:
        return f"ARRAY{self.subquery(node.query)}"

    def case(self, node: q.Case) -> str:
        self.cases += 1
        head = "CASE" if node.operand is None else f"CASE {self.expression(node.operand)}"
        parts = []
        for when in node.whens:
            condition, result = self.expression(when.condition), self.expression(when.result)
            parts.append(f"WHEN {condition} THEN {result}")
        if node.default is not None:
            parts.append(f"ELSE {self.expression(node.default)}")
        self.cases -= 1
        return self.case_lines(head, parts) if self.pretty else " ".join([head, *parts, "END"])

    def coalesce(self, node: q.Coalesce) -> str:
        return f"COALESCE({self.expressions(node.args)})"

    def null_if(self, node: q.NullIf) -> str:
        return f"NULLIF({self.expression(node.left)}, {self.expression(node.right)})"

    def min_max(self, node: q.MinMax) -> str:
        return f"{node.kind.upper()}({self.expressions(node.args)})"

    def array(self, node: q.ArrayConstructor) -> str:
        return f"ARRAY[{self.array_items(node)}]"

    def array_items(self, node: q.ArrayConstructor) -> str:
        return ", ".join(
            f"[{self.array_items(item)}]"
            if isinstance(item, q.ArrayConstructor) and self._is_bracketed(node)
            else self.expression(item)
            for item in node.elements
        )

    def _is_bracketed(self, node: q.ArrayConstructor) -> bool:
        return all(isinstance(item, q.ArrayConstructor) for item in node.elements)

    def row(self, node: q.RowConstructor) -> str:
        return f"{'ROW' if node.explicit else ''}({self.expressions(node.items)})"

    def value_function(self, node: q.SqlValueFunction) -> str:
        precision = "" if node.precision is None else f"({node.precision})"
        return node.name.upper() + precision

    def grouping_set(self, node: q.GroupingSet) -> str:
        words = {"empty": "", "rollup": "ROLLUP ", "cube": "CUBE ", "sets": "GROUPING SETS "}
        word = words[node.kind]
        if not self.pretty:
            return f"{word}({self.expressions(node.items)})"
        is_list = node.kind == "sets"
        items = [
            f"({self.expression(item)})"
            if is_list and not isinstance(item, q.GroupingSet | q.RowConstructor)
            else self.expression(item)
            for item in node.items
        ]
        return f"{word if is_list else word.rstrip()}({', '.join(items)})"

    def default(self, _node: q.DefaultMarker) -> str:
        return "DEFAULT"

    def current_of(self, node: q.CurrentOf) -> str:
        return f"CURRENT OF {quote_identifier(node.cursor)}"

    # --- functions ---

    def call(self, node: q.FunctionCall) -> str:
        if form_of(node):
            return self._json(node) + self._after_call(node)
        if node.syntax:
            return _SYNTAXES[node.syntax](self, node)
        args = "*" if node.star else ", ".join(self._arguments(node))
        if node.distinct:
            args = f"DISTINCT {args}"
        if node.order_by:
            args += f" ORDER BY {self.sort_keys(node.order_by)}"
        return f"{'.'.join(map(quote_identifier, node.name))}({args}){self._after_call(node)}"

    def _json(self, node: q.FunctionCall) -> str:
        assert node.json is not None
        form = node.name[-1]
        args = [
            self.operand(a, node) if form == PREDICATE else self.expression(a) for a in node.args
        ]
        margin = self._margin(1) if self.pretty else ""
        order_by = self.sort_keys(node.order_by)
        return JsonPrinter(node.json, args).text(form, order_by=order_by, margin=margin)

    def _after_call(self, node: q.FunctionCall) -> str:
        text = ""
        if node.within_group:
            text += f" WITHIN GROUP (ORDER BY {self.sort_keys(node.within_group)})"
        if node.filter is not None:
            text += f" FILTER (WHERE {self.expression(node.filter)})"
        if node.over is not None:
            is_name = node.over.is_reference
            text += " OVER " + (
                quote_identifier(node.over.base) if is_name else self.window(node.over)
            )
        return text

    def _arguments(self, node: q.FunctionCall) -> list[str]:
        args = [self.expression(arg) for arg in node.args]
        for index, name in enumerate(node.arg_names):
            if name:
                args[index] = f"{quote_identifier(name)} => {args[index]}"
        if node.variadic:
            args[-1] = f"VARIADIC {args[-1]}"
        return args

    def window(self, window: q.WindowDefinition) -> str:
        parts = [quote_identifier(window.base)] if window.base else []
        if window.partition_by:
            parts.append(f"PARTITION BY {self.expressions(window.partition_by)}")
        if window.order_by:
            parts.append(f"ORDER BY {self.sort_keys(window.order_by)}")
        if window.frame is not None:
            parts.append(self._frame(window.frame))
        return f"({' '.join(parts)})"

    def _frame(self, frame: q.WindowFrame) -> str:
        start, end = self._bound(frame.start), self._bound(frame.end)
        text = f"{frame.unit.upper()} BETWEEN {start} AND {end}"
        if frame.exclusion != "no_others":
            text += f" EXCLUDE {frame.exclusion.replace('_', ' ').upper()}"
        return text

    def _bound(self, bound: q.FrameBound) -> str:
        offset = self.expression(bound.offset) if bound.offset is not None else ""
        return _FRAME_BOUNDS[bound.kind].format(offset)

    def extract(self, node: q.FunctionCall) -> str:
        field, source = node.args
        assert isinstance(field, q.StringLiteral), "the parser makes it one"
        is_bare = _BARE_FIELD.match(field.value) and quote_identifier(field.value) == field.value
        name = field.value if is_bare else quote_literal(field.value)
        return f"EXTRACT({name} FROM {self.expression(source)})"

    def overlay(self, node: q.FunctionCall) -> str:
        args = [self.expression(arg) for arg in node.args]
        length = f" FOR {args[3]}" if len(args) == 4 else ""
        return f"OVERLAY({args[0]} PLACING {args[1]} FROM {args[2]}{length})"

    def position(self, node: q.FunctionCall) -> str:
        string, substring = node.args
        return f"POSITION({self._restricted(substring)} IN {self._restricted(string)})"

    def _restricted(self, node: q.Expression) -> str:
        return f"({self.expression(node)})"

    def substring(self, node: q.FunctionCall) -> str:
        args = [self.expression(arg) for arg in node.args]
        length = f" FOR {args[2]}" if len(args) == 3 else ""
        return f"SUBSTRING({args[0]} FROM {args[1]}{length})"

    def trim(self, node: q.FunctionCall) -> str:
        side = _TRIM_SIDES[node.name[-1]]
        if len(node.args) == 2:
            string, characters = map(self.expression, node.args)
            return f"TRIM({side} {characters} FROM {string})"
        return f"TRIM({side} FROM {self.expressions(node.args)})"

    def normalize(self, node: q.FunctionCall) -> str:
        form = f", {self._form(node.args[1])}" if len(node.args) == 2 else ""
        return f"NORMALIZE({self.expression(node.args[0])}{form})"

    def _form(self, node: q.Expression) -> str:
        node = node.operand if isinstance(node, q.TypeCast) else node
        assert isinstance(node, q.StringLiteral), "the parser makes it one"
        return node.value

    def is_normalized(self, node: q.FunctionCall) -> str:
        form = f"{self._form(node.args[1])} " if len(node.args) == 2 else ""
        return f"({self.operand(node.args[0], node)} IS {form}NORMALIZED)"

    def at_time_zone(self, node: q.FunctionCall) -> str:
        if len(node.args) == 1:
            return f"({self.operand(node.args[0], node)} AT LOCAL)"
        zone, source = node.args
        return f"({self.operand(source, node)} AT TIME ZONE {self.operand(zone, node)})"

    def overlaps(self, node: q.FunctionCall) -> str:
        left, right = self.expressions(node.args[:2]), self.expressions(node.args[2:])
        return f"(({left}) OVERLAPS ({right}))"

    def xml(self, node: q.FunctionCall) -> str:
        if node.name[-1] == "is_document":
            return f"({self.operand(node.args[0], node)} IS DOCUMENT)"
        return xml_text(self.expression, node)

    def grouping(self, node: q.FunctionCall) -> str:
        return f"GROUPING({self.expressions(node.args)})"


_SYNTAXES: Final[dict[str, Callable[[_Printer, q.FunctionCall], str]]] = {
    "extract": _Printer.extract,
    "overlay": _Printer.overlay,
    "position": _Printer.position,
    "substring": _Printer.substring,
    "trim": _Printer.trim,
    "normalize": _Printer.normalize,
    "is_normalized": _Printer.is_normalized,
    "at_time_zone": _Printer.at_time_zone,
    "overlaps": _Printer.overlaps,
    "grouping": _Printer.grouping,
    "merge_action": lambda _printer, _node: "MERGE_ACTION()",
    "xml": _Printer.xml,
    "xmlexists": lambda printer, node: f"XMLEXISTS({passing_text(printer.expression, node.args)})",
}
_METHODS: Final[dict[type[Node], Callable[[_Printer, Any], str]]] = {
    q.IntegerLiteral: _Printer.integer,
    q.NumericLiteral: _Printer.numeric,
    q.StringLiteral: _Printer.string,
    q.BitStringLiteral: _Printer.bit_string,
    q.BooleanLiteral: _Printer.boolean,
    q.NullLiteral: _Printer.null,
    q.Parameter: _Printer.parameter,
    q.ColumnRef: _Printer.column,
    q.Star: _Printer.star,
    q.FieldSelect: _Printer.field,
    q.Subscript: _Printer.subscript,
    q.UnaryOp: _Printer.unary,
    q.BinaryOp: _Printer.binary,
    q.And: _Printer.conjunction,
    q.Or: _Printer.disjunction,
    q.Not: _Printer.negation,
    q.IsNull: _Printer.is_null,
    q.BooleanTest: _Printer.boolean_test,
    q.IsDistinctFrom: _Printer.distinct,
    q.Between: _Printer.between,
    q.Like: _Printer.like,
    q.InList: _Printer.in_list,
    q.InSubquery: _Printer.in_subquery,
    q.QuantifiedComparison: _Printer.quantified,
    q.QuantifiedSubquery: _Printer.quantified_subquery,
    q.Exists: _Printer.exists,
    q.ScalarSubquery: _Printer.scalar,
    q.ArraySubquery: _Printer.array_subquery,
    q.Case: _Printer.case,
    q.Coalesce: _Printer.coalesce,
    q.NullIf: _Printer.null_if,
    q.MinMax: _Printer.min_max,
    q.ArrayConstructor: _Printer.array,
    q.RowConstructor: _Printer.row,
    q.TypeCast: _Printer.cast,
    q.Collate: _Printer.collate,
    q.SqlValueFunction: _Printer.value_function,
    q.FunctionCall: _Printer.call,
    q.GroupingSet: _Printer.grouping_set,
    q.DefaultMarker: _Printer.default,
    q.CurrentOf: _Printer.current_of,
}
