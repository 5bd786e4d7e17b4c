"""Where relations use the types that users have made."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from nodedb.catalog.ddl.rewrite import transformed
from sql.ast.query import TypeName
from sql.ast.walk import walk
from sql.catalog.descriptor import Sequence, Table, View, user_type_id

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.catalog.ddl.address import PartKind
    from nodedb.catalog.ddl.rewrite import NodeT
    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Relation


class TypeUse(NamedTuple):
    """A part of a relation that needs a type; ``kind`` and ``part`` as in ``ObjectAddress``."""

    type_id: int
    kind: PartKind
    part: int


def types_in(*trees: Node | None) -> set[int]:
    """Return the ids of the types that stored expressions and queries name."""
    return {
        node.type_id
        for tree in trees
        if tree is not None
        for node in walk(tree)
        if isinstance(node, TypeName) and node.type_id
    }


def type_uses(relation: Relation) -> Iterator[TypeUse]:
    """Yield what in a relation needs which type; a view needs it as a whole."""
    match relation:
        case Table():
            yield from _in_table(relation)
        case View():
            needed = types_in(relation.query, *(column.default for column in relation.columns))
            needed |= {user_type_id(column.type_oid) for column in relation.columns}
            for type_id in sorted(needed - {0}):
                yield TypeUse(type_id, "object", 0)
        case Sequence():
            pass


def _in_table(table: Table) -> Iterator[TypeUse]:
    for column in table.visible_columns:
        own = user_type_id(column.type_oid)
        if own:
            yield TypeUse(own, "column", column.position)
        for type_id in sorted(types_in(column.generated) - {own}):
            yield TypeUse(type_id, "column", column.position)
        for type_id in sorted(types_in(column.default) - {own}):
            yield TypeUse(type_id, "default", column.position)
    for check in table.checks:
        for type_id in sorted(types_in(check.expression)):
            yield TypeUse(type_id, "constraint", check.id)
    for index in table.indexes:
        for type_id in sorted(types_in(index.predicate, *(key.expression for key in index.keys))):
            yield TypeUse(type_id, "index", index.index_id)
    if table.stored_query is not None:
        for type_id in sorted(types_in(table.stored_query.query)):
            yield TypeUse(type_id, "object", 0)


def map_trees(relation: Relation, change: Callable[[Node], Node]) -> Relation:
    """Return a relation with ``change`` applied to every node of its expressions and its query."""

    def changed(tree: NodeT) -> NodeT:
        return transformed(tree, change)

    def maybe(tree: Expression | None) -> Expression | None:
        return None if tree is None else changed(tree)

    replace = msgspec.structs.replace
    match relation:
        case Table():
            stored = relation.stored_query
            return replace(
                relation,
                stored_query=stored and replace(stored, query=changed(stored.query)),
                columns=tuple(
                    replace(c, default=maybe(c.default), generated=maybe(c.generated))
                    for c in relation.columns
                ),
                checks=tuple(replace(c, expression=changed(c.expression)) for c in relation.checks),
                indexes=tuple(
                    replace(
                        index,
                        predicate=maybe(index.predicate),
                        keys=tuple(replace(k, expression=maybe(k.expression)) for k in index.keys),
                    )
                    for index in relation.indexes
                ),
            )
        case View():
            columns = tuple(replace(c, default=maybe(c.default)) for c in relation.columns)
            return replace(relation, query=changed(relation.query), columns=columns)
        case Sequence():
            return relation
