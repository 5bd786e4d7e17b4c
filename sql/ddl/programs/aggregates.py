"""CREATE AGGREGATE: its functions are found and checked against its arguments and its state.

Source: PostgreSQL docs, "CREATE AGGREGATE", "User-Defined Aggregates".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from sql.ast.query import StringLiteral
from sql.ast.routines import CreateAggregate
from sql.binder.overloads.candidates import Candidate
from sql.binder.overloads.polymorphism import COMPATIBLE_FAMILY, EXACT_FAMILY
from sql.binder.statement import resolver_for
from sql.catalog.descriptors.routines import (
    AggregateDefinition,
    AggregateSteps,
    Routine,
    RoutineArgument,
)
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.ddl.naming.objects import creation_schema
from sql.ddl.naming.routine_names import (
    operator_for,
    require_execute,
    require_type_usage,
    routine_by_id,
    shown_types,
    visible_routines,
    written_name,
)
from sql.ddl.programs.casts import is_binary_coercible
from sql.ddl.programs.routine_arguments import (
    POLYMORPHIC_OIDS,
    bind_argument_default,
    require_determined,
    resolve_arguments,
)
from sql.ddl.programs.routines import parallel_letter, store_routine
from sql.errors import (
    DatatypeMismatch,
    FeatureNotSupported,
    InvalidFunctionDefinition,
    SqlSyntaxError,
    UndefinedFunction,
    WrongObjectType,
)
from sql.functions.builtin import REGISTRY
from sql.types.catalog import ANY, BYTEA, INTERNAL, known_type

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers
    from sql.types.base import SqlType

_ALIASES: Final = {"sfunc1": "sfunc", "stype1": "stype", "initcond1": "initcond"}
_OF_STEPS: Final = (
    "sfunc",
    "stype",
    "sspace",
    "finalfunc",
    "finalfunc_extra",
    "finalfunc_modify",
    "initcond",
)
_KNOWN: Final = frozenset(
    (
        *_OF_STEPS,
        *(f"m{key}" for key in _OF_STEPS),
        "minvfunc",
        "combinefunc",
        "serialfunc",
        "deserialfunc",
        "sortop",
        "basetype",
        "hypothetical",
        "parallel",
    )
)
_MODIFIES: Final = {"read_only": "r", "shareable": "s", "read_write": "w"}


async def create_aggregate(env: DdlEnvironment, statement: CreateAggregate) -> None:
    """CREATE AGGREGATE."""
    schema_id = creation_schema(env, statement.name)
    items = DefinitionItems(env, statement.items, _ALIASES)
    items.warn_of_others("aggregate", _KNOWN)
    if items.flag("hypothetical") and statement.direct_count is None:
        raise InvalidFunctionDefinition("only ordered-set aggregates can be hypothetical")
    _check_presence(items)
    arguments = _arguments(env, statement, items)
    parallel = parallel_letter(items.text("parallel", "unsafe"))
    definition, result_oid = _Parts(env, items, arguments, statement.direct_count).definition()
    require_type_usage(env, result_oid)
    routine = Routine(
        id=0,
        name=statement.name.name,
        schema_id=schema_id,
        kind="aggregate",
        arguments=arguments,
        result_oid=result_oid,
        language="internal",
        source="aggregate_dummy",
        volatility="i",
        parallel=parallel,
        cost=1.0,
        aggregate=definition,
    )
    before = env.overlay.snapshot
    old = before.routine(store_routine(env, routine, or_replace=statement.or_replace).id)
    if old is not None and old.aggregate is not None:
        _check_replacement(old.name, old.aggregate, definition)


def _check_presence(items: DefinitionItems) -> None:
    for key in ("stype", "sfunc"):
        if key not in items:
            raise InvalidFunctionDefinition(f"aggregate {key} must be specified")
    for key in ("msfunc", "minvfunc"):
        if "mstype" in items and key not in items:
            raise InvalidFunctionDefinition(
                f"aggregate {key} must be specified when mstype is specified"
            )
    for key in ("msfunc", "minvfunc", "mfinalfunc", "msspace", "minitcond"):
        if "mstype" not in items and key in items:
            raise InvalidFunctionDefinition(f"aggregate {key} must not be specified without mstype")
    if ("serialfunc" in items) != ("deserialfunc" in items):
        raise InvalidFunctionDefinition(
            "must specify both or neither of serialization and deserialization functions"
        )


def _arguments(
    env: DdlCatalog, statement: CreateAggregate, items: DefinitionItems
) -> tuple[RoutineArgument, ...]:
    if statement.arguments is not None:
        if "basetype" in items:
            raise InvalidFunctionDefinition(
                "basetype is redundant with aggregate input type specification"
            )
        return resolve_arguments(env, statement.arguments, "aggregate")
    if "basetype" not in items:
        raise InvalidFunctionDefinition("aggregate input type must be specified")
    if items.text("basetype").lower() == "any":
        return ()
    return (RoutineArgument("", items.type_oid("basetype")),)


def _check_replacement(name: str, old: AggregateDefinition, new: AggregateDefinition) -> None:
    if old.kind != new.kind:
        nouns = {
            "n": "an ordinary aggregate function",
            "o": "an ordered-set aggregate",
            "h": "a hypothetical-set aggregate",
        }
        raise WrongObjectType(
            "cannot change routine kind", detail=f'"{name}" is {nouns[old.kind]}.'
        )
    if old.direct_count != new.direct_count:
        raise InvalidFunctionDefinition(
            "cannot change number of direct arguments of an aggregate function"
        )


class _Parts:
    """Finds the functions of one aggregate. ``prefix`` is "m" for those of its moving form."""

    def __init__(
        self,
        env: DdlEnvironment,
        items: DefinitionItems,
        arguments: tuple[RoutineArgument, ...],
        direct_count: int | None,
    ) -> None:
        self._env = env
        self._items = items
        self._is_ordered = direct_count is not None
        self._is_variadic = any(argument.mode == "variadic" for argument in arguments)
        self._types = tuple(argument.type_oid for argument in arguments)
        self._direct = self._types[: direct_count or 0]
        # One VARIADIC "any" stands for both the direct and the aggregated arguments.
        self._aggregated = self._types[len(self._direct) :] or self._types[-1:]

    def definition(self) -> tuple[AggregateDefinition, int]:
        """Return the aggregate's definition and the type of its result."""
        items = self._items
        kind = self._kind()
        steps, result = self._steps("")
        moving, moving_result = self._steps("m") if "mstype" in items else (None, result)
        if moving_result != result:
            raise InvalidFunctionDefinition(
                "moving-aggregate implementation returns type"
                f" {shown_types(self._env, moving_result)}, but plain implementation returns type"
                f" {shown_types(self._env, result)}"
            )
        state = steps.state_oid
        if "serialfunc" in items and state != INTERNAL.oid:
            raise InvalidFunctionDefinition(
                "serialization functions may be specified only when the aggregate transition"
                " data type is internal"
            )
        definition = AggregateDefinition(
            steps=steps,
            kind=kind,
            direct_count=len(self._direct),
            moving=moving,
            combine_id=self._optional("combinefunc", "combine", (state, state), state),
            serial_id=self._optional("serialfunc", "serialization", (state,), BYTEA.oid),
            deserial_id=self._optional(
                "deserialfunc", "deserialization", (BYTEA.oid, state), state
            ),
            sort_operator_id=self._sort_operator() if "sortop" in items else 0,
        )
        return definition, result

    def _kind(self) -> Literal["n", "o", "h"]:
        if not self._is_ordered:
            return "n"
        if self._is_variadic and self._types[-1] != ANY.oid:
            raise FeatureNotSupported("a variadic ordered-set aggregate must use VARIADIC type ANY")
        if not self._items.flag("hypothetical"):
            return "o"
        if self._direct[-len(self._aggregated) :] != self._aggregated:
            raise InvalidFunctionDefinition(
                "a hypothetical-set aggregate must have direct arguments"
                " matching its aggregated arguments"
            )
        return "h"

    def _steps(self, prefix: str) -> tuple[AggregateSteps, int]:
        env, items = self._env, self._items
        key = f"{prefix}finalfunc_modify"
        modify = _MODIFIES.get(items.text(key, "read_write" if self._is_ordered else "read_only"))
        if modify is None:
            raise SqlSyntaxError(f'parameter "{key}" must be READ_ONLY, SHAREABLE, or READ_WRITE')
        state, initial = self._state(prefix)
        row = (state.oid, *self._aggregated)
        transition = self._returning(f"{prefix}sfunc", "transition", row, state.oid)
        may_begin = self._types and is_binary_coercible(env, known_type(self._types[0]), state)
        if transition.strict and initial is None and not may_begin:
            raise InvalidFunctionDefinition(
                "must not omit initial value when transition function is strict"
                " and transition type is not compatible with input type"
            )
        inverse_id = (
            self._optional("minvfunc", "inverse transition", row, state.oid) if prefix else 0
        )
        if inverse_id and routine_by_id(env, inverse_id).strict != transition.strict:
            raise InvalidFunctionDefinition(
                "strictness of aggregate's forward and inverse transition functions must match"
            )
        has_extra = items.flag(f"{prefix}finalfunc_extra")
        final_id, result = self._final(f"{prefix}finalfunc", state.oid, has_extra=has_extra)
        steps = AggregateSteps(
            transition_id=transition.id,
            state_oid=state.oid,
            initial=initial,
            final_id=final_id,
            final_extra=has_extra,
            final_modify=modify,
            inverse_id=inverse_id,
            state_bytes=items.integer(f"{prefix}sspace"),
        )
        return steps, result

    def _state(self, prefix: str) -> tuple[SqlType, str | None]:
        """Return the type of the state and its first value."""
        state = known_type(self._items.type_oid(f"{prefix}stype"))
        is_allowed = state is INTERNAL and self._env.catalog.is_superuser
        if state.kind == "p" and state.oid not in POLYMORPHIC_OIDS and not is_allowed:
            raise InvalidFunctionDefinition(
                f"aggregate transition data type cannot be {state.display_name}"
            )
        require_determined(state.oid, self._types, "transition")
        if f"{prefix}initcond" not in self._items:
            return state, None
        initial = self._items.text(f"{prefix}initcond")
        if state.kind != "p":
            bind_argument_default(self._env, StringLiteral(initial), state)
        return state, initial

    def _final(self, key: str, state: int, *, has_extra: bool) -> tuple[int, int]:
        """Return the final function's id and the type of the result."""
        if key not in self._items:
            return 0, state
        final, result = self._find(key, (state, *(self._types if has_extra else self._direct)))
        if has_extra and final.strict:
            raise InvalidFunctionDefinition(
                "final function with extra arguments must not be declared STRICT"
            )
        return final.id, result

    def _sort_operator(self) -> int:
        if len(self._types) != 1:
            raise InvalidFunctionDefinition(
                "sort operator can only be specified for single-argument aggregates"
            )
        return operator_for(self._env, self._items.name("sortop"), self._types * 2).id

    def _optional(self, key: str, noun: str, oids: tuple[int, ...], wanted: int) -> int:
        return self._returning(key, noun, oids, wanted).id if key in self._items else 0

    def _returning(self, key: str, noun: str, oids: tuple[int, ...], wanted: int) -> Routine:
        function, result = self._find(key, oids)
        if result != wanted:
            raise DatatypeMismatch(
                f"return type of {noun} function {self._items.text(key)}"
                f" is not {shown_types(self._env, wanted)}"
            )
        return function

    def _find(self, key: str, oids: tuple[int, ...]) -> tuple[Routine, int]:
        """Return the function that takes these types as they are, and what it returns then."""
        env, name = self._env, self._items.name(key)
        actual = tuple(map(known_type, oids))
        resolver = resolver_for(REGISTRY)
        candidates = [
            Candidate(routine, tuple(map(known_type, routine.signature)))
            for routine in visible_routines(env, name)
            if len(routine.signature) == len(oids)
        ]
        exact = next((each for each in candidates if each.types == actual), None)
        best = exact or resolver.choose(candidates, actual)
        function = best.routine if isinstance(best, Candidate) else None
        shown = f"function {written_name(name)}({shown_types(env, *oids)})"
        if not isinstance(function, Routine) or function.kind != "function":
            raise UndefinedFunction(f"{shown} does not exist")
        if function.returns_set:
            raise DatatypeMismatch(f"{shown} returns a set")
        # Where the aggregate is as polymorphic as the function, only a call tells the type.
        pairs = zip(actual, map(known_type, function.signature), strict=True)
        telling = [(given, declared) for given, declared in pairs if given is not declared]
        deduction = resolver.deduce(tuple(d for _, d in telling), tuple(a for a, _ in telling))

        def concrete(oid: int) -> SqlType:
            declared = known_type(oid)
            family = EXACT_FAMILY if declared in EXACT_FAMILY else COMPATIBLE_FAMILY
            is_told = any(each in family for _, each in telling)
            return deduction.concrete(declared) if is_told else declared

        if not all(is_binary_coercible(env, given, concrete(d.oid)) for given, d in telling):
            taken = shown_types(env, *(concrete(oid).oid for oid in function.signature))
            raise DatatypeMismatch(
                f"function {written_name(name)}({taken}) requires run-time type coercion"
            )
        require_execute(env, function)
        return function, concrete(function.result_oid).oid


HANDLERS: Final[Handlers] = {CreateAggregate: create_aggregate}
