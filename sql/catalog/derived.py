"""Values computed from a catalog snapshot, kept while the snapshot is in use.

Snapshots are immutable, so anything computed from one alone holds as long as it does. A few of the
most recent snapshots are remembered: the shared one and the overlays of sessions with DDL in
progress.
"""

from __future__ import annotations

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from collections import OrderedDict, defaultdict
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from sql.catalog.descriptor import (
    AnyDescriptor,
    Schema,
    StoredQuery,
    Table,
    View,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator

    from sql.ast.query import Query
    from sql.catalog.snapshot import CatalogSnapshot

SNAPSHOTS_MAX: Final = 8
ValueT = TypeVar("ValueT")
_Cache = OrderedDict[object, dict[int, dict["Hashable", Any]]]
_cache: Final[_Cache] = OrderedDict()
_of_definitions: Final[_Cache] = OrderedDict()
_of_surroundings: Final[_Cache] = OrderedDict()


def derived(
    snapshot: CatalogSnapshot, key: Hashable, compute: Callable[[CatalogSnapshot], ValueT]
) -> ValueT:
    """Return ``compute(snapshot)``, computed once per snapshot and ``key``.

    The caller must not change it.
    """
    return _kept(_cache, snapshot.identity, snapshot, key, compute)


def derived_from_definitions(
    snapshot: CatalogSnapshot, key: Hashable, compute: Callable[[CatalogSnapshot], ValueT]
) -> ValueT:
    """Do the same for a value that no relation or temporary schema has a part in.

    It is kept while those come and go (``CatalogSnapshot.definitions``).
    """
    return _kept(_of_definitions, snapshot.definitions, snapshot, key, compute)


def derived_from_surroundings(
    snapshot: CatalogSnapshot, key: Hashable, compute: Callable[[CatalogSnapshot], ValueT]
) -> ValueT:
    """Do the same for a value that no relation has a part in, though temporary schemas may."""
    return _kept(_of_surroundings, snapshot.surroundings, snapshot, key, compute)


def _kept(
    cache: _Cache,
    identity: object,
    snapshot: CatalogSnapshot,
    key: Hashable,
    compute: Callable[[CatalogSnapshot], ValueT],
) -> ValueT:
    by_database = cache.get(identity)
    if by_database is None:
        by_database = cache[identity] = defaultdict(dict)
        if len(cache) > SNAPSHOTS_MAX:
            cache.popitem(last=False)
    else:
        cache.move_to_end(identity)
    values = by_database[snapshot.database_id]
    if key not in values:
        values[key] = compute(snapshot)
    result: ValueT = values[key]
    return result


def contents(snapshot: CatalogSnapshot, *database_ids: int) -> list[AnyDescriptor]:
    """Return everything in some databases, their schemas included, in id order."""
    found = [item for number in set(database_ids) for item in snapshot.children(number)]
    schemas = [item for item in found if isinstance(item, Schema)]
    found += [item for schema in schemas for item in snapshot.children(schema.id)]
    return sorted(found, key=attrgetter("id"))


def readers_of(
    snapshot: CatalogSnapshot, relation_id: int
) -> Iterator[tuple[View | Table, View | StoredQuery]]:
    """Yield the ``readers`` of one relation."""
    found = snapshot.users(relation_id, View), snapshot.users(relation_id, Table)
    for view, stored in _with_queries(*found):
        if any(on == relation_id for on, _ in stored.depends_on):
            yield view, stored


def _with_queries(
    views: Iterable[View], tables: Iterable[Table]
) -> Iterator[tuple[View | Table, View | StoredQuery]]:
    for view in views:
        yield view, view
    for table in tables:
        if table.stored_query is not None:
            yield table, table.stored_query


def with_query(relation: View | Table, query: Query) -> View | Table:
    """Return a view or materialized view with another query."""
    if isinstance(relation, View):
        return msgspec.structs.replace(relation, query=query)
    assert relation.stored_query is not None, relation.id
    changed = msgspec.structs.replace(relation.stored_query, query=query)
    return msgspec.structs.replace(relation, stored_query=changed)
