"""Shows a suspended set-returning function what its calling statement writes between its rows.

In PostgreSQL all rows of a statement have one command number, which is below that of a volatile
function's snapshot. So each scan that the function begins later sees them, but not the writes of
triggers and other functions. Here numbers grow amid a statement, so the function's view moves on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import storage_prefix
from nodedb.session.execution.admission import WRITTEN_AMID_CALLS
from nodedb.txn.buffer.command_bounds import BoundWithGaps
from nodedb.txn.buffer.large_buffer import COMMAND
from nodedb.txn.buffer.write_buffer import COMMAND_STEP
from sql.binder import bound as b
from sql.executor.remembered import forget
from sql.planner.walk import walk

if TYPE_CHECKING:
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.programs.call_stack import Activation
    from sql.functions.context import ExecutionContext


def may_see_caller(activation: Activation, plan: PreparedPlan) -> bool:
    """Tell whether a query may begin a scan, after its first row, of what its caller writes."""
    written = activation.caller.cache.get(WRITTEN_AMID_CALLS)
    if not (written and activation.is_volatile) or set(written).isdisjoint(plan.lock_relations):
        return False
    return any(
        isinstance(node, b.SubqueryExpr | b.SetOperationPlan)
        or (isinstance(node, b.JoinPlan) and node.lateral)
        for node in walk(plan.bound.plan)
    )


class CallerWrites:
    """Moves the view of one suspended query."""

    def __init__(self, context: ExecutionContext) -> None:
        self._context = context
        tables = filter(None, map(context.catalog.snapshot.table, context.relations))
        self._prefixes = tuple(storage_prefix(table.storage_id) for table in tables)
        self._undo_count = len(context.store.buffer.undo)
        self._first = self._end = context.store.before_command
        self._shown: set[int] = set()
        self._entangled: set[int] = set()
        """Where the caller has replaced a hidden write, a row and its entries would disagree."""

    def show(self) -> None:
        """Take in the caller's new writes, and pass over those of others."""
        context = self._context
        buffer = context.store.buffer
        keys, self._undo_count = buffer.written_since(self._undo_count), len(buffer.undo)
        depth, count = buffer.command % COMMAND_STEP, len(self._shown)
        for key in {each for each in keys if each.startswith(self._prefixes)}:
            writes = buffer.writes_of(key)
            write = next(writes, None)
            while write is not None and (command := write[COMMAND]) >= self._end:
                write = next(writes, None)
                if command % COMMAND_STEP == depth:
                    self._shown.add(command)
                    replaced = command if write is None else write[COMMAND]
                    if replaced >= self._first and replaced % COMMAND_STEP != depth:
                        self._entangled |= {command, replaced}
        self._end = buffer.command + 1
        if len(self._shown) > count:
            bound = BoundWithGaps(self._first, self._end, self._shown, self._entangled)
            context.store = context.store.before(bound)
            forget(context)
