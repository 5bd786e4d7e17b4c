"""Gives a sequence the home of the table that owns it, so that one leader serves both.

Any home is correct for any sequence; the wrong one only costs a round trip. A committed sequence
therefore keeps its home when its table is hashed or disowns it, which spares those statements a
lock. A storage never changes its home, so a committed sequence that gets one is restarted.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import Sequence, Table
from sql.ddl.tables.sequence import restart_sequence

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.base import Descriptor
    from sql.ddl.environment import DdlEnvironment


async def follow_homes(
    env: DdlEnvironment, changed: Iterable[tuple[Descriptor | None, Descriptor | None]]
) -> bool:
    """Place the sequences that a statement concerns; tell whether that has changed any."""
    concerned: dict[int, Sequence] = {}
    for old, new in changed:
        if isinstance(new, Table) and new.home != (old.home if isinstance(old, Table) else 0):
            concerned |= {s.id: s for s in env.overlay.snapshot.users(new.id, Sequence)}
        elif isinstance(new, Sequence) and not _is_placed_alike(old, new):
            concerned[new.id] = new
    placed = [await _place(env, each) for each in concerned.values()]
    return any(placed)


def _is_placed_alike(old: Descriptor | None, new: Sequence) -> bool:
    """Tell whether a change such as RENAME or GRANT leaves the storage and the owner alone."""
    if not isinstance(old, Sequence):
        return False
    return (old.storage_id, old.owned_by) == (new.storage_id, new.owned_by)


async def _place(env: DdlEnvironment, sequence: Sequence) -> bool:
    table = None if sequence.owned_by is None else env.overlay.get(sequence.owned_by[0])
    home = table.home if isinstance(table, Table) else 0
    if home == sequence.home:
        return False
    committed = env.overlay.base.get(sequence.id)
    if not isinstance(committed, Sequence) or committed.storage_id != sequence.storage_id:
        env.overlay.put(replace(sequence, home=home))
        return True
    if not home:
        return False
    await env.locks.lock_table(sequence.id, "share row exclusive")
    last_value, is_called = await env.storage.sequence_state(sequence)
    await restart_sequence(env, replace(sequence, home=home), last_value, is_called=is_called)
    return True
