"""pg_type and pg_enum: built-in types, and those that users have made.

Source: PostgreSQL docs, "pg_type", "pg_enum".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.catalog.virtual.registry import Record, system_table
from nodedb.catalog.virtual.static import static_rows
from sql.types.enums import FIRST_POSITION, GAP

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.catalog.virtual.catalog_view import CatalogView
    from sql.catalog.descriptor import Enum, Table, View

_ENUM_IO: Final = {"typinput": 3506, "typoutput": 3507, "typreceive": 3532, "typsend": 3533}
_ROW_IO: Final = {"typinput": 2290, "typoutput": 2291, "typreceive": 2402, "typsend": 2403}
_ARRAY_IO: Final = {"typinput": 750, "typoutput": 751, "typreceive": 2400, "typsend": 2401}
_ARRAY_SUBSCRIPTS: Final = 6179
_ARRAY_ANALYZE: Final = 3816


@system_table("pg_type")
def pg_type(view: CatalogView) -> Iterator[Record]:
    """Types; a user's type is followed by that of its arrays."""
    yield from () if view.is_part else static_rows("pg_type")
    for enum in view.enums:
        yield {
            **_shared(enum),
            **_ENUM_IO,
            "oid": enum.id,
            "typname": enum.name,
            "typlen": 4,
            "typbyval": True,
            "typtype": "e",
            "typcategory": "E",
            "typsubscript": 0,
            "typelem": 0,
            "typarray": enum.array_id,
            "typanalyze": 0,
            "typstorage": "p",
            "typacl": view.acl(enum.acl),
        }
        yield {
            **_shared(enum),
            **_ARRAY_IO,
            "oid": enum.array_id,
            "typname": f"_{enum.name}",
            "typlen": -1,
            "typbyval": False,
            "typtype": "b",
            "typcategory": "A",
            "typsubscript": _ARRAY_SUBSCRIPTS,
            "typelem": enum.id,
            "typarray": 0,
            "typanalyze": _ARRAY_ANALYZE,
            "typstorage": "x",
        }
    yield from map(_row_type, view.tables)
    yield from map(_row_type, view.views)


def _row_type(relation: Table | View) -> Record:
    """Return the type of a relation's rows; its OID is the relation's."""
    return {
        **_shared(relation),
        **_ROW_IO,
        "oid": relation.id,
        "typname": relation.name,
        "typlen": -1,
        "typbyval": False,
        "typtype": "c",
        "typcategory": "C",
        "typrelid": relation.id,
        "typsubscript": 0,
        "typelem": 0,
        "typarray": 0,
        "typanalyze": 0,
        "typalign": "d",
        "typstorage": "x",
    }


def _shared(enum: Enum | Table | View) -> Record:
    return {
        "typnamespace": enum.schema_id,
        "typowner": enum.owner,
        "typispreferred": False,
        "typisdefined": True,
        "typdelim": ",",
        "typrelid": 0,
        "typmodin": 0,
        "typmodout": 0,
        "typalign": "i",
        "typnotnull": False,
        "typbasetype": 0,
        "typtypmod": -1,
        "typndims": 0,
        "typcollation": 0,
    }


@system_table("pg_enum")
def pg_enum(view: CatalogView) -> Iterator[Record]:
    """Labels; the first have the places 1, 2, 3, later ones some in between."""
    for enum in view.enums:
        for label in enum.labels:
            yield {
                "oid": label.id,
                "enumtypid": enum.id,
                "enumsortorder": 1 + (label.position - FIRST_POSITION) / GAP,
                "enumlabel": label.name,
            }
