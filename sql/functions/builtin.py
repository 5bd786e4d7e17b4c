"""``REGISTRY``: every built-in function, operator, cast, aggregate and window function.

Importing the modules below fills ``implementation.FUNCTIONS`` and ``AGGREGATES``; here they are
joined with the signature, operator and cast tables.
"""

from typing import Final

from sql.functions import (
    foreign_data,  # noqa: F401  each registers its functions
    geometry,  # noqa: F401  each registers its functions
)
from sql.functions.aggregation import (
    aggregates,  # noqa: F401  each registers its functions
    statistics,  # noqa: F401  each registers its functions
    transitions,  # noqa: F401  each registers its functions
)
from sql.functions.containers import (
    array_order,  # noqa: F401  each registers its functions
    arrays,  # noqa: F401  each registers its functions
    multiranges,  # noqa: F401  each registers its functions
    ranges,  # noqa: F401  each registers its functions
)
from sql.functions.definitions import (
    partition_information,  # noqa: F401  each registers its functions
    publications,  # noqa: F401  each registers its functions
    statistics_objects,  # noqa: F401  each registers its functions
)
from sql.functions.definitions import relations as definitions  # noqa: F401  each registers its functions
from sql.functions.definitions import routines as routine_definitions  # noqa: F401  each registers its functions
from sql.functions.definitions import triggers as trigger_definitions  # noqa: F401  each registers its functions
from sql.functions.hashes import (
    hashing,  # noqa: F401  each registers its functions
    type_hashes,  # noqa: F401  each registers its functions
)
from sql.functions.implementation import AGGREGATES, FUNCTIONS, register
from sql.functions.information import (
    catalog_rows,  # noqa: F401  each registers its functions
    descriptions,  # noqa: F401  each registers its functions
    extensions,  # noqa: F401  each registers its functions
    index_properties,  # noqa: F401  each registers its functions
    monitoring,  # noqa: F401  each registers its functions
    object_identity,  # noqa: F401  each registers its functions
    object_information,  # noqa: F401  each registers its functions
    privileges,  # noqa: F401  each registers its functions
    sizes,  # noqa: F401  each registers its functions
    statistics_import,  # noqa: F401  each registers its functions
)
from sql.functions.information.information_schema import INFORMATION_SCHEMA_FUNCTIONS
from sql.functions.information.system_acl import FUNCTION_USERS, guarded
from sql.functions.information.updatable import register_updatability
from sql.functions.json import builders as json_builders  # noqa: F401  each registers its functions
from sql.functions.json import functions as json_functions  # noqa: F401  each registers its functions
from sql.functions.json import lookup as json_lookup  # noqa: F401  each registers its functions
from sql.functions.json import records as json_records  # noqa: F401  each registers its functions
from sql.functions.jsonpath import functions as jsonpath  # noqa: F401  each registers its functions
from sql.functions.numbers import (
    arithmetic,  # noqa: F401  each registers its functions
    casts,  # noqa: F401  each registers its functions
    mathematics,  # noqa: F401  each registers its functions
    money,  # noqa: F401  each registers its functions
    number_format,  # noqa: F401  each registers its functions
    random_values,  # noqa: F401  each registers its functions
)
from sql.functions.registry import (
    AggregateFunction,
    Cast,
    CastContext,
    Function,
    Operator,
    Registry,
    Volatility,
    WindowFunction,
)
from sql.functions.scalars import (
    comparison,  # noqa: F401  each registers its functions
    enums,  # noqa: F401  each registers its functions
    networks,  # noqa: F401  each registers its functions
    type_functions,  # noqa: F401  each registers its functions
    uuids,  # noqa: F401  each registers its functions
)
from sql.functions.scalars.orderings import register_orderings
from sql.functions.services import (
    event_triggers,  # noqa: F401  each registers its functions
    input_checks,  # noqa: F401  each registers its functions
    large_objects,  # noqa: F401  each registers its functions
    origins,  # noqa: F401  each registers its functions
    slots,  # noqa: F401  each registers its functions
    system,  # noqa: F401  each registers its functions
    transactions,  # noqa: F401  each registers its functions
)
from sql.functions.support import classes, others, type_forms
from sql.functions.tables import (
    CAST_ROWS,
    NEWER_CAST_ROWS,
    OPERATOR_ROWS,
    REFERENCED_OIDS,
    SIGNATURE_BY_KEY,
    Signature,
    is_newer,
    is_removed,
)
from sql.functions.text_search import documents, inspection, values  # noqa: F401  as above
from sql.functions.texts import (
    binary_strings,  # noqa: F401  each registers its functions
    bit_strings,  # noqa: F401  each registers its functions
    patterns,  # noqa: F401  each registers its functions
    strings,  # noqa: F401  each registers its functions
)
from sql.functions.times import (
    date_reader,  # noqa: F401  each registers its functions
    datetime_fields,  # noqa: F401  each registers its functions
    datetimes,  # noqa: F401  each registers its functions
    formatting,  # noqa: F401  each registers its functions
    intervals,  # noqa: F401  each registers its functions
    zone_abbreviations,  # noqa: F401  each registers its functions
)
from sql.functions.typed_records import with_typed_records
from sql.functions.xml import constructors, mapping, paths  # noqa: F401  as above
from sql.types.base import SqlType
from sql.types.catalog import (
    INT2,
    INT4,
    OID,
    RECORD,
    REGCLASS,
    REGCOLLATION,
    REGCONFIG,
    REGDICTIONARY,
    REGNAMESPACE,
    REGOPER,
    REGOPERATOR,
    REGPROC,
    REGPROCEDURE,
    REGROLE,
    REGTYPE,
    SUMMARY_TYPES,
    type_by_name,
)

_VOLATILITY: Final[dict[str, Volatility]] = {"i": "immutable", "s": "stable", "v": "volatile"}
_CONTEXT: Final[dict[str, CastContext]] = {"i": "implicit", "a": "assignment", "e": "explicit"}
_OID_TYPES: Final = frozenset(
    (
        *(OID, REGCLASS, REGNAMESPACE, REGOPER, REGOPERATOR, REGPROC, REGPROCEDURE, REGROLE),
        *(REGCOLLATION, REGCONFIG, REGDICTIONARY, REGTYPE),
    )
)
WINDOW_FUNCTIONS: Final = frozenset(
    (
        "row_number",
        "rank",
        "dense_rank",
        "percent_rank",
        "cume_dist",
        "ntile",
        "lag",
        "lead",
        "first_value",
        "last_value",
        "nth_value",
    )
)


def _register_support(registry: Registry) -> None:
    """Derive the functions that catalogs refer to and that have no code of their own."""
    for key, row in SIGNATURE_BY_KEY.items():
        if row.oid in REFERENCED_OIDS and key not in FUNCTIONS:
            codes = (each.support_code(row) for each in (type_forms, classes, others))
            if code := next(filter(None, codes), None):
                register(key, code, context=True, types=True)
                registry.support_oids.add(row.oid)


def _add_functions(registry: Registry) -> None:
    register_orderings()
    register_updatability(registry)
    _register_support(registry)
    for key in sorted(FUNCTIONS, key=is_newer):
        row, implementation = SIGNATURE_BY_KEY[key], FUNCTIONS[key]
        is_row = row.result is RECORD
        is_guarded = row.name in FUNCTION_USERS
        function = implementation.function
        if is_guarded:
            function = guarded(row.name, function, with_context=implementation.needs_context)
        made = Function(
            oid=row.oid,
            name=row.name,
            arg_types=row.arguments,
            return_type=row.result,
            implementation=function,
            strict=row.strict,
            volatility=_VOLATILITY[row.volatility],
            needs_context=implementation.needs_context or is_guarded,
            needs_types=implementation.needs_types,
            is_async=implementation.is_async,
            returns_set=row.returns_set,
            columns=row.columns if is_row else (),
            result_name=row.columns[0][0] if row.columns and not is_row else "",
            variadic=row.variadic,
            defaults=row.defaults,
            arg_names=row.argument_names,
            inline=implementation.inline,
        )
        if made.columns and row.name.startswith("pg_"):
            made = with_typed_records(made)
        registry.add_function(made)
        if is_newer(key):
            registry.newer.add(made)
        elif is_removed(row):
            registry.outdated.add(made)


def _add_aggregates(registry: Registry) -> None:
    for key, implementation in AGGREGATES.items():
        row = SIGNATURE_BY_KEY[key]
        made = AggregateFunction(
            oid=row.oid,
            name=row.name,
            arg_types=row.arguments,
            return_type=row.result,
            create=implementation.create,
            step=implementation.step,
            finish=implementation.finish,
            strict=implementation.strict,
            combine=implementation.combine,
            code=implementation.code,
            ordered_set=row.kind in "oh",
            hypothetical=row.kind == "h",
            direct_args=row.direct_args,
            variadic=row.variadic,
            needs_types=implementation.needs_types,
            needs_context=implementation.needs_context,
            grows=implementation.grows,
            arg_names=row.argument_names,
        )
        registry.add_aggregate(made)
        if is_newer(key):
            registry.newer.add(made)


def _is_window(row: Signature) -> bool:
    return row.kind == "w" and row.name in WINDOW_FUNCTIONS


def _add_windows(registry: Registry) -> None:
    for row in SIGNATURE_BY_KEY.values():
        if _is_window(row):
            registry.add_window(
                WindowFunction(row.oid, row.name, row.arguments, row.result, row.defaults)
            )


def _add_operators(registry: Registry) -> None:
    for row in OPERATOR_ROWS:
        function = registry.by_oid.get(row.function)
        right = type_by_name(row.right)
        if not isinstance(function, Function) or right is None:
            continue
        registry.add_operator(
            Operator(
                row.oid,
                row.name,
                type_by_name(row.left),
                right,
                function,
                row.commutator,
                row.negator,
                row.comparison,
            )
        )


def _same_bits(source: SqlType, target: SqlType) -> Function | None:
    """Return the cast between a signed integer and an OID, which is none; None for other types."""
    is_oid = target in _OID_TYPES
    if is_oid == (source in _OID_TYPES) or (source if is_oid else target) not in (INT2, INT4):
        return None
    return Function(
        oid=0,
        name=target.name,
        arg_types=(source,),
        return_type=target,
        implementation=_to_unsigned if is_oid else _to_signed,
        inline="({0} & 4294967295)" if is_oid else "(({0} ^ 2147483648) - 2147483648)",
    )


def _to_unsigned(value: int) -> int:
    return value & 4294967295


def _to_signed(value: int) -> int:
    return (value ^ 2147483648) - 2147483648


def _add_casts(registry: Registry) -> None:
    for row in CAST_ROWS:
        source = type_by_name(row.source)
        target = type_by_name(row.target)
        assert source is not None
        assert target is not None
        if source in SUMMARY_TYPES and row.method == "b":
            continue  # PostgreSQL has bytes for these.
        function = _same_bits(source, target) or registry.by_oid.get(row.function)
        if row.method == "f" and not isinstance(function, Function):
            continue
        registry.add_cast(
            Cast(
                source,
                target,
                _CONTEXT[row.context],
                function if isinstance(function, Function) else None,
                via_text=row.method == "i",
            )
        )
        if row in NEWER_CAST_ROWS:
            registry.newer.add(registry.casts[source.oid, target.oid])


def _build() -> Registry:
    registry = Registry()
    _add_functions(registry)
    for function in INFORMATION_SCHEMA_FUNCTIONS:
        registry.add_function(function)
    _add_aggregates(registry)
    _add_windows(registry)
    _add_operators(registry)
    _add_casts(registry)
    versioned = registry.newer | registry.outdated
    registry.versioned_names.update(each.name for each in versioned if not isinstance(each, Cast))
    return registry


REGISTRY: Final = _build()
