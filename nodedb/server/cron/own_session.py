"""The session in which the cluster works on a table by itself.

``pg_stat_activity`` shows it as an autovacuum worker. Like one, it does not keep its database from
being dropped, renamed or copied.
"""

from __future__ import annotations

from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final

from nodedb.runtime.fibers import own_fiber
from nodedb.session.context.client import WithoutConnection
from sql.catalog.descriptor import SUPERUSER_ID

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.session.manager import SessionManager
    from nodedb.session.session import Session

_SETTINGS: Final = {
    "client_min_messages": "error",
    "statement_timeout": "0",
    "transaction_timeout": "0",
    "default_transaction_isolation": "read committed",
}


@asynccontextmanager
async def own_session(
    node: SessionManager, database: str, settings: dict[str, str]
) -> AsyncIterator[Session]:
    """Open a superuser's session for the present fiber, and commit its last transaction."""
    role = node.metadata.catalog.get(SUPERUSER_ID)
    runner = None if (fiber := own_fiber()) is None else fiber.runner
    assert role is not None
    assert runner is not None
    session = node.open_session(
        user=role.name, database=database, parameters=_SETTINGS | settings, peer="", tls=False
    )
    runner.charge_to(session.time_slice.scheduler.meter, session.time_slice.job)
    runner.on_pause, runner.index_caller = session.pause, session.index_caller
    runner.check_memory = session.check_memory
    session.context.attached.add(WithoutConnection(session.interrupt))
    node.sessions.own_work_ids.add(session.context.process_id)
    try:
        yield session
        await session.sync()
    finally:
        try:
            await session.close()
        finally:
            node.sessions.own_work_ids.discard(session.context.process_id)
