"""Judges the digests of one stretch, and names what differs. Nothing here does I/O."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.ids import METADATA_GROUP
from nodedb.kv.keys import PREFIX, index_prefix
from nodedb.kv.metadata.state import DESCRIPTORS_SPACE
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from sql.ast.deparse_names import quote_identifier
from sql.catalog.derived import derived
from sql.catalog.descriptor import FIRST_USER_ID, PRIMARY_INDEX_ID, Table

if TYPE_CHECKING:
    from nodedb.derived.checks.message import Stretch
    from nodedb.kv.verification.stretches import StretchDigest
    from sql.catalog.snapshot import CatalogSnapshot

AGREEING_MIN: Final = 2


class Difference(NamedTuple):
    """The replicas that contradict the majority, or all of them if there is no majority."""

    node_ids: frozenset[int]
    has_majority: bool
    part: bytes
    """The first part in which they differ."""


def difference_in(
    stretch: Stretch, digests: dict[int, StretchDigest], voters: list[int], catalog: CatalogSnapshot
) -> Difference | None:
    """Compare the digests of undamaged replicas (PROTOCOL rule 124).

    A majority is more than half of the voters, and at least two. Learners have no say, because they
    are copies of a leader. Dropped tables and indexes are passed over: a write that arrives after
    the drop stays on the replicas that had finished clearing them.
    """
    foreign = {part for digest in digests.values() for part in digest.foreign}

    def seen(digest: StretchDigest, part: bytes) -> object:
        return part in digest.parts if part in foreign else digest.parts.get(part)

    differing = [
        part
        for part in sorted({part for digest in digests.values() for part in digest.parts})
        if len({seen(digest, part) for digest in digests.values()}) > 1
        and (stretch.group_id == METADATA_GROUP or not _is_dropped(catalog, part))
    ]
    if not differing:
        return None
    camps: dict[object, set[int]] = {}
    for node_id, digest in digests.items():
        camps.setdefault(tuple(seen(digest, part) for part in differing), set()).add(node_id)
    needed = max(len(voters) // 2 + 1, AGREEING_MIN)
    majority = next((c for c in camps.values() if len(c.intersection(voters)) >= needed), set())
    return Difference(frozenset(digests.keys() - majority), bool(majority), differing[0])


def place_of(catalog: CatalogSnapshot, stretch: Stretch, key: bytes) -> str:
    """Name the object that a key or a part belongs to."""
    if stretch.space == DESCRIPTORS_SPACE and key:
        found = catalog.get(int.from_bytes(key, "big"))
        return "the catalog" if found is None else f'the definition of "{found.name}"'
    owner = None if stretch.group_id == METADATA_GROUP else _owners(catalog).get(key[: PREFIX.size])
    if owner is None:
        return f'space "{stretch.space}"'
    table, index_name = owner
    return named(catalog, table, index_name)


def named(catalog: CatalogSnapshot, table: Table, index_name: str = "") -> str:
    """Name a table, or one of its indexes, with its schema and its database."""
    database = catalog.get(catalog.database_of(table))
    kind = "index" if index_name else "table"
    name = qualified(catalog, table, index_name or table.name)
    return f'{kind} {name} of database "{database.name if database else "?"}"'


def qualified(catalog: CatalogSnapshot, table: Table, name: str) -> str:
    """Return a name in a table's schema, as a statement would have it."""
    schema = catalog.get(table.schema_id)
    return ".".join(map(quote_identifier, (schema.name, name) if schema else (name,)))


def _is_dropped(catalog: CatalogSnapshot, part: bytes) -> bool:
    is_of_table = len(part) == PREFIX.size and PREFIX.unpack(part)[0] >= FIRST_USER_ID
    return is_of_table and part not in _owners(catalog)


def _owners(catalog: CatalogSnapshot) -> dict[bytes, tuple[Table, str]]:
    """Return the table, and the index's name or "", for each prefix of keys."""
    return derived(catalog, "owners of prefixes", _find_owners)


def _find_owners(catalog: CatalogSnapshot) -> dict[bytes, tuple[Table, str]]:
    return {
        index_prefix(storage_id, index_id): (table, name)
        for table in catalog.all(Table)
        for storage_id in (table.storage_id, *table.side_storage_ids)
        for index_id, name in (
            *((index.index_id, index.name) for index in table.indexes),
            (PRIMARY_INDEX_ID, ""),
            (CHUNKS_INDEX_ID, ""),
        )
    }
