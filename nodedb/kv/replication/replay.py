"""Replays the log at startup, for a group whose only voter is this node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.fault_points import PassPlace, Place
from nodedb.kv.replication.entry_pages import awaited_by_slices, fetch_now
from nodedb.kv.replication.replica import CONF_CHANGE, StateMachine
from nodedb.runtime.errors import StorageFull

if TYPE_CHECKING:
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

REPLAY_BYTES: Final = 16 * 1024 * 1024
"""Payload bytes that are read back from the log at a time."""
FETCHED_ENTRIES: Final = 1024
COMMIT_BYTES: Final = 256 * 1024
"""The engine commits as often as on a full disk, which may be why the node has to start again."""


class Replayed(NamedTuple):
    """How far a group is applied after it, and the bytes that this put into the engine."""

    applied_index: int
    byte_count: int


def ensure_free_space(engine: Engine) -> None:
    """Raise StorageFull where the node would only fail later, and less clearly."""
    if not engine.can_take(COMMIT_BYTES):
        raise StorageFull(
            "not enough disk space to apply the log: free some space and start again; "
            "nothing is lost"
        )


def replay(
    wal: Wal, engine: Engine, group_id: int, machine: StateMachine, pass_place: PassPlace
) -> Replayed:
    """Apply what the engine lacks, some of the log at a time.

    All of it is committed, because there is no other voter; but only up to the first change of the
    group's members, from which on the core decides.
    """
    applied_index, applied_term = engine.applied(group_id)
    engine_index = applied_index
    first = max(applied_index + 1, wal.first_index(group_id))
    assert first <= applied_index + 1, f"group {group_id}: the log starts after the applied state"
    last = wal.last_index(group_id)
    byte_count = committed = 0

    def commit_some() -> None:
        nonlocal committed
        if byte_count - committed >= COMMIT_BYTES:
            committed = byte_count
            engine.set_applied(group_id, applied_index, applied_term)
            machine.save()
            engine.commit()
            ensure_free_space(engine)

    if first <= last:
        ensure_free_space(engine)
    while first <= last:
        entries, fetched_count = wal.entries(group_id, first, last + 1, REPLAY_BYTES), 0
        for count, (index, term, payload) in enumerate(entries):
            if count == fetched_count:
                fetched_count += fetch_now(machine, entries[count : count + FETCHED_ENTRIES])
            if payload and payload[0] == CONF_CHANGE:
                last = index - 1
                break
            if payload:
                for slice_bytes in machine.apply(machine.decode(payload), index) or ():
                    if fetch := awaited_by_slices(machine):
                        fetch.block()
                    byte_count += slice_bytes
                    commit_some()
            applied_index, applied_term = index, term
            byte_count += len(payload)
            commit_some()
            pass_place(Place.RECOVERY_ENTRY)
        first = applied_index + 1
    if applied_index > engine_index:
        engine.set_applied(group_id, applied_index, applied_term)
    return Replayed(applied_index, byte_count)
