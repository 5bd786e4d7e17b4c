"""From the values of one execution to the vshards of a plan's tenants."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.confinement import NO_VSHARD, Confinement, RowTenant
from sql.binder.tree import expression_key
from sql.catalog.descriptor import Table
from sql.errors import SqlError
from sql.functions.long_calls import falls_back
from sql.planner.access_paths.spans import INT_BOUNDS
from sql.planner.compiler.codegen import value_function
from sql.planner.compiler.given_values import given_value
from sql.planner.tenants import (
    depends_on_session,
    may_change_session,
    tenant_columns,
    tenant_uses,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.binder.bound import BoundStatement
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    MakeContext = Callable[[Row, None], ExecutionContext]


class KeyValues:
    """Computes the values of some columns of a table before a statement runs."""

    __slots__ = ("_bounds", "_compute", "_given")

    def __init__(self, table: Table, positions: Iterable[int], values: tuple[Any, ...]) -> None:
        self._given = list(filter(None, map(given_value, values)))
        self._compute = None if len(self._given) == len(values) else value_function(values, None)
        self._bounds = [
            (at, *INT_BOUNDS[own.name])
            for at, own in enumerate(table.columns[position].type.base for position in positions)
            if own.name in INT_BOUNDS and own is not values[at].type
        ]

    @falls_back()
    def of(self, parameters: Row, make_context: MakeContext) -> Row | None:
        """Return the values; None if no row can have them, or they cannot be computed here."""
        try:
            if self._compute is None:
                values = tuple([given(parameters) for given in self._given])
            elif self._compute.is_async:
                return None
            else:
                values = self._compute.call(make_context(parameters, None))
        except SqlError:
            return None  # It is for the execution to fail, if it comes to that.
        if None in values:
            return None
        for at, low, high in self._bounds:
            if not low <= values[at] <= high:
                return None
        return values


class NamedTenant:
    """The expressions for a table's tenant, and the storages that they confine."""

    __slots__ = ("_codec", "_values", "is_of_session", "storage_ids")

    def __init__(self, table: Table, values: tuple[Any, ...]) -> None:
        self._codec = codec_of(table)
        self._values = KeyValues(table, tenant_columns(table), values)
        self.is_of_session = depends_on_session(values)
        self.storage_ids: list[int] = []

    def of(self, parameters: Row, make_context: MakeContext) -> RowTenant | None:
        """Return an execution's tenant, if it has one."""
        codec, values = self._codec, self._values.of(parameters, make_context)
        if values is None:
            return None
        try:
            return RowTenant(codec.tenant_vshard(values), codec.table, values)
        except SqlError:
            return None  # The table's keys are outdated.


class PlanTenants:
    """What ``sql.planner.tenants`` has found in a statement, compiled."""

    __slots__ = ("_named", "_parameter_count", "uses")

    def __init__(self, bound: BoundStatement, tables: list[Table]) -> None:
        try:
            self.uses = tenant_uses(bound, tables)
        except RecursionError:
            self.uses = []
        self._parameter_count = len(bound.parameters)
        named: dict[object, NamedTenant] = {}
        unconfined = {use.table.storage_id for use in self.uses if use.values is None}
        for table, values, *_ in self.uses:
            if values is not None:
                types = [table.columns[at].type for at in tenant_columns(table)]
                key = *types, *map(expression_key, values)
                if key not in named:
                    named[key] = NamedTenant(table, values)
                named[key].storage_ids.append(table.storage_id)
        self._named = list(named.values())
        of_session = [n for each in self._named if each.is_of_session for n in each.storage_ids]
        if of_session and may_change_session(bound, tables):
            unconfined.update(of_session)
        for each in self._named:
            each.storage_ids = sorted(set(each.storage_ids) - unconfined)

    def confinement(
        self, parameters: Row, make_context: MakeContext, *, runs_now: bool = True
    ) -> Confinement:
        """Return the tenants' vshards for an execution. It never raises and never waits.

        Unless the statement ``runs_now``, settings may change first, as they may for a cursor.
        """
        vshards: dict[int, int] = {}
        first = None
        for named in self._named if len(parameters) >= self._parameter_count else ():
            is_known = runs_now or not named.is_of_session
            tenant = named.of(parameters, make_context) if is_known else None
            first, vshard = first or tenant, NO_VSHARD if tenant is None else tenant.vshard
            for storage_id in named.storage_ids:
                if vshards.setdefault(storage_id, vshard) != vshard:
                    vshards[storage_id] = NO_VSHARD
        return Confinement(vshards, first)


def tenants_of(bound: BoundStatement, relations: Iterable[object]) -> PlanTenants | None:
    """Return the tenants of a statement; None if none of its relations has any."""
    tables = [each for each in relations if isinstance(each, Table)]
    return PlanTenants(bound, tables) if any(map(tenant_columns, tables)) else None
