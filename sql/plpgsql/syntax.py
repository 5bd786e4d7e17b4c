"""The tree of a body, with its variables and labels resolved.

The SQL in it stays a ``Fragment`` of text until it runs: its tables need not exist before.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Literal, NamedTuple

from sql.types.base import NO_TYPMOD, SqlType

if TYPE_CHECKING:
    from collections.abc import Sequence

FragmentKind = Literal["SQL expression", "SQL statement", "PL/pgSQL assignment"]
Direction = Literal["forward", "backward", "absolute", "relative"]


@dataclass(slots=True, eq=False)
class PlVariable:
    """A variable, whose value is in ``slot`` of a frame.

    A record's is a tuple or None, and the next slot has its ``RecordLayout``. The operand of a CASE
    has its type there.
    """

    name: str
    slot: int
    type: SqlType
    typmod: int = NO_TYPMOD
    kind: Literal["scalar", "record", "operand"] = "scalar"
    collation: str = ""
    line: int = 0
    is_constant: bool = False
    is_not_null: bool = False
    default: Fragment | None = None
    cursor: CursorDeclaration | None = None

    @property
    def is_record(self) -> bool:
        """Tell whether it has fields."""
        return self.kind == "record"


class VariableRef(NamedTuple):
    """A variable, or a field of a record."""

    variable: PlVariable
    field: str = ""

    @property
    def is_record(self) -> bool:
        """Tell whether it is a whole record."""
        return self.variable.is_record and not self.field

    def takes_as_it_is(self, sql_type: SqlType) -> bool:
        """Tell whether any value of a type may just be put into the variable's slot."""
        variable = self.variable
        is_checked = variable.is_record or variable.is_not_null or variable.typmod != NO_TYPMOD
        return variable.type is sql_type and not is_checked


Targets = tuple[VariableRef, ...]
"""Where a row goes: one whole record, or a place for each column."""


@dataclass(slots=True, eq=False)
class JumpLabel:
    """A block or a loop, as EXIT and CONTINUE mean it; ``name`` may be empty."""

    name: str = ""
    is_loop: bool = False
    is_used: bool = False


@dataclass(frozen=True, slots=True)
class VisibleNames:
    """What names mean at one point of a body: those of the innermost block, then the others."""

    label: JumpLabel
    outer: VisibleNames | None = None
    variables: dict[str, PlVariable] = field(default_factory=dict)

    def with_name(self, name: str, variable: PlVariable) -> VisibleNames:
        """Return what is visible after a declaration."""
        return replace(self, variables={**self.variables, name: variable})

    def find(self, parts: Sequence[str]) -> tuple[PlVariable, Sequence[str]] | None:
        """Return the variable that a dotted name begins with, and the parts after it."""
        level: VisibleNames | None = self
        while level is not None:
            is_qualified = len(parts) > 1 and level.label.name == parts[0]
            for at in (0, 1) if is_qualified else (0,):
                variable, rest = level.variables.get(parts[at]), parts[at + 1 :]
                if variable is not None and (variable.is_record or not rest):
                    return variable, rest
            level = level.outer
        return None

    def find_label(self, name: str) -> JumpLabel | None:
        """Return the innermost block or loop of a name; without a name the innermost loop."""
        level: VisibleNames | None = self
        while level is not None:
            if level.label.name == name if name else level.label.is_loop:
                return level.label
            level = level.outer
        return None


class Fragment(NamedTuple):
    """A piece of SQL; ``kind`` is what the context of an error calls it."""

    text: str
    kind: FragmentKind
    names: VisibleNames


class DynamicSql(NamedTuple):
    """``EXECUTE text [USING arguments]``."""

    text: Fragment
    arguments: tuple[Fragment, ...]


class CursorDeclaration(NamedTuple):
    """``[[NO] SCROLL] CURSOR [(parameters)] FOR query``."""

    query: Fragment
    parameters: tuple[PlVariable, ...]
    scroll: bool | None


class IntoClause(NamedTuple):
    """``INTO [STRICT] targets``."""

    targets: Targets
    is_strict: bool


class PlStatement(NamedTuple):
    """A statement with its line, and what the context of an error calls it."""

    line: int
    title: str
    node: PlNode

    @property
    def place(self) -> str:
        """The end of its line of context."""
        return f" line {self.line} at {self.title}"


Body = tuple[PlStatement, ...]


class PlHandler(NamedTuple):
    """``WHEN conditions THEN body``; each is a SQLSTATE, or ``others``."""

    conditions: tuple[str, ...]
    body: Body


class ExceptionSection(NamedTuple):
    """A block's handlers, and the two variables that they see."""

    handlers: tuple[PlHandler, ...]
    sqlstate: PlVariable
    sqlerrm: PlVariable


class PlBlock(NamedTuple):
    """``[DECLARE variables] BEGIN body [EXCEPTION ...] END``."""

    label: JumpLabel
    variables: tuple[PlVariable, ...]
    body: Body
    exceptions: ExceptionSection | None


class PlAssign(NamedTuple):
    """``target[...] := value``; ``source`` is all of that, and its first names the target."""

    target: VariableRef
    name_count: int
    source: Fragment


class PlConditional(NamedTuple):
    """IF or CASE. Without ``otherwise`` it is an error that no condition holds."""

    branches: tuple[tuple[Fragment, Body], ...]
    otherwise: Body | None
    operand: tuple[PlVariable, Fragment] | None = None


class PlWhile(NamedTuple):
    """``[WHILE condition]`` before LOOP."""

    condition: Fragment | None


class PlForRange(NamedTuple):
    """``FOR variable IN [REVERSE] first .. last [BY step]``."""

    variable: PlVariable
    first: Fragment
    last: Fragment
    step: Fragment | None
    is_reverse: bool


class PlForQuery(NamedTuple):
    """``FOR targets IN query``."""

    targets: Targets
    query: Fragment | DynamicSql


class PlForCursor(NamedTuple):
    """``FOR record IN cursor [(arguments)]``."""

    record: PlVariable
    opening: PlOpen


class PlForeach(NamedTuple):
    """``FOREACH targets [SLICE dimensions] IN ARRAY array``."""

    targets: Targets
    dimensions: int
    array: Fragment


LoopHead = PlWhile | PlForRange | PlForQuery | PlForCursor | PlForeach


class PlLoop(NamedTuple):
    """``head LOOP body END LOOP``."""

    label: JumpLabel
    head: LoopHead
    body: Body


class PlExit(NamedTuple):
    """``EXIT | CONTINUE [label] [WHEN condition]``."""

    label: JumpLabel
    continues: bool
    condition: Fragment | None


class PlReturn(NamedTuple):
    """``RETURN [value]``; ``record`` is set where the value is just that."""

    value: Fragment | None = None
    record: PlVariable | None = None


class PlReturnNext(NamedTuple):
    """``RETURN NEXT [value]``; ``record`` is set where the value is just that."""

    value: Fragment | None = None
    record: PlVariable | None = None


class PlReturnQuery(NamedTuple):
    """``RETURN QUERY query``."""

    query: Fragment | DynamicSql


class PlRaise(NamedTuple):
    """RAISE with anything after it; ``pieces`` is the format, split where arguments go."""

    level: str
    condition: str
    pieces: tuple[str, ...]
    arguments: tuple[Fragment, ...]
    options: tuple[tuple[str, Fragment], ...]
    line: int


class PlReraise(NamedTuple):
    """RAISE alone."""


class PlAssert(NamedTuple):
    """``ASSERT condition [, message]``."""

    condition: Fragment
    message: Fragment | None


class PlDiagnostics(NamedTuple):
    """``GET [STACKED] DIAGNOSTICS target = item, ...``."""

    is_stacked: bool
    items: tuple[tuple[VariableRef, str], ...]


class PlSql(NamedTuple):
    """A statement of SQL, its INTO blanked out."""

    statement: Fragment
    into: IntoClause | None


class PlExecute(NamedTuple):
    """EXECUTE."""

    statement: DynamicSql
    into: IntoClause | None


class PlPerform(NamedTuple):
    """PERFORM, spelled as SELECT."""

    query: Fragment


class PlCall(NamedTuple):
    """CALL."""

    statement: Fragment


class PlOpen(NamedTuple):
    """OPEN; ``arguments`` is a select list for the parameters of a bound cursor."""

    variable: PlVariable
    query: Fragment | DynamicSql
    scroll: bool | None
    arguments: Fragment | None = None


class PlFetch(NamedTuple):
    """FETCH, or without targets MOVE; an ``amount`` of None is ALL."""

    variable: PlVariable
    direction: Direction
    amount: Fragment | int | None
    targets: Targets


class PlClose(NamedTuple):
    """CLOSE."""

    variable: PlVariable


class PlEndTransaction(NamedTuple):
    """``COMMIT | ROLLBACK [AND [NO] CHAIN]``."""

    commits: bool
    chain: bool


PlNode = (
    PlBlock
    | PlAssign
    | PlConditional
    | PlLoop
    | PlExit
    | PlReturn
    | PlReturnNext
    | PlReturnQuery
    | PlRaise
    | PlReraise
    | PlAssert
    | PlDiagnostics
    | PlSql
    | PlExecute
    | PlPerform
    | PlCall
    | PlOpen
    | PlFetch
    | PlClose
    | PlEndTransaction
)


class PlProgram(NamedTuple):
    """A whole body. ``outermost`` has the parameters and the special variables."""

    block: PlStatement
    outermost: VisibleNames
    inputs: tuple[PlVariable, ...]
    outputs: tuple[PlVariable, ...]
    slot_count: int
    options: dict[str, str]
    """What its ``#name value`` lines say."""
