"""information_schema: tables, columns, constraints, views and sequences.

As the standard has it, a role sees what it owns or has some privilege on. Domain types of the
standard's views are their base types here. Source: PostgreSQL docs, "The Information Schema".
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING

from sql.access import acl
from sql.catalog.descriptor import Column, Relation, Sequence, Table, View
from sql.catalog.descriptors.collations import collation_oid
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.inheritance.identities import shown_column
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.listed.not_nulls import listed_not_nulls
from sql.catalog.lookup.collation_names import collation_by_id
from sql.catalog.lookup.standard_domains import domain_of
from sql.functions.builtin import REGISTRY
from sql.functions.definitions.stored_text import (
    check_expression,
    check_text,
    printable_check,
    tree_text,
    with_names,
)
from sql.functions.implementation import FUNCTIONS
from sql.functions.information.information_schema import TYPE_FACTS
from sql.functions.information.updatable import EVENT_BITS, takes_rows, writable_events
from sql.functions.naming.object_names import type_place
from sql.system_catalogs.producers.collations import all_collations
from sql.system_catalogs.registry import Record, listed_tables, live_table, role_table
from sql.types.base import NO_TYPMOD
from sql.types.catalog import (
    known_type,
    type_by_oid,
)
from sql.types.domains import type_collation
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.base import Descriptor, InSchema
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import SqlType


class RoleView:
    """A database as one role may see it."""

    def __init__(self, catalog: CatalogView, session: Catalog) -> None:
        role_id = session.user_id
        self.session = session
        self.catalog = catalog
        self.database = catalog.database.name
        self.superuser = acl.is_superuser(catalog.snapshot, role_id)
        self.roles = acl.roles_of(catalog.snapshot, role_id, catalog.database_id)
        self.role_id = role_id

    def may_see(self, relation: Relation) -> bool:
        """Tell whether the role owns the relation or holds something on it or on a column."""
        if self.superuser or relation.owner in self.roles:
            return True
        if self._held(relation):
            return True
        return any(
            acl.held_on_column(column.acl, self.roles) for column in acl.columns_of(relation)
        )

    def may_see_constraints(self, table: Table | View) -> bool:
        """Tell whether the role owns the table or holds more on it than to read."""
        return self.owns(table) or bool(
            (self._held(table) - {"r"})
            or any(
                acl.held_on_column(column.acl, self.roles) - {"r"}
                for column in acl.columns_of(table)
            )
        )

    def columns(self, table: Table) -> list[Column]:
        """Return the columns on which the role holds something."""
        if self.may_use_all_columns(table):
            return list(table.visible_columns)
        return [c for c in table.visible_columns if acl.held_on_column(c.acl, self.roles)]

    def may_use_all_columns(self, relation: Relation) -> bool:
        """Tell whether the role holds something on every column by the relation's own list."""
        return self.owns(relation) or bool(self._held(relation) & {*acl.ALL_PRIVILEGES["column"]})

    def _held(self, target: Descriptor) -> set[str]:
        snapshot, database_id = self.catalog.snapshot, self.catalog.database_id
        return acl.held(snapshot, self.role_id, target, database_id)

    def owns(self, target: Descriptor) -> bool:
        """Tell whether the role has the owner's rights."""
        return self.superuser or target.owner in self.roles

    def may_use(self, target: Descriptor) -> bool:
        """Tell whether the role owns an object that is no relation, or has its one privilege."""
        return self.owns(target) or bool(self._held(target))

    def tables(self) -> Iterator[Table]:
        """Yield the tables the role may see."""
        return (table for table in self.catalog.plain_tables if self.may_see(table))

    def views(self) -> Iterator[View]:
        """Yield the views the role may see."""
        return (view for view in self.catalog.views if self.may_see(view))

    def text(self, owner: Descriptor, expression: Expression | None) -> str | None:
        """Return a stored expression as SQL."""
        if expression is None:
            return None
        return with_names(self.session, tree_text(self.session.printable(owner, expression)))

    def type_named(self, prefix: str, oid: int) -> Record:
        """Return the three columns that name a type."""
        place = type_place(self.session, oid)
        assert place is not None, oid
        return self.named(prefix, place.schema_id, place.own_name)

    def collation_named(self, name: str) -> Record:
        """Return the three columns that name a collation, none for the default one."""
        found = collation_by_id(self.session.snapshot, collation_oid(name))
        return {} if found is None or found.provider == "d" else self.place("collation", found)

    def place(self, prefix: str, target: InSchema) -> Record:
        """Return the three columns that name an object."""
        return self.named(prefix, target.schema_id, target.name)

    def named(self, prefix: str, schema_id: int, name: str) -> Record:
        """Return ``<prefix>_catalog``, ``_schema`` and ``_name``."""
        return {
            f"{prefix}_catalog": self.database,
            f"{prefix}_schema": self.catalog.schema_names[schema_id],
            f"{prefix}_name": name,
        }


Producer = Callable[[RoleView], Iterable[Record]]


def information_table(*names: str) -> Callable[[Producer], Producer]:
    """Register a producer of what a role may see."""

    def register(producer: Producer) -> Producer:
        for name in names:
            _register(name, producer)
        return producer

    return register


def _register(name: str, producer: Producer) -> None:
    @role_table(f"information_schema.{name}")
    def records(view: CatalogView, session: Catalog) -> Iterable[Record]:
        return producer(RoleView(view, session))


def yes(value: object) -> str:
    """Return YES or NO."""
    return "YES" if value else "NO"


@information_table("information_schema_catalog_name")
def _catalog_name(view: RoleView) -> Iterator[Record]:
    yield {"catalog_name": view.database}


@information_table("schemata")
def _schemata(view: RoleView) -> Iterator[Record]:
    snapshot, database_id = view.catalog.snapshot, view.catalog.database_id
    stored = {schema.id: schema for schema in view.catalog.schemas}
    for schema_id, name in view.catalog.schema_names.items():
        schema = stored.get(schema_id)  # Everybody may use the built-in ones.
        owner = 10 if schema is None else schema.owner
        if schema_id != view.catalog.annex_id and (
            schema is None
            or owner in view.roles
            or acl.held(snapshot, view.role_id, schema, database_id)
        ):
            yield {
                "catalog_name": view.database,
                "schema_name": name,
                "schema_owner": view.catalog.role_name(owner),
            }


@information_table("tables")
def _tables(view: RoleView) -> Iterator[Record]:
    for table in view.tables():
        kind = "BASE TABLE" if table.foreign is None else "FOREIGN"
        yield {
            **view.place("table", table),
            "table_type": "LOCAL TEMPORARY" if table.temporary_session else kind,
            "is_insertable_into": yes(takes_rows(view.catalog.snapshot.get, table)),
            "is_typed": yes(table.of_type),
            **(view.type_named("user_defined_type", table.of_type) if table.of_type else {}),
            "commit_action": "PRESERVE" if table.temporary_session else None,
        }
    for item in view.views():
        yield {
            **view.place("table", item),
            "table_type": "VIEW",
            "is_insertable_into": yes("insert" in _writable_events(view, item)),
            "is_typed": "NO",
        }
    for system in () if view.catalog.is_part else listed_tables(view.catalog.postgres):
        yield {
            **view.named("table", system.schema_id, system.name),
            "table_type": "VIEW" if system.is_view else "BASE TABLE",
            "is_insertable_into": "NO",
            "is_typed": "NO",
        }


def _writable_events(view: RoleView, item: View, column: str = "") -> set[str]:
    """Return what can be done to a view, or to a column of it, without triggers."""
    find, columns = view.catalog.snapshot.get, frozenset({column}) if column else None
    bits = writable_events(find, REGISTRY, item, with_triggers=False, columns=columns)
    return {event for event, bit in EVENT_BITS.items() if bits & bit}


def data_type(sql_type: SqlType) -> str:
    """Return what the standard calls a type."""
    if sql_type.is_array and sql_type.kind != "d":
        return "ARRAY"
    return "USER-DEFINED" if sql_type.descriptor_id else sql_type.display_name


def type_columns(sql_type: SqlType, typmod: int) -> Record:
    """Return the columns that describe a data type."""
    facts = {name: fact(sql_type.oid, typmod) for name, fact in TYPE_FACTS.items()}
    return {"data_type": data_type(sql_type), **facts}


@information_table("columns")
def _columns(view: RoleView) -> Iterator[Record]:
    for table in view.tables():
        for column in view.columns(table):
            yield _column(view, table, column)
    for item in view.views():
        is_whole = view.may_use_all_columns(item)
        for number, out in enumerate(item.columns, 1):
            if not (is_whole or acl.held_on_column(out.acl, view.roles)):
                continue
            sql_type = type_by_oid(out.type_oid)
            assert sql_type is not None, out
            yield {
                **view.place("table", item),
                **_plain_column(view, out.name, number, sql_type, out.typmod),
                **view.collation_named(out.collation),
                "is_updatable": yes(_writable_events(view, item, out.name) >= {"update", "delete"}),
                "column_default": view.text(item, out.default),
            }
    for system in () if view.catalog.is_part else listed_tables(view.catalog.postgres):
        typmods = system.typmods or (NO_TYPMOD,) * len(system.columns)
        columns = zip(system.columns, typmods, strict=True)
        for number, ((name, sql_type), typmod) in enumerate(columns, 1):
            yield {
                **view.named("table", system.schema_id, system.name),
                **_plain_column(view, name, number, sql_type, typmod),
                "is_updatable": "NO",
            }


def _plain_column(view: RoleView, name: str, number: int, sql_type: SqlType, typmod: int) -> Record:
    domain = domain_of(view.catalog.snapshot, sql_type.oid)
    collation = type_collation(sql_type)
    if domain is not None:
        sql_type, typmod = known_type(domain.base_oid), domain.typmod
    return {
        "column_name": name,
        "ordinal_position": number,
        "is_nullable": yes(domain is None or not domain.not_null),
        **type_columns(sql_type, typmod),
        **view.collation_named(collation),
        **({} if domain is None else view.place("domain", domain)),
        **view.type_named("udt", sql_type.oid),
        "dtd_identifier": str(number),
        "is_self_referencing": "NO",
        "is_identity": "NO",
        "identity_cycle": "NO",
        "is_generated": "NEVER",
    }


def _column(view: RoleView, table: Table, column: Column) -> Record:
    result = {
        **view.place("table", table),
        **_plain_column(view, column.name, column.number, column.type, column.typmod),
        **view.collation_named(column.collation),
        "column_default": view.text(table, column.default),
        "is_updatable": yes(takes_rows(view.catalog.snapshot.get, table)),
    }
    if column.refuses_null:
        result["is_nullable"] = "NO"
    if column.generated is not None:
        result |= {
            "is_generated": "ALWAYS",
            "generation_expression": view.text(table, column.generated),
        }
    if identity := shown_column(view.catalog, table, column).identity:
        result |= {"is_identity": "YES", "identity_generation": identity.upper()}
    sequence = view.catalog.snapshot.get(column.sequence_id)
    if column.identity and isinstance(sequence, Sequence):
        result |= {
            "identity_start": str(sequence.start),
            "identity_increment": str(sequence.increment),
            "identity_maximum": str(sequence.max_value),
            "identity_minimum": str(sequence.min_value),
            "identity_cycle": yes(sequence.cycle),
        }
    return result


@information_table("table_constraints")
def _table_constraints(view: RoleView) -> Iterator[Record]:
    for table in filter(view.may_see_constraints, view.catalog.plain_tables):
        for check in table.checks:
            yield {**_constraint(view, table, check.name, "CHECK"), "enforced": yes(check.enforced)}
        for index in all_indexes(table):
            if index.constraint and index.is_key:
                kind = "PRIMARY KEY" if index.primary else "UNIQUE"
                row = _constraint(view, table, index.name, kind)
                yield {
                    **row,
                    "is_deferrable": yes(index.deferrable),
                    "initially_deferred": yes(index.initially_deferred),
                    "nulls_distinct": None if index.primary else yes(not index.nulls_not_distinct),
                }
        for key in table.foreign_keys:
            yield {
                **_constraint(view, table, key.name, "FOREIGN KEY"),
                "is_deferrable": yes(key.deferrable),
                "initially_deferred": yes(key.initially_deferred),
                "enforced": yes(key.enforced),
            }
        for name in _not_null_names(view, table).values():
            yield _constraint(view, table, name, "CHECK")


def _not_null_names(view: RoleView, owner: Table | Domain) -> dict[str, str]:
    """Return the names of NOT NULL constraints by their columns; 15 makes them of numbers."""
    listed = listed_not_nulls(owner, view.catalog.postgres)
    if isinstance(owner, Domain):
        return {"VALUE": listed[0].name} if listed else {}
    return {
        column.name: listed[column.position].name
        if column.position in listed
        else f"{owner.schema_id}_{owner.id}_{column.number}_not_null"
        for column in owner.visible_columns
        if column.refuses_null
    }


def _constraint(view: RoleView, table: Table, name: str, kind: str) -> Record:
    return {
        **view.named("constraint", table.schema_id, name),
        **view.place("table", table),
        "constraint_type": kind,
        "is_deferrable": "NO",
        "initially_deferred": "NO",
        "enforced": "YES",
    }


@information_table("check_constraints")
def _check_constraints(view: RoleView) -> Iterator[Record]:
    for owner in view.catalog.subjects:
        if isinstance(owner, Table | Domain) and view.owns(owner):
            for stored in owner.checks:
                check = printable_check(view.session, owner, stored)
                if Change.CHECK_CLAUSES in view.catalog.postgres.changes:
                    text = tree_text(check_expression(owner, check))
                else:
                    text = check_text(owner, check)
                yield {
                    **view.named("constraint", owner.schema_id, check.name),
                    "check_clause": with_names(view.session, text),
                }
    for owner in view.catalog.subjects:
        if isinstance(owner, Table | Domain) and view.owns(owner):
            for column, name in _not_null_names(view, owner).items():
                yield {
                    **view.named("constraint", owner.schema_id, name),
                    "check_clause": f"{column} IS NOT NULL",
                }


@information_table("key_column_usage")
def _key_column_usage(view: RoleView) -> Iterator[Record]:
    for table in view.tables():
        seen = {column.position for column in view.columns(table)}
        for index in all_indexes(table):
            if not (index.constraint and index.is_key):
                continue
            for number, index_key in enumerate(index.keys, 1):
                if index_key.position not in seen:
                    continue
                yield {
                    **view.named("constraint", table.schema_id, index.name),
                    **view.place("table", table),
                    "column_name": table.columns[index_key.position].name,
                    "ordinal_position": number,
                }
        for key in table.foreign_keys:
            target = view.catalog.snapshot.table(key.referenced_table_id)
            assert target is not None
            index = next(i for i in all_indexes(target) if i.index_id == key.referenced_index_id)
            order = [k.position for k in index.keys]
            for number, (position, referenced) in enumerate(
                zip(key.columns, key.referenced_columns, strict=True), 1
            ):
                if position not in seen:
                    continue
                yield {
                    **view.named("constraint", table.schema_id, key.name),
                    **view.place("table", table),
                    "column_name": table.columns[position].name,
                    "ordinal_position": number,
                    "position_in_unique_constraint": order.index(referenced) + 1,
                }


@information_table("referential_constraints")
def _referential_constraints(view: RoleView) -> Iterator[Record]:
    for table in filter(view.may_see_constraints, view.catalog.plain_tables):
        for key in table.foreign_keys:
            target = view.catalog.snapshot.table(key.referenced_table_id)
            assert target is not None
            index = next(i for i in all_indexes(target) if i.index_id == key.referenced_index_id)
            unique = (
                view.named("unique_constraint", target.schema_id, index.name)
                if index.constraint
                else {}
            )
            yield {
                **view.named("constraint", table.schema_id, key.name),
                **unique,
                "match_option": "FULL" if key.match_full else "NONE",
                "update_rule": key.on_update.upper(),
                "delete_rule": key.on_delete.upper(),
            }


@information_table("constraint_column_usage")
def _constraint_column_usage(view: RoleView) -> Iterator[Record]:
    from sql.ddl.expressions.rewrite import columns_in  # noqa: PLC0415 - one function

    for table in view.catalog.tables:
        used: list[tuple[Table, str, str]] = []
        for check in table.checks:
            used.extend((table, name, check.name) for name in columns_in(check.expression))
        for position, own in listed_not_nulls(table, view.catalog.postgres).items():
            used.append((table, table.columns[position].name, own.name))
        for index in all_indexes(table):
            if index.constraint and index.is_key:
                names = (table.columns[k.position].name for k in index.keys)
                used.extend((table, name, index.name) for name in names)
        for key in table.foreign_keys:
            target = view.catalog.snapshot.table(key.referenced_table_id)
            assert target is not None
            names = (target.columns[p].name for p in key.referenced_columns)
            used.extend((target, name, key.name) for name in names)
        for owner, column_name, constraint_name in used:
            if view.owns(owner):
                yield {
                    **view.place("table", owner),
                    "column_name": column_name,
                    **view.named("constraint", table.schema_id, constraint_name),
                }


@information_table("constraint_table_usage")
def _constraint_table_usage(view: RoleView) -> Iterator[Record]:
    for table in view.catalog.tables:
        for index in all_indexes(table):
            if index.constraint and index.is_key and view.owns(table):
                yield {
                    **view.place("table", table),
                    **view.named("constraint", table.schema_id, index.name),
                }
        for key in table.foreign_keys:
            target = view.catalog.snapshot.table(key.referenced_table_id)
            assert target is not None
            if view.owns(target):
                yield {
                    **view.place("table", target),
                    **view.named("constraint", table.schema_id, key.name),
                }


@live_table("information_schema.views")
def _views(context: ExecutionContext, catalog: CatalogView) -> Iterator[Record]:
    define = FUNCTIONS["pg_get_viewdef(oid)"].function
    view = RoleView(catalog, context.catalog)
    for item in view.views():
        writable = _writable_events(view, item)
        instead = {e for each in item.triggers if each.timing == "instead of" for e in each.events}
        yield {
            **view.place("table", item),
            "view_definition": define(context, item.id) if view.owns(item) else None,
            "check_option": item.check_option.upper() or "NONE",
            "is_updatable": yes(writable >= {"update", "delete"}),
            "is_insertable_into": yes("insert" in writable),
            "is_trigger_updatable": yes("update" in instead),
            "is_trigger_deletable": yes("delete" in instead),
            "is_trigger_insertable_into": yes("insert" in instead),
        }


def _used_by_views(view: RoleView) -> Iterator[tuple[View, Relation, int]]:
    for item in view.catalog.views:
        for relation_id, position in item.depends_on:
            found = view.catalog.snapshot.get(relation_id)
            if isinstance(found, (Table, View)) and view.owns(found):
                yield item, found, position


@information_table("view_table_usage")
def _view_table_usage(view: RoleView) -> Iterator[Record]:
    seen: set[tuple[int, int]] = set()
    for item, relation, _ in _used_by_views(view):
        if (item.id, relation.id) not in seen:
            seen.add((item.id, relation.id))
            yield {**view.place("view", item), **view.place("table", relation)}


@information_table("view_column_usage")
def _view_column_usage(view: RoleView) -> Iterator[Record]:
    for item, relation, position in _used_by_views(view):
        if position >= 0 and isinstance(relation, (Table, View)):
            yield {
                **view.place("view", item),
                **view.place("table", relation),
                "column_name": relation.columns[position].name,
            }


@information_table("sequences")
def _sequences(view: RoleView) -> Iterator[Record]:
    for sequence in view.catalog.sequences:
        if sequence.identity or not view.may_see(sequence):
            continue
        sql_type = type_by_oid(sequence.type_oid)
        assert sql_type is not None
        yield {
            **view.place("sequence", sequence),
            **type_columns(sql_type, -1),
            "start_value": str(sequence.start),
            "minimum_value": str(sequence.min_value),
            "maximum_value": str(sequence.max_value),
            "increment": str(sequence.increment),
            "cycle_option": yes(sequence.cycle),
        }


@information_table("character_sets")
def _character_sets(view: RoleView) -> Iterator[Record]:
    yield {
        "character_set_name": "UTF8",
        "character_repertoire": "UCS",
        "form_of_use": "UTF8",
        "default_collate_catalog": view.database,
        "default_collate_schema": "pg_catalog",
        "default_collate_name": "C.UTF-8",
    }


@information_table("collations")
def _collations(view: RoleView) -> Iterator[Record]:
    for each in all_collations(view.catalog):
        yield {**view.place("collation", each), "pad_attribute": "NO PAD"}
