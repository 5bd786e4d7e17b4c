"""Types that users have made: found by name, and named in what is stored and shown.

Stored trees name such a type by its id, for it may be renamed. Printed, that is ``"type 16400"``,
and so it stands in system tables; the function that shows the text puts the name in its place.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import TypeName
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.lookup.annex import with_annex
from sql.catalog.lookup.row_types import RowRelation, row_type
from sql.catalog.lookup.standard_domains import standard_domain
from sql.types.catalog import type_by_name, type_by_oid
from sql.types.typmod import modifier_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog
    from sql.types.base import SqlType


def find_built_in_type(catalog: Catalog | None, name: str, schema: str = "") -> SqlType | None:
    """Return the built-in type that a name means, None if there is none or a user's hides it."""
    found = type_by_name(name) if schema in ("", "pg_catalog") else None
    if found is None or schema or catalog is None or not _may_be_hidden(found):
        return found
    for schema_id in catalog.search_path_ids():
        if schema_id == PG_CATALOG_ID:
            break
        plain = name.removeprefix("_")
        relation = catalog.relation_in(schema_id, plain)
        if isinstance(relation, RowRelation) or catalog.snapshot.user_type(schema_id, plain):
            return None
    return found


def _may_be_hidden(built_in: SqlType) -> bool:
    """Tell whether a user's type of the same name wins if it is earlier on the search path.

    Stored trees have the other built-in types by their bare names, so these must always win.
    """
    return (built_in.element or built_in).category == "G"


def is_shared_type_name(name: str) -> bool:
    """Tell whether a name means a built-in type or a user's, according to the search path."""
    found = type_by_name(name)
    return found is not None and found.element is None and _may_be_hidden(found)


def find_user_type(catalog: Catalog, name: str, schema: str = "") -> SqlType | None:
    """Find a type in a schema or along the search path; ``_name`` is the type of its arrays."""
    found = _named(catalog, name, schema)
    if found is None and name.startswith("_"):
        element = _named(catalog, name[1:], schema)
        return None if element is None else element.array
    return found


def _named(catalog: Catalog, name: str, schema: str) -> SqlType | None:
    """Find a type's descriptor or a relation, whichever is earlier on the path.

    Earlier releases let an enum and a table of one schema share a name: it means the enum.
    """
    own = catalog.find_type(name, schema)
    path = with_annex(catalog, catalog.schema_id(schema)) if schema else catalog.search_path_ids()
    for schema_id in path:
        if own is not None and own.schema_id == schema_id:
            break
        if (standard := standard_domain(schema_id, name)) is not None:
            return standard.type
        relation = catalog.relation_in(schema_id, name)
        if isinstance(relation, RowRelation):
            return row_type(relation)
    return None if own is None else type_by_oid(own.id)


def stored_type_name(sql_type: SqlType) -> TypeName:
    """Return how stored trees name a type."""
    is_array = sql_type.element is not None and sql_type.element.array is sql_type
    if sql_type.descriptor_id:
        return TypeName("", array_dimensions=int(is_array), type_id=sql_type.descriptor_id)
    if _may_be_hidden(sql_type):
        element = sql_type.element or sql_type
        return TypeName("", array_dimensions=int(is_array), type_id=element.oid)
    return TypeName(sql_type.name[is_array:], array_dimensions=int(is_array))


def pinned_type(catalog: Catalog, name: TypeName) -> TypeName:
    """Return a type's name as it is stored: a type that a user has made by its id."""
    found = find_built_in_type(catalog, name.name, name.schema)
    if found is not None and not _may_be_hidden(found):
        return replace(name, schema="", database="") if name.schema else name
    found = found or find_user_type(catalog, name.name, name.schema)
    if found is None:
        return name
    stored = stored_type_name(found)
    dimensions = name.array_dimensions or stored.array_dimensions
    return replace(stored, modifiers=_as_shown(found, name.modifiers), array_dimensions=dimensions)


def _as_shown(sql_type: SqlType, modifiers: tuple[int | str, ...]) -> tuple[int | str, ...]:
    """Return modifiers with words as their type spells them: ``PointZ`` for ``pointz``."""
    modifier = modifier_of(sql_type)
    if modifier is None or not any(isinstance(each, str) for each in modifiers):
        return modifiers
    shown = re.findall(r"\w+", modifier.show(modifier.encode(modifiers)))
    return tuple(int(each) if each.isdigit() else each for each in shown)


_PINNED: Final = re.compile(r'"type (\d+)"')


def with_type_names(text: str, name_of: Callable[[int], str | None]) -> str:
    """Return a stored expression's or query's text with the names of its types."""
    if '"type ' not in text:
        return text
    return _PINNED.sub(lambda match: name_of(int(match[1])) or match[0], text)
