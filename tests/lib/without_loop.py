"""A runner for the transport's coroutines that needs no event loop."""

from __future__ import annotations

from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable


T = TypeVar("T")


class CoroutineRunner(Generic[T]):
    """Drives one coroutine over suspensions to its end, on the stack of whoever completes them."""

    __slots__ = ("_coroutine", "_on_finish")

    def __init__(
        self,
        coroutine: Awaitable[T],
        on_finish: Callable[[T | None, BaseException | None], None],
    ) -> None:
        self._coroutine = coroutine.__await__()
        self._on_finish = on_finish

    def step(self) -> None:
        """Run until the coroutine waits or ends."""
        value: T | None = None
        error: BaseException | None = None
        try:
            while True:
                suspension = next(self._coroutine)
                if not hasattr(suspension, "on_done"):
                    raise TypeError(f"cannot wait for {suspension!r} without an event loop")
                if not suspension.done:
                    suspension.on_done(self.step)
                    return
        except StopIteration as stop:
            value = stop.value
        except BaseException as caught:  # noqa: BLE001  handed to the owner, who decides
            error = caught
        self._on_finish(value, error)


def run_without_loop(
    coroutine: Awaitable[T], on_finish: Callable[[T | None, BaseException | None], None]
) -> None:
    """Drive a coroutine over suspensions; ``on_finish(value, error)`` is called once."""
    CoroutineRunner(coroutine, on_finish).step()
