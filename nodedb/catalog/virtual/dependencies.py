"""pg_depend: what goes, or stands in the way, when an object is dropped.

Source: PostgreSQL docs, "pg_depend".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.catalog.ddl.rewrite import columns_in
from nodedb.catalog.virtual.registry import Record, system_table
from nodedb.catalog.virtual.relations import (
    PG_ATTRDEF,
    PG_CLASS,
    PG_CONSTRAINT,
    PG_NAMESPACE,
    PG_TYPE,
    all_indexes,
    attribute_numbers,
    default_oid,
    rule_oid,
)
from sql.catalog.descriptor import (
    PRIMARY_KEY_PLACE,
    ForeignKey,
    Index,
    Relation,
    Sequence,
    Table,
    View,
)
from sql.catalog.mentions import relations_in

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.catalog.virtual.catalog_view import CatalogView

PG_REWRITE: Final = 2618


def _depend(
    class_id: int, oid: int, sub: int, reference: tuple[int, int, int], kind: str
) -> Record:
    return {
        "classid": class_id,
        "objid": oid,
        "objsubid": sub,
        "refclassid": reference[0],
        "refobjid": reference[1],
        "refobjsubid": reference[2],
        "deptype": kind,
    }


@system_table("pg_depend")
def pg_depend(view: CatalogView) -> Iterator[Record]:
    """Dependencies between objects of the database."""
    everything: tuple[Relation, ...] = (*view.tables, *view.views, *view.sequences)
    for relation in everything:
        schema = (PG_NAMESPACE, relation.schema_id, 0)
        yield _depend(PG_CLASS, relation.id, 0, schema, "n")
        if not isinstance(relation, Sequence):
            yield _depend(PG_TYPE, relation.id, 0, (PG_CLASS, relation.id, 0), "i")
    for sequence in view.sequences:
        if sequence.owned_by is not None:
            table = view.snapshot.table(sequence.owned_by[0])
            assert table is not None
            number = table.columns[sequence.owned_by[1]].number
            kind = "i" if sequence.identity else "a"
            yield _depend(PG_CLASS, sequence.id, 0, (PG_CLASS, table.id, number), kind)
    for table in view.tables:
        yield from _table_depends(view, table)
    readers: tuple[View | Table, ...] = (*view.views, *view.tables)
    for item in readers:
        stored = item if isinstance(item, View) else item.stored_query
        if stored is None:
            continue
        rule = rule_oid(item.id)
        yield _depend(PG_REWRITE, rule, 0, (PG_CLASS, item.id, 0), "i")
        for relation_id, position in stored.depends_on:
            table = view.snapshot.table(relation_id)
            number = 0
            if position >= 0:
                number = table.columns[position].number if table is not None else position + 1
            reference = PG_CLASS, relation_id, number
            if position == PRIMARY_KEY_PLACE and table is not None:
                reference = PG_CONSTRAINT, table.primary_id + 1, 0
            yield _depend(PG_REWRITE, rule, 0, reference, "n")


def _table_depends(view: CatalogView, table: Table) -> Iterator[Record]:
    for column in table.visible_columns:
        expression = column.generated if column.generated is not None else column.default
        if expression is None:
            continue
        oid = default_oid(table.id, column.number)
        yield _depend(PG_ATTRDEF, oid, 0, (PG_CLASS, table.id, column.number), "a")
        for relation_id in sorted(relations_in(expression)):
            yield _depend(PG_ATTRDEF, oid, 0, (PG_CLASS, relation_id, 0), "n")
    for index in all_indexes(table):
        if index.constraint:
            reference = (PG_CONSTRAINT, index.constraint_id, 0)
            yield _depend(PG_CLASS, index.id, 0, reference, "i")
            for number in attribute_numbers(table, (key.position for key in index.keys)):
                place = (PG_CLASS, table.id, number)
                yield _depend(PG_CONSTRAINT, index.constraint_id, 0, place, "a")
        else:
            for number in sorted(_columns_of(table, index)):
                yield _depend(PG_CLASS, index.id, 0, (PG_CLASS, table.id, number), "a")
    for check in table.checks:
        for name in columns_in(check.expression):
            number = table.column_by_name[name].number if name in table.column_by_name else 0
            yield _depend(PG_CONSTRAINT, check.id, 0, (PG_CLASS, table.id, number), "a")
    for key in table.foreign_keys:
        for number in attribute_numbers(table, key.columns):
            yield _depend(PG_CONSTRAINT, key.id, 0, (PG_CLASS, table.id, number), "a")
        yield from _reference_depends(view, key)


def _columns_of(table: Table, index: Index) -> set[int]:
    """Return the numbers of the columns that an index reads; 0 is the table as a whole."""
    positions = [key.position for key in index.keys if key.position >= 0]
    # As in PostgreSQL, where all that an index reads directly goes when a column goes.
    numbers = set(attribute_numbers(table, positions)) or {0}
    expressions = [key.expression for key in index.keys if key.expression is not None]
    if index.predicate is not None:
        expressions.append(index.predicate)
    for expression in expressions:
        numbers.update(
            table.column_by_name[name].number
            for name in columns_in(expression)
            if name in table.column_by_name
        )
    return numbers


def _reference_depends(view: CatalogView, key: ForeignKey) -> Iterator[Record]:
    """Yield what a foreign key needs of the other table: columns, and the key they are."""
    referenced = view.snapshot.table(key.referenced_table_id)
    if referenced is None:
        return
    for number in attribute_numbers(referenced, key.referenced_columns):
        yield _depend(PG_CONSTRAINT, key.id, 0, (PG_CLASS, referenced.id, number), "n")
    for index in all_indexes(referenced):
        if index.index_id == key.referenced_index_id:
            yield _depend(PG_CONSTRAINT, key.id, 0, (PG_CLASS, index.id, 0), "n")
