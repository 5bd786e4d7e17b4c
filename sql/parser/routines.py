"""Functions and procedures: their definitions, CALL and DO.

Source: PostgreSQL docs, "CREATE FUNCTION", "CREATE PROCEDURE", "ALTER FUNCTION", "CALL", "DO".
"""

from typing import Final

from sql.ast.query import FunctionCall
from sql.ast.utility import CallProcedure, Do
from sql.errors import SqlSyntaxError
from sql.parser.cursor import COL_ID, Productions
from sql.parser.roles import RoleParser


class RoutineParser(RoleParser):
    """Routines."""

    __slots__ = ()

    def parse_do(self, start: int) -> Do:
        """DO: a string and possibly LANGUAGE, in either order."""
        if self.at_end():
            raise self.unexpected()
        places: dict[str, int] = {}
        while not self.at_end():
            at = self.pos
            item = self.expect_any(("language", "SCONST"))
            if item == "language":
                self.parse_word_or_string()
            if item in places:
                raise self.error_at("conflicting or redundant options", at)
            places[item] = self.pos - 1
        if "SCONST" not in places:
            raise SqlSyntaxError("no inline code specified")
        language = self.values[places["language"]] if "language" in places else "plpgsql"
        at = places["SCONST"]
        return Do(self.values[at], language, self.span(start), self.token_span(at))

    def parse_call_procedure(self, start: int) -> CallProcedure:
        """CALL."""
        at = self.pos
        name = self.parse_any_name() if self.kinds[at] in COL_ID else (self.parse_non_reserved(),)
        if self.kinds[self.pos] != "(":
            raise self.unexpected()
        end = self._skip_to_close(self.pos + 1) + 1
        call = self.parse_call(name, at)
        if self.pos != end or not isinstance(call, FunctionCall):
            raise self.unexpected(end)
        return CallProcedure(call, self.span(start))


PRODUCTIONS: Final[Productions] = {
    "do": RoutineParser.parse_do,
    "call": RoutineParser.parse_call_procedure,
}
