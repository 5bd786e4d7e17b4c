"""A DdlEnvironment that records what DDL asks of rows, over a bootstrap catalog."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING

from sql.access.session_catalog import SessionCatalog
from sql.binder.statement import bind_statement
from sql.catalog.changes import CatalogOverlay, apply_change
from sql.catalog.descriptor import SUPERUSER_ID, Table
from sql.catalog.snapshot import CatalogSnapshot
from sql.ddl.databases.bootstrap import DEFAULT_DATABASE_ID, bootstrap_catalog
from sql.ddl.environment import LaterWork
from sql.ddl.execute import execute_ddl
from sql.errors import SqlError, UndefinedObject
from sql.parser.statements import parse_statements
from sql.system_catalogs import virtual_tables
from sql.types.io import DEFAULT_CONTEXT
from sql.versions import POSTGRES_15

if TYPE_CHECKING:
    from sql.ast.query import Query
    from sql.binder.bound import OutputColumn
    from sql.ddl.address import DroppedObject


class FakeEnvironment:
    configured_postgres = POSTGRES_15
    self_grant_options = frozenset()

    is_running_script = False

    def __init__(self, base=None, user_id=SUPERUSER_ID):
        if base is None:
            base = apply_change(CatalogSnapshot(), bootstrap_catalog(), 1)
        self.dropped: list[DroppedObject] = []
        self.dropped_large_objects: list[int] = []
        self.overlay = CatalogOverlay(base)
        self.user_id = user_id
        self.session_user_id = user_id
        self.session_id = 77
        self.search_path = ("$user", "public")
        self.in_transaction_block = False
        self.notices = []
        self.calls = []
        self.volatile_defaults = False
        self.default_table_method = "heap"
        self.sequences = {}
        self.formats = DEFAULT_CONTEXT
        self.later = LaterWork()
        # It plays all its services itself.
        self.locks = self.rows = self.storage = self.placement = self.settings = self.outside = self

    @property
    def catalog(self):
        return SessionCatalog(
            self.overlay.snapshot,
            database_id=DEFAULT_DATABASE_ID,
            user_id=self.user_id,
            search_path=self.search_path,
            session_id=self.session_id,
            virtual_tables=virtual_tables(),
        )

    @contextmanager
    def search_first(self, schema):
        before, self.search_path = self.search_path, (schema, *self.search_path)
        yield
        self.search_path = before

    def commit_at_once(self):
        pass

    def has_feature(self, feature):
        return True

    def run(self, text):
        """Execute a script; returns the tags. A failing statement leaves the overlay as it was."""
        tags = []
        for parsed in parse_statements(text):
            mark = self.overlay.mark()
            try:
                tags.append(asyncio.run(execute_ddl(parsed.statement, self)))
            except SqlError:
                self.overlay.rollback(mark)
                raise
            assert not any(vars(self.later).values()), "nobody here would do it"
        return tags

    def fail(self, text):
        """Execute a statement that must fail; returns (SQLSTATE, message, detail, hint)."""
        try:
            self.run(text)
        except SqlError as error:
            return error.sqlstate, error.message, error.detail, error.hint
        raise AssertionError(f"no error: {text}")

    def table(self, name, schema="public"):
        found = self.overlay.snapshot.relation(self.catalog.schema_id(schema), name)
        assert isinstance(found, Table), name
        return found

    def relation(self, name, schema="public"):
        return self.overlay.snapshot.relation(self.catalog.schema_id(schema), name)

    def notice(self, severity, sqlstate, message, detail="", hint=""):
        if severity != "DEBUG":  # As client_min_messages has it.
            self.notices.append((severity, sqlstate, message, detail))

    def make_scram_secret(self, password):
        return f"SCRAM-SHA-256$hashed:{password}"

    def stored_setting(self, name, values):
        if name not in ("work_mem", "search_path"):
            raise UndefinedObject(f'unrecognized configuration parameter "{name}"')
        return name, ", ".join(map(str, values))

    def is_written_for_18(self):
        return False

    def may_store_setting(self, name):
        return True

    async def sessions_staying(self, database_id):
        return 0

    async def end_sessions(self, database_id):
        pass

    async def lock_table(self, table_id, mode):
        pass

    async def announce_drop(self, relation_ids, dropped_ids):
        pass

    async def exclude_writers_if_empty(self, table):
        return False

    async def large_objects(self, database_id: int) -> None:
        return None

    async def lock_object(self, descriptor_id, *, to_drop=False):
        pass

    may_commit = False
    is_utc = True
    gives_schemas_homes = False
    default_distribution = "auto"

    async def home_for(self, schema_id, *, is_required):
        return 1024

    def require_unused(self, table, command):
        pass

    async def missing_value(self, column):
        return None if self.volatile_defaults else b"value"

    def keep_snapshot(self, table):
        pass

    def note_succession(self, table):
        pass

    async def rewrite_table(self, old, new, conversions):
        self.calls.append(("rewrite", old.name, sorted(conversions)))

    async def backfill_index(self, table, index, command="CREATE INDEX"):
        self.calls.append(("backfill", index.name))

    async def validate_check(self, table, check):
        self.calls.append(("check", check.name))

    async def validate_not_null(self, table, column):
        self.calls.append(("not null", column.name))

    async def validate_foreign_key(self, table, foreign_key):
        self.calls.append(("foreign key", foreign_key.name))

    async def clear_storage(self, storage_id):
        self.calls.append(("clear", storage_id))

    async def drop_index_entries(self, table, index):
        self.calls.append(("drop index", index.name))

    async def output_columns(self, query: Query) -> tuple[OutputColumn, ...]:
        return bind_statement(query, self.catalog).columns

    async def fire_truncate(self, tables: object, timing: str) -> None:
        pass

    def validate_routine(self, routine_id: int) -> None:
        pass

    async def run_query_into(self, query, table):
        return 3

    async def begin_sequence(self, sequence, value, *, is_called):
        self.sequences[sequence.id] = (value, is_called)

    async def clear_sequence(self, storage_id):
        self.calls.append(("clear sequence", storage_id))

    async def sequence_state(self, sequence):
        return self.sequences[sequence.id]
