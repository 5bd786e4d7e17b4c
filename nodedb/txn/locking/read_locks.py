"""The locks of a transaction that has only read, which it may lose and take again.

Its ACCESS SHARE locks keep the definitions of its relations as they are. If those are still the
same when it has the locks again, its reads are right at their snapshots (PROTOCOL rule 149).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from nodedb.kv.locks.table import ACCESS_SHARE
from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from nodedb.kv.locks.table import LockTable
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot


def relations_read(locks: LockTable, transaction: Transaction) -> tuple[int, ...] | None:
    """Return the relations that a transaction has locked, or None if it has done more than read."""
    held, participants = transaction.held, transaction.participants
    if (
        transaction.buffer.writes
        or transaction.number
        or transaction.buffer.undo
        or not isinstance(held, list)
        or (participants is not None and (participants.asked or participants.lock_leases))
    ):
        return None
    for each in held:
        if not isinstance(each, int) or locks.modes_of(transaction, each) != ACCESS_SHARE:
            return None
    return cast("tuple[int, ...]", tuple(held))


def are_unchanged(relations: Iterable[int], before: CatalogSnapshot, now: CatalogSnapshot) -> bool:
    """Tell whether two catalogs agree on some relations, as far as a reader depends on them."""
    return all(_for_readers(before.get(each)) == _for_readers(now.get(each)) for each in relations)


def have_same_indexes(
    relations: Collection[int], before: CatalogSnapshot, now: CatalogSnapshot
) -> bool:
    """Do as ``are_unchanged`` for statements that are planned anew, but read in the past."""
    return are_unchanged(relations, before, now) and all(
        getattr(before.get(each), "indexes", ()) == getattr(now.get(each), "indexes", ())
        for each in relations
    )


def _for_readers(relation: AnyDescriptor | None) -> AnyDescriptor | None:
    """Leave out what ANALYZE, index builds and fills change beside readers anyway."""
    if not isinstance(relation, Table):
        return relation
    return replace(
        relation.without_next_storage(),
        version=0,
        statistics=None,
        statistics_objects=(),
        indexes=(),
        next_index_id=0,
    )
