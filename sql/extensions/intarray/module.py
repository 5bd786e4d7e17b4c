"""The type, functions and operators of intarray, under PostgreSQL's names.

Source: PostgreSQL docs, "intarray Functions and Operators".
"""

from collections.abc import Iterable
from itertools import groupby
from typing import Final

from sql.catalog.packaging.modules import Module
from sql.errors import InternalError, InvalidParameterValue
from sql.extensions.boolean_query import holds
from sql.extensions.intarray.classes import CLASSES
from sql.extensions.intarray.numbers import numbers_of
from sql.extensions.intarray.query_int import postfix_of, read_query
from sql.types.array import ArrayValue
from sql.types.methods import TypeMethods

MODULE: Final = Module("intarray")
MODULE.operator_classes += CLASSES
MODULE.key_type("intbig_gkey", "gist__intbig_ops")
MODULE.stored_types["gin__int_ops"] = "int4"
MODULE.types["query_int"] = TypeMethods(read_query, str)


def _in_shape_of(array: ArrayValue, numbers: Iterable[int]) -> ArrayValue:
    """Return an array with another's bounds; if it is shorter, its first dimension holds all."""
    elements = tuple(numbers)
    if not elements:
        return ArrayValue(())
    is_as_long = len(elements) == len(array.elements)
    dims = array.dims if is_as_long else (len(elements), *[1] * (len(array.dims) - 1))
    return ArrayValue(elements, dims, array.lower_bounds)


def _ascending(numbers: Iterable[int]) -> ArrayValue:
    return ArrayValue(tuple(sorted(numbers)))


@MODULE.function("querytree(query_int) RETURNS text")
def _querytree(_query: str) -> str:
    raise InternalError("querytree is no longer implemented")


@MODULE.function("boolop(int4[], query_int) RETURNS bool")
def _satisfies(array: ArrayValue, query: str) -> bool:
    return holds(postfix_of(query), set(numbers_of(array)).__contains__)


@MODULE.function("rboolop(query_int, int4[]) RETURNS bool")
def _is_satisfied(query: str, array: ArrayValue) -> bool:
    return _satisfies(array, query)


@MODULE.function("_int_contains(int4[], int4[]) RETURNS bool")
def _contains(left: ArrayValue, right: ArrayValue) -> bool:
    return set(numbers_of(left)).issuperset(numbers_of(right))


@MODULE.function("_int_contained(int4[], int4[]) RETURNS bool")
def _is_contained(left: ArrayValue, right: ArrayValue) -> bool:
    return _contains(right, left)


@MODULE.function("_int_overlap(int4[], int4[]) RETURNS bool")
def _overlaps(left: ArrayValue, right: ArrayValue) -> bool:
    return not set(numbers_of(left)).isdisjoint(numbers_of(right))


@MODULE.function("_int_same(int4[], int4[]) RETURNS bool")
def _is_same(left: ArrayValue, right: ArrayValue) -> bool:
    return sorted(numbers_of(left)) == sorted(numbers_of(right))


@MODULE.function("_int_different(int4[], int4[]) RETURNS bool")
def _is_different(left: ArrayValue, right: ArrayValue) -> bool:
    return not _is_same(left, right)


@MODULE.function("_int_union(int4[], int4[]) RETURNS int4[]")
def _union(left: ArrayValue, right: ArrayValue) -> ArrayValue:
    return _ascending({*numbers_of(left), *numbers_of(right)})


@MODULE.function("_int_inter(int4[], int4[]) RETURNS int4[]")
def _intersection(left: ArrayValue, right: ArrayValue) -> ArrayValue:
    return _ascending(set(numbers_of(left)).intersection(numbers_of(right)))


@MODULE.function("intset_subtract(int4[], int4[]) RETURNS int4[]")
def _difference(left: ArrayValue, right: ArrayValue) -> ArrayValue:
    return _ascending(set(numbers_of(left)).difference(numbers_of(right)))


@MODULE.function("intset_union_elem(int4[], int4) RETURNS int4[]")
def _union_with(array: ArrayValue, number: int) -> ArrayValue:
    return _ascending({*numbers_of(array), number})


@MODULE.function("intset(int4) RETURNS int4[]")
def _singleton(number: int) -> ArrayValue:
    return ArrayValue((number,))


@MODULE.function("icount(int4[]) RETURNS int4")
def _count(array: ArrayValue) -> int:
    return len(array.elements)


@MODULE.function(
    "sort(int4[], text) RETURNS int4[]",
    "sort(int4[]) RETURNS int4[]",
    "sort_asc(int4[]) RETURNS int4[]",
)
def _sort(array: ArrayValue, direction: str = "asc") -> ArrayValue:
    numbers = numbers_of(array)
    if len(numbers) > 1 and direction.lower() not in ("asc", "desc"):
        raise InvalidParameterValue('second parameter must be "ASC" or "DESC"')
    return _in_shape_of(array, sorted(numbers, reverse=direction.lower() == "desc"))


@MODULE.function("sort_desc(int4[]) RETURNS int4[]")
def _sort_descending(array: ArrayValue) -> ArrayValue:
    return _sort(array, "desc")


@MODULE.function("uniq(int4[]) RETURNS int4[]")
def _without_repetitions(array: ArrayValue) -> ArrayValue:
    return _in_shape_of(array, [number for number, _ in groupby(numbers_of(array))])


@MODULE.function("idx(int4[], int4) RETURNS int4")
def _position(array: ArrayValue, number: int) -> int:
    numbers = numbers_of(array)
    return numbers.index(number) + 1 if number in numbers else 0


@MODULE.function(
    "subarray(int4[], int4, int4) RETURNS int4[]", "subarray(int4[], int4) RETURNS int4[]"
)
def _subarray(array: ArrayValue, first: int, length: int = 0) -> ArrayValue:
    """Negative numbers count from the end; a length of 0 takes the rest."""
    numbers = numbers_of(array)
    start = first + len(numbers) if first < 0 else max(first - 1, 0)
    end = start + length if length > 0 else len(numbers) + length
    return ArrayValue(numbers[max(start, 0) : max(end, 0)])


@MODULE.function("intarray_push_elem(int4[], int4) RETURNS int4[]")
def _append(array: ArrayValue, number: int) -> ArrayValue:
    return ArrayValue((*numbers_of(array), number))


@MODULE.function("intarray_push_array(int4[], int4[]) RETURNS int4[]")
def _concatenate(left: ArrayValue, right: ArrayValue) -> ArrayValue:
    return ArrayValue(numbers_of(left) + numbers_of(right))


@MODULE.function("intarray_del_elem(int4[], int4) RETURNS int4[]")
def _remove(array: ArrayValue, number: int) -> ArrayValue:
    return _in_shape_of(array, [each for each in numbers_of(array) if each != number])


for _left, _sign, _right, _function, _commutator in (
    ("int4[]", "@@", "query_int", "boolop", "~~"),
    ("query_int", "~~", "int4[]", "rboolop", "@@"),
    ("int4[]", "&&", "int4[]", "_int_overlap", "&&"),
    ("int4[]", "@>", "int4[]", "_int_contains", "<@"),
    ("int4[]", "<@", "int4[]", "_int_contained", "@>"),
    ("", "#", "int4[]", "icount", ""),
    ("int4[]", "#", "int4", "idx", ""),
    ("int4[]", "+", "int4", "intarray_push_elem", ""),
    ("int4[]", "+", "int4[]", "intarray_push_array", "+"),
    ("int4[]", "-", "int4", "intarray_del_elem", ""),
    ("int4[]", "-", "int4[]", "intset_subtract", ""),
    ("int4[]", "|", "int4", "intset_union_elem", ""),
    ("int4[]", "|", "int4[]", "_int_union", "|"),
    ("int4[]", "&", "int4[]", "_int_inter", "&"),
):
    MODULE.operator(_left, _sign, _right, _function, _commutator and f"COMMUTATOR = {_commutator}")
