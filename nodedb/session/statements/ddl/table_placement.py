"""What DDL learns of the session and the cluster when it decides where a table is stored."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.statements.admin.localities import check_locality
from nodedb.session.statements.ddl import room
from nodedb.session.statements.ddl.homes import gives_schemas_homes, home_for
from sql.catalog.descriptor import Schema

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Database, Table


class SessionPlacement:
    """Implements ``sql.ddl.services.DdlPlacement``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session

    @property
    def default_distribution(self) -> str:
        """The distribution of a new table that names none."""
        return self._session.settings.get("nodedb.distribution")

    @property
    def gives_schemas_homes(self) -> bool:
        """Tell whether a new schema gets a home of its own."""
        return gives_schemas_homes(self._session, self._session.block.ensure_overlay().snapshot)

    async def home_for(self, schema_id: int, *, is_required: bool) -> int:
        """Return the home of a schema's new tables; 0 if there can be none."""
        planned = self._session.block.ensure_overlay().snapshot
        schema = planned.get(schema_id)
        assert isinstance(schema, Schema), schema_id
        return await home_for(self._session, planned, schema, is_required=is_required)

    @property
    def has_several_groups(self) -> bool:
        """Tell whether there is more than one data group."""
        return self._session.node.metadata.cluster.has_several_groups

    @property
    def home_table_bytes_max(self) -> int:
        """The size above which a table has outgrown its home; 0 if none ever does."""
        return room.home_table_bytes_max(self._session.node)

    async def stored_bytes(self, table: Table) -> int:
        """Return the bytes of a table's committed rows, long values and indexes."""
        return await room.table_bytes(self._session, table)

    def check_locality(self, database: Database, name: str) -> None:
        """Raise 22023 or 55000 unless the cluster can meet a database's new setting ``name``."""
        check_locality(self._session.node, database, name)
