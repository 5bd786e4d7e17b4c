"""Which tables a statement reads at its snapshot, if its plan can tell (PROTOCOL rule 100).

A snapshot that is taken without the oracle is recent only for the tables that were named when it
was taken (``nodedb.txn.snapshots.local_snapshots``). A statement cannot begin again when it meets
another table, because rows may have been sent or a sequence may have advanced. So the answer has to
be known before the statement starts, and in doubt the statement asks the oracle.

Foreign keys and their actions do not count, because they take snapshots of their own. So does each
statement of a volatile routine, while any other routine reads at its caller's snapshot (rule 167).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.plans.execution_site import (
    ExecutionSite,
    checks_call_routines,
    made_user_types,
    site_of_function,
)
from nodedb.session.plans.key_relations import written_tables
from sql.binder.bound import (
    CallExpr,
    ConflictPlan,
    HierarchyScan,
    SequenceScan,
    TableScan,
    VirtualScan,
)
from sql.binder.tree import walk
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.routines import Routine, UserOperator

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot

NODES_MAX: Final = 20_000
"""A larger plan is not examined: that would take longer than asking the oracle."""
_READERS: Final = frozenset((TableScan, HierarchyScan, ConflictPlan))
_CURSOR_FUNCTIONS: Final = frozenset(("current_row_key", "is_current_row_key"))
_SEQUENCE_FUNCTIONS: Final = frozenset(("currval", "lastval", "nextval"))


def snapshot_tables(
    bound: BoundStatement, catalog: Catalog, relations: Iterable[object]
) -> tuple[Table, ...] | None:
    """Return the tables that a statement reads at its snapshot; None if it may read any.

    ``relations`` are the descriptors that it was planned with. An INSERT of values reads no table,
    since it checks its unique keys under locks.
    """
    if bound.runs_routines and any(_shares_snapshot(catalog.snapshot, n) for n in bound.routines):
        return None
    reads_rows = False
    for count, node in enumerate(walk(bound.plan)):
        kind = type(node)
        if count > NODES_MAX or kind is VirtualScan or kind is SequenceScan:
            return None
        if kind is CallExpr and node.function.oid not in bound.routines and _may_read(node):
            return None
        if kind is TableScan and node.table.partitioning is not None:
            return None  # ONLY scans the empty storage that is left out below.
        reads_rows = reads_rows or kind in _READERS
    tables = [each for each in relations if isinstance(each, Table)]
    if any(table.foreign is not None for table in tables) or _lends_snapshot(bound, catalog):
        return None
    # A partitioned table has no rows, and its partitions are among the relations.
    return tuple(table for table in tables if reads_rows and table.partitioning is None)


def _may_read(call: CallExpr) -> bool:
    """Tell whether a built-in function may read rows, use a cursor, or export the snapshot."""
    name = call.function.name
    if name in _CURSOR_FUNCTIONS:
        return True
    site = site_of_function(name, call.function.volatility)
    return site is not ExecutionSite.HERE and name not in _SEQUENCE_FUNCTIONS


def _lends_snapshot(bound: BoundStatement, catalog: Catalog) -> bool:
    """Tell whether triggers, rules or constraints may read at the statement's snapshot.

    The policies that apply are part of the plan, so their calls count as its own.
    """
    find = catalog.snapshot.get
    if checks_call_routines(catalog, made_user_types(bound)):
        return True
    privileges = [*bound.privileges, *[entry[1:] for entry in bound.view_privileges]]
    written = [find(number) for number, letters in privileges if set(letters) & {*"awd"}]
    written += written_tables(bound, catalog.snapshot, {*"awd"})
    return any(
        relation.rules
        or any(
            _shares_snapshot(catalog.snapshot, need.on)
            for need in relation.needs()
            if need.kind != "policy"
        )
        for relation in written
        if isinstance(relation, (Table, View))
    )


def _shares_snapshot(snapshot: CatalogSnapshot, oid: int) -> bool:
    """Tell whether an object is a routine or an operator that may read at its caller's snapshot."""
    found = snapshot.defining(oid) or snapshot.get(oid)
    if not isinstance(found, Routine):
        return isinstance(found, UserOperator)
    is_program = found.aggregate is None and found.language not in ("c", "internal")
    return not (is_program and found.volatility == "v")
