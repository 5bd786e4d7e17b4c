"""What a transaction counts for against an overloaded disk (``kv.replication.write_throttle``)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.replication.write_throttle import Charge

if TYPE_CHECKING:
    from nodedb.txn.coordination.kinds import Coordination
    from nodedb.txn.transaction import Transaction

KEY_BYTES: Final = 100
"""Each written key counts this much more, since it may change a page however short it is."""
ROUTED_KEYS_MAX: Final = 1024
"""A transaction of more keys is taken to write in all groups."""


def charge_of(transaction: Transaction, coordination: Coordination) -> Charge | None:
    """Return the charge of a transaction that is about to commit; None if it has written no row."""
    writes = transaction.buffer.writes
    if not writes:
        return None
    group_ids = None
    if type(writes) is dict and len(writes) <= ROUTED_KEYS_MAX:
        group_ids = coordination.rows.groups_with(vshard for _, _, vshard, _ in writes.values())
    byte_count = transaction.buffer.byte_count + KEY_BYTES * len(writes)
    return Charge(transaction.process_id, byte_count, group_ids)
