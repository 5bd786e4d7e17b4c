"""Functions and procedures: their definitions, CALL and DO.

Source: PostgreSQL docs, "CREATE FUNCTION", "CREATE PROCEDURE", "ALTER FUNCTION", "CALL", "DO".
"""

from typing import TYPE_CHECKING, Final, cast

from msgspec.structs import replace

from sql.ast.indexes import OptionValue
from sql.ast.query import FunctionCall, Target
from sql.ast.routines import (
    AlterRoutine,
    ArgumentDefinition,
    CreateRoutine,
    RoutineOption,
    RoutineSetting,
)
from sql.ast.utility import CallProcedure, Do, Statement
from sql.errors import SqlSyntaxError
from sql.parser.cursor import COL_ID, TYPE_FUNCTION_NAME, Productions
from sql.parser.ddl.roles import RoleParser

if TYPE_CHECKING:
    from sql.ast.drops import ObjectKind, WrittenType

_FIXED_OPTIONS: Final[dict[str, tuple[str, OptionValue]]] = {
    "called on null input": ("strict", False),
    "returns null on null input": ("strict", True),
    "strict": ("strict", True),
    "immutable": ("volatility", "i"),
    "stable": ("volatility", "s"),
    "volatile": ("volatility", "v"),
    "leakproof": ("leakproof", True),
    "not leakproof": ("leakproof", False),
}


class RoutineParser(RoleParser):
    """Routines."""

    __slots__ = ()

    def parse_create_routine(self, start: int) -> CreateRoutine:
        """CREATE FUNCTION and CREATE PROCEDURE."""
        is_function = self.kinds[self.pos - 1] == "function"
        name = self.parse_routine_name()
        self.expect("(")
        arguments = () if self.kinds[self.pos] == ")" else self.parse_list(self._with_default)
        self.expect(")")
        result: WrittenType | None = None
        returns_set = False
        if is_function and self.kinds[self.pos + 1] != "null" and self.accept("returns"):
            returns_set = self.kinds[self.pos] in ("setof", "table")
            if self.accept_words("table", "("):
                if outputs := [each for each in arguments if each.mode in ("out", "inout")]:
                    raise SqlSyntaxError(
                        "OUT and INOUT arguments aren't allowed in TABLE functions"
                    ).in_18(outputs[0].span)
                arguments += self.parse_list(self._result_column)
                self.expect(")")
            else:
                result = self.parse_written_type()
        options: list[RoutineOption | RoutineSetting] = []
        while not self.at_end() and self.kinds[self.pos] not in ("begin", "return"):
            options.append(self._defining_option() or self._routine_option())
        statements = self._atomic() if self.accept_words("begin", "atomic") else None
        returned = self.parse_expression() if statements is None and self.accept("return") else None
        return CreateRoutine(
            "function" if is_function else "procedure",
            name,
            arguments,
            result,
            returns_set,
            tuple(options),
            statements,
            returned,
            self.is_replacing(start),
            self.span(start),
        )

    def _with_default(self) -> ArgumentDefinition:
        argument = self.parse_argument()
        if self.accept_any(("default", "=")):
            return replace(argument, default=self.parse_expression())
        return argument

    def _result_column(self) -> ArgumentDefinition:
        start, name = self.pos, self.values[self.pos]
        self.expect_any(TYPE_FUNCTION_NAME)
        is_set = self.kinds[self.pos] == "setof"
        return ArgumentDefinition(
            name, self.parse_written_type(), "table", is_set=is_set, span=self.span(start)
        )

    def _atomic(self) -> tuple[Statement | Target, ...]:
        statements: list[Statement | Target] = []
        self.enter()
        while not self.accept("end"):
            if self.accept("return"):
                statements.append(Target(self.parse_expression()))
            elif self.kinds[self.pos] != ";":
                statements.append(self.parse_statement())
            self.expect(";")
        self.depth -= 1
        return tuple(statements)

    def _defining_option(self) -> RoutineOption | None:
        """Parse a clause that ALTER cannot change, if one stands here."""
        at = self.pos
        if self.accept("as"):
            texts = (self.parse_string(), *((self.parse_string(),) if self.accept(",") else ()))
            return RoutineOption("source", texts, self.span(at))
        if self.accept("language"):
            return RoutineOption("language", self.parse_word_or_string(), self.span(at))
        if self.accept("window"):
            return RoutineOption("kind", "window", self.span(at))
        if self.accept_words("transform", "for", "type"):
            raise self.not_supported("TRANSFORM FOR TYPE", at)
        return None

    def _routine_option(self) -> RoutineOption | RoutineSetting:
        at = self.pos
        for words, (name, fixed) in _FIXED_OPTIONS.items():
            if self.accept_words(*words.split()):
                return RoutineOption(name, fixed, self.span(at))
        if self.kinds[at] in ("set", "reset"):
            return self._routine_setting()
        value: OptionValue | tuple[str, ...]
        if self.accept("security") or self.accept_words("external", "security"):
            name, value = "security_definer", self.expect_any(("definer", "invoker")) == "definer"
        elif self.accept("parallel"):
            name, value = "parallel", self.parse_name()
        elif self.accept("support"):
            name, value = "support", self.parse_any_name()
        else:
            name, value = self.expect_any(("cost", "rows")), self.parse_number()
        return RoutineOption(name, value, self.span(at))

    def _routine_setting(self) -> RoutineSetting:
        at = self.pos
        if self.accept("set") and self.kinds[self.pos] in COL_ID:
            name = self.parse_variable_name()
            if self.accept_words("from", "current"):
                return RoutineSetting(name, from_current=True)
        self.pos = at
        name, values = self.parse_set_reset()
        return RoutineSetting(name, values or ())

    def parse_alter_routine(self, start: int) -> Statement:
        """ALTER FUNCTION, PROCEDURE and ROUTINE."""
        kind = cast("ObjectKind", self.kinds[self.pos - 1])
        name, detail = self.parse_routine_signature()
        word, following = self.kinds[self.pos : self.pos + 2]
        if word in ("rename", "owner") or (
            (word, following) == ("set", "schema") and self.kinds[self.pos + 2] in COL_ID
        ):
            return self.parse_common_change(start, kind, name, detail)
        if word in ("depends", "no"):
            return self.skip_statement(f"ALTER {kind.upper()} DEPENDS ON EXTENSION", start)
        options = [self._routine_option()]
        while not self.at_end() and not self.accept("restrict"):
            options.append(self._routine_option())
        return AlterRoutine(kind, name, detail, tuple(options), self.span(start))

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
    "create function": RoutineParser.parse_create_routine,
    "create or replace function": RoutineParser.parse_create_routine,
    "create procedure": RoutineParser.parse_create_routine,
    "create or replace procedure": RoutineParser.parse_create_routine,
    "alter function": RoutineParser.parse_alter_routine,
    "alter procedure": RoutineParser.parse_alter_routine,
    "alter routine": RoutineParser.parse_alter_routine,
    "do": RoutineParser.parse_do,
    "call": RoutineParser.parse_call_procedure,
}
