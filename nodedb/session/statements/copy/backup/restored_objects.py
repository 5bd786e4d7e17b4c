"""Large objects of a backup: their rows name roles, which a restore gives new ids."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution.large_objects import newest_rows
from sql.catalog.descriptor import Database
from sql.catalog.large_objects import find_store
from sql.catalog.renumber import renumbered
from sql.executor.large_objects import ObjectRow

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot


async def renumber_roles(
    session: SessionContext,
    saved: CatalogSnapshot,
    staged: dict[int, Table],
    id_of: Callable[[int], int],
) -> set[int]:
    """Rewrite the owners and privileges that were loaded; returns the backup's ids of the roles."""
    named: set[int] = set()
    for database in saved.all(Database):
        tables = find_store(saved, database.id)
        if tables is None or tables.objects.id not in staged:
            continue
        loaded = tables._replace(objects=staged[tables.objects.id], pages=staged[tables.pages.id])
        rows = await newest_rows(session, loaded)
        async for old in rows.all():
            named |= {old.owner, *old.grant_roles}
            new = ObjectRow(old.oid, id_of(old.owner), renumbered(old.acl, id_of))
            if new != old:
                await rows.change(await rows.find(old.oid, "no key update"), new)
    return named
