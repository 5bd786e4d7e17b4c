"""Value input and output: one closure per type and direction, found by dictionary.

``text_input``, ``text_output``, ``binary_input``, ``binary_output`` and ``wire_text_output`` are
cheap to call and their results may be kept as long as the context's settings stay the same.
NULLs never reach the closures. Settings are read when a closure is made; ``now`` when it runs.
A domain reads as its base type: its constraints are checked by
``sql.functions.containers.domains``.

Source: PostgreSQL docs, "Data Types", "Client Connection Defaults" (DateStyle, IntervalStyle, ...).
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final, Protocol

from sql.errors import UndefinedFunction, UndefinedObject
from sql.types import binary as _binary
from sql.types import scalar_text as _scalar
from sql.types.array import AnyArrayValue, array_in, array_out
from sql.types.base import NO_TYPMOD, Datum, SqlType
from sql.types.binary_texts import from_client, to_client
from sql.types.catalog import (
    ANYARRAY,
    INT2VECTOR,
    INTERVAL,
    OIDVECTOR,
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
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    XML,
)
from sql.types.domains import DomainType
from sql.types.encodings.encoding import Encoding
from sql.types.enums import EnumType
from sql.types.methods import ExtensionType
from sql.types.plain_io import (
    BINARY_INPUT,
    BINARY_OUTPUT,
    PLAIN_INPUT,
    PLAIN_OUTPUT,
    PLAIN_WIRE,
    identity,
    ignoring_typmod,
    refusing,
    text_recv,
    with_typmod,
)
from sql.types.ranges.multirange import (
    multirange_in,
    multirange_out,
    multirange_recv,
    multirange_send,
)
from sql.types.ranges.range import range_in, range_out, range_recv, range_send
from sql.types.record import Fields, RecordValue, record_out, record_types, row_maker
from sql.types.record_literal import record_fields
from sql.types.scalars.geometry import GEOMETRIC_FORMS
from sql.types.scalars.xml import check_xml, received_xml
from sql.types.times.datetime_input import (
    DateSettings,
    read_date,
    read_time,
    read_timestamp,
    read_timestamptz,
    read_timetz,
)
from sql.types.times.datetime_output import (
    date_text,
    timestamp_text,
    timestamptz_text,
)
from sql.types.times.interval import FULL_RANGE, interval_text, read_interval
from sql.types.times.timezone import ABBREVIATION_SETS, session_zone
from sql.types.typmod import apply_typmod
from sql.versions import POSTGRES_15, Change, PostgresVersion

TextInput = Callable[[str, int], Datum]
TextOutput = Callable[[Datum], str]
BinaryInput = Callable[[bytes], Datum]
BinaryOutput = Callable[[Datum], bytes]


class RegNames(Protocol):
    """Names behind the reg types, labels of enums and fields of rows: the catalog's part."""

    def output(self, sql_type: SqlType, oid: int, /) -> str | None:
        """Return the name to show for an OID, or None to show the number."""

    def input(self, sql_type: SqlType, text: str, /) -> int:
        """Return the OID of a name. Raises the type's "does not exist" error."""

    def fields(self, sql_type: SqlType, /) -> Fields | None:
        """Return the fields of a composite type, None if it is gone."""


class FormatContext:
    """The session settings that values' texts depend on.

    ``now`` is the transaction's time in microseconds since 2000-01-01 UTC, or None; ``clock`` tells
    it where it changes, and is asked only by texts such as ``now`` and ``today``.
    Setting any other attribute drops the closures kept here.
    """

    __slots__ = (
        "_cache",
        "abbreviations",
        "array_nulls",
        "bytea_output",
        "clock",
        "date_style",
        "extra_float_digits",
        "interval_style",
        "now",
        "postgres",
        "reads_weakly",
        "reg_resolver",
        "time_zone",
        "xml_option",
    )

    _cache: dict[tuple[str, SqlType], Any]
    abbreviations: str
    array_nulls: bool
    bytea_output: str
    clock: Callable[[], int] | None
    date_style: str
    extra_float_digits: int
    interval_style: str
    now: int | None
    postgres: PostgresVersion
    reads_weakly: bool
    reg_resolver: RegNames | None
    time_zone: str
    xml_option: str

    def __init__(
        self,
        date_style: str = "ISO, MDY",
        interval_style: str = "postgres",
        time_zone: str = "UTC",
        extra_float_digits: int = 1,
        bytea_output: str = "hex",
        now: int | None = None,
        reg_resolver: RegNames | None = None,
    ) -> None:
        self.date_style = date_style
        self.interval_style = interval_style
        self.time_zone = time_zone
        self.extra_float_digits = extra_float_digits
        self.bytea_output = bytea_output
        self.now = now
        self.clock = None
        self.reg_resolver = reg_resolver
        self.array_nulls = True
        self.reads_weakly = False
        self.xml_option = "content"
        self.abbreviations = "Default"
        self.postgres = POSTGRES_15

    def __setattr__(self, name: str, value: object) -> None:
        """Change a setting; every closure made before is forgotten."""
        object.__setattr__(self, name, value)
        if name != "now":
            object.__setattr__(self, "_cache", {})

    def changed(self, **changes: object) -> "FormatContext":
        """Return a copy with other settings, and without the closures and the time ``now``."""
        result, put = object.__new__(FormatContext), object.__setattr__
        for name in self.__slots__:
            put(result, name, getattr(self, name))
        for name, value in {"_cache": {}, "now": None, **changes}.items():
            put(result, name, value)
        return result

    @property
    def date_form(self) -> str:
        """Return ISO, SQL, POSTGRES or GERMAN."""
        return self.date_style.partition(",")[0].strip().upper()

    @property
    def date_order(self) -> str:
        """Return MDY, DMY or YMD."""
        return self.date_style.partition(",")[2].strip().upper() or "MDY"


DEFAULT_CONTEXT: Final = FormatContext()
CLOSURES_MAX: Final = 2048
"""Of one context, which may outlive any number of users' types."""


def text_input(sql_type: SqlType, context: FormatContext = DEFAULT_CONTEXT) -> TextInput:
    """Return the reader of a type's text: ``(text, typmod) -> datum``."""
    found = PLAIN_INPUT.get(sql_type)
    if found is not None:
        return found
    made: TextInput = _cached("text_input", sql_type, context, _make_text_input)
    return made


def plain_text_input(sql_type: SqlType) -> TextInput | None:
    """Return the reader of a type's text if no setting changes what it does, else None."""
    return PLAIN_INPUT.get(sql_type)


def is_own_text(sql_type: SqlType) -> bool:
    """Tell whether a datum of the type is its text."""
    return PLAIN_OUTPUT.get(sql_type) is identity


def text_output(sql_type: SqlType, context: FormatContext = DEFAULT_CONTEXT) -> TextOutput:
    """Return the writer of a type's text."""
    found = PLAIN_OUTPUT.get(sql_type)
    if found is not None:
        return found
    made: TextOutput = _cached("text_output", sql_type, context, _make_text_output)
    return made


def wire_text_output(sql_type: SqlType, context: FormatContext = DEFAULT_CONTEXT) -> BinaryOutput:
    """Return the writer of a type's text as UTF-8 bytes."""
    found = PLAIN_WIRE.get(sql_type)
    if found is not None:
        return found
    made: BinaryOutput = _cached("wire", sql_type, context, _make_wire)
    return made


def binary_input(sql_type: SqlType, context: FormatContext = DEFAULT_CONTEXT) -> BinaryInput:
    """Return the reader of a type's binary form. Raises 42883 for a type without one."""
    found = BINARY_INPUT.get(sql_type)
    if found is not None:
        return found
    made: BinaryInput = _cached("binary_input", sql_type, context, _make_binary_input)
    return made


def binary_output(sql_type: SqlType, context: FormatContext = DEFAULT_CONTEXT) -> BinaryOutput:
    """Return the writer of a type's binary form. Raises 42883 for a type without one."""
    found = BINARY_OUTPUT.get(sql_type)
    if found is not None:
        return found
    made: BinaryOutput = _cached("binary_output", sql_type, context, _make_binary_output)
    return made


def client_binary_input(
    sql_type: SqlType, context: FormatContext, encoding: Encoding | None
) -> BinaryInput:
    """Return ``binary_input`` for a form whose texts are in a client's encoding."""
    read, convert = binary_input(sql_type, context), from_client(sql_type, encoding)
    return read if convert is None else lambda data: read(convert(data))


def client_binary_output(
    sql_type: SqlType, context: FormatContext, encoding: Encoding | None
) -> BinaryOutput:
    """Return ``binary_output`` for a form whose texts are in a client's encoding."""
    write, convert = binary_output(sql_type, context), to_client(sql_type, encoding)
    return write if convert is None else lambda value: convert(write(value))


def _cached(
    direction: str,
    sql_type: SqlType,
    context: FormatContext,
    make: Callable[[SqlType, FormatContext], Any],
) -> Any:
    cache = context._cache  # noqa: SLF001 - the context is this module's own
    key = (direction, sql_type)
    found = cache.get(key)
    if found is None:
        if len(cache) >= CLOSURES_MAX:
            cache.clear()
        found = cache[key] = make(sql_type, context)
    return found


_REG_KINDS: Final = {
    REGPROC: "function",
    REGPROCEDURE: "function",
    REGOPER: "operator",
    REGOPERATOR: "operator",
    REGCLASS: "relation",
    REGTYPE: "type",
    REGROLE: "role",
    REGNAMESPACE: "schema",
    REGCOLLATION: "collation",
    REGCONFIG: "text search configuration",
    REGDICTIONARY: "text search dictionary",
}


def _make_text_input(sql_type: SqlType, context: FormatContext) -> TextInput:
    if isinstance(sql_type, DomainType):
        read_base = text_input(sql_type.base, context)
        return lambda text, _typmod: read_base(text, sql_type.typmod)
    if sql_type.kind == "c":
        return lambda text, _typmod: _read_row(text, _fields(sql_type, context), context)
    if sql_type.element is not None:
        return _make_array_input(sql_type.element, context)
    if sql_type.subtype is not None:
        read_bound = text_input(sql_type.subtype, context)
        return lambda text, _typmod: range_in(text, sql_type, read_bound)
    member = sql_type.member
    if member is not None and member.subtype is not None:
        read_member_bound = text_input(member.subtype, context)
        return lambda text, _typmod: multirange_in(text, member, read_member_bound)
    if sql_type in _REG_KINDS:
        return _make_reg_input(sql_type, context)
    if isinstance(sql_type, EnumType):
        return _make_enum_input(sql_type, context)
    if isinstance(sql_type, ExtensionType):
        weak = sql_type.methods.read_weakly if context.reads_weakly else None
        return with_typmod(sql_type, weak or sql_type.methods.read)
    if sql_type is XML:
        return ignoring_typmod(partial(check_xml, is_document=context.xml_option == "document"))
    settings, is_strict = _DynamicSettings(context), Change.STRICT_INPUT in context.postgres.changes
    match sql_type.name:
        case "xid" | "xid8" | "cid" as name:
            return ignoring_typmod(
                _scalar.counter_reader(name, 8 * sql_type.length, is_strict=is_strict)
            )
        case "date":
            return lambda text, _typmod: read_date(text, settings.current())
        case "time":
            return with_typmod(TIME, lambda text: read_time(text, settings.current()))
        case "timetz":
            return with_typmod(TIMETZ, lambda text: read_timetz(text, settings.current()))
        case "timestamp":
            return with_typmod(TIMESTAMP, lambda text: read_timestamp(text, settings.current()))
        case "timestamptz":
            return with_typmod(TIMESTAMPTZ, lambda text: read_timestamptz(text, settings.current()))
        case "interval":
            return _make_interval_input(context.interval_style, is_strict=is_strict)
        case _:
            return refusing(f"cannot accept a value of type {sql_type.display_name}")


def date_settings(context: FormatContext) -> DateSettings:
    """Return what the reading of dates takes from a context, but for the time."""
    return DateSettings(
        context.date_order,
        session_zone(context.time_zone),
        abbreviations=ABBREVIATION_SETS[context.abbreviations],
        postgres=context.postgres,
    )


class _DynamicSettings:
    """One ``DateSettings`` for a context, whose ``now`` follows the context's."""

    __slots__ = ("_context", "_settings")

    def __init__(self, context: FormatContext) -> None:
        self._context = context
        self._settings = date_settings(context)

    def current(self) -> DateSettings:
        self._settings.now = self._context.now
        self._settings.clock = self._context.clock
        return self._settings


def _make_interval_input(style: str, *, is_strict: bool) -> TextInput:
    def read(text: str, typmod: int) -> Datum:
        if typmod < 0:
            return read_interval(text, FULL_RANGE, style, is_strict=is_strict)
        value = read_interval(text, typmod >> 16 & FULL_RANGE, style, is_strict=is_strict)
        return apply_typmod(INTERVAL, value, typmod, explicit=False)

    return read


def _make_array_input(element: SqlType, context: FormatContext) -> TextInput:
    read_element = text_input(element, context)
    delimiter, has_nulls = element.delimiter, context.array_nulls

    def read(text: str, typmod: int) -> Datum:
        return array_in(
            text, lambda item: read_element(item, typmod), delimiter, has_nulls=has_nulls
        )

    return read


def _make_reg_input(sql_type: SqlType, context: FormatContext) -> TextInput:
    resolver = context.reg_resolver

    def read(text: str, _typmod: int) -> int:
        if text == "-" and sql_type not in (REGROLE, REGNAMESPACE, REGOPER, REGOPERATOR):
            return 0
        if text and text.isascii() and text.isdigit():
            return _scalar.oid_in(text)
        if resolver is not None:
            return resolver.input(sql_type, text)
        raise UndefinedObject(f'{_REG_KINDS[sql_type]} "{text}" does not exist')

    return read


def _make_enum_input(sql_type: EnumType, context: FormatContext) -> TextInput:
    resolver = context.reg_resolver
    if resolver is None:
        return ignoring_typmod(sql_type.position_of)
    return lambda text, _typmod: resolver.input(sql_type, text)


def _make_enum_output(sql_type: EnumType, context: FormatContext) -> TextOutput:
    resolver = context.reg_resolver

    def write(position: int) -> str:
        label = None if resolver is None else resolver.output(sql_type, position)
        return sql_type.labels[position] if label is None else label

    return write


def _make_text_output(sql_type: SqlType, context: FormatContext) -> TextOutput:
    if sql_type.kind in "cd":
        return text_output(RECORD if sql_type.kind == "c" else sql_type.base, context)
    element = sql_type.element
    if element is not None:
        write_element, delimiter = text_output(element, context), element.delimiter
        return lambda value: array_out(value, write_element, delimiter)
    if sql_type.subtype is not None:
        write_bound = text_output(sql_type.subtype, context)
        return lambda value: range_out(value, write_bound)
    if sql_type.member is not None and sql_type.member.subtype is not None:
        write_member_bound = text_output(sql_type.member.subtype, context)
        return lambda value: multirange_out(value, write_member_bound)
    if sql_type in _REG_KINDS:
        return _make_reg_output(sql_type, context)
    if isinstance(sql_type, EnumType):
        return _make_enum_output(sql_type, context)
    if isinstance(sql_type, ExtensionType):
        make_writer = sql_type.methods.write_floats
        if make_writer is None:
            return sql_type.methods.write
        return make_writer(_scalar.float8_writer(context.extra_float_digits))
    if sql_type in GEOMETRIC_FORMS:
        return GEOMETRIC_FORMS[sql_type].writer(_scalar.float8_writer(context.extra_float_digits))
    style, order = context.date_form, context.date_order
    match sql_type.name:
        case "float4":
            return _scalar.float4_writer(context.extra_float_digits)
        case "float8":
            return _scalar.float8_writer(context.extra_float_digits)
        case "bytea":
            is_hex = context.bytea_output == "hex"
            return _scalar.bytea_hex_out if is_hex else _scalar.bytea_escape_out
        case "date":
            return lambda value: date_text(value, style, order)
        case "timestamp":
            return lambda value: timestamp_text(value, style, order)
        case "timestamptz":
            zone = session_zone(context.time_zone)
            return lambda value: timestamptz_text(value, zone, style, order)
        case "interval":
            interval_style = context.interval_style
            return lambda value: interval_text(value, interval_style)
        case "record":
            return lambda value: record_out(value, _record_writers(value, context))
        case _:
            return refusing(f"cannot display a value of type {sql_type.display_name}")


def _record_writers(value: tuple[Datum, ...], context: FormatContext) -> list[TextOutput]:
    return [text_output(sql_type, context) for sql_type in record_types(value)]


def _make_reg_output(sql_type: SqlType, context: FormatContext) -> TextOutput:
    resolver = context.reg_resolver

    def write(oid: int) -> str:
        if oid == 0:
            return "0" if sql_type in (REGOPER, REGOPERATOR) else "-"
        name = resolver.output(sql_type, oid) if resolver is not None else None
        return name if name is not None else str(oid)

    return write


def _make_wire(sql_type: SqlType, context: FormatContext) -> BinaryOutput:
    write = text_output(sql_type, context)
    return lambda value: write(value).encode()


def _make_binary_input(sql_type: SqlType, context: FormatContext) -> BinaryInput:
    if isinstance(sql_type, DomainType):
        return lambda data: _receive(data, sql_type.base, sql_type.typmod, context)
    if sql_type.kind == "c":
        return lambda data: _receive_row(data, _fields(sql_type, context), context)
    if isinstance(sql_type, ExtensionType) and sql_type.methods.receive is not None:
        return sql_type.methods.receive
    if sql_type is XML:
        return lambda data: text_input(XML, context)(received_xml(data), NO_TYPMOD)
    element = sql_type.element
    if isinstance(sql_type, EnumType):
        read = _make_enum_input(sql_type, context)
        return lambda data: read(text_recv(data), -1)
    if sql_type.subtype is not None:
        read_bound = binary_input(sql_type.subtype, context)
        return lambda data: range_recv(data, sql_type, read_bound)
    member = sql_type.member
    if member is not None and member.subtype is not None:
        read_member_bound = binary_input(member.subtype, context)
        return lambda data: multirange_recv(data, member, read_member_bound)
    if element is None:
        return refusing(
            f"no binary input function available for type {sql_type.display_name}",
            UndefinedFunction,
        )
    read_element, oid = binary_input(element, context), element.oid
    if sql_type in (INT2VECTOR, OIDVECTOR):
        return lambda data: _binary.vector_recv(data, sql_type.name, oid, read_element)
    return lambda data: _binary.array_recv(data, oid, read_element)


def _make_binary_output(sql_type: SqlType, context: FormatContext) -> BinaryOutput:
    if sql_type.kind in "cd":
        return binary_output(RECORD if sql_type.kind == "c" else sql_type.base, context)
    element = sql_type.element
    if element is not None:
        write_element, oid = binary_output(element, context), element.oid
        return lambda value: _binary.array_send(value, oid, write_element)
    if sql_type.subtype is not None:
        write_bound = binary_output(sql_type.subtype, context)
        return lambda value: range_send(value, write_bound)
    if sql_type.member is not None and sql_type.member.subtype is not None:
        write_member_bound = binary_output(sql_type.member.subtype, context)
        return lambda value: multirange_send(value, write_member_bound)
    if sql_type is RECORD:
        return lambda value: _send_record(value, context)
    if isinstance(sql_type, EnumType):
        return _make_wire(sql_type, context)
    if isinstance(sql_type, ExtensionType) and sql_type.methods.send is not None:
        return sql_type.methods.send
    if sql_type is ANYARRAY:
        return lambda value: _send_any_array(value, context)
    return refusing(
        f"no binary output function available for type {sql_type.display_name}",
        UndefinedFunction,
    )


def _send_any_array(value: AnyArrayValue, context: FormatContext) -> bytes:
    read, write = text_input(value.element, context), binary_output(value.element, context)
    return _binary.array_send(value, value.element.oid, lambda text: write(read(text, NO_TYPMOD)))


def _send_record(value: tuple[Datum, ...], context: FormatContext) -> bytes:
    fields = [
        (sql_type.oid, None if field is None else binary_output(sql_type, context)(field))
        for field, sql_type in zip(value, record_types(value), strict=True)
    ]
    return _binary.record_send(fields)


def _fields(sql_type: SqlType, context: FormatContext) -> Fields:
    """Ask for each value: a reader may outlive ALTER TYPE."""
    fields = None if context.reg_resolver is None else context.reg_resolver.fields(sql_type)
    if fields is None:
        raise UndefinedObject(f"type {sql_type.display_name} does not exist")
    return fields


def _read_row(text: str, fields: Fields, context: FormatContext) -> RecordValue:
    return row_maker(fields)(
        None if part is None else text_input(sql_type, context)(part, typmod)
        for (_, sql_type, typmod), part in zip(
            fields, record_fields(text, len(fields)), strict=True
        )
    )


def _receive_row(data: bytes, fields: Fields, context: FormatContext) -> RecordValue:
    parts = _binary.record_recv(data, [sql_type for _, sql_type, _ in fields])
    return row_maker(fields)(
        None if part is None else _receive(part, sql_type, typmod, context)
        for (_, sql_type, typmod), part in zip(fields, parts, strict=True)
    )


def _receive(data: bytes, sql_type: SqlType, typmod: int, context: FormatContext) -> Datum:
    value = binary_input(sql_type, context)(data)
    return value if typmod < 0 else apply_typmod(sql_type, value, typmod, explicit=False)
