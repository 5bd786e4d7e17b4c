"""SQL functions about partitions: their definitions, their tree, and the test of a hash bound.

Source: PostgreSQL docs, "System Catalog Information Functions", "Partitioning Information
Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.catalog.descriptor import Sequence, Table, View
from sql.catalog.inheritance.partitioned_indexes import (
    all_indexes,
    attached_index,
    find_index,
    partitions_of,
)
from sql.errors import InternalError, InvalidParameterValue
from sql.functions.definitions.as_listed import describes
from sql.functions.definitions.partition_constraints import partition_constraint
from sql.functions.definitions.relations import key_text
from sql.functions.definitions.stored_text import shown, tree_text
from sql.functions.implementation import implements
from sql.functions.partition_bounds import bounds_of

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType

_DEFAULT_TABLESPACE: Final = 1663


@describes("pg_get_partkeydef(oid)")
def _key_definition(context: ExecutionContext, oid: int) -> str | None:
    table = context.catalog.snapshot.table(oid)
    if table is None or table.partitioning is None:
        return None
    keys = (
        key_text(table, key, ordered=True, pretty=False, catalog=context.catalog)
        for key in table.partitioning.keys
    )
    return shown(context, f"{table.partitioning.strategy.upper()} ({', '.join(keys)})")


@describes("pg_get_partition_constraintdef(oid)")
def _constraint_definition(context: ExecutionContext, oid: int) -> str | None:
    table = context.catalog.snapshot.table(oid)
    constraint = None if table is None else partition_constraint(context.catalog, table)
    if table is None or constraint is None:
        return None
    return shown(context, tree_text(context.catalog.printable(table, constraint)))


@implements("pg_relation_filenode(regclass)", context=True)
def _filenode(context: ExecutionContext, oid: int) -> int | None:
    """Return pg_class.relfilenode; what is partitioned or foreign has none."""
    if _place(context.catalog, oid).children is not None:
        return None
    found = context.catalog.relation_by_id(oid)
    if isinstance(found, Table):
        return None if found.foreign else found.storage_id
    is_stored = (
        context.catalog.snapshot.index_by_id(oid) if found is None else not isinstance(found, View)
    )
    return oid if is_stored else None


@implements("pg_relation_filepath(regclass)", context=True)
def _file_path(context: ExecutionContext, oid: int) -> str | None:
    """Return where PostgreSQL would keep it; nodedb keeps all relations in one store."""
    number = _filenode(context, oid)
    return None if number is None else f"base/{context.catalog.database_id}/{number}"


@implements("pg_filenode_relation(oid,oid)", context=True)
def _relation_of_filenode(context: ExecutionContext, tablespace: int, filenode: int) -> int | None:
    """Undo ``pg_relation_filenode`` for the permanent relations of the database."""
    catalog = context.catalog
    if tablespace not in (0, _DEFAULT_TABLESPACE):
        return None
    for table in catalog.snapshot.all(Table):
        schema = catalog.snapshot.get(table.schema_id)
        is_here = schema is not None and schema.parent_id == catalog.database_id
        if is_here and table.partitioning is None and not table.temporary_session:
            if table.storage_id == filenode:
                return table.id
            if any(index.id == filenode for index in all_indexes(table)):
                return filenode
    other = catalog.relation_by_id(filenode)
    return filenode if isinstance(other, Sequence) and not other.temporary_session else None


class _Place(NamedTuple):
    """A table or index in a tree of partitions; a leaf's ``children`` are None.

    A partition whose detach is pending has no ``parent``: it is the root of a tree of its own.
    """

    parent: int | None
    children: list[int] | None
    is_partition: bool = False


def _place(catalog: Catalog, oid: int) -> _Place:
    snapshot = catalog.snapshot
    if (table := snapshot.table(oid)) is not None:
        above = snapshot.table(table.parent_ids[0]) if table.is_partition else None
        parent = above.id if above is not None and oid in above.child_ids else None
        children = sorted(table.child_ids) if table.partitioning else None
        return _Place(parent, children, table.is_partition)
    if (found := find_index(snapshot, oid)) is None:
        return _Place(None, None)
    table, index = found
    parts = filter(None, (attached_index(each, oid) for each in partitions_of(snapshot, table)))
    return _Place(
        index.parent_oid or None, sorted(p.id for p in parts) if table.partitioning else None
    )


def _upwards(catalog: Catalog, oid: int) -> list[int]:
    """Return a relation and its ancestors; nothing for one that is in no partition tree."""
    found = [] if _place(catalog, oid) == _Place(None, None) else [oid]
    while found and (parent := _place(catalog, found[-1]).parent):
        found.append(parent)
    return found


@implements("pg_partition_ancestors(regclass)", context=True)
def _ancestors(context: ExecutionContext, oid: int) -> list[int]:
    return _upwards(context.catalog, oid)


@implements("pg_partition_root(regclass)", context=True)
def _root(context: ExecutionContext, oid: int) -> int | None:
    return next(reversed(_upwards(context.catalog, oid)), None)


@implements("pg_partition_tree(regclass)", context=True)
def _tree(context: ExecutionContext, oid: int) -> list[tuple[int, int | None, bool, int]]:
    pending = [(oid, 0)] if _upwards(context.catalog, oid) else []
    rows = []
    for member, level in pending:
        parent, children, _ = _place(context.catalog, member)
        rows.append((member, parent, children is None, level))
        pending += [(child, level + 1) for child in children or ()]
    return rows


@implements("satisfies_hash_partition(oid,int4,int4,any)", context=True, types=True)
def _satisfies_hash(
    context: ExecutionContext,
    oid: int | None,
    modulus: int | None,
    remainder: int | None,
    *values: Datum,
    types: tuple[SqlType, ...],
) -> bool:
    if oid is None or modulus is None or remainder is None:
        return False
    if modulus <= 0:
        raise InvalidParameterValue(
            "modulus for hash partition must be an integer value greater than zero"
        )
    if remainder < 0:
        raise InvalidParameterValue(
            "remainder for hash partition must be an integer value greater than or equal to zero"
        )
    if remainder >= modulus:
        raise InvalidParameterValue("remainder for hash partition must be less than modulus")
    table = context.catalog.snapshot.table(oid) or context.catalog.relation_by_id(oid)
    if table is None:
        raise InternalError(f"could not open relation with OID {oid}")
    if not (isinstance(table, Table) and table.partitioning) or (
        table.partitioning.strategy != "hash"
    ):
        raise InvalidParameterValue(f'"{table.name}" is not a hash partitioned table')
    bounds = bounds_of(context.catalog, table)
    if len(values) != len(bounds.keys):
        raise InvalidParameterValue(
            f"number of partitioning columns ({len(bounds.keys)}) does not match "
            f"number of partition keys provided ({len(values)})"
        )
    for number, (key, given) in enumerate(zip(bounds.keys, types[3:], strict=True), 1):
        if given.base is not key.type.base and {given.name, key.type.name} != {"text", "varchar"}:
            raise InvalidParameterValue(
                f"column {number} of the partition key has type {key.type.display_name}, "
                f"but supplied value is of type {given.display_name}"
            )
    return bounds.hash_of(values) % modulus == remainder
