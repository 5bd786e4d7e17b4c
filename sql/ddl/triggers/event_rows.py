"""What a statement has made, changed and dropped, as the rows that event triggers ask for.

A descriptor stands for several of PostgreSQL's objects: a table for its row type, its defaults,
constraints and indexes too. They are told apart by comparing it with what it was before.

Source: PostgreSQL docs, "Event Trigger Functions".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.access.acl import columns_of
from sql.ast import ddl
from sql.ast.foreign import CreateForeignTable
from sql.ast.query import QualifiedName
from sql.catalog.base import Descriptor, TypeDescriptor
from sql.catalog.descriptor import AnyDescriptor, Sequence, Table, View, is_plain_table
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.listed import system_oids as oids
from sql.catalog.listed.listed_parts import listed_parts
from sql.catalog.listed.not_nulls import oid_of_not_null
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.snapshot import IndexPlace
from sql.ddl.naming.command_names import command_name
from sql.ddl.naming.objects import find_any, kind_of, programs_of
from sql.functions.information.object_identity import (
    ObjectIdentity,
    identify,
    large_object_identity,
)
from sql.types.array import ArrayValue
from sql.types.catalog import ROW_ARRAY_OFFSET
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.address import DroppedObject, ObjectAddress
    from sql.ddl.environment import DdlCatalog
    from sql.types.base import Row
    from sql.versions import PostgresVersion

_TEMPORARY: Final = re.compile(r"\bpg_temp_\d+")
_PART_CATALOGS: Final = {
    "INDEX": oids.PG_CLASS,
    "TRIGGER": oids.PG_TRIGGER,
    "RULE": oids.PG_REWRITE,
    "POLICY": oids.PG_POLICY,
    "STATISTICS": oids.PG_STATISTIC_EXT,
    "CONSTRAINT": oids.PG_CONSTRAINT,
}


class _Entry(NamedTuple):
    """An object by its catalog, its OID, and the number of a column."""

    class_id: int
    oid: int
    column: int = 0


def _entry_of(found: Descriptor) -> _Entry:
    return _Entry(oids.catalog_of(found), found.id)


def _identity(catalog: Catalog, entry: _Entry) -> ObjectIdentity | None:
    """Return an object's names, with the session's temporary schema as ``pg_temp``."""
    found = identify(catalog, *entry)
    if found is None:
        return None
    schema = found.schema or (
        found.names[0] if found.type in ("trigger", "default value") else None
    )
    return found._replace(
        schema=schema and _TEMPORARY.sub("pg_temp", schema),
        identity=_TEMPORARY.sub("pg_temp", found.identity),
        names=tuple(_TEMPORARY.sub("pg_temp", name) for name in found.names),
    )


# --- pg_event_trigger_ddl_commands ---


def command_rows(
    env: DdlCatalog,
    statement: ddl.DdlStatement,
    before: CatalogSnapshot,
    changed: list[AnyDescriptor],
) -> Iterator[Row]:
    """Yield a row for the statement, and for each that PostgreSQL would make of it."""
    tag, in_extension = command_name(statement), bool(env.overlay.open_extension_id)
    if isinstance(statement, ddl.Grant | ddl.AlterDefaultPrivileges):
        kind = statement.kind if isinstance(statement, ddl.Grant) else f"{statement.grant.kind}s"
        shown = "FOREIGN SERVER" if kind == "server" else kind.upper()
        yield None, None, None, tag, shown, None, None, in_extension, None
    elif isinstance(statement, ddl.AlterOwner | ddl.Comment) and statement.kind == "large object":
        oid = int(statement.name.name)
        yield oids.PG_LARGEOBJECT, oid, 0, tag, statement.kind, None, str(oid), in_extension, None
    elif not tag.startswith("DROP"):
        for command, entry in _commands(env, statement, before, changed):
            if (found := _identity(env.catalog, entry)) is not None:
                schema = None if found.type == "trigger" else found.schema
                yield *entry, command, found.type, schema, found.identity, in_extension, None


def _reindexed(env: DdlCatalog, statement: ddl.Reindex) -> list[int]:
    """Return the indexes that a statement is about; partitioned ones by their parts."""
    catalog = env.catalog

    def below(table: Table, chosen: set[int] | None) -> Iterator[int]:
        own = [
            each.id
            for each in all_indexes(table)
            if chosen is None or chosen & {each.id, each.parent_oid}
        ]
        if table.partitioning is None:
            yield from own
            return
        for child in filter(None, map(catalog.snapshot.table, table.child_ids)):
            yield from below(child, None if chosen is None else set(own))

    if statement.kind in ("index", "table"):
        found = find_any(env, statement.name)
        if isinstance(found, IndexPlace):
            oid = found.definition.id if found.definition else found.table.primary_id
            return list(below(found.table, {oid}))
        return list(below(found, None)) if isinstance(found, Table) else []
    schema_id = catalog.schema_id(statement.name.name) if statement.kind == "schema" else None
    return [
        oid
        for table in catalog.snapshot.all(Table)
        if table.partitioning is None
        and (statement.kind == "database" or table.schema_id == schema_id)
        for oid in below(table, None)
    ]


def _commands(
    env: DdlCatalog,
    statement: ddl.DdlStatement,
    before: CatalogSnapshot,
    changed: list[AnyDescriptor],
) -> Iterator[tuple[str, _Entry]]:
    tag = command_name(statement)
    if isinstance(statement, ddl.Reindex):
        yield from ((tag, _Entry(oids.PG_CLASS, oid)) for oid in _reindexed(env, statement))
        return
    made = [each for each in changed if before.get(each.id) is None]
    entry = _subject(env, statement, before, changed)
    if isinstance(statement, ddl.CreateSchema) and entry is not None:
        yield tag, entry
        for each in made[1:]:
            if not (isinstance(each, Sequence) and each.owned_by):
                yield from _with_implied(f"CREATE {kind_of(each).upper()}", each, made)
    elif (
        isinstance(statement, ddl.CreateTable | ddl.AlterTable | CreateForeignTable)
        and entry is not None
        and (table := env.overlay.snapshot.table(entry.oid))
    ):
        yield from _with_implied(tag, table, made)
    elif entry is not None:
        yield tag, entry


def _with_implied(
    tag: str, relation: AnyDescriptor, made: list[AnyDescriptor]
) -> Iterator[tuple[str, _Entry]]:
    """Yield a relation's command amid those for its new sequences, indexes and foreign keys."""
    owned = [
        _entry_of(s)
        for s in made
        if isinstance(s, Sequence) and s.owned_by and s.owned_by[0] == relation.id
    ]
    yield from (("CREATE SEQUENCE", entry) for entry in owned)
    yield tag, _entry_of(relation)
    if isinstance(relation, Table) and tag == "CREATE TABLE":
        for part in listed_parts(relation):
            if part.class_id == oids.PG_CLASS:
                yield "CREATE INDEX", _Entry(part.class_id, part.oid)
        if relation.foreign_keys:
            yield "ALTER TABLE", _entry_of(relation)
    yield from (("ALTER SEQUENCE", entry) for entry in owned)


def _subject(
    env: DdlCatalog,
    statement: ddl.DdlStatement,
    before: CatalogSnapshot,
    changed: list[AnyDescriptor],
) -> _Entry | None:
    """Return what a statement is about; None where it was skipped."""
    noun = command_name(statement).split()[-1]
    if isinstance(statement, ddl.Comment | ddl.Rename):
        noun = (
            "CONSTRAINT"
            if statement.kind == "domain" and statement.sub_name
            else statement.kind.upper()
        )
    if noun in _PART_CATALOGS:
        return _changed_part(_PART_CATALOGS[noun], before, changed)
    if isinstance(statement, ddl.Comment | ddl.Rename) and noun == "COLUMN":
        name = statement.new_name if isinstance(statement, ddl.Rename) else statement.sub_name
        owner = next((each for each in changed if each.name == statement.name.name), None)
        places = (at for at, each in enumerate(attributes_in(owner) or ()) if each.name == name)
        return None if owner is None else _column_entry(owner, next(places))
    if isinstance(statement, ddl.AlterTable | ddl.RefreshView):
        found = find_any(env, statement.name)
        return _entry_of(found) if isinstance(found, Descriptor) else None
    if isinstance(statement, CreateForeignTable):
        return _subject(env, statement.table, before, changed)
    written = (
        statement.new_name if isinstance(statement, ddl.Rename) else getattr(statement, "name", "")
    )
    name = written.name if isinstance(written, QualifiedName) else written
    subject = min(changed, key=lambda each: each.name != name, default=None)
    if isinstance(subject, Composite) and attributes_in(before.get(subject.id)) not in (
        None,
        subject.attributes,
    ):
        return _Entry(oids.PG_CLASS, subject.id)
    return None if subject is None else _entry_of(subject)


def _changed_part(
    class_id: int, before: CatalogSnapshot, changed: list[AnyDescriptor]
) -> _Entry | None:
    for after in changed:
        old = before.get(after.id)
        known = set(listed_parts(old))
        replaced = {
            p.id
            for kind in ("trigger", "rule", "policy")
            for p in programs_of(after, kind)
            if all(p is not other for other in programs_of(old, kind))
        }
        for part in listed_parts(after):
            if part.class_id == class_id and (part not in known or part.oid in replaced):
                return _Entry(class_id, part.oid)
    return None


def _column_entry(owner: Descriptor, position: int) -> _Entry:
    number = owner.columns[position].number if isinstance(owner, Table) else position + 1
    return _Entry(oids.PG_CLASS, owner.id, number)


# --- pg_event_trigger_dropped_objects ---


def dropped_rows(
    before: Catalog, dropped: list[DroppedObject], large_objects: list[int]
) -> Iterator[Row]:
    """Yield a row for each object that is gone, with the names that it had."""
    gone = {each.address.id for each in dropped if each.address.kind == "object"}
    for address, is_original, is_cascaded in dropped:
        owner = before.snapshot.get(address.id)
        if owner is None or isinstance(owner, EventTrigger):
            continue
        for place, entry in enumerate(_entries(owner, address, before.postgres)):
            found = _identity(before, entry)
            if found is None:
                continue
            is_named = is_original and place == 0
            is_normal = (is_cascaded and place == 0) or (
                not is_named and _needs_gone(owner, entry, gone, before.postgres)
            )
            yield _dropped_row(entry, found, is_named=is_named, is_normal=is_normal)
    for oid in large_objects:
        entry = _Entry(oids.PG_LARGEOBJECT, oid)
        yield _dropped_row(entry, large_object_identity(oid), is_named=True, is_normal=False)


def _dropped_row(entry: _Entry, found: ObjectIdentity, *, is_named: bool, is_normal: bool) -> Row:
    return (
        *entry,
        is_named,
        is_normal,
        found.schema == "pg_temp",
        found.type,
        found.schema,
        None if entry.column else found.name,
        found.identity,
        ArrayValue(found.names),
        ArrayValue(found.arguments),
    )


def _needs_gone(
    owner: Descriptor, entry: _Entry, gone: set[int], postgres: PostgresVersion
) -> bool:
    """Tell whether what goes silently has also needed something that is gone."""
    if isinstance(owner, Sequence):
        return owner.schema_id in gone and not owner.identity
    if entry.class_id == oids.PG_ATTRDEF:
        drawn = (need.part for need in owner.needed if need.kind == "default" and need.on in gone)
        return entry in _defaults(owner, *drawn)
    if isinstance(owner, Table) and any(check.id == entry.oid for check in owner.checks):
        return True
    if (
        entry == _Entry(oids.PG_REWRITE, oids.rule_oid(owner.id))
        and Change.VIEW_RULE_DEPENDENCY in postgres.changes
    ):
        return any(need.on in gone for need in owner.needed)
    return entry.class_id == oids.PG_REWRITE


def _entries(
    owner: AnyDescriptor, address: ObjectAddress, postgres: PostgresVersion
) -> Iterator[_Entry]:
    """Yield an object, then what is stored inside it."""
    match address.kind:
        case "object":
            yield _entry_of(owner)
            yield from _inside(owner, postgres)
        case "column":
            yield _column_entry(owner, address.part)
            yield from _defaults(owner, address.part)
            if isinstance(owner, Table) and owner.columns[address.part].refuses_null:
                yield _Entry(oids.PG_CONSTRAINT, oid_of_not_null(owner, address.part))
        case "default":
            yield from _defaults(owner, address.part)
        case "index":
            assert isinstance(owner, Table), address
            yield from (
                _Entry(oids.PG_CLASS, i.id) for i in owner.indexes if i.index_id == address.part
            )
        case _:
            yield from _with_index(
                owner, _Entry(_PART_CATALOGS[address.kind.upper()], address.part)
            )


def _with_index(owner: AnyDescriptor, entry: _Entry) -> Iterator[_Entry]:
    yield entry
    if isinstance(owner, Table):
        if owner.primary_name and entry.oid == owner.primary_id + 1:
            yield _Entry(oids.PG_CLASS, owner.primary_id)
        yield from (
            _Entry(oids.PG_CLASS, i.id) for i in owner.indexes if i.constraint_id == entry.oid
        )


def _inside(owner: AnyDescriptor, postgres: PostgresVersion) -> Iterator[_Entry]:
    if isinstance(owner, Composite):
        yield _Entry(oids.PG_CLASS, owner.id)
    if isinstance(owner, TypeDescriptor):
        yield _Entry(oids.PG_TYPE, owner.array_id)
    if isinstance(owner, Table | View):
        yield _Entry(oids.PG_TYPE, owner.id)
        yield _Entry(oids.PG_TYPE, owner.id + ROW_ARRAY_OFFSET)
        yield from _defaults(owner, *range(len(owner.columns)))
        if not is_plain_table(owner):
            yield _Entry(oids.PG_REWRITE, oids.rule_oid(owner.id))
    # Constraints first: each is followed by its index.
    parts = sorted(
        listed_parts(owner, postgres), key=lambda p: (p.class_id != oids.PG_CONSTRAINT, p.oid)
    )
    yield from dict.fromkeys(
        e for p in parts for e in _with_index(owner, _Entry(p.class_id, p.oid))
    )


def _defaults(owner: Descriptor, *positions: int) -> Iterator[_Entry]:
    for position in positions:
        if position < len(columns_of(owner)) and columns_of(owner)[position].default is not None:
            number = _column_entry(owner, position).column
            yield _Entry(oids.PG_ATTRDEF, oids.default_oid(owner.id, number))
