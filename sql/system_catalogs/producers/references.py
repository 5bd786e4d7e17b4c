"""What stored trees and routines refer to, as pg_depend addresses it.

Unlike a ``Need``, a reference tells a relation from its row type, and a type from its arrays'.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.query import (
    Collate,
    FieldSelect,
    FunctionCall,
    OperatorName,
    Pins,
    StringLiteral,
    TypeCast,
    TypeName,
)
from sql.ast.walk import walk
from sql.catalog.descriptor import FIRST_USER_ID, PRIMARY_KEY_PLACE, Table
from sql.catalog.descriptors.collations import user_collation_id
from sql.catalog.listed.system_oids import (
    PG_CLASS,
    PG_COLLATION,
    PG_CONSTRAINT,
    PG_OPERATOR,
    PG_PROC,
    PG_TS_CONFIG,
    PG_TS_DICT,
    PG_TYPE,
)
from sql.functions.naming.listed import routines_of
from sql.system_catalogs.producers.relations import attribute_numbers
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.ast.node import Node
    from sql.catalog.descriptors.routines import Routine
    from sql.catalog.snapshot import CatalogSnapshot

_NAMED: Final = {
    "regclass": PG_CLASS,
    "regtype": PG_TYPE,
    "regoper": PG_OPERATOR,
    "regoperator": PG_OPERATOR,
    "regproc": PG_PROC,
    "regprocedure": PG_PROC,
    "regconfig": PG_TS_CONFIG,
    "regdictionary": PG_TS_DICT,
}


class Reference(NamedTuple):
    """An object by its catalog, or a column of it."""

    class_id: int
    oid: int
    number: int = 0


def users_objects(class_id: int, *oids: int) -> list[Reference]:
    """Refer to those that are not built in: nothing depends on these."""
    return [Reference(class_id, oid) for oid in oids if oid >= FIRST_USER_ID]


def users_collations(*references: str) -> list[Reference]:
    """Do the like for collations."""
    return users_objects(PG_COLLATION, *map(user_collation_id, references))


def distinct(references: Iterable[Reference]) -> list[Reference]:
    """Return each once, and a relation only where none of its columns is among them."""
    found = dict.fromkeys(references)
    if len(found) <= 1:
        return list(found)
    in_part = {each[:2] for each in found if each.number}
    return [each for each in found if each.number or each[:2] not in in_part]


def tree_references(snapshot: CatalogSnapshot, *trees: Node | None) -> Iterator[Reference]:
    """Yield the types, routines, operators and relations that stored trees name by OID."""
    for node in (node for tree in trees if tree is not None for node in walk(tree)):
        match node:
            case TypeName() if node.type_id:
                array = known_type(node.type_id).array if node.array_dimensions else None
                yield from users_objects(PG_TYPE, array.oid if array else node.type_id)
            case FunctionCall():
                yield from users_objects(PG_PROC, _called(snapshot, node))
            case FieldSelect() if node.type_id >= FIRST_USER_ID:
                yield from column_references(snapshot, [(node.type_id, node.place)])
            case Collate():
                yield from users_objects(PG_COLLATION, node.collation_id)
            case OperatorName():
                yield from users_objects(PG_OPERATOR, node.operator_id)
            case Pins():
                yield from users_objects(PG_OPERATOR, *node.operator_ids)
                yield from users_objects(PG_PROC, *(each.function_id for each in node.casts))
            case TypeCast(StringLiteral(text), TypeName(name)) if (
                name in _NAMED and text.isdecimal()
            ):
                yield from users_objects(_NAMED[name], int(text))
            case _:
                pass


def _called(snapshot: CatalogSnapshot, call: FunctionCall) -> int:
    """Return the OID of a user's routine; a range's constructor is stored as its type."""
    found = routines_of(snapshot, snapshot.get(call.routine_id))
    fitting = [each for each in found if len(each.arguments) == len(call.args)] or found[-1:]
    return fitting[0].id if fitting else 0


def column_references(
    snapshot: CatalogSnapshot, depends_on: Iterable[tuple[int, int]]
) -> Iterator[Reference]:
    """Yield the relations, columns and primary keys that a stored statement uses."""
    for relation_id, position in depends_on:
        relation = snapshot.get(relation_id)
        if position == PRIMARY_KEY_PLACE and isinstance(relation, Table):
            later = (index.constraint_id for index in relation.indexes if index.primary)
            yield Reference(PG_CONSTRAINT, next(later, relation.primary_id + 1))
        else:
            number = attribute_numbers(relation, [position])[0] if position >= 0 else 0
            yield Reference(PG_CLASS, relation_id, number)


def routine_references(snapshot: CatalogSnapshot, routine: Routine) -> list[Reference]:
    """Return a routine's types, and what its defaults, its standard body or its steps name."""
    found = users_objects(PG_TYPE, routine.result_oid, *(a.type_oid for a in routine.arguments))
    found += tree_references(snapshot, *(each.default for each in routine.arguments))
    if body := routine.standard_body:
        found += (
            *tree_references(snapshot, *body.statements),
            *column_references(snapshot, body.depends_on),
        )
    if aggregate := routine.aggregate:
        found += users_objects(PG_OPERATOR, aggregate.sort_operator_id)
        found += users_objects(
            PG_PROC, *(n.on for n in aggregate.needs() if snapshot.routine(n.on))
        )
    return distinct(found)
