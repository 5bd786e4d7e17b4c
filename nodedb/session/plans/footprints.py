"""A statement's footprint: the tables and tenants that it uses, also inside the routines it calls.

A routine's statements are bound without running them, and ``sql.planner.tenants`` finds their
tenants. Those are then expressed by the routine's arguments, and so by the caller's parameters::

    CREATE FUNCTION pay(amount int, shop int) ... UPDATE sales SET ... WHERE tenant = shop
    SELECT pay($1, $2 + 1)                        writes ``sales`` for the tenant ``$2 + 1``

Values are followed through assignments and ``set_config``, as if every statement ran once. A
footprint is only a guess of where a call is cheapest, so what cannot be bound is left out.
"""

from __future__ import annotations

# It keeps only finished results of self-contained calls.
__suspension_class__ = "preparing"

from contextlib import suppress
from dataclasses import dataclass, field
from enum import IntEnum
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.plans.key_relations import written_tables
from sql.ast.query import Delete, Insert, Merge, Select, SetOperation, Update, Values
from sql.ast.utility import CallProcedure, Do
from sql.binder import bind_statement
from sql.binder.bound import CallExpr, Const, OneRow, ParameterRef, ProjectPlan
from sql.binder.procedure import bind_call
from sql.binder.tree import transform, walk
from sql.catalog.derived import derived
from sql.errors import SqlError
from sql.planner.tenants import as_value, tenant_uses
from sql.programs.outline import Outline, OutlinedStatement, outline_of_sql
from sql.programs.source import routine_source
from sql.types.catalog import INT2, INT4, INT8, TEXT, VARCHAR

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.access.session_catalog import SessionCatalog
    from sql.binder.bound import BoundStatement
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.routines import Routine
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RoutineCall
    from sql.planner.tenants import TenantUse
    from sql.types.base import SqlType

DEPTH_MAX: Final = 4
"""Routines that are nested deeper are not followed."""
USES_MAX: Final = 64
"""Of one routine. Later ones are left out."""
_NODES_MAX: Final = 64
"""A larger expression counts as unknown, because each assignment may double its size."""
_WIDENINGS: Final = ((INT2, INT4), (INT2, INT8), (INT4, INT8), (VARCHAR, TEXT), (TEXT, VARCHAR))


class TableUse(NamedTuple):
    """A table, and the expressions for its tenant if those are known."""

    table: Table
    is_written: bool
    tenant: tuple[Any, ...] | None


class Irrevocable(IntEnum):
    """When a call commits or sends a notice. From then on no other process could run it again."""

    NEVER = 0
    AT_END = 1
    MIDWAY = 2
    REPEATEDLY = 3
    """In a loop, or in a procedure whose body is not known."""


@dataclass(slots=True, eq=False)
class Footprint:
    """Its expressions name the parameters of a statement, or the arguments of a routine."""

    uses: list[TableUse] = field(default_factory=list)
    settings: list[tuple[Any, ...]] = field(default_factory=list)
    """The name and the value of each call of ``set_config``."""
    has_unknown_sql: bool = False
    irrevocable: Irrevocable = Irrevocable.NEVER

    def include(self, inner: Footprint, values: Sequence[Any]) -> None:
        """Add what comes next. ``values`` are those of its parameters, or None where unknown."""
        for use in inner.uses[:USES_MAX]:
            self.uses.append(use._replace(tenant=use.tenant and self.resolved(use.tenant, values)))
        self.settings += filter(None, [self.resolved(s, values) for s in inner.settings[:USES_MAX]])
        self.has_unknown_sql |= inner.has_unknown_sql
        self.irrevocable = max(self.irrevocable, inner.irrevocable)

    def add_step(self, outlined: OutlinedStatement, own: Irrevocable) -> None:
        """Note that a statement comes next, and when it is irrevocable by itself."""
        if own and outlined.is_in_loop:
            own = Irrevocable.REPEATEDLY
        elif self.irrevocable and outlined.statement is not None:
            own = max(own, Irrevocable.MIDWAY)
        self.irrevocable = max(self.irrevocable, own)

    def resolved(self, expressions: Iterable[Any], values: Sequence[Any]) -> tuple[Any, ...] | None:
        """Put in the values of parameters, and of settings so far; None if one is unknown."""
        settings = {name.value: value for name, value in self.settings if type(name) is Const}

        def value_of(node: Any) -> Any:
            if type(node) is ParameterRef:
                return values[node.index]
            if _calls(node, "current_setting") and type(node.args[0]) is Const:
                return settings.get(node.args[0].value)
            return None

        found = []
        for each in expressions:
            if each is None or any(values[at] is None for at in parameters_in(each)):
                return None
            found.append(transform(each, value_of))
            if any(islice(walk(found[-1]), _NODES_MAX, None)):
                return None
        return tuple(found)


def parameters_in(*expressions: Any) -> set[int]:
    """Return the indexes of the parameters that expressions name."""
    return {n.index for each in expressions for n in walk(each) if type(n) is ParameterRef}


def own_footprint(
    bound: BoundStatement,
    relation_ids: Iterable[int],
    tenants: Sequence[TenantUse],
    snapshot: CatalogSnapshot,
) -> Footprint:
    """Return what a statement does apart from its routines, with the written tables first."""
    written = {table.id: table for table in written_tables(bound, snapshot, {"a", "w", "d"})}
    tables = written | {t.id: t for t in map(snapshot.table, relation_ids) if t is not None}
    named = {use.table.id: use.values for use in reversed(tenants) if use.values}
    return Footprint([TableUse(t, t.id in written, named.get(t.id)) for t in tables.values()])


class RoutineFootprints(NamedTuple):
    """Finds those of routines for one role and search path, and keeps them with the catalog."""

    catalog: SessionCatalog
    context: ExecutionContext
    depth: int = 0

    def add_calls(
        self, footprint: Footprint, bound: BoundStatement, procedure: RoutineCall | None = None
    ) -> None:
        """Add what a statement calls. With a ``procedure``, it is the query of the arguments."""
        for node in walk(bound.plan):
            if type(node) is CallExpr and node.function.call is not None:
                called = self._of(node.function.call) or Footprint(has_unknown_sql=True)
                footprint.include(called, list(map(as_value, node.args)))
            elif _calls(node, "set_config") and all(pair := tuple(map(as_value, node.args[:2]))):
                footprint.settings.append(pair)
        if procedure is not None:
            unknown = Footprint(has_unknown_sql=True, irrevocable=Irrevocable.REPEATEDLY)
            footprint.include(self._of(procedure) or unknown, _selected(bound))

    def _of(self, call: RoutineCall) -> Footprint | None:
        catalog = self.catalog
        known: dict[object, Footprint | None] = derived(
            catalog.snapshot, "footprints", lambda _: {}
        )
        key = call, catalog.user_id, catalog.explicit_path, self.depth
        if key not in known:
            routine, found = catalog.snapshot.routine(call.routine_id), None
            if routine is not None and self.depth < DEPTH_MAX:
                with suppress(SqlError, RecursionError):
                    found = self._inside(routine)._of_body(routine, call)  # noqa: SLF001  its class
            known[key] = found
        return known[key]

    def _inside(self, routine: Routine) -> RoutineFootprints:
        return RoutineFootprints(self.catalog.inside(routine), self.context, self.depth + 1)

    def _outline(self, routine: Routine, call: RoutineCall) -> Outline:
        source = routine_source(self.catalog, routine, call)
        if routine.language == "sql":
            return outline_of_sql(source)
        if routine.language != "plpgsql":
            return Outline([], [], has_dynamic_sql=True)
        from sql.plpgsql import outlining  # noqa: PLC0415  not for a node's start

        self.context.catalog = self.catalog
        return outlining.outline_of_plpgsql(source, self.context)

    def _of_body(self, routine: Routine, call: RoutineCall) -> Footprint:
        outline = self._outline(routine, call)
        footprint = Footprint(has_unknown_sql=outline.has_dynamic_sql)
        arguments = (ParameterRef(*each) for each in enumerate(call.argument_types))
        variables: dict[int | None, Any] = dict(zip(outline.inputs, arguments, strict=False))
        for each in outline.statements:
            given = ((variables.get(number), its_type) for number, its_type in each.parameters)
            values = [_if_stored_alike(value, its_type) for value, its_type in given]
            try:
                result = self._add_statement(footprint, each, values)
            except SqlError:
                result = None
                footprint.add_step(each, _irrevocable_unbound(each))
            variables[each.target] = result[0] if result else None
        return footprint

    def _add_statement(
        self, footprint: Footprint, outlined: OutlinedStatement, values: list[Any]
    ) -> tuple[Any, ...] | None:
        """Add a statement of a body, and return its result if that needs no table."""
        statement, catalog, names = outlined.statement, self.catalog, outlined.names
        types, procedure = [its_type for _, its_type in outlined.parameters], None
        if isinstance(statement, CallProcedure):
            procedure, bound, _ = bind_call(statement.call, catalog, types, variables=names)
        elif isinstance(statement, (Select, SetOperation, Values, Insert, Update, Delete, Merge)):
            bound = bind_statement(statement, catalog, types, variables=names)
        else:
            footprint.add_step(outlined, _irrevocable_unbound(outlined))
            return None
        tables = list(filter(None, map(catalog.snapshot.table, bound.relations)))
        own = own_footprint(bound, bound.relations, tenant_uses(bound, tables), catalog.snapshot)
        self.add_calls(own, bound, procedure)
        footprint.add_step(outlined, own.irrevocable)
        footprint.include(own, values)
        return footprint.resolved(_selected(bound), values)


def _irrevocable_unbound(outlined: OutlinedStatement) -> Irrevocable:
    if isinstance(outlined.statement, (CallProcedure, Do)):
        return Irrevocable.REPEATEDLY
    return Irrevocable.AT_END if outlined.is_irrevocable else Irrevocable.NEVER


def _calls(node: Any, name: str) -> bool:
    return type(node) is CallExpr and node.function.name == name and node.function.call is None


def _selected(bound: BoundStatement) -> list[Any]:
    """Return the values of a query without FROM, and None for those that only running it gives."""
    plan = bound.plan
    if isinstance(plan, ProjectPlan) and isinstance(plan.input, OneRow):
        return list(map(as_value, plan.expressions))
    return [None] * len(bound.columns)


def _if_stored_alike(value: Any, variable_type: SqlType) -> Any:
    """Return a value unless its variable would hold another datum, or might refuse it."""
    if value is None:
        return None
    given, held = value.type.base, variable_type.base
    return value if given is held or (given, held) in _WIDENINGS else None
