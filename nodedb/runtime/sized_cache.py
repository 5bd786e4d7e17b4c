"""A cache that grows with what is used again, up to a share of the process's memory (ADR 0157).

Each entry belongs to a *family*, such as the plans of one text. The first of a family is *on
trial*, on a small shelf, so that what never comes again takes little memory. An entry whose family
has been stored before is *proven*, and goes on the large shelf. Each shelf evicts what has been
unused for longest.

The caller guesses an entry's size. A random sample of each shelf is weighed again and again, and
the guesses are scaled by the result.
"""

from __future__ import annotations

from collections import OrderedDict
from itertools import islice
from random import Random
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.weighing import retained_bytes

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from nodedb.runtime.memory import NodeMemory

MEMORY_SHARE: Final = 4
BYTES_MAX: Final = 16 << 30
TRIAL_BYTES_MAX: Final = 24 << 20
IDLE_LOOKS: Final = 3600
"""A proven entry goes when it has been unused for so many looks, which come once a second."""
STEP_BYTES: Final = 16 << 20
"""Freeing so much takes some twenty milliseconds."""
_ADMITTED_SHARE: Final = 1 / 16
"""Of the entries that find the shelf full. If all came in, a cycle of too many would never hit."""
_SAMPLED_SHARE: Final = 1 / 32
_WEIGHED_PER_LOOK: Final = 4
_WEIGHED_FROM_BYTES: Final = 8 << 20
_BUSY_LOOKS: Final = 60
"""Each of so many looks after a new entry weighs samples, and then one look in so many."""
_PRIOR_BYTES: Final = 64 << 10
"""The guesses count like a sample of this size that has confirmed them."""
_BYTES_PER_FAMILY: Final = 16 << 10
"""One family is remembered for so many bytes of the cache's limit."""


class _Entry:
    __slots__ = ("guess", "key", "shelf", "used_at", "value")

    def __init__(self, key: Hashable, value: Any, guess: int, shelf: _Shelf, now: int) -> None:
        self.key = key
        self.value = value
        self.guess = guess
        self.shelf = shelf
        self.used_at = now


class _Shelf:
    """Entries in the order of their use, and what they take."""

    def __init__(self) -> None:
        self.entries: OrderedDict[_Entry, None] = OrderedDict()
        self.samples: OrderedDict[_Entry, int] = OrderedDict()
        """Their weights, 0 until they are weighed."""
        self.guessed = 0
        self._scale = 1.0

    @property
    def byte_count(self) -> int:
        return int(self.guessed * self._scale)

    def weigh_some(self, owned: tuple[type, ...]) -> None:
        for entry in list(islice(self.samples, _WEIGHED_PER_LOOK)):
            self.samples[entry] = retained_bytes(entry, owned)
            self.samples.move_to_end(entry)
        guessed = sum(entry.guess for entry, weight in self.samples.items() if weight)
        self._scale = (_PRIOR_BYTES + sum(self.samples.values())) / (_PRIOR_BYTES + guessed)


class SizedCache:
    """See the module. Instances of ``owned`` count for an entry though others may hold them too."""

    def __init__(self, memory: NodeMemory, owned: tuple[type, ...] = ()) -> None:
        self.bytes_max = min(memory.limit_bytes // MEMORY_SHARE, BYTES_MAX)
        self.proven_total = 0
        """The guessed bytes of all entries that have ever been stored as proven."""
        self._memory = memory
        self._owned = owned
        self._entries: dict[Hashable, _Entry] = {}
        self._trial, self._proven = _Shelf(), _Shelf()
        self._trial_max = min(self.bytes_max // 2, TRIAL_BYTES_MAX)
        self._proven_max = self.bytes_max - self._trial_max
        self._families: set[int] = set()
        self._random = Random(0)
        self._looks = self._stored_at = 0

    @property
    def byte_count(self) -> int:
        """What all entries take."""
        return self._trial.byte_count + self._proven.byte_count

    @property
    def proven_count(self) -> int:
        """The number of proven entries."""
        return len(self._proven.entries)

    def find(self, key: Hashable) -> Any:
        """Return a key's value, or None."""
        entry = self._entries.get(key)
        if entry is None:
            return None
        entry.used_at = self._looks
        entry.shelf.entries.move_to_end(entry)
        return entry.value

    def store(self, key: Hashable, value: object, guess: int, family: Hashable | None) -> None:
        """Add or replace an entry of about ``guess`` bytes. Without a family it stays on trial."""
        if (old := self._entries.get(key)) is not None:
            shelf = old.shelf
            self._remove(old)
        else:
            shelf = self._proven if self._admits(family, guess) else self._trial
        is_proven = shelf is self._proven
        room = (self._proven_max if is_proven else self._trial_max) - guess
        self._shrink(shelf, max(room, shelf.byte_count - STEP_BYTES))
        entry = self._entries[key] = _Entry(key, value, guess, shelf, self._looks)
        shelf.entries[entry] = None
        shelf.guessed += guess
        if self._random.random() < _SAMPLED_SHARE:
            shelf.samples[entry] = 0
        self.proven_total += guess if is_proven else 0
        self._stored_at = self._looks

    def forget(self, is_gone: Callable[[Any], bool]) -> None:
        """Remove the entries whose values pass a test."""
        for entry in [each for each in self._entries.values() if is_gone(each.value)]:
            self._remove(entry)

    def shed(self, missing_bytes: int) -> bool:
        """Evict some proven entries if that can help to free so many bytes; tell whether it did."""
        held = self._proven.byte_count
        can_help = 0 < missing_bytes <= held
        if can_help:
            self._shrink(self._proven, held - max(missing_bytes, STEP_BYTES))
        return can_help

    def look(self) -> None:
        """Weigh samples, evict what is idle, and shrink while less than ``bytes_max`` is free."""
        self._looks += 1
        trial, proven = self._trial, self._proven
        is_thorough = self._looks % _BUSY_LOOKS == 0
        is_small = trial.guessed + proven.guessed < _WEIGHED_FROM_BYTES < self._proven_max
        if is_small and not is_thorough:
            return
        if self._looks - self._stored_at <= _BUSY_LOOKS or is_thorough:
            for shelf in (trial, proven):
                if shelf.guessed >= _WEIGHED_FROM_BYTES:
                    shelf.weigh_some(self._owned)
        if not proven.entries and self._proven_max == self.bytes_max - self._trial_max:
            return
        spare = self._memory.available_bytes() - self.bytes_max
        least = proven.byte_count - STEP_BYTES
        wanted = min(self.bytes_max - self._trial_max, proven.byte_count + spare)
        self._proven_max = max(wanted, least)
        self._shrink(proven, self._proven_max)
        while proven.entries and proven.byte_count > least:
            oldest = next(iter(proven.entries))
            if self._looks - oldest.used_at < IDLE_LOOKS:
                break
            self._remove(oldest)

    def _admits(self, family: Hashable | None, guess: int) -> bool:
        if family is None:
            return False
        if (code := hash(family)) not in self._families:
            if len(self._families) * _BYTES_PER_FAMILY >= self.bytes_max:
                self._families.pop()
            self._families.add(code)
            return False
        has_room = self._proven.byte_count + guess <= self._proven_max
        return has_room or (guess <= self._proven_max and self._random.random() < _ADMITTED_SHARE)

    def _shrink(self, shelf: _Shelf, bytes_max: int) -> None:
        while shelf.entries and shelf.byte_count > bytes_max:
            self._remove(next(iter(shelf.entries)))

    def _remove(self, entry: _Entry) -> None:
        del self._entries[entry.key], entry.shelf.entries[entry]
        entry.shelf.samples.pop(entry, None)
        entry.shelf.guessed -= entry.guess
