"""Which columns a role may read, and what errors may tell it of a row.

Source: PostgreSQL docs, "GRANT"; "Error and Notice Message Fields".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.row_security import is_restricted

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table


def readable_columns(catalog: Catalog, table: Table) -> frozenset[int] | None:
    """Return the positions of the columns that the user may read, None for all of them.

    Under row security there are none: the values may be those of hidden rows.
    """
    if is_restricted(catalog, table):
        return frozenset()
    if "r" in catalog.privileges_of(catalog.user_id, table):
        return None
    roles = catalog.roles_of(catalog.user_id) | {0}
    return frozenset(
        column.position
        for column in table.columns
        if any(item.grantee in roles and "r" in item.privileges for item in column.acl or ())
    )


def may_read_key(catalog: Catalog, table: Table, positions: Iterable[int]) -> bool:
    """Tell whether the user may read all columns of a key; -1 stands for an expression."""
    readable = readable_columns(catalog, table)
    return readable is None or readable.issuperset(positions)
