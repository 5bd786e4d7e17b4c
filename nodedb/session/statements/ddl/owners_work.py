"""Evaluating tables' expressions for an administrator who brings in a whole database.

A restore and the copy of a template do that from another database, where their own search path
means nothing. An import does it by ordinary statements, under ``nodedb.run_as_owner``.
"""

from __future__ import annotations

from contextlib import contextmanager, nullcontext, suppress
from typing import TYPE_CHECKING, Final

from nodedb.session.context.roles import as_owner_of
from nodedb.session.variables.function_inputs import stored_inputs
from sql.catalog.descriptor import Database
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator
    from contextlib import AbstractContextManager

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

_DEFAULT_PATH: Final = '"$user", public'
_OF_THE_CLUSTER: Final = ("08", "40", "53100", "55P03", "57", "58")
"""Errors that say nothing about an expression: the same command may succeed later."""


def is_owner_asked_for(session: SessionContext, table: Table) -> bool:
    """Tell whether ``nodedb.run_as_owner`` is on, and the role has the owner's rights."""
    return session.settings.get("nodedb.run_as_owner") == "on" and session.catalog().owns(table)


def as_owner_if_asked(session: SessionContext, table: Table) -> AbstractContextManager[None]:
    """Return the context for expressions that PostgreSQL runs as the statement's role."""
    return as_owner_of(session, table) if is_owner_asked_for(session, table) else nullcontext()


def _is_lasting(error: SqlError) -> bool:
    """Tell whether an error would come again. A function may raise any code, and that counts."""
    return error.routine == "exec_stmt_raise" or not error.sqlstate.startswith(_OF_THE_CLUSTER)


async def run_as_owner(
    session: SessionContext,
    table: Table,
    work: Callable[[], Awaitable[object]],
    original: Table | None = None,
) -> SqlError | None:
    """Do what evaluates a table's expressions; returns the error if it fails and was taken back.

    Functions find their helpers along the search path with which the owner would log in to the
    table's database, or else along that of the database. For a copy, that is the database of
    its ``original``. They also get the time zone and the other ``stored_inputs`` of that login.
    """
    first, snapshot = None, session.catalog().all_databases
    inputs = stored_inputs(snapshot, original or table)
    for path in _search_paths(snapshot, original or table):
        position = session.block.begin_subtransaction()
        try:
            with _setting(session, inputs | {"search_path": path}), as_owner_of(session, table):
                await work()
        except SqlError as error:
            session.block.end_subtransaction(position, keep=False)
            if not _is_lasting(error):
                raise
            first = first or error
        except BaseException:
            session.block.end_subtransaction(position, keep=True)  # The caller undoes more.
            raise
        else:
            session.block.end_subtransaction(position, keep=True)
            return None
    return first


def _search_paths(snapshot: CatalogSnapshot, table: Table) -> Iterable[str]:
    database, owner = snapshot.get(snapshot.database_of(table)), snapshot.role_by_id(table.owner)
    assert isinstance(database, Database), table.name
    paths = [dict(database.settings).get("search_path", _DEFAULT_PATH)]
    settings = () if owner is None else owner.settings
    for place in (0, database.id):
        paths += (value for at, name, value in settings if (at, name) == (place, "search_path"))
    return dict.fromkeys((paths[-1], paths[0]))


@contextmanager
def _setting(session: SessionContext, variables: dict[str, str]) -> Iterator[None]:
    mark = session.settings.mark()
    for name, value in variables.items():
        with suppress(SqlError):  # A login also skips a value that is no longer valid.
            session.settings.set(name, value, local=True, internal=True)
    try:
        yield
    finally:
        session.settings.rollback_to(mark)
