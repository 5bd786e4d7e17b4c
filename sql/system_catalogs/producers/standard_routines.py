"""information_schema's views of routines: their parameters, what they use, and what uses them.

Source: PostgreSQL docs, "The Information Schema".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Sequence, Table, View, is_plain_table
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.listed.system_oids import PG_CLASS
from sql.functions.information.object_identity import identify
from sql.system_catalogs.producers.information_schema import (
    RoleView,
    data_type,
    information_table,
    yes,
)
from sql.system_catalogs.producers.references import distinct, routine_references, tree_references
from sql.system_catalogs.producers.routines import listed_routines, source_of
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.catalog.base import SchemaObject
    from sql.system_catalogs.producers.references import Reference
    from sql.system_catalogs.registry import Record

_NAME_BYTES_MAX: Final = 63
_MODES: Final = {"in": "IN", "variadic": "IN", "inout": "INOUT", "out": "OUT", "table": "OUT"}


def specific(view: RoleView, routine: Routine, prefix: str = "specific") -> Record:
    """Return the three columns that tell a routine from its namesakes."""
    suffix = f"_{routine.id}"
    name = routine.name.encode()[: _NAME_BYTES_MAX - len(suffix)].decode(errors="ignore")
    return view.named(prefix, routine.schema_id, name + suffix)


def routine_names(view: RoleView, routine: Routine) -> Record:
    """Return a routine's specific name and the one it is called by."""
    return {**specific(view, routine), **view.place("routine", routine)}


@information_table("routines")
def _routines(view: RoleView) -> Iterator[Record]:
    for routine in filter(view.may_use, listed_routines(view.catalog)):
        result = {
            "data_type": data_type(known_type(routine.result_oid)),
            **view.type_named("type_udt", routine.result_oid),
            "dtd_identifier": "0",
            "is_null_call": yes(routine.strict),
        }
        yield {
            **routine_names(view, routine),
            "routine_type": {"function": "FUNCTION", "procedure": "PROCEDURE"}.get(routine.kind),
            **({} if routine.kind == "procedure" else result),
            "routine_body": "SQL" if routine.language == "sql" else "EXTERNAL",
            "routine_definition": source_of(routine) if view.owns(routine) else None,
            "external_language": routine.language.upper(),
            "parameter_style": "GENERAL",
            "is_deterministic": yes(routine.volatility == "i"),
            "sql_data_access": "MODIFIES",
            "schema_level_routine": "YES",
            "max_dynamic_result_sets": 0,
            "security_type": "DEFINER" if routine.security_definer else "INVOKER",
            "as_locator": "NO",
            "is_udt_dependent": "NO",
        }


@information_table("parameters")
def _parameters(view: RoleView) -> Iterator[Record]:
    for routine in filter(view.may_use, listed_routines(view.catalog)):
        for number, argument in enumerate(routine.arguments, 1):
            yield {
                **specific(view, routine),
                "ordinal_position": number,
                "parameter_mode": _MODES[argument.mode],
                "is_result": "NO",
                "as_locator": "NO",
                "parameter_name": argument.name or None,
                "data_type": data_type(known_type(argument.type_oid)),
                **view.type_named("udt", argument.type_oid),
                "dtd_identifier": str(number),
                "parameter_default": view.text(routine, argument.default)
                if view.owns(routine)
                else None,
            }


def _own_routines(view: RoleView, references: Iterable[Reference]) -> Iterator[Routine]:
    """Yield the routines among the references that are the role's."""
    found = (view.catalog.snapshot.routine(each.oid) for each in distinct(references))
    return (each for each in found if each is not None and view.owns(each))


@information_table("routine_routine_usage")
def _routine_routine_usage(view: RoleView) -> Iterator[Record]:
    for routine in view.catalog.defined(Routine):
        for called in _own_routines(view, routine_references(view.catalog.snapshot, routine)):
            if "aggregate" not in (routine.kind, called.kind):
                yield {**specific(view, routine), **specific(view, called, "routine")}


@information_table("view_routine_usage")
def _view_routine_usage(view: RoleView) -> Iterator[Record]:
    for item in view.catalog.views:
        for called in _own_routines(view, tree_references(view.catalog.snapshot, item.query)):
            yield {**view.place("table", item), **specific(view, called)}


@information_table("check_constraint_routine_usage")
def _check_constraint_routine_usage(view: RoleView) -> Iterator[Record]:
    for owner in view.catalog.subjects:
        if not isinstance(owner, Table | Domain):
            continue
        for check in owner.checks:
            names = view.named("constraint", owner.schema_id, check.name)
            for called in _own_routines(
                view, tree_references(view.catalog.snapshot, check.expression)
            ):
                yield {**names, **specific(view, called)}


def _used_relations(view: RoleView) -> Iterator[tuple[Routine, SchemaObject, list[Reference]]]:
    """Yield each routine with each of the role's relations that it uses, and what of that."""
    snapshot = view.catalog.snapshot
    for routine in view.catalog.defined(Routine):
        used = [each for each in routine_references(snapshot, routine) if each.class_id == PG_CLASS]
        for relation in map(snapshot.get, dict.fromkeys(each.oid for each in used)):
            if (isinstance(relation, View | Sequence) or is_plain_table(relation)) and view.owns(
                relation
            ):
                yield routine, relation, [each for each in used if each.oid == relation.id]


@information_table("routine_sequence_usage")
def _routine_sequence_usage(view: RoleView) -> Iterator[Record]:
    for routine, relation, _ in _used_relations(view):
        if isinstance(relation, Sequence):
            yield {**routine_names(view, routine), **view.place("sequence", relation)}


@information_table("routine_table_usage")
def _routine_table_usage(view: RoleView) -> Iterator[Record]:
    for routine, relation, _ in _used_relations(view):
        if not isinstance(relation, Sequence):
            yield {**routine_names(view, routine), **view.place("table", relation)}


@information_table("routine_column_usage")
def _routine_column_usage(view: RoleView) -> Iterator[Record]:
    for routine, relation, references in _used_relations(view):
        for each in references:
            if each.number and (column := identify(view.session, *each)):
                yield {
                    **routine_names(view, routine),
                    **view.place("table", relation),
                    "column_name": column.names[-1],
                }
