"""Which members of a hierarchy may have rows for a scan's conditions.

Partitions are ruled out by their bounds, and any member by the CHECK constraints of its own.

Source: PostgreSQL docs, "Partition Pruning", "Partitioning and Constraint Exclusion".
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec.structs import replace

from sql.ast.query import ColumnRef
from sql.ast.walk import walk
from sql.binder import bound as b
from sql.binder.collations.by_locale import relabelled
from sql.catalog.descriptor import Check, Index
from sql.catalog.key_versions.key_changes import reliable_checks
from sql.errors import SqlError
from sql.functions.partition_bounds import bounds_of
from sql.planner.access_paths.indexes import is_key
from sql.planner.analysis.restrictions import ALL_ROWS, UNKNOWN, RestrictionReader, met
from sql.planner.analysis.value_sets import ANYTHING, ValueSet, partitions_with
from sql.planner.compiler.given_values import given_value
from sql.planner.compiler.tables import bind_target
from sql.planner.walk import same_expression, substitute, used_columns
from sql.types.collated import is_collated

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.partition_bounds import Bounds, PartitionKey
    from sql.planner.analysis.restrictions import Case
    from sql.planner.plan import Planner

PRUNING, EXCLUSION = "partition_pruning", "constraint_exclusion"
"""Among the methods that a plan avoids."""


class _Level(NamedTuple):
    """A partitioned table: ``subjects`` are its keys, -1 where conditions say nothing of one.

    ``by_bytes`` are the same without their locales, if any has one: equality knows none.
    """

    bounds: Bounds
    subjects: tuple[int, ...]
    children: tuple[int, ...]
    by_bytes: tuple[int, ...] = ()

    def sets(self, case: Case) -> list[ValueSet]:
        """Return what a case leaves to each key."""
        sets = [case.get(subject, ANYTHING) for subject in self.subjects]
        for at, subject in enumerate(self.by_bytes):
            points, *_, has_null = case.get(subject, ANYTHING)
            if points is not None:
                key = self.bounds.keys[at]
                sets[at] = ValueSet({key.ordered(v): v for v in points.values()}, has_null=has_null)
        return sets


class Pruner:
    """``members`` are in the order of their bounds; ``pick`` gives places among them.

    It takes the values of ``expressions``, of which ``constants`` are those that are known now.
    """

    def __init__(
        self,
        planner: Planner,
        scan: b.HierarchyScan,
        conditions: list[Any],
        *,
        uses_checks: bool = True,
    ) -> None:
        self._root_id = scan.hierarchy.root.id
        self.keys: list[Any] = []
        self._levels: dict[int, _Level] = {}
        self._checks: dict[int, list[Case]] = {}
        self.members: list[Table] = []
        if scan.table.partitioning is None:
            self.members += scan.hierarchy.members
        else:
            self._add_level(planner, scan, scan.table)
        self._places = {member.id: place for place, member in enumerate(self.members)}
        used = used_columns(tuple(conditions))
        uses_checks = uses_checks and not planner.avoids(EXCLUSION)
        checked = self._find_checked(scan, used) if uses_checks else {}
        keys, origins = self.keys, planner.origins

        def subject_of(expression: Any) -> int | None:
            return next((n for n, key in enumerate(keys) if is_key(expression, key, origins)), None)

        own = {column.id for column in scan.columns}
        reader = RestrictionReader(own, subject_of)
        self._restriction = reader.all_of(conditions)
        self.expressions = reader.expressions
        self.constants = list(map(_constant, self.expressions))
        for member in checked.values() if self._restriction else ():
            reader = RestrictionReader(own, subject_of, passes_null=True)
            restriction = reader.all_of(_own_checks(planner.catalog, scan, member))
            if restriction is not None:
                self._checks[member.id] = restriction(list(map(_constant, reader.expressions)))

    def _add_level(self, planner: Planner, scan: b.HierarchyScan, table: Table) -> None:
        bounds, tables = bounds_of(planner.catalog, table), scan.hierarchy.tables
        children = tuple(each for each in bounds.ids if each in tables)
        level = _Level(bounds, (-1,) * len(bounds.keys), children)
        if not planner.avoids(PRUNING) and can_look_up(bounds):
            keys = key_expressions(planner.catalog, scan, table)
            plain = tuple(map(self._subject, keys))
            subjects = tuple(map(self._as_bounds_compare, bounds.keys, keys))
            level = _Level(bounds, subjects, children, () if plain == subjects else plain)
        self._levels[table.id] = level
        for child in map(tables.__getitem__, children):
            if child.partitioning is None:
                self.members.append(child)
            else:
                self._add_level(planner, scan, child)

    def _as_bounds_compare(self, key: PartitionKey, expression: Any) -> int:
        if is_collated(key.ordered_type):
            expression = relabelled(expression, key.ordered_type)
        return self._subject(expression)

    def _subject(self, expression: Any) -> int:
        for number, key in enumerate(self.keys):
            if same_expression(key, expression):
                return number
        self.keys.append(expression)
        return len(self.keys) - 1

    def _find_checked(self, scan: b.HierarchyScan, used: set[int]) -> dict[int, Table]:
        """Return the members whose checks name a column that is asked for; those are subjects."""
        columns = {c.name: c for c in scan.columns[: len(scan.table.columns)] if c.id in used}
        found = {}
        for member in self.members if columns else ():
            for check in _reliable_checks(member):
                for node in walk(check.expression):
                    if isinstance(node, ColumnRef) and (column := columns.get(node.parts[-1])):
                        self._subject(b.ColumnVar(column.id, column.type, column.typmod))
                        found[member.id] = member
        return found

    def pick(self, values: Sequence[Any]) -> list[int]:
        """Return the members that may have rows, in order."""
        cases = ALL_ROWS if self._restriction is None else self._restriction(values)
        if not all(cases):
            return list(range(len(self.members)))
        ids: list[int] = []
        if self._levels:
            self._descend(self._root_id, cases, ids)
        elif cases:
            ids += self._places
        if checks := self._checks:
            ids = [each for each in ids if each not in checks or met(cases, checks[each])]
        return sorted(map(self._places.__getitem__, ids))

    def _descend(self, table_id: int, cases: list[Case], found: list[int]) -> None:
        level = self._levels[table_id]
        reached: dict[int, list[Case]] = {}
        for case in cases:
            sets = level.sets(case)
            says_nothing = all(each is ANYTHING for each in sets)
            for child_id in level.children if says_nothing else partitions_with(level.bounds, sets):
                reached.setdefault(child_id, []).append(case)
        for child_id, own in reached.items():
            if child_id in self._places:
                found.append(child_id)
            elif child_id in self._levels:
                self._descend(child_id, own, found)

    def is_ordered_by(self, column_id: int, *, is_null_last: bool) -> bool:
        """Tell whether each member's values of a column are above those of the one before."""
        return bool(self._levels) and self._is_ordered(self._root_id, column_id, is_null_last)

    def _is_ordered(self, table_id: int, column_id: int, is_null_last: bool) -> bool:  # noqa: FBT001
        bounds, subjects, children, _ = self._levels[table_id]
        key = self.keys[subjects[0]] if len(subjects) == 1 and subjects[0] >= 0 else None
        if type(key) is not b.ColumnVar or key.id != column_id:
            return False
        if bounds.default_id or bounds.strategy == "hash":
            return False
        if bounds.strategy == "list":
            listed = list(bounds.by_value.values())
            if bounds.null_id and (not is_null_last or bounds.null_id in listed):
                return False
            if listed != sorted(listed, key=bounds.ids.index):
                return False
        below = (each for each in children if each in self._levels)
        return all(self._is_ordered(each, column_id, is_null_last) for each in below)


def can_look_up(bounds: Bounds) -> bool:
    """Tell whether partitions are found by values without a running statement, and rightly."""
    return not bounds.may_be_misplaced and not any(key.class_id for key in bounds.keys)


def compares_plainly(key: PartitionKey) -> bool:
    """Tell whether a key's bounds are in the order that the operators of its type have."""
    return not key.class_id and not is_collated(key.ordered_type)


def key_expressions(catalog: Catalog, scan: b.HierarchyScan, table: Table) -> list[Any]:
    """Return the keys of one of a hierarchy's partitioned tables over the scan's columns."""
    assert table.partitioning is not None, table.name
    keys = table.partitioning.keys
    if all(key.position >= 0 for key in keys):
        return [_variable(scan, table.columns[key.position].name) for key in keys]
    index = Index(id=0, name="", index_id=0, keys=keys)
    target = bind_target(replace(table, indexes=(index,), checks=()), catalog)
    bound = _over_scan(scan, target, target.index_expressions[0])
    return [
        each.operand if type(each) is b.CastExpr and is_collated(each.type) else each
        for each in bound
    ]


def _reliable_checks(member: Table) -> tuple[Check, ...]:
    """Return a table's own checks that all its rows are known to pass."""
    if not any(check.is_local for check in member.checks):
        return ()
    return tuple(check for check in reliable_checks(member) if check.is_local)


def _own_checks(catalog: Catalog, scan: b.HierarchyScan, member: Table) -> tuple[Any, ...]:
    checks = _reliable_checks(member)
    target = bind_target(replace(member, indexes=(), checks=checks), catalog)
    return _over_scan(
        scan, target, tuple(check.expression for check in target.checks if check.name)
    )


def _over_scan(
    scan: b.HierarchyScan, target: b.TargetTable, expressions: tuple[Any, ...]
) -> tuple[Any, ...]:
    """Put the scan's columns for a target's; those that it lacks get an id that nothing has."""
    shared = scan.table.column_by_name
    mapping = {
        row.id: _variable(scan, c.name)
        if c.name in shared and not c.hidden and not c.dropped
        else b.ColumnVar(-1, c.type)
        for row, c in zip(target.row_columns, target.table.columns, strict=True)
    }
    result: tuple[Any, ...] = substitute(expressions, mapping)
    return result


def _variable(scan: b.HierarchyScan, name: str) -> b.ColumnVar:
    column = scan.columns[scan.table.column_by_name[name].position]
    return b.ColumnVar(column.id, column.type, column.typmod)


def _constant(expression: Any) -> Any:
    compute = given_value(expression, has_parameters=False)
    if compute is not None:
        with suppress(SqlError):  # It is for the execution to fail, if it comes to that.
            return compute(())
    return UNKNOWN
