"""Which columns of which tables a bound statement reads and writes: for column-level grants.

Asked only where a role has no privilege on a whole table, so nothing of this costs anything when
statements are bound.

Source: PostgreSQL docs, "GRANT", "Privileges".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import (
    BoundStatement,
    CallExpr,
    ColumnVar,
    ConflictPlan,
    HierarchyScan,
    InsertPlan,
    MergePlan,
    ProjectPlan,
    TableScan,
    TargetTable,
    UpdatePlan,
    VirtualScan,
)
from sql.binder.tree import children, walk
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.descriptors.policies import POLICY_ROW
from sql.catalog.keys import row_identity
from sql.functions.columns.system_columns import ADDRESS, CTIDS, lends_ctids, of_member
from sql.functions.information.system_acl import SECRET_COLUMNS

if TYPE_CHECKING:
    from sql.binder.bound import LogicalPlan, OutputColumn
    from sql.catalog.descriptor import Table

ColumnPrivilege = tuple[int, str, tuple[int, ...]]
"""(relation id, aclitem letter, column positions from 0; () means: any one column)."""

_OF_MEMBERS: Final = frozenset(map(of_member, (ADDRESS, *CTIDS.values())))


class _Uses:
    """Collects the tables' columns by column id, then the uses of these ids."""

    def __init__(self) -> None:
        self.places: dict[int, tuple[int, int]] = {}
        self.used: dict[tuple[int, str], set[int]] = {}
        self.scanned: set[int] = set()
        self.keys: dict[int, Table] = {}
        """Tables with partitions or children, by the id of the column that holds their rows'
        keys."""

    def know(self, relation: int, columns: tuple[OutputColumn, ...]) -> None:
        """Note where each column id of a table comes from."""
        for position, column in enumerate(columns):
            if column.column_number:  # The hidden key has no privileges.
                self.places[column.id] = (relation, position)

    def write(self, target: TargetTable, letter: str, positions: list[int]) -> None:
        """Note columns of a table that is written."""
        self.used.setdefault((target.table.id, letter), set()).update(positions)


def column_privileges(bound: BoundStatement, role_id: int = 0) -> tuple[ColumnPrivilege, ...]:
    """Return what ``bound.privileges`` asks of tables, per column.

    DELETE has no column form: it is not in the result. SELECT ... FOR UPDATE asks for any column.
    ``role_id`` is a view's owner, or 0 for the user: what others read in FROM is left out.
    """
    uses = _Uses()
    nodes = _nodes(bound.unexpanded or bound.plan)
    inserted = dict(bound.insert_columns)
    asked = {relation for relation, _ in bound.privileges}
    asked.update(relation for _, relation, _ in bound.view_privileges)
    others = {column for column, reader in bound.readers if reader != role_id}
    for node in nodes:
        if isinstance(node, TableScan | HierarchyScan) and node.columns[0].id in others:
            uses.know(0, node.columns)
        else:
            _note_node(uses, node, inserted)
        if type(node) is ProjectPlan:
            _note_view(uses, node, asked)
    for (view, letter), positions in bound.view_columns:
        uses.used.setdefault((view, letter), set()).update(positions)
    for node in nodes:
        if type(node) is ColumnVar and node.id in uses.places:
            relation, position = uses.places[node.id]
            uses.used.setdefault((relation, "r"), set()).add(position)
        elif type(node) is CallExpr and node.function in _OF_MEMBERS:
            # A partition's or child's ctid reveals its key, which may consist of any columns.
            key = node.args[1]
            if type(key) is ColumnVar and (table := uses.keys.get(key.id)) is not None:
                shown = row_identity(table) if lends_ctids(table) else range(len(table.columns))
                uses.used.setdefault((table.id, "r"), set()).update(shown)
    result: list[ColumnPrivilege] = []
    of_views = ((relation, letters) for _, relation, letters in bound.view_privileges)
    for relation, letters in (*bound.privileges, *of_views):
        for letter in letters:
            positions = uses.used.get((relation, letter), set())
            if positions or (letter == "r" and relation in uses.scanned) or letter in "aw":
                result.append((relation, letter, tuple(sorted(positions))))
    return tuple(result)


def reads_only_public_columns(bound: BoundStatement, relation_id: int, role_id: int) -> bool:
    """Tell whether a system table has one of ``SECRET_COLUMNS``, which a role does not read."""
    nodes = list(walk(bound.plan))
    others = {column for column, reader in bound.readers if reader != role_id}
    secret = {
        column.id
        for scan in nodes
        if type(scan) is VirtualScan and scan.table.oid == relation_id
        for column in scan.columns
        if column.name == SECRET_COLUMNS.get(scan.table.name) and scan.columns[0].id not in others
    }
    return bool(secret) and not any(type(node) is ColumnVar and node.id in secret for node in nodes)


def _nodes(plan: LogicalPlan) -> list[object]:
    """Return everything in a plan but what checks and policies read of their own tables."""
    found: list[object] = []
    stack: list[object] = [plan]
    while stack:
        node = stack.pop()
        if type(node) is TargetTable:
            stack.extend(filter(None, (node.insert_policy, node.update_policy)))
            continue
        if type(node) is ColumnVar and node.qualifier == POLICY_ROW:
            continue
        found.append(node)
        if type(node) is ProjectPlan:
            # A column that a projection passes on only for a row lock needs no privilege.
            stack.append(node.input)
            stack.extend(
                expression
                for expression, column in zip(node.expressions, node.columns, strict=True)
                if type(expression) is not ColumnVar or expression.id != column.id
            )
        else:
            stack.extend(children(node))
    return found


def _note_view(uses: _Uses, node: ProjectPlan, asked: set[int]) -> None:
    """Note the columns of a view, whose query a projection gives the view's names."""
    for expression, column in zip(node.expressions, node.columns, strict=True):
        is_handed_on = type(expression) is ColumnVar and expression.id == column.id
        if is_handed_on and column.table_oid in asked and column.id not in uses.places:
            uses.places[column.id] = (column.table_oid, column.column_number - 1)
            uses.scanned.add(column.table_oid)


def arbiter_columns(table: Table, arbiters: tuple[int, ...]) -> list[int]:
    """Return the columns whose values ON CONFLICT compares."""
    found = list(table.clustering_key) if PRIMARY_INDEX_ID in arbiters else []
    for index in table.indexes:
        if index.index_id in arbiters:
            found.extend(key.position for key in index.keys if key.position >= 0)
    return found


def _note_node(uses: _Uses, node: object, inserted: dict[int, tuple[int, ...]]) -> None:
    if isinstance(node, TableScan | HierarchyScan):
        uses.know(node.table.id, node.columns[: len(node.table.columns)])
        uses.scanned.add(node.table.id)
        if isinstance(node, HierarchyScan):
            uses.keys[node.key.id] = node.table
    elif isinstance(node, InsertPlan):
        uses.know(node.target.table.id, node.target.row_columns)
        uses.write(node.target, "a", list(inserted.get(node.target.table.id, ())))
        if isinstance(node.conflict, ConflictPlan):
            uses.write(node.target, "r", arbiter_columns(node.target.table, node.conflict.arbiters))
        if isinstance(node.conflict, ConflictPlan) and node.conflict.action == "update":
            uses.know(node.target.table.id, node.conflict.existing_columns)
            uses.know(node.target.table.id, node.conflict.excluded_columns)
            uses.write(node.target, "w", [p for p, _ in node.conflict.assignments])
    elif isinstance(node, MergePlan):
        uses.know(node.target.table.id, node.target.row_columns)
    elif isinstance(node, UpdatePlan):
        uses.know(node.target.table.id, node.target.row_columns)
        uses.write(node.target, "w", [p for p, _ in node.assignments])
