"""Rules, policies, conditions of triggers and bodies of routines follow their relations' names.

What they read is dealt with as in views (``sql.ddl.expressions.view_queries``). Here is what views
have not: relations that are written, EXCLUDED, OLD and NEW.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast.node import Node
from sql.ast.query import (
    ColumnRef,
    Delete,
    Insert,
    JoinRef,
    Merge,
    MergeWhen,
    Modification,
    Select,
    Star,
    TableRef,
    Target,
    Update,
)
from sql.ast.walk import transform, walk
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.policies import POLICY_ROW, PolicyCondition
from sql.catalog.descriptors.routines import Routine
from sql.ddl.expressions.rewrite import rename_column, rename_row, transformed
from sql.ddl.expressions.view_queries import column_renamed, columns_dropped, relation_renamed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.ast.query import Assignment, FromItem
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.expressions.view_queries import Columns


def follow_relation_rename(env: DdlCatalog, relation_id: int, old: str, new: str) -> None:
    """Have stored statements name a relation anew."""

    def visit(node: Node) -> Node:
        if not isinstance(node, Insert) or node.relation_id != relation_id:
            return node
        node = replace(node, table=replace(node.table, name=new))
        return node if node.alias else _requalified(node, old, new)

    def change(tree: Any, _owner_id: int) -> Any:
        return transform(relation_renamed(tree, relation_id, old, new), visit)

    _follow(env, relation_id, change)


def _requalified(insert: Insert, old: str, new: str) -> Insert:
    """Have RETURNING and ON CONFLICT say the new name, or keep the old one as an alias."""
    own = replace(insert, source=None, with_clause=None)
    nodes = list(walk(own))
    references = [node.parts for node in nodes if isinstance(node, ColumnRef)]
    is_named = any(parts[0] == old for parts in references) or Star((old,)) in nodes
    items = (item for node in nodes if isinstance(node, Select) for item in node.from_items)
    is_hidden = any(name in (old, new) for item in items for name in _entry_names(item))
    if is_named and (is_hidden or (old,) in references):
        return replace(insert, alias=old)

    def visit(node: Node) -> Node:
        if isinstance(node, ColumnRef) and node.parts[0] == old:
            return ColumnRef((new, *node.parts[1:]))
        return rename_row(node, old, new)

    return replace(transformed(own, visit), source=insert.source, with_clause=insert.with_clause)


def follow_column_rename(
    env: DdlCatalog, relation_id: int, columns: Columns, old: str, new: str
) -> None:
    """Have stored statements name a column anew; ``columns`` are the relation's so far."""

    def hide(node: Node) -> Node:
        # What is written cannot keep old names as aliases, as ``column_renamed`` may decide.
        if not isinstance(node, Update | Delete | Merge):
            return node
        return replace(node, table=replace(node.table, relation_id=-node.table.relation_id))

    def change(tree: Any, owner_id: int) -> Any:
        rows = frozenset(("old", "new", POLICY_ROW) if owner_id == relation_id else ())
        hidden: Any = transform(_ColumnRenaming(relation_id, old, new).node(tree, rows), hide)
        return transform(column_renamed(hidden, relation_id, columns, old, new), hide)

    _follow(env, relation_id, change)


def follow_column_drop(env: DdlCatalog, relation_id: int, columns: Columns, gone: set[str]) -> None:
    """Have stored statements forget columns that they do not use."""
    _follow(env, relation_id, lambda tree, _: columns_dropped(tree, relation_id, columns, gone))


def _follow(env: DdlCatalog, relation_id: int, change: Callable[[Any, int], Any]) -> None:
    """Change the trees that may name a relation; ``change`` also gets the id of their owner."""
    snapshot = env.overlay.snapshot
    users = (*snapshot.users(relation_id, Table), *snapshot.users(relation_id, View))
    for owner in map(snapshot.get, sorted({relation_id, *(user.id for user in users)})):
        if isinstance(owner, Table | View) and (changed := _changed(owner, change)) != owner:
            env.overlay.put(changed)
    for routine in snapshot.users(relation_id, Routine):
        if (body := routine.standard_body) is not None:
            statements = tuple(change(each, routine.id) for each in body.statements)
            if statements != body.statements:
                env.overlay.put(
                    replace(routine, standard_body=replace(body, statements=statements))
                )


def _changed(owner: Table | View, change: Callable[[Any, int], Any]) -> Table | View:
    def tree(node: Node | None) -> Any:
        return None if node is None else change(node, owner.id)

    def condition(old: PolicyCondition | None) -> PolicyCondition | None:
        return old and replace(old, expression=tree(old.expression))

    if isinstance(owner, Table) and owner.policies:
        policies = (
            replace(each, using=condition(each.using), check=condition(each.check))
            for each in owner.policies
        )
        owner = replace(owner, policies=tuple(policies))
    return replace(
        owner,
        triggers=tuple(replace(each, condition=tree(each.condition)) for each in owner.triggers),
        rules=tuple(
            replace(rule, condition=tree(rule.condition), actions=tuple(map(tree, rule.actions)))
            for rule in owner.rules
        ),
    )


class _ColumnRenaming:
    """Renames a column where it is written, and where one of some ``rows`` qualifies it."""

    def __init__(self, relation_id: int, old: str, new: str) -> None:
        self._relation_id = relation_id
        self._old = old
        self._new = new

    def node(self, node: Any, rows: frozenset[str]) -> Any:
        if isinstance(node, tuple):
            return tuple(self.node(item, rows) for item in node)
        if not isinstance(node, Node):
            return node
        if isinstance(node, ColumnRef):
            is_meant = node.parts[0] in rows and node.parts[1:] == (self._old,)
            return ColumnRef((node.parts[0], self._new)) if is_meant else node
        if isinstance(node, Target) and isinstance(node.expression, ColumnRef):
            renamed = self.node(node.expression, rows)
            return node if renamed is node.expression else Target(renamed, node.label or self._old)
        if isinstance(node, Select):
            rows = rows.difference(*map(_entry_names, node.from_items))
        elif isinstance(node, Insert) and node.relation_id == self._relation_id:
            rows |= {node.alias or node.table.name, "excluded"}
            node = self._insert(node)
        elif (
            isinstance(node, Update | Delete | Merge)
            and node.table.relation_id == self._relation_id
        ):
            rows = rows.union(_entry_names(node.table))
            if isinstance(node, Update):
                node = replace(node, assignments=self._assignments(node.assignments))
            elif isinstance(node, Merge):
                node = replace(node, clauses=tuple(map(self._when, node.clauses)))
        made = type(node)(*(self.node(getattr(node, f), rows) for f in node.__struct_fields__))
        if isinstance(node, Modification) and node.row_aliases:
            return replace(made, returning=self._returning(node, rows))
        return made

    def _returning(self, node: Modification, rows: frozenset[str]) -> Any:
        """Rename in RETURNING, where the old and the new row are those of the written relation."""
        names = {alias.name for alias in node.row_aliases}
        written = node.relation_id if isinstance(node, Insert) else node.table.relation_id
        return self.node(
            node.returning, rows | names if written == self._relation_id else rows - names
        )

    def _names(self, names: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(self._new if name == self._old else name for name in names)

    def _assignments(self, assignments: tuple[Assignment, ...]) -> tuple[Assignment, ...]:
        return tuple(replace(each, columns=self._names(each.columns)) for each in assignments)

    def _when(self, node: MergeWhen) -> MergeWhen:
        insert = node.insert and self._insert(node.insert)
        return replace(node, assignments=self._assignments(node.assignments), insert=insert)

    def _insert(self, node: Insert) -> Insert:
        conflict = node.on_conflict
        if conflict is not None:
            target = conflict.target and rename_column(conflict.target, self._old, self._new)
            assignments = self._assignments(conflict.assignments)
            conflict = replace(conflict, target=target, assignments=assignments)
        return replace(node, columns=self._names(node.columns), on_conflict=conflict)


def _entry_names(item: FromItem) -> Iterator[str]:
    """Yield the names that an item of FROM brings into scope."""
    if item.alias is not None:
        yield item.alias.name
    elif isinstance(item, TableRef):
        yield item.name.name
    elif isinstance(item, JoinRef):
        yield from _entry_names(item.left)
        yield from _entry_names(item.right)
