"""The names by which operators know homes: that of the database, or ``database.schema``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from sql.catalog.descriptor import Database, Schema

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from sql.catalog.snapshot import CatalogSnapshot

UNUSED: Final = "(unused)"
"""Stands for a database or a schema that was dropped, or whose creation has not committed."""


def home_names(metadata: MetadataState) -> dict[int, str]:
    """Return the name of each home, by its vshard."""
    homes = enumerate(metadata.cluster.homes, VSHARD_COUNT)
    return {vshard: _name(metadata.catalog, home.owner_id) for vshard, home in homes}


def _name(catalog: CatalogSnapshot, owner_id: int) -> str:
    owner = catalog.get(owner_id)
    if isinstance(owner, Schema):
        return f"{_name(catalog, owner.database_id)}.{owner.name}"
    return owner.name if isinstance(owner, Database) else UNUSED
