"""What publications mean for a table: whether and as what it goes out, and what identifies a row.

Source: PostgreSQL docs, "Publication", "Row Filters", "Column Lists".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, cast

from sql.ast.query import ColumnRef
from sql.ast.walk import transform
from sql.catalog.descriptor import Table, is_plain_table
from sql.catalog.descriptors.publications import Publication, PublishedSchema, PublishedTable
from sql.catalog.inheritance.hierarchy import ancestor_ids, members
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.errors import InvalidColumnReference, ObjectNotInPrerequisiteState, UndefinedObject
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.node import Node
    from sql.ast.query import Expression
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Index
    from sql.catalog.snapshot import CatalogSnapshot


class Coverage(NamedTuple):
    """A publication has a table's changes go out as those of ``shown``: itself or an ancestor."""

    publication: Publication
    shown: Table
    listed: PublishedTable | None
    """What has the column list and the row filter; None where all of ``shown`` goes out."""

    @property
    def positions(self) -> tuple[int, ...]:
        """Those of the columns of ``shown`` that go out."""
        if self.listed is not None and self.listed.columns:
            return self.listed.columns
        return tuple(
            each.position
            for each in self.shown.visible_columns
            if each.generated is None or (self.publication.sends_generated and not each.is_virtual)
        )


def publication_named(snapshot: CatalogSnapshot, database_id: int, name: str) -> Publication:
    """Find a publication; UndefinedObject (42704)."""
    found = snapshot.find(Publication, database_id, name)
    if found is None:
        raise UndefinedObject(f'publication "{name}" does not exist')
    return found


def is_publishable(snapshot: CatalogSnapshot, relation: object) -> bool:
    """Tell whether a relation is a permanent, logged table of a user's."""
    if not is_plain_table(relation) or relation.temporary_session or relation.unlogged:
        return False
    schema = snapshot.get(relation.schema_id)
    return relation.foreign is None and schema is not None and schema.name not in HIDDEN_SCHEMAS


def coverage(snapshot: CatalogSnapshot, publication: Publication, table: Table) -> Coverage | None:
    """Return how a publication has a table's changes go out, None if it does not."""
    if (
        not is_publishable(snapshot, table)
        or snapshot.database_of(table) != publication.database_id
    ):
        return None
    above = ancestor_ids(snapshot, table) if table.is_partition else []
    line = [table, *filter(None, map(snapshot.table, above))]
    named = [
        each
        for each in line
        if _is_whole(snapshot, publication, each) or _listed(snapshot, publication, each)
    ]
    if not named:
        return None
    shown = named[-1] if publication.via_root else table
    is_whole = _is_whole(snapshot, publication, shown)
    return Coverage(publication, shown, None if is_whole else _listed(snapshot, publication, shown))


def _listed(
    snapshot: CatalogSnapshot, publication: Publication, table: Table
) -> PublishedTable | None:
    found = snapshot.users(table.id, PublishedTable)
    return next((each for each in found if each.publication_id == publication.id), None)


def _is_whole(snapshot: CatalogSnapshot, publication: Publication, table: Table) -> bool:
    return publication.all_tables or any(
        each.publication_id == publication.id
        for each in snapshot.users(table.schema_id, PublishedSchema)
    )


def published_tables(snapshot: CatalogSnapshot, publication: Publication) -> list[Coverage]:
    """Return the tables that a subscriber of a publication sees changes of."""
    named = [each.member_id for each in snapshot.users(publication.id, PublishedTable)]
    tables = list(filter(None, map(snapshot.table, named)))
    if publication.all_tables or snapshot.users(publication.id, PublishedSchema):
        tables += [each for each in snapshot.all(Table) if _is_whole(snapshot, publication, each)]
    found: dict[int, Coverage] = {}
    for table in tables:
        is_spread = table.partitioning is not None and not publication.via_root
        for each in members(snapshot, table) if is_spread else (table,):
            if (covered := coverage(snapshot, publication, each)) is not None:
                found.setdefault(covered.shown.id, covered)
    return list(found.values())


def row_filter(listed: PublishedTable | None, table: Table) -> Expression | None:
    """Return a table's row filter, with the names that its columns have now."""
    if listed is None or listed.condition is None:
        return None
    names = {name: table.columns[position].name for name, position in listed.condition_columns}

    def change(node: Node) -> Node:
        return ColumnRef((names[node.parts[-1]],)) if isinstance(node, ColumnRef) else node

    return cast("Expression", transform(listed.condition, change))


def replica_identity_index(table: Table) -> Index | None:
    """Return the index whose keys identify a row to a subscriber."""
    for index in all_indexes(table):
        is_default = table.replica_identity == "d" and index.primary and not index.deferrable
        if is_default or (table.replica_identity == "i" and index.id == table.replica_index):
            return index
    return None


def identity_names(table: Table) -> frozenset[str]:
    """Return the columns of the replica identity."""
    if table.replica_identity == "f":
        return frozenset(table.column_by_name)
    index = replica_identity_index(table)
    keys = () if index is None else index.keys
    return frozenset(table.columns[key.position].name for key in keys)


def check_identity(catalog: Catalog, table: Table, action: str) -> None:
    """Refuse an "update" or "delete" of a table that subscribers could not follow: 55000, 42P10."""
    snapshot = catalog.snapshot
    if not snapshot.has_any(Publication) or table.partitioning is not None:
        return
    asking = (each for each in snapshot.all(Publication) if action in each.actions)
    found = list(filter(None, (coverage(snapshot, each, table) for each in asking)))
    verb, doing = ("update", "updating") if action == "update" else ("delete from", "deleting from")
    refusal = f'cannot {verb} table "{table.name}"'
    identity, is_full = identity_names(table), table.replica_identity == "f"
    lists = [(listed, shown.columns) for _, shown, listed in found if listed is not None]
    for listed, columns in lists:
        if not identity.issuperset(columns[at].name for _, at in listed.condition_columns):
            raise InvalidColumnReference(
                refusal,
                detail="Column used in the publication WHERE expression is not part of the"
                " replica identity.",
            )
    for listed, columns in lists:
        names = {columns[at].name for at in listed.columns}
        if names and (is_full or not identity <= names):
            raise InvalidColumnReference(
                refusal,
                detail="Column list used by the publication does not cover the replica identity.",
            )
    for each in found if Change.GENERATED_IDENTITY in catalog.postgres.changes else ():
        if not identity.issubset(each.shown.columns[at].name for at in each.positions):
            raise InvalidColumnReference(
                refusal, detail="Replica identity must not contain unpublished generated columns."
            )
    if found and not identity and not is_full:
        raise ObjectNotInPrerequisiteState(
            f"{refusal} because it does not have a replica identity and publishes {action}s",
            hint=f"To enable {doing} the table, set REPLICA IDENTITY using ALTER TABLE.",
        )
