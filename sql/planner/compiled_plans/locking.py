"""The emitter of SELECT FOR UPDATE and its kin.

Other emitters may compute rows that a limit above does not want, and nobody notices. A lock would
be noticed. So a locking clause is compiled only at the top of a plan, where it is known how many of
its rows are wanted. A row that is locked or has changed makes the plan give up, whatever NOWAIT or
SKIP LOCKED say.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.keys import never_null_position
from sql.executor.scan import StageNode
from sql.executor.sort import LimitNode, LockRowsNode
from sql.planner.compiled_plans.writer import Flow, NotCompilable

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.executor.node import PlanNode
    from sql.executor.sort import LockTarget
    from sql.executor.store import ImmediateStore
    from sql.planner.compiled_plans.writer import Emitter, PlanWriter
    from sql.types.base import Row


def locks_at_top(root: PlanNode) -> bool:
    """Tell whether a plan locks rows below nothing but projections and the limit that bounds it."""
    node, limits = root, 0
    while type(node) is LimitNode or (type(node) is StageNode and not node.filters):
        limits += type(node) is LimitNode
        node = node.children[0]
    return type(node) is LockRowsNode and limits == (node.bound is not None)


def _lock(store: ImmediateStore, target: LockTarget, rows: list[Row]) -> None:
    table, key = target.table, never_null_position(target.table)
    parts = [tuple([row[at] for at in target.positions]) for row in rows]
    # The NULL side of an outer join has nothing to lock.
    present = [part for part in parts if part[key] is not None]
    if present:
        store.lock_now(table, present, target.strength)


def _lock_rows(writer: PlanWriter, node: LockRowsNode) -> Iterator[Flow]:
    if writer.has_locks or any(target.members is not None for target in node.targets):
        raise NotCompilable
    writer.has_locks = True
    wanted = writer.local("None" if node.bound is None else writer.bound(node.bound))
    rows = writer.local(f"{writer.rows(node.children[0], wanted)}[:{wanted}]")
    for target in node.targets:
        writer.line(writer.apply(_lock, "store", writer.constant(target), rows))
    yield Flow(rows)


LOCK_EMITTERS: Final[dict[type, Emitter]] = {LockRowsNode: _lock_rows}
