"""Finds the indexes that would make a statement much cheaper.

The statement's conditions and sort keys only suggest candidates. The planner judges them: it plans
the statement against a copy of the catalog in which the candidate exists. So an index that is there
already, or that the planner would not use, gains nothing and is not advised.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.structs import replace

from sql.ast.deparse_names import quote_identifier
from sql.binder import bound as b
from sql.catalog.descriptor import Index, IndexKey, Table
from sql.catalog.key_versions.key_changes import KEY_VERSION, is_readable
from sql.planner.estimates.estimate import unlabelled
from sql.planner.walk import used_columns, walk
from sql.types.compare import is_comparable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator

    from sql.catalog.snapshot import CatalogSnapshot

GAIN_MIN: Final = 2.0
"""The advised indexes together must divide the estimated cost by this much."""
_STEP_GAIN_MIN: Final = 1.2
"""Each further index, and each further column of one, must divide it by this much."""
_TABLE_ROWS_MIN: Final = 500
_INDEXES_MAX: Final = 3
_CANDIDATES_MAX: Final = 12
_EQUAL_KEYS_MAX: Final = 3
_RANGE_OPERATORS: Final = frozenset(("<", "<=", ">", ">=", "~~", "^@"))
_Keys = tuple[IndexKey, ...]


class IndexAdvice(NamedTuple):
    """A CREATE INDEX, and the statement's estimated cost without and with all its advice."""

    table: str
    command: str
    cost_before: float
    cost_after: float


class _Candidate(NamedTuple):
    table_id: int
    keys: _Keys


async def advise(
    snapshot: CatalogSnapshot,
    plan: Callable[[CatalogSnapshot], tuple[b.BoundStatement, float]],
    checkpoint: Callable[[], Awaitable[None]],
) -> list[IndexAdvice]:
    """Choose indexes, the most useful first. ``plan`` gives the statement's cost in a catalog."""
    bound, cost_before = plan(snapshot)
    candidates, cost = _candidates(bound), cost_before
    chosen: list[_Candidate] = []
    while candidates and len(chosen) < _INDEXES_MAX:
        costs = {}
        for candidate in candidates:
            await checkpoint()
            _, costs[candidate] = plan(_with_index(snapshot, candidate))
        best = min(costs, key=lambda each: costs[each] * _STEP_GAIN_MIN ** len(each.keys))
        if costs[best] * _STEP_GAIN_MIN >= cost:
            break
        chosen.append(best)
        snapshot, cost = _with_index(snapshot, best), costs[best]
        candidates = [each for each in candidates if each.table_id != best.table_id]
    if cost * GAIN_MIN > cost_before:
        return []
    return [IndexAdvice(*_written(snapshot, each), cost_before, cost) for each in chosen]


class _ScanUses:
    """How a statement uses the columns of one scan."""

    def __init__(self, table: Table) -> None:
        self.table = table
        self.equal: list[IndexKey] = []
        self.ranged: list[IndexKey] = []
        self.joined: list[IndexKey] = []
        self.orders: list[_Keys] = []

    def candidates(self) -> Iterator[_Candidate]:
        """Yield the equalities followed by an order, a range or a join key; then each alone."""
        equal = _distinct(self.equal)[:_EQUAL_KEYS_MAX]
        tails = [*self.orders, *((key,) for key in (*self.joined, *self.ranged))]
        found = [equal, *(equal + tail for tail in tails), *tails, *((key,) for key in self.equal)]
        found += [(key, *order) for key in self.joined for order in self.orders]
        for keys in map(_distinct, found):
            if keys and not self._is_being_built(keys):
                yield _Candidate(self.table.id, keys)

    def _is_being_built(self, keys: _Keys) -> bool:
        return any(
            not is_readable(self.table, index) and index.keys[0].position == keys[0].position
            for index in self.table.indexes
        )


def _distinct(keys: Iterable[IndexKey]) -> _Keys:
    by_position: dict[int, IndexKey] = {}
    for key in keys:
        by_position.setdefault(key.position, key)
    return tuple(by_position.values())


class _ColumnUses:
    """Collects the uses of all scans of a statement."""

    def __init__(self, nodes: list[Any]) -> None:
        self.scans: list[_ScanUses] = []
        self._sources: dict[int, tuple[_ScanUses, int]] = {}
        self._ctes: dict[int, b.CteDefinition] = {}
        for node in nodes:
            self._note_columns(node)
        for node in nodes:
            self._note_use(node)

    def _note_columns(self, node: Any) -> None:
        if isinstance(node, b.TableScan | b.HierarchyScan) and _takes_indexes(node):
            self.scans.append(uses := _ScanUses(node.table))
            for output, column in zip(node.columns, node.table.columns, strict=False):
                is_stored = not (column.hidden or column.dropped or column.is_virtual)
                if is_stored and is_comparable(output.type, ordered=True):
                    self._sources[output.id] = uses, column.position
        elif isinstance(node, b.ProjectPlan):
            for output, expression in zip(node.columns, node.expressions, strict=True):
                if source := self._source(expression):
                    self._sources[output.id] = source
        elif isinstance(node, b.CteDefinition):
            self._ctes[node.cte_id] = node
        elif isinstance(node, b.CteScan) and node.cte_id in self._ctes:
            pairs = zip(node.columns, self._ctes[node.cte_id].plan.columns, strict=False)
            known = self._sources
            known.update({outer.id: known[inner.id] for outer, inner in pairs if inner.id in known})

    def _source(self, expression: Any) -> tuple[_ScanUses, int] | None:
        column = unlabelled(expression)
        return self._sources.get(column.id) if isinstance(column, b.ColumnVar) else None

    def _note_use(self, node: Any) -> None:
        match node:
            case b.CallExpr(operator=operator, args=(left, right)) if operator is not None:
                self._note_comparison(left, operator.name, right)
                self._note_comparison(right, operator.name, left)
            case b.ScalarArrayExpr(use_any=True):
                self._note_comparison(node.left, node.operator.name, node.array)
            case b.NullTestExpr(negated=False):
                self._note_comparison(node.operand, "=", ())
            case b.SortPlan():
                self._note_order(node.keys)
            case b.AggregateCall(args=(argument,)) if node.aggregate.name in ("min", "max"):
                self._note_order((b.SortItem(argument),))

    def _note_comparison(self, column: Any, operator: str, other: Any) -> None:
        if source := self._source(column):
            uses, key = source[0], IndexKey(position=source[1])
            if operator == "=":
                (uses.joined if used_columns(other) else uses.equal).append(key)
            elif operator in _RANGE_OPERATORS:
                uses.ranged.append(key)

    def _note_order(self, items: Iterable[b.SortItem]) -> None:
        """Note the leading sort keys that are columns of one scan."""
        uses, keys = None, []
        for item in items:
            source = self._source(item.expression)
            if source is None or uses not in (None, source[0]):
                break
            uses, position = source
            keys.append(
                IndexKey(
                    position=position, descending=item.descending, nulls_first=item.nulls_first
                )
            )
        if uses is not None:
            uses.orders.append(tuple(keys))


def _takes_indexes(scan: b.TableScan | b.HierarchyScan) -> bool:
    statistics = scan.table.statistics
    is_small = statistics is not None and statistics.rows < _TABLE_ROWS_MIN
    return not (is_small or scan.has_foreign_rows or scan.table.temporary_session)


def _candidates(bound: b.BoundStatement) -> list[_Candidate]:
    """Return the candidates, those of the largest tables first."""
    scans = _ColumnUses(list(walk(bound.plan))[::-1]).scans  # Inputs come before their users.
    scans.sort(key=lambda uses: -uses.table.statistics.rows if uses.table.statistics else 0)
    found = dict.fromkeys(candidate for uses in scans for candidate in uses.candidates())
    return list(found)[:_CANDIDATES_MAX]


def _with_index(snapshot: CatalogSnapshot, candidate: _Candidate) -> CatalogSnapshot:
    """Return a catalog in which the table, and each of its partitions, has the index."""
    root = _table(snapshot, candidate.table_id)
    tables, changed = [root], []
    for oid, table in enumerate(tables, snapshot.next_id):
        if table.partitioning is not None:
            tables += [_table(snapshot, each) for each in table.child_ids]
        positions = {column.name: column.position for column in table.visible_columns}
        keys = [
            replace(k, position=positions[root.columns[k.position].name]) for k in candidate.keys
        ]
        index = Index(id=oid, name=f"advised {oid}", index_id=table.next_index_id, keys=tuple(keys))
        index = replace(index, key_version=KEY_VERSION)
        changed.append(replace(table, indexes=(*table.indexes, index)))
    next_id = snapshot.next_id + len(changed)
    return snapshot.with_changes(
        changed, (), schema_version=snapshot.schema_version, next_id=next_id
    )


def _table(snapshot: CatalogSnapshot, table_id: int) -> Table:
    table = snapshot.table(table_id)
    assert table is not None
    return table


def _written(snapshot: CatalogSnapshot, candidate: _Candidate) -> tuple[str, str]:
    """Return the table's qualified name and the command, which leaves the index's name open."""
    table = _table(snapshot, candidate.table_id)
    schema = snapshot.get(table.schema_id)
    assert schema is not None
    name = f"{quote_identifier(schema.name)}.{quote_identifier(table.name)}"
    keys = ", ".join(_written_key(table, key) for key in candidate.keys)
    return name, f"CREATE INDEX ON {name} ({keys})"


def _written_key(table: Table, key: IndexKey) -> str:
    text = quote_identifier(table.columns[key.position].name) + " DESC" * key.descending
    if key.nulls_first != key.descending:
        text += " NULLS FIRST" if key.nulls_first else " NULLS LAST"
    return text
