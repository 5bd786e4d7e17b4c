"""The built-ins in a definition that older releases lack, most of them of PostgreSQL 16 to 18."""

from functools import cache
from typing import Final

import msgspec

from sql.ast.query import (
    Collate,
    FunctionCall,
    JsonClauses,
    Pins,
    StringLiteral,
    TypeCast,
    TypeName,
)
from sql.catalog.descriptor import Database, Schema
from sql.catalog.descriptors.collations import NEWER_COLLATIONS, Collation
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.text_search import (
    ESTONIAN_IDS,
    DictionaryOption,
    TextSearchConfiguration,
)
from sql.catalog.lookup.annex import ANNEX
from sql.catalog.packaging.extensions import EXTENSIONS
from sql.catalog.packaging.modules import LIBRARY_FOLDER
from sql.functions.builtin import REGISTRY
from sql.functions.tables import LISTED_FUNCTIONS, listed_functions
from sql.types.newer_input import newer_input
from sql.versions import POSTGRES_15, POSTGRES_18

_NEWER_MODULES: Final = {name for name, each in EXTENSIONS.items() if each.feature}


@cache
def _newer_calls() -> set[tuple[str, int]]:
    """Return the names, with numbers of arguments, that only the newer functions have."""
    older, newer = (
        {
            (row.name, len(row.arguments) - left_out)
            for row in listed_functions(postgres).values()
            for left_out in range(row.defaults + 1)
        }
        for postgres in (POSTGRES_15, POSTGRES_18)
    )
    return newer - older


def _is_newer_call(call: FunctionCall) -> bool:
    name = call.name[-1]
    has_newer_names = name.startswith("regexp_") and any(call.arg_names)
    return call.has_newer_shape or has_newer_names or (name, len(call.args)) in _newer_calls()


def _is_estonian(part: object) -> bool:
    match part:
        case TypeCast(StringLiteral(oid), TypeName("regconfig" | "regdictionary")):
            return oid in map(str, ESTONIAN_IDS)
        case TextSearchConfiguration():
            return ESTONIAN_IDS[0] in part.dictionary_ids
        case DictionaryOption("language", language):
            return language.lower() == "estonian"
        case _:
            return False


def built_in_feature(part: object) -> str:
    """Name such a thing in a definition or in a part of one, "" if there is none."""
    match part:
        case Collation() | Database() if part.builtin_name:
            return "the builtin locale provider"
        case Collate(collation=(*_, name), collation_id=0) if name in NEWER_COLLATIONS:
            return f"collation {name}"
        case JsonClauses():
            return "SQL/JSON"
        case TypeCast(StringLiteral(text), TypeName(name)) if value := newer_input(name, text):
            return value
        case Pins(has_newer_cast=True):
            return "a cast between an integer and bytea"
        case _ if _is_estonian(part):
            return "the Estonian stemmer"
        case FunctionCall(name=(*_, name), routine_id=0) if _is_newer_call(part):
            return f"function {name}"
        case FunctionCall(name=(*_, "xmlserialize"), args=(StringLiteral(value=kind), *_)) if (
            kind.endswith("indent")
        ):
            return "XMLSERIALIZE with INDENT"
        case msgspec.Struct():
            own = getattr(part, "collation", "")
            if isinstance(own, str) and own in NEWER_COLLATIONS:
                return f"collation {own}"
            return built_in_feature(msgspec.structs.astuple(part))
        case tuple():
            return next(filter(None, map(built_in_feature, part)), "")
        case _:
            return ""


@cache
def _support_calls() -> set[tuple[str, int]]:
    rows = (LISTED_FUNCTIONS[oid] for oid in REGISTRY.support_oids)
    return {(row.name, len(row.arguments)) for row in rows}


def application_feature(part: object) -> str:
    """Name what in a definition or its part needs ``features.APPLICATION_OBJECTS``; else ""."""
    match part:
        case Schema() if part.name == ANNEX:
            return "an extension in pg_catalog"
        case Routine() if part.library.removeprefix(LIBRARY_FOLDER) in _NEWER_MODULES:
            return f'library "{part.library}"'
        case Routine() if part.builtin_oid and (
            part.builtin_oid in REGISTRY.support_oids or part.is_variadic
        ):
            return f"built-in function {part.source}"
        case FunctionCall(name=(*_, name), routine_id=0) if (
            name,
            len(part.args),
        ) in _support_calls():
            return f"function {name}"
        case msgspec.Struct():
            return application_feature(msgspec.structs.astuple(part))
        case tuple():
            return next(filter(None, map(application_feature, part)), "")
        case _:
            return ""
