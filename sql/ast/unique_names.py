"""Queries whose FROM entries have names of their own, as PostgreSQL's printer gives them.

A name that an enclosing query uses gets a number: ``t_1``, ``t_2``... Source: PostgreSQL docs,
"System Catalog Information Functions" (``pg_get_viewdef``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from sql.ast.node import Node
from sql.ast.query import (
    Alias,
    ColumnRef,
    Delete,
    FromItem,
    FunctionRef,
    Insert,
    JoinRef,
    Merge,
    Select,
    Star,
    SubqueryRef,
    TableRef,
    Update,
)
from sql.ast.walk import AnyNode, walk

if TYPE_CHECKING:
    from collections.abc import Iterator

_ENTRIES = (TableRef, SubqueryRef, FunctionRef, JoinRef)
_STATEMENTS = (Select, Insert, Update, Delete, Merge)


def with_unique_names(query: AnyNode, within: Node | None = None) -> AnyNode:
    """Return a stored query in which no FROM entry hides one of an enclosing query."""
    bare = {n.parts[0] for n in walk(query) if isinstance(n, ColumnRef) and len(n.parts) == 1}
    taken = _names(_entries(within)) if isinstance(within, _STATEMENTS) else ()
    renamed: AnyNode = _Naming(bare).node(query, frozenset(taken), {})
    return renamed


def _shown(item: FromItem) -> str:
    if item.alias is not None:
        return item.alias.name
    return item.name.name if isinstance(item, TableRef) else ""


def _names(items: tuple[FromItem, ...]) -> Iterator[str]:
    for item in items:
        if isinstance(item, JoinRef):
            yield from _names((item.left, item.right))
        if _shown(item):
            yield _shown(item)


def _entries(node: Select | Insert | Update | Delete | Merge) -> tuple[FromItem, ...]:
    """Return a statement's FROM entries, the table that it changes first."""
    match node:
        case Select():
            return node.from_items
        case Insert():
            return (TableRef(node.table, Alias(node.alias) if node.alias else None),)
        case Update():
            return node.table, *node.from_items
        case Delete():
            return node.table, *node.using
        case Merge():
            return node.table, node.source


class _Naming:
    """One query; ``bare`` are names that stand alone and may mean a whole row: they are kept."""

    def __init__(self, bare: set[str]) -> None:
        self._bare = bare

    def node(self, node: Any, taken: frozenset[str], names: dict[str, str]) -> Any:
        """Rename in a tree; ``taken`` are the names around it, ``names`` what they have become."""
        if isinstance(node, tuple):
            return tuple(self.node(item, taken, names) for item in node)
        if not isinstance(node, Node):
            return node
        if isinstance(node, _STATEMENTS):
            own = self._own(node, taken)
            names, taken = names | own, taken | set(own.values())
        changes = {
            name: self.node(old, taken, names)
            for name in node.__struct_fields__
            if isinstance(old := getattr(node, name), (tuple, Node))
        }
        if isinstance(node, ColumnRef) and len(node.parts) > 1:
            changes["parts"] = (names.get(node.parts[0], node.parts[0]), *node.parts[1:])
        elif isinstance(node, Star) and len(node.qualifier) == 1:
            changes["qualifier"] = (names.get(node.qualifier[0], node.qualifier[0]),)
        elif isinstance(node, Insert):
            new_name = names[node.alias or node.table.name]
            changes["alias"] = "" if new_name == node.table.name else new_name
        elif isinstance(node, _ENTRIES):
            old_name = _shown(node)
            new_name = names.get(old_name, old_name)
            if new_name != old_name:
                alias = node.alias or Alias(old_name)
                changes["alias"] = msgspec.structs.replace(alias, name=new_name)
        return msgspec.structs.replace(node, **changes) if changes else node

    def _own(
        self, node: Select | Insert | Update | Delete | Merge, taken: frozenset[str]
    ) -> dict[str, str]:
        """Return the names that the entries of one FROM get."""
        names = list(_names(_entries(node)))
        if len(set(names)) < len(names) or (isinstance(node, Select) and node.locking):
            return {name: name for name in names}
        result: dict[str, str] = {}
        for name in names:
            new, count = name, 0
            while name not in self._bare and (new in taken or new in result.values()):
                count += 1
                new = f"{name}_{count}"
            result[name] = new
        return result
