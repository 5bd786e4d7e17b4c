"""The columns of a row's key. Only a nullable tenant column has a marker for NULL there."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.storage.key_codec import KeyColumn
from sql.types.stored import stored_type

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.types.base import Row


def clustering_columns(table: Table) -> tuple[KeyColumn, ...]:
    """Return how a table's clustering key is encoded. NULL sorts last, as in ORDER BY."""
    return tuple(
        KeyColumn(stored_type(table.columns[at].type), nullable=at in table.nullable_tenant)
        for at in table.clustering_key
    )


def may_be_row_key(table: Table, key: Row) -> bool:
    """Tell whether some values of the clustering columns have NULL only where a row can."""
    pairs = zip(table.clustering_key, key, strict=True)
    return all(value is not None or at in table.nullable_tenant for at, value in pairs)
