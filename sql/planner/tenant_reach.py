"""Says in words how many groups a statement asks, from what ``sql.planner.tenants`` finds in it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from sql.binder.tree import expression_key
from sql.catalog.tenants import is_beside_rows
from sql.planner.tenants import tenant_columns, tenant_uses

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.binder.bound import BoundStatement
    from sql.catalog.descriptor import Table
    from sql.planner.tenants import TenantUse

_WRITING_RIGHTS: Final = frozenset("awd")


class GroupsAsked(NamedTuple):
    """How many groups a statement may ask, and why it is not one."""

    groups: Literal["one", "several", "all", "unknown"]
    reason: str = ""


def written_ids(bound: BoundStatement) -> set[int]:
    """Return the relations whose rows a statement itself writes or locks."""
    needs = (*bound.privileges, *(each[1:] for each in bound.view_privileges))
    return {number for number, letters in needs if _WRITING_RIGHTS.issuperset(letters)}


def groups_asked(bound: BoundStatement, tables: Sequence[Table]) -> GroupsAsked:
    """Judge a statement on these tables by the worst that can be said of it."""
    uses = tenant_uses(bound, tables)
    found = [*_by_uses(bound, uses), *_by_other_tables(bound, tables, has_tenants=bool(uses))]
    if bound.runs_routines:
        found.append(GroupsAsked("unknown", "it calls a routine"))
    return min(found, key=lambda each: each.groups != "all", default=GroupsAsked("one"))


def _by_uses(bound: BoundStatement, uses: list[TenantUse]) -> Iterator[GroupsAsked]:
    for use in uses:
        table = use.table
        column = ", ".join(table.columns[at].name for at in tenant_columns(table))
        if use.values is None and use.unique_key is not None:
            reason = f"it finds {table.name} by {use.unique_key[0].name}, without {column}"
            yield GroupsAsked("several", reason)
        elif use.values is None and not (use.is_written and bound.kind == "insert"):
            yield GroupsAsked("all", f"it reads {table.name} without a single {column}")
        elif use.values is None:
            yield GroupsAsked("several", f"it inserts into {table.name} without a given {column}")
        elif use.is_written and bound.kind in {"insert", "delete"}:
            for index in (each for each in table.indexes if not is_beside_rows(table, each)):
                yield GroupsAsked("several", f"it writes {index.name}, which spans all tenants")
    if len({tuple(map(expression_key, use.values)) for use in uses if use.values}) > 1:
        yield GroupsAsked("unknown", "it asks one group if all the tenants that it names are equal")


def _by_other_tables(
    bound: BoundStatement, tables: Sequence[Table], *, has_tenants: bool
) -> Iterator[GroupsAsked]:
    written = written_ids(bound)
    homes = {table.home for table in tables if table.home and not table.is_replicated}
    for table in tables:
        if table.is_replicated:
            if table.id in written:
                yield GroupsAsked("all", f"it writes {table.name}, which is replicated")
        elif table.home and (has_tenants or len(homes) > 1):
            yield GroupsAsked("several", f"it also uses {table.name}, which is at home")
        elif not (table.home or table.distribute_by or table.foreign):
            yield GroupsAsked("unknown", f"it uses {table.name}, which is hashed by its key")
