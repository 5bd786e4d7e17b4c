"""The durable record of a replica that has withdrawn until a Raft snapshot replaces its state.

The record lies in the engine, so the commit that keeps half of an entry also keeps the record. The
replica's log, term and vote stay as they are.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.raft.message import EntryId
from nodedb.kv.replication.removal import store_floor

if TYPE_CHECKING:
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

_WITHDRAWALS: Final = "replicas.withdrawals"
"""group:4 -> ``Withdrawal``. The process's own: no snapshot has it."""
_END_OF_TERM: Final = 1 << 62


class Withdrawal(msgspec.Struct, frozen=True, array_like=True):
    """``is_usable``: only single values are damaged, so the state is better than none."""

    reason: str
    is_usable: bool = False


def stored_withdrawal(engine: Engine, group_id: int) -> Withdrawal | None:
    """Return why a replica waits for a snapshot, or None if it does not."""
    if _WITHDRAWALS not in engine.space_names():
        return None
    saved = engine.space(_WITHDRAWALS).get(group_id.to_bytes(4, "big"))
    return None if saved is None else msgspec.msgpack.decode(saved, type=Withdrawal)


def store_withdrawal(engine: Engine, group_id: int, withdrawal: Withdrawal | None) -> None:
    """Write the record with the engine's next commit; None removes it."""
    key = group_id.to_bytes(4, "big")
    if withdrawal is not None:
        engine.space(_WITHDRAWALS).put(key, msgspec.msgpack.encode(withdrawal))
    elif _WITHDRAWALS in engine.space_names():
        engine.space(_WITHDRAWALS).delete(key)


def withdraw_all(wal: Wal, engine: Engine, reason: str) -> None:
    """Make an empty engine stand for the lost state of every group in the log, durably.

    The floors of removed replicas were lost too. None of them was beyond the replica's last term.
    """
    for group_id in sorted({METADATA_GROUP, FIRST_DATA_GROUP, *wal.groups()}):
        if wal.last_index(group_id) or group_id <= FIRST_DATA_GROUP:
            store_withdrawal(engine, group_id, Withdrawal(reason))
        elif (hard_state := wal.hard_state(group_id)) is not None:
            store_floor(engine, group_id, EntryId(hard_state[0], _END_OF_TERM))
    engine.sync()
