"""What FOR and FOREACH go through.

Each is compiled to a function that returns the turns, and what to call when the loop is left.
After an error that is not called: the rollback closes a loop's cursor.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from math import prod
from typing import TYPE_CHECKING, Final

from sql.errors import (
    ArraySubscriptError,
    DatatypeMismatch,
    InvalidParameterValue,
    NullValueNotAllowed,
)
from sql.plpgsql import syntax as s
from sql.plpgsql.cursors import compile_open
from sql.plpgsql.expressions import TypedSite, ValueSite
from sql.plpgsql.frame import FOUND, PLACE, Frame
from sql.plpgsql.queries import compile_query
from sql.plpgsql.records import anonymous_layout, assigned, record_layout
from sql.types.array import ArrayValue
from sql.types.catalog import INT4, RECORD, is_row

if TYPE_CHECKING:
    from sql.plpgsql.sites import BodyEnvironment
    from sql.plpgsql.storing import Assigner
    from sql.programs.host import ProgramCursor
    from sql.types.base import Datum, SqlType

Turns = tuple[Iterable[object], Callable[[], None]]
LoopStart = Callable[[Frame], Turns]
_FIRST_ROWS: Final = 10
_LATER_ROWS: Final = 50
"""Fetched at a time, as by PostgreSQL: a query's functions show how far ahead it is."""


def compile_range(environment: BodyEnvironment, node: s.PlForRange) -> Callable[[Frame], range]:
    """Compile the bounds of FOR over integers."""
    first, last = ValueSite(environment, node.first, INT4), ValueSite(environment, node.last, INT4)
    by = None if node.step is None else ValueSite(environment, node.step, INT4)
    sign = -1 if node.is_reverse else 1

    def start(frame: Frame) -> range:
        lower = _not_null(first.run(frame), "lower bound")
        upper = _not_null(last.run(frame), "upper bound")
        step = 1 if by is None else _not_null(by.run(frame), "BY value")
        if step <= 0:
            raise InvalidParameterValue("BY value of FOR loop must be greater than zero")
        return range(lower, upper + sign, step * sign)

    return start


def _not_null(value: int | None, what: str) -> int:
    if value is None:
        raise NullValueNotAllowed(f"{what} of FOR loop cannot be null")
    return value


def compile_turns(
    environment: BodyEnvironment, head: s.PlForQuery | s.PlForCursor | s.PlForeach
) -> LoopStart:
    """Compile the head of a loop that assigns its variables before each turn."""
    match head:
        case s.PlForQuery():
            return _over_query(environment, head)
        case s.PlForCursor():
            return _over_cursor(environment, head)
        case s.PlForeach():
            return _over_array(environment, head)


def _over_query(environment: BodyEnvironment, node: s.PlForQuery) -> LoopStart:
    query = compile_query(environment, node.query)

    def start(frame: Frame) -> Turns:
        statement, values = query(frame)
        cursor = statement.open(values, scroll=False, is_pinned=True)
        return _rows(environment.assigner, frame, node.targets, cursor, reads_ahead=True)

    return start


def _over_cursor(environment: BodyEnvironment, node: s.PlForCursor) -> LoopStart:
    open_cursor = compile_open(environment, node.opening, is_pinned=True)
    targets, slot = (s.VariableRef(node.record),), node.opening.variable.slot

    def start(frame: Frame) -> Turns:
        had_name, cursor = frame[slot] is not None, open_cursor(frame)
        # The body may say WHERE CURRENT OF, so the cursor has to stand on the turn's row.
        turns, close = _rows(environment.assigner, frame, targets, cursor, reads_ahead=False)

        def leave() -> None:
            close()
            if not had_name:
                frame[slot] = None

        return turns, leave

    return start


def _rows(
    assigner: Assigner,
    frame: Frame,
    targets: s.Targets,
    cursor: ProgramCursor,
    *,
    reads_ahead: bool,
) -> Turns:
    place, layout = frame[PLACE], record_layout(RECORD, cursor.fields)
    first_rows = cursor.fetch(_FIRST_ROWS if reads_ahead else 1)
    if not first_rows:
        assigner.store_row(frame, targets, None, layout)
    slot = targets[0].variable.slot
    takes_any_row = targets[0].is_record and targets[0].variable.type is RECORD
    slots = [(target.variable.slot, at) for at, target in enumerate(targets)]
    are_plain = len(targets) == len(layout.types) and all(
        map(s.VariableRef.takes_as_it_is, targets, layout.types)
    )

    def turns() -> Iterator[None]:
        rows = first_rows
        while rows:
            for row in rows:
                if takes_any_row:
                    frame[slot], frame[slot + 1] = row, layout
                elif are_plain:
                    for each, at in slots:
                        frame[each] = row[at]
                else:
                    assigner.store_row(frame, targets, row, layout)
                yield
                frame[PLACE] = place
            rows = cursor.fetch(_LATER_ROWS if reads_ahead else 1)

    def leave() -> None:
        cursor.close()
        frame[FOUND] = bool(first_rows)

    return turns(), leave


def _over_array(environment: BodyEnvironment, node: s.PlForeach) -> LoopStart:
    site, assigner, targets = TypedSite(environment, node.array), environment.assigner, node.targets

    def turns(frame: Frame, pieces: Sequence[Datum], sql_type: SqlType) -> Iterator[None]:
        place = frame[PLACE]
        slot = targets[0].variable.slot
        is_plain = len(targets) == 1 and targets[0].takes_as_it_is(sql_type)
        for piece in pieces:
            if is_plain:
                frame[slot] = piece
            elif len(targets) == 1:
                assigner.store(frame, targets[0], piece, sql_type)
            elif piece is None:
                assigner.store_row(frame, targets, None, anonymous_layout((), ()))
            elif is_row(sql_type):
                assigner.store_row(frame, targets, piece, assigner.layout_of_value(piece, sql_type))
            else:
                raise DatatypeMismatch("cannot assign non-composite value to a row variable")
            yield
            frame[PLACE] = place

    def start(frame: Frame) -> Turns:
        pieces, sql_type = _pieces(node.dimensions, *site.run(frame))
        takes_array = len(targets) == 1 and _type_of(frame, targets[0]).is_array
        if node.dimensions and not takes_array:
            raise DatatypeMismatch("FOREACH ... SLICE loop variable must be of an array type")
        if takes_array and not node.dimensions and not sql_type.is_array:
            raise DatatypeMismatch("FOREACH loop variable must not be of an array type")

        def leave() -> None:
            frame[FOUND] = bool(pieces)

        return turns(frame, pieces, sql_type), leave

    return start


def _pieces(
    dimensions: int, array: ArrayValue | None, sql_type: SqlType
) -> tuple[Sequence[Datum], SqlType]:
    """Return an array's elements, or its slices of so many dimensions, and their type."""
    if array is None:
        raise NullValueNotAllowed("FOREACH expression must not be null")
    if sql_type.element is None or sql_type.kind == "d":
        message = f"FOREACH expression must yield an array, not type {sql_type.display_name}"
        raise DatatypeMismatch(message)
    if dimensions > len(array.dims):
        raise ArraySubscriptError(
            f"slice dimension ({dimensions}) is out of the valid range 0..{len(array.dims)}"
        )
    if not dimensions:
        return array.elements, sql_type.element
    dims, lower_bounds = array.dims[-dimensions:], array.lower_bounds[-dimensions:]
    size = prod(dims)
    starts = range(0, len(array), size)
    return [
        ArrayValue(array.elements[at : at + size], dims, lower_bounds) for at in starts
    ], sql_type


def _type_of(frame: Frame, target: s.VariableRef) -> SqlType:
    variable, field = target
    if not field:
        return variable.type
    layout = assigned(variable, frame[variable.slot + 1])
    return layout.types[layout.position(variable, field)]
