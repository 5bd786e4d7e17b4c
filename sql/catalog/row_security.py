"""Whom the policies of a table bind.

Source: PostgreSQL docs, "Row Security Policies".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table


def is_restricted(catalog: Catalog, table: Table, role_id: int = 0) -> bool:
    """Tell whether policies decide on a table's rows for a role; 0 is the user."""
    if not table.has_row_security:
        return False
    role_id = role_id or catalog.user_id
    role = catalog.snapshot.role_by_id(role_id)
    if role is not None and (role.superuser or role.bypass_rls):
        return False
    return table.forces_row_security or table.owner not in catalog.roles_of(role_id)
