"""The write buffer of a large transaction, which spills to a temporary file (ADR 0142).

A write's position in the ``SpillingMap`` is its position in the transaction's undo log.
"""

from __future__ import annotations

from itertools import accumulate, chain, repeat
from operator import add, itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.storage.spill.spilling_map import ABOVE_KEYS, SpillingMap
from sql.errors import QueryCanceled, SqlError
from sql.executor.spilling.sliced_sort import in_sorted_chunks

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.storage.spill.space import SpillSpace

COMMAND: Final = 0
PAYLOAD: Final = 1
VSHARD: Final = 2
OLDER: Final = 3
BufferedWrite = tuple[int, bytes, int, Any]
UNLINKED: Final = ...
"""What a ``LargeBuffer``'s writes have as ``OLDER``. Its ``versions`` finds the older ones."""
_FIRST_SCANNED_KEYS: Final = 32
_payload_of: Final = itemgetter(PAYLOAD)
_vshard_of: Final = itemgetter(VSHARD)


class KeyBatch(NamedTuple):
    """Distinct keys with their payloads and vshards."""

    keys: Sequence[bytes]
    payloads: Sequence[bytes]
    vshards: Sequence[int]


class LargeBuffer:
    """Stands in for the dictionary from keys to their newest writes.

    ``byte_count`` is the length of all keys and payloads that were written.
    """

    __slots__ = (
        "_byte_counts",
        "_map",
        "_scanned",
        "_tombstones",
        "byte_count",
        "undo",
        "versions",
    )

    def __init__(
        self, space: SpillSpace, writes: dict[bytes, BufferedWrite], undo: list[bytes]
    ) -> None:
        """Begin with the content of a small buffer."""
        self._map: SpillingMap[BufferedWrite] = SpillingMap(space)
        self.versions = self._map.versions
        self.undo: SpillingList[bytes] = SpillingList(space)
        self.undo.extend(undo)
        self.byte_count = 0
        self._byte_counts: SpillingList[int] = SpillingList(space)
        """What ``byte_count`` was before each write."""
        self._scanned: dict[bytes, BufferedWrite] = {}
        """The last batch of ``keys_in``, whose caller looks its keys up next."""
        self._tombstones: tuple[int, dict[int, BufferedWrite]] = 0, {}
        """A command, and by vshard the one write that stands for all its deletions."""
        left, made = writes.copy(), []
        for key in reversed(undo):
            command, payload, vshard, left[key] = left[key]
            made.append((command, payload, vshard, UNLINKED))
        made.reverse()
        self._add(undo, map(_payload_of, made), made)

    def __bool__(self) -> bool:
        """Tell whether it has a write."""
        return bool(self._map)

    def __len__(self) -> int:
        """Return the number of keys, or more: a key that was written again may count again."""
        return self._map.key_count_max

    @property
    def refusal(self) -> SqlError | None:
        """Why writes stay in memory that should have gone to the disk."""
        return self._map.refusal

    # Reading

    def get(self, key: bytes) -> BufferedWrite | None:
        """Return a key's newest write."""
        return self._scanned.get(key) or self._map.get(key)

    def __contains__(self, key: bytes) -> bool:
        """Tell whether a key was written."""
        return self.get(key) is not None

    def __getitem__(self, key: bytes) -> BufferedWrite:
        """Return the newest write of a key that was written."""
        write = self.get(key)
        if write is None:
            raise KeyError(key)
        return write

    def has_any(self, keys: Sequence[bytes]) -> bool:
        """Tell whether one of some keys was written."""
        return self._map.has_any(keys)

    def first_command(self, prefix: bytes) -> int | None:
        """Return the first command that has written to an index."""
        write = self._map.oldest_under(prefix)
        return None if write is None else write[COMMAND]

    def keys_in(self, start: bytes, end: bytes, *, reverse: bool = False) -> Iterator[bytes]:
        """Yield the keys of [start, end) in order."""
        for keys, found in self._map.batches(
            start, end, reverse=reverse, limit=_FIRST_SCANNED_KEYS
        ):
            self._scanned = dict(zip(keys, found, strict=True))
            yield from keys

    def __iter__(self) -> Iterator[bytes]:
        """Yield the keys in order."""
        return self.keys_in(b"", ABOVE_KEYS)

    def values(self) -> Iterator[BufferedWrite]:
        """Yield the newest writes."""
        return chain.from_iterable(writes for _, writes in self._map.batches())

    def items(self) -> Iterator[tuple[bytes, BufferedWrite]]:
        """Yield the keys in order with their newest writes, so a change record comes last."""
        return chain.from_iterable(zip(*batch, strict=True) for batch in self._map.batches())

    def in_order(self, start: bytes = b"") -> Iterator[KeyBatch]:
        """Yield the newest writes from a key on, in order. Some batches may be empty."""
        count = self._map.count
        for keys, writes in self._map.batches(start):
            yield _batch_of(keys, writes)
            if self._map.count < count:
                raise ended_amid_commit()

    # Writing. The caller appends the keys to ``undo``.

    def __setitem__(self, key: bytes, write: BufferedWrite) -> None:
        """Put a write in front of a key's newest."""
        command, payload, vshard, _ = write
        byte_count = len(key) + len(payload)
        self._scanned.pop(key, None)
        self._byte_counts.append(self.byte_count)
        self.byte_count += byte_count
        self._map.put(key, (command, payload, vshard, UNLINKED), byte_count)

    def add_all(self, command: int, batch: KeyBatch) -> None:
        """Take writes in any order."""
        keys, payloads, vshards = batch
        if any(payloads):
            self._add(keys, payloads, zip(repeat(command), payloads, vshards, repeat(UNLINKED)))
            return
        if self._tombstones[0] != command:
            self._tombstones = command, {}
        shared = self._tombstones[1]
        used = set(vshards)
        for vshard in used.difference(shared):
            shared[vshard] = command, b"", vshard, UNLINKED
        writes = repeat(shared[vshards[0]]) if len(used) == 1 else map(shared.__getitem__, vshards)
        self._add(keys, None, writes)

    def _add(
        self,
        keys: Sequence[bytes],
        payloads: Iterable[bytes] | None,
        writes: Iterable[BufferedWrite],
    ) -> None:
        before, self._scanned = self.byte_count, {}
        sizes = map(len, keys) if payloads is None else map(add, map(len, keys), map(len, payloads))
        counts = list(accumulate(sizes, initial=before))
        after = counts.pop()
        self._byte_counts.extend(counts)
        self.byte_count = after
        self._map.put_all(keys, writes, after - before)

    def cut(self, count: int) -> None:
        """Keep the first so many writes."""
        if count < len(self._byte_counts):
            self._scanned = {}
            self._map.cut(count)
            self.undo.cut(count)
            self.byte_count = self._byte_counts[count]
            self._byte_counts.cut(count)

    def forget(self, prefixes: tuple[bytes, ...]) -> None:
        """Drop the writes to whole storages or indexes. No rollback may follow."""
        self._scanned = {}
        self._map.forget(prefixes)

    def emptying(self) -> Iterator[None]:
        """Free everything, in steps for ``nodedb.kv.disposal``."""
        self._scanned = {}
        return chain(self._map.emptying(), self.undo.emptying(), self._byte_counts.emptying())


def ended_amid_commit() -> SqlError:
    """Return the error that keeps a commit from going on with a part of its writes."""
    return QueryCanceled("the transaction was rolled back during its commit")


def in_key_order(writes: dict[bytes, BufferedWrite]) -> Iterator[KeyBatch]:
    """Do as ``LargeBuffer.in_order`` for a small buffer."""
    chunks = in_sorted_chunks(writes)
    return (_batch_of(keys, list(map(writes.__getitem__, keys))) for keys in chunks)


def _batch_of(keys: Sequence[bytes], writes: Sequence[BufferedWrite]) -> KeyBatch:
    return KeyBatch(keys, list(map(_payload_of, writes)), list(map(_vshard_of, writes)))
