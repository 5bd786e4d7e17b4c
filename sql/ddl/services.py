"""The services that ``sql.ddl.environment.DdlEnvironment`` offers, one protocol for each subject.

The session implements each by a class of its own. An online rewrite or a restore replaces only the
locks or the work on rows, and keeps the rest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

    from sql.ast.ddl import Truncate
    from sql.ast.foreign import ImportForeignSchema
    from sql.ast.indexes import OptionValue
    from sql.ast.query import Expression, Query
    from sql.binder.bound import BoundExpr, OutputColumn
    from sql.catalog.descriptor import (
        Check,
        Column,
        Database,
        ForeignKey,
        Index,
        Sequence,
        Table,
    )
    from sql.catalog.descriptors.foreign import ForeignServer
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.executor.large_objects import ObjectRows
    from sql.functions.context import ExecutionContext
    from sql.functions.replication_services import OriginServices, PublisherConnection
    from sql.types.base import Datum, Row
    from sql.types.io import FormatContext
    from sql.versions import PostgresVersion


class DdlLocks(Protocol):
    """The locks of a statement, which last until its transaction ends."""

    async def lock_table(self, table_id: int, mode: str) -> None:
        """Lock a relation until the transaction ends; ``mode`` as in LOCK TABLE, in lower case.

        If that took waiting, the statement is not resumed: it is planned again from its start.
        """

    async def lock_object(self, descriptor_id: int, *, to_drop: bool = False) -> None:
        """Lock a descriptor against others who would change it, or need it if it is ``to_drop``.

        Waits as ``lock_table``.
        """

    async def announce_drop(self, relation_ids: Iterable[int], dropped_ids: Iterable[int]) -> None:
        """Say which relations are about to be locked exclusively, and which descriptors dropped.

        A cluster then asks for these locks together. The statement must still take each of them.
        """

    async def exclude_writers_if_empty(self, table: Table) -> bool:
        """Lock a table in SHARE mode if it has neither rows nor writers; tell whether it has."""

    async def keep_role(self, role_id: int) -> None:
        """Keep a role that rows are going to name from being dropped meanwhile."""

    def require_unused(self, table: Table, command: str) -> None:
        """Refuse a command on a table while deferred checks of its rows wait.

        Raises ObjectInUse (55006).
        """


class DdlRows(Protocol):
    """Work that reads or computes rows, and may run users' code. It is part of the transaction."""

    async def evaluate(self, expression: BoundExpr) -> Datum:
        """Compute an expression without columns."""

    async def evaluate_bound(self, expression: BoundExpr, parent: Table) -> Datum:
        """Compute a value of a partition's bound, which runs the checks of its key's domain."""

    async def missing_value(self, column: Column) -> bytes | None:
        """Evaluate a new column's default once, as a one-column row.

        None: volatile, the table must be rewritten.
        """

    async def require_room(self, table: Table, home: int) -> None:
        """Raise DiskFull (53100) unless a copy of a table fits into a home, or with 0 hashed."""

    def keep_snapshot(self, table: Table) -> None:
        """Have the rewrite of a storage show this transaction no commits after its snapshot."""

    async def rewrite_table(
        self, old: Table, new: Table, conversions: Mapping[int, Expression]
    ) -> None:
        """Write all rows of ``old`` under ``new.storage_id``, with all index entries.

        ``conversions`` maps row positions of ``new`` to expressions over the old row, coerced on
        assignment; other positions are copied, those the old row lacks get the column's default,
        generated columns are computed anew. Raises NotNullViolation (23502), CheckViolation
        (23514), UniqueViolation (23505).
        """

    async def backfill_index(
        self, table: Table, index: Index, command: str = "CREATE INDEX"
    ) -> None:
        """Make an index's entries; ``command`` is what the progress view shows.

        UniqueViolation (23505) ``could not create unique index "i"``.
        """

    async def validate_check(self, table: Table, check: Check) -> None:
        """Raise CheckViolation (23514): ``... of relation "t" is violated by some row``."""

    async def any_row(self, table: Table, test: Callable[[Row, ExecutionContext], bool]) -> bool:
        """Tell whether a test holds for some row of a table."""

    async def validate_not_null(self, table: Table, column: Column) -> None:
        """NotNullViolation (23502) ``column "a" of relation "t" contains null values``."""

    async def validate_foreign_key(self, table: Table, foreign_key: ForeignKey) -> None:
        """ForeignKeyViolation (23503) as INSERT would raise it."""

    async def validate_unreferenced(self, table: Table, foreign_key: ForeignKey) -> None:
        """ForeignKeyViolation (23503) if a row refers to the partition that a key is for."""

    async def output_columns(self, query: Query) -> tuple[OutputColumn, ...]:
        """Return the columns of the statement's query, which may use a program's variables."""

    async def run_query_into(self, query: Query, table: Table) -> int:
        """Insert a query's rows into a table just created; returns their number."""

    async def fill_view(self, view: Table) -> int:
        """Run a materialized view's query, as its owner, into its empty storage; returns the count.

        UniqueViolation (23505) ``could not create unique index "i"``.
        """

    async def change_view(self, view: Table) -> None:
        """Change those rows of a materialized view that its query no longer yields so.

        UniqueViolation (23505), CardinalityViolation (21000).
        """


class DdlStorage(Protocol):
    """What is stored for objects besides their descriptors, and commits together with those."""

    async def clear_storage(self, storage_id: int) -> None:
        """Drop a storage's rows and index entries when the transaction commits."""

    async def drop_index_entries(self, table: Table, index: Index) -> None:
        """Drop an index's entries when the transaction commits."""

    def note_succession(self, table: Table) -> None:
        """Give the commit a timestamp from which on snapshots no longer read a table's storage."""

    async def begin_sequence(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Give a sequence's new storage its running value, which commits with the transaction."""

    async def clear_sequence(self, storage_id: int) -> None:
        """Forget the running value in a sequence's storage when the transaction commits."""

    async def sequence_state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""

    async def large_objects(self, database_id: int) -> ObjectRows | None:
        """Return a database's large objects as they are now; None if it never had any."""

    def delete_run(self, schedule_id: int, run_id: int) -> None:
        """Take a run out of a schedule's history when the transaction commits."""


class DdlPlacement(Protocol):
    """What decides in which vshards a table is stored."""

    @property
    def default_distribution(self) -> str:
        """The distribution of a new table that names none: "auto", "home" or "hash"."""

    @property
    def gives_schemas_homes(self) -> bool:
        """Tell whether a new schema gets a home of its own."""

    async def home_for(self, schema_id: int, *, is_required: bool) -> int:
        """Return the home of a schema's new tables, and create it if there is none yet.

        If there can be none that is 0, or with ``is_required`` an error (54000, 55000).
        """

    @property
    def has_several_groups(self) -> bool:
        """Tell whether there is more than one data group."""

    @property
    def home_table_bytes_max(self) -> int:
        """The size above which a table has outgrown its home; 0 if none ever does."""

    async def stored_bytes(self, table: Table) -> int:
        """Return the bytes of a table's committed rows, long values and indexes."""

    def check_locality(self, database: Database, name: str) -> None:
        """Raise 22023 or 55000 unless the cluster can meet a database's new setting ``name``."""


class DdlSettings(Protocol):
    """The variables that DDL follows, and the checks of those that it stores."""

    @property
    def default_table_method(self) -> str:
        """The access method of a new table that names none."""

    @property
    def is_utc(self) -> bool:
        """Tell whether the session's time zone is UTC."""

    @property
    def formats(self) -> FormatContext:
        """What the session reads and writes values' texts by."""

    @property
    def configured_postgres(self) -> PostgresVersion:
        """The version that the administrator has given the node. No session can change it."""

    @property
    def self_grant_options(self) -> frozenset[str]:
        """The words of ``createrole_self_grant``."""

    def make_scram_secret(self, password: str) -> str:
        """Return pg_authid.rolpassword text for a password in clear."""

    def is_written_for_18(self) -> bool:
        """Tell whether the session speaks 18, or loads a dump that PostgreSQL 15 would refuse."""

    def stored_setting(self, name: str, values: tuple[OptionValue, ...] | None) -> tuple[str, str]:
        """Check ALTER ROLE or DATABASE ... SET; return the variable's proper name and its text.

        None is FROM CURRENT. Raises 42704, 22023, 42501, 55P02.
        """

    def tenant_setting(self, name: str, values: tuple[OptionValue, ...]) -> tuple[str, str]:
        """Do as ``stored_setting`` for a share or a ceiling, which no session can set."""

    def may_store_setting(self, name: str) -> bool:
        """Tell whether the role may store a variable's value, and take a stored one away."""


class DdlOutside(Protocol):
    """What no rollback reaches: other sessions, foreign servers and publishers."""

    async def sessions_staying(self, database_id: int) -> int:
        """Return the number of other sessions in a database, which get some time to leave."""

    async def end_sessions(self, database_id: int) -> None:
        """End the sessions in another database. Raises InsufficientPrivilege (42501)."""

    async def truncate_foreign(self, tables: Collection[Table], statement: Truncate) -> None:
        """Have their wrappers empty foreign tables."""

    async def foreign_schema(
        self, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return what a server's wrapper would create its tables by."""

    @property
    def origins(self) -> OriginServices:
        """The replication origins of the database."""

    async def connect_publisher(
        self, subscription: Subscription, user: str, *, needs_password: bool
    ) -> PublisherConnection:
        """Log in at a subscription's publisher, by default as ``user``. Raises 08006 and 2F003."""
