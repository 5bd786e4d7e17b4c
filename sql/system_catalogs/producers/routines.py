"""pg_proc, pg_aggregate, pg_operator and pg_cast: what is built in, then what users have made.

Source: PostgreSQL docs, "System Catalogs".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse import deparse_query
from sql.catalog.descriptors.routines import AggregateSteps, Routine, UserOperator
from sql.catalog.listed.system_oids import LANGUAGE_OIDS
from sql.catalog.symbols.names import shown_code
from sql.functions.builtin import REGISTRY
from sql.functions.definitions.stored_text import stored_text
from sql.functions.naming.listed import (
    built_in_casts,
    built_in_operators,
    built_in_routine,
    cast_of,
    routines_of,
)
from sql.functions.tables import REFERENCED_OIDS, Signature, listed_functions
from sql.system_catalogs.producers.relations import vector
from sql.system_catalogs.producers.static import static_rows
from sql.system_catalogs.registry import Record, system_table
from sql.types.array import ArrayValue
from sql.types.catalog import (
    ANY,
    ANYARRAY,
    ANYCOMPATIBLE,
    ANYCOMPATIBLEARRAY,
    ANYELEMENT,
    known_type,
)
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.system_catalogs.catalog_view import CatalogView

_MODES: Final = {"in": "i", "out": "o", "inout": "b", "variadic": "v", "table": "t"}
_ELEMENTS: Final = {ANYARRAY: ANYELEMENT, ANYCOMPATIBLEARRAY: ANYCOMPATIBLE}
_NO_STEPS: Final = AggregateSteps(transition_id=0, state_oid=0)


def listed_routines(view: CatalogView) -> Iterator[Routine]:
    """Yield the routines that nodedb has or other catalogs refer to, then the users'."""
    if not view.is_part:
        for row in listed_functions(view.postgres).values():
            if row.oid in REGISTRY.by_oid or row.oid in REFERENCED_OIDS:
                yield built_in_routine(row)
    for owner in view.definitions:
        yield from routines_of(view.snapshot, owner)


def source_of(routine: Routine) -> str:
    """Return pg_proc.prosrc."""
    return "aggregate_dummy" if routine.kind == "aggregate" else shown_code(routine)[1]


@system_table("pg_proc")
def pg_proc(view: CatalogView) -> Iterator[Record]:
    """Functions, procedures and aggregates."""
    for routine in listed_routines(view):
        settings = tuple(f"{name}={value}" for name, value in routine.settings)
        body = routine.standard_body
        yield {
            "oid": routine.id,
            "proname": routine.name,
            "pronamespace": routine.schema_id,
            "proowner": routine.owner,
            "prolang": LANGUAGE_OIDS[routine.language],
            "procost": routine.cost,
            "prorows": routine.rows,
            "prosupport": 0,
            "prokind": routine.kind[0],
            "prosecdef": routine.security_definer,
            "proleakproof": routine.leakproof,
            "proisstrict": routine.strict,
            "proretset": routine.returns_set,
            "provolatile": routine.volatility,
            "proparallel": routine.parallel,
            "prorettype": routine.result_oid,
            **_arguments(routine, listed_functions(view.postgres).get(routine.id)),
            "prosrc": source_of(routine),
            "probin": shown_code(routine)[0] or None,
            "prosqlbody": body and "; ".join(map(deparse_query, body.statements)),
            "proconfig": ArrayValue(settings) if settings else None,
            "proacl": view.acl(routine.acl),
        }


def _arguments(routine: Routine, built_in: Signature | None) -> Record:
    arguments, signature = routine.arguments, routine.signature
    modes = tuple(_MODES[each.mode] for each in arguments)
    has_modes = any(mode != "i" for mode in modes)
    names = tuple(each.name for each in arguments)
    defaults = [each.default for each in arguments if each.default is not None]
    many = known_type(signature[-1]) if "v" in modes else None
    return {
        "provariadic": 0 if many is None else (many.element or _ELEMENTS.get(many, ANY)).oid,
        "pronargs": len(signature),
        "pronargdefaults": len(defaults) if built_in is None else built_in.defaults,
        "proargtypes": vector(signature),
        "proallargtypes": ArrayValue(tuple(a.type_oid for a in arguments)) if has_modes else None,
        "proargmodes": ArrayValue(modes) if has_modes else None,
        "proargnames": ArrayValue(names) if any(names) else None,
        "proargdefaults": stored_text(*defaults) or None,
    }


@system_table("pg_aggregate")
def pg_aggregate(view: CatalogView) -> Iterator[Record]:
    """List aggregates with their steps."""
    rows = static_rows("pg_aggregate")
    if Change.BUILT_IN_FUNCTIONS in view.postgres.changes:
        rows += static_rows("pg_aggregate@18")
    yield from {row["aggfnoid"]: row for row in rows if row["aggfnoid"] in REGISTRY.by_oid}.values()
    for routine in view.defined(Routine):
        if (aggregate := routine.aggregate) is None:
            continue
        moving = aggregate.moving or _NO_STEPS
        is_ordered = aggregate.kind != "n"
        yield {
            "aggfnoid": routine.id,
            "aggkind": aggregate.kind,
            "aggnumdirectargs": aggregate.direct_count,
            **_steps("agg", aggregate.steps),
            **_steps("aggm", moving),
            "aggmfinalmodify": "w" if is_ordered and moving is _NO_STEPS else moving.final_modify,
            "aggminvtransfn": moving.inverse_id,
            "aggcombinefn": aggregate.combine_id,
            "aggserialfn": aggregate.serial_id,
            "aggdeserialfn": aggregate.deserial_id,
            "aggsortop": aggregate.sort_operator_id,
        }


def _steps(prefix: str, steps: AggregateSteps) -> Record:
    return {
        f"{prefix}transfn": steps.transition_id,
        f"{prefix}finalfn": steps.final_id,
        f"{prefix}finalextra": steps.final_extra,
        f"{prefix}finalmodify": steps.final_modify,
        f"{prefix}transtype": steps.state_oid,
        f"{prefix}transspace": steps.state_bytes,
        f"{prefix}initval": steps.initial,
    }


@system_table("pg_operator")
def pg_operator(view: CatalogView) -> Iterator[Record]:
    """Operators, shells among them."""
    usable = (each for each in built_in_operators().values() if each.id in REGISTRY.operator_by_oid)
    for operator in (*usable, *view.defined(UserOperator)):
        yield {
            "oid": operator.id,
            "oprname": operator.name,
            "oprnamespace": operator.schema_id,
            "oprowner": operator.owner,
            "oprkind": "b" if operator.left_oid else "l",
            "oprcanmerge": operator.merges,
            "oprcanhash": operator.hashes,
            "oprleft": operator.left_oid,
            "oprright": operator.right_oid,
            "oprresult": operator.result_oid,
            "oprcom": operator.commutator_id,
            "oprnegate": operator.negator_id,
            "oprcode": operator.function_id,
            "oprrest": operator.restrict_id,
            "oprjoin": operator.join_id,
        }


@system_table("pg_cast")
def pg_cast(view: CatalogView) -> Iterator[Record]:
    """Casts."""
    for cast in (
        *built_in_casts(view.postgres).values(),
        *filter(None, map(cast_of, view.definitions)),
    ):
        yield {
            "oid": cast.id,
            "castsource": cast.source_oid,
            "casttarget": cast.target_oid,
            "castfunc": cast.function_id,
            "castcontext": cast.context,
            "castmethod": cast.method,
        }
