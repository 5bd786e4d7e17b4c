"""Translates the expressions and queries of MySQL and SQLite with sqlglot.

sqlglot carries the syntax over. What is added here follows from types: both dialects mix truth
values, numbers and texts, which we keep apart.
"""

from __future__ import annotations

import itertools
import logging
from typing import TYPE_CHECKING, Any, Final

import sqlglot
from sqlglot import TokenType, exp
from sqlglot.errors import ParseError, SqlglotError

from nodedb.cli.importer.expression_types import (
    NUMBERS,
    TEXTS,
    ExpressionKinds,
    alternatives,
    kind_of_type,
)
from nodedb.cli.importer.functions.casts import cast_function
from nodedb.cli.importer.functions.comparisons import (
    align_case,
    collated,
    collation_source,
    note_accents,
)
from nodedb.cli.importer.functions.documents import json_function
from nodedb.cli.importer.functions.known import require_known
from nodedb.cli.importer.functions.mysql_dates import mysql_date_function
from nodedb.cli.importer.functions.numbers import number_function, read_text_operands
from nodedb.cli.importer.functions.sqlite_dates import sqlite_date_function
from nodedb.cli.importer.functions.sqlite_moments import compare_as_spelled
from nodedb.cli.importer.functions.texts import ascii_case, text_function
from nodedb.cli.importer.functions.writing import as_text, rendered, written
from nodedb.cli.importer.grouping import GroupedQuery
from nodedb.cli.importer.quoting import column_name, folded_name, source_column_name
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
_KEEPING_CASE: Final = (
    exp.Concat,
    exp.ConcatWs,
    exp.Repeat,
    exp.Reverse,
    exp.SubstringIndex,
    *_OF_TEXTS,
)
_KEPT_AS_WRITTEN: Final = {
    "mysql": ("date_format", "from_unixtime", "monthname", "dayname", "regexp_substr"),
    "sqlite": ("strftime", "date", "time", "datetime", "julianday", "unixepoch", "mod"),
}
_HIDDEN: Final = " as written"
_EARLY: Final = {"with": -3, "from": -2, "join": -1}


class DialectTranslator:
    """A ``SqlTranslator`` for ``mysql`` or ``sqlite``."""

    def __init__(self, dialect: str, *, is_case_sensitive: bool) -> None:
        self.database = ""
        """The source's own name, with which it may qualify its tables."""
        self._dialect = dialect
        self._is_case_sensitive = is_case_sensitive
        self._relations: dict[str, dict[str, str]] = {}
        self._keys: dict[str, list[str]] = {}
        self._kinds = ExpressionKinds({}, "", dialect)
        self._last: Any = None
        logging.getLogger("sqlglot").setLevel(logging.CRITICAL)  # What fails is listed.

    def learn(self, relation: str, types: dict[str, str], key: list[str]) -> None:
        """Take note of the types of a table's columns, and of its primary key."""
        self._relations[relation] = types
        self._keys[relation] = key

    def learn_view(self, view: str, types: dict[str, str]) -> None:
        """Take note of the types of the view whose query was translated last."""
        self.learn(view, types | self._kinds.view_spellings(self._last, list(types)), [])

    def expression(self, text: str, table: SourceTable, wanted: str = "") -> str:
        """Translate an expression over a table's columns; ``wanted`` is a type."""
        return self._translate(text, table.name, wanted)

    def query(self, text: str) -> str:
        """Translate a view's query."""
        return self._translate(text, "", "")

    def source_name(self, column: str) -> str:
        """Return the name that a column has in the source."""
        return source_column_name(column)

    def caveats(self) -> list[str]:
        """Return how the last translation answers differently from its source."""
        return sorted(self._kinds.caveats)

    def _translate(self, text: str, own: str, wanted: str) -> str:
        self._kinds = ExpressionKinds(self._relations, own, self._dialect)
        self._kinds.is_index_key = bool(own) and not wanted
        try:
            holder = exp.Paren(this=_parse(text, self._dialect))
            is_query = isinstance(holder.this, exp.Query)
            if isinstance(holder.this, (exp.Alias, exp.Command)) or not (own or is_query):
                raise NotUnderstood(f"not understood: {text[:60]}")
            self._resolve_names(holder, own)
            for group in list(holder.find_all(exp.Group)):
                query = GroupedQuery(group.parent, self._relations, self._keys, self._kinds)
                query.add_determined_columns()
            for node in _arguments_first(holder.this):
                self._convert_arguments(node)
                if (other := self._counterpart(node)) is not node:
                    node.replace(other)
            self._to_type(holder.this, wanted)
            self._last = holder.this
            return rendered(holder.this)
        except ParseError as error:
            near = error.errors[0].get("highlight") if error.errors else None
            raise NotUnderstood(f'not understood at "{near or text[:40]}"') from None
        except (SqlglotError, RecursionError, LookupError, ValueError) as error:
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
            if is_string and _name_here(column.this) not in self._relations.get(own, {}):
                column.replace(exp.Literal.string(column.name))
        for identifier in tree.find_all(exp.Identifier):
            identifier.set("this", _name_here(identifier))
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
            read_text_operands(node, kinds)
        elif isinstance(node, exp.Cast) and kind_of_type(node.to.this.name) in NUMBERS:
            if kinds.of(node.this) in ("boolean", "enum"):
                self._to_number(node.this)
        elif isinstance(node, (exp.RegexpLike, exp.StrPosition)) and kinds.of(node.this) == "enum":
            self._to_text(node.this)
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
            if kinds.of(node.this) in (*NUMBERS, "enum", "date", "time", "timestamp"):
                self._to_text(node.this)
        elif isinstance(node, exp.Case) and node.this:
            self._make_comparable([node.this, *(branch.this for branch in node.args["ifs"])])
        compares = isinstance(node, _COMPARISONS) or (kinds.is_mysql and isinstance(node, exp.Like))
        if compares and not self._is_case_sensitive:
            align_case(list(node.iter_expressions()), kinds)
        self._make_alike(alternatives(node))

    def _make_comparable(self, values: list[Any]) -> None:
        if not self._kinds.is_mysql:
            values = self._with_text_affinity(values)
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

    def _with_text_affinity(self, values: list[Any]) -> list[Any]:
        """Make a text of a constant that is compared with a text column, as SQLite does."""
        deciding = values if isinstance(values[0].parent, exp.Binary) else values[:1]
        if not any(kind_of_type(self._kinds.declared(each.unnest())) in TEXTS for each in deciding):
            return values
        return [
            each.replace(exp.Literal.string(bare.to_py()))
            if (bare := each.unnest()).is_int
            else each
            for each in values
        ]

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

    def _to_type(self, node: Any, wanted: str) -> None:
        """Make a default, a formula or a condition fit the type that it must have."""
        kind, wanted_kind = self._kinds.of(node), kind_of_type(wanted)
        is_computed = not self._kinds.is_mysql and not node.unnest().is_string
        if wanted_kind == "boolean":
            self._to_condition(node)
        elif wanted_kind in NUMBERS:
            self._to_number(node)
        elif wanted_kind in TEXTS and kind in ("boolean", "numeric", "float"):
            self._to_text(node)
        elif wanted_kind == "timestamp" and is_computed and kind in ("text", "date", "timestamp"):
            if wanted == "timestamptz" and not self._kinds.declared(node.unnest()):
                node.replace(written(kind, "(CAST({0} AS timestamp) AT TIME ZONE 'UTC')", node))
            elif kind == "text":
                node.replace(written("timestamp", "CAST({0} AS timestamp)", node))

    def _to_condition(self, node: Any) -> None:
        if node is not None and self._kinds.of(node) in NUMBERS:
            node.replace(written("boolean", "({0} <> 0)", node))
        elif node is not None and self._kinds.of(node) == "json text":
            node.replace(written("boolean", "({0} NOT IN ('0', 'false'))", node))

    def _to_number(self, node: Any) -> None:
        kind = self._kinds.of(node)
        if isinstance(node, exp.Distinct):
            self._to_number(node.expressions[0])
        elif kind == "boolean":
            node.replace(written("integer", "CAST({0} AS integer)", node))
        elif kind == "enum":
            node.replace(written("integer", "array_position(enum_range({0}), {0})", node))
        elif kind in ("json text", "json"):
            self._kinds.note_parsing(node)
            node.replace(written("numeric", "CAST({0} AS numeric)", node))

    def _to_text(self, node: Any) -> None:
        if self._kinds.of(node) == "enum" and not self._is_case_sensitive:
            node.replace(written("citext", "CAST({0}::text AS citext)", node))
        elif not isinstance(node, exp.Null):
            node.replace(as_text(node, self._kinds))

    # Nodes

    def _counterpart(self, node: Any) -> Any:
        if not self._kinds.is_mysql and (found := compare_as_spelled(node, self._kinds)):
            return found
        if isinstance(node, exp.Introducer):
            return node.expression
        if isinstance(node, exp.Collate):
            return collated(node)
        if self._kinds.is_mysql and node.is_number and "e" in node.name.lower():
            return written("float", "CAST({0} AS double precision)", node)
        if isinstance(node, exp.Like) and not self._kinds.is_mysql:
            return self._sqlite_like(node)
        if isinstance(node, exp.With):
            # SQLite needs no RECURSIVE.
            for part in node.expressions:
                if any(table.name == part.alias for table in part.find_all(exp.Table)):
                    node.set("recursive", node.args.get("recursive") or self._dialect == "sqlite")
        return self._function(node)

    def _function(self, node: Any) -> Any:
        kinds = self._kinds
        collation = collation_source(node, kinds) if isinstance(node, exp.Func) else ""
        has_no_case = any(kinds.of(each) == "citext" for each in node.iter_expressions())
        dates = mysql_date_function if kinds.is_mysql else sqlite_date_function
        for rule in (dates, cast_function, number_function, text_function, json_function):
            if (found := rule(node, kinds)) is not None:
                break
        else:
            require_known(found := node, kinds)
        if kinds.is_mysql and has_no_case and isinstance(node, _KEEPING_CASE):
            # A text that is made of one without case has none either.
            found = written("citext", "CAST({0} AS citext)", found)
        is_recollated = kinds.is_mysql and isinstance(node, exp.Cast)
        if isinstance(found, exp.Var) and kinds.of(found) in TEXTS and not is_recollated:
            found.meta.setdefault("collation", collation)
        return found

    def _sqlite_like(self, node: Any) -> Any:
        """Only the letters of ASCII have a case in SQLite."""
        is_ascii = node.expression.is_string and node.expression.name.isascii()
        escape = node.parent.expression if isinstance(node.parent, exp.Escape) else None
        like: Any
        if self._is_case_sensitive:
            like = exp.Like(**node.args)
        elif is_ascii or (escape and (not escape.is_string or escape.name.isalpha())):
            note_accents([node.expression], self._kinds)
            like = exp.ILike(**node.args)
        else:
            folded = {side: ascii_case(node.args[side], "lower") for side in ("this", "expression")}
            like = exp.Like(**node.args | folded)
        is_plain = like.expression.is_string and "\\" not in like.expression.name
        if is_plain or escape:
            return like
        return exp.Escape(this=like, expression=exp.Literal.string(""))


def _parse(text: str, dialect: str) -> Any:
    """Parse, but hide from sqlglot the calls whose arguments it would rewrite with a loss."""
    reader = sqlglot.Dialect.get_or_raise(dialect)
    tokens = reader.tokenize(text)
    for token, following in itertools.pairwise(tokens):
        is_call = following.token_type == TokenType.L_PAREN
        if is_call and text[token.start : token.end + 1].lower() in _KEPT_AS_WRITTEN[dialect]:
            token.token_type, token.text = TokenType.VAR, token.text + _HIDDEN
    tree = reader.parser().parse(tokens, text)[0]
    if tree is None:
        raise NotUnderstood("an expression is missing")
    for call in tree.find_all(exp.Anonymous):
        call.set("this", call.name.removesuffix(_HIDDEN))
    return tree


def _name_here(identifier: Any) -> str:
    name = folded_name(identifier.name)
    is_of_relation = identifier.arg_key in ("table", "db") or (
        identifier.arg_key == "this" and isinstance(identifier.parent, (exp.Table, exp.TableAlias))
    )
    return name if is_of_relation else column_name(name)


def _arguments_first(node: Any) -> list[Any]:
    """Order the nodes so that a subquery in WITH or FROM has its types before it is used."""
    ordered, waiting = [], [node]
    while waiting:
        ordered.append(node := waiting.pop())
        waiting += sorted(node.iter_expressions(), key=lambda each: _EARLY.get(each.key, 0))
    return ordered[::-1]


def _is_of_enums(node: Any, kinds: ExpressionKinds) -> bool:
    found = {kinds.of(argument) for argument in node.iter_expressions()}
    return "enum" in found and not found & set(NUMBERS)
