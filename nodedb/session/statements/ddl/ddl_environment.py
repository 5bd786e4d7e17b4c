"""The environment in which DDL runs: the transaction's catalog overlay, and the session's services.

Implements ``sql.ddl.environment.DdlEnvironment``. Each service is an object of its own, which code
that needs nothing else can make by itself.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, claims
from nodedb.session.context.cluster_version import has_feature, require_feature
from nodedb.session.statements.ddl import templates
from nodedb.session.statements.ddl.ddl_settings import SessionDdlSettings
from nodedb.session.statements.ddl.extension_scripts import run_script
from nodedb.session.statements.ddl.lock_attempts import LockAttempts
from nodedb.session.statements.ddl.outside_calls import OutsideCalls
from nodedb.session.statements.ddl.row_work import RowWork
from nodedb.session.statements.ddl.statement_locks import StatementLocks
from nodedb.session.statements.ddl.storage_changes import StorageChanges
from nodedb.session.statements.ddl.table_placement import SessionPlacement
from nodedb.session.statements.ddl.truncate_triggers import fire_truncate
from sql.ddl.environment import LaterWork

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from cluster.features import Feature
    from nodedb.session.context.context import SessionContext
    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.changes import CatalogOverlay, OverlayMark
    from sql.catalog.descriptor import Database, Table
    from sql.ddl.address import DroppedObject
    from sql.ddl.environment import ExtensionScript


class SessionDdlEnvironment:
    """One DDL statement's environment. A caller may bring other ``locks`` or work on ``rows``."""

    def __init__(
        self,
        session: SessionContext,
        *,
        in_block: bool,
        locks: StatementLocks | None = None,
        rows: RowWork | None = None,
    ) -> None:
        self._session = session
        self._in_block = in_block
        self._first_schema = ""
        self._script: tuple[int, tuple[str, ...]] | None = None
        self.locks = locks or StatementLocks(session)
        self.rows = rows or RowWork(session)
        self.storage = StorageChanges(session)
        self.placement = SessionPlacement(session)
        self.settings = SessionDdlSettings(session)
        self.outside = OutsideCalls(session)
        self.later = LaterWork()
        self.is_quiet = False
        """The client has not asked for this DDL, and gets no notices of it."""
        self.has_run_script = False
        """Then its changes are those of other statements, which have seen to what follows."""
        self.dropped: list[DroppedObject] = []
        self.dropped_large_objects: list[int] = []

    def begin_attempt(self) -> None:
        """Forget what the last attempt has asked for; what it has locked stays locked."""
        self.locks.begin_attempt()
        self.rows.begin_attempt()
        self.later = LaterWork()
        self.dropped.clear()
        self.dropped_large_objects.clear()

    @property
    def catalog(self) -> SessionCatalog:
        """The session's view over the overlay's present snapshot."""
        catalog = self._session.catalog()
        if self._script is not None:
            catalog = catalog.as_role(*self._script)
        return catalog.searching_first(self._first_schema) if self._first_schema else catalog

    @contextmanager
    def search_first(self, schema: str) -> Iterator[None]:
        """Look names up in a schema before the search path, while the context lasts."""
        before, self._first_schema = self._first_schema, schema
        try:
            yield
        finally:
            self._first_schema = before

    @contextmanager
    def running_script(self, role_id: int, path: tuple[str, ...]) -> Iterator[None]:
        """Act as a role, with a search path, and check no routine's body meanwhile."""
        before, self._script = self._script, (role_id, path)
        try:
            yield
        finally:
            self._script = before

    @property
    def is_running_script(self) -> bool:
        """Tell whether the statement is within ``running_script``."""
        return self._script is not None

    @property
    def overlay(self) -> CatalogOverlay:
        """The transaction's catalog changes, over the newest catalog."""
        return self._session.block.ensure_overlay()

    @property
    def in_transaction_block(self) -> bool:
        """Tell whether a block surrounds the statement."""
        return self._in_block

    def commit_at_once(self) -> None:
        """Tell the session, which commits before a pipeline's next statement."""
        self._session.batch.commits_at_once = True

    @property
    def may_commit(self) -> bool:
        """Tell whether the statement is the only one of its transaction, and commits it."""
        return not self._in_block and self._session.batch.ends_batch

    def has_feature(self, feature: Feature) -> bool:
        """Tell whether all nodes know a feature."""
        return has_feature(self._session.node, feature)

    def require_feature(self, feature: Feature, what: str) -> None:
        """Raise 55000, with ``what`` in the message, unless all nodes know a feature."""
        require_feature(self._session.node, feature, what)

    async def run_extension_script(self, script: ExtensionScript, start: OverlayMark) -> None:
        """Lock what has changed since a mark, which may wait; then run a script."""
        overlay = self.overlay
        await self.locks.lock_all(
            claims(overlay.changed_since(start), overlay.replaced_since(start))
        )
        self.has_run_script = True
        run_script(self._session, script)

    @property
    def session_user_id(self) -> int:
        """The role that logged in."""
        return self._session.session_user_id

    @property
    def session_id(self) -> int:
        """The session's process id."""
        return self._session.process_id

    def notice(
        self, severity: str, sqlstate: str, message: str, detail: str = "", hint: str = ""
    ) -> None:
        """Queue a NoticeResponse."""
        if not self.is_quiet:
            self._session.notice(severity, sqlstate, message, detail, hint)

    def now(self) -> int:
        """Return the wall clock as a SQL timestamp."""
        return self._session.now()

    async def lock_between_statements(self, table_id: int) -> None:
        """Lock a table exclusively, in attempts behind which its clients do not wait for long."""
        await LockAttempts(self._session, [Claim(table_id, ACCESS_EXCLUSIVE)]).lock()

    def check_block(self, body: str) -> None:
        """Check the syntax of a block of PL/pgSQL."""
        self._session.services.programs.validate_block(body)

    def validate_routine(self, routine_id: int) -> None:
        """Have its language check a routine that was just put."""
        if self._script is None:
            self._session.services.programs.validate(routine_id)

    async def copy_database(self, template: Database, made: Database) -> None:
        """Put a new database with all that is in its template."""
        await templates.copy_database(self._session, self, self.locks.lock, template, made)

    async def fire_truncate(self, tables: Collection[Table], timing: str) -> None:
        """Fire the "BEFORE" or "AFTER" TRUNCATE triggers of tables."""
        await fire_truncate(self._session, tables, timing)
