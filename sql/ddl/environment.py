"""What DDL needs of the session that runs it.

A function that only looks names up and changes descriptors takes a ``DdlCatalog``, and so cannot
wait. One that locks or touches rows takes the ``DdlEnvironment``, or just the service that it needs
(``sql.ddl.services``). ``catalog`` is a property over ``overlay.snapshot``, so that a statement
sees what it has just put.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Collection
    from contextlib import AbstractContextManager

    from cluster.features import Feature
    from sql.access.session_catalog import SessionCatalog
    from sql.ast.node import ObjectDdl
    from sql.catalog.changes import CatalogOverlay, OverlayMark
    from sql.catalog.descriptor import (
        Database,
        Table,
    )
    from sql.ddl.address import DroppedObject
    from sql.ddl.services import (
        DdlLocks,
        DdlOutside,
        DdlPlacement,
        DdlRows,
        DdlSettings,
        DdlStorage,
    )


class PendingBuild(NamedTuple):
    """An index that the statement has made ``delete_only``, to be built when that is committed.

    ``keeps_invalid``: what cannot be finished stays, for the user to drop (CONCURRENTLY).
    """

    table_id: int
    index_oid: int
    command: str
    keeps_invalid: bool


class ExtensionScript(NamedTuple):
    """A script of an extension written in SQL, and how it is to run."""

    extension: str
    file_name: str
    text: str
    role_id: int
    search_path: str


class LaterWork:
    """What a statement puts off until it holds all its locks, and will not be planned again.

    The session does it in the order of these fields.
    """

    def __init__(self) -> None:
        self.last_step: Callable[[], Awaitable[None]] | None = None
        """A step that cannot be undone, and so must run only once."""
        self.build: PendingBuild | None = None
        """An index to build online once the statement's changes are committed."""
        self.steps: list[Callable[[DdlEnvironment], Awaitable[str]]] = []
        """Each runs in a new transaction, once all before it is committed."""
        self.sequel: ObjectDdl | None = None
        """Another statement, to run in a new transaction once this one's changes are committed."""


class DdlCatalog(Protocol):
    """The catalog as one DDL statement sees and changes it, and for whom the statement runs."""

    @property
    def catalog(self) -> SessionCatalog:
        """The session's view over the overlay's present snapshot."""

    @property
    def overlay(self) -> CatalogOverlay:
        """The transaction's catalog changes."""

    def search_first(self, schema: str) -> AbstractContextManager[None]:
        """Look names up in a schema before the search path, while the context lasts."""

    def running_script(self, role_id: int, path: tuple[str, ...]) -> AbstractContextManager[None]:
        """Act as a role, with a search path, and check no routine's body meanwhile."""

    @property
    def is_running_script(self) -> bool:
        """Tell whether the statement is within ``running_script``."""

    def has_feature(self, feature: Feature) -> bool:
        """Tell whether all nodes know a feature."""

    def require_feature(self, feature: Feature, what: str) -> None:
        """Raise 55000, with ``what`` in the message, unless all nodes know a feature."""

    @property
    def session_user_id(self) -> int:
        """The role that logged in; ``catalog.user_id`` is the current one."""

    @property
    def session_id(self) -> int:
        """The session's process id: owner of ``pg_temp_<session_id>``."""

    def notice(
        self, severity: str, sqlstate: str, message: str, detail: str = "", hint: str = ""
    ) -> None:
        """Queue a NoticeResponse; ``severity`` NOTICE, WARNING, INFO or DEBUG."""

    @property
    def settings(self) -> DdlSettings:
        """The session's variables."""


class DdlEnvironment(DdlCatalog, Protocol):
    """All that one DDL statement may use: the catalog, and the session's services."""

    dropped: list[DroppedObject]
    """What the statement has dropped so far, for event triggers."""
    dropped_large_objects: list[int]
    """The same of large objects, which have no descriptors."""
    later: LaterWork
    """What the statement has put off so far."""

    @property
    def locks(self) -> DdlLocks:
        """Locks relations and descriptors."""

    @property
    def rows(self) -> DdlRows:
        """Rewrites, indexes and checks rows."""

    @property
    def storage(self) -> DdlStorage:
        """Clears storages, and keeps the values of sequences."""

    @property
    def placement(self) -> DdlPlacement:
        """Chooses homes."""

    @property
    def outside(self) -> DdlOutside:
        """Reaches other sessions and servers."""

    @property
    def in_transaction_block(self) -> bool:
        """Tell whether BEGIN, or a simple query of several statements, surrounds the statement."""

    @property
    def may_commit(self) -> bool:
        """Tell whether the statement is the only one of its transaction, and may commit it.

        Stronger than not being in a block: in a pipeline others may follow up to the Sync.
        """

    def commit_at_once(self) -> None:
        """Have the statement commit at its end, even if a pipeline goes on after it."""

    def now(self) -> int:
        """Return the wall clock as a SQL timestamp."""

    async def lock_between_statements(self, table_id: int) -> None:
        """Lock a table exclusively at a moment at which its clients need not wait for long."""

    def check_block(self, body: str) -> None:
        """Check the syntax of a block of PL/pgSQL."""

    def validate_routine(self, routine_id: int) -> None:
        """Have its language check a routine that was just put."""

    async def fire_truncate(self, tables: Collection[Table], timing: str) -> None:
        """Fire the "BEFORE" or "AFTER" TRUNCATE triggers of tables."""

    async def run_extension_script(self, script: ExtensionScript, start: OverlayMark) -> None:
        """Lock what has changed since a mark, which may wait; then run a script."""

    async def copy_database(self, template: Database, made: Database) -> None:
        """Put a new database with all that is in its template. It may wait for locks."""


Handlers = dict[type, Callable[[DdlEnvironment, Any], Awaitable[object]]]
"""What plans a statement, by its class (``sql.ast.node.ObjectDdl``)."""
