"""Says in words how many groups a statement asks, from what ``sql.planner.tenants`` finds in it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, NamedTuple

from sql.binder.tree import expression_key
from sql.catalog.tenants import is_beside_rows
from sql.planner.tenants import tenant_columns, tenant_uses

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.plans.footprints import Footprint, TableUse
    from nodedb.session.statements.sharding.recorded import BoundForm
    from sql.binder.bound import BoundStatement
    from sql.planner.tenants import TenantUse


class GroupsAsked(NamedTuple):
    """How many groups a statement may ask, and why it is not one."""

    groups: Literal["one", "several", "all", "unknown"]
    reason: str = ""


def groups_asked(form: BoundForm) -> GroupsAsked:
    """Judge a statement by the worst that can be said of it."""
    bound, own, called = form
    uses = tenant_uses(bound, [use.table for use in own.uses])
    found = [
        *_by_uses(bound, uses),
        *_by_other_tables(own.uses + called.uses),
        *_by_routines(called),
    ]
    named = filter(None, [*(use.values for use in uses), *(use.tenant for use in called.uses)])
    if len({tuple(map(expression_key, values)) for values in named}) > 1:
        found.append(GroupsAsked("unknown", "it asks one group if all its tenants are equal"))
    return min(found, key=lambda each: each.groups != "all", default=GroupsAsked("one"))


def leaves_home(form: BoundForm) -> bool:
    """Tell whether a statement needs nothing of a home. Mirrors serve the reads of their tables."""
    return not form.called.has_unknown_sql and not any(
        table.home and (is_written or not table.is_replicated)
        for table, is_written, _ in form.own.uses + form.called.uses
    )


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


def _by_routines(called: Footprint) -> Iterator[GroupsAsked]:
    for table, _, tenant in called.uses:
        if tenant_columns(table) and tenant is None:
            reason = f"its routine uses {table.name}, and no argument gives that tenant"
            yield GroupsAsked("unknown", reason)
    if called.has_unknown_sql:
        yield GroupsAsked("unknown", "its routine has statements that cannot be foreseen")


def _by_other_tables(uses: list[TableUse]) -> Iterator[GroupsAsked]:
    places = {use.table.home for use in uses if not (use.table.is_replicated or use.table.foreign)}
    for table, is_written, _ in uses:
        if table.is_replicated:
            if is_written:
                yield GroupsAsked("all", f"it writes {table.name}, which is replicated")
        elif table.home and len(places) > 1:
            yield GroupsAsked("several", f"it also uses {table.name}, which is at home")
        elif not (table.home or table.distribute_by or table.foreign):
            yield GroupsAsked("unknown", f"it uses {table.name}, which is hashed by its key")
