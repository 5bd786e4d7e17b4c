"""What has become of clients' requests, where a transaction may concern several data groups.

With one group the entry that commits a request records its answer (``nodedb.kv.completions``). Here
the record is a row of the system's own, in the first data group, written by the request's
transaction: wherever else that has rows, the decision stands in the log of the first group, and the
next node that leads it finds decision and answer together (PROTOCOL rule 17).

    REQUEST_STORAGE_ID:4 | 1:2 | origin:8 | number:8        01, then the answer
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.completions import KEPT_MS
from nodedb.kv.effects import RowWrites, encode_effects
from nodedb.kv.keys import HEADER, REQUEST_STORAGE_ID, index_prefix, prefix_range, vshard_of

if TYPE_CHECKING:
    from nodedb.kv.completions import CompletionRecord
    from nodedb.kv.group import DataGroup
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

_PREFIX: Final = index_prefix(REQUEST_STORAGE_ID, 1)
_KNOWN: Final = b"\x01"
_BATCH_ROWS: Final = 1000


def _key(origin: int, number: int) -> bytes:
    return _PREFIX + origin.to_bytes(8, "big") + number.to_bytes(8, "big")


def record(transaction: Transaction, completion: CompletionRecord) -> None:
    """Have a transaction write down the answer of the request that it is all of."""
    key = _key(completion.origin, completion.number)
    transaction.put(key, _KNOWN + completion.answer, vshard_of(key[6:]))


def find(group: DataGroup, origin: int, number: int) -> bytes | None:
    """Return a request's answer, b"" if it was too long to keep; None: it has not committed."""
    payload = group.newest(_key(origin, number))
    if payload is None:
        return group.completions.find(origin, number)  # From when there was one data group.
    return payload[len(_KNOWN) :]


def covers(group: DataGroup, since: int) -> bool:
    """Tell whether a request from above a timestamp would be found."""
    if since < group.records.used_since and not group.completions.covers(since):
        return False
    return since > group.last_timestamp - pack_timestamp(KEPT_MS)


def forget_old(manager: RunningTransactions) -> int:
    """Remove records that nobody asks for any more, some at a time; returns how many."""
    group = manager.group
    oldest = group.last_timestamp - 2 * pack_timestamp(KEPT_MS)
    items = group.rows.scan(*prefix_range(_PREFIX), _BATCH_ROWS, False)  # noqa: FBT003  its signature
    old = [
        (vshard, key, b"")
        for key, value in items
        for timestamp, vshard in [HEADER.unpack_from(value)]
        if len(value) > HEADER.size and timestamp < oldest
    ]
    if old:
        effects = RowWrites(manager.allocate_timestamp(), 0, old)
        manager.replicator.propose(group.group_id, encode_effects(effects), effects)
    return len(old)
