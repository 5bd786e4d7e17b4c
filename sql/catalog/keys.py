"""The columns of a table that are keys of its rows."""

from collections.abc import Sequence

from sql.ast.query import And, ColumnRef, Expression, IsNull
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, Table
from sql.types.catalog import is_row


def key_positions(table: Table) -> set[int]:
    """Return the columns of unique keys.

    Foreign keys may refer to them, so changing one needs the stronger of the two locks that UPDATE
    takes (PostgreSQL docs, "Row-Level Locks").
    """
    found = set(table.clustering_key)
    for index in table.indexes:
        if index.unique and index.predicate is None and all(k.position >= 0 for k in index.keys):
            found |= {k.position for k in index.keys}
        elif index.operators and table.referenced_by and index.keeps_periods_apart:
            found.update(k.position for k in index.keys)
    return found


def has_all_rows(table: Table, index: Index, present: Sequence[int]) -> bool:
    """Tell whether an index has each row that has values at some positions, as a look-up needs."""
    predicate = index.predicate
    if predicate is None:
        return True
    names = [table.columns[at].name for at in present if not is_row(table.columns[at].type)]
    return all(name in names for name in never_null_names(predicate))


def never_null_names(condition: Expression) -> list[str | None]:
    """Return the column of each conjunct ``column IS NOT NULL``, and None for any other."""
    return [
        part.operand.parts[-1]
        if type(part) is IsNull and part.negated and type(part.operand) is ColumnRef
        else None
        for part in (condition.operands if type(condition) is And else (condition,))
    ]


def identifying_positions(table: Table) -> tuple[int, ...]:
    """Return the columns of the primary key, unless it is deferrable or there is none."""
    if table.primary_name:
        return table.clustering_key
    primary = (index for index in table.indexes if index.primary and not index.deferrable)
    return tuple(key.position for index in primary for key in index.keys)


def has_rowid(table: Table) -> bool:
    """Tell whether a hidden row id tells the rows apart. It ends the clustering key."""
    return bool(table.clustering_key) and table.columns[table.clustering_key[-1]].hidden


def row_identity(table: Table) -> tuple[int, ...]:
    """Return the clustering key that a table would have without ``distribute_by``."""
    if has_rowid(table):
        return table.clustering_key[-1:]
    return identifying_positions(table) or table.clustering_key


def never_null_position(table: Table) -> int:
    """Return a column in which every row has a value, so that NULL there means "no row"."""
    if not table.nullable_tenant:
        return table.clustering_key[0]
    return next(at for at in table.clustering_key if at not in table.nullable_tenant)


def identity_index(table: Table) -> Index | None:
    """Return the index of a primary key by which, after their tenant, the rows are clustered."""
    if table.primary_name or has_rowid(table):
        return None
    return next((index for index in table.indexes if index.primary), None)


def identity_oid(table: Table) -> int:
    """Return the OID of that index, or of the clustering key's; 0 for a table with row ids.

    The OID of its constraint is the next one.
    """
    index = identity_index(table)
    return table.primary_id if index is None else index.id


def identity_name(table: Table) -> str:
    """Return the name that goes with ``identity_oid``."""
    index = identity_index(table)
    return table.primary_name if index is None else index.name


def key_index_id(table: Table) -> int:
    """Return the ``index_id`` that goes with ``identity_oid``."""
    index = identity_index(table)
    return PRIMARY_INDEX_ID if index is None else index.index_id
