"""Sends a long transaction's writes to one group's leader, in numbered chunks (rule 78)."""

from __future__ import annotations

from bisect import bisect_left
from itertools import accumulate, islice
from operator import add, itemgetter
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.keys import widen_spans
from nodedb.kv.requests import request as r

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import Range

CHUNK_BYTES: Final = 2 << 20
CHUNK_SECONDS: Final = 1.0
"""How much longer a commit may take for each chunk."""


class StagingTransaction(Protocol):
    """What the chunks need of ``nodedb.txn.participants.Participants``."""

    id: int
    commit_seconds: float
    asked: set[int]
    lock_leases: dict[int, int]
    check_cancel: Callable[[], None]

    async def ask_all(self, requests: Sequence[tuple[int, r.Request]]) -> list[r.Answer]:
        """Ask several groups at once. Raises the first refusal as an error for the client."""


class ChunkSender:
    """Holds less than one chunk of ``key_count`` writes between its calls."""

    def __init__(self, transaction: StagingTransaction, group_id: int, key_count: int) -> None:
        self._transaction = transaction
        self._group_id = group_id
        self._key_count = key_count
        self._unsent: list[Write] = []
        self._number = 0
        self.sent_bytes = 0
        self.spans: dict[bytes, Range] = {}
        """The first and the last key that it has sent of each index."""

    async def add(self, writes: Iterable[Write], *, are_last: bool = False) -> None:
        """Send the chunks that more writes fill. A group without writes gets one empty chunk."""
        more, unsent = iter(writes), self._unsent
        while True:
            unsent += islice(more, self._key_count - len(unsent))
            keys, payloads = list(map(itemgetter(1), unsent)), map(itemgetter(2), unsent)
            sizes = list(accumulate(map(add, map(len, keys), map(len, payloads)), initial=0))
            is_full = len(unsent) == self._key_count or sizes[-1] >= CHUNK_BYTES
            if not is_full and not (are_last and (unsent or not self._number)):
                return
            count = min(bisect_left(sizes, CHUNK_BYTES), len(unsent))
            await self._send(unsent[:count])
            del unsent[:count]
            self.sent_bytes += sizes[count]
            if count:
                widen_spans(self.spans, keys[:count])

    async def _send(self, chunk: list[Write]) -> None:
        transaction, group_id = self._transaction, self._group_id
        transaction.check_cancel()
        transaction.asked.add(group_id)
        lock_lease = transaction.lock_leases.get(group_id, 0)
        request = r.Stage(transaction.id, lock_lease, self._number, chunk)
        (answer,) = await transaction.ask_all([(group_id, request)])
        assert isinstance(answer, r.Locked)
        transaction.lock_leases[group_id] = answer.lock_lease
        transaction.commit_seconds += CHUNK_SECONDS
        self._number += 1
