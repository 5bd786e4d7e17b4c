"""What the transport's coroutines wait for.

A ``Completion`` is a single-shot value that two kinds of drivers can await:

* those that drive coroutines over waiters (``done``, ``on_done``), as statements are and as the
  simulation does: they are resumed in the same loop iteration in which the value arrives;
* tasks of an event loop: it speaks the duck-typed protocol of futures, and wakes the task by the
  loop's ``call_soon``. The loop is handed in; without one only the first kind may await.

Source: Python documentation, "Futures" (``isfuture`` and ``_asyncio_future_blocking``).
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, Generic, Protocol, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

T = TypeVar("T")


class Loop(Protocol):
    """What a completion needs of an event loop."""

    def call_soon(self, callback: Callable[..., object], *arguments: Any, context: Any) -> object:
        """Call it in one of the next event-loop iterations."""


# Code that completes something while another coroutine is being resumed only puts it in line, so
# that chains of completions do not grow the stack. One thread, one loop: one line.
_line: Final[deque[Callable[[], None]]] = deque()


def _resume_in_turn(resume: Callable[[], None]) -> None:
    _line.append(resume)
    if len(_line) > 1:
        return
    first_error: BaseException | None = None
    while _line:
        try:
            _line[0]()
        except BaseException as caught:  # noqa: BLE001  handed to the completing caller
            first_error = first_error or caught
        _line.popleft()
    if first_error is not None:
        raise first_error


class Completion(Generic[T]):
    """A value or an error that arrives once; completing it again is ignored and returns False."""

    __slots__ = ("_asyncio_future_blocking", "_error", "_loop", "_resume", "_value", "done")

    def __init__(self, loop: Loop | None = None) -> None:
        self.done = False
        self._value: T | None = None
        self._error: BaseException | None = None
        self._resume: Callable[[], None] | None = None
        self._loop = loop
        self._asyncio_future_blocking = False

    def set_result(self, value: T) -> bool:
        """Complete with a value."""
        if self.done:
            return False
        self.done = True
        self._value = value
        if self._resume is not None:
            _resume_in_turn(self._resume)
        return True

    def set_error(self, error: BaseException) -> bool:
        """Complete with an exception."""
        if self.done:
            return False
        self.done = True
        self._error = error
        if self._resume is not None:
            _resume_in_turn(self._resume)
        return True

    def on_done(self, resume: Callable[[], None]) -> None:
        """Register the single resumer; only drivers of coroutines call this."""
        assert self._resume is None, "a completion has one awaiting coroutine"
        self._resume = resume

    def __await__(self) -> Generator[Completion[T], None, T]:
        """Suspend until complete; return the value or raise the error."""
        if not self.done:
            self._asyncio_future_blocking = True
            yield self
        error, self._error = self._error, None
        if error is not None:
            try:
                raise error
            finally:
                del error  # no cycle of error, traceback and this frame
        return self._value  # type: ignore[return-value]  # set by set_result

    # The protocol of futures, spoken by tasks of an event loop.

    def get_loop(self) -> Loop | None:
        """Return the loop whose tasks may await this."""
        return self._loop

    def add_done_callback(self, callback: Callable[[Any], object], *, context: Any = None) -> None:
        """Wake a task."""
        loop = self._loop
        assert loop is not None, "made without a loop, so no task may await it"

        def wake() -> None:
            loop.call_soon(callback, self, context=context)

        self._resume = wake
        if self.done:
            wake()

    def result(self) -> None:
        """Say nothing: the value is taken by ``__await__``, in the coroutine that waits."""

    def cancel(self, msg: object = None) -> bool:  # noqa: ARG002  the task keeps the message
        """Wake the task that waits; it raises the cancellation itself.

        The completion is over then: completing it later wakes nothing.
        """
        if not self.done:
            self.done = True
            if self._resume is not None:
                self._resume()
        return False
