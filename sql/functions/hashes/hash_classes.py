"""Hash classes of one's own: their names along the search path, and calling their functions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.hash_classes import HashClass
from sql.errors import InternalError
from sql.functions.entry_context import EntryContext
from sql.functions.hashes.value_hashes import LONG, hasher
from sql.functions.programs import RoutineCall
from sql.types.catalog import INT8, known_type

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.hashes.value_hashes import Hasher
    from sql.types.base import Datum


def class_named(catalog: Catalog, schema: str, name: str) -> HashClass | None:
    """Find a class in a schema, or without one along the search path."""
    schema_ids = (catalog.schema_id(schema) or 0,) if schema else catalog.search_path_ids()
    found = (catalog.snapshot.find(HashClass, schema_id, name) for schema_id in schema_ids)
    return next(filter(None, found), None)


def class_name(catalog: Catalog, found: HashClass, *, in_full: bool = False) -> str:
    """Return a class's name, with its schema unless the search path finds it."""
    name, visible = quote_identifier(found.name), class_named(catalog, "", found.name)
    if not in_full and visible is not None and visible.id == found.id:
        return name
    return f"{quote_identifier(catalog.schema_name(found.schema_id))}.{name}"


def class_hasher(catalog: Catalog, table: Table, class_id: int) -> Hasher:
    """Return what hashes a key of a partitioned table; only a running statement can call it."""
    found = catalog.snapshot.get(class_id)
    assert isinstance(found, HashClass), class_id
    if found.seeded_id < FIRST_USER_ID:
        return hasher(known_type(found.type_oid))
    call = RoutineCall(found.seeded_id, (known_type(found.type_oid), INT8), INT8)
    context = EntryContext(table)

    def hashed(value: Datum, seed: int) -> int:
        number: int | None = context.session.programs.call(call, context, (value, seed))
        if number is None:
            raise InternalError(f"function {call.routine_id} returned NULL")
        return number & LONG

    return hashed
