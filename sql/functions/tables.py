"""The generated tables as objects: what PostgreSQL says about each function, operator and cast.

A signature's key is ``name(type,type)`` with pg_type names, for example ``round(numeric,int4)``.
Where PostgreSQL 18 takes the same arguments but gives other columns, or treats NULL otherwise, its
form has a key and an implementation of its own, such as ``pg_stat_get_wal()@18``.
"""

from typing import Final, NamedTuple

from sql.functions.generated.cast_table import CASTS
from sql.functions.generated.internal_table import INTERNALS, REFERENCED_SIGNATURE_OIDS
from sql.functions.generated.newer_table import (
    NEWER_CASTS,
    NEWER_INTERNALS,
    NEWER_REFERENCED_OIDS,
    NEWER_SIGNATURES,
    REMOVED_OIDS,
)
from sql.functions.generated.operator_table import OPERATORS
from sql.functions.generated.signature_table import SIGNATURES
from sql.types.base import SqlType
from sql.types.catalog import INTERNAL, type_by_name
from sql.versions import Change, PostgresVersion


class Signature(NamedTuple):
    """One pg_proc row. ``kind``: f function, a, o, h aggregate (plain, ordered-set.

    Hypothetical), w window.
    """

    oid: int
    name: str
    kind: str
    volatility: str
    strict: bool
    returns_set: bool
    variadic: bool
    defaults: int
    direct_args: int
    result: SqlType
    arguments: tuple[SqlType, ...]
    argument_names: tuple[str, ...]
    columns: tuple[tuple[str, SqlType], ...]

    @property
    def key(self) -> str:
        """``name(type,type)``."""
        return f"{self.name}({','.join(t.name for t in self.arguments)})"


class OperatorRow(NamedTuple):
    """One pg_operator row; ``left`` is "" for prefix operators, ``comparison`` "" for most."""

    oid: int
    name: str
    left: str
    right: str
    function: int
    commutator: str
    negator: str
    comparison: str


class CastRow(NamedTuple):
    """One pg_cast row; ``function`` 0 unless ``method`` is "f"; "b" is binary coercible.

    "i" via text.
    """

    source: str
    target: str
    function: int
    context: str
    method: str


def _type(name: str) -> SqlType:
    result = type_by_name(name)
    assert result is not None, name
    return result


def _list(field: str) -> list[str]:
    return [] if field == "-" else field.split(",")


def _signature(line: str) -> Signature:
    oid, name, flags, defaults, direct, result, arguments, names, columns = line.split(" ")
    pairs = [column.split(":") for column in _list(columns)]
    return Signature(
        int(oid),
        name,
        flags[0],
        flags[1],
        flags[2] == "s",
        flags[3] == "r",
        flags[4] == "v",
        int(defaults),
        int(direct),
        _type(result),
        tuple(_type(a) for a in _list(arguments)),
        tuple(_list(names)),
        tuple((column, _type(type_name)) for column, type_name in pairs),
    )


def _operator(line: str) -> OperatorRow:
    oid, *fields = line.split(" ")
    name, left, right, function, commutator, negator, comparison = (
        "" if field == "-" and position != 0 else field for position, field in enumerate(fields)
    )
    return OperatorRow(int(oid), name, left, right, int(function), commutator, negator, comparison)


def _cast(line: str) -> CastRow:
    source, target, function, context, method = line.split(" ")
    return CastRow(source, target, int(function), context, method)


def _internal_rows() -> tuple[Signature, ...]:
    rows = [SIGNATURE_BY_OID[int(oid)] for oid in REFERENCED_SIGNATURE_OIDS.split()]
    return tuple(sorted((*_INTERNALS, *rows), key=lambda row: (row.name, row.oid)))


def _by_oid(lines: str) -> dict[int, Signature]:
    return {row.oid: row for row in map(_signature, lines.splitlines())}


def _by_key() -> dict[str, Signature]:
    """Return what can be implemented. Where 18 only accepts more calls, its row serves both."""
    rows = {
        row.key: row for row in (*_INTERNALS, *_OLDER.values()) if INTERNAL not in row.arguments
    }
    for row in _NEWER.values():
        older = rows.get(row.key, row)
        is_alike = (older.columns, older.strict) == (row.columns, row.strict)
        rows[row.key if is_alike else f"{row.key}@18"] = row
    return rows


_OLDER: Final = _by_oid(SIGNATURES)
_INTERNALS: Final = tuple(map(_signature, INTERNALS.splitlines()))
_NEWER: Final = _by_oid(NEWER_SIGNATURES)
_NEWER_INTERNALS: Final = _by_oid(NEWER_INTERNALS)
SIGNATURE_BY_KEY: Final = _by_key()
SIGNATURE_ROWS: Final = tuple(SIGNATURE_BY_KEY.values())
RESHAPED_NAMES: Final = frozenset(
    row.name for oid, row in _NEWER.items() if _OLDER.get(oid, row).columns != row.columns
)
"""The functions whose result columns depend on the version."""
SIGNATURE_BY_OID: Final = _NEWER | _OLDER
INTERNAL_ROWS: Final = _internal_rows()
"""Functions that catalogs refer to (input of types, support of operators)."""
REFERENCED_OIDS: Final = frozenset(
    (
        *(row.oid for row in INTERNAL_ROWS),
        *_NEWER_INTERNALS,
        *map(int, NEWER_REFERENCED_OIDS.split()),
    )
)
_LISTED_BY_15: Final = {row.oid: row for row in INTERNAL_ROWS} | _OLDER
_REMOVED: Final = frozenset(map(int, REMOVED_OIDS.split()))
_LISTED_BY_18: Final = (
    {oid: row for oid, row in _LISTED_BY_15.items() if oid not in _REMOVED}
    | _NEWER_INTERNALS
    | _NEWER
)
LISTED_FUNCTIONS: Final = _LISTED_BY_18 | _LISTED_BY_15
"""The functions of both versions, as stored definitions refer to them."""
OPERATOR_ROWS: Final = tuple(_operator(line) for line in OPERATORS.splitlines())
_OLDER_CAST_ROWS: Final = tuple(map(_cast, CASTS.splitlines()))
NEWER_CAST_ROWS: Final = tuple(map(_cast, NEWER_CASTS.splitlines()))
NEWER_CAST_OIDS: Final = {(_type(row.source).oid, _type(row.target).oid) for row in NEWER_CAST_ROWS}
CAST_ROWS: Final = _OLDER_CAST_ROWS + NEWER_CAST_ROWS


def listed_functions(postgres: PostgresVersion) -> dict[int, Signature]:
    """Return the functions of a version by OID."""
    return _LISTED_BY_18 if Change.BUILT_IN_FUNCTIONS in postgres.changes else _LISTED_BY_15


def listed_casts(postgres: PostgresVersion) -> tuple[CastRow, ...]:
    """Return the casts of a version."""
    return CAST_ROWS if Change.BUILT_IN_FUNCTIONS in postgres.changes else _OLDER_CAST_ROWS


def is_newer(key: str) -> bool:
    """Tell whether PostgreSQL 15 lacks a signature."""
    oid = SIGNATURE_BY_KEY[key].oid
    return oid in _NEWER and (oid not in _OLDER or _OLDER[oid].key != key)


def is_removed(row: Signature) -> bool:
    """Tell whether PostgreSQL 18 has no form of a function."""
    return row.oid in _REMOVED or _LISTED_BY_18[row.oid].name != row.name
