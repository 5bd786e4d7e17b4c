"""A disk that answers when the test says so."""

from collections import deque
from collections.abc import Callable


class HeldErrands:
    """Implements ``nodedb.storage.files.disk_jobs.Errands``; ``wait_count``: how often the loop stood."""

    def __init__(self) -> None:
        self.held: deque[tuple[Callable[[], None], Callable[[], None]]] = deque()
        self.wait_count = 0

    def submit(self, call: Callable[[], None], on_done: Callable[[], None]) -> Callable[[], None]:
        calls = [call]

        def make() -> None:
            if calls:
                calls.pop()()

        def wait() -> None:
            self.wait_count += 1
            make()

        self.held.append((make, on_done))
        return wait

    def answer(self) -> None:
        """End the oldest call."""
        make, on_done = self.held.popleft()
        make()
        on_done()
