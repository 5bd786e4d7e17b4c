"""Where a database records how far replication into it has come: one table in a hidden schema.

The table is at the database's home, so a record commits in the same Raft entry as the rows that it
speaks of (ADR 0127). A row is ``(kind, name, value)``: a number for the record's class, its
name, and the record as MessagePack. These are formats on disk, so only add fields, with defaults.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final, Literal

import msgspec

from sql.catalog import large_objects
from sql.catalog.descriptor import Column, Table
from sql.types.catalog import BYTEA, INT4

if TYPE_CHECKING:
    from sql.catalog.snapshot import CatalogSnapshot

REPLICATION_SCHEMA: Final = "pg_replication"
HIDDEN_SCHEMAS: Final = (large_objects.STORE_SCHEMA, REPLICATION_SCHEMA)
"""No catalog lists them, no statement can name what is in them, and no publication covers it."""
_TABLE: Final = "records"


class ReplicationRecord(msgspec.Struct, frozen=True):
    """What all records have: a name that is unique among those of their ``KIND``."""

    KIND: ClassVar[int]

    name: str


class OriginProgress(ReplicationRecord, frozen=True):
    """A replication origin. All remote transactions that end by ``remote_lsn`` are applied."""

    KIND: ClassVar[int] = 1

    id: int = 0
    remote_lsn: int = 0
    worker: int = 0
    """The random token of the only worker that may commit for this origin; 0 if none may."""


class TableSync(ReplicationRecord, frozen=True):
    """The first copy of a table. Its name is the id of the ``SubscribedTable``."""

    KIND: ClassVar[int] = 2

    state: Literal["d", "s", "r"] = "d"
    """As in pg_subscription_rel: being copied, copied but ahead of the stream, or ready."""
    lsn: int = 0
    """The copy contains the transactions that finished before this LSN."""
    row_count: int = 0
    """How many rows the copy has committed."""
    checked_policies: bool = False
    """The copy made sure that row security hid no rows by accident. 0.3.0 did not."""


class SubscriptionFailures(ReplicationRecord, frozen=True):
    """What has gone wrong in a subscription. Its name is the subscription's id."""

    KIND: ClassVar[int] = 3

    counts: dict[str, int] = {}
    """By column of pg_stat_subscription_stats."""
    reset_at: int | None = None
    failed_at: int | None = None
    """This and the following describe the last error, until the subscription gets past it."""
    sqlstate: str | None = None
    message: str | None = None
    finish_lsn: int | None = None


def find_replication_table(snapshot: CatalogSnapshot, database_id: int) -> Table | None:
    """Return a database's table of records, or None if it has never needed one."""
    schema = snapshot.schema(database_id, REPLICATION_SCHEMA)
    table = None if schema is None else snapshot.relation(schema.id, _TABLE)
    return table if isinstance(table, Table) else None


def new_replication_table(*, table_id: int, storage_id: int, schema_id: int, home: int) -> Table:
    """Return the descriptor of an empty table of records."""
    types = {"kind": INT4, "name": BYTEA, "value": BYTEA}
    return Table(
        id=table_id,
        name=_TABLE,
        schema_id=schema_id,
        storage_id=storage_id,
        columns=tuple(
            Column(name=name, type_oid=sql_type.oid, position=at, number=at + 1)
            for at, (name, sql_type) in enumerate(types.items())
        ),
        clustering_key=(0, 1),
        home=home,
        has_fixed_distribution=True,
    )
