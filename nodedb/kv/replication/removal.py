"""Removing a replica with its rows and its log, and what stays of it.

A replica that has dropped its log must not be mistaken for one that never had a log. If it is given
the group again, it may meet an old voter that has not heard of its own removal, and the two would
form a majority of an obsolete configuration. Or it may replay an old configuration in which it is
the only voter. The process therefore keeps its term, its vote and a *floor*: a committed entry at
or beyond all that it had. Until its log reaches that again it does not campaign, and it votes for
no candidate whose log is behind the floor.

The engine's commit, which empties the spaces and stores the floor, decides. The log goes next; a
crash in between is healed by ``settle_removal``.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP
from cluster.raft.message import NO_ENTRY, NOBODY, EntryId
from nodedb.storage.snapshot_format import group_space_prefix

if TYPE_CHECKING:
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

_FLOORS: Final = "replicas.floors"
"""group:4 -> term:8 | index:8. The process's own: no snapshot has it."""
_FLOOR: Final = struct.Struct(">QQ")


def floor_of(engine: Engine, group_id: int) -> EntryId:
    """Return the floor of a group of which a replica was removed here, else ``NO_ENTRY``."""
    if _FLOORS not in engine.space_names():
        return NO_ENTRY
    saved = engine.space(_FLOORS).get(group_id.to_bytes(4, "big"))
    return NO_ENTRY if saved is None else EntryId(*_FLOOR.unpack(saved))


def store_floor(engine: Engine, group_id: int, floor: EntryId) -> None:
    """Write a group's floor with the engine's next commit."""
    engine.space(_FLOORS).put(group_id.to_bytes(4, "big"), _FLOOR.pack(*floor))


def remove_replica(wal: Wal, engine: Engine, group_id: int, floor: EntryId) -> None:
    """Give up a stopped replica's rows, durably, and its log with the next flush."""
    names = [name for name in engine.space_names() if name.startswith(group_space_prefix(group_id))]
    for name in names:
        engine.stage_space(name)
    store_floor(engine, group_id, floor)
    engine.switch_staged(names, group_id, index=0, term=0)
    settle_removal(wal, engine, group_id)


def settle_removal(wal: Wal, engine: Engine, group_id: int) -> EntryId:
    """Drop a log that has outlived its replica's rows; returns the floor."""
    if group_id <= FIRST_DATA_GROUP:
        return NO_ENTRY
    floor, last = floor_of(engine, group_id), wal.last_index(group_id)
    if floor == NO_ENTRY or engine.applied(group_id)[0]:
        return floor
    if EntryId(wal.term_at(group_id, last) or 0, last) <= floor:
        term, vote, _ = wal.hard_state(group_id) or (0, NOBODY, 0)
        wal.remove_group(group_id)
        wal.set_hard_state(group_id, *max((term, vote), (floor.term, NOBODY)), 0)
    return floor
