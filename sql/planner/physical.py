"""A statement ready to run.

``PhysicalPlan``, its ``Execution``, and the point plans of the hot path.

A ``PhysicalPlan`` is immutable and serves any number of executions at once. ``PointPlan`` is
what single-row statements by their whole clustering key need: generated functions, no
operators.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol

from sql.executor.cte import WithNode
from sql.executor.explaining.explain import tree_lines
from sql.executor.explaining.options import ExplainOptions
from sql.executor.kept_rows import LEFT_OPEN, KeptRows
from sql.executor.node import BATCH_ROWS, SLOTS, PlanNode, RunningNode
from sql.executor.pace import Pace, paced
from sql.executor.writes.instead import RuleNode
from sql.executor.writes.modify import AFFECTED, ModifyNode

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder.bound import OutputColumn
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.executor.store import TableAccess
    from sql.functions.context import ExecutionContext, MemoryBudget
    from sql.planner.compiled_plans.plan import WholePlan
    from sql.planner.estimates.estimate import Guess, GuessKey
    from sql.types.base import Datum, Row

PointKind = Literal["get", "insert", "update", "delete"]


class PointModification(NamedTuple):
    """An UPDATE that needs no look at its row (``sql.planner.point.modification``).

    ``changes``: each column's position, and 0 if it is set, else the bits of the integer that is
    added to. ``make_operands(context)`` has what is set or added at those positions; it is None
    where a NULL is out of the ordinary.
    """

    changes: tuple[tuple[int, int], ...]
    make_operands: Callable[[ExecutionContext], Row | None]


class PointPlan:
    """A statement on one row, found by its clustering key.

    All functions are generated and synchronous.

    ``make_key(context)`` is None when a key value is NULL or out of the column's range: no row.
    ``condition(row, context)`` (None: always true) is what the WHERE asks beyond the key.
    ``project(row, context)`` makes the output row, for RETURNING too: of the new row for insert
    and update, of the old one for delete; None without output. ``make_row(old, context)`` makes
    the verified new row (NOT NULL 23502 and CHECK 23514 raised inside). ``changes_key``: the
    clustering key itself may change. ``key_columns`` are the assigned columns of unique keys, and
    ``make_keys(old, context)`` their new values where these can be told before the row is locked.
    ``changed_positions``: columns that an update assigns. ``make_modification()`` compiles it as an
    edit. ``needs_foreign_keys``: the statement touches foreign keys; the whole plan does them.
    ``read_positions``: the columns that a get looks at; None for all.
    """

    __slots__ = (
        "access",
        "changed_positions",
        "changes_key",
        "condition",
        "key_columns",
        "kind",
        "make_key",
        "make_keys",
        "make_modification",
        "make_row",
        "needs_foreign_keys",
        "project",
        "read_positions",
        "table",
    )

    def __init__(
        self,
        kind: PointKind,
        access: TableAccess,
        *,
        make_key: Callable[[ExecutionContext], Row | None] | None = None,
        condition: Callable[[Row, ExecutionContext], bool] | None = None,
        project: Callable[[Row, ExecutionContext], Row] | None = None,
        make_row: Callable[[Row | None, ExecutionContext], Row] | None = None,
        needs_foreign_keys: bool = False,
        changes_key: bool = False,
        key_columns: tuple[int, ...] = (),
        make_keys: Callable[[Row, ExecutionContext], Row] | None = None,
        changed_positions: frozenset[int] = frozenset(),
        make_modification: Callable[[], PointModification | None] | None = None,
        read_positions: frozenset[int] | None = None,
    ) -> None:
        self.kind = kind
        self.access = access
        self.table: Table = access.table
        self.make_key = make_key
        self.condition = condition
        self.project = project
        self.make_row = make_row
        self.needs_foreign_keys = needs_foreign_keys
        self.changes_key = changes_key
        self.key_columns = key_columns
        self.make_keys = make_keys
        self.changed_positions = changed_positions
        self.make_modification = make_modification
        self.read_positions = read_positions


class PointRoute:
    """A statement on one row of a partitioned table: a point plan for each partition.

    ``find(parameters)`` gives the partition's id, 0 if there is none, and may raise. The caller
    that runs the plan locks the table that the statement names as well as the partition.
    ``sample`` is the plan of some partition.
    """

    __slots__ = ("_make", "_plans", "find", "sample", "table_id")

    def __init__(
        self,
        table_id: int,
        find: Callable[[Sequence[Datum]], int],
        make: Callable[[int, Catalog], PointPlan | None],
        sample: PointPlan,
    ) -> None:
        self.table_id = table_id
        self.find = find
        self.sample = sample
        self._make = make
        self._plans: dict[int, PointPlan | None] = {0: None, sample.table.id: sample}

    def plan_of(self, partition_id: int, catalog: Catalog) -> PointPlan | None:
        """Return a partition's plan; None: the statement takes operators there."""
        if partition_id not in self._plans:
            self._plans[partition_id] = self._make(partition_id, catalog)
        return self._plans[partition_id]


class QueryReach(Protocol):
    """The relations that a query has to lock (``sql.planner.partitions.reach``)."""

    always: tuple[int, ...]

    def relations(self, parameters: Sequence[Datum]) -> tuple[int, ...]:
        """Return them for an execution."""


class PhysicalPlan:
    """A planned statement. ``names`` are EXPLAIN's names of column ids.

    ``guesses`` are what other values might have had planned otherwise, ``avoided`` the methods that
    it takes only where nothing else will do.

    ``point`` runs a single-row statement without operators.
    ``columnar`` is the plan to take instead where there is an engine for columns. ``route`` stands
    for ``point`` where the table is partitioned. ``whole`` is its compiled form.
    """

    __slots__ = (
        "avoided",
        "columnar",
        "columns",
        "guesses",
        "kind",
        "names",
        "outline",
        "point",
        "reach",
        "root",
        "route",
        "whole",
    )

    def __init__(
        self,
        kind: str,
        columns: tuple[OutputColumn, ...],
        root: PlanNode,
        point: PointPlan | None,
        names: dict[int, Any],
    ) -> None:
        self.kind = kind
        self.guesses: dict[GuessKey, Guess] = {}
        self.avoided: frozenset[str] = frozenset()
        self.columns = columns
        self.root = root
        self.columnar: PhysicalPlan | None = None
        self.point = point
        self.reach: QueryReach | None = None
        self.route: PointRoute | None = None
        self.whole: WholePlan | None = None
        self.outline: tuple[int, bool] | None = None
        """``sql.executor.explaining.explain.outline_of``, once the statistics have needed it."""
        self.names = names

    def open(self, context: ExecutionContext, pace: Pace | None = None) -> Execution:
        """Start an execution; with a pace, one that computes rows as they are wanted."""
        return Execution(self, context, self.root if pace is None else paced(self.root, pace))

    def explain(
        self, context: ExecutionContext | None = None, *, costs: bool = True, verbose: bool = False
    ) -> list[str]:
        """Return EXPLAIN's lines; see ``sql.executor.explaining.explain`` for all options."""
        return tree_lines(self, ExplainOptions(costs=costs, verbose=verbose), context)


class Execution:
    """A plan being run. Batches have at most 1,024 rows."""

    __slots__ = ("_context", "_left_open", "_modify", "_operator", "_rest")

    def __init__(self, plan: PhysicalPlan, context: ExecutionContext, root: PlanNode) -> None:
        context.cache.setdefault(SLOTS, {})
        self._context = context
        self._left_open: list[KeptRows] = []
        context.cache.setdefault(LEFT_OPEN, self._left_open)
        self._modify = _modifying_node(plan.root)
        self._operator: RunningNode = root.open(context)
        self._rest: list[Row] = []

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        batch = self._rest or await self._operator.next_batch()
        if len(batch) <= BATCH_ROWS:
            self._rest = []
            return batch
        self._rest = batch[BATCH_ROWS:]
        return batch[:BATCH_ROWS]

    @property
    def context(self) -> ExecutionContext:
        """What it runs in."""
        return self._context

    @property
    def affected_rows(self) -> int:
        """Rows that the outermost INSERT, UPDATE or DELETE wrote; 0 before it ran."""
        if self._modify is None:
            return 0
        count: int = self._context.cache.get((AFFECTED, self._modify), 0)
        return count

    @property
    def memory(self) -> MemoryBudget:
        """The statement's budget, for the caller that keeps its rows."""
        return self._context.memory

    def close(self) -> None:
        """Release everything; idempotent."""
        self._operator.close()
        while self._left_open:
            self._left_open.pop().close()
        if self._context.cache.get(LEFT_OPEN) is self._left_open:
            del self._context.cache[LEFT_OPEN]


class DoneExecution(Execution):
    """An execution that a compiled plan has completed. It only hands out the rows."""

    __slots__ = ()

    def __init__(self, rows: list[Row], context: ExecutionContext) -> None:
        self._context = context
        self._modify = None
        self._rest = rows

    @property
    def affected_rows(self) -> int:
        """Rows that the statement wrote."""
        count: int = self._context.cache.get(AFFECTED, 0)
        return count

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        batch, self._rest = self._rest[:BATCH_ROWS], self._rest[BATCH_ROWS:]
        return batch

    def close(self) -> None:
        """Do nothing, because no operator is open."""


def _modifying_node(node: PlanNode) -> PlanNode | None:
    while True:
        if isinstance(node, ModifyNode):
            return node
        if isinstance(node, RuleNode):
            return node.counted and (_modifying_node(node.counted) or node)
        if isinstance(node, WithNode) or (node.name == "Result" and len(node.children) == 1):
            node = node.children[0]
        else:
            return None
