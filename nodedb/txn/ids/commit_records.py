"""The rows that say which transaction ids have committed (ADR 0126).

    TRANSACTION_STORAGE_ID:4 | 2:2 | id:8      a commit record; its value is its own vshard
    TRANSACTION_STORAGE_ID:4 | 3:2             the ``CommitSummary``
    TRANSACTION_STORAGE_ID:4 | 4:2 | page:8    one bit for each id whose record was compacted

A transaction writes its commit record together with its rows, so a read at any timestamp sees both
or neither. Compaction replaces records by bits, in one transaction. All of these rows have
versions, so a reader at an older timestamp still finds the records.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.keys import PREFIX, TRANSACTION_STORAGE_ID, index_prefix
from nodedb.txn.buffer.large_buffer import VSHARD
from nodedb.txn.rows.cursors.scan import BATCH_ROWS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction

PAGE_IDS: Final = 8192
PAGES_KEPT: Final = 32_768
"""The outcomes of 268 million transactions, in 32 MiB."""
_RECORDS, _SUMMARY, _PAGES, _END = (index_prefix(TRANSACTION_STORAGE_ID, n) for n in range(2, 6))
_DEFAULT_VSHARD: Final = 0


class CommitSummary(msgspec.Struct, frozen=True, array_like=True):
    """How far compaction has come: the pages have all ids below ``end`` but the ``undecided``."""

    first: int
    """The first id of the cluster, or the first since a restore has advanced the counter."""
    end: int
    undecided: tuple[int, ...] = ()

    @property
    def oldest_page(self) -> int:
        """The first page that is still kept."""
        is_recent = self.end - self.first < PAGES_KEPT * PAGE_IDS
        return 0 if is_recent else self.end // PAGE_IDS - PAGES_KEPT

    @property
    def oldest_known(self) -> int:
        """The lowest id whose status can be told."""
        return max(self.first, self.oldest_page * PAGE_IDS)

    def lacks(self, number: int) -> bool:
        """Tell whether compaction has yet to learn an id's outcome."""
        return number >= self.end or number in self.undecided


def write_commit_record(transaction: Transaction) -> None:
    """Buffer the record beside one of the transaction's rows, so that it adds no participant."""
    buffer = transaction.buffer
    key = next(iter(buffer.writes), None)
    vshard = _DEFAULT_VSHARD if key is None else buffer.writes[key][VSHARD]
    buffer.put(_key(_RECORDS, transaction.number), vshard.to_bytes(2, "big"), vshard)


class CommitRecords:
    """These rows as of one timestamp."""

    def __init__(self, store: StatementStore) -> None:
        self._store = store

    async def summary(self) -> CommitSummary | None:
        """Return the summary, or None before the first compaction."""
        found = await self._scan([(_SUMMARY, _PAGES)])
        return msgspec.msgpack.decode(found[0][1], type=CommitSummary) if found else None

    async def since(self, summary: CommitSummary) -> dict[int, int]:
        """Return the committed ids that the summary does not cover, with their records' vshards."""
        later = _key(_RECORDS, summary.end), _SUMMARY
        return await self._read([*_ranges(_RECORDS, summary.undecided), later])

    async def committed_since(self, older: CommitSummary) -> set[int]:
        """Return the committed ids that an older summary lacks, whether compacted by now or not."""
        found, present = set(await self.since(older)), await self.summary()
        if present not in (None, older):
            start = min(older.undecided, default=older.end) // PAGE_IDS
            for page, bits in (await self._read([(_key(_PAGES, start), _END)])).items():
                ids = range(max(page * PAGE_IDS, older.end), (page + 1) * PAGE_IDS)
                undecided = (each for each in older.undecided if each // PAGE_IDS == page)
                found.update(each for each in (*undecided, *ids) if bits & _bit(each))
        return found

    async def has_committed(self, number: int) -> bool:
        """Tell whether an id has a record or a bit."""
        (bits,) = (await self._pages_of([number])).values()
        return bool(bits & _bit(number) or await self._read(_ranges(_RECORDS, [number])))

    async def compact(self, records: dict[int, int], new: CommitSummary) -> None:
        """Buffer the writes that replace records by bits, and that delete the oldest pages."""
        put, pages = self._store.buffer.put, await self._pages_of(records)
        expired = await self._read([(_PAGES, _key(_PAGES, new.oldest_page))])
        for number, vshard in records.items():
            pages[number // PAGE_IDS] |= _bit(number)
            put(_key(_RECORDS, number), b"", vshard)
        for page, bits in pages.items():
            put(_key(_PAGES, page), bits.to_bytes(PAGE_IDS // 8, "big"), _DEFAULT_VSHARD)
        for page in expired.keys() - pages.keys():
            put(_key(_PAGES, page), b"", _DEFAULT_VSHARD)
        put(_SUMMARY, msgspec.msgpack.encode(new), _DEFAULT_VSHARD)

    async def _pages_of(self, ids: Iterable[int]) -> dict[int, int]:
        empty = {each // PAGE_IDS: 0 for each in ids}
        return empty | await self._read(_ranges(_PAGES, empty))

    async def _read(self, ranges: list[tuple[bytes, bytes]]) -> dict[int, int]:
        return {
            int.from_bytes(key[PREFIX.size :], "big"): int.from_bytes(payload, "big")
            for key, payload in await self._scan(ranges)
        }

    async def _scan(self, ranges: list[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
        scan, found = self._store.scan_keys(ranges, limit=BATCH_ROWS), []
        while items := await scan.next_batch():
            found += items
        return found


def _bit(number: int) -> int:
    return 1 << number % PAGE_IDS


def _key(prefix: bytes, number: int) -> bytes:
    return prefix + number.to_bytes(8, "big")


def _ranges(prefix: bytes, numbers: Iterable[int]) -> list[tuple[bytes, bytes]]:
    return [(_key(prefix, each), _key(prefix, each + 1)) for each in sorted(numbers)]
