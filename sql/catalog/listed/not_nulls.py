"""NOT NULL as a constraint with a name and an OID, on a column or a domain.

Most are stored as the flag ``not_null`` alone, as all releases read it: the name is made of the
table's and the column's. A ``NotNull`` is stored beside the flag only if there is more to say. The
OID and the number of parents that pass a constraint on are never stored.

Constraints are given by the positions of their columns; that of a domain is at 0.

Source: PostgreSQL docs, "Not-Null Constraints", "pg_constraint".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from sql.ast.deparse_names import quote_identifier
from sql.catalog.base import NotNull
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.listed.made_up_names import choose_name, make_object_name
from sql.catalog.listed.system_oids import not_null_oid, not_null_owner_ids
from sql.catalog.snapshot import constraint_names
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from sql.catalog.descriptor import Column
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.versions import PostgresVersion

OwnerT = TypeVar("OwnerT", Table, Domain)


def not_nulls_of(owner: Table | Domain) -> Mapping[int, NotNull]:
    """Return all constraints. One yields its name if a session of 15 has given it to another."""
    found: dict[int, NotNull] | None = owner.__dict__.get(__name__)
    if found is not None:
        return found
    holders: dict[int, Column | Domain]
    if isinstance(owner, Domain):
        holders, taken = {0: owner}, {check.name for check in owner.checks}
    else:
        holders, taken = {c.position: c for c in owner.visible_columns}, constraint_names(owner)
    stored = {at: own for at, holder in holders.items() if (own := holder.not_null_constraint)}
    implied = {
        at: implied_not_null(owner, at)
        for at, holder in holders.items()
        if holder.not_null and at not in stored
    }
    found = stored | implied
    for at, each in found.items():
        if each.name in taken:
            found[at] = replace(each, name=choose_not_null_name(owner, at, taken.__contains__))
        taken.add(found[at].name)
    found = owner.__dict__[__name__] = dict(sorted(found.items()))
    return found


def listed_not_nulls(owner: Table | Domain, postgres: PostgresVersion) -> Mapping[int, NotNull]:
    """Return those that the catalogs of a version show as constraints."""
    if Change.NOT_NULL_CONSTRAINTS in postgres.changes:
        return not_nulls_of(owner)
    if not has_stored_not_nulls(owner):
        return {}
    return {at: each for at, each in not_nulls_of(owner).items() if each.is_explicit}


def has_stored_not_nulls(owner: Table | Domain) -> bool:
    """Tell whether any constraint is more than a flag."""
    holders = owner.columns if isinstance(owner, Table) else (owner,)
    return any(holder.not_null_constraint for holder in holders)


def implied_not_null(owner: Table | Domain, position: int) -> NotNull:
    """Return the constraint that the flag alone stands for."""
    is_local = isinstance(owner, Domain) or owner.columns[position].is_local
    name = make_object_name(owner.name, _column_name(owner, position), "not_null")
    return NotNull(name, is_local=is_local)


def choose_not_null_name(
    owner: Table | Domain, position: int, is_taken: Callable[[str], bool]
) -> str:
    """Make up a name."""
    return choose_name(owner.name, _column_name(owner, position), "not_null", is_taken)


def _column_name(owner: Table | Domain, position: int) -> str:
    return owner.columns[position].name if isinstance(owner, Table) else ""


def position_named(constraints: Mapping[int, NotNull], name: str) -> int | None:
    """Find a constraint by its name."""
    return next((at for at, each in constraints.items() if each.name == name), None)


def with_not_nulls(owner: OwnerT, constraints: Mapping[int, NotNull | None]) -> OwnerT:
    """Return a descriptor with some constraints stored in full; None leaves the flag alone."""
    if isinstance(owner, Domain):
        return replace(owner, not_null_constraint=constraints.get(0, owner.not_null_constraint))
    columns = (
        replace(column, not_null_constraint=constraints[at]) if at in constraints else column
        for at, column in enumerate(owner.columns)
    )
    return replace(owner, columns=tuple(columns))


def with_changed_not_null(owner: OwnerT, position: int, **fields: object) -> OwnerT:
    """Return a descriptor after a statement that names a constraint has changed it."""
    changed = replace(not_nulls_of(owner)[position], is_explicit=True, **fields)
    return with_not_nulls(owner, {position: changed})


def passed_on(parent: Table, column_name: str) -> NotNull | None:
    """Return the constraint that a table's children inherit on a column, if any."""
    column = parent.column_by_name.get(column_name)
    found = None if column is None else not_nulls_of(parent).get(column.position)
    return None if found is None or found.no_inherit else found


def parent_count(snapshot: CatalogSnapshot, table: Table, position: int) -> int:
    """Return from how many parents a table has the constraint on a column."""
    parents = filter(None, map(snapshot.table, table.parent_ids))
    return sum(passed_on(each, table.columns[position].name) is not None for each in parents)


def oid_of_not_null(owner: Table | Domain, position: int) -> int:
    """Return a constraint's OID."""
    return not_null_oid(owner.id, owner.columns[position].number if isinstance(owner, Table) else 0)


def find_not_null(snapshot: CatalogSnapshot, oid: int) -> tuple[Table | Domain, int] | None:
    """Return the owner and the position of the constraint with an OID."""
    for owner in map(snapshot.get, not_null_owner_ids(oid)):
        if isinstance(owner, Table | Domain):
            for position in not_nulls_of(owner):
                if oid_of_not_null(owner, position) == oid:
                    return owner, position
    return None


def not_null_text(owner: Table | Domain, position: int) -> str:
    """Return a constraint's definition."""
    if isinstance(owner, Domain):
        return "NOT NULL"
    own = not_nulls_of(owner)[position]
    text = f"NOT NULL {quote_identifier(owner.columns[position].name)}"
    return text + " NO INHERIT" * own.no_inherit + " NOT VALID" * (not own.validated)
