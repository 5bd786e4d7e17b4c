"""Entry points: binding whole statements and stand-alone expressions.

``bind_statement`` is for queries and DML; ``bind_expression`` for the expressions of DDL and COPY,
where ``purpose`` says what they may contain.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

# Imported for their handlers of expression classes.
from sql.binder import calls, comparison, current_row, expression, subquery, subscripts
from sql.binder.bound import BoundExpr, BoundStatement, CallExpr, CastExpr, OutputColumn
from sql.binder.coerce import coerce_assignment, coerce_to_boolean, resolve_unknown
from sql.binder.collation import assign_collations, assign_to_expression
from sql.binder.dispatch import HANDLERS, bind
from sql.binder.query import bind_query
from sql.binder.resolve import Resolver
from sql.binder.scope import Scope, item_over
from sql.binder.state import BindState, RecordShape
from sql.binder.tree import location, walk
from sql.binder.view_target import NotWritable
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
    from sql.binder.names import VariableResolver
    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Registry

Purpose = Literal[
    "default",
    "check",
    "generated",
    "index",
    "statistics",
    "predicate",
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
_RESOLVERS: Final[dict[int, Resolver]] = {}
_SUBQUERY: Final = {
    "default": "cannot use subquery in DEFAULT expression",
    "check": "cannot use subquery in check constraint",
    "generated": "cannot use subquery in column generation expression",
    "index": "cannot use subquery in index expression",
    "statistics": "cannot use subquery in statistics expression",
    "predicate": "cannot use subquery in index predicate",
    "using": "cannot use subquery in transform expression",
    "copy": "cannot use subquery in COPY FROM WHERE condition",
    "execute": "cannot use subquery in EXECUTE parameter",
}
_BOOLEAN: Final = {"check": "CHECK", "predicate": "WHERE", "copy": "WHERE"}
_IMMUTABLE: Final = {
    "index": "functions in index expression must be marked IMMUTABLE",
    "statistics": "functions in statistics expression must be marked IMMUTABLE",
    "predicate": "functions in index predicate must be marked IMMUTABLE",
    "generated": "generation expression is not immutable",
}
_TEXT_CONCATENATIONS: Final = frozenset(("textanycat", "anytextcat"))
"""``text || anything``: stable, but taken for the cast to text that it stands for."""
_SESSION_TYPES: Final = frozenset(("date", "timestamp", "timestamptz", "interval", "money"))
_HANDLER_MODULES: Final = (calls, comparison, current_row, expression, subquery, subscripts)


def resolver_for(registry: Registry) -> Resolver:
    """Return the registry's resolver, whose memory is shared by all statements."""
    found = _RESOLVERS.get(id(registry))
    if found is None:
        found = _RESOLVERS[id(registry)] = Resolver(registry)
    return found


def new_state(
    catalog: Catalog, registry: Registry, parameter_types: Sequence[SqlType | None]
) -> BindState:
    """Make the state of one binding run."""
    assert HANDLERS
    return BindState(catalog, resolver_for(registry), parameter_types, bind_query)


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
        state.fixed_parameters = fixed_parameters
        state.variables, state.transition_tables = variables, transition_tables
        return state

    state = start()
    try:
        bound = bind_query(state, statement, None)
        plan = assign_collations(bound.plan) if state.collated else bound.plan
    except RecursionError:
        raise too_deep() from None
    except NotWritable as refusal:
        _check_but_for_target(start(), statement, refusal.error)
        raise refusal.error from None
    name = type(statement).__name__
    kind = _KINDS.get(name, "select")
    return BoundStatement(
        kind,
        plan,
        bound.columns,
        state.final_parameters(),
        tuple(state.relations),
        tuple(state.privileges),
        has_returning=bool(getattr(statement, "returning", ())),
        volatile=state.volatile,
        view_privileges=tuple(state.view_privileges),
        insert_columns=tuple(state.insert_columns.items()),
        view_columns=tuple(state.view_columns.items()),
        row_keys=state.row_keys,
        routines=tuple(state.routines),
        runs_routines=bool(state.routines),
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
) -> BoundExpr:
    """Bind one expression over a row of ``columns``, whose collations are in ``collations``.

    With ``target_type`` the result is coerced as for assignment to column ``column``; checks,
    predicates and COPY's WHERE are boolean. ``purpose`` chooses PostgreSQL's refusals (0A000,
    42803, 42P20, 42P17); ``relation`` qualifies columns.
    """
    state = new_state(catalog, registry, ())
    state.fixed_parameters = True
    state.forbidden_subquery = _SUBQUERY.get(purpose, "")
    if purpose == "default":
        state.forbidden_column = "cannot use column reference in DEFAULT expression"
    scope = Scope(None, purpose)
    names = [c.name for c in columns]
    scope.items = scope.all_items = [item_over(relation, names, tuple(columns))]
    try:
        bound = bind(state, expr, scope)
    except RecursionError:
        raise too_deep() from None
    if purpose in _BOOLEAN:
        bound = coerce_to_boolean(state, bound, _BOOLEAN[purpose])
    elif target_type is not None:
        bound = _to_target(state, bound, target_type, target_typmod, purpose, column)
    else:
        bound = resolve_unknown(state, bound)
    if state.collated or any(collations):
        bound = assign_to_expression(bound, columns, collations)
    message = _IMMUTABLE.get(purpose)
    if message is not None and not is_immutable(bound):
        raise InvalidObjectDefinition(message)
    return bound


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


def is_immutable(bound: BoundExpr) -> bool:
    """Tell whether an expression depends on nothing but its columns."""
    for node in walk(bound):
        if isinstance(node, CallExpr) and node.function.name in _TEXT_CONCATENATIONS:
            if any(_is_session_type(argument.type) for argument in node.args):
                return False
        elif isinstance(node, CallExpr) and node.function.volatility != "immutable":
            return False
        if isinstance(node, CastExpr):
            cast = node.cast
            if cast is not None and cast.function is not None:
                if cast.function.volatility != "immutable":
                    return False
            elif node.method == "text" and _text_cast_depends_on_session(node):
                return False
    return True


def _text_cast_depends_on_session(node: CastExpr) -> bool:
    """Tell whether a cast by text reads or writes what the session's settings shape."""
    target = node.type.element or node.type
    return (
        _is_session_type(node.operand.type)
        or _is_session_type(target)
        or target.name in ("time", "timetz")
    )


def _is_session_type(sql_type: SqlType) -> bool:
    """Tell whether the text of a type's values depends on settings or on the catalog."""
    element = sql_type.element or sql_type
    return (
        element.name in _SESSION_TYPES
        or element.name.startswith("reg")
        or element.kind in ("c", "e", "p")
    )
