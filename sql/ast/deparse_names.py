"""Names, string constants and types as SQL text."""

import re
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Final

from sql.ast.keywords import KEYWORDS, NEWER_COL_NAME, NEWER_RESERVED, UNRESERVED
from sql.ast.query import OperatorName, QualifiedName, TypeName
from sql.versions import POSTGRES_15, Change, PostgresVersion

_SAFE: Final = re.compile(r"[a-z_][a-z0-9_]*\Z")
_DISPLAY: Final = {
    "int4": "integer",
    "int2": "smallint",
    "int8": "bigint",
    "float4": "real",
    "float8": "double precision",
    "bool": "boolean",
    "varchar": "character varying",
    "varbit": "bit varying",
    "char": '"char"',
}
_ZONED: Final = {
    "time": ("time", " without time zone"),
    "timestamp": ("timestamp", " without time zone"),
    "timetz": ("time", " with time zone"),
    "timestamptz": ("timestamp", " with time zone"),
}


_QUOTES_ALL: Final = ContextVar("quotes_all", default=False)
"""Whether names are quoted that do not need it, in what ``quoting_all`` calls."""


def quoting_all(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that quotes every name it writes, as ``quote_all_identifiers`` asks."""

    def call(*args: Any, **named: Any) -> Any:
        token = _QUOTES_ALL.set(True)
        try:
            return function(*args, **named)
        finally:
            _QUOTES_ALL.reset(token)

    return call


_PRINTED_VERSION: Final = ContextVar("printed_version", default=POSTGRES_15)
_NEWLY_QUOTED: Final = NEWER_COL_NAME | NEWER_RESERVED
_NEWLY_PRINTED: Final = re.compile(
    rf"\b(?:XMLSERIALIZE|(?<!::){'|'.join(sorted(_NEWLY_QUOTED))})\b"
)


def printing_as(postgres: PostgresVersion, function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that writes SQL as a version of PostgreSQL does."""

    def call(*args: Any, **named: Any) -> Any:
        token = _PRINTED_VERSION.set(postgres)
        try:
            return function(*args, **named)
        finally:
            _PRINTED_VERSION.reset(token)

    return call


def printed_version() -> PostgresVersion:
    """Return the version that SQL is being written for."""
    return _PRINTED_VERSION.get()


def may_print_otherwise(text: str) -> bool:
    """Tell whether that version may differ from 15 in how it writes this SQL."""
    return Change.KEY_WORDS in printed_version().changes and bool(_NEWLY_PRINTED.search(text))


def quotes_all() -> bool:
    """Tell whether names are quoted that do not need it."""
    return _QUOTES_ALL.get()


def quote_identifier(name: str) -> str:
    """Quote a name unless it reads back as itself: lower case and no reserved word."""
    if name in _NEWLY_QUOTED and Change.KEY_WORDS in printed_version().changes:
        return f'"{name}"'
    if _SAFE.match(name) and (name not in KEYWORDS or name in UNRESERVED) and not quotes_all():
        return name
    return quoted_name(name)


def quoted_name(name: str) -> str:
    """Put a name in double quotes, whether it needs them or not."""
    return '"' + name.replace('"', '""') + '"'


def quote_acl_name(name: str) -> str:
    """Write a role's name as an aclitem has it: key words and capitals need no quotes there."""
    is_plain = name and all(char.isalnum() or char == "_" for char in name)
    return name if is_plain else quoted_name(name)


def quote_literal(value: str) -> str:
    """Quote a string constant, for a reader that has ``standard_conforming_strings`` on."""
    return "'" + value.replace("'", "''") + "'"


def escaped_literal(value: str) -> str:
    """Quote a string constant for any reader: one with backslashes becomes an escape string."""
    if "\\" in value:
        return "E" + quote_literal(value.replace("\\", "\\\\"))
    return quote_literal(value)


def qualified_name_text(name: QualifiedName) -> str:
    """Print ``[catalog.][schema.]name``."""
    parts = [part for part in (name.catalog, name.schema, name.name) if part]
    return ".".join(map(quote_identifier, parts))


def operator_text(node: OperatorName) -> str:
    """Print ``+`` or ``OPERATOR(schema.+)``."""
    return f"OPERATOR({quote_identifier(node.schema)}.{node.name})" if node.schema else node.name


def type_name_text(node: TypeName) -> str:
    """Print a type as format_type does: ``character varying(10)[]``."""
    return _base(node) + "[]" * node.array_dimensions


def _modifier(given: int | str) -> str:
    """Leave a word bare if a type has spelled it; the parser folds those that users write."""
    is_bare = isinstance(given, int) or (given.isalpha() and given[0].isupper())
    return str(given) if is_bare else quote_literal(str(given))


def _base(node: TypeName) -> str:
    listed = [*map(_modifier, node.modifiers)]
    modifiers = f"({','.join(listed)})" if listed else ""
    if node.type_id:
        return (
            f'"type {node.type_id}"{modifiers}'  # ``sql.catalog.lookup.types`` puts the name there.
        )
    if node.schema:
        return f"{quote_identifier(node.schema)}.{quote_identifier(node.name)}{modifiers}"
    if node.name == "json" and not quotes_all():
        return f"json{modifiers}"  # As a type it needs no quotes, key word or not.
    if node.name in _ZONED:
        word, zone = _ZONED[node.name]
        return f"{word}{modifiers}{zone}"
    if node.name == "interval":
        return (
            f"interval {' '.join(node.fields)}{modifiers}"
            if node.fields
            else f"interval{modifiers}"
        )
    if node.name == "bpchar" and modifiers:
        return f"character{modifiers}"
    if node.name in ("numeric", "bit"):
        # An unadorned bit is bit(1); quoted it is the catalog's name without a length.
        return (
            f'"bit"{modifiers}' if node.name == "bit" and not modifiers else node.name + modifiers
        )
    return (_DISPLAY.get(node.name) or quote_identifier(node.name)) + modifiers


def split_identifiers(text: str) -> list[str]:
    """Split a comma-separated list of identifiers, quoted ones included, folded as SQL does."""
    names = []
    for part in re.findall(r'\s*("(?:[^"]|"")*"|[^,]*)\s*(?:,|\Z)', text):
        word = part.strip()
        if word.startswith('"'):
            names.append(word[1:-1].replace('""', '"'))
        elif word:
            names.append(word.lower())
    return names
