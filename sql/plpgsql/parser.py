"""The grammar of a body: blocks, conditionals and loops. Positions of errors count in the body."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import DatatypeMismatch, SqlError, SqlSyntaxError
from sql.plpgsql import syntax as s
from sql.plpgsql.conditions import OTHERS, sqlstates_named
from sql.plpgsql.declared_types import DeclaredType
from sql.plpgsql.parse_commands import CommandParser
from sql.types.catalog import INT4, RECORD, REFCURSOR, TEXT

if TYPE_CHECKING:
    from collections.abc import Callable

_OPTIONS: Final = {
    "variable_conflict": ("error", "use_variable", "use_column"),
    "print_strict_params": ("on", "off"),
    "option": ("dump",),
}
_BODY_ENDS: Final = ("end", "else", "elsif", "elseif", "when", "exception")
_STATEMENT_LEVELS: Final = 4
"""What a statement inside another counts against the parser's limit of nesting."""


class BodyParser(CommandParser):
    """A whole body."""

    def program(self) -> s.PlProgram:
        """Parse all of the text."""
        parameters = list(zip(self.source.parameters, self.declare_outermost(), strict=True))
        options = {}
        while self.take("#"):
            name = self.need(*_OPTIONS)
            options[name] = self.need(*_OPTIONS[name])
        block = self._block(self._label())
        self.take(";")
        self.need("EOF")
        inputs = tuple(variable for parameter, variable in parameters if parameter.is_input)
        outputs = tuple(variable for parameter, variable in parameters if parameter.is_output)
        return s.PlProgram(block, self.names, inputs, outputs, self.next_slot(), options)

    def _body(self) -> s.Body:
        self.enter(_STATEMENT_LEVELS)
        statements = []
        while self.word() not in _BODY_ENDS or self._is_assignment():
            if not self.take("null"):
                statements.append(self._statement())
            self.need(";")
        self.depth -= _STATEMENT_LEVELS
        return tuple(statements)

    def _is_assignment(self) -> bool:
        return self.is_identifier() and self.word(1) in (":=", "=", "[", ".")

    def _statement(self) -> s.PlStatement:
        label = self._label()
        word = self.word()
        if word in ("loop", "while", "for", "foreach"):
            return self._loop(label)
        if label or word in ("declare", "begin"):
            return self._block(label)
        line = self.note_line()
        if self._is_assignment():
            return s.PlStatement(line, "assignment", self.assignment())
        if self.take(*_STATEMENTS):
            node = _STATEMENTS[word](self)
            return s.PlStatement(line, _title(node) or word.upper(), node)
        if not self.is_identifier():
            raise self.unexpected()
        return s.PlStatement(line, "SQL statement", self.sql_statement())

    def _label(self) -> str:
        if not self.take("<<"):
            return ""
        name = self.identifier()
        self.need(">>")
        return name

    def _end_label(self, label: str) -> None:
        if not self.is_identifier():
            return
        name = self.identifier()
        if name != label:
            fault = f'differs from block\'s label "{label}"'
            fault = fault if label else "specified for unlabeled block"
            raise self.error_at(f'end label "{name}" {fault}', self.pos - 1)

    # Blocks.

    def _block(self, name: str) -> s.PlStatement:
        label = s.JumpLabel(name)
        outer = self.open_scope(label)
        variables = self.declarations() if self.take("declare") else ()
        line = self.note_line()
        self.need("begin")
        body = self._body()
        exceptions = self._exceptions() if self.word() == "exception" else None
        self.need("end")
        self._end_label(name)
        self.names = outer
        return s.PlStatement(line, "statement block", s.PlBlock(label, variables, body, exceptions))

    def _exceptions(self) -> s.ExceptionSection:
        self.note_line()
        self.pos += 1
        sqlstate = self.declare("sqlstate", DeclaredType(TEXT))
        sqlerrm = self.declare("sqlerrm", DeclaredType(TEXT))
        sqlstate.is_constant = sqlerrm.is_constant = True
        handlers = [self._handler()]
        while self.word() == "when":
            handlers.append(self._handler())
        return s.ExceptionSection(tuple(handlers), sqlstate, sqlerrm)

    def _handler(self) -> s.PlHandler:
        self.need("when")
        conditions = self._condition()
        while self.take("or"):
            conditions += self._condition()
        self.need("then")
        return s.PlHandler(tuple(conditions), self._body())

    def _condition(self) -> list[str]:
        name = self.identifier()
        if name == "sqlstate":
            return [self.sqlstate()]
        return [OTHERS] if name == OTHERS else sqlstates_named(name)

    # Conditionals.

    def if_(self) -> s.PlConditional:
        """IF."""
        branches = [self._branch()]
        while self.take("elsif", "elseif"):
            branches.append(self._branch())
        otherwise = self._body() if self.take("else") else ()
        self.expect_all("end", "if")
        return s.PlConditional(tuple(branches), otherwise)

    def case(self) -> s.PlConditional:
        """CASE; an operand becomes a variable, which each WHEN looks for in its list."""
        operand = None if self.word() == "when" else self.sql("when")
        self.need("when")
        branches = [self._branch()]
        while self.take("when"):
            branches.append(self._branch())
        otherwise = self._body() if self.take("else") else None
        self.expect_all("end", "case")
        if operand is None:
            return s.PlConditional(tuple(branches), otherwise)
        name = f"__Case__Variable_{len(self.variables) + 1}__"
        variable = self.declare(name, DeclaredType(INT4))
        variable.kind = "operand"
        tests = tuple(
            (s.Fragment(f'"{name}" IN ({values.text})', values.kind, self.names), body)
            for values, body in branches
        )
        return s.PlConditional(tests, otherwise, (variable, operand))

    def _branch(self) -> tuple[s.Fragment, s.Body]:
        condition = self.sql("then")
        self.need("then")
        return condition, self._body()

    # Loops.

    def _loop(self, name: str) -> s.PlStatement:
        label, line = s.JumpLabel(name, is_loop=True), self.note_line()
        outer = self.open_scope(label)
        head: s.LoopHead
        if self.take("for"):
            title, head = self._for()
        elif self.take("foreach"):
            title, head = "FOREACH over array", self._foreach()
        elif self.take("while"):
            title, head = "WHILE", s.PlWhile(self.sql("loop"))
        else:
            title, head = "LOOP", s.PlWhile(None)
        self.need("loop")
        body = self._body()
        self.need("end")
        self.need("loop")
        self._end_label(name)
        self.names = outer
        return s.PlStatement(line, title, s.PlLoop(label, head, body))

    def _for(self) -> tuple[str, s.LoopHead]:
        # Only what follows IN says whether the loop has a variable of its own.
        start = self.pos
        self._skip_loop_variables()
        self.need("in")
        unknown = "loop variable of loop over rows must be a record variable "
        unknown += "or list of scalar variables"
        if self.take("execute"):
            dynamic = self.dynamic_sql("loop")
            targets = self._loop_targets(start, DatatypeMismatch(unknown))
            return "FOR over EXECUTE statement", s.PlForQuery(targets, dynamic)
        variable = self.peek_variable()[0]
        if variable is not None and variable.type is REFCURSOR:
            return "FOR over cursor", self._for_cursor(start)
        is_reverse = bool(self.take("reverse"))
        first = self.skip_sql("..", "loop", shown="LOOP")
        text, offset = self.text_from(first), self.starts[first]
        if self.take(".."):
            lower = self.fragment(text, "SQL expression", offset)
            upper = self.sql("loop", "by", shown="LOOP")
            step = self.sql("loop") if self.take("by") else None
            counter = self.declare(self._own_variable(start, "integer"), DeclaredType(INT4))
            head = s.PlForRange(counter, lower, upper, step, is_reverse)
            return "FOR with integer loop variable", head
        if is_reverse:
            raise self.error_at("cannot specify REVERSE in query FOR loop", first - 1)
        query = self.fragment(text, "SQL statement", offset)
        targets = self._loop_targets(start, SqlSyntaxError(unknown))
        return "FOR over SELECT rows", s.PlForQuery(targets, query)

    def _for_cursor(self, start: int) -> s.PlForCursor:
        name, at = self._own_variable(start, "cursor"), self.pos
        variable = self.cursor_variable()
        if variable.cursor is None:
            raise self.error_at("cursor FOR loop must use a bound cursor variable", at)
        opening = self.opening(variable, variable.cursor)
        return s.PlForCursor(self.declare(name, DeclaredType(RECORD)), opening)

    def _foreach(self) -> s.PlForeach:
        start = self.pos
        self._skip_loop_variables()
        dimensions = self.parse_integer() if self.take("slice") else 0
        self.expect_all("in", "array")
        unknown = "loop variable of FOREACH must be a known variable or list of variables"
        array = self.sql("loop")
        return s.PlForeach(self._loop_targets(start, SqlSyntaxError(unknown)), dimensions, array)

    def _skip_loop_variables(self) -> None:
        if self.word(1) in (",", "."):
            self.targets()
        else:
            self.identifier()

    def _loop_targets(self, start: int, if_unknown: SqlError) -> s.Targets:
        """Go back and read a loop's variables as ones that are declared."""
        resume, self.pos = self.pos, start
        if self.word(1) != "." and self.peek_variable()[0] is None:
            raise if_unknown.at(self.token_span(start))
        targets, self.pos = self.targets(), resume
        return targets

    def _own_variable(self, start: int, kind: str) -> str:
        """Go back and read the name of a variable that a loop declares."""
        resume, self.pos = self.pos, start
        name = ".".join(self.dotted_name())
        if self.word() == ",":
            raise self.error_at(f"{kind} FOR loop must have only one target variable", start)
        self.pos = resume
        return name


def _title(node: s.PlNode) -> str:
    """Return what a statement is called, where that is more than its first word."""
    match node:
        case s.PlReturnNext():
            return "RETURN NEXT"
        case s.PlReturnQuery():
            return "RETURN QUERY"
        case s.PlDiagnostics():
            return "GET STACKED DIAGNOSTICS" if node.is_stacked else "GET DIAGNOSTICS"
        case _:
            return ""


_STATEMENTS: Final[dict[str, Callable[[BodyParser], s.PlNode]]] = {
    "assert": BodyParser.assert_,
    "call": BodyParser.call,
    "case": BodyParser.case,
    "close": BodyParser.close,
    "commit": BodyParser.end_transaction,
    "continue": BodyParser.exit,
    "do": BodyParser.call,
    "execute": BodyParser.execute,
    "exit": BodyParser.exit,
    "fetch": BodyParser.fetch,
    "get": BodyParser.diagnostics,
    "if": BodyParser.if_,
    "move": BodyParser.fetch,
    "open": BodyParser.open,
    "perform": BodyParser.perform,
    "raise": BodyParser.raise_,
    "return": BodyParser.return_,
    "rollback": BodyParser.end_transaction,
}
