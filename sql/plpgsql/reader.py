"""The small words of a body's grammar: key words, names of variables, and stretches of SQL.

The tokens are SQL's. Only PL/pgSQL's own few words are reserved, so they are told by their
spelling (``word``), not by their kinds.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from typing import TYPE_CHECKING, Final

from sql.errors import ErrorInAssignment, FeatureNotSupported, SqlError
from sql.parser.cursor import COL_LABEL, TokenCursor
from sql.plpgsql.fragments import parse_fragment
from sql.plpgsql.syntax import (
    DynamicSql,
    Fragment,
    FragmentKind,
    IntoClause,
    JumpLabel,
    PlVariable,
    Targets,
    VariableRef,
    VisibleNames,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.parser.rules import Rules
    from sql.plpgsql.declared_types import DeclaredTypes
    from sql.programs.language import ProgramSource

_RESERVED: Final = frozenset((
    "all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from",
    "if", "in", "into", "loop", "not", "null", "or", "strict", "then", "to", "using", "when",
    "while",
))  # fmt: skip
_NAME_PARTS_MAX: Final = 3
"""A label, a record and a field."""


class BodyReader(TokenCursor):
    """A place in a body, and the names that are visible there."""

    def __init__(
        self,
        source: ProgramSource,
        types: DeclaredTypes,
        rules: Rules,
        *,
        checks_sql: bool = False,
    ) -> None:
        super().__init__(source.body, rules)
        self.source = source
        self.types = types
        self.checks_sql = checks_sql
        self.on_shadowing: Callable[[SqlError], None] | None = None
        self.names = VisibleNames(JumpLabel(source.name))
        self.variables: list[PlVariable] = []
        self.line = 1
        """Of the statement or declaration that began last."""
        self._line_ends = [found.start() for found in re.finditer("\n", source.body)]

    def note_line(self) -> int:
        """Return the line of the current token, at which something begins."""
        self.line = bisect_left(self._line_ends, self.starts[self.pos]) + 1
        return self.line

    def fault(self, message: str) -> SqlError:
        """Return a 42601 near the current token, unless that cannot even be read."""
        if self.kinds[self.pos] == "ERROR":
            return self.unexpected()
        return self.error_near(message, self.pos)

    # Words and names.

    def word(self, ahead: int = 0) -> str:
        """Return a token's spelling if it is an unquoted word or a sign, else its kind."""
        at = self.pos + ahead
        kind = self.kinds[at]
        if kind == "OP" or (kind == "IDENT" and self.text[self.ends[at] - 1] not in "\"'"):
            return self.values[at]
        return kind.removesuffix("_la")

    def take(self, *words: str) -> str:
        """Consume one of the words and return it, else return ""."""
        word = self.word()
        if word not in words:
            return ""
        self.pos += 1
        return word

    def need(self, *words: str, message: str = "syntax error") -> str:
        """Consume one of the words and return it."""
        word = self.take(*words)
        if not word:
            raise self.fault(message)
        return word

    def is_identifier(self, ahead: int = 0) -> bool:
        """Tell whether a token may name a variable or a label."""
        kind = self.kinds[self.pos + ahead].removesuffix("_la")
        return kind == "PARAM" or (kind in COL_LABEL and self.word(ahead) not in _RESERVED)

    def identifier(self) -> str:
        """Consume a name; ``$1`` is one."""
        if not self.is_identifier():
            raise self.unexpected()
        prefix = "$" if self.kinds[self.pos] == "PARAM" else ""
        self.pos += 1
        return prefix + self.values[self.pos - 1]

    def dotted_name(self) -> list[str]:
        """Consume as much of ``name.name...`` as may be a variable."""
        parts = [self.identifier()]
        while len(parts) < _NAME_PARTS_MAX and self.word() == "." and self.is_identifier(1):
            self.pos += 1
            parts.append(self.identifier())
        return parts

    def open_scope(self, label: JumpLabel) -> VisibleNames:
        """Begin a block's names, and return those to go back to at its end."""
        outer, self.names = self.names, VisibleNames(label, self.names)
        return outer

    # Variables.

    def reference(self) -> VariableRef:
        """Consume the name of a variable or of a record's field."""
        start = self.pos
        parts = self.dotted_name()
        found = self.names.find(parts)
        if found is None:
            raise self.error_at(f'"{".".join(parts)}" is not a known variable', start)
        variable, rest = found
        self.pos -= 2 * len(rest[1:])
        return VariableRef(variable, *rest[:1])

    def peek_variable(self) -> tuple[PlVariable | None, str]:
        """Return the whole variable that is named here, if any, and the word after the name."""
        if not self.is_identifier():
            return None, ""
        start = self.pos
        found, following = self.names.find(self.dotted_name()), self.word()
        self.pos = start
        return (None if found is None or found[1] else found[0]), following

    def target(self) -> VariableRef:
        """Consume the name of what is assigned to."""
        span = self.token_span(self.pos)
        reference = self.reference()
        if reference.variable.is_constant:
            raise constant_assigned(reference.variable).at(span)
        return reference

    def scalar_target(self) -> VariableRef:
        """Consume a target that is no whole record."""
        start = self.pos
        target = self.target()
        if target.is_record:
            raise self.error_at(f'"{target.variable.name}" is not a scalar variable', start)
        return target

    def targets(self) -> Targets:
        """Consume one record, or a list of other targets."""
        targets = [self.target()]
        while not targets[0].is_record and self.take(","):
            targets.append(self.scalar_target())
        return tuple(targets)

    def into_targets(self) -> Targets:
        """Consume the targets after INTO."""
        targets = self.targets()
        if self.word() == ",":
            message = "record variable cannot be part of multiple-item INTO list"
            raise self.error_at(message, self.pos)
        return targets

    def into_clause(self) -> IntoClause:
        """Consume what follows INTO."""
        is_strict = bool(self.take("strict"))
        return IntoClause(self.into_targets(), is_strict)

    # SQL.

    def skip_sql(self, *ends: str, kind: FragmentKind = "SQL expression", shown: str = "") -> int:
        """Go to the first of ``ends`` outside parentheses; return the token that SQL began at."""
        start, depth = self.pos, 0
        noun = "SQL expression" if kind == "SQL expression" else "SQL statement"
        while (word := self.word()) not in (*ends, "EOF") or depth:
            depth += (word in ("(", "[")) - (word in (")", "]"))
            if word == "ERROR":
                raise self.unexpected()
            if depth < 0 or (depth and word in (";", "EOF")):
                raise self.fault("mismatched parentheses")
            if word == ";":
                expected = shown or " or ".join(ends).upper()
                raise self.error_at(f'missing "{expected}" at end of {noun}', self.pos)
            self.pos += 1
        if self.pos == start:
            raise self.fault(
                "missing expression" if kind == "SQL expression" else f"missing {noun}"
            )
        return start

    def text_from(self, start: int) -> str:
        """Return the text from a token to the last consumed one."""
        return self.text[self.starts[start] : self.ends[self.pos - 1]]

    def sql(self, *ends: str, kind: FragmentKind = "SQL expression", shown: str = "") -> Fragment:
        """Consume SQL up to one of ``ends``; ``shown`` names them in a message."""
        start = self.skip_sql(*ends, kind=kind, shown=shown)
        return self.fragment(self.text_from(start), kind, self.starts[start])

    def fragment(self, text: str, kind: FragmentKind, offset: int) -> Fragment:
        """Make the fragment of a text that stands at ``offset``."""
        fragment = Fragment(text, kind, self.names)
        if self.checks_sql:
            try:
                parse_fragment(fragment, self.tokens.rules)
            except FeatureNotSupported:
                pass  # It is refused if it is ever reached; the rest of the body may be of use.
            except SqlError as error:
                error.position += offset if error.position else 0
                raise
        return fragment

    def dynamic_sql(self, end: str) -> DynamicSql:
        """Consume what follows EXECUTE where that gives a query."""
        text = self.sql(end, "using")
        arguments = self.parse_list(lambda: self.sql(",", end)) if self.take("using") else ()
        return DynamicSql(text, arguments)

    def query(self) -> Fragment | DynamicSql:
        """Consume a query, or EXECUTE of one, up to the semicolon."""
        if self.take("execute"):
            return self.dynamic_sql(";")
        return self.sql(";", kind="SQL statement")


def constant_assigned(variable: PlVariable) -> SqlError:
    """Return the error of an assignment to a constant."""
    return ErrorInAssignment(f'variable "{variable.name}" is declared CONSTANT')
