"""func_table: functions in FROM, ROWS FROM, and the columns that an alias may give them.

Source: PostgreSQL docs, "SELECT", "Table Functions".
"""

from typing import Final

from sql.ast.query import Alias, Expression, FromItem, FunctionCall, FunctionRef, TypeName
from sql.ast.sql_json import form_of
from sql.parser.as_of import AsOfParser
from sql.parser.cursor import COL_ID, TYPE_FUNCTION_NAME
from sql.parser.functions import VALUE_FUNCTIONS

_CALL_STARTS: Final = COL_ID | TYPE_FUNCTION_NAME
_FUNCTION_STARTS: Final = frozenset(
    (
        "coalesce",
        "greatest",
        "least",
        "nullif",
        "extract",
        "overlay",
        "position",
        "substring",
        "trim",
        "normalize",
        "treat",
        "cast",
        "xmlconcat",
        "xmlelement",
        "xmlexists",
        "xmlforest",
        "xmlparse",
        "xmlpi",
        "xmlroot",
        "xmlserialize",
    )
)


class FunctionTableParser(AsOfParser):
    """func_table."""

    __slots__ = ()

    def parse_function_table(self, start: int, *, lateral: bool) -> FromItem:
        """func_table, with its alias."""
        if self.accept_all("xmltable", "("):
            return self._table_form(self.parse_xml(self.pos - 2), start, lateral=lateral)
        rows_from = self.accept_all("rows", "from")
        definitions: tuple[Alias | None, ...] = ()
        if rows_from:
            self.expect("(")
            items = self.parse_list(self._rows_from_item)
            self.expect(")")
            calls = tuple(call for call, _ in items)
            if any(definition for _, definition in items):
                definitions = tuple(definition for _, definition in items)
        else:
            calls = (self._windowless_call(in_from=True),)
            if form_of(calls[0]) == "json_table":
                return self._table_form(calls[0], start, lateral=lateral)
        ordinality = False
        if self.accept("with_la"):
            self.expect("ordinality")
            ordinality = True
        alias = self._function_alias()
        return FunctionRef(
            calls, alias, ordinality, lateral, rows_from, self.span(start), definitions
        )

    def _table_form(self, table: Expression, start: int, *, lateral: bool) -> FromItem:
        """Parse the alias of XMLTABLE or JSON_TABLE."""
        named = self._function_alias()
        if named is not None and named.column_types:
            raise self.unexpected(self.pos - 1)
        return FunctionRef((table,), named, lateral=lateral, span=self.span(start))

    def _rows_from_item(self) -> tuple[Expression, Alias | None]:
        call = self._windowless_call()
        return call, self._typed_columns("") if self.accept("as") else None

    def _windowless_call(self, *, in_from: bool = False) -> Expression:
        kind = self.kinds[self.pos]
        start = self.pos
        if kind in VALUE_FUNCTIONS or (kind == "current_schema" and self.kinds[start + 1] != "("):
            return self.parse_value_function()
        if kind in _FUNCTION_STARTS:
            call = self.parse_special_function()
            assert call is not None, "these words are special functions"
            return call
        if kind not in _CALL_STARTS:
            raise self.unexpected()
        parts = [self.parse_label()]
        while self.accept("."):
            parts.append(self.parse_label())
        if self.kinds[self.pos] != "(":
            raise self.unexpected()
        call = self.parse_call(tuple(parts), start, in_from=in_from)
        if not isinstance(call, FunctionCall) or call.over is not None:
            raise self.unexpected()
        return call

    def _function_alias(self) -> Alias | None:
        """func_alias_clause: an alias may also carry column types."""
        if not self.at_as_of() and self.accept("as"):
            if self.kinds[self.pos] == "(":
                return self._typed_columns("")
        elif self.kinds[self.pos] not in COL_ID:
            return None
        name = self.parse_name()
        if self.kinds[self.pos] != "(":
            return Alias(name)
        if self.kinds[self.pos + 2] in (",", ")"):
            return Alias(name, self.parse_paren_names())
        return self._typed_columns(name)

    def _typed_columns(self, name: str) -> Alias:
        self.expect("(")
        start = self.pos
        columns: list[str] = []
        types: list[TypeName] = []
        while True:
            columns.append(self.parse_name())
            types.append(self.parse_type_name())
            if self.accept("collate"):
                self.parse_any_name()
            if not self.accept(","):
                break
        self.expect(")")
        return Alias(name, tuple(columns), tuple(types), self.token_span(start))
