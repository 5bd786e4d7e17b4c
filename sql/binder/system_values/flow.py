"""One pass over a plan, from the leaves up, that carries marks from values to columns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.system_values.marks import Findings, merged
from sql.binder.system_values.refusals import refused
from sql.binder.tree import PLAN_CLASSES, transform_children, walk

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from sql.binder.state import BindState
    from sql.binder.system_values.marks import CtidSource, Mark
    from sql.functions.columns.system_columns import Moment

_CHANGES: Final = (b.UpdatePlan, b.DeletePlan, b.MergePlan)


def is_correlated(plan: b.LogicalPlan) -> bool:
    """Tell whether a query names a column of an outer one."""
    nodes = list(walk(plan))
    own = {column.id for node in nodes if type(node) in PLAN_CLASSES for column in node.columns}
    return any(type(node) is b.ColumnVar and node.id not in own for node in nodes)


class PlanFacts:
    """What a plan reads and locks, and under which names it shows the columns of its tables."""

    def __init__(self, plan: object) -> None:
        self.scans: dict[int, b.Scan] = {}
        """By the ids of their columns."""
        self.locked: dict[b.Scan, Moment] = {}
        """The scans whose rows are checked again after a wait, and whose lock that is."""
        self.lockers: dict[b.Scan, int] = {}
        """For each of those, the ``id`` of the node that locks it."""
        self.definitions: dict[int, b.CteDefinition] = {}
        self.hidden: set[int] = set()
        """The ``id`` of each node within a view that is a security barrier."""
        self._copies: dict[int, list[b.OutputColumn]] = {}
        for node in walk(plan):
            if isinstance(node, b.TableScan | b.HierarchyScan):
                self.scans.update((column.id, node) for column in node.columns)
            elif isinstance(node, _CHANGES):
                self.locked[node.scan] = "changed"
                self.lockers[node.scan] = id(node)
            elif type(node) is b.LockPlan:
                self.locked.update((lock.scan, "locked") for lock in node.locks)
                self.lockers.update((lock.scan, id(node)) for lock in node.locks)
            elif type(node) is b.CteDefinition:
                self.definitions[node.cte_id] = node
            elif type(node) is b.ProjectPlan:
                if node.is_barrier:
                    self.hidden.update(map(id, walk(node.input)))
                self._note_copies(zip(node.columns, node.expressions, strict=True))
            elif type(node) is b.AggregatePlan:
                self._note_copies(node.groups)

    def _note_copies(self, pairs: Iterable[tuple[b.OutputColumn, b.BoundExpr]]) -> None:
        for column, value in pairs:
            if type(value) is b.ColumnVar:
                self._copies.setdefault(value.id, []).append(column)

    def places_of(self, column_id: int) -> set[tuple[int, int]]:
        """Return the (relation id, position) of the columns of views that pass a column on."""
        ids, places = [column_id], set()
        for each in ids:
            for copy in self._copies.get(each, ()):
                places.add((copy.table_oid, copy.column_number - 1))
                if copy.id not in ids:
                    ids.append(copy.id)
        return places


class ValueFlow:
    """The state of one pass. ``rules`` rebuild the nodes of their classes, and set their marks.

    A node without a rule may not be given a marked value.
    """

    def __init__(
        self,
        state: BindState,
        facts: PlanFacts,
        known: Findings,
        rules: Mapping[type, Callable[[ValueFlow, Any], Any]],
    ) -> None:
        self.state = state
        self.facts = facts
        self.known = known
        """What the pass before has found."""
        self.found = Findings(dict(known.columns))
        self.paged: set[CtidSource] = set()
        """The ctids of which a sort further down has made a page of a sweep."""
        self.batched: set[CtidSource] = set()
        """Likewise for the batch of a purge or a claim."""
        self.negations = 0
        """How many NOTs enclose the node that is visited."""
        self.tiled: set[CtidSource] = set()
        """The ctids that ``ntile`` has divided."""
        self.page_ends: set[int] = set()
        """The ``id`` of each ``min`` and ``max`` that ends a page or a tile."""
        self.rank_columns: dict[int, b.OutputColumn] = {}
        """The columns with the ranks of a sort's ctids, by the ids of the ctids' columns."""
        self.operands: list[Mark | None] = []
        """The marks of the operands of the enclosing CASEs."""
        self.hashed: set[int] = set()
        """The ``id`` of each test that is one of a sub-query's ``equalities``."""
        self.fallible: set[int] = set()
        """The ``id`` of each new comparison that fails for rows whose order is not known."""
        self._rules = rules
        self._addresses: dict[int, tuple[object, b.BoundExpr]] = {}
        self._done: dict[int, Any] = {}
        self._marks: dict[int, tuple[object, Mark]] = {}
        self._bare: dict[int, tuple[object, b.BoundExpr]] = {}

    def visit(self, node: Any) -> Any:
        """Return a node as it will run. A node that stands in several places stays one."""
        if (done := self._done.get(id(node))) is None:
            done = self._done[id(node)] = self._rules.get(type(node), _unlisted)(self, node)
        return done

    def below(self, node: Any) -> Any:
        """Return a node with its children visited."""
        return transform_children(node, self.visit)

    def mark(self, value: object) -> Mark | None:
        """Return the mark of a visited expression."""
        if type(value) is b.ColumnVar:
            return self.found.columns.get(value.id)
        found = self._marks.get(id(value))
        return None if found is None else found[1]

    def any_mark(self, values: Iterable[object]) -> Mark | None:
        """Return the mark of what may be any of these expressions."""
        return merged(map(self.mark, values))

    def marked(self, value: Any, mark: Mark | None) -> Any:
        """Give an expression a mark, and return the expression."""
        if mark is not None:
            self._marks[id(value)] = value, mark
            if mark.is_packed:  # The same value may contain a guess, and be compared.
                self.found.probed |= mark.sources
        return value

    def note_column(self, column: b.OutputColumn, mark: Mark | None) -> None:
        """Note that a column may have a value with this mark."""
        if mark is not None:
            both = merged((self.found.columns.get(column.id), mark.indirect()))
            assert both is not None
            self.found.columns[column.id] = both

    def hand_out(self, mark: Mark | None) -> None:
        """Note that a value leaves the statement."""
        if mark is not None:
            self.found.shown |= mark.sources
            self.found.shown_makers |= mark.makers

    def wrapping(self, wrapped: b.BoundExpr, bare: b.BoundExpr) -> b.BoundExpr:
        """Note that a use which is known to be right may take ``bare`` in place of ``wrapped``."""
        self._bare[id(wrapped)] = wrapped, bare
        return wrapped

    def bare(self, value: b.BoundExpr) -> b.BoundExpr:
        """Undo ``wrapping``."""
        return self._bare.get(id(value), (value, value))[1]

    def note_address(self, ctid: b.BoundExpr, address: b.BoundExpr) -> None:
        """Note what stands for a ``ctid`` where its version does not matter."""
        self._addresses[id(ctid)] = ctid, address

    def address(self, value: b.BoundExpr) -> b.BoundExpr:
        """Return the address of a ``ctid`` that is read from its row, and any other value bare."""
        value = self.bare(value)
        return self._addresses.get(id(value), (value, value))[1]

    def refusing(self, value: Any, use: str) -> Any:
        """Return a value that fails if it is marked."""
        mark = self.mark(value)
        return value if mark is None else refused(value, mark.kind, use)

    def refusing_all(self, node: Any, use: str) -> Any:
        """Return a node, with visited children, that fails if one of those is marked."""
        return transform_children(node, lambda child: self.refusing(child, use))


def _unlisted(flow: ValueFlow, node: Any) -> Any:
    return flow.refusing_all(flow.below(node), "this use of")
