"""Finds a statement's destination before it runs: the vshard of its home or its tenant.

A tenant may depend on parameters, and through a row policy on the session's variables. Only the
parameters that matter are decoded. Nothing here fails: a statement with a bad value has no tenant,
and gets its error when it runs.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, cast

from nodedb.session.plans.execution_site import depends_on_process
from nodedb.session.plans.footprints import Irrevocable, RoutineFootprints, own_footprint
from nodedb.session.plans.home_route import HomeRoute, route_by
from sql.errors import SqlError
from sql.functions.long_calls import falls_back, self_contained, suspendable
from sql.types.io import binary_input, text_input

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RoutineCall
    from sql.types.base import Datum, Row

NO_VSHARD: Final = -1
"""Not 0, which is a vshard that a tenant may have."""
VALUE_BYTES_MAX: Final = 8192
"""A longer parameter is not decoded to find a tenant."""


@suspendable
def route_of(
    session: SessionContext,
    homes: HomeLeaders,
    plan: PreparedPlan,
    procedure: RoutineCall | None = None,
) -> HomeRoute:
    """Return a plan's route. With a ``procedure``, it is the plan of a CALL's arguments."""
    if plan.route is None:
        bound, catalog = plan.bound, session.catalog()
        tenants = () if plan.tenants is None else plan.tenants.guessed_uses
        footprint = own_footprint(bound, plan.lock_relations, tenants, catalog.snapshot)
        if procedure is not None or homes.has_tenants(session.database_id):
            routines = RoutineFootprints(catalog, session.make_context((), None))
            self_contained(routines.add_calls, footprint, bound, procedure)
        else:
            footprint.has_unknown_sql = bound.runs_routines
        route = route_by(footprint, plan.tenants, may_move=not depends_on_process(bound))
        # A batch job stays, because it would fail if it outlasted a drain of its upstream.
        allowed = Irrevocable.AT_END if route.tenant is None else Irrevocable.MIDWAY
        is_job = procedure is not None and footprint.irrevocable > allowed
        plan.route = route._replace(may_move=False) if is_job else route
    return plan.route


def decoded(
    session: SessionContext,
    plan: PreparedPlan,
    indexes: Iterable[int],
    values: Sequence[Any],
    formats: Sequence[int] | None,
) -> Row:
    """Return some parameters, and NULL for the others. Without ``formats`` they are datums."""
    types, context = plan.bound.parameters, session.settings.format
    if formats is None and len(values) == len(types):
        return tuple(values)
    found: list[Datum] = [None] * len(types)
    if formats is None or len(values) != len(types) or 1 < len(formats) != len(types):
        return tuple(found)
    for at in indexes:
        if (value := values[at]) is not None and len(value) <= VALUE_BYTES_MAX:
            try:
                if formats and formats[at if len(formats) > 1 else 0]:
                    found[at] = binary_input(types[at], context)(bytes(value))
                else:
                    found[at] = text_input(types[at], context)(str(value, "utf-8"), -1)
            except (SqlError, UnicodeDecodeError):
                break
    return tuple(found)


def tenant_vshard(
    session: SessionContext | ForeseenSession, route: HomeRoute, parameters: Row
) -> int:
    """Return the vshard of a route's tenant, or ``NO_VSHARD``."""
    tenant = None if route.tenant is None else route.tenant.of(parameters, session.make_context)
    return NO_VSHARD if tenant is None else tenant.vshard


class ForeseenSession:
    """A session as expressions will see it, after the earlier statements of a batch have run."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self.variables: dict[str, str | None] = {}

    @falls_back()
    def follow(self, route: HomeRoute, parameters: Row) -> None:
        """Note the variables that a statement will set."""
        for compute in route.settings:
            with suppress(SqlError):
                name, value = compute(self.make_context(parameters, None))
                self.variables[(name or "").lower()] = value

    def make_context(self, parameters: Row, store: None) -> ExecutionContext:
        """Return a context in which this object stands for the session's services."""
        context = self._session.make_context(parameters, store)
        context.session = cast("Any", self)
        return context

    def get_setting(self, name: str) -> str | None:
        """Return a variable's value."""
        if name.lower() in self.variables:
            return self.variables[name.lower()]
        return self._session.services.get_setting(name)

    def custom_settings(self) -> dict[str, str | None]:
        """Return the variables of the application."""
        return {**self._session.settings.custom(), **self.variables}

    def __getattr__(self, name: str) -> Any:
        """Return any other of the session's services."""
        return getattr(self._session.services, name)
