"""Stored queries of views follow their relations: new names, columns that are gone.

A view means the columns that were there when it was made. Where the text can say the new name it
does, as PostgreSQL shows it; where that would be ambiguous the relation keeps the old names as
aliases. Columns added later are no matter: ``TableRef.width``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.ast.query import (
    Alias,
    ColumnRef,
    FunctionRef,
    JoinRef,
    QualifiedName,
    SubqueryRef,
    TableRef,
    Target,
)
from sql.ast.walk import walk
from sql.catalog.derived import readers_of, with_query
from sql.ddl.expressions.rewrite import rename_row, transformed

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.node import Node
    from sql.ast.query import Query
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog

Columns = tuple[tuple[int, str], ...]
"""(place, name) of each live column of a relation."""


def places_of(table: Table) -> Columns:
    """Return the places and names of a table's live columns."""
    return tuple((column.position, column.name) for column in table.visible_columns)


def follow_in_views(env: DdlCatalog, relation_id: int, change: Callable[[Query], Query]) -> None:
    """Change the queries of the views over a relation."""
    for view, stored in list(readers_of(env.overlay.snapshot, relation_id)):
        query = change(stored.query)
        if query != stored.query:
            env.overlay.put(with_query(view, query))


def _shown_name(item: TableRef) -> str:
    return item.name.name if item.alias is None else item.alias.name


def _entries(query: Query) -> list[str]:
    """Return the names of all entries of FROM, with repeats."""
    result = []
    for node in walk(query):
        if isinstance(node, TableRef):
            result.append(_shown_name(node))
        elif isinstance(node, SubqueryRef | FunctionRef | JoinRef) and node.alias is not None:
            result.append(node.alias.name)
        if isinstance(node, JoinRef) and node.using_alias:
            result.append(node.using_alias)
    return result


def _bare_names(query: Query) -> set[str]:
    """Return the column names that stand without their relation's."""
    result: set[str] = set()
    for node in walk(query):
        if isinstance(node, ColumnRef) and len(node.parts) == 1:
            result.add(node.parts[0])
        elif isinstance(node, JoinRef):
            result.update(node.using)
    return result


def _change_refs(query: Query, relation_id: int, change: Callable[[TableRef], TableRef]) -> Query:
    def visit(node: Node) -> Node:
        is_one = isinstance(node, TableRef) and node.relation_id == relation_id
        return change(node) if is_one else node  # type: ignore[arg-type]

    return transformed(query, visit)


def relation_renamed(query: Query, relation_id: int, old: str, new: str) -> Query:
    """Return a view's query after one of its relations has got another name."""
    entries = _entries(query)
    may_follow = entries.count(old) == 1 and new not in entries and old not in _bare_names(query)

    def renamed(item: TableRef) -> TableRef:
        alias = item.alias if item.alias is not None or may_follow else Alias(old)
        return msgspec.structs.replace(item, name=QualifiedName(new, item.name.schema), alias=alias)

    is_named = any(
        isinstance(node, TableRef) and node.relation_id == relation_id and node.alias is None
        for node in walk(query)
    )
    changed = _change_refs(query, relation_id, renamed)
    if not may_follow or not is_named:
        return changed

    def visit(node: Node) -> Node:
        if isinstance(node, ColumnRef) and len(node.parts) == 2 and node.parts[0] == old:
            return msgspec.structs.replace(node, parts=(new, node.parts[1]))
        return rename_row(node, old, new)

    return transformed(changed, visit)


def _visible(item: TableRef, columns: Columns) -> tuple[str, ...]:
    """Return the names of the columns that the view knows."""
    return tuple(name for place, name in columns if not item.width or place < item.width)


def column_renamed(query: Query, relation_id: int, columns: Columns, old: str, new: str) -> Query:
    """Return a view's query after a column of one of its relations has got another name.

    ``columns`` are the relation's places and names so far.
    """
    owners = {
        _shown_name(node)
        for node in walk(query)
        if isinstance(node, TableRef)
        and node.relation_id == relation_id
        and old in _visible(node, columns)[len(node.alias.columns) if node.alias else 0 :]
    }
    entries = _entries(query)
    is_joined_as = any(isinstance(node, JoinRef) and node.alias is not None for node in walk(query))
    may_follow = (
        not is_joined_as
        and all(entries.count(owner) == 1 for owner in owners)
        and not _bare_names(query) & {old, new}
    )
    meant = {(owner, old) for owner in owners}

    def pinned(item: TableRef) -> TableRef:
        if _shown_name(item) not in owners:
            return item
        alias = item.alias or Alias(item.name.name)
        names = alias.columns + _visible(item, columns)[len(alias.columns) :]
        return msgspec.structs.replace(item, alias=msgspec.structs.replace(alias, columns=names))

    def visit(node: Node) -> Node:
        if isinstance(node, ColumnRef) and node.parts in meant:
            return ColumnRef((node.parts[0], new), node.span)
        if isinstance(node, Target) and not node.label and isinstance(node.expression, ColumnRef):
            # Sub-queries go on handing it out under the old name.
            qualifier, name = node.expression.parts[0], node.expression.parts[-1]
            return (
                Target(node.expression, old) if name == new and (qualifier, old) in meant else node
            )
        return node

    return transformed(query, visit) if may_follow else _change_refs(query, relation_id, pinned)


def columns_dropped(query: Query, relation_id: int, columns: Columns, gone: set[str]) -> Query:
    """Return a view's query after columns that it does not use have gone from a relation."""

    def shortened(item: TableRef) -> TableRef:
        if item.alias is None or not item.alias.columns:
            return item
        pairs = zip(_visible(item, columns), item.alias.columns, strict=False)
        names = tuple(shown for name, shown in pairs if name not in gone)
        return msgspec.structs.replace(
            item, alias=msgspec.structs.replace(item.alias, columns=names)
        )

    return _change_refs(query, relation_id, shortened)
