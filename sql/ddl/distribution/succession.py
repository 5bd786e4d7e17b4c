"""A table gets a new storage, and keeps the old one for older snapshots (ADR 0162)."""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.key_versions.former_storages import as_former, former_rows

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.catalog.descriptor import FormerRows, FormerStorage, Index, Table
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.services import DdlStorage


class ValueChange(IntEnum):
    """What a rewrite does to a column. PostgreSQL does the first two in place."""

    NONE = 0
    SIGN = 1
    """An integer becomes an OID with the same bits, or the reverse."""
    SAME_VALUES = 2
    """The stored values are also those of the new type, as from ``int`` to ``bigint``."""
    GENERATED = 3
    OTHER = 4


def succeeded(env: DdlEnvironment, table: Table, storage_id: int) -> tuple[FormerStorage, ...]:
    """Return a table's former storages once it has a new one. One that nobody saw is left out."""
    former, committed = table.former_storages, env.overlay.base.table(table.id)
    if former and former[-1].successor_id != table.storage_id:
        former = ()  # An earlier subcommand has replaced the rows.
    is_seen = committed is not None and committed.storage_id == table.storage_id
    if is_seen and not table.temporary_session:
        env.storage.note_succession(table)
        return *former, as_former(table, storage_id)
    return (*former[:-1], replace(former[-1], successor_id=storage_id)) if former else ()


def rewritten(
    env: DdlEnvironment,
    old: Table,
    new: Table,
    changes: Mapping[int, ValueChange],
    *,
    keeps_keys: bool = True,
) -> Table:
    """Return ``new`` with the storages that older snapshots can read.

    ``changes`` are by position. Without ``keeps_keys``, equal values have other keys from now on.
    """
    greatest = max(changes.values(), default=ValueChange.NONE)
    if greatest < ValueChange.SAME_VALUES:
        env.rows.keep_snapshot(old)
    if greatest is ValueChange.OTHER:
        return new
    storages = []
    for each in succeeded(env, old, new.storage_id):
        rows = _after(former_rows(old, each), old, changes)
        storages.append(replace(each, rows=rows if keeps_keys else replace(rows, key=())))
    return replace(new, former_storages=tuple(storages))


async def clear_unless_kept(storage: DdlStorage, old: Table, new: Table) -> None:
    """Clear a replaced storage at the commit, unless it has become a former one.

    One that an earlier subcommand has kept goes too, if a conversion has made it useless since.
    """
    for storage_id in (old.storage_id, *(each.storage_id for each in old.former_storages)):
        if storage_id not in new.side_storage_ids:
            await storage.clear_storage(storage_id)


def _after(rows: FormerRows, old: Table, changes: Mapping[int, ValueChange]) -> FormerRows:
    """Add what one more rewrite makes the descriptor forget."""

    def joined(known: tuple[int, ...], change: ValueChange) -> tuple[int, ...]:
        return tuple(sorted({*known, *(at for at in changes if changes[at] is change)}))

    missing = {c.position: c.missing_value for c in old.columns if c.missing_value}
    unchanged = {index.index_id for index in old.indexes if not _may_differ(index, changes)}
    return replace(
        rows,
        indexes=tuple(each for each in rows.indexes if each in unchanged),
        missing_values=tuple(sorted((missing | dict(rows.missing_values)).items())),
        generated=joined(rows.generated, ValueChange.GENERATED),
        other_signs=joined(rows.other_signs, ValueChange.SIGN),
    )


def _may_differ(index: Index, changes: Mapping[int, ValueChange]) -> bool:
    if index.predicate is not None or any(key.position < 0 for key in index.keys):
        return bool(changes)
    return any(key.position in changes for key in index.keys)
