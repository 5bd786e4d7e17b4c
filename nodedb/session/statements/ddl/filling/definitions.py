"""Finds the definitions on which the values of a fill depend (PROTOCOL rule 137).

The catalog records what a definition needs, but not what a routine's body uses. So a body counts
as using every object whose name it contains, and all casts. If it can run statements that it has
built, it counts as using every routine, type and view of the database.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.binder.bound import ColumnVar
from sql.catalog.descriptor import Database, Role, Schema, Sequence, Table
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, Routine, UserCast
from sql.catalog.descriptors.text_search import TextSearchObject
from sql.planner.walk import called_functions, walk

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.binder.bound import BoundExpr
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

_WORD: Final = re.compile(r"\w+")


def used_oids(expressions: Iterable[BoundExpr]) -> Iterator[int]:
    """Yield the functions and types in expressions."""
    for expression in expressions:
        if isinstance(expression, ColumnVar):
            continue  # The value is only copied.
        yield from (function.oid for function in called_functions(expression))
        for node in walk(expression):
            if (sql_type := getattr(node, "type", None)) is not None:
                yield sql_type.oid


def definitions_behind(catalog: CatalogSnapshot, oids: Iterable[int]) -> dict[int, object]:
    """Return the definitions of some objects, and of all that they use at any depth.

    Those of text search are always among them, because a setting or a row's value may choose one.
    """
    found: dict[int, object] = {}
    pending = [*oids, *(each.id for each in catalog.all(TextSearchObject))]
    while pending:
        oid = pending.pop()
        each = catalog.defining(oid) or catalog.get(oid)
        if each is None or each.id in found:
            continue
        if isinstance(each, Table):
            found[each.id] = each.name, each.schema_id, each.columns
            pending += (column.type_oid for column in each.columns)
            continue
        found[each.id] = each.name if isinstance(each, Schema) else each
        pending += (need.on for need in each.needed)
        if isinstance(each, Routine) and each.source and not (each.library or each.builtin_oid):
            pending += (used.id for used in _used_by_body(catalog, each))
    return found


def _used_by_body(catalog: CatalogSnapshot, routine: Routine) -> Iterator[AnyDescriptor]:
    body = routine.source.lower().replace('"', "")
    words = set(_WORD.findall(body))
    is_dynamic = "execute" in words or routine.language == PYTHON_LANGUAGE
    for each in catalog.everything():
        if isinstance(each, Database | Role):
            continue
        name = each.name.lower().replace('"', "")
        is_named = name in (words if _WORD.fullmatch(name) else body)
        may_be_built = is_dynamic and not isinstance(each, Table | Schema | Sequence)
        if is_named or may_be_built or isinstance(each, UserCast):
            yield each
