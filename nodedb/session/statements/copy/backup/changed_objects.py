"""Describes the objects that a catalog change affected, for ``nodedb backup changes``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.backup.log_stream import ChangedObject
from sql.catalog.descriptor import Database, Schema, Sequence, Table, View

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.metadata.past import PastChange
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot


def changed_objects(
    changes: list[PastChange], newest: CatalogSnapshot
) -> list[list[ChangedObject]]:
    """Return them for each of the latest changes, without temporary ones."""
    places: dict[int, AnyDescriptor] = {}
    found = []
    for change in reversed(changes):
        for each in (*change.after.values(), *change.before.values()):
            if isinstance(each, Schema | Database):
                places[each.id] = each
        found.append(list(_objects(change, places, newest)))
    return found[::-1]


def _objects(
    change: PastChange, places: dict[int, AnyDescriptor], newest: CatalogSnapshot
) -> Iterator[ChangedObject]:
    for number, new in change.after.items():
        old = change.before[number]
        one = old or new
        if one is None or _only_prepares_fill(old, new):
            continue
        name, parent = one.name, places.get(one.parent_id) or newest.get(one.parent_id)
        if isinstance(parent, Schema):
            name = f"{parent.name}.{name}"
            parent = places.get(parent.parent_id) or newest.get(parent.parent_id)
        if not name.startswith("pg_temp_"):
            action = _action(old, new, change.rest.statements)
            yield ChangedObject(action, _kind(one), parent.name if parent else "", name)


def _only_prepares_fill(old: AnyDescriptor | None, new: AnyDescriptor | None) -> bool:
    """Tell whether a table has only got or lost the storage that an online change fills."""
    return (
        isinstance(old, Table)
        and isinstance(new, Table)
        and old.next_storage_id != new.next_storage_id
        and replace(old.without_next_storage(), version=new.version) == new.without_next_storage()
    )


def _action(old: AnyDescriptor | None, new: AnyDescriptor | None, tags: tuple[str, ...]) -> str:
    if old is None or new is None:
        return "created" if old is None else "dropped"
    if isinstance(old, Table) and isinstance(new, Table) and old.storage_id != new.storage_id:
        if old.stored_query is not None:
            return "refreshed"
        return "truncated" if any(tag.startswith("TRUNCATE") for tag in tags) else "rewritten"
    return "altered" if old.name == new.name else "renamed"


def _kind(one: AnyDescriptor) -> str:
    if isinstance(one, Table):
        return "table" if one.stored_query is None else "materialized view"
    if isinstance(one, View | Sequence | Schema | Database):
        return type(one).__name__.lower()
    return one.NAMES
