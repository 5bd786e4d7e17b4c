"""The functions that restore and clear the statistics of a relation or a column.

A wrong statistic draws a warning, and the others are restored all the same.

Source: PostgreSQL docs, "Database Object Statistics Manipulation Functions".
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from msgspec.structs import replace

from sql.ast.query import QualifiedName
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import SYSTEM_COLUMN_NUMBERS, Table, View
from sql.catalog.descriptors.restored_statistics import OF_TABLE, RestoredColumn, RestoredRelation
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.errors import (
    FeatureNotSupported,
    InternalError,
    InvalidParameterValue,
    InvalidSchemaName,
    SqlError,
    UndefinedColumn,
    UndefinedTable,
    WrongObjectType,
)
from sql.functions.implementation import implements
from sql.functions.information.catalog_rows import attribute_rows
from sql.functions.information.shown_statistics import (
    shown_columns,
    shown_sizes,
    value_types,
    with_restored,
)
from sql.types.catalog import BOOL, FLOAT4, INT2, INT4, TEXT, UNKNOWN, known_type
from sql.types.io import text_input, text_output

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType

_NAMES: Final = {"schemaname": TEXT, "relname": TEXT}
_SIZES: Final = {"relpages": INT4, "reltuples": FLOAT4, "relallvisible": INT4, "relallfrozen": INT4}
_COLUMN_NAMES: Final = {"attname": TEXT, "attnum": INT2, "inherited": BOOL}
_SHARES: Final = ("most_common_freqs", "most_common_elem_freqs", "elem_count_histogram")
_FACTS: Final = {
    "avg_width": INT4,
    **dict.fromkeys(("null_frac", "n_distinct", "correlation", "range_empty_frac"), FLOAT4),
    **dict.fromkeys(_SHARES, FLOAT4.array),
    **dict.fromkeys(value_types(TEXT), TEXT),
}
_PAIRS: Final = (
    ("most_common_vals", "most_common_freqs"),
    ("most_common_elems", "most_common_elem_freqs"),
    ("range_length_histogram", "range_empty_frac"),
)
_NOTHING_KNOWN: Final = {"null_frac": 0.0, "avg_width": 0, "n_distinct": 0.0}


class _Call:
    """The arguments of one call that are not NULL, by name."""

    def __init__(self, context: ExecutionContext, **given: Datum) -> None:
        self.context = context
        self.given = {name: value for name, value in given.items() if value is not None}
        self.is_whole = True

    def read_pairs(
        self, arguments: tuple[Datum, ...], types: tuple[SqlType, ...], wanted: dict[str, Any]
    ) -> None:
        """Take names and values in turn; ``wanted`` has the type for each name."""
        if len(arguments) % 2:
            raise InternalError(
                "variadic arguments must be name/value pairs",
                hint="Provide an even number of variadic arguments that can be divided into pairs.",
            )
        types = tuple(TEXT if each is UNKNOWN else each for each in types)
        for at in range(0, len(arguments), 2):
            name, value = arguments[at : at + 2]
            if name is None:
                raise InternalError(f"name at variadic position {at + 1} is null")
            if types[at] is not TEXT:
                raise InternalError(
                    f"name at variadic position {at + 1} {_mismatch(types[at], TEXT)}"
                )
            key = name.lower()
            if value is None or key == "version":
                continue
            if key not in wanted:
                self.warn(f'unrecognized argument name: "{name}"', "01000")
            elif types[at + 1] is not wanted[key]:
                self.warn(f'argument "{name}" {_mismatch(types[at + 1], wanted[key])}', "01000")
            else:
                self.given[key] = value

    def required(self, name: str) -> Datum:
        """Return an argument; 22023 if it is NULL."""
        if name not in self.given:
            raise InvalidParameterValue(f'argument "{name}" must not be null')
        return self.given[name]

    def warn(self, message: str, sqlstate: str = "22023") -> None:
        """Say why something is not restored."""
        self.context.session.notice("WARNING", sqlstate, message)
        self.is_whole = False

    def leave_out(self, names: tuple[str, ...], message: str, sqlstate: str = "22023") -> None:
        """Drop arguments and those that go with them, with a warning if any was given."""
        if any(name in self.given for name in names):
            self.warn(message, sqlstate)
        partners = [each for pair in _PAIRS if set(pair) & set(names) for each in pair]
        for name in (*names, *partners):
            self.given.pop(name, None)


def _mismatch(given: SqlType, wanted: SqlType) -> str:
    return f"has type {given.display_name}, expected type {wanted.display_name}"


class _Subject(NamedTuple):
    """A locked table, or an index of it."""

    table: Table
    own_index: Index | None

    @property
    def known(self) -> RestoredRelation:
        """The statistics that it shows now."""
        index_id = OF_TABLE if self.own_index is None else self.own_index.index_id
        sizes = tuple(shown_sizes(self.table, index_id).items())
        columns = shown_columns(self.table, index_id)
        return RestoredRelation(index_id=index_id, sizes=sizes, columns=columns)

    def store(self, context: ExecutionContext, **changes: Any) -> None:
        """Replace fields of ``known``, in the transaction."""
        changed = with_restored(self.table, replace(self.known, **changes), context.clock())
        context.session.store_statistics(changed)


async def _subject(call: _Call) -> _Subject:
    schema, name, catalog = (
        call.required("schemaname"),
        call.required("relname"),
        call.context.catalog,
    )
    found = catalog.find_relation(QualifiedName(name, schema))
    schema_id = catalog.schema_id(schema)
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{schema}" does not exist')
    if found is not None and not isinstance(found, Table):
        kind = {View: "views", VirtualTable: "system catalogs"}.get(type(found), "sequences")
        raise WrongObjectType(
            f'cannot modify statistics for relation "{name}"',
            detail=f"This operation is not supported for {kind}.",
        )
    place = catalog.snapshot.index(schema_id, name)
    table = found if place is None else place.table
    table = table and await call.context.session.lock_statistics(table)
    index = (
        next((each for each in all_indexes(table) if each.name == name), None) if table else None
    )
    if table is None or (place is not None and index is None):
        raise UndefinedTable(f'relation "{schema}.{name}" does not exist')
    return _Subject(table, index)


@implements("pg_restore_relation_stats(any)", context=True, types=True)
async def _restore_relation(
    context: ExecutionContext, *arguments: Datum, types: tuple[SqlType, ...]
) -> bool:
    call = _Call(context)
    call.read_pairs(arguments, types, _NAMES | _SIZES)
    subject = await _subject(call)
    rows = call.given.get("reltuples", 0.0)
    if not math.isfinite(rows):
        call.leave_out(("reltuples",), 'argument "reltuples" must be a finite value')
    elif rows < -1:
        call.leave_out(("reltuples",), 'argument "reltuples" must not be less than -1.0')
    sizes = dict(subject.known.sizes) | {n: v for n, v in call.given.items() if n in _SIZES}
    subject.store(context, sizes=tuple(sizes.items()))
    return call.is_whole


@implements("pg_clear_relation_stats(text,text)", context=True)
async def _clear_relation(context: ExecutionContext, schema: str | None, name: str | None) -> str:
    subject = await _subject(_Call(context, schemaname=schema, relname=name))
    subject.store(context, sizes=(("reltuples", -1.0),))
    return ""


def _column(call: _Call, subject: _Subject, verb: str) -> tuple[str, RestoredColumn]:
    """Return the name of the column that is meant, and empty statistics for it."""
    name, number = call.given.get("attname"), call.given.get("attnum")
    if name is not None and number is not None:
        raise InvalidParameterValue('cannot specify both "attname" and "attnum"')
    if name is None and number is None:
        raise InvalidParameterValue('must specify either "attname" or "attnum"')
    for system_name, system_number in SYSTEM_COLUMN_NUMBERS.items():
        if name == system_name or number == system_number:
            raise FeatureNotSupported(f'cannot {verb} statistics on system column "{system_name}"')
    table, index = subject
    if index is None:
        columns = [(c.name, c.number, c.position, c.type_oid) for c in table.visible_columns]
    else:
        rows = attribute_rows(call.context, index.id)
        columns = [(r["attname"], r["attnum"], at, r["atttypid"]) for at, r in enumerate(rows)]
    for own_name, own_number, position, type_oid in columns:
        if name == own_name or number == own_number:
            is_inherited = call.required("inherited")
            return own_name, RestoredColumn(
                position=position, is_inherited=is_inherited, type_oid=type_oid
            )
    shown = number if name is None else f'"{name}"'
    raise UndefinedColumn(f'column {shown} of relation "{(index or table).name}" does not exist')


def _check_shares(call: _Call) -> None:
    """Make tuples of the lists of numbers, and drop what lacks its partner."""
    pairs = [(a, b) for pair in _PAIRS for a, b in (pair, pair[::-1])]
    lonely = [(a, b) for a, b in pairs if a in call.given and b not in call.given]
    for name in _SHARES:
        if (array := call.given.get(name)) is None:
            continue
        call.given[name] = array.elements
        if len(array.dims) != 1:
            call.leave_out((name,), f'argument "{name}" must not be a multidimensional array')
        elif None in array.elements:
            call.leave_out((name,), f'argument "{name}" array must not contain null values')
    for name, partner in lonely:
        message = f'argument "{partner}" must be specified when argument "{name}" is specified'
        call.leave_out((name,), message)


def _check_values(call: _Call, column: str, column_type: SqlType) -> None:
    """Make tuples of the lists of values, as texts that mean the same to every session."""
    types = value_types(column_type)
    if types["most_common_elems"] is None:
        message = f'could not determine element type of column "{column}"'
        call.leave_out(("most_common_elems", "elem_count_histogram"), message, "01000")
    if types["range_bounds_histogram"] is None:
        message = f'column "{column}" is not a range type'
        call.leave_out(("range_bounds_histogram", "range_length_histogram"), message)
    for name, sql_type in types.items():
        if sql_type is not None and name in call.given:
            try:
                call.given[name] = _texts(call, name, sql_type)
            except SqlError as error:
                call.leave_out((name,), error.message, error.sqlstate)
    if len(call.given.get("most_common_vals", ())) != len(call.given.get("most_common_freqs", ())):
        call.leave_out(
            ("most_common_vals",),
            'could not parse "most_common_vals": incorrect number of elements'
            ' (same as "most_common_freqs" required)',
        )


def _texts(call: _Call, name: str, sql_type: SqlType) -> tuple[str, ...]:
    assert TEXT.array is not None
    array = text_input(TEXT.array)(call.given[name], -1)
    if len(array.dims) > 1:
        raise InvalidParameterValue(f'"{name}" must be a one-dimensional array')
    if None in array.elements:
        raise InvalidParameterValue(f'"{name}" array must not contain null values')
    read, write = text_input(sql_type.base, call.context.format), text_output(sql_type)
    return tuple(write(read(text, -1)) for text in array.elements)


@implements("pg_restore_attribute_stats(any)", context=True, types=True)
async def _restore_column(
    context: ExecutionContext, *arguments: Datum, types: tuple[SqlType, ...]
) -> bool:
    call = _Call(context)
    call.read_pairs(arguments, types, _NAMES | _COLUMN_NAMES | _FACTS)
    subject = await _subject(call)
    name, column = _column(call, subject, "modify")
    _check_shares(call)
    _check_values(call, name, known_type(column.type_oid))
    columns = {replace(each, facts=()): each for each in subject.known.columns}
    given = {name: value for name, value in call.given.items() if name in _FACTS}
    facts = {**_NOTHING_KNOWN, **dict(columns.get(column, column).facts), **given}
    columns[column] = replace(column, facts=tuple(facts.items()))
    subject.store(context, columns=tuple(columns.values()))
    return call.is_whole


@implements("pg_clear_attribute_stats(text,text,text,bool)", context=True)
async def _clear_column(context: ExecutionContext, *arguments: Datum) -> str:
    names = "schemaname", "relname", "attname", "inherited"
    call = _Call(context, **dict(zip(names, arguments, strict=True)))
    for name in names:
        call.required(name)
    subject = await _subject(call)
    _, column = _column(call, subject, "clear")
    others = tuple(each for each in subject.known.columns if replace(each, facts=()) != column)
    subject.store(context, columns=others)
    return ""
