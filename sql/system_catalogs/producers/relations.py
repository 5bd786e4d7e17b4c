"""pg_class and what hangs on it: attributes, indexes, constraints, dependencies.

Numbers that nodedb does not store are derived from those it does: a default's OID from table and
column. Source: PostgreSQL docs, "System Catalogs".
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

from sql.ast.query import ColumnRef, IsNull
from sql.binder.exclusion import operator_oid
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    PG_CATALOG_ID,
    SUPERUSER_ID,
    Column,
    ForeignKey,
    Index,
    IndexKey,
    LargeObject,
    Sequence,
    Table,
)
from sql.catalog.descriptors.collations import collation_oid
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.inheritance.identities import shown_column
from sql.catalog.inheritance.partitioned_indexes import (
    all_indexes,
    attached_index,
    find_index,
    is_valid,
    partitions_of,
)
from sql.catalog.listed.key_triggers import shows_triggers
from sql.catalog.listed.listed_parts import column_comments
from sql.catalog.listed.not_nulls import listed_not_nulls, oid_of_not_null, parent_count
from sql.catalog.listed.system_oids import PG_CLASS, PG_LARGEOBJECT, default_oid
from sql.catalog.lookup.job_view import is_listed_as_table
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION
from sql.ddl.distribution.distribution import distribution_of
from sql.ddl.distribution.tenant_columns import has_tenant_rule
from sql.ddl.expressions.rewrite import columns_in
from sql.ddl.naming.names import index_column_names
from sql.ddl.tables.table_settings import storage_of
from sql.functions.definitions.partition_texts import bound_reference
from sql.functions.definitions.stored_text import check_expression, stored_text
from sql.functions.information.descriptions import built_in_comments, comments_of
from sql.functions.information.shown_statistics import shown_sizes
from sql.system_catalogs.producers.index_classes import class_oid, method_oid, stored_key_type
from sql.system_catalogs.producers.static import static_rows
from sql.system_catalogs.registry import Record, system_table
from sql.system_catalogs.system_columns import system_tables
from sql.types.array import ArrayValue
from sql.types.catalog import (
    BPCHAR,
    INT4,
    NAME,
    TEXT,
    VARCHAR,
    known_type,
    type_by_oid,
)
from sql.types.domains import type_collation
from sql.types.methods import is_text_like
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.ast.query import Expression
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.types.base import SqlType

HEAP: Final = 2
DEFAULT_COLLATION: Final = 100
C_COLLATION: Final = 950
_ACTIONS: Final = {
    "no action": "a",
    "restrict": "r",
    "cascade": "c",
    "set null": "n",
    "set default": "d",
}
_SYSTEM_COLUMNS: Final = (
    ("tableoid", 26, -6),
    ("cmax", 29, -5),
    ("xmax", 28, -4),
    ("cmin", 29, -3),
    ("xmin", 28, -2),
    ("ctid", 27, -1),
)


def attribute_numbers(owner: object, positions: Iterable[int]) -> tuple[int, ...]:
    """Return pg_attribute.attnum of positions in a relation or composite type."""
    if isinstance(owner, Table):
        return tuple(owner.columns[position].number for position in positions)
    return tuple(position + 1 for position in positions)


def collation_of(sql_type: SqlType, name: str = "") -> int:
    """Return pg_attribute.attcollation."""
    if name := name or type_collation(sql_type):
        return collation_oid(name)
    base = (sql_type.element or sql_type).base
    if base is NAME:
        return C_COLLATION
    return DEFAULT_COLLATION if base in (TEXT, VARCHAR, BPCHAR) or is_text_like(base) else 0


def key_collation_of(table: Table, key: IndexKey) -> int:
    """Return the OID of the collation that a key has, by a clause or by itself."""
    own = table.columns[key.position].collation if key.position >= 0 else key.own_collation
    return collation_of(key_type(table, key), key.collation or own)


def key_type(table: Table, key: IndexKey) -> SqlType:
    """Return the type of an index key."""
    if key.expression is None:
        return table.columns[key.position].type
    found = type_by_oid(key.type_oid)
    assert found is not None, key
    return found


def _class_row(oid: int, name: str, schema_id: int, owner: int, kind: str, width: int) -> Record:
    return {
        "oid": oid,
        "relname": name,
        "relnamespace": schema_id,
        "reltype": oid if kind in "rpvmcf" else 0,
        "reloftype": 0,
        "relowner": owner,
        "relam": 0,
        "relfilenode": oid if kind in "riS" else 0,
        "reltablespace": 0,
        "relpages": 0,
        "reltuples": -1.0 if kind == "r" else 0.0,
        "relallvisible": 0,
        "relallfrozen": 0,
        "reltoastrelid": 0,
        "relhasindex": False,
        "relisshared": False,
        "relpersistence": "p",
        "relkind": kind,
        "relnatts": width,
        "relchecks": 0,
        "relhasrules": kind == "v",
        "relhastriggers": False,
        "relhassubclass": False,
        "relrowsecurity": False,
        "relforcerowsecurity": False,
        "relispopulated": True,
        "relreplident": "d" if kind in "rpm" else "n",
        "relispartition": False,
        "relrewrite": 0,
        "relfrozenxid": 0,
        "relminmxid": 0,
    }


def _persistence(relation: Table | Sequence) -> str:
    return "t" if relation.temporary_session else "u" if relation.unlogged else "p"


def _table_options(view: CatalogView, table: Table) -> tuple[tuple[str, str], ...]:
    """Show a fixed distribution only where a restore would otherwise shard the table.

    Elsewhere it is left out, so that PostgreSQL can load the dump. The options of a TOAST table are
    left out as in PostgreSQL for a table that has none.
    """
    options = tuple(each for each in table.options if not each[0].startswith("toast."))
    is_fixed = table.has_fixed_distribution and not table.foreign
    if (
        is_fixed
        and has_tenant_rule(view.snapshot, view.database_id)
        and DISTRIBUTE_BY not in dict(table.options)
    ):
        return *options, (DISTRIBUTION, distribution_of(table))
    return options


def _reloptions(options: tuple[tuple[str, str], ...]) -> ArrayValue | None:
    return ArrayValue(tuple(f"{k}={v}" for k, v in options)) if options else None


@system_table("pg_class")
def pg_class(view: CatalogView) -> Iterator[Record]:
    """Tables, their indexes, views, sequences, and the system tables themselves."""
    for system in () if view.is_part else system_tables(view.postgres):
        kind = "v" if system.is_view else "r"
        width = len(system.columns)
        yield {
            **_class_row(system.oid, system.name, system.schema_id, SUPERUSER_ID, kind, width),
            "relam": 0 if system.is_view else HEAP,
            "relacl": ArrayValue((f"=r/{view.role_name(SUPERUSER_ID)}",)),
        }
    for table in view.tables:
        numbers = sum(1 for column in table.columns if not column.hidden)
        stored = table.stored_query
        kind = "m" if stored is not None else "r" if table.partitioning is None else "p"
        kind = kind if table.foreign is None else "f"
        yield {
            **_class_row(table.id, table.name, table.schema_id, table.owner, kind, numbers),
            "reloftype": table.of_type,
            "relrowsecurity": table.has_row_security,
            "relforcerowsecurity": table.forces_row_security,
            "relhasrules": stored is not None or bool(table.rules),
            "relispopulated": stored is None or stored.is_populated,
            "relam": 0 if kind == "f" else table.method_id or (0 if kind == "p" else HEAP),
            "relfilenode": 0 if kind in "pf" else table.storage_id,
            "relispartition": table.is_partition,
            "relpartbound": bound_reference(table.id) if table.is_partition else None,
            "relhasindex": bool(table.primary_name or table.indexes),
            "relchecks": len(table.checks) + _not_nulls_among_checks(view, table),
            "relreplident": table.replica_identity,
            "relhassubclass": bool(table.child_ids),
            "relhastriggers": shows_triggers(view.snapshot, table, view.postgres),
            "relpersistence": _persistence(table),
            **shown_sizes(table),
            "relacl": view.table_acl(table.acl, table.owner),
            "reloptions": _reloptions(_table_options(view, table)),
        }
        index_kind = "i" if table.partitioning is None else "I"
        partitions = partitions_of(view.snapshot, table)
        for index in all_indexes(table):
            width = len(index.keys) + len(index.include)
            yield {
                **_class_row(index.id, index.name, table.schema_id, table.owner, index_kind, width),
                "relispartition": bool(index.parent_oid),
                "relhassubclass": any(attached_index(each, index.id) for each in partitions),
                "relam": method_oid(view, index.method),
                "relpersistence": _persistence(table),
                "reloptions": _reloptions(index.options),
                **shown_sizes(table, index.index_id),
            }
    for item in view.views:
        kind = "r" if is_listed_as_table(view.snapshot, item) else "v"
        yield {
            **_class_row(item.id, item.name, item.schema_id, item.owner, kind, len(item.columns)),
            "relhastriggers": bool(item.triggers),
            "relacl": view.table_acl(item.acl, item.owner),
            "reloptions": _reloptions(item.options),
            "relpersistence": "t" if item.temporary_session else "p",
        }
    for sequence in view.sequences:
        yield {
            **_class_row(sequence.id, sequence.name, sequence.schema_id, sequence.owner, "S", 3),
            "relacl": view.acl(sequence.acl),
            "reltuples": 1.0,
            "relpages": 1,
            "relpersistence": _persistence(sequence),
        }
    for each in view.defined(Composite):
        yield _class_row(each.id, each.name, each.schema_id, each.owner, "c", len(each.attributes))


@cache
def built_in_types() -> dict[int, Record]:
    """Return the rows of pg_type that never change, by OID."""
    return {row["oid"]: row for row in static_rows("pg_type")}


def alignment_of(sql_type: SqlType) -> str:
    """Return pg_type.typalign."""
    base = sql_type.base
    if not base.descriptor_id:
        return str(built_in_types()[base.oid]["typalign"])
    inner = base.element or base.subtype or base.member
    return "d" if base.kind == "c" or (inner and alignment_of(inner) == "d") else "i"


def _attribute(
    view: CatalogView, relation_id: int, name: str, sql_type: SqlType, number: int
) -> Record:
    by_value = sql_type.length in (1, 2, 4, 8)
    return {
        "attrelid": relation_id,
        "attname": name,
        "atttypid": sql_type.oid,
        "attstattarget": view.statistics_target(-1),
        "attlen": sql_type.length,
        "attnum": number,
        "attndims": int(sql_type.is_array and sql_type.kind != "d"),
        "attcacheoff": -1,
        "atttypmod": -1,
        "attbyval": by_value,
        "attalign": alignment_of(sql_type),
        "attstorage": storage_of(sql_type),
        "attcompression": "",
        "attnotnull": False,
        "atthasdef": False,
        "atthasmissing": False,
        "attidentity": "",
        "attgenerated": "",
        "attisdropped": False,
        "attislocal": True,
        "attinhcount": 0,
        "attcollation": collation_of(sql_type),
    }


def _shows_not_null(view: CatalogView, column: Column) -> bool:
    """Return attnotnull. Under 15 it stands for a plain NOT NULL, which a dump makes of it."""
    if column.not_null_constraint is None or Change.NOT_NULL_CONSTRAINTS in view.postgres.changes:
        return column.refuses_null
    return column.not_null and not column.not_null_constraint.no_inherit


def _column(view: CatalogView, table: Table, column: Column) -> Record:
    column = shown_column(view, table, column)
    result = {
        **_attribute(view, table.id, column.name, column.type, column.number),
        "attstattarget": view.statistics_target(column.statistics_target),
        "atttypmod": column.typmod,
        "attnotnull": _shows_not_null(view, column),
        "atthasdef": column.default is not None or column.generated is not None,
        "atthasmissing": bool(column.missing_value),
        "attidentity": column.identity[:1] and ("a" if column.identity == "always" else "d"),
        "attgenerated": "" if column.generated is None else "v" if column.is_virtual else "s",
        "attcollation": collation_of(column.type, column.collation),
        "attacl": view.acl(column.acl),
        "attislocal": column.is_local,
        "attinhcount": column.inherited,
        "attstorage": column.storage or storage_of(column.type),
        "attcompression": column.compression,
        "attoptions": _reloptions(column.options),
        "attfdwoptions": _reloptions(column.foreign_options),
    }
    if column.dropped:
        result.update(atttypid=0, attisdropped=True)
    return result


@system_table("pg_attribute")
def pg_attribute(view: CatalogView) -> Iterator[Record]:
    """Columns of everything in pg_class."""
    for system in () if view.is_part else system_tables(view.postgres):
        for number, listed in enumerate(system.columns, 1):
            shown = _attribute(view, system.oid, listed.name, listed.type, number)
            yield {**shown, "atttypmod": listed.typmod}
    for table in view.tables:
        for name, type_oid, number in _SYSTEM_COLUMNS:
            sql_type = type_by_oid(type_oid)
            assert sql_type is not None
            granted = {"attacl": view.acl(dict(table.system_acls).get(number))}
            yield {
                **_attribute(view, table.id, name, sql_type, number),
                "attnotnull": True,
                **granted,
            }
        for column in table.columns:
            if not column.hidden:
                yield _column(view, table, column)
        for index in all_indexes(table):
            yield from _index_attributes(view, table, index)
    for item in view.views:
        for number, out in enumerate(item.columns, 1):
            sql_type = type_by_oid(out.type_oid)
            assert sql_type is not None, out
            yield {
                **_attribute(view, item.id, out.name, sql_type, number),
                "atttypmod": out.typmod,
                "attcollation": collation_of(sql_type, out.collation),
                "atthasdef": out.default is not None,
                "attacl": view.acl(out.acl),
            }
    for sequence in view.sequences:
        for number, (name, type_oid) in enumerate(
            (("last_value", 20), ("log_cnt", 20), ("is_called", 16)), 1
        ):
            sql_type = type_by_oid(type_oid)
            assert sql_type is not None
            yield {**_attribute(view, sequence.id, name, sql_type, number), "attnotnull": True}
    for composite in view.defined(Composite):
        yield from _composite_attributes(view, composite)


def _composite_attributes(view: CatalogView, composite: Composite) -> Iterator[Record]:
    for number, each in enumerate(composite.attributes, 1):
        sql_type = INT4 if each.dropped else known_type(each.type_oid)
        yield {
            **_attribute(view, composite.id, each.name, sql_type, number),
            "atttypid": each.type_oid,
            "atttypmod": each.typmod,
            "attisdropped": each.dropped,
            "attcollation": collation_of(sql_type, each.collation),
        }


def _index_attributes(view: CatalogView, table: Table, index: Index) -> Iterator[Record]:
    parts: list[str | Expression] = [
        key.expression if key.expression is not None else table.columns[key.position].name
        for key in index.keys
    ]
    parts.extend(table.columns[position].name for position in index.include)
    types = [key_type(table, key) for key in index.keys]
    types.extend(table.columns[position].type for position in index.include)
    typmods = [
        key.typmod if key.position < 0 else table.columns[key.position].typmod for key in index.keys
    ]
    typmods.extend(table.columns[position].typmod for position in index.include)
    columns = zip(index_column_names(parts), types, typmods, strict=True)
    for number, (name, sql_type, typmod) in enumerate(columns, 1):
        key = index.keys[number - 1] if number <= len(index.keys) else None
        chosen = key.chosen_class if key else None
        stored = stored_key_type(view, key, sql_type, index.method) if key else sql_type
        options = tuple(map("=".join, chosen.options)) if chosen else ()
        yield {
            **_attribute(view, index.id, name, stored, number),
            "atttypmod": typmod if stored is sql_type else -1,
            "attcollation": key_collation_of(table, key) if key else 0,
            "attoptions": ArrayValue(options) if options else None,
            "attstattarget": view.statistics_target(key.statistics_target if key else -1),
        }


@system_table("pg_inherits")
def pg_inherits(view: CatalogView) -> Iterator[Record]:
    """Child tables and partitions with their parents; the indexes of partitions likewise."""
    for table in view.tables:
        is_leaving = any(
            above.partitioning.detaching and above.partitioning.detaching.table_id == table.id
            for above in filter(None, map(view.snapshot.table, table.parent_ids))
            if above.partitioning is not None
        )
        links = [(table.id, parent, number) for number, parent in enumerate(table.parent_ids, 1)]
        links.append((table.primary_id, table.primary_parent_oid, 1))
        links += ((index.id, index.parent_oid, 1) for index in table.indexes)
        for child, parent, number in links:
            if child and parent:
                yield {
                    "inhrelid": child,
                    "inhparent": parent,
                    "inhseqno": number,
                    "inhdetachpending": is_leaving and child == table.id,
                }


@system_table("pg_attrdef")
def pg_attrdef(view: CatalogView) -> Iterator[Record]:
    """Defaults and generation expressions.

    ``adbin`` is their SQL text with regclass constants by OID; pg_get_expr names those.
    """
    for table in view.tables:
        for column in table.visible_columns:
            expression = column.generated if column.generated is not None else column.default
            if expression is not None:
                yield _default_row(table.id, column.number, expression)
    for item in view.views:
        for number, out in enumerate(item.columns, 1):
            if out.default is not None:
                yield _default_row(item.id, number, out.default)


def _default_row(relation_id: int, number: int, expression: Expression) -> Record:
    return {
        "oid": default_oid(relation_id, number),
        "adrelid": relation_id,
        "adnum": number,
        "adbin": stored_text(expression),
    }


@system_table("pg_index")
def pg_index(view: CatalogView) -> Iterator[Record]:
    """Indexes."""
    for table in view.tables:
        for index in all_indexes(table):
            positions = [key.position for key in index.keys]
            numbers = tuple(
                table.columns[p].number if p >= 0 else 0 for p in (*positions, *index.include)
            )
            expressions = [
                stored_text(key.expression) for key in index.keys if key.expression is not None
            ]
            options = tuple(key.descending + 2 * key.nulls_first for key in index.keys)
            yield {
                "indexrelid": index.id,
                "indrelid": table.id,
                "indnatts": len(numbers),
                "indnkeyatts": len(index.keys),
                "indisunique": index.is_key,
                "indnullsnotdistinct": index.nulls_not_distinct,
                "indisprimary": index.primary,
                "indisexclusion": bool(index.operators),
                "indimmediate": not index.deferrable,
                "indisclustered": index.id == table.clustered_index,
                "indisvalid": is_valid(view.snapshot, table, index),
                "indcheckxmin": False,
                "indisready": index.state != "delete_only",
                "indislive": True,
                "indisreplident": index.id == table.replica_index,
                "indkey": vector(numbers),
                "indcollation": vector(tuple(key_collation_of(table, key) for key in index.keys)),
                "indclass": vector(
                    tuple(
                        class_oid(view, key, key_type(table, key), index.method)
                        for key in index.keys
                    )
                ),
                "indoption": vector(options),
                "indexprs": ", ".join(expressions) if expressions else None,
                "indpred": stored_text(index.predicate) if index.predicate is not None else None,
            }


def vector(numbers: tuple[int, ...]) -> ArrayValue:
    """Return an int2vector or oidvector: subscripts from 0."""
    return ArrayValue(numbers, (len(numbers),), (0,))


@system_table("pg_constraint")
def pg_constraint(view: CatalogView) -> Iterator[Record]:
    """Constraints of tables and of domains, and constraint triggers."""
    for table in view.tables:
        for check in table.checks:
            names = columns_in(check.expression)
            numbers = tuple(
                table.column_by_name[n].number for n in names if n in table.column_by_name
            )
            yield {
                **_constraint(table, check.id, check.name, "c"),
                "convalidated": check.validated,
                "conenforced": check.enforced,
                "connoinherit": check.no_inherit,
                "conislocal": check.is_local,
                "coninhcount": check.inherited,
                "conkey": ArrayValue(numbers),
                "conbin": stored_text(check.expression),
            }
        yield from _not_nulls(view, table)
        for index in all_indexes(table):
            if index.constraint:
                keys = attribute_numbers(table, (key.position for key in index.keys))
                whole = find_index(view.snapshot, index.parent_oid)
                kind = "p" if index.primary else "u" if index.is_key else "x"
                yield {
                    **_constraint(table, index.constraint_id, index.name, kind),
                    "condeferrable": index.deferrable,
                    "condeferred": index.initially_deferred,
                    "conindid": index.id,
                    "conkey": ArrayValue(keys),
                    "conperiod": index.without_overlaps,
                    "conexclop": _operator_oids(view, table, index),
                    **_derivation(0 if whole is None else whole[1].constraint_id),
                }
        for key in table.foreign_keys:
            yield _foreign_key(view, table, key)
        for trigger in table.triggers:
            if trigger.constraint_id:
                yield {
                    **_constraint(table, trigger.constraint_id, trigger.name, "t"),
                    "condeferrable": trigger.deferrable,
                    "condeferred": trigger.initially_deferred,
                    "connoinherit": True,
                }
    for domain in view.defined(Domain):
        yield from _not_nulls(view, domain)
        for check in domain.checks:
            yield {
                **_constraint(domain, check.id, check.name, "c"),
                "convalidated": check.validated,
                "conbin": stored_text(check_expression(domain, check)),
            }


def _not_nulls(view: CatalogView, owner: Table | Domain) -> Iterator[Record]:
    """Yield NOT NULL constraints. Those listed under 15 pass for checks, which pg_dump 15 dumps."""
    for position, own in listed_not_nulls(owner, view.postgres).items():
        row = dict(_constraint(owner, oid_of_not_null(owner, position), own.name, "n"))
        name = Domain.VALUE
        if isinstance(owner, Table):
            name, count = owner.columns[position].name, parent_count(view.snapshot, owner, position)
            row |= {
                "convalidated": own.validated,
                "connoinherit": own.no_inherit,
                "conislocal": own.is_local or not count,
                "coninhcount": count,
                "conkey": ArrayValue((owner.columns[position].number,)),
            }
        if Change.NOT_NULL_CONSTRAINTS not in view.postgres.changes:
            row |= {"contype": "c", "conbin": stored_text(IsNull(ColumnRef((name,)), negated=True))}
        yield row


def _not_nulls_among_checks(view: CatalogView, table: Table) -> int:
    if Change.NOT_NULL_CONSTRAINTS in view.postgres.changes:
        return 0
    return len(listed_not_nulls(table, view.postgres))


def _operator_oids(view: CatalogView, table: Table, index: Index) -> ArrayValue | None:
    if not index.operators:
        return None
    pairs = zip(index.operators, index.keys, strict=True)
    return ArrayValue(tuple(operator_oid(view.snapshot, o, key_type(table, k)) for o, k in pairs))


def _constraint(owner: Table | Domain, oid: int, name: str, kind: str) -> Record:
    return {
        "oid": oid,
        "conname": name,
        "connamespace": owner.schema_id,
        "contype": kind,
        "condeferrable": False,
        "condeferred": False,
        "conenforced": True,
        "convalidated": True,
        "conrelid": owner.id if isinstance(owner, Table) else 0,
        "contypid": owner.id if isinstance(owner, Domain) else 0,
        "conindid": 0,
        "conparentid": 0,
        "confrelid": 0,
        "confupdtype": " ",
        "confdeltype": " ",
        "confmatchtype": " ",
        "conislocal": True,
        "coninhcount": 0,
        "connoinherit": False,
        "conperiod": False,
    }


def _derivation(parent_id: int) -> Record:
    """Return what a key shows of the one that it stands for in a partition, if any."""
    return {
        "conparentid": parent_id,
        "conislocal": not parent_id,
        "coninhcount": int(bool(parent_id)),
        "connoinherit": not parent_id,
    }


def _foreign_key(view: CatalogView, table: Table, key: ForeignKey) -> Record:
    target = view.snapshot.table(key.referenced_table_id)
    assert target is not None, key
    index = next(i for i in all_indexes(target) if i.index_id == key.referenced_index_id)
    return {
        **_constraint(table, key.id, key.name, "f"),
        "condeferrable": key.deferrable,
        "condeferred": key.initially_deferred,
        "convalidated": key.validated,
        "conenforced": key.enforced,
        "conindid": index.id,
        "confrelid": target.id,
        "conperiod": key.has_period,
        "confupdtype": _ACTIONS[key.on_update],
        "confdeltype": _ACTIONS[key.on_delete],
        "confmatchtype": "f" if key.match_full else "s",
        **_derivation(key.parent_key_id),
        "connoinherit": not key.parent_key_id and table.partitioning is None,
        "conkey": ArrayValue(attribute_numbers(table, key.columns)),
        "confkey": ArrayValue(attribute_numbers(target, key.referenced_columns)),
        "confdelsetcols": ArrayValue(attribute_numbers(table, key.on_delete_columns))
        if key.on_delete_columns
        else None,
    }


@system_table("pg_namespace")
def pg_namespace(view: CatalogView) -> Iterator[Record]:
    """Schemas, with the built-in ones."""
    owner = view.role_name(SUPERUSER_ID)
    public = ArrayValue((f"{owner}=UC/{owner}", f"=U/{owner}"))
    yield {"oid": 99, "nspname": "pg_toast", "nspowner": SUPERUSER_ID}
    for oid, name in ((PG_CATALOG_ID, "pg_catalog"), (INFORMATION_SCHEMA_ID, "information_schema")):
        yield {"oid": oid, "nspname": name, "nspowner": SUPERUSER_ID, "nspacl": public}
    for schema in view.schemas:
        yield {
            "oid": schema.id,
            "nspname": schema.name,
            "nspowner": schema.owner,
            "nspacl": view.acl(schema.acl),
        }


@system_table("pg_sequence")
def pg_sequence(view: CatalogView) -> Iterator[Record]:
    """Sequences' options."""
    for sequence in view.sequences:
        yield {
            "seqrelid": sequence.id,
            "seqtypid": sequence.type_oid,
            "seqstart": sequence.start,
            "seqincrement": sequence.increment,
            "seqmax": sequence.max_value,
            "seqmin": sequence.min_value,
            "seqcache": sequence.cache,
            "seqcycle": sequence.cycle,
        }


@system_table("pg_description")
def pg_description(view: CatalogView) -> Iterator[Record]:
    """Comments on objects of the database."""

    def row(oid: int, class_id: int, text: str, sub: int = 0) -> Record:
        return {"objoid": oid, "classoid": class_id, "objsubid": sub, "description": text}

    if not view.is_part:
        built_in = built_in_comments(view.snapshot, view.database_id, view.postgres)
        for (class_id, oid), text in built_in.items():
            yield row(oid, class_id, text)
        for large in view.snapshot.all(LargeObject):
            if large.database_id == view.database_id:
                yield row(int(large.name), PG_LARGEOBJECT, large.comment)
    for owner in (*(() if view.is_part else view.schemas), *view.subjects):
        for (class_id, oid), text in comments_of(owner).items():
            yield row(oid, class_id, text)
        for number, text in column_comments(owner).items():
            yield row(owner.id, PG_CLASS, text, number)
