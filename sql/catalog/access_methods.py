"""The kinds of indexes that there are: the built-in ones, and those of a database's extensions.

Source: PostgreSQL docs, "Index Types", "CREATE INDEX".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import AccessMethod, Option
from sql.catalog.packaging.extensions import EXTENSIONS, Extension
from sql.catalog.packaging.modules import load_module

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.packaging.modules import Module
    from sql.catalog.snapshot import CatalogSnapshot

_FILLFACTOR: Final = {"fillfactor": Option(90, 10, 100)}
METHODS: Final = {
    method.name: method
    for method in (
        AccessMethod(
            "btree", _FILLFACTOR, can_multi_column=True, can_include=True, can_exclude=True
        ),
        AccessMethod("hash", _FILLFACTOR, can_exclude=True),
        AccessMethod(
            "gist", _FILLFACTOR, can_multi_column=True, can_include=True, can_exclude=True
        ),
        AccessMethod(
            "gin", {"gin_pending_list_limit": Option(4096, 64, 2147483647)}, can_multi_column=True
        ),
        AccessMethod("spgist", _FILLFACTOR, can_include=True, can_exclude=True),
        AccessMethod("brin", {"pages_per_range": Option(128, 1, 131072)}, can_multi_column=True),
    )
}
METHOD_OIDS: Final = {
    "btree": 403,
    "hash": 405,
    "gist": 783,
    "gin": 2742,
    "brin": 3580,
    "spgist": 4000,
}


def installed_modules(
    snapshot: CatalogSnapshot, database_id: int
) -> Iterator[tuple[Extension, Module]]:
    """Yield a database's extensions that have a module, with it."""
    for extension in snapshot.all(Extension):
        known = EXTENSIONS.get(extension.name)
        if extension.database_id == database_id and known is not None and known.has_module:
            yield extension, load_module(extension.name)


def find_method(snapshot: CatalogSnapshot, database_id: int, name: str) -> AccessMethod | None:
    """Return the access method of a name."""
    if name in METHODS:
        return METHODS[name]
    modules = installed_modules(snapshot, database_id)
    return next((m for _, module in modules for m in module.access_methods if m.name == name), None)
