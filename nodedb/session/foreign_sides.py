"""The session's sides of foreign-data wrappers, imported and created on first use."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.foreign_work import ForeignSide


def foreign_side(session: SessionContext, name: str) -> ForeignSide:
    """Return that of the wrapper in an extension; 0A000 in a transaction that reads the past."""
    if session.is_stale_read:
        raise FeatureNotSupported("foreign tables cannot be read as of an earlier time")
    side = session.foreign_sides.get(name)
    if side is None:
        side = session.foreign_sides[name] = _made(session, name)
    return side


def _made(session: SessionContext, name: str) -> ForeignSide:
    if name == "file_fdw":
        from nodedb.session.foreign.files.foreign_files import ForeignFiles  # noqa: PLC0415  seldom used

        return ForeignFiles(session)
    assert name == "postgres_fdw", name
    from nodedb.session.foreign.servers import RemoteServers  # noqa: PLC0415  its driver loads slowly

    return RemoteServers(session)
