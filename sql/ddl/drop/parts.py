"""Descriptors without some of their parts: what is left of them after a DROP."""

from __future__ import annotations

from functools import reduce

import msgspec

from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import AnyDescriptor, Table, View
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.index_statistics import keeping_statistics_of
from sql.ddl.address import ObjectAddress
from sql.ddl.expressions.rewrite import columns_in
from sql.types.catalog import INT8


def without_parts(found: AnyDescriptor, addresses: list[ObjectAddress]) -> AnyDescriptor:
    """Return a relation or type without these parts; a clustering key stays, for rows lie by it."""
    if isinstance(found, Domain | Composite):
        return _type_without(found, {a.part for a in addresses})
    assert isinstance(found, Table | View), found.id
    found = _without_programs(found, addresses)
    if isinstance(found, View):
        return _without_defaults(found, {a.part for a in addresses if a.kind == "default"})
    return _table_without(found, addresses)


def _type_without(found: Domain | Composite, parts: set[int]) -> Domain | Composite:
    if isinstance(found, Composite):
        return reduce(Composite.without_attribute, parts, found)
    return msgspec.structs.replace(
        found, checks=tuple(c for c in found.checks if c.id not in parts)
    )


def _without_programs(relation: Table | View, addresses: list[ObjectAddress]) -> Table | View:
    gone = {a.part for a in addresses if a.kind in ("trigger", "rule")}
    return msgspec.structs.replace(
        relation,
        triggers=tuple(trigger for trigger in relation.triggers if trigger.id not in gone),
        rules=tuple(rule for rule in relation.rules if rule.id not in gone),
    )


def _without_defaults(view: View, positions: set[int]) -> View:
    columns = tuple(
        msgspec.structs.replace(column, default=None) if position in positions else column
        for position, column in enumerate(view.columns)
    )
    return msgspec.structs.replace(view, columns=columns)


def _table_without(table: Table, addresses: list[ObjectAddress]) -> Table:
    columns = list(table.columns)
    gone_constraints = {a.part for a in addresses if a.kind == "constraint"}
    gone_indexes = {a.part for a in addresses if a.kind == "index"}
    for address in addresses:
        column = columns[address.part] if address.kind in ("column", "default") else None
        if column is None:
            continue
        if address.kind == "default":
            columns[address.part] = msgspec.structs.replace(column, default=None)
        else:
            columns[address.part] = msgspec.structs.replace(
                column,
                name=f"........pg.dropped.{column.number}........",
                dropped=True,
                not_null=False,
                not_null_constraint=None,
                default=None,
                generated=None,
                is_virtual=False,
                identity="",
                type_oid=column.type_oid if column.type_oid < FIRST_USER_ID else INT8.oid,
                sequence_id=0,
                missing_value=b"",
                comment="",
                acl=None,
                layouts=(),
            )
    kept = (
        index
        for index in table.indexes
        if index.index_id not in gone_indexes
        and not (index.constraint and index.constraint_id in gone_constraints)
    )
    gone_columns = {a.part for a in addresses if a.kind == "column"}
    gone_names = {table.columns[position].name for position in gone_columns}
    changed = msgspec.structs.replace(
        table,
        statistics_objects=tuple(
            each
            for each in table.statistics_objects
            if ObjectAddress("statistics", table.id, each.id) not in addresses
            and not any(
                key.position in gone_columns
                or (key.expression is not None and gone_names & set(columns_in(key.expression)))
                for key in each.keys
            )
        ),
        policies=tuple(
            each
            for each in table.policies
            if ObjectAddress("policy", table.id, each.id) not in addresses
        ),
        columns=tuple(columns),
        indexes=tuple(kept),
        checks=tuple(c for c in table.checks if c.id not in gone_constraints),
        foreign_keys=tuple(k for k in table.foreign_keys if k.id not in gone_constraints),
    )
    changed = keeping_statistics_of(changed, {index.id for index in changed.indexes})
    return _without_self_reference(changed)


def _without_self_reference(table: Table) -> Table:
    if table.id in table.referenced_by and not any(
        key.referenced_table_id == table.id for key in table.foreign_keys
    ):
        ids = tuple(i for i in table.referenced_by if i != table.id)
        return msgspec.structs.replace(table, referenced_by=ids)
    return table
