"""Foreign data: wrappers, servers, user mappings, and what makes a table a foreign one.

Source: PostgreSQL docs, "Foreign Data".
"""

from __future__ import annotations

from typing import ClassVar, Final

import msgspec

from sql.catalog.base import DatabaseObject, Need

Options = tuple[tuple[str, str], ...]
"""Names and values of an OPTIONS clause, in the order given."""

WRAPPER_CATALOG_OID: Final = 2328
SERVER_CATALOG_OID: Final = 1417
USER_MAPPING_CATALOG_OID: Final = 1418
FOREIGN_TABLE_CATALOG_OID: Final = 3118
COLUMN_CATALOG_OID: Final = 1249
"""By these five a validator is told whose options it is given."""


class ForeignDataWrapper(DatabaseObject, frozen=True, kw_only=True):
    """A kind of foreign data; its two functions are OIDs, 0 for none."""

    NAMES: ClassVar[str] = "foreign-data wrapper"

    handler_id: int = 0
    validator_id: int = 0
    options: Options = ()

    @property
    def noun(self) -> str:
        """What messages about privileges call it."""
        return self.NAMES

    def needs(self) -> list[Need]:
        """Return its functions."""
        return [Need(self.handler_id), Need(self.validator_id)]


class ForeignServer(DatabaseObject, frozen=True, kw_only=True):
    """A place where a wrapper finds data."""

    NAMES: ClassVar[str] = "server"

    wrapper_id: int
    server_type: str | None = None
    server_version: str | None = None
    options: Options = ()

    @property
    def noun(self) -> str:
        """What messages about privileges call it."""
        return "foreign server"

    def needs(self) -> list[Need]:
        """Return its wrapper."""
        return [Need(self.wrapper_id)]


class UserMapping(DatabaseObject, frozen=True, kw_only=True):
    """Who a role is at a server; ``role_id`` 0 is PUBLIC. Its name is "", and that role owns it."""

    NAMES: ClassVar[str] = "user mapping"

    server_id: int
    role_id: int
    options: Options = ()

    @property
    def signature(self) -> tuple[int, ...]:
        """Its server and its role."""
        return self.server_id, self.role_id

    def needs(self) -> list[Need]:
        """Return its server."""
        return [Need(self.server_id)]


class ForeignSource(msgspec.Struct, frozen=True, array_like=True):
    """Where the rows of a foreign table are."""

    server_id: int
    options: Options = ()
