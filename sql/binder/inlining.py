"""Putting the bodies of SQL functions in the place of their calls, where PostgreSQL does.

It comes after binding, so that errors, grouping and stored trees see the calls. It also comes after
collations are assigned: a body gets those of its call, and lends none to its caller. A body that
cannot be bound stays a call, which reports the error if it is ever made. Statements on sharded
tables inline some more functions (``sql.binder.tenant_functions``).

Source: PostgreSQL docs, "Query Language (SQL) Functions", "Function Volatility Categories".
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sql.ast.pins import as_stored
from sql.ast.query import Query, Select, SetOperation, Values
from sql.ast.walk import strip_spans
from sql.binder import bound as b
from sql.binder.analysis.volatility import is_immutable, is_volatile
from sql.binder.coerce import coerce_with_typmod
from sql.binder.collations.assignment import assign_to_part
from sql.binder.overloads.user_routines import FORMS_MAX, routine_by_id
from sql.binder.scopes.names import ArgumentNames
from sql.binder.state import BindState, var_of
from sql.binder.tenant_functions import is_same_outside, may_give_tenant, returned_query
from sql.binder.tree import called_function, transform, transform_children, walk
from sql.catalog.own_version import own_version
from sql.errors import SqlError
from sql.functions.last_results import noting
from sql.parser import parse_statements
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD, TEXT, VOID, is_row

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptors.routines import Routine

BODIES_MAX: Final = 1000
"""The most bodies inlined in one statement. Functions that each call the next one twice would
otherwise take exponential time."""
REPEATED_NODES_MAX: Final = 20
"""The largest size, in nodes, of an argument that the body uses more than once."""
_STRICT_NODES: Final = frozenset((b.Const, b.ParameterRef, b.CallExpr, b.CastExpr, b.FieldExpr))
_EFFECTS: Final = (b.InsertPlan, b.UpdatePlan, b.DeletePlan, b.MergePlan, b.LockPlan)


class Inliner:
    """One pass over a bound plan, expression or ``TargetTable``."""

    def __init__(self, state: BindState) -> None:
        self._state = state
        self._open: set[int] = set()
        self._inlined: Counter[int] = Counter()
        self._has_calls = False
        self._done: dict[int, tuple[Any, Any]] = {}
        """The (old, new) nodes by ``id(old)``, so that a node in two places stays one object."""

    @property
    def leaves_calls(self) -> bool:
        """Whether any routine may still be called."""
        return self._has_calls or not self._state.needs.routines.keys() <= self._inlined.keys()

    def rewrite(self, node: Any) -> Any:
        """Return a node with all inlined that can be."""
        if id(node) not in self._done:
            self._done[id(node)] = node, self._rewritten(node)
        return self._done[id(node)][1]

    def _rewritten(self, node: Any) -> Any:
        if type(node) is b.FunctionScan and (plan := self._scan(node)) is not None:
            return plan
        node = transform_children(node, self.rewrite)
        if type(node) is b.TargetTable:
            return self._indexes(node)
        if type(node) is b.FieldExpr:
            return _picked(node)
        function = called_function(node)
        if function is None or function.call is None:
            return node
        value = self._value(node) if type(node) is b.CallExpr else None
        self._has_calls |= value is None
        if value is None and type(node) is b.CallExpr and may_give_tenant(self._state, node):
            return replace(node, function=noting(function))
        return value or node

    def _indexes(self, target: b.TargetTable) -> b.TargetTable:
        """Keep the expressions of indexes comparable with those of queries."""
        keys = {i: tuple(map(self.rewrite, each)) for i, each in target.index_expressions.items()}
        predicates = {i: self.rewrite(each) for i, each in target.index_predicates.items()}
        return replace(target, index_expressions=keys, index_predicates=predicates)

    def _value(self, call: b.CallExpr) -> Any:
        if call.function.returns_set or call.type is RECORD:
            return None
        return self._inline(call, lambda state, plan: _as_value(state, plan, call))

    def _scan(self, scan: b.FunctionScan) -> Any:
        call = scan.calls[0]
        if len(scan.calls) > 1 or scan.ordinality or type(call) is not b.CallExpr:
            return None
        function = call.function
        if (
            function.call is None
            or not function.returns_set
            or function.strict
            or call.type is VOID
        ):
            return None
        if is_volatile(call) or _contains(call, b.SubqueryExpr):
            return None
        return self._inline(call, lambda state, plan: _as_rows(state, plan, scan))

    def _inline(self, call: b.CallExpr, fit: Callable[[BindState, b.LogicalPlan], Any]) -> Any:
        """Return what ``fit`` makes of the body, with the arguments in it; None if it declines."""
        outer = self._state
        routine = routine_by_id(outer.catalog, call.function.oid)
        is_usual = routine.language == "sql" and not (routine.security_definer or routine.settings)
        query = _only_query(routine) if is_usual or may_give_tenant(outer, call) else None
        if query is None or routine.id in self._open or self._inlined.total() >= BODIES_MAX:
            return None
        catalog = outer.catalog.for_bodies or outer.catalog
        if routine.security_definer or routine.settings:
            catalog = catalog.inside(routine)
        postgres = own_version(routine, (*call.function.arg_types, call.type))
        if postgres is not None and postgres is not catalog.postgres:
            catalog = catalog.speaking(postgres)
        state = BindState(catalog, outer.resolver, (), outer.bind_query)
        names = tuple(each.name for each in routine.inputs)
        assert call.function.call is not None
        collation = call.function.call.collation
        state.variables = ArgumentNames(routine.name, names, call.function.arg_types, collation)
        state.ignores_version = routine.volatility == "i" or call.function.call.ignores_version
        state.plan_columns.next_id = outer.plan_columns.next_id
        try:
            body = fit(state, state.bind_query(state, query, None).plan)
            if body is not None and state.collated:
                body = assign_to_part(state, body)
        except SqlError:
            return None
        if body is None or not (
            is_usual
            or (
                not state.needs.routines
                and is_same_outside(routine, _with_arguments(body, call.args))
            )
        ):
            return None
        if outer.needs.routines.get(routine.id):
            state.needs.routines = {
                each: outer.needs.routines.get(each, True) for each in state.needs.routines
            }
        outer.needs.absorb(state.needs)
        outer.plan_columns.next_id = state.plan_columns.next_id
        self._inlined[routine.id] += 1
        args = [self.rewrite(each) for each in call.args] if routine.returns_set else call.args
        self._done.update((id(each), (each, each)) for each in args)
        self._open.add(routine.id)
        body = self.rewrite(_with_arguments(body, args))
        self._open.discard(routine.id)
        return body


@lru_cache(FORMS_MAX)
def _only_query(routine: Routine) -> Query | None:
    """Return a routine's body if it is one query."""
    if routine.language not in {"sql", "plpgsql"}:
        return None
    statements: list[Any]
    if routine.standard_body is not None:
        statements = list(map(as_stored, routine.standard_body.statements))
    else:
        try:
            text = routine.source if routine.language == "sql" else returned_query(routine.source)
            statements = [each.statement for each in parse_statements(text)]
        except SqlError:
            return None
    if len(statements) != 1 or not isinstance(statements[0], Select | SetOperation | Values):
        return None
    if getattr(statements[0], "as_of", ""):
        return None  # The call refuses it.
    query: Query = strip_spans(statements[0])
    return (
        query if routine.returns_set or (type(query) is Select and not query.from_items) else None
    )


def _picked(field: b.FieldExpr) -> b.BoundExpr:
    """Take a field of a row without making the row, so that an index on the column may serve."""
    row = field.operand
    if type(row) is b.CastExpr and row.type is row.operand.type:
        row = row.operand  # A row that is built right here already has its type's present fields.
    if type(row) is not b.RowExpr or row.presence or is_volatile(row):
        return field
    return row.items[field.index]


def _with_arguments(body: Any, args: Sequence[b.BoundExpr]) -> Any:
    done: dict[int, Any] = {}

    def change(node: Any) -> Any:
        if type(node) is b.ParameterRef:
            return args[node.index]
        if id(node) not in done:
            done[id(node)] = transform_children(node, change)
        return done[id(node)]

    return transform(body, change)


def _as_value(state: BindState, plan: b.LogicalPlan, call: b.CallExpr) -> b.BoundExpr | None:
    """Return the body as an expression, if that computes what the call would, and no more often."""
    if (
        type(plan) is not b.ProjectPlan
        or type(plan.input) is not b.OneRow
        or len(plan.columns) != 1
    ):
        return None
    if is_row(call.type) and plan.columns[0].type is not call.type:
        return None
    value = _as_result(state, plan.expressions[0], call)
    # A CASE of the body would take the operand of a CASE around the call for its own.
    if value is None or _contains(value, b.SubqueryExpr) or _contains(call, b.CaseOperand):
        return None
    declared = call.function.volatility
    if (declared == "immutable" and not is_immutable(value)) or (
        declared == "stable" and is_volatile(value)
    ):
        return None
    uses = Counter(node.index for node in walk(value) if type(node) is b.ParameterRef)
    if call.function.strict and (len(uses) < len(call.args) or not _is_strict(value)):
        return None
    return value if all(n == 1 or _may_repeat(call.args[at]) for at, n in uses.items()) else None


def _as_result(state: BindState, given: b.BoundExpr, call: b.CallExpr) -> b.BoundExpr | None:
    """Convert a body's value as its language does. PL/pgSQL also reads a text as any type."""
    value: b.BoundExpr | None = given
    if given.type is TEXT and routine_by_id(state.catalog, call.function.oid).language != "sql":
        # An explicit cast to a domain would cut a text that is too long.
        value = coerce_with_typmod(state, given, call.type.base, NO_TYPMOD, "explicit")
    return value and coerce_with_typmod(state, value, call.type, NO_TYPMOD, "assignment")


def _as_rows(state: BindState, plan: b.LogicalPlan, scan: b.FunctionScan) -> b.ProjectPlan | None:
    """Return the body with the columns of the scan, if it gives them one by one."""
    result = scan.calls[0].type
    if len(plan.columns) != len(scan.columns) or _contains(plan, *_EFFECTS):
        return None
    if is_row(result) and (
        result.kind == "d" or (len(plan.columns) == 1 and is_row(plan.columns[0].type))
    ):
        return None
    values = [
        coerce_with_typmod(state, var_of(given), wanted.type, wanted.typmod, "assignment")
        for given, wanted in zip(plan.columns, scan.columns, strict=True)
    ]
    return b.ProjectPlan(plan, tuple(filter(None, values)), scan.columns) if all(values) else None


def _contains(node: Any, *kinds: type) -> bool:
    return any(isinstance(each, kinds) for each in walk(node))


def _is_strict(value: b.BoundExpr) -> bool:
    """Tell whether an expression is NULL whenever one of its parameters is."""
    return all(
        type(node) in _STRICT_NODES and ((f := called_function(node)) is None or f.strict)
        for node in walk(value)
    )


def _may_repeat(argument: b.BoundExpr) -> bool:
    nodes = list(walk(argument))
    if len(nodes) > REPEATED_NODES_MAX or _contains(argument, b.SubqueryExpr):
        return False
    return not any(
        f and (f.call or f.volatility == "volatile") for f in map(called_function, nodes)
    )
