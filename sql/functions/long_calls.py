"""Calls that take long: a value may keep one function busy for minutes.

A statement lets others run between batches of rows, never amid a call: functions are plain code.
The scheduler of statements (``nodedb.runtime.preemption``) may still suspend one there, for a
value's computation shares nothing with others. Where that cannot be, since what was read a moment
ago must still hold, the computation is given up with ``TakesLong``, and done elsewhere: such
functions are marked here. The marks cost nothing when the functions run.

Parsing and planning share nothing either: they work on a text and on a catalog that never changes.
A caller that can stand a wait amid them calls them through ``self_contained``.
"""

# It is suspended only while it waits for a value or is self-contained.
__suspension_class__ = "sql"

import importlib
import sys
from collections.abc import Awaitable, Callable, Coroutine
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple, ParamSpec, TypeVar

from sql.errors import StatementTooComplex

FunctionT = TypeVar("FunctionT", bound=Callable[..., Any])
_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")

FALLING_BACK: Final[dict[CodeType, int]] = {}
"""Functions that handle ``TakesLong``, and after how many ticks they want it."""
NEVER_SUSPENDED: Final[set[CodeType]] = set()
"""Those of them under which not even a ``suspendable`` function lets others run."""
SUSPENDABLE: Final[set[CodeType]] = set()
"""Plain functions of the node in which a value may be computed bit by bit."""
ANSWERING: Final[set[CodeType]] = set()
"""Those of them that write a result: no cancellation ends them."""
ON_TICK: Final[list[Callable[[int, FrameType | None], None]]] = []
"""The handler of the timer, in a process that has one."""


class LibraryCall(NamedTuple):
    """A function of bytes that gives bytes, and raises nothing for these arguments."""

    module: str
    function: str
    arguments: tuple[bytes, ...]


ON_LIBRARY_CALL: Final[list[Callable[[LibraryCall, FrameType], bytes]]] = []
"""Runs a call out of process, in a process with that timer."""


class TakesLong(StatementTooComplex):
    """A value takes too long to be computed where it was asked for."""

    def __init__(self) -> None:
        super().__init__("an expression takes too long to be computed here")


class Interrupted(BaseException):
    """Carries what ends a statement out of a self-contained call.

    No handler of errors in there may take it for a verdict on the statement: a plan made after that
    would be kept for everybody.
    """

    def __init__(self, error: Exception) -> None:
        self.error = error


def self_contained(
    function: Callable[_Arguments, _Result], *args: _Arguments.args, **kwargs: _Arguments.kwargs
) -> _Result:
    """Call what changes nothing that others see, and may be suspended or ended anywhere."""
    try:
        return function(*args, **kwargs)
    except (Interrupted, MemoryError) as end:
        # The frames hold what the call has made, which may be all the memory that there is.
        error = end.error if isinstance(end, Interrupted) else end
        end.__traceback__ = None
        raise error.with_traceback(None) from None


async def restartable(
    work: Awaitable[_Result],
    pause: Callable[[], Coroutine[Any, None, None]],  # noqa: ARG001  the timer's handler reads it
) -> _Result:
    """Await DDL's planning. The timer awaits ``pause`` amid it, and what that raises ends it."""
    try:
        return await work
    except Interrupted as end:
        raise end.error from None


def offer_pause() -> None:
    """Do as at a tick of the timer, which does not count the time of page faults."""
    for on_tick in ON_TICK:
        on_tick(0, sys._getframe(1))  # noqa: SLF001  no other way is quick


def computed_out_of_process(module: str, function: str, *arguments: bytes) -> bytes:
    """Call C code that may crash, or takes long and looks for no signals, in a child process."""
    for elsewhere in ON_LIBRARY_CALL:
        return elsewhere(LibraryCall(module, function, arguments), sys._getframe(1))  # noqa: SLF001  as above
    here: bytes = getattr(importlib.import_module(module), function)(*arguments)
    return here


def falls_back(ticks: int = 2) -> Callable[[FunctionT], FunctionT]:
    """Mark a function whose computations may be ended by ``TakesLong`` after so many ticks."""

    def mark(function: FunctionT) -> FunctionT:
        FALLING_BACK[function.__code__] = ticks
        return function

    return mark


def never_suspended(function: FunctionT) -> FunctionT:
    """Mark a function that ``falls_back`` whatever it calls, and takes back all that it did."""
    NEVER_SUSPENDED.add(function.__code__)
    return falls_back()(function)


def suspendable(function: FunctionT) -> FunctionT:
    """Mark a function that lets others run while it computes a value."""
    SUSPENDABLE.add(function.__code__)
    return function


def answering(function: FunctionT) -> FunctionT:
    """Mark a suspendable function whose statement may have committed, so it is not cancelled."""
    ANSWERING.add(function.__code__)
    return suspendable(function)
