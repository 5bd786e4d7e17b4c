"""Values in the engine's SQL: constants, comparisons, and the way back to datums.

A numeric is an integer that counts units of a scale known here. The scale that PostgreSQL shows is
each value's own, so where it may vary it is computed beside the value.
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.executor.columnar import SCALE_MAX, WIDE, NotByColumns, engine_type
from sql.types.base import TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY
from sql.types.catalog import BOOL, BPCHAR, DATE, FLOAT8, INT2, INT4, INT8, NUMERIC, TIMESTAMP
from sql.types.numbers import numeric
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.types.base import Datum, SqlType

INTEGERS: Final = (INT2, INT4, INT8)
DAY_US: Final = 86_400_000_000
UNKNOWN_WIDTH: Final = -1
_DIGITS_MAX: Final = 37
_INFINITE_TIMES: Final = [
    f"CAST({each} AS BIGINT)" for each in (TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY)
]
_MAY_FAIL: Final = "/* may fail */"


class EngineValue(NamedTuple):
    """An expression of the engine, and what it stands for.

    ``scale`` is that of a numeric's integer, or the width of a char(n). ``shown`` computes a
    numeric's scale if it may be less. With ``divisor`` it is an average, ``sql / divisor``, and
    can only be put out, for the scale of a quotient is not the engine's to compute.
    """

    sql: str
    type: SqlType
    scale: int = 0
    shown: str = ""
    divisor: str = ""

    @property
    def shown_scale(self) -> str:
        """The scale of a numeric, as an expression."""
        return self.shown or str(self.scale)

    def with_parts(self, change: Callable[[str], str]) -> EngineValue:
        """Return the value with each of its expressions changed."""
        return self._replace(
            sql=change(self.sql),
            shown=self.shown and change(self.shown),
            divisor=self.divisor and change(self.divisor),
        )


def truth(sql: str) -> EngineValue:
    """Return a condition as a value."""
    return EngineValue(f"({sql})", BOOL)


def type_refusal(sql_type: SqlType) -> NotByColumns:
    """Return why values of a type stay with the rows."""
    return NotByColumns(f"type {format_type(sql_type)}")


def constant(datum: Datum, sql_type: SqlType, parameter: Callable[[Any], str]) -> EngineValue:
    """Return a datum as a value; ``parameter`` gives a name to what is not written into a text."""
    sql_type = sql_type.base
    name = engine_type(sql_type)
    if name is None:
        raise type_refusal(sql_type)
    if datum is None:
        return EngineValue(f"CAST(NULL AS {name})", sql_type)
    if sql_type is NUMERIC:
        return _numeric_constant(datum)
    if sql_type is BPCHAR:
        return EngineValue(f"CAST({parameter(datum.rstrip(' '))} AS {name})", sql_type, len(datum))
    if isinstance(datum, int):
        return EngineValue(f"CAST({datum} AS {name})", sql_type)
    if isinstance(datum, float) and repr(datum) == "-0.0":
        raise NotByColumns("minus zero")
    # As a parameter NaN would become NULL.
    text = f"'{datum!r}'" if isinstance(datum, float) else parameter(datum)
    return EngineValue(f"CAST({text} AS {name})", sql_type)


def _numeric_constant(datum: Decimal) -> EngineValue:
    scale = numeric.scale_of(datum) if datum.is_finite() else SCALE_MAX + 1
    if scale > SCALE_MAX or datum.adjusted() + scale >= _DIGITS_MAX:
        raise NotByColumns("a numeric of too many digits")
    numerator, denominator = datum.as_integer_ratio()
    return EngineValue(_integer(numerator * 10**scale // denominator), NUMERIC, scale)


def _integer(number: int) -> str:
    return f"CAST('{number}' AS {'BIGINT' if abs(number) < 1 << 63 else 'HUGEINT'})"


def failing_if(condition: str, sql: str) -> str:
    """Return an expression that leaves the query to the rows where a condition is true."""
    return f"(CASE WHEN {condition} THEN error('a value out of range') ELSE {sql} END)"


def fallible(sql: str) -> str:
    """Mark an expression that raises an error for some values by rows, too."""
    return f"({sql} {_MAY_FAIL})"


def may_fail(sql: str) -> bool:
    """Tell whether an expression has a part that is ``fallible``."""
    return _MAY_FAIL in sql


def computing(operands: Sequence[EngineValue], result: EngineValue) -> EngineValue:
    """Return a strict call that computes those of its later operands that may fail.

    The engine leaves them out if an earlier operand is NULL in a whole batch.
    """
    tests = " OR ".join(f"{each.sql} IS NULL" for each in operands if may_fail(each.sql))
    if not tests:
        return result
    return result._replace(sql=f"(CASE WHEN {tests} THEN NULL ELSE {result.sql} END)")


def checked_integer(sql: str) -> str:
    """Return an integer that may overflow, in a form that the optimizer does not see through.

    It would turn ``i + 1 > 5`` into ``i > 4``, and ``count(i + 1)`` into ``count(i)``.
    """
    return fallible(f"{sql} | 0")


def checked_float(sql: str, underflow: str = "false") -> EngineValue:
    """Return a computed float. PostgreSQL may raise an error where it is not finite, or is zero.

    Minus zero is kept out of all values: of equal ones groups and minima have the first.
    """
    is_odd = f"NOT isfinite({sql}) OR ({sql} = 0 AND (signbit({sql}) OR {underflow}))"
    return EngineValue(fallible(failing_if(is_odd, sql)), FLOAT8)


def wide(sql: str) -> str:
    """Return an integer in the type that numerics are computed in."""
    return f"CAST({sql} AS {WIDE})"


def at_scale(value: EngineValue, scale: int) -> str:
    """Return a numeric's integer for a scale that is no less than its own."""
    if scale == value.scale:
        return value.sql
    return f"({wide(value.sql)} * {_integer(10 ** (scale - value.scale))})"


def comparable(values: Sequence[EngineValue]) -> list[str]:
    """Return expressions that the engine compares as PostgreSQL does the values."""
    kinds = {value.type for value in values}
    if kinds == {NUMERIC}:
        scale = max(value.scale for value in values)
        return [at_scale(value, scale) for value in values]
    if kinds == {DATE, TIMESTAMP}:
        # The optimizer would divide the constant by a day, so no infinite date would overflow.
        if any(value.sql in _INFINITE_TIMES for value in values):
            raise NotByColumns("comparison of a date with an infinite timestamp")
        return [midnight(v.sql) if v.type is DATE else v.sql for v in values]
    is_alike = len(kinds) == 1 or kinds <= set(INTEGERS)
    if not is_alike and {engine_type(kind) for kind in kinds} != {"DOUBLE"}:
        names = " with ".join(sorted(map(format_type, kinds)))
        raise NotByColumns(f"comparison of {names}")
    return [value.sql for value in values]


def midnight(days: str) -> str:
    """Return a date as a timestamp; an infinite one overflows."""
    return f"(CAST({days} AS BIGINT) * {DAY_US})"


def one_of(values: Sequence[EngineValue], choose: Callable[[list[str]], str]) -> EngineValue:
    """Return the value that is one of several of a type; ``choose`` makes the choice's text."""
    first = values[0]
    if first.type is not NUMERIC:
        scale = first.scale if len({v.scale for v in values}) == 1 else UNKNOWN_WIDTH
        return EngineValue(choose([value.sql for value in values]), first.type, scale)
    scale = max(value.scale for value in values)
    sql = choose([at_scale(value, scale) for value in values])
    if all(value.scale == scale and not value.shown for value in values):
        return EngineValue(sql, NUMERIC, scale)
    shown = [f"CASE WHEN {v.sql} IS NOT NULL THEN {v.shown_scale} END" for v in values]
    return EngineValue(sql, NUMERIC, scale, choose(shown))


def representative(value: EngineValue) -> EngineValue:
    """Return a value that stands for all that equal it, as in a group; they have to look alike."""
    if value.shown:
        raise NotByColumns("equal numerics of different scales")
    return operand(value)


def operand(value: EngineValue) -> EngineValue:
    """Return a value that is computed with."""
    if value.divisor:
        raise NotByColumns("computing with an average")
    return value


def output(value: EngineValue) -> tuple[list[str], Callable[..., Datum] | None]:
    """Return the expressions that put a value out, and what makes its datum of them, if any."""
    if value.type is BPCHAR:
        return [padded(value)], None
    if value.type is not NUMERIC:
        return [value.sql], None
    digits, scale = f"CAST({value.sql} AS VARCHAR)", value.scale
    if not value.shown and not value.divisor:
        return [f"({digits} || 'E-{scale}')"], _decimal

    def datum(units: str | None, shown: int, count: int | None = None) -> Decimal | None:
        if units is None:
            return None
        number = Decimal(f"{int(units) // 10 ** (scale - shown)}E-{shown}")
        return number if count is None else numeric.divide(number, Decimal(count))

    return [digits, value.shown_scale, *filter(None, [value.divisor])], datum


def _decimal(text: str | None) -> Decimal | None:
    return None if text is None else Decimal(text)


def padded(value: EngineValue) -> str:
    """Return a char(n) with its padding."""
    if value.scale == UNKNOWN_WIDTH:
        raise NotByColumns("characters of different widths")
    return f"rpad({value.sql}, {value.scale}, ' ')"
