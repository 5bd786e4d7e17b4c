"""The parts of a descriptor that are objects of their own in pg_catalog."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.listed.not_nulls import find_not_null, listed_not_nulls, oid_of_not_null
from sql.catalog.listed.system_oids import (
    PG_CLASS,
    PG_CONSTRAINT,
    PG_POLICY,
    PG_REWRITE,
    PG_STATISTIC_EXT,
    PG_TRIGGER,
)
from sql.versions import POSTGRES_15, PostgresVersion

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot


class ListedPart(NamedTuple):
    """An index, constraint, trigger, rule, policy or statistics object, with its catalog."""

    class_id: int
    oid: int
    name: str
    comment: str


def owner_of_listed(snapshot: CatalogSnapshot, oid: int) -> AnyDescriptor | None:
    """Find what has a part other than an index."""
    found = find_not_null(snapshot, oid)
    return snapshot.owner_of_part(oid) if found is None else found[0]


def listed_parts(owner: object, postgres: PostgresVersion = POSTGRES_15) -> Iterator[ListedPart]:
    """Yield the parts of any descriptor. All that have comments are listed under 15 too."""
    if isinstance(owner, Table):
        yield from _table_parts(owner)
    if isinstance(owner, Table | Domain):
        for check in owner.checks:
            yield ListedPart(PG_CONSTRAINT, check.id, check.name, check.comment)
        for at, own in listed_not_nulls(owner, postgres).items():
            yield ListedPart(PG_CONSTRAINT, oid_of_not_null(owner, at), own.name, own.comment)
    if isinstance(owner, Table | View):
        for rule in owner.rules:
            yield ListedPart(PG_REWRITE, rule.id, rule.name, rule.comment)
        for each in owner.triggers:
            yield ListedPart(PG_TRIGGER, each.id, each.name, each.comment)
            if each.constraint_id:
                yield ListedPart(
                    PG_CONSTRAINT, each.constraint_id, each.name, each.constraint_comment
                )


def _table_parts(table: Table) -> Iterator[ListedPart]:
    if name := table.primary_name:
        yield ListedPart(PG_CLASS, table.primary_id, name, table.primary_comment)
        yield ListedPart(
            PG_CONSTRAINT, table.primary_id + 1, name, table.primary_constraint_comment
        )
    for index in table.indexes:
        yield ListedPart(PG_CLASS, index.id, index.name, index.comment)
        if index.constraint:
            yield ListedPart(
                PG_CONSTRAINT, index.constraint_id, index.name, index.constraint_comment
            )
    for policy in table.policies:
        yield ListedPart(PG_POLICY, policy.id, policy.name, policy.comment)
    for each in table.statistics_objects:
        yield ListedPart(PG_STATISTIC_EXT, each.id, each.name, each.comment)
    for key in table.foreign_keys:
        yield ListedPart(PG_CONSTRAINT, key.id, key.name, key.comment)


def column_comments(owner: object) -> dict[int, str]:
    """Return the comments on the columns of any descriptor, by their numbers."""
    match owner:
        case Table():
            return {each.number: each.comment for each in owner.visible_columns if each.comment}
        case View():
            return {at: each.comment for at, each in enumerate(owner.columns, 1) if each.comment}
        case Composite():
            return {at: each.comment for at, each in enumerate(owner.attributes, 1) if each.comment}
        case _:
            return {}
