"""Which routine a call means, and its arguments as that routine takes them.

The same for functions, aggregates and window functions.

Source: PostgreSQL docs, "Type Conversion": "Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from sql.binder.bound import ArrayExpr, BoundExpr, CollateExpr, Const, ParameterRef
from sql.binder.calling.operators import polymorphic_signature
from sql.binder.calling.user_calls import instantiate
from sql.binder.coerce import coerce, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.overloads.candidates import (
    Callee,
    CallForm,
    Candidate,
    lay_out,
    parameters_of,
    without_hidden,
)
from sql.binder.overloads.polymorphism import POLYMORPHIC
from sql.binder.overloads.user_routines import check_schema, on_path, parameter_form
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Multirange, Range
from sql.catalog.lookup.types import find_built_in_type, find_user_type, is_shared_type_name
from sql.errors import (
    AmbiguousFunction,
    FeatureNotSupported,
    SqlSyntaxError,
    UndefinedFunction,
    UndefinedObject,
    WrongObjectType,
)
from sql.functions.containers.user_ranges import constructors_of, range_constructors
from sql.functions.tables import INTERNAL_ROWS, RESHAPED_NAMES
from sql.types.catalog import (
    ANY,
    BOOL,
    FLOAT8,
    INT4,
    INTERNAL,
    JSONB,
    RECORD,
    UNKNOWN,
    VOID,
    is_row,
    type_by_oid,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.query import Expression, FunctionCall
    from sql.binder.overloads.resolve import Resolver
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Function
    from sql.span import Span
    from sql.types.base import SqlType


def bind_arguments(
    state: BindState, args: tuple[Expression, ...], scope: Scope
) -> tuple[BoundExpr, ...]:
    """Bind a call's arguments.

    Parameters of type void are none of them: by these JDBC asks for the result of ``{? = call}``.
    """
    bound = tuple([bind(state, a, scope) for a in args])
    if VOID in state.parameters.types:
        bound = tuple([a for a in bound if not (type(a) is ParameterRef and a.type is VOID)])
    return bound


# PostgreSQL has forms of these for types that are not here (bit), and none of
# all the forms is preferred: where the argument's type is not known it cannot choose.
_HAS_ABSENT_FORMS: Final = frozenset({"bit_count"})


def resolve_call(
    state: BindState, node: FunctionCall, args: tuple[BoundExpr, ...], *, is_procedure: bool = False
) -> Candidate | SqlType:
    """Choose the routine of a call, or the target type of a function-notation cast.

    Raises 42883, 42725, and 42809 for a procedure outside of CALL or anything else in it.
    """
    if any(node.arg_names):
        _check_named(node)
    if len(node.name) > 1 and not node.routine_id:
        _check_qualifier(state.catalog, node)
    actual = tuple(a.type for a in args)
    noun = "procedure" if is_procedure else "function"
    found = choose_routine(state, node, actual, is_procedure=is_procedure)
    if found == "ambiguous" or (node.name[-1] in _HAS_ABSENT_FORMS and actual == (UNKNOWN,)):
        raise AmbiguousFunction(
            f"{noun} {call_signature(node, args)} is not unique",
            span=node.span,
            hint=f"Could not choose a best candidate {noun}. "
            "You might need to add explicit type casts.",
        )
    if found is None:
        _refuse_internal(state, node, actual)
        raise _no_routine(node, args, noun)
    if state.recorder is not None and state.recorder.trace is not None:
        state.recorder.trace.calls[node.span] = actual, found
    routine = found.routine if isinstance(found, Candidate) else None
    if is_procedure != (isinstance(routine, Routine) and routine.kind == "procedure"):
        raise WrongObjectType(
            f"{call_signature(node, args)} is {'not ' if is_procedure else ''}a procedure",
            span=node.span,
            hint="To call a function, use SELECT."
            if is_procedure
            else "To call a procedure, use CALL.",
        )
    if isinstance(found, Candidate) and isinstance(routine, Routine):
        state.note_pin(node.name, routine.id)
        return instantiate(state, found, actual)
    if state.recorder is not None and routine in state.resolver.registry.newer:
        state.recorder.newer_shapes.add(id(node.name))
    return found


def _refuse_internal(state: BindState, node: FunctionCall, actual: tuple[SqlType, ...]) -> None:
    """Raise 0A000 for a literal in the place of type internal. PostgreSQL 18 finds no function."""
    is_older = Change.BUILT_IN_FUNCTIONS not in state.catalog.postgres.changes
    for row in INTERNAL_ROWS if is_older and _schema_of(node) in ("", "pg_catalog") else ():
        if (
            (row.name, len(row.arguments)) == (node.name[-1], len(actual))
            and all(
                state.resolver.can_coerce(*pair, "implicit")
                for pair in zip(actual, row.arguments, strict=True)
            )
            and INTERNAL in row.arguments
        ):
            span = node.args[row.arguments.index(INTERNAL)].span
            raise FeatureNotSupported("cannot accept a value of type internal", span=span)


def _check_qualifier(catalog: Catalog, node: FunctionCall) -> None:
    name = node.name
    if len(name) > 3:
        raise SqlSyntaxError(
            f"improper qualified name (too many dotted names): {'.'.join(name)}", span=node.span
        )
    if len(name) == 3 and name[0] != catalog.database_name:
        raise FeatureNotSupported(
            f"cross-database references are not implemented: {'.'.join(name)}", span=node.span
        )
    if name[-2] != "pg_catalog":
        check_schema(catalog, name[-2], node.span)


def _check_named(node: FunctionCall) -> None:
    for at, arg in enumerate(node.args):
        if not node.arg_names[at] and any(node.arg_names[:at]):
            raise SqlSyntaxError("positional argument cannot follow named argument", span=arg.span)


def user_routines(catalog: Catalog, node: FunctionCall) -> list[tuple[int, Routine]]:
    """Return the users' routines that a call's name reaches, with their places on the path."""
    if node.routine_id:
        pinned = catalog.snapshot.routine(node.routine_id)
        return [] if pinned is None else [(0, pinned)]
    named = catalog.routines_reached(node.name[-1], _schema_of(node))
    return on_path(catalog, named, _schema_of(node)) if named else []


def _schema_of(node: FunctionCall) -> str:
    return node.name[-2] if len(node.name) > 1 else ""


def choose_routine(
    state: BindState, node: FunctionCall, actual: tuple[SqlType, ...], *, is_procedure: bool = False
) -> Candidate | SqlType | Literal["ambiguous"] | None:
    """Choose by name and argument types alone (see ``resolve_call``).

    Under PostgreSQL 15, the functions of 18 serve only the calls that would fail without them.
    A stored call finds its built-in function under both versions, with the columns that it had.
    """
    users = user_routines(state.catalog, node)
    if node.name[-1] not in state.resolver.registry.versioned_names:
        return _choose(state, node, actual, users, is_procedure=is_procedure)
    is_newer = Change.BUILT_IN_FUNCTIONS in state.catalog.postgres.changes
    if node.name[-1] in RESHAPED_NAMES:
        is_newer = node.has_newer_shape if state.is_stored else is_newer
        if is_newer and state.recorder is not None:
            state.recorder.newer_shapes.add(id(node.name))
    attempts: list[tuple[bool, list[tuple[int, Routine]]]] = []
    if state.is_stored and not node.routine_id:
        attempts += [(is_newer, []), (not is_newer, [])]
    if not is_newer:
        attempts.append((False, users))
    for newer, routines in attempts:
        found = _choose(state, node, actual, routines, is_procedure=is_procedure, newer=newer)
        if found is not None and found != "ambiguous":
            return found
    return _choose(state, node, actual, users, is_procedure=is_procedure, newer=True)


def _choose(
    state: BindState,
    node: FunctionCall,
    actual: tuple[SqlType, ...],
    routines: list[tuple[int, Routine]],
    *,
    is_procedure: bool,
    newer: bool = False,
) -> Candidate | SqlType | Literal["ambiguous"] | None:
    """Choose among the built-in routines of one version and these routines of users."""
    schema, name = _schema_of(node), node.name[-1]
    names = node.arg_names + ("",) * len(node.within_group) if any(node.arg_names) else ()
    form = CallForm(len(actual), names, node.variadic)
    key = name if schema in ("", "pg_catalog") else f"{schema}.{name}"
    candidates = (
        [] if node.routine_id else state.resolver.function_candidates(key, form, newer=newer)
    )
    if not candidates:
        made = _constructors(state, node)
        candidates = without_hidden((0, lay_out(f, parameters_of(f), form)) for f in made)
    if not routines or state.is_stored:
        found = _best(state, node, candidates, actual)
        if found is not None or not routines:
            return found
    placed = [
        (place, lay_out(r, parameter_form(r.arguments if is_procedure else r.inputs), form))
        for place, r in routines
    ]
    return _best(state, node, without_hidden([*placed, *((0, c) for c in candidates)]), actual)


def _constructors(state: BindState, node: FunctionCall) -> list[Function]:
    """Return those of a user's range type; stored trees name them by the id of the type."""
    if node.routine_id:
        pinned = state.catalog.snapshot.get(node.routine_id)
        return constructors_of(pinned) if isinstance(pinned, Range | Multirange) else []
    found = range_constructors(state.catalog, node.name[-1], _schema_of(node))
    if found:
        state.note_pin(node.name, found[0].return_type.oid)
    return found


def _best(
    state: BindState, node: FunctionCall, candidates: list[Candidate], actual: tuple[SqlType, ...]
) -> Candidate | SqlType | Literal["ambiguous"] | None:
    exact = next((c for c in candidates if c.types == actual), None)
    if exact is None and len(actual) == 1 and not (any(node.arg_names) or node.variadic):
        target = _cast_target(state, node, actual[0])
        if target is not None:
            return target
    found = exact or state.resolver.choose(candidates, actual)
    return "ambiguous" if isinstance(found, Candidate) and found.is_ambiguous else found


def _cast_target(state: BindState, node: FunctionCall, source: SqlType) -> SqlType | None:
    """Return the type that ``name(value)`` is a cast to, if it is one."""
    schema, name, catalog = _schema_of(node), node.name[-1], state.catalog
    is_shared = is_shared_type_name(name)
    if node.routine_id:
        target = type_by_oid(node.routine_id) if is_shared else None
    elif is_shared and state.is_stored:
        # Not pinned, so it was stored before there was a built-in type of this name.
        target = find_user_type(catalog, name, schema) or find_built_in_type(catalog, name, schema)
    else:
        target = find_built_in_type(catalog, name, schema) or find_user_type(catalog, name, schema)
    if target is None or not _is_function_cast(state.resolver, source, target):
        return None
    if is_shared:
        state.note_pin(node.name, target.oid)
    elif target.descriptor_id and state.recorder is not None:
        state.recorder.function_casts[id(node.name)] = node.name, target
    return target


def _is_function_cast(resolver: Resolver, source: SqlType, target: SqlType) -> bool:
    if target.kind in "pc":
        return False
    if source is UNKNOWN:
        return True
    method, _ = resolver.pathway(source, target, "explicit")
    if method == "text":
        return not (is_row(source) and target.category == "S")
    # Casts by a function are found as that function; built-in ones serve without one of this name.
    is_builtin = not (source.base.descriptor_id or target.descriptor_id)
    return method == "relabel" or (method == "function" and is_builtin)


def call_signature(node: FunctionCall, args: tuple[BoundExpr, ...]) -> str:
    """Return a call as errors show it."""
    names = node.arg_names + ("",) * len(args)
    shown = ", ".join(
        f"{n} => {a.type.display_name}" if n else a.type.display_name
        for n, a in zip(names, args, strict=False)
    )
    return f"{'.'.join(node.name)}({shown})"


def _no_routine(node: FunctionCall, args: tuple[BoundExpr, ...], noun: str) -> UndefinedFunction:
    message = f"{noun} {call_signature(node, args)} does not exist"
    if node.order_by and not node.within_group:
        hint = (
            "No aggregate function matches the given name and argument types. "
            "Perhaps you misplaced ORDER BY; ORDER BY must appear after all regular "
            "arguments of the aggregate."
        )
    else:
        hint = (
            f"No {noun} matches the given name and argument types. "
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
    assert isinstance(routine, Callee)
    declared = candidate.types
    result = routine.return_type
    if not POLYMORPHIC.isdisjoint(declared):
        types, result = polymorphic_signature(state.resolver, declared, args, result)
    else:
        types = declared
    if routine.name in _SHOWING:
        state.collated |= routine.name == "pg_collation_for"
        if type(args[0]) in _LITERALS:
            # The function describes its argument, so a literal must not be coerced first.
            return args, result
    coerced = tuple([_argument(state, a, t) for a, t in zip(args, types, strict=True)])
    if candidate.defaults:
        rest = iter(candidate.defaults)
        given = [next(rest) if at < 0 else coerced[at] for at in candidate.order] or coerced
        return (*given, *rest), result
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


def routine_is_variadic_any(routine: Callee) -> bool:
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
    if declared is ANY or (declared is RECORD and argument.type is not UNKNOWN):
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
    if element.array is None:
        raise UndefinedObject(
            f"could not find array type for data type {element.display_name}", span=rest[0].span
        )
    return (*args[:fixed], ArrayExpr(rest, element.array, span=span))
