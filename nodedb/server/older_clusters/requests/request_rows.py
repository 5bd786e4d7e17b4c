"""The recorded answers of forwarded requests, where a transaction may span several data groups.

With one group, the entry that commits a request records its answer
(``nodedb.server.older_clusters.requests.completions``). Here the request's transaction writes the
record as a system row of the first data group. That makes the first group its primary, wherever its
other rows are. So the next leader of that group finds the decision and the answer together
(PROTOCOL rule 17).

    REQUEST_STORAGE_ID:4 | 1:2 | origin:8 | number:8        01, then the answer
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.keys import HEADER, REQUEST_STORAGE_ID, index_prefix, prefix_range, vshard_of
from nodedb.kv.log_commands import CompletionRecord, RowWrites, encode_log_command
from nodedb.runtime.errors import StorageError
from nodedb.server.older_clusters.requests.completions import KEPT_MS
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group import DataGroup
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

_LOGGER: Final = logging.getLogger("nodedb.groups")
_PREFIX: Final = index_prefix(REQUEST_STORAGE_ID, 1)
_END: Final = prefix_range(_PREFIX)[1]
KEYS: Final = _PREFIX, _END
_KNOWN: Final = b"\x01"
BATCH_ROWS: Final = 1000
PAUSE_SECONDS: Final = 0.01


def _key(origin: int, number: int) -> bytes:
    return _PREFIX + origin.to_bytes(8, "big") + number.to_bytes(8, "big")


def record(transaction: Transaction, completion: CompletionRecord) -> None:
    """Have a transaction write the answer of the request that it carries out."""
    key = _key(completion.origin, completion.number)
    transaction.buffer.put(key, _KNOWN + completion.answer, vshard_of(key[6:]))


def find(group: DataGroup, origin: int, number: int) -> bytes | None:
    """Return a request's answer, b"" if it was too long to keep; None: no row has it."""
    payload = group.newest(_key(origin, number))
    return None if payload is None else payload[len(_KNOWN) :]


class RequestSweep:
    """Removes the records that are too old to be asked for, in rounds over all of them.

    A round skips what it cannot remove: young records, and tombstones that await collection.
    ``has_lease`` tells whether this process leads the metadata group and the first data group.
    """

    def __init__(self, manager: RunningTransactions, has_lease: Callable[[], bool]) -> None:
        self._manager = manager
        self._has_lease = has_lease
        self._is_amid_round = False

    def begin_round(self) -> None:
        """Go over all records, unless that is under way."""
        if not self._is_amid_round:
            self._step(_PREFIX)

    def _step(self, start: bytes) -> None:
        self._is_amid_round = False
        if not self._has_lease():
            return
        try:
            items = self._manager.group.rows.scan(start, _END, BATCH_ROWS)
            removed = self._remove_old(items)
        except (SqlError, StorageError) as error:
            self._go_on(None, error)
            return
        self._is_amid_round = True
        following = items[-1][0] + b"\0" if len(items) == BATCH_ROWS else None
        if removed is None:
            self._go_on(following, None)
        else:
            removed.on_done(lambda: self._go_on(following, removed.error))

    def _go_on(self, start: bytes | None, error: BaseException | None) -> None:
        if error is not None:
            _LOGGER.warning("old answers to requests stay until the next round: %s", error)
        if error is not None or start is None:
            self._is_amid_round = False
        else:
            self._manager.timers.later(PAUSE_SECONDS, partial(self._step, start))

    def _remove_old(self, items: list[tuple[bytes, bytes]]) -> Waiter[int] | None:
        manager = self._manager
        oldest = manager.group.last_timestamp - 2 * pack_timestamp(KEPT_MS)
        old = [
            (vshard, key, b"")
            for key, value in items
            for timestamp, vshard in [HEADER.unpack_from(value)]
            if len(value) > HEADER.size and timestamp < oldest
        ]
        if not old or not (now := manager.timestamps.sample()):
            return None
        command = RowWrites(now, 0, old)
        return manager.replicator.propose(
            manager.group.group_id, encode_log_command(command), command
        )
