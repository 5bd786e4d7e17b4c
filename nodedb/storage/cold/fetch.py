"""What a caller waits for while its pages are read."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import SystemClock
from nodedb.runtime.waiter import Waiter
from nodedb.storage.cold.readers import call_all
from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.counts import ReadCounts
    from nodedb.storage.cold.readers import Readers

_now: Final = SystemClock().monotonic


class PageFetch:
    """Pages on their way into memory. It goes on by itself, whether or not anything waits for it.

    It never fails, and it ends in a later iteration of the loop than the one that has begun it.
    """

    __slots__ = ("_listeners", "_readers", "counts", "interrupts", "is_done", "is_unwanted")

    def __init__(self, readers: Readers, counts: ReadCounts, interrupts: Interrupts | None) -> None:
        self.is_done = False
        self.is_unwanted = False
        """Its statement was cancelled, so it reads no more than it has asked for."""
        self.interrupts = interrupts
        """Those of the statement that is charged for it, and whose cancellation ends a wait."""
        self._readers = readers
        self.counts = counts
        self._listeners: list[Callable[[], None]] = []

    async def wait(self, *, is_interruptible: bool = True) -> None:
        """Wait for its end. Raises what interrupts the statement, unless a caller watches for that.

        A function that cannot wait goes on at once, and reads the pages itself.
        """
        wait, interrupts = FetchWait(self), self.interrupts
        try:
            await (interrupts.wait(wait.waiter) if interrupts and is_interruptible else wait.waiter)
        except FeatureNotSupported:
            pass
        finally:
            wait.end()

    def then(self, resume: Callable[[], object]) -> None:
        """Wait without a coroutine. No interrupt ends this wait."""
        began = _now()

        def end() -> None:
            self.counts.wait_seconds += _now() - began
            resume()

        self.on_end(end)

    def charge_wait(self) -> None:
        """Charge its time to a statement that waits for the same pages in another way."""
        began = _now()

        def end() -> None:
            if self.interrupts is not None:
                self.interrupts.disk_wait_ms += (_now() - began) * 1000

        self.on_end(end)

    def block(self) -> None:
        """Stand still until its end. This is for a node's start, when nothing else has to run."""
        while not self.is_done:
            self._readers.await_one()

    def on_end(self, listener: Callable[[], None]) -> None:
        """Have a function called at its end, or now if that has come. No wait is counted."""
        if self.is_done:
            listener()
        else:
            self._listeners.append(listener)

    def followed_by(self, stages: Iterator[PageFetch]) -> PageFetch:
        """Return a fetch that goes on with others. Each is asked for when the last has ended."""
        whole = PageFetch(self._readers, self.counts, self.interrupts)

        def go_on() -> None:
            following = None
            try:
                following = None if whole.is_unwanted else next(stages, None)
            finally:
                whole.end() if following is None else following.on_end(go_on)

        self.on_end(go_on)
        return whole

    def end(self) -> None:
        """Tell the listeners, even if one of them fails. Only its maker calls this."""
        self.is_done = True
        call_all(self._listeners)


class FetchWait:
    """A statement's wait for a fetch, which is shown and counted until ``end``."""

    __slots__ = ("_began", "_fetch", "waiter")

    def __init__(self, fetch: PageFetch) -> None:
        self.waiter: Waiter[None] = Waiter()
        self._fetch = fetch
        self._began = _now()
        fetch.on_end(self._wake)
        if fetch.interrupts is not None:
            fetch.interrupts.disk_waits += 1

    def _wake(self) -> None:
        self.waiter.set_result(None)

    def end(self) -> None:
        """Note that the wait is over, whether or not the pages have come."""
        fetch, seconds = self._fetch, _now() - self._began
        fetch.is_unwanted = not fetch.is_done
        fetch.counts.wait_seconds += seconds
        if fetch.interrupts is not None:
            fetch.interrupts.disk_waits -= 1
            fetch.interrupts.disk_wait_ms += seconds * 1000


def all_of(fetches: Iterable[PageFetch | None]) -> PageFetch | None:
    """Return a fetch that ends with the last of some, or None if all of them are None."""
    parts = [fetch for fetch in fetches if fetch is not None]
    if len(parts) <= 1:
        return parts[0] if parts else None
    whole = PageFetch(parts[0]._readers, parts[0].counts, parts[0].interrupts)  # noqa: SLF001  one module

    def end_part() -> None:
        parts.pop()
        if not parts:
            whole.end()

    for part in parts.copy():
        part.on_end(end_part)
    return whole
