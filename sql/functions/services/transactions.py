"""Numbers of transactions, what has become of them, and snapshots.

Source: PostgreSQL docs, "Transaction ID and Snapshot Information Functions".
"""

from collections.abc import Sequence

from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.types.scalars.snapshots import snapshot_parts


@implements("txid_current()", "pg_current_xact_id()", context=True)
async def _transaction_id(context: ExecutionContext) -> int:
    return await context.session.current_transaction_id()


@implements("txid_current_if_assigned()", "pg_current_xact_id_if_assigned()", context=True)
async def _assigned_transaction_id(context: ExecutionContext) -> int | None:
    return await context.session.assigned_transaction_id()


@implements("txid_status(int8)", "pg_xact_status(xid8)", context=True)
async def _status(context: ExecutionContext, number: int) -> str | None:
    return await context.session.transaction_status(number)


@implements("txid_current_snapshot()", "pg_current_snapshot()", context=True)
async def _current_snapshot(context: ExecutionContext) -> str:
    if context.store is None:
        return _by_query("pg_current_snapshot", context)
    found: str | None = context.cache.get(_current_snapshot)
    if found is None:
        found = await context.session.current_snapshot(context.store.timestamp)
        context.cache[_current_snapshot] = found
    return found


@implements("pg_export_snapshot()", context=True)
async def _export_snapshot(context: ExecutionContext) -> str:
    """Be a coroutine, because the fast path has no snapshot and calls no coroutines."""
    if context.store is None:
        return _by_query("pg_export_snapshot", context)
    return context.session.export_snapshot(context.store.timestamp)


def _by_query(name: str, context: ExecutionContext) -> str:
    """Call a function in a query, for a program's expression has no snapshot of its own."""
    values: list[str] = []
    context.session.programs.read(
        f"SELECT pg_catalog.{name}()", context, lambda _, rows: values.extend(r[0] for r in rows)
    )
    return values[0]


@implements("txid_snapshot_xmin(txid_snapshot)", "pg_snapshot_xmin(pg_snapshot)")
def _xmin(snapshot: str) -> int:
    return snapshot_parts(snapshot).xmin


@implements("txid_snapshot_xmax(txid_snapshot)", "pg_snapshot_xmax(pg_snapshot)")
def _xmax(snapshot: str) -> int:
    return snapshot_parts(snapshot).xmax


@implements("txid_snapshot_xip(txid_snapshot)", "pg_snapshot_xip(pg_snapshot)")
def _running(snapshot: str) -> Sequence[int]:
    return snapshot_parts(snapshot).running


@implements(
    "txid_visible_in_snapshot(int8,txid_snapshot)", "pg_visible_in_snapshot(xid8,pg_snapshot)"
)
def _is_visible(number: int, snapshot: str) -> bool:
    _, xmax, running = snapshot_parts(snapshot)
    return 0 <= number < xmax and number not in running
