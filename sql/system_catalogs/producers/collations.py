"""The catalogs of collations.

Source: PostgreSQL docs, "pg_collation"; "The Information Schema", "collations".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.collations import Collation, predefined
from sql.system_catalogs.registry import Record, system_table

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.system_catalogs.catalog_view import CatalogView

_UTF8: Final = 6


def all_collations(view: CatalogView) -> list[Collation]:
    """Return the predefined collations and the database's own.

    Version 15 lists the newer ones too: pg_dump would leave out a COLLATE that it cannot look up.
    """
    built_in = () if view.is_part else predefined().values()
    return [*built_in, *(each for each in view.definitions if isinstance(each, Collation))]


@system_table("pg_collation")
def pg_collation(view: CatalogView) -> Iterator[Record]:
    """List the collations. A predefined one has no version: it is always the node's."""
    for each in all_collations(view):
        yield {
            "oid": each.id,
            "collname": each.name,
            "collnamespace": each.schema_id,
            "collowner": each.owner,
            "collprovider": each.provider,
            "collisdeterministic": each.is_deterministic,
            "collencoding": _UTF8 if each.has_encoding else -1,
            "collcollate": each.collate or None,
            "collctype": each.ctype or None,
            "colliculocale": each.icu_name if each.provider == "i" else None,
            "colllocale": each.icu_name if each.provider == "i" else each.builtin_name or None,
            "collicurules": each.icu_rules,
            "collversion": each.recorded_version or None,
        }
