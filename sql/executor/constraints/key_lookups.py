"""The rows at the two ends of a foreign key, found by their keys, through partitions too."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import PRIMARY_INDEX_ID, ForeignKey, Table
from sql.catalog.inheritance.derived_keys import origins_of, same_columns
from sql.catalog.inheritance.partitioned_indexes import all_indexes, attached_index
from sql.catalog.key_orders import column_equality, key_equality
from sql.catalog.key_versions.key_changes import is_readable
from sql.catalog.keys import has_all_rows, key_positions
from sql.errors import FeatureNotSupported
from sql.executor.constraints.key_casts import KeyCast
from sql.executor.constraints.key_partitions import Key, compare_alike, converted, spread
from sql.executor.constraints.tenant_keys import follows_tenant_in_rows, store_for_keys
from sql.executor.node import BATCH_ROWS
from sql.executor.scan_counts import by_index, whole_table
from sql.executor.spilling.backlog import PlanPart
from sql.executor.store import Store, TableAccess
from sql.types.collated import collated_type
from sql.types.compare import hash_key
from sql.types.locales.names import PLAIN
from sql.types.methods import is_text_like

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.store import ReadStore, SomeStore
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


@dataclass(frozen=True)
class Constraint(PlanPart):
    """One foreign key with both of its tables."""

    key: ForeignKey
    child: Table
    parent: Table
    child_schema: str
    above: tuple[Constraint, ...] = ()
    """For a referenced partition: the key as it refers to each table that this is a part of."""
    _at_parents: dict[int, Constraint] = field(default_factory=dict, compare=False)
    _at_children: dict[int, Constraint] = field(default_factory=dict, compare=False)

    def likeness(self) -> Hashable:
        """Return what is equal in all plans that were made from the same descriptors."""
        return id(self.key), id(self.child), id(self.parent), self.child_schema, len(self.above)

    @cached_property
    def cast(self) -> KeyCast | None:
        """What makes a child's keys a parent's, if they are not as they are."""
        return KeyCast.to_parent(self.key, self.child, self.parent)

    @cached_property
    def without_period(self) -> Constraint:
        """Of a temporal key: the same between the columns that must be equal."""
        own, referenced = self.key.columns[:-1], self.key.referenced_columns[:-1]
        key = replace(self.key, columns=own, referenced_columns=referenced, has_period=False)
        return Constraint(key, self.child, self.parent, self.child_schema)

    @cached_property
    def _lacks_only_tenant(self) -> bool:
        return follows_tenant_in_rows(self.parent, self.key.referenced_index_id)

    def before_parent_keys(self, store: Store) -> Key | None:
        """Return what makes clustering keys of ``index_keys``: nothing, or a tenant to try first.

        None means that parents are found only through their index.
        """
        if self.key.referenced_index_id == PRIMARY_INDEX_ID:
            return ()
        return store.likely_tenant(self.parent) if self._lacks_only_tenant else None

    def parents_store(self, store: SomeStore, keys: Iterable[Key]) -> SomeStore:
        """Return the store in which the parents of some keys are sought."""
        if not self.parent.distribute_by or self.compared:
            return store
        return store_for_keys(store, self.parent, self.key.referenced_columns, keys)

    def children_store(self, store: SomeStore, keys: Iterable[Key]) -> SomeStore:
        """Return the same for their children: all tenants', unless the keys name one (rule 161)."""
        if not self.child.distribute_by or self.compared or self.cast:
            return store
        return store_for_keys(store, self.child, self.key.columns, keys)

    def by_parent(self, catalog: Catalog, keys: Collection[Key]) -> list[Share]:
        """Return keys by the table that would have their parent; some may have no place."""
        parent, key = self.parent, self.key
        if parent.partitioning is None:
            return [(self, keys)]
        # The plan of an old snapshot may have a partition that is leaving, which the key has not.
        parent = catalog.snapshot.table(parent.id) or parent
        shares = []
        for table, share in spread(catalog, parent, key.referenced_columns, keys):
            if table.id not in self._at_parents:
                index = _part_of(catalog.snapshot, parent, key.referenced_index_id, table)
                columns = same_columns(parent, key.referenced_columns, table)
                own = replace(key, referenced_columns=columns, referenced_index_id=index.index_id)
                self._at_parents[table.id] = Constraint(own, self.child, table, self.child_schema)
            shares.append((self._at_parents[table.id], share))
        return shares

    def by_child(self, catalog: Catalog, keys: Collection[Key]) -> list[Share]:
        """Return keys by the tables that may have their children."""
        child, key = self.child, self.key
        if child.partitioning is None:
            return [(self, keys)]
        child = catalog.snapshot.table(child.id) or child  # As in ``by_parent``.
        telling = tuple(
            own if compare_alike(child.columns[own], self.parent.columns[other]) else -1
            for own, other in zip(key.columns, key.referenced_columns, strict=True)
        )
        shares = []
        for table, share in spread(catalog, child, telling, keys):
            if table.id not in self._at_children:
                own = replace(key, columns=same_columns(child, key.columns, table))
                self._at_children[table.id] = Constraint(own, table, self.parent, self.child_schema)
            shares.append((self._at_children[table.id], share))
        return shares

    def within(self, root: Table) -> Constraint:
        """Return the one ``above`` for the table within which rows move; 0A000 for none."""
        for each in self.above:
            if each.parent.id == root.id:
                return each
        raise FeatureNotSupported(
            "cannot move tuple across partitions when a non-root ancestor of the source partition"
            " is directly referenced in a foreign key",
            detail=f'A foreign key points to ancestor "{self.above[-1].parent.name}" but not the'
            f' root ancestor "{root.name}".',
            hint=f'Consider defining the foreign key on table "{root.name}".',
        )

    @cached_property
    def compared(self) -> Callable[[Key], Key] | None:
        """What makes keys equal that the parent takes for equal, if they are not as they are."""
        referenced = [self.parent.columns[at] for at in self.key.referenced_columns]
        parts = [hash_key(collated_type(each.type, column_equality(each))) for each in referenced]

        def compared(key: Key) -> Key:
            pairs = zip(parts, key, strict=True)
            return tuple([v if part is None or v is None else part(v) for part, v in pairs])

        return compared if any(parts) else None

    def finder(self, keys: Collection[Key]) -> Callable[[Row], Key | None]:
        """Return what finds the one of ``keys`` that a child row has, as the parent compares."""
        columns, compared = self.key.columns, self.compared
        if compared is None:
            given = keys if isinstance(keys, dict) else set(keys)
            return lambda row: key if (key := pick(row, columns)) in given else None
        known = {compared(key): key for key in keys}
        return lambda row: known.get(compared(pick(row, columns)))


Share = tuple[Constraint, Collection[Key]]
"""A foreign key as it is between two tables that have rows, and the keys that concern them."""


def constraint_of(catalog: Catalog, child: Table, key: ForeignKey) -> Constraint | None:
    """Return a key with its tables; None if the one that it refers to is gone."""
    snapshot, schema = catalog.snapshot, catalog.schema_name(child.schema_id)
    parent = snapshot.table(key.referenced_table_id)
    if parent is None:
        return None
    above = tuple(
        Constraint(origin, child, table, schema)
        for _, origin in (origins_of(snapshot, key) if key.only_acts else ())
        if (table := snapshot.table(origin.referenced_table_id)) is not None
    )
    return Constraint(key, child, parent, schema, above)


def _part_of(snapshot: CatalogSnapshot, root: Table, index_id: int, partition: Table) -> Index:
    """Return the part of an index of ``root`` that a partition at any depth has."""
    if partition.id == root.id:
        return next(each for each in all_indexes(root) if each.index_id == index_id)
    parent = snapshot.table(partition.parent_ids[0])
    assert parent is not None, partition.id
    found = attached_index(partition, _part_of(snapshot, root, index_id, parent).id)
    assert found is not None, "a foreign key relies on a valid index"
    return found


def pick(row: Row, columns: tuple[int, ...]) -> Key:
    """Return a row's key."""
    return tuple([row[c] for c in columns])


def in_batches(keys: Iterable[Key]) -> Iterator[list[Key]]:
    """Cut keys into batches, each sorted for determinism: the same locks, the same error."""
    source = iter(keys)
    while batch := sorted(islice(source, BATCH_ROWS), key=repr):
        yield batch


def _index_columns(table: Table, index_id: int) -> tuple[int, ...]:
    if index_id == PRIMARY_INDEX_ID:
        return table.clustering_key
    index = next(i for i in table.indexes if i.index_id == index_id)
    return tuple(k.position for k in index.keys)


def index_keys(constraint: Constraint, keys: Iterable[Key]) -> list[Key]:
    """Return keys without NULLs as the parent's referenced index has them."""
    parent, referenced = constraint.parent, constraint.key.referenced_columns
    columns = _index_columns(parent, constraint.key.referenced_index_id)
    order = [referenced.index(column) for column in columns]
    return [tuple([converted(parent, referenced[at], key[at]) for at in order]) for key in keys]


async def parent_rows(
    constraint: Constraint,
    keys: Collection[Key],
    context: ExecutionContext,
    *,
    for_child: bool = False,
) -> dict[Key, Row]:
    """Return the row of a table with rows that has each key, as it is now; only its keys count.

    ``for_child``: as new child rows see it, which REPEATABLE READ keeps at the snapshot.
    """
    parent = constraint.parent
    index_id = constraint.key.referenced_index_id
    whole = [key for key in keys if None not in key]
    looked_up = index_keys(constraint, whole)
    store = constraint.parents_store(context.store, whole)
    await store.catch_up(parent)
    store = store.parents() if for_child else store.current()
    if index_id == PRIMARY_INDEX_ID:
        rows = await store.get_many(parent, looked_up, frozenset(key_positions(parent)))
        found = {key: row for key, row in zip(whole, rows, strict=True) if row is not None}
    elif not has_readable_parents(constraint):
        return await _scanned_parents(constraint, store, whole, context)
    else:
        groups = await store.get_by_index(TableAccess(parent), index_id, looked_up)
        found = {key: group[0] for key, group in zip(whole, groups, strict=True) if group}
    store.count_scan(by_index(parent, index_id), len(looked_up), len(found))
    return found


def has_readable_parents(constraint: Constraint) -> bool:
    """Tell whether the referenced index finds every parent that the statement can see."""
    parent, index_id = constraint.parent, constraint.key.referenced_index_id
    return all(is_readable(parent, each) for each in parent.indexes if each.index_id == index_id)


async def _scanned_parents(
    constraint: Constraint, store: ReadStore, keys: list[Key], context: ExecutionContext
) -> dict[Key, Row]:
    parent, referenced = constraint.parent, constraint.key.referenced_columns
    # The parent's rows are matched as those of a child with the same columns would be.
    itself = Constraint(replace(constraint.key, columns=referenced), parent, parent, "")
    as_rows = {}
    for key in keys:
        values = {at: converted(parent, at, v) for at, v in zip(referenced, key, strict=True)}
        as_rows[key] = tuple(map(values.get, range(len(parent.columns))))
    key_of = itself.finder([pick(row, referenced) for row in as_rows.values()])
    cursor, rows = store.scan(parent), {}
    store.count_scan(whole_table(parent), 1, 0)
    while batch := await cursor.next_batch():
        store.count_scan(whole_table(parent), 0, len(batch))
        rows.update({own: row for row in batch if (own := key_of(row))})
        await context.checkpoint()
    return {key: rows[own] for key, row in as_rows.items() if (own := key_of(row)) and own in rows}


def finds_more(constraint: Constraint) -> bool:
    """Tell whether a child's index may find more than is asked for, as one of citext for text."""
    return any(
        is_text_like(constraint.child.columns[at].type.base) for at in constraint.key.columns
    )


def child_index(constraint: Constraint) -> tuple[int, list[int]] | None:
    """Return an index that begins with the columns and tells values apart as the parent does."""
    child, columns = constraint.child, constraint.key.columns
    referenced = (constraint.parent.columns[at] for at in constraint.key.referenced_columns)
    equalities = dict(zip(columns, map(column_equality, referenced), strict=True))
    is_by_bytes = set(equalities.values()) == {PLAIN}
    candidates = [(PRIMARY_INDEX_ID, child.clustering_key)] if is_by_bytes else []
    for index in child.indexes:
        if (
            is_readable(child, index)
            and index.is_ordered
            and has_all_rows(child, index, columns)
            and not any(k.expression for k in index.keys)
            and all(
                key_equality(k) == equalities.get(k.position) for k in index.keys[: len(columns)]
            )
        ):
            candidates.append((index.index_id, tuple(k.position for k in index.keys)))  # noqa: PERF401
    for index_id, positions in candidates:
        head = positions[: len(columns)]
        if set(head) == set(columns) and len(head) == len(columns):
            return index_id, [columns.index(p) for p in head]
    return None
