"""Which home or tenant a plan is about, and whether another process may run it for its client."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from nodedb.session.plans.footprints import parameters_in
from nodedb.session.plans.plan_tenants import NamedTenant, PlanTenants
from sql.planner.compiler.foreseen import foreseen
from sql.planner.tenants import tenant_columns

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.plans.footprints import Footprint
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class HomeRoute(NamedTuple):
    """Where a statement is best run. The tables that it writes decide, or else those it reads."""

    may_move: bool
    """It gives the same answer in every process, and is no batch job."""
    home: int = 0
    """The home of most of those tables; 0 if there is none, or a tenant decides."""
    tenant: NamedTenant | None = None
    asks_index: bool = False
    """It names a row by its primary key alone, so that key's index has the tenant."""
    lean: int = 0
    """1 with a home, and -1 if it uses hashed tables without naming a tenant."""
    is_unknown: bool = False
    """Its routines may use tables that are not known."""
    settings: tuple[Callable[[ExecutionContext], Row], ...] = ()
    """Each computes the name and the value of a variable that the statement sets."""
    parameters: tuple[int, ...] = ()
    """The indexes of those that the tenant, the key and ``settings`` need."""


def route_by(footprint: Footprint, tenants: PlanTenants | None, *, may_move: bool) -> HomeRoute:
    """Return a statement's route. Replicated tables are read equally well everywhere."""
    uses = [use for use in footprint.uses if use.is_written or not use.table.is_replicated]
    decisive = [use for use in uses if use.is_written] or uses
    needed = parameters_in(*(each for pair in footprint.settings for each in pair))
    route = HomeRoute(
        may_move,
        settings=tuple(map(foreseen, footprint.settings)),
        parameters=tuple(needed),
    )
    if any(tenant_columns(use.table) for use in decisive):
        for table, _, values in (*decisive, *uses):
            if values is not None:
                needed |= parameters_in(*values)
                return route._replace(tenant=NamedTenant(table, values), parameters=tuple(needed))
        if tenants is not None and tenants.by_key is not None:
            keys = (use.unique_key[1] for use in tenants.uses if use.unique_key is not None)
            needed |= parameters_in(*(each for key in keys for each in key))
            return route._replace(asks_index=True, parameters=tuple(needed))
    homes = [use.table.home for use in decisive if use.table.home]
    if 2 * len(homes) > len(decisive):
        return route._replace(home=homes[0], lean=1)
    return route._replace(lean=-bool(uses), is_unknown=footprint.has_unknown_sql)
