"""Entry points: binding whole statements and stand-alone expressions.

``bind_statement`` is for queries and DML; ``bind_expression`` for the expressions of DDL and COPY,
where ``purpose`` says what they may contain.
"""

from __future__ import annotations

from contextlib import nullcontext
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Final, Literal

from sql.ast.pins import pins_of
from sql.binder import subquery
from sql.binder.analysis.volatility import is_immutable
from sql.binder.bound import BoundExpr, BoundStatement, OutputColumn, TargetTable
from sql.binder.coerce import coerce_assignment, coerce_to_boolean, resolve_unknown

# Imported for their handlers of expression classes.
from sql.binder.collations.assignment import (
    assign_collations,
    assign_to_expression,
    expression_collation,
)
from sql.binder.dispatch import HANDLERS, bind
from sql.binder.expressions import calls, comparison, current_row
from sql.binder.expressions import scalar as expression
from sql.binder.index_flags import bind_index_flags
from sql.binder.inlining import Inliner
from sql.binder.literals.time_literals import with_fixed_times
from sql.binder.overloads.resolve import Resolver, ResolverMemory
from sql.binder.overloads.user_routines import check_execute, user_cast
from sql.binder.parts import subscripts
from sql.binder.query import bind_query
from sql.binder.scopes.scope import Scope, item_over
from sql.binder.state import BindState, BoundQuery, Recorder
from sql.binder.system_values.rewriting import with_checked_values
from sql.binder.tree import called_function, children, location
from sql.binder.virtual_columns import expanded
from sql.binder.writes.view_target import NotWritable
from sql.errors import (
    DatatypeMismatch,
    InvalidObjectDefinition,
    SqlError,
    StatementTooComplex,
    WrongObjectType,
)
from sql.functions.builtin import REGISTRY
from sql.types.base import NO_TYPMOD, SqlType

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.ast.query import DmlStatement, Expression
    from sql.binder.needs import StatementNeeds
    from sql.binder.plan_columns import RecordShape
    from sql.binder.scopes.names import VariableResolver
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.functions.registry import Registry
    from sql.types.io import FormatContext

Purpose = Literal[
    "default",
    "check",
    "generated",
    "index",
    "statistics",
    "predicate",
    "partition key",
    "partition bound",
    "using",
    "copy",
    "execute",
    "limit",
]
Kind = Literal["select", "insert", "update", "delete", "merge"]

_KINDS: Final[dict[str, Kind]] = {
    "Insert": "insert",
    "Update": "update",
    "Delete": "delete",
    "Merge": "merge",
}
_MEMORIES_MAX: Final = 32
_SUBQUERY: Final = {
    "default": "cannot use subquery in DEFAULT expression",
    "check": "cannot use subquery in check constraint",
    "generated": "cannot use subquery in column generation expression",
    "index": "cannot use subquery in index expression",
    "statistics": "cannot use subquery in statistics expression",
    "predicate": "cannot use subquery in index predicate",
    "partition key": "cannot use subquery in partition key expression",
    "partition bound": "cannot use subquery in partition bound",
    "using": "cannot use subquery in transform expression",
    "copy": "cannot use subquery in COPY FROM WHERE condition",
    "execute": "cannot use subquery in EXECUTE parameter",
}
_COLUMN: Final = {
    "default": "cannot use column reference in DEFAULT expression",
    "partition bound": "cannot use column reference in partition bound expression",
}
_BOOLEAN: Final = {
    "check": "CHECK",
    "predicate": "WHERE",
    "copy": "WHERE",
    "publication": "PUBLICATION WHERE",
}
_IMMUTABLE: Final = {
    "index": "functions in index expression must be marked IMMUTABLE",
    "statistics": "functions in statistics expression must be marked IMMUTABLE",
    "predicate": "functions in index predicate must be marked IMMUTABLE",
    "partition key": "functions in partition key expression must be marked IMMUTABLE",
    "generated": "generation expression is not immutable",
}
_HANDLER_MODULES: Final = (calls, comparison, current_row, expression, subquery, subscripts)


@lru_cache(_MEMORIES_MAX)
def _memory(
    _registry: Registry, casts: tuple[tuple[tuple[int, ...], str, str], ...]
) -> ResolverMemory:
    """Return what resolvers share beside users' casts of these types, contexts and methods."""
    return ResolverMemory({}, {}, {}, frozenset(signature for signature, _, _ in casts))


def resolver_for(registry: Registry) -> Resolver:
    """Return a resolver that knows built-ins only."""
    return Resolver(registry, shared=_memory(registry, ()))


def new_state(
    catalog: Catalog, registry: Registry, parameter_types: Sequence[SqlType | None]
) -> BindState:
    """Make the state of one binding run."""
    assert HANDLERS
    casts = tuple([(each.signature, each.context, each.method) for each in catalog.user_casts()])
    resolver = Resolver(registry, partial(user_cast, catalog), _memory(registry, casts))
    return BindState(catalog, resolver, parameter_types, bind_query)


def bind_statement(
    statement: DmlStatement,
    catalog: Catalog,
    parameter_types: Sequence[SqlType | None] = (),
    *,
    registry: Registry = REGISTRY,
    fixed_parameters: bool = False,
    variables: VariableResolver | None = None,
    transition_tables: Mapping[str, RecordShape] | None = None,
) -> BoundStatement:
    """Resolve names and types of a query or DML statement; None leaves a parameter's type open.

    With ``fixed_parameters`` there are no parameters (42P02), as in the simple protocol. Raises the
    errors of PostgreSQL's parse analysis (classes 42, 0A, 22), and 54001 for too deep nesting.
    In a program, ``variables`` say what ``$n`` and further names mean.
    """

    def start() -> BindState:
        state = new_state(catalog, registry, parameter_types)
        state.parameters.is_count_fixed = fixed_parameters
        state.variables, state.transition_tables = variables, transition_tables
        return state

    state = start()
    try:
        bound = bind_index_flags(state, statement) or bind_query(state, statement, None)
        kind = _KINDS.get(type(statement).__name__, "select")
        return finish_statement(
            state, bound, kind, has_returning=bool(getattr(statement, "returning", ()))
        )
    except RecursionError:
        raise too_deep() from None
    except NotWritable as refusal:
        _check_but_for_target(start(), statement, refusal.error)
        raise refusal.error from None


def _note_own_calls(needs: StatementNeeds, plan: object) -> None:
    """Require EXECUTE for each call outside a target: a rule's NEW copies generated columns."""
    nodes = [plan]
    while nodes:
        node = nodes.pop()
        if (function := called_function(node)) is not None:
            needs.note_call(function)
        if type(node) is not TargetTable:
            nodes += children(node)


def finish_statement(
    state: BindState, bound: BoundQuery, kind: Kind = "select", *, has_returning: bool = False
) -> BoundStatement:
    """Work collations in, inline functions, and gather what the statement needs."""
    plan, columns, runs_routines = bound.plan, bound.columns, False
    if state.collated:
        plan, columns = assign_collations(state, plan, columns)
    target_routines: tuple[int, ...] = ()
    if state.needs.routines:
        if any(state.needs.routines.values()):
            _note_own_calls(state.needs, plan)
        inliner = Inliner(state)
        plan = inliner.rewrite(plan)
        runs_routines = inliner.leaves_calls
        target_routines = tuple(filter(state.needs.routines.get, state.needs.routines))
    if state.needs.has_system_values or state.plan_columns.has_tids:
        plan = with_checked_values(state, plan)
    return BoundStatement(
        kind,
        expanded(state, plan),
        columns,
        state.parameters.final(),
        tuple(state.needs.relations),
        tuple(state.needs.privileges),
        has_returning=has_returning,
        volatile=state.needs.volatile,
        view_privileges=tuple(state.needs.view_privileges),
        insert_columns=tuple(state.needs.insert_columns.items()),
        view_columns=tuple(state.needs.view_columns.items()),
        readers=tuple(state.needs.readers.items()),
        row_keys=state.row_keys,
        routines=tuple(state.needs.routines),
        target_routines=target_routines,
        runs_routines=runs_routines,
        returns_xmin_number=state.needs.returns_xmin_number,
        unexpanded=plan if state.plan_columns.virtual_rows else None,
    )


def _check_but_for_target(state: BindState, statement: DmlStatement, refusal: SqlError) -> None:
    """Raise what is wrong with a statement, whatever it writes to."""
    state.any_target = True
    try:
        bind_query(state, statement, None)
    except NotWritable:
        return
    # A view has no keys: ON CONFLICT is looked at when its table is known.
    if state.late_error is not None and isinstance(refusal, WrongObjectType):
        raise state.late_error


def too_deep() -> StatementTooComplex:
    """Make the error for a statement nested beyond what the interpreter's stack holds."""
    return StatementTooComplex(
        "stack depth limit exceeded", hint="Simplify the statement: it is nested too deeply."
    )


def bind_expression(
    expr: Expression,
    columns: Sequence[OutputColumn],
    catalog: Catalog,
    *,
    target_type: SqlType | None = None,
    target_typmod: int = NO_TYPMOD,
    purpose: Purpose | str,
    relation: str = "",
    column: str = "",
    collations: Sequence[str] = (),
    registry: Registry = REGISTRY,
    recorder: Recorder | None = None,
    row_type: SqlType | None = None,
    is_computed: bool = True,
    is_stored: bool = False,
    formats: FormatContext | None = None,
) -> BoundExpr:
    """Bind one expression over a row of ``columns``, whose collations are in ``collations``.

    With ``target_type`` the result is coerced as for assignment to column ``column``; checks,
    predicates and COPY's WHERE are boolean. ``purpose`` chooses PostgreSQL's refusals (0A000,
    42803, 42P20, 42P17); ``relation`` qualifies columns. ``recorder`` is for
    ``sql.binder.stored.pinning``. What is not ``is_computed`` keeps the shape of its text: its
    collations are checked, but not worked in. What ``is_stored`` means what it meant when it was
    stored.
    With ``formats`` it need be immutable only once its dates and times are read by them.
    """
    state = new_state(catalog, registry, ())
    state.parameters.is_count_fixed = True
    state.recorder = recorder
    state.ignores_version = True
    state.forbidden_subquery = _SUBQUERY.get(purpose, "")
    state.forbidden_column = _COLUMN.get(purpose, "")
    scope = Scope(None, purpose)
    names = [c.name for c in columns]
    scope.items = scope.all_items = [item_over(relation, names, tuple(columns))]
    scope.items[0].row_type = row_type

    def bind_tree(tree: Expression) -> BoundExpr:
        with state.stored(pins_of(expr)) if is_stored else nullcontext():
            try:
                bound = bind(state, tree, scope)
            except RecursionError:
                raise too_deep() from None
            if purpose in _BOOLEAN:
                bound = coerce_to_boolean(state, bound, _BOOLEAN[purpose])
            elif target_type is not None:
                bound = _to_target(state, bound, target_type, target_typmod, purpose, column)
            else:
                bound = resolve_unknown(state, bound)
        if state.collated or any(collations):
            collated = assign_to_expression(state, bound, columns, collations)
            bound = collated if is_computed else bound
        return bound

    bound = bind_tree(expr)
    message = _IMMUTABLE.get(purpose)
    if message is not None and not _may_be_stored(state, bound):
        fixed = expr if formats is None else with_fixed_times(expr, (bound,), catalog, formats)
        if fixed is expr or not _may_be_stored(state, bind_tree(fixed)):
            raise InvalidObjectDefinition(message)
    check_execute(catalog, state.needs.routines)
    return bound


def _may_be_stored(state: BindState, bound: BoundExpr) -> bool:
    return is_immutable(Inliner(state).rewrite(bound))


def over_stored_row(bound: BoundExpr, table: Table, catalog: Catalog) -> BoundExpr:
    """Replace the virtual columns in an expression whose column ids are positions in a row."""
    state = new_state(catalog, REGISTRY, ())
    row = tuple(OutputColumn(c.position, c.name, c.type, c.typmod) for c in table.columns)
    state.plan_columns.note_row(table, row)
    return expanded(state, bound)


def derived_collation(expr: Expression, table: Table, catalog: Catalog) -> str:
    """Return the collation of an expression over a table's row, "?" if there is a conflict."""
    state, own = new_state(catalog, REGISTRY, ()), table.visible_columns
    columns = tuple(state.plan_columns.new(c.name, c.type, c.typmod) for c in own)
    scope = Scope(None, "index")
    scope.items = scope.all_items = [item_over(table.name, [c.name for c in own], columns)]
    with state.stored():
        bound = resolve_unknown(state, bind(state, expr, scope))
    return expression_collation(state, bound, columns, [c.collation for c in own])


def _to_target(
    state: BindState,
    bound: BoundExpr,
    target: SqlType,
    typmod: int,
    purpose: str,
    column: str,
) -> BoundExpr:
    if state.resolver.can_coerce(bound.type, target, "assignment"):
        return coerce_assignment(state, bound, target, typmod, column)
    name = bound.type.display_name
    hint = "You will need to rewrite or cast the expression."
    if purpose == "default":
        message = (
            f'column "{column}" is of type {target.display_name} '
            f"but default expression is of type {name}"
        )
    elif purpose == "generated":
        message = (
            f'column "{column}" is of type {target.display_name} '
            f"but generation expression is of type {name}"
        )
    elif purpose == "partition bound":
        raise DatatypeMismatch(
            f'specified value cannot be cast to type {target.display_name} for column "{column}"',
            span=location(bound),
        )
    elif purpose == "execute":
        raise DatatypeMismatch(
            f"parameter ${column} of type {name} cannot be coerced "
            f"to the expected type {target.display_name}",
            span=location(bound),
            hint=hint,
        )
    elif purpose == "using":
        message = (
            f'result of USING clause for column "{column}" cannot be cast automatically '
            f"to type {target.display_name}"
        )
        hint = "You might need to add an explicit cast."
    else:
        message = (
            f'column "{column}" is of type {target.display_name} but expression is of type {name}'
        )
    raise DatatypeMismatch(message, hint=hint)
