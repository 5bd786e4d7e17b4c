"""From the values of one execution to the vshards of a plan's tenants."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.groups.confinement import Confinement, RowTenant, storages_of
from sql.binder.tree import expression_key
from sql.catalog.descriptor import Table
from sql.errors import SqlError
from sql.executor.constraints.tenant_keys import follows_tenant_in_rows
from sql.functions.long_calls import falls_back
from sql.planner.access_paths.spans import INT_BOUNDS
from sql.planner.compiler.foreseen import foreseen
from sql.planner.compiler.given_values import given_value
from sql.planner.tenants import (
    depends_on_session,
    may_change_session,
    tenant_columns,
    tenant_uses,
    with_last_results,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.binder.bound import BoundStatement
    from sql.functions.context import ExecutionContext
    from sql.planner.tenants import TenantUse
    from sql.types.base import Row

    MakeContext = Callable[[Row, None], ExecutionContext]


class KeyValues:
    """Computes the values of some columns of a table before a statement runs."""

    __slots__ = ("_bounds", "_compute", "_given")

    def __init__(self, table: Table, positions: Iterable[int], values: tuple[Any, ...]) -> None:
        self._given = list(filter(None, map(given_value, values)))
        self._compute = None if len(self._given) == len(values) else foreseen(values)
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
            else:
                values = self._compute(make_context(parameters, None))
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

    __slots__ = (
        "_named",
        "_parameter_count",
        "_storages",
        "by_key",
        "guessed_uses",
        "unconfined",
        "uses",
    )

    def __init__(self, bound: BoundStatement, tables: list[Table]) -> None:
        try:
            self.uses = self.guessed_uses = tenant_uses(bound, tables)
            if bound.runs_routines and any(use.values is None for use in self.uses):
                self.guessed_uses = tenant_uses(with_last_results(bound), tables)
                """The uses if routines return what they did last. They must confine nothing."""
        except RecursionError:
            self.uses = self.guessed_uses = []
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
        self.unconfined: dict[int, RowTenant | None] = dict.fromkeys(unconfined)
        """The storages in which any tenant's rows may matter, whatever the values are."""
        self._storages: dict[bytes, int] = {}
        for use in self.uses:
            self._storages |= storages_of(use.table)
        self.by_key = None if named else _by_key(self.uses)
        """If it names no tenant: a table, and the primary key by which it finds a row there."""

    def confinement(
        self, parameters: Row, make_context: MakeContext, *, runs_now: bool = True
    ) -> Confinement:
        """Return the tenants' vshards for an execution. It never raises and never waits.

        Unless the statement ``runs_now``, settings may change first, as they may for a cursor.
        """
        tenants, first = self.unconfined.copy(), None
        for named in self._named if len(parameters) >= self._parameter_count else ():
            is_known = runs_now or not named.is_of_session
            tenant = named.of(parameters, make_context) if is_known else None
            first = first or tenant
            for storage_id in named.storage_ids:
                other = tenants.setdefault(storage_id, tenant)
                if other is not tenant and not _are_same(other, tenant):
                    tenants[storage_id] = None
        return Confinement(tenants, self._storages, first)


def _are_same(one: RowTenant | None, other: RowTenant | None) -> bool:
    return bool(one and other and (one.vshard, one.values) == (other.vshard, other.values))


def _by_key(uses: list[TenantUse]) -> tuple[Table, KeyValues] | None:
    for use in uses:
        if use.unique_key is not None and not use.table.parent_ids:
            index, values = use.unique_key
            if follows_tenant_in_rows(use.table, index.index_id):
                return use.table, KeyValues(use.table, [k.position for k in index.keys], values)
    return None


def tenants_of(bound: BoundStatement, relations: Iterable[object]) -> PlanTenants | None:
    """Return the tenants of a statement; None if none of its relations has any."""
    tables = [each for each in relations if isinstance(each, Table)]
    return PlanTenants(bound, tables) if any(map(tenant_columns, tables)) else None
