"""What currval and lastval return in a session: the values that it has drawn from sequences."""

from __future__ import annotations

from collections import Counter
from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.session.peers.message import SequenceState
from sql.errors import ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.sequences.sequences import SequenceKeeper
    from sql.catalog.descriptor import Sequence


class SequenceValues:
    """The last value of each sequence that the session has used."""

    __slots__ = (
        "_ahead",
        "_cached",
        "_expected",
        "_last",
        "_values",
        "tentative",
        "undo",
        "version",
    )

    def __init__(self) -> None:
        self._values: dict[int, int] = {}
        self._last: int | None = None
        self._cached: dict[int, tuple[int, int, int]] = {}
        """By storage: the first unused value of a CACHE, the step, and how many are left."""
        self._expected: dict[int, int] = {}
        """By sequence: how many values the running batch has still to ask for."""
        self._ahead: dict[int, Iterator[int]] = {}
        self.version = 0
        """Grows whenever what ``export`` returns may have changed."""
        self.tentative: Callable[[Sequence], int] | None = None
        """Stands in for ``nextval`` while a compiled write runs."""
        self.undo: list[tuple[Callable[[], None], Callable[[], None]]] = []
        """For each value that it has drawn: what puts it back, and what undoes its ``note``."""

    async def draw(self, sequence: Sequence, keeper: SequenceKeeper, interrupts: Interrupts) -> int:
        """Return a shared sequence's next value; the rest of a CACHE stays with the session."""
        storage_id, step = sequence.storage_id or sequence.id, sequence.increment
        if storage_id in self._cached:
            return self._take_cached(storage_id, *self._cached.pop(storage_id))
        for value in self._ahead.get(storage_id, ()):
            return value
        expected = self._expected.get(sequence.id, 0)
        first, count = await keeper.draw(sequence, max(sequence.cache, expected), interrupts)
        if expected:
            self._expected[sequence.id] = expected - count
        if sequence.cache > 1:
            return self._take_cached(storage_id, first, step, count)
        if count > 1:
            self._ahead[storage_id] = iter(range(first + step, first + count * step, step))
        return first

    def _take_cached(self, storage_id: int, first: int, step: int, count: int) -> int:
        if count > 1:
            self._cached[storage_id] = first + step, step, count - 1
        self.version += 1
        return first

    @contextmanager
    def drawing(self, sequence_ids: tuple[int, ...], rows: int) -> Iterator[None]:
        """Have a batch's first ``draw`` ask for all of its values; an error leaves a gap."""
        if self._expected:  # A subquery of such a batch.
            yield
            return
        self._expected = {each: rows * count for each, count in Counter(sequence_ids).items()}
        try:
            yield
        finally:
            self._expected, self._ahead = {}, {}

    def drop_cached(self, sequence: Sequence) -> None:
        """Give up the values that the session has in store."""
        self._cached.pop(sequence.storage_id or sequence.id, None)
        self._expected, self._ahead = {}, {}
        self.version += 1

    def drop_all_cached(self) -> None:
        """Give up all unused values, because a lost upstream may have drawn them."""
        self._cached.clear()
        self.version += 1

    def note_set(self, sequence: Sequence, value: int) -> None:
        """Note the value of a setval. As in PostgreSQL, lastval stays with its sequence."""
        self._values[sequence.id] = value
        self.version += 1

    def note(self, sequence: Sequence, value: int) -> None:
        """Note a value that was drawn."""
        self._values[sequence.id] = value
        self._last = sequence.id
        self.version += 1

    def undoing(self, sequence: Sequence) -> Callable[[], None]:
        """Return what undoes the next ``note`` of a sequence."""
        value, last, version = self._values.get(sequence.id), self._last, self.version

        def restore() -> None:
            self._last, self.version = last, version
            if value is None:
                del self._values[sequence.id]
            else:
                self._values[sequence.id] = value

        return restore

    def current(self, sequence: Sequence) -> int:
        """Return the last value of a sequence. Raises ObjectNotInPrerequisiteState (55000)."""
        value = self._values.get(sequence.id)
        if value is None:
            raise ObjectNotInPrerequisiteState(
                f'currval of sequence "{sequence.name}" is not yet defined in this session'
            )
        return value

    @property
    def last(self) -> tuple[int, int] | None:
        """The sequence that was used last, by its OID, and its value; None before the first."""
        return None if self._last is None else (self._last, self._values[self._last])

    def forget(self) -> None:
        """DISCARD SEQUENCES."""
        self._values.clear()
        self._cached.clear()
        self._last = None
        self.version += 1

    def export(self) -> SequenceState:
        """Return all of it, for the session's next node."""
        return SequenceState(self._values.copy(), self._last or 0, self._cached.copy())

    def restore(self, state: SequenceState) -> None:
        """Go on where the session has left off on another node."""
        if state.cached is not None:
            self._cached = state.cached
        elif state.values != self._values:
            self._cached.clear()  # They may be below what was drawn there.
        self._values = state.values
        self._last = state.last or None
        self.version += 1
