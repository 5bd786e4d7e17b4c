"""The functions and casts that the engine computes as PostgreSQL does, or else fails at."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.executor.columnar import ENGINE_TYPES, SCALE_MAX, NotByColumns
from sql.planner.columnar.values import (
    DAY_US,
    INTEGERS,
    EngineValue,
    at_scale,
    checked_float,
    checked_integer,
    failing_if,
    fallible,
    midnight,
    padded,
    wide,
)
from sql.types.catalog import (
    BOOL,
    BPCHAR,
    DATE,
    FLOAT4,
    FLOAT8,
    INT4,
    NUMERIC,
    TEXT,
    TIMESTAMP,
    TIMESTAMPTZ,
    VARCHAR,
)
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from sql.types.base import Datum, SqlType

VARYING: Final = object()
"""In place of the datum of an argument that is no constant."""
_FIRST_DAY, _LAST_DAY = -730_119, 2_921_939
"""Of the years 1 to 9999: beyond them the calendars count differently."""
_EPOCH_US: Final = 946_684_800_000_000
_FIELDS: Final = {
    "year": "year",
    "quarter": "quarter",
    "month": "month",
    "week": "week",
    "day": "day",
    "dow": "dayofweek",
    "isodow": "isodow",
    "doy": "dayofyear",
}
_TIME_FIELDS: Final = {"hour": "hour", "minute": "minute"}
_UNITS: Final = ("year", "quarter", "month", "week", "day", "hour", "minute", "second")


class Call(NamedTuple):
    """A call's arguments, the datums of those that are constant, and its result's type."""

    args: list[EngineValue]
    datums: list[Datum]
    type: SqlType
    is_utc: bool

    def known(self, number: int) -> Datum:
        """Return the datum of an argument that has to be constant."""
        if self.datums[number] is VARYING:
            raise NotByColumns("a pattern, unit or length that varies")
        return self.datums[number]


Translation = Callable[[Call], EngineValue]


def _template(text: str) -> Translation:
    """Translate a function whose result is its text's, cast to its type."""

    def translate(call: Call) -> EngineValue:
        sql = text.format(*(arg.sql for arg in call.args))
        return EngineValue(f"CAST({sql} AS {ENGINE_TYPES[call.type]})", call.type)

    return translate


# Numbers


def _integer_operator(symbol: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        left, right = (f"CAST({arg.sql} AS {ENGINE_TYPES[call.type]})" for arg in call.args)
        sql = f"({left} {symbol} {right})"
        if symbol not in ("//", "%"):
            sql = checked_integer(sql)
        elif call.datums[1] in (VARYING, 0, -1):
            sql = checked_integer(failing_if(f"{right} = 0", sql))
        return EngineValue(sql, call.type)

    return translate


def _float_operator(symbol: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        left, right = (arg.sql for arg in call.args)
        sql = f"({left} {symbol} {right})"
        if symbol == "/":
            sql = failing_if(f"{right} = 0", sql)
        return checked_float(sql, f"({left} <> 0 AND {right} <> 0)" if symbol in "*/" else "false")

    return translate


def _numeric_sum(symbol: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        left, right = call.args
        scale = max(left.scale, right.scale)
        sql = f"({wide(at_scale(left, scale))} {symbol} {at_scale(right, scale)})"
        is_fixed = any(arg.scale == scale and not arg.shown for arg in call.args)
        shown = "" if is_fixed else f"greatest({left.shown_scale}, {right.shown_scale})"
        return EngineValue(sql, NUMERIC, scale, shown)

    return translate


def _numeric_product(call: Call) -> EngineValue:
    left, right = call.args
    scale = left.scale + right.scale
    if scale > SCALE_MAX:
        raise NotByColumns("a numeric of too many digits")
    shown = (left.shown or right.shown) and f"({left.shown_scale} + {right.shown_scale})"
    return EngineValue(f"({wide(left.sql)} * {right.sql})", NUMERIC, scale, shown)


def _signed(text: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        (value,) = call.args
        sql = text.format(value.sql)
        return value._replace(sql=checked_integer(sql) if value.type in INTEGERS else sql)

    return translate


def _rounded(value: EngineValue, scale: int) -> str:
    """Return a numeric's integer for any scale, halves away from zero."""
    if scale >= value.scale:
        return at_scale(value, scale)
    unit = 10 ** (value.scale - scale)
    return f"(({wide(value.sql)} + sign({value.sql}) * {wide(str(unit // 2))}) // {unit})"


def _round(call: Call) -> EngineValue:
    scale = call.known(1) if len(call.args) > 1 else 0
    if call.type is not NUMERIC or not 0 <= scale <= SCALE_MAX:
        raise NotByColumns("function round")
    return EngineValue(_rounded(call.args[0], scale), NUMERIC, scale)


# Texts


def _like(word: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        text, pattern = call.args
        if "\\" in call.known(1):
            raise NotByColumns("a pattern with an escape")
        subject = padded(text) if text.type is BPCHAR else text.sql
        return EngineValue(f"({subject} {word} {pattern.sql})", BOOL)

    return translate


def _of_text(name: str, result: str) -> Translation:
    """Translate a function of a text and of constant numbers above zero; others share its name."""

    def translate(call: Call) -> EngineValue:
        text, *numbers = call.args
        if text.type not in (TEXT, BPCHAR) or any(
            number.type is not INT4 or call.known(at) < 1 for at, number in enumerate(numbers, 1)
        ):
            raise NotByColumns(f"function {name}")
        sql = ", ".join(arg.sql for arg in call.args)
        return EngineValue(f"CAST({name}({sql}) AS {result})", call.type)

    return translate


# Dates and times


def _in_calendar(sql: str, unit: int = 1) -> str:
    last = (_LAST_DAY + 1) * unit - 1
    return failing_if(f"{sql} NOT BETWEEN {_FIRST_DAY * unit} AND {last}", sql)


def _local(value: EngineValue, *, is_utc: bool) -> str:
    """Return a date or a time as the engine's own, in the session's time zone."""
    if value.type is DATE:
        return f"(DATE '2000-01-01' + {_in_calendar(value.sql)})"
    if value.type is not TIMESTAMP and (value.type is not TIMESTAMPTZ or not is_utc):
        raise NotByColumns(f"the calendar of {format_type(value.type)}, outside UTC")
    return f"make_timestamp({_in_calendar(value.sql, DAY_US)} + {_EPOCH_US})"


def _extract(call: Call) -> EngineValue:
    time = call.args[1]
    fields = _FIELDS if time.type is DATE else _FIELDS | _TIME_FIELDS
    name = fields.get(call.known(0).lower())
    if name is None:
        raise NotByColumns("that field of a time")
    sql = f"{name}({_local(time, is_utc=call.is_utc)})"
    return EngineValue(f"CAST({sql} AS {ENGINE_TYPES[call.type]})", call.type)


def _truncate(call: Call) -> EngineValue:
    unit = call.known(0).lower()
    if unit not in _UNITS or len(call.args) > 2:
        raise NotByColumns("that unit of a time")
    time = f"date_trunc('{unit}', {_local(call.args[1], is_utc=call.is_utc)})"
    return EngineValue(f"(epoch_us(CAST({time} AS TIMESTAMP)) - {_EPOCH_US})", call.type)


def _days(symbol: str) -> Translation:
    def translate(call: Call) -> EngineValue:
        left, right = (_in_calendar(a.sql) if a.type is DATE else a.sql for a in call.args)
        sql = f"({left} {symbol} {right})"
        return EngineValue(fallible(_in_calendar(sql) if call.type is DATE else sql), call.type)

    return translate


_WIDTHS: Final = ("2", "4", "8", "24", "42", "28", "82", "48", "84")
_INTEGER_OPERATORS: Final = {"pl": "+", "mi": "-", "mul": "*", "div": "//", "mod": "%"}
FUNCTIONS: Final[dict[str, Translation]] = {
    **{
        f"int{width}{name}": _integer_operator(symbol)
        for width in _WIDTHS
        for name, symbol in _INTEGER_OPERATORS.items()
    },
    **{
        f"float{width}{name}": _float_operator(symbol)
        for width in ("8", "48", "84")
        for name, symbol in {"pl": "+", "mi": "-", "mul": "*", "div": "/"}.items()
    },
    **dict.fromkeys(("int2um", "int4um", "int8um", "numeric_uminus"), _signed("(- {})")),
    "abs": _signed("abs({})"),
    "numeric_add": _numeric_sum("+"),
    "numeric_sub": _numeric_sum("-"),
    "numeric_mul": _numeric_product,
    "round": _round,
    **dict.fromkeys(("textlike", "bpcharlike"), _like("LIKE")),
    **dict.fromkeys(("textnlike", "bpcharnlike"), _like("NOT LIKE")),
    **dict.fromkeys(("length", "char_length"), _of_text("length", "INTEGER")),
    **dict.fromkeys(("substring", "substr"), _of_text("substring", "VARCHAR")),
    "left": _of_text("left", "VARCHAR"),
    "right": _of_text("right", "VARCHAR"),
    "textcat": _template("{} || {}"),
    "starts_with": _template("starts_with({}, {})"),
    "strpos": _template("strpos({}, {})"),
    **dict.fromkeys(("extract", "date_part"), _extract),
    "date_trunc": _truncate,
    "date_pli": _days("+"),
    **dict.fromkeys(("date_mii", "date_mi"), _days("-")),
}
"""By the names of built-in functions. All are strict: none gets a constant that is NULL."""


def cast(value: EngineValue, target: SqlType, *, is_utc: bool) -> EngineValue:
    """Return a value as another built-in type, without a modifier."""
    source = value.type
    times = (TIMESTAMP, TIMESTAMPTZ) if is_utc else (TIMESTAMP,)
    if source is target:
        return value
    if source in INTEGERS and target in (*INTEGERS, NUMERIC, FLOAT8):
        sql = f"CAST({value.sql} AS {ENGINE_TYPES[target]})"
        if target in INTEGERS[: INTEGERS.index(source)]:
            sql = checked_integer(sql)
    elif source is NUMERIC and target in INTEGERS:
        sql = checked_integer(f"CAST({_rounded(value, 0)} AS {ENGINE_TYPES[target]})")
    elif source is BOOL and target is INT4:
        sql = f"CAST({value.sql} AS INTEGER)"
    elif source is DATE and target in times:
        sql = fallible(midnight(_in_calendar(value.sql)))
    elif source in times and target is DATE:
        day = f"CAST({_local(value, is_utc=is_utc)} AS DATE)"
        sql = f"CAST({day} - DATE '2000-01-01' AS INTEGER)"
    elif (
        (source in (TEXT, VARCHAR, BPCHAR) and target in (TEXT, VARCHAR))
        or (source is FLOAT4 and target is FLOAT8)
        or (source in times and target in times)
    ):
        sql = value.sql
    else:
        raise NotByColumns(f"cast from {format_type(source)} to {format_type(target)}")
    return EngineValue(sql, target)
