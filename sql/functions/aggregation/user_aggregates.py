"""Running an aggregate that a user has made of a transition function and a final function.

Source: PostgreSQL docs, "CREATE AGGREGATE", "User-Defined Aggregates".
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sql.errors import FeatureNotSupported, NullValueNotAllowed
from sql.functions.containers.domains import check_value
from sql.functions.registry import Function
from sql.types.base import NO_TYPMOD, Datum, SqlType
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext

AggregateState = tuple["ExecutionContext", Datum, int]
"""The context that its functions run in, the value, and how many rows are in it."""


@dataclass(frozen=True, slots=True)
class StateFunctions:
    """The functions of one mode of an aggregate, for the types of one call.

    The first ``direct_count`` of ``argument_types`` go to ``final`` only. ``inverse`` takes a row
    out of a moving window frame.
    """

    argument_types: tuple[SqlType, ...]
    direct_count: int
    state_type: SqlType
    initial: str | None
    transition: Function
    final: Function | None
    inverse: Function | None


class Accumulator:
    """``create``, ``step``, ``inverse_step`` and ``finish`` of an ``AggregateFunction``."""

    def __init__(self, functions: StateFunctions) -> None:
        self._functions = functions
        state, arguments = functions.state_type, functions.argument_types
        row_types = (state, *arguments[functions.direct_count :])
        final, inverse = functions.final, functions.inverse
        self._transition = _callable(functions.transition, row_types)
        self._inverse = None if inverse is None else _callable(inverse, row_types)
        self._final = None if final is None else _callable(final, (state, *arguments))
        self._is_strict = functions.transition.strict

    @property
    def functions(self) -> StateFunctions:
        """What it calls."""
        return self._functions

    def create(self, context: ExecutionContext) -> AggregateState:
        """Make the state of no rows."""
        initial = self._functions.initial
        if initial is None:
            return context, None, 0
        state_type = self._functions.state_type
        value = text_input(state_type, context.format)(initial, NO_TYPMOD)
        if state_type.descriptor_id:
            value = check_value(context, state_type, value)
        return context, value, 0

    def step(self, state: AggregateState, *row: Datum) -> AggregateState:
        """Add a row. A strict function without an initial value begins with the first row's."""
        context, value, count = state
        if value is None and self._is_strict:
            return state if count or not row else (context, row[0], 1)
        value = self._transition(context, value, *row)
        if value is None and self._inverse is not None:
            raise NullValueNotAllowed("moving-aggregate transition function must not return null")
        return context, value, count + 1

    def inverse_step(self, state: AggregateState, *row: Datum) -> AggregateState | None:
        """Take the oldest row out; None when the frame has to be computed anew."""
        assert self._inverse is not None
        context, value, count = state
        if count == 1:
            return self.create(context)
        value = self._inverse(context, value, *row)
        return None if value is None else (context, value, count - 1)

    def finish(self, state: AggregateState, *direct: Datum) -> Datum:
        """Return the result. Extra arguments of the final function only tell types: all NULL."""
        context, value, _ = state
        final = self._functions.final
        if final is None or self._final is None:
            return value
        arguments = (value, *direct, *(None,) * (len(final.arg_types) - 1 - len(direct)))
        return None if final.strict and None in arguments else self._final(context, *arguments)


def _callable(function: Function, types: tuple[SqlType, ...]) -> Callable[..., Datum]:
    """Return any function as ``f(context, *arguments)``."""
    if function.is_async:
        raise FeatureNotSupported(f"function {function.name} is not supported in an aggregate")
    call = function.implementation
    if function.needs_types:
        call = partial(call, types=types[: len(function.arg_types)])
    return call if function.needs_context else lambda _, *arguments: call(*arguments)
