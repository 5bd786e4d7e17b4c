"""What a foreign-data wrapper does for statements (ADR 0084).

The handler function of a wrapper's extension returns a ``Wrapper``. What that plans is shared by
all sessions and does no I/O itself: at run time it asks the session for its other half,
``context.session.foreign_side(name)``, which the node gives.

Source: PostgreSQL docs, "Writing a Foreign Data Wrapper".
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.routines import Routine
from sql.catalog.packaging.modules import load_module
from sql.errors import FeatureNotSupported, ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.ast.foreign import ImportForeignSchema
    from sql.binder.bound import BoundExpr
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.executor.node import Batches
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

MOVED_INTO: Final = "executor.moved into"
"""With a foreign table's id, the key in ``context.cache`` that says rows were moved there."""
Details = list[tuple[str, str]]
"""Labels and texts that EXPLAIN prints below a node."""


class ForeignLock(NamedTuple):
    """How rows are locked when they are read; ``is_target``: they are about to be changed.

    That is done in the name of ``role_id`` then, as in ``ForeignQuery``.
    """

    strength: str
    wait: str = "wait"
    is_target: bool = False
    role_id: int = 0


class ForeignQuery(NamedTuple):
    """What is wanted of a foreign table: ``columns`` of the rows that meet ``conditions``.

    Expressions name the table's columns by the ids in ``by_id``; other ids are of outer queries.
    ``role_id`` is the owner of the view through which it is read, 0 for the current user.
    ``order`` is (column, descending, nulls first). ``later_conditions`` are tested by the caller:
    rows that fail one may be left out.
    """

    table: Table
    columns: tuple[Column, ...]
    by_id: Mapping[int, Column]
    conditions: tuple[BoundExpr, ...] = ()
    role_id: int = 0
    lock: ForeignLock | None = None
    order: tuple[tuple[Column, bool, bool], ...] = ()
    later_conditions: tuple[BoundExpr, ...] = ()


class ForeignReader(Protocol):
    """A planned ``ForeignQuery``."""

    @property
    def values(self) -> Sequence[BoundExpr]:
        """Expressions without the table's columns, which are computed before each scan."""

    def details(self, *, verbose: bool, is_limited: bool) -> Details:
        """Return what EXPLAIN shows."""

    def rows(
        self, context: ExecutionContext, values: Sequence[Datum], limit: int | None
    ) -> Batches:
        """Yield rows of the query's ``columns``; no more than ``limit`` are needed.

        A target's rows end in a number by which the wrapper finds them again. Clean-up must not
        await.
        """


class ForeignChange(NamedTuple):
    """What a statement does to each row; ``verb`` is "Insert", "Update" or "Delete".

    ``assigned`` are positions. With ``returns`` the statement needs the rows as they were stored.
    """

    verb: str
    returns: bool = False
    assigned: frozenset[int] = frozenset()
    skips_conflicts: bool = False


class ForeignWriter(Protocol):
    """Writes whole rows of one foreign table; the hidden column has a read row's number."""

    def check(self, verb: str) -> None:
        """Raise unless the table may be changed so."""

    def details(self, change: ForeignChange) -> Details:
        """Return what EXPLAIN VERBOSE shows."""

    async def write(
        self, context: ExecutionContext, change: ForeignChange, rows: Sequence[Row]
    ) -> list[Row | None]:
        """Return each row as it was stored or deleted; None where nothing was done."""


class Wrapper(ABC):
    """A wrapper. The defaults are those of one whose tables are only read."""

    def takes(self, condition: BoundExpr, by_id: Mapping[int, Column]) -> bool:  # noqa: ARG002
        """Tell whether its readers can be left to test a condition."""
        return False

    def sorts_by(self, column: Column) -> bool:  # noqa: ARG002
        """Tell whether its readers can be left to order rows by a column."""
        return False

    @abstractmethod
    def reader(self, catalog: Catalog, query: ForeignQuery) -> ForeignReader:
        """Plan a scan."""

    def costs(self, catalog: Catalog, table: Table) -> tuple[float, float]:  # noqa: ARG002
        """Return what it costs to begin a scan, and to get a row."""
        return 0.0, 0.1

    def writer(self, catalog: Catalog, table: Table, role_id: int) -> ForeignWriter:  # noqa: ARG002
        """Plan the writing of rows."""
        return NoWriter(table)

    def direct_change(
        self,
        catalog: Catalog,  # noqa: ARG002
        query: ForeignQuery,  # noqa: ARG002
        assignments: Sequence[tuple[Column, BoundExpr]] | None,  # noqa: ARG002
    ) -> ForeignReader | None:
        """Plan an UPDATE, or with None a DELETE, that is done where the rows are, if it can be.

        It yields a row for each one that it has changed.
        """
        return None

    async def truncate(
        self,
        context: ExecutionContext,  # noqa: ARG002
        tables: Sequence[Table],
        *,
        cascade: bool,  # noqa: ARG002
        restart_identity: bool,  # noqa: ARG002
    ) -> None:
        """Empty tables of one server."""
        raise FeatureNotSupported(f'cannot truncate foreign table "{tables[0].name}"')

    @abstractmethod
    async def import_schema(
        self, context: ExecutionContext, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return CREATE FOREIGN TABLE statements without schemas."""


class NoWriter:
    """The writer of a table that is only read."""

    def __init__(self, table: Table) -> None:
        self._table = table

    def check(self, verb: str) -> None:
        """Refuse (0A000)."""
        words = {"Insert": "insert into", "Update": "update", "Delete": "delete from"}[verb]
        raise FeatureNotSupported(f'cannot {words} foreign table "{self._table.name}"')

    def details(self, change: ForeignChange) -> Details:  # noqa: ARG002
        """Return nothing."""
        return []

    async def write(
        self,
        context: ExecutionContext,  # noqa: ARG002
        change: ForeignChange,
        rows: Sequence[Row],  # noqa: ARG002
    ) -> list[Row | None]:
        """Refuse (0A000)."""
        self.check(change.verb)
        return []


def server_of(catalog: Catalog, table: Table) -> ForeignServer:
    """Return the server of a foreign table."""
    assert table.foreign is not None, table.name
    server = catalog.snapshot.get(table.foreign.server_id)
    assert isinstance(server, ForeignServer), table.name
    return server


def wrapper_of(catalog: Catalog, server: ForeignServer) -> Wrapper:
    """Return what a server's handler gives; 55000 without one."""
    described = catalog.snapshot.get(server.wrapper_id)
    assert isinstance(described, ForeignDataWrapper), server.name
    handler = catalog.snapshot.get(described.handler_id)
    found: Any = None
    if isinstance(handler, Routine) and handler.library and handler.source.endswith("_handler()"):
        found = load_module(handler.library).find(handler.source).code()
    if not isinstance(found, Wrapper):
        raise ObjectNotInPrerequisiteState(
            f'foreign-data wrapper "{described.name}" has no handler'
        )
    return found
