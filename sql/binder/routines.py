"""Which routine a call means, and its arguments as that routine takes them.

The same for functions, aggregates and window functions.

Source: PostgreSQL docs, "Type Conversion": "Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from sql.binder.bound import ArrayExpr, BoundExpr, CollateExpr, Const, ParameterRef
from sql.binder.coerce import coerce, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.operators import polymorphic_signature
from sql.binder.resolve import POLYMORPHIC, Candidate, Routine
from sql.catalog.types import find_user_type
from sql.errors import AmbiguousFunction, InvalidSchemaName, SqlSyntaxError, UndefinedFunction
from sql.functions.registry import Operator
from sql.types.catalog import ANY, BOOL, FLOAT8, INT4, JSONB, RECORD, UNKNOWN, VOID, type_by_name

if TYPE_CHECKING:
    from sql.ast.query import Expression, FunctionCall
    from sql.binder.scope import Scope
    from sql.binder.state import BindState
    from sql.span import Span
    from sql.types.base import SqlType


def bind_arguments(
    state: BindState, args: tuple[Expression, ...], scope: Scope
) -> tuple[BoundExpr, ...]:
    """Bind a call's arguments.

    Parameters of type void are none of them: by these JDBC asks for the result of ``{? = call}``.
    """
    bound = tuple([bind(state, a, scope) for a in args])
    if VOID in state.parameters:
        bound = tuple([a for a in bound if not (type(a) is ParameterRef and a.type is VOID)])
    return bound


# PostgreSQL has forms of these for types that are not here (bit), and none of
# all the forms is preferred: where the argument's type is not known it cannot choose.
_HAS_ABSENT_FORMS: Final = frozenset({"bit_count"})


def resolve_call(
    state: BindState, node: FunctionCall, args: tuple[BoundExpr, ...]
) -> Candidate | SqlType:
    """Choose the routine of a call, or the target type of a function-notation cast; 42883.

    42725.
    """
    if any(node.arg_names):
        _check_named(node)
    schema = node.name[-2] if len(node.name) > 1 else ""
    name = node.name[-1]
    if schema and schema != "pg_catalog":
        if state.catalog.schema_id(schema) is None:
            raise InvalidSchemaName(f'schema "{schema}" does not exist', span=node.span)
        name = f"{schema}.{name}"
        if name not in state.registry.functions:
            raise _no_function(node, args)
    actual = tuple(a.type for a in args)
    found = choose_routine(
        state, name, actual, node.arg_names, variadic=node.variadic, star=node.star
    )
    if found == "ambiguous" or (name in _HAS_ABSENT_FORMS and actual == (UNKNOWN,)):
        raise AmbiguousFunction(
            f"function {_signature(node, args)} is not unique",
            span=node.span,
            hint="Could not choose a best candidate function. "
            "You might need to add explicit type casts.",
        )
    if found is None:
        raise _no_function(node, args)
    return found


def _check_named(node: FunctionCall) -> None:
    seen: set[str] = set()
    for name, arg in zip(node.arg_names, node.args, strict=True):
        if name:
            if name in seen:
                raise SqlSyntaxError(f'argument name "{name}" used more than once', span=arg.span)
            seen.add(name)
        elif seen:
            raise SqlSyntaxError("positional argument cannot follow named argument", span=arg.span)


def choose_routine(
    state: BindState,
    name: str,
    actual: tuple[SqlType, ...],
    names: tuple[str, ...] = (),
    *,
    variadic: bool = False,
    star: bool = False,
) -> Candidate | SqlType | Literal["ambiguous"] | None:
    """Choose by name and argument types alone (see ``resolve_call``)."""
    resolver = state.resolver
    candidates = resolver.function_candidates(name, len(actual), names, variadic=variadic)
    exact = [
        c
        for c in candidates
        if all(a is d for a, d in zip(actual, c.types, strict=True)) or (star and not actual)
    ]
    if exact:
        return exact[0]
    if len(actual) == 1 and not any(names) and not variadic:
        target = type_by_name(name) or find_user_type(state.catalog, name)
        if target is not None and _is_function_cast(state, actual[0], target):
            return target
    if not candidates:
        return None
    return resolver.choose(candidates, actual)


def _is_function_cast(state: BindState, source: SqlType, target: SqlType) -> bool:
    if target.kind == "p":
        return False
    if source is UNKNOWN:
        return True
    method, _ = state.resolver.pathway(source, target, "explicit")
    if method == "text":
        return not (source is RECORD and target.category == "S")
    # Casts by a function are found as that function; without one of this name they serve as well.
    return method in ("relabel", "function")


def _signature(node: FunctionCall, args: tuple[BoundExpr, ...]) -> str:
    names = node.arg_names or ("",) * len(args)
    shown = ", ".join(
        f"{n} => {a.type.display_name}" if n else a.type.display_name
        for n, a in zip(names, args, strict=True)
    )
    return f"{'.'.join(node.name)}({shown})"


def _no_function(node: FunctionCall, args: tuple[BoundExpr, ...]) -> UndefinedFunction:
    message = f"function {_signature(node, args)} does not exist"
    if node.order_by and not node.within_group:
        hint = (
            "No aggregate function matches the given name and argument types. "
            "Perhaps you misplaced ORDER BY; ORDER BY must appear after all regular "
            "arguments of the aggregate."
        )
    else:
        hint = (
            "No function matches the given name and argument types. "
            "You might need to add explicit type casts."
        )
    return UndefinedFunction(message, span=node.span, hint=hint)


def prepare_arguments(
    state: BindState, candidate: Candidate, args: tuple[BoundExpr, ...], span: Span
) -> tuple[tuple[BoundExpr, ...], SqlType]:
    """Coerce arguments, put named ones in order, pack variadic ones.

    Returns them and the result type.
    """
    routine = candidate.routine
    assert not isinstance(routine, Operator)
    declared = candidate.types
    result = routine.return_type
    if not POLYMORPHIC.isdisjoint(declared):
        types, result = polymorphic_signature(state, declared, args, result)
    else:
        types = declared
    if routine.name in _SHOWING:
        state.collated |= routine.name == "pg_collation_for"
        if type(args[0]) in _LITERALS:
            # What is shown of a literal is what it is before anything gives it a type.
            return args, result
    coerced = tuple([_argument(state, a, t) for a, t in zip(args, types, strict=True)])
    if candidate.order:
        coerced = tuple(
            _gap(routine.arg_types[parameter]) if call < 0 else coerced[call]
            for parameter, call in enumerate(candidate.order)
        )
    if candidate.expanded and declared[-1] is not ANY:
        coerced = _pack_variadic(coerced, candidate.expanded, span)
    return coerced, result


_SHOWING: Final = frozenset(("pg_typeof", "pg_collation_for"))
_LITERALS: Final = frozenset((Const, CollateExpr))


def routine_is_variadic_any(routine: Routine) -> bool:
    """Tell whether a function takes any number of arguments of any types."""
    return getattr(routine, "variadic", False) and routine.arg_types[-1] is ANY


_GAP_VALUES: Final = {INT4: 0, FLOAT8: 0.0, BOOL: False, JSONB: "{}"}


def _gap(declared: SqlType) -> BoundExpr:
    """Fill in the default of an argument before one that was given by name.

    The signatures do not hold default values; of the built-ins with such gaps all have the neutral
    value of the type.
    """
    return Const(_GAP_VALUES.get(declared), declared)


def _argument(state: BindState, argument: BoundExpr, declared: SqlType) -> BoundExpr:
    if argument.type is declared:
        return argument
    if declared is ANY or declared is RECORD:
        return _unknown_any(state, argument)
    return coerce(state, argument, declared)


def _unknown_any(state: BindState, argument: BoundExpr) -> BoundExpr:
    if argument.type is UNKNOWN and not isinstance(argument, Const):
        return argument
    return resolve_unknown(state, argument)


def _pack_variadic(args: tuple[BoundExpr, ...], count: int, span: Span) -> tuple[BoundExpr, ...]:
    fixed = len(args) - count
    rest = args[fixed:]
    element = rest[0].type
    assert element.array is not None
    return (*args[:fixed], ArrayExpr(rest, element.array, span=span))
