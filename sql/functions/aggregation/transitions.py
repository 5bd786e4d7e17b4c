"""Transition and final functions of built-in aggregates, for users to make their own of.

Their states are arrays: [count, sum] of integers, or the sums that ``statistics`` keeps of floats.

Source: PostgreSQL docs, "User-Defined Aggregates".
"""

from __future__ import annotations

from decimal import Decimal
from operator import and_, or_
from typing import TYPE_CHECKING, Any, Final

from sql.errors import InvalidParameterValue
from sql.functions.implementation import AGGREGATES, FUNCTIONS, implements, register
from sql.types.array import ArrayValue
from sql.types.compare import sort_key
from sql.types.numbers import numeric

if TYPE_CHECKING:
    from collections.abc import Callable

_OF_ONE: Final = ("var_pop", "var_samp", "stddev_pop", "stddev_samp")
_OF_PAIRS: Final = (
    *("corr", "covar_pop", "covar_samp", "regr_avgx", "regr_avgy", "regr_intercept"),
    *("regr_r2", "regr_slope", "regr_sxx", "regr_sxy", "regr_syy"),
)


def _sums(state: ArrayValue, count: int) -> list[Any]:
    if len(state.elements) != count or None in state.elements:
        raise InvalidParameterValue(f"expected {count}-element array")
    return list(state.elements)


def _add(one: int, other: int) -> int:
    total: int = FUNCTIONS["int8pl(int8,int8)"].function(one, other)
    return total


@implements("int8inc_any(int8,any)", "int8inc_float8_float8(int8,float8,float8)")
def _count_up(count: int, *_: object) -> int:
    return _add(count, 1)


@implements("int8dec_any(int8,any)")
def _count_down(count: int, *_: object) -> int:
    return _add(count, -1)


@implements("int2_sum(int8,int2)", "int4_sum(int8,int4)")
def _integer_sum(total: int | None, value: int | None) -> int | None:
    return total if value is None else _add(total or 0, value)


@implements("int8_sum(numeric,int8)")
def _bigint_sum(total: Decimal | None, value: int | None) -> Decimal | None:
    if value is None:
        return total
    return Decimal(value) if total is None else numeric.add(total, Decimal(value))


@implements("int4_avg_combine(_int8,_int8)")
def _integer_combine(state: ArrayValue, other: ArrayValue) -> ArrayValue:
    sums = tuple(map(_add, _sums(state, 2), _sums(other, 2)))
    return ArrayValue(sums, state.dims, state.lower_bounds)


@implements("int2_avg_accum(_int8,int2)", "int4_avg_accum(_int8,int4)")
def _integer_step(state: ArrayValue, value: int) -> ArrayValue:
    return _integer_combine(state, ArrayValue((1, value)))


@implements("int2_avg_accum_inv(_int8,int2)", "int4_avg_accum_inv(_int8,int4)")
def _integer_inverse(state: ArrayValue, value: int) -> ArrayValue:
    return _integer_combine(state, ArrayValue((-1, -value)))


@implements("int8_avg(_int8)")
def _integer_average(state: ArrayValue) -> Decimal | None:
    count, total = _sums(state, 2)
    return numeric.divide(Decimal(total), Decimal(count)) if count else None


@implements("int2int4_sum(_int8)")
def _integer_total(state: ArrayValue) -> int | None:
    count, total = _sums(state, 2)
    return total if count else None


@implements("float4_accum(_float8,float4)", "float8_accum(_float8,float8)")
def _float_step(state: ArrayValue, value: float) -> ArrayValue:
    return ArrayValue(tuple(AGGREGATES["var_pop(float8)"].step(_counted(state, 3), value)))


@implements("float8_regr_accum(_float8,float8,float8)")
def _pair_step(state: ArrayValue, y: float, x: float) -> ArrayValue:
    return ArrayValue(tuple(AGGREGATES["corr(float8,float8)"].step(_counted(state, 6), y, x)))


def _counted(state: ArrayValue, size: int) -> list[float]:
    """Return a state of floats; its count and its sums of squares cannot be negative."""
    sums = _sums(state, size)
    if any(each < 0 for each in sums[::2]):
        raise InvalidParameterValue("count and sums of squares must not be negative")
    return sums


@implements("float8_avg(_float8)")
def _float_average(state: ArrayValue) -> float | None:
    count, total, _ = _counted(state, 3)
    return total / count if count else None


def _combining(size: int, products: dict[int, tuple[int, int]]) -> Callable[..., ArrayValue]:
    """Merge states; ``products`` tells for each sum of products where its factors' sums are."""

    def combine(left: ArrayValue, right: ArrayValue) -> ArrayValue:
        one, other = _counted(left, size), _counted(right, size)
        if not one[0] or not other[0]:
            return left if one[0] else right
        merged = [a + b for a, b in zip(one, other, strict=True)]
        apart = [a / one[0] - b / other[0] for a, b in zip(one, other, strict=True)]
        for at, (x, y) in products.items():
            merged[at] += one[0] * other[0] * apart[x] * apart[y] / merged[0]
        return ArrayValue(tuple(merged))

    return combine


def _choosing(pick: Callable[..., ArrayValue]) -> Callable[..., ArrayValue]:
    return lambda one, other, types: pick(other, one, key=sort_key(types[0]))


def _finishing(aggregate: str, size: int) -> Callable[[ArrayValue], Any]:
    return lambda state: AGGREGATES[aggregate].finish(_counted(state, size))


register("array_larger(anyarray,anyarray)", _choosing(max), types=True)
register("array_smaller(anyarray,anyarray)", _choosing(min), types=True)
register("booland_statefunc(bool,bool)", and_)
register("boolor_statefunc(bool,bool)", or_)
register("float8_combine(_float8,_float8)", _combining(3, {2: (1, 1)}))
register("float8_regr_combine(_float8,_float8)", _combining(6, {2: (1, 1), 4: (3, 3), 5: (1, 3)}))
for _name in _OF_ONE:
    register(f"float8_{_name}(_float8)", _finishing(f"{_name}(float8)", 3))
for _name in _OF_PAIRS:
    register(f"float8_{_name}(_float8)", _finishing(f"{_name}(float8,float8)", 6))
