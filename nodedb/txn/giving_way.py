"""Cancels background work for which DDL waits, as PostgreSQL does autovacuum (PROTOCOL rule 151).

All later users of a table queue behind waiting DDL, so even a weak lock of a long task can stop an
application. A timer looks for such waits, because the work itself may be waiting, or be inside a
user's function.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, SHARE_UPDATE_EXCLUSIVE, CatalogResource
from nodedb.runtime.supervised import SupervisedTask
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.locks.table import LockRequest
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.transaction import Transaction

LOOK_SECONDS: Final = 0.25


class GaveWay(QueryCanceled):
    """57014, which a function's ``WHEN OTHERS`` does not catch. The work begins again later."""


@contextmanager
def giving_way(manager: RunningTransactions, interrupts: Interrupts) -> Iterator[None]:
    """Interrupt with ``GaveWay`` when DDL waits for a transaction that has these interrupts."""

    async def look() -> None:
        own = [each for each in manager.running() if each.interrupts is interrupts]
        for request in await _waiting(manager) if own else ():
            if not task.is_stopped and any(_is_in_way(manager, each, request) for each in own):
                message = f"it gave way to a statement of session {request.owner.deadlock_name}"
                interrupts.interrupt(interrupts.pending or GaveWay(message))
                return

    task = SupervisedTask(manager.timers, "giving way", look, period=LOOK_SECONDS)
    task.schedule()
    try:
        yield
    finally:
        task.stop()
        if isinstance(interrupts.pending, GaveWay):
            interrupts.clear()


async def _waiting(manager: RunningTransactions) -> list[LockRequest]:
    waits = manager.lock_waits
    if waits.cluster is None:
        return waits.locks.waiting()
    graph = await waits.cluster.graph()
    return [each for requests in graph.requests.values() for each in requests]


def _is_in_way(manager: RunningTransactions, own: Transaction, request: LockRequest) -> bool:
    """Work that has ACCESS EXCLUSIVE is at its last step, and may finish."""
    locks, resource = manager.lock_waits.locks, request.lock.resource
    table_id = resource
    if isinstance(resource, CatalogResource) and resource.kind == "object":
        table_id = resource.number  # GRANT and DROP DATABASE lock only the descriptor.
    return (
        isinstance(table_id, int)
        and request.mode >= SHARE_UPDATE_EXCLUSIVE
        and request.owner.deadlock_name != own.deadlock_name
        and own in locks.holders(resource, request.mode)
        and not locks.holds(own, table_id, ACCESS_EXCLUSIVE)
    )
