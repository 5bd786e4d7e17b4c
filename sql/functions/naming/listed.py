"""All routines, operators and casts that pg_catalog lists, each in the shape of a descriptor.

Besides those that users have made there are the built-in ones, and those that come with a range.
"""

from __future__ import annotations

from functools import cache
from itertools import zip_longest
from typing import TYPE_CHECKING, Final, Literal

from msgspec.structs import replace

from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.routines import (
    AggregateDefinition,
    AggregateSteps,
    Routine,
    RoutineArgument,
    UserCast,
    UserOperator,
)
from sql.catalog.descriptors.user_types import Multirange, Range
from sql.catalog.symbols.names import built_in_symbols
from sql.functions.containers.user_ranges import constructed_in, constructor_schema
from sql.functions.tables import (
    LISTED_FUNCTIONS,
    OPERATOR_ROWS,
    Signature,
    listed_casts,
    listed_functions,
)
from sql.types.catalog import TEXT, known_type, type_by_name
from sql.versions import POSTGRES_15, PostgresVersion

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot

_KINDS: Final[dict[str, Literal["function", "window"]]] = {"f": "function", "w": "window"}
_FIRST_CAST_OID: Final = 10035


def routine_by_oid(
    snapshot: CatalogSnapshot, oid: int, postgres: PostgresVersion = POSTGRES_15
) -> Routine | None:
    """Find a routine; a built-in one has the form of this version, if there is one."""
    if oid in LISTED_FUNCTIONS:
        return built_in_routine(listed_functions(postgres).get(oid) or LISTED_FUNCTIONS[oid])
    owner = snapshot.get(oid) or snapshot.owner_of_part(oid)
    return next((each for each in routines_of(snapshot, owner) if each.id == oid), None)


def routines_in(catalog: Catalog, schema_id: int, name: str) -> list[Routine]:
    """Return the routines of a name in a schema."""
    snapshot, by_name = catalog.snapshot, _signatures_by_name(catalog.postgres)
    rows = by_name.get(name, []) if schema_id == PG_CATALOG_ID else []
    return [
        *map(built_in_routine, rows),
        *snapshot.named(Routine, schema_id, name),
        *(
            each
            for owner in constructed_in(snapshot, schema_id, name)
            for each in routines_of(snapshot, owner)
        ),
    ]


def routines_of(snapshot: CatalogSnapshot, owner: object) -> list[Routine]:
    """Return the routines that a descriptor stands for: itself, or a type's constructors."""
    forms: dict[int, tuple[RoutineArgument, ...]]
    match owner:
        case Routine():
            return [owner]
        case Range():
            bound = RoutineArgument("", owner.subtype_oid)
            forms = {2: (bound, bound), 3: (bound, bound, RoutineArgument("", TEXT.oid))}
        case Multirange():
            array = known_type(owner.range_id).array
            assert array is not None, owner
            many = RoutineArgument("", array.oid, "variadic")
            forms = {0: (), 1: (RoutineArgument("", owner.range_id),), 2: (many,)}
        case _:
            return []
    return [
        Routine(
            id=oid,
            name=owner.name,
            schema_id=constructor_schema(snapshot, owner),
            arguments=arguments,
            result_oid=owner.id,
            language="internal",
            source=f"{type(owner).__name__.lower()}_constructor{number}",
            volatility="i",
            strict=isinstance(owner, Multirange),
            parallel="s",
            cost=1.0,
        )
        for oid, (number, arguments) in zip(owner.constructor_ids, forms.items(), strict=True)
    ]


@cache
def _signatures_by_name(postgres: PostgresVersion) -> dict[str, list[Signature]]:
    found: dict[str, list[Signature]] = {}
    for row in listed_functions(postgres).values():
        found.setdefault(row.name, []).append(row)
    return found


def built_in_routine(row: Signature) -> Routine:
    """Describe a built-in function, without its defaults and the steps of an aggregate."""
    named = zip_longest(row.argument_names, row.arguments)
    arguments = [RoutineArgument(name or "", kind.oid) for name, kind in named]
    if row.variadic:
        arguments[-1] = replace(arguments[-1], mode="variadic")
    arguments += [RoutineArgument(name, kind.oid, "out") for name, kind in row.columns]
    aggregate = None
    if row.kind not in _KINDS:
        aggregate = AggregateDefinition(
            steps=AggregateSteps(transition_id=0, state_oid=0),
            kind="o" if row.kind == "o" else "h" if row.kind == "h" else "n",
            direct_count=row.direct_args,
        )
    return Routine(
        id=row.oid,
        name=row.name,
        schema_id=PG_CATALOG_ID,
        kind="aggregate" if aggregate else _KINDS[row.kind],
        arguments=tuple(arguments),
        result_oid=row.result.oid,
        returns_set=row.returns_set,
        language="internal",
        source=built_in_symbols().get(row.oid, row.name),
        volatility=row.volatility,
        strict=row.strict,
        parallel="s",
        cost=1.0,
        rows=1000.0 if row.returns_set else 0.0,
        aggregate=aggregate,
    )


def operator_by_oid(snapshot: CatalogSnapshot, oid: int) -> UserOperator | None:
    """Find an operator."""
    return snapshot.operator(oid) or built_in_operators().get(oid)


def operators_in(catalog: Catalog, schema_id: int, name: str) -> list[UserOperator]:
    """Return the operators of a name in a schema."""
    built_in = built_in_operators().values() if schema_id == PG_CATALOG_ID else ()
    found = [each for each in built_in if each.name == name]
    return found + catalog.snapshot.named(UserOperator, schema_id, name)


@cache
def built_in_operators() -> dict[int, UserOperator]:
    """Return the built-in operators by OID."""
    oids = {(row.name, row.left, row.right): row.oid for row in OPERATOR_ROWS}
    return {
        row.oid: UserOperator(
            id=row.oid,
            name=row.name,
            schema_id=PG_CATALOG_ID,
            left_oid=_oid_of(row.left),
            right_oid=_oid_of(row.right),
            result_oid=LISTED_FUNCTIONS[row.function].result.oid,
            function_id=row.function,
            commutator_id=oids.get((row.commutator, row.right, row.left), 0),
            negator_id=oids.get((row.negator, row.left, row.right), 0),
            hashes=row.comparison == "=",
            merges=row.comparison == "=",
        )
        for row in OPERATOR_ROWS
        if row.function in LISTED_FUNCTIONS
    }


def cast_of(owner: object) -> UserCast | None:
    """Return the cast that a descriptor stands for: itself, or from a range to its multirange."""
    if isinstance(owner, Multirange):
        return UserCast(
            id=owner.id,
            name="",
            database_id=0,
            source_oid=owner.range_id,
            target_oid=owner.id,
            function_id=owner.constructor_ids[1],
        )
    return owner if isinstance(owner, UserCast) else None


@cache
def built_in_casts(postgres: PostgresVersion) -> dict[int, UserCast]:
    """Return the built-in casts by OID."""
    return {
        oid: UserCast(
            id=oid,
            name="",
            database_id=0,
            source_oid=_oid_of(row.source),
            target_oid=_oid_of(row.target),
            function_id=row.function,
            context=row.context,
            method=row.method,
        )
        for oid, row in enumerate(listed_casts(postgres), _FIRST_CAST_OID)
    }


def _oid_of(type_name: str) -> int:
    found = type_by_name(type_name)
    return 0 if found is None else found.oid
