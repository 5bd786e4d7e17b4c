"""What a proof asks of constants and parameters.

A test of constants is decided at once. Any other is an expression without columns that is never
NULL, for the caller to compute when there are values. Equal tests have equal ``expression_key``.
"""

from __future__ import annotations

from functools import lru_cache
from operator import eq, ge, gt, le, lt, ne
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from sql.binder import bound as b
from sql.binder.implication.claims import Compared, Junction, Nullness, bare, is_value
from sql.functions.registry import Function
from sql.functions.scalars.comparison import date_to_comparable
from sql.types.array import ArrayValue
from sql.types.catalog import ANY, BOOL, DATE, TEXT, TIMESTAMP
from sql.types.collated import is_collated
from sql.types.compare import KeyFunction, compatible, sort_key

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.binder.implication.claims import Claim, Quantifier
    from sql.types.base import Datum

    _Test = Callable[[Sequence[Datum], Sequence[Datum]], bool]

Proof = bool | b.BoundExpr
BOUND_TESTS: Final[dict[str, dict[str, Callable[[Any, Any], Any]]]] = {
    "=": {"=": eq, "<>": ne, "<": lt, "<=": le, ">": gt, ">=": ge},
    ">": {">": ge, ">=": ge, "<>": ge},
    ">=": {">": gt, ">=": ge, "<>": gt},
    "<": {"<": le, "<=": le, "<>": le},
    "<=": {"<": lt, "<=": le, "<>": lt},
    "<>": {"<>": eq},
}
"""By the known comparison with k and the wanted one with w: how k must compare with w."""
_PAIRS_MAX: Final = 100_000
"""Two lists that make more pairs prove nothing."""
_FUNCTIONS_MAX: Final = 1024


class _Bound(NamedTuple):
    """A wanted comparison, whose value is argument number ``place`` among the wanted ones."""

    place: int
    quantifier: Quantifier
    test: Callable[[Any, Any], Any]
    known_key: KeyFunction | None
    wanted_key: KeyFunction | None


class _Bounds(NamedTuple):
    kind: Literal["all", "any"]
    parts: tuple[_Bound | _Bounds, ...]


def combined(kind: Literal["all", "any"], proofs: Iterable[Proof]) -> Proof:
    """Join proofs; those behind a decisive one are not searched for."""
    decisive, tests = kind == "any", list[b.BoundExpr]()
    for each in proofs:
        if each is decisive:
            return decisive
        if not isinstance(each, bool):
            tests.append(each)
    if len(tests) > 1:
        return b.BoolExpr("or" if decisive else "and", tuple(tests), BOOL)
    return tests[0] if tests else not decisive


def are_identical(one: Any, other: Any) -> Proof:
    """Test that no function can tell two values of a type apart, as some can 1.0 and 1.00."""
    return _applied(_IDENTICAL, (one, other))


def is_not_empty(array: Any) -> Proof:
    """Test that an array has elements, or is NULL."""
    if type(array) is b.ArrayExpr and not array.nested:
        return bool(array.elements)
    return _applied(_NOT_EMPTY, (array,))


def has_no_rows(known: Claim) -> Proof:
    """Test that a claim fails by its values alone, as a comparison with NULL does."""
    if type(known) is Junction:
        return combined("any" if known.kind == "all" else "all", map(has_no_rows, known.parts))
    if type(known) is Nullness and is_value(known.subject):
        return b.NullTestExpr(known.subject, known.is_null, BOOL)
    if type(known) is not Compared or not known.has_value:
        return False
    return _applied(_within(known.quantifier, _Bounds("any", ())), (known.other,))


def lies_within(known: Compared, wanted: Claim) -> Proof:
    """Test that a comparison with a value implies a claim that only compares the same subject."""
    values = [known.other]
    bounds = _bounds(known, wanted, values)
    return bounds is not None and _applied(_within(known.quantifier, bounds), values)


def _bounds(known: Compared, wanted: Claim, values: list[Any]) -> _Bound | _Bounds | None:
    """Return the parts of a claim that may follow, and add their values."""
    if type(wanted) is Junction:
        parts = tuple(filter(None, (_bounds(known, each, values) for each in wanted.parts)))
        is_lost = len(parts) < (len(wanted.parts) if wanted.kind == "all" else 1)
        return None if is_lost else _Bounds(wanted.kind, parts)
    assert type(wanted) is Compared
    test, keys = BOUND_TESTS[known.comparison].get(wanted.comparison), order_keys(known, wanted)
    if test is None or keys is None:
        return None
    values.append(wanted.other)
    return _Bound(len(values) - 2, wanted.quantifier, test, *keys)


def order_keys(
    known: Compared, wanted: Compared
) -> tuple[KeyFunction | None, KeyFunction | None] | None:
    """Return what puts the values of two comparisons in one order, if there is one."""
    one, other = known.order, wanted.order
    if {one, other} == {DATE, TIMESTAMP} and known.subject.type.base in (DATE, TIMESTAMP):
        return (date_to_comparable, None) if one is DATE else (None, date_to_comparable)
    # Equal bytes are equal under every collation.
    if is_collated(other) and compatible(one, TEXT) and known.comparison == "=":
        one = other
    elif is_collated(one) and compatible(other, TEXT) and wanted.comparison == "<>":
        other = one
    return (sort_key(one), sort_key(one)) if compatible(one, other) else None


@lru_cache(_FUNCTIONS_MAX)
def _within(quantifier: Quantifier, bounds: _Bound | _Bounds) -> Function:
    holds = _test_of(bounds)

    def test(known: Datum, *wanted: Datum) -> bool:
        if known is None:
            return True  # No row passes a comparison with NULL.
        if not quantifier:
            return holds((known,), wanted)
        elements = known.elements
        count = sum(len(each.elements) if type(each) is ArrayValue else 1 for each in wanted)
        if len(elements) * count > _PAIRS_MAX:
            return False
        if quantifier == "all":
            return None in elements or holds(elements, wanted)
        return all(each is None or holds((each,), wanted) for each in elements)

    return _function("lies within", test)


def _test_of(bounds: _Bound | _Bounds) -> _Test:
    """Return a test of (values with all of which the known comparison holds, wanted values)."""
    if isinstance(bounds, _Bounds):
        parts, join = list(map(_test_of, bounds.parts)), all if bounds.kind == "all" else any
        return lambda known, wanted: join(part(known, wanted) for part in parts)
    place, quantifier, test, known_key, wanted_key = bounds
    is_any = quantifier != "all"

    def holds(known: Sequence[Datum], wanted: Sequence[Datum]) -> bool:
        given = wanted[place]
        keys = known if known_key is None else list(map(known_key, known))
        for value in given.elements if quantifier and given is not None else (given,):
            follows = False
            if value is not None:
                limit = value if wanted_key is None else wanted_key(value)
                for key in keys:
                    follows = follows or test(key, limit)
            if follows == is_any:
                return is_any
        return not is_any

    return holds


def _applied(function: Function, values: Sequence[Any]) -> Proof:
    args = tuple(map(_as_constant, values))
    if all(type(each) is b.Const for each in args):
        return bool(function.implementation(*(each.value for each in args)))
    return b.CallExpr(function, args, BOOL)


def _as_constant(value: Any) -> Any:
    if type(value) is b.ArrayExpr and not value.nested:
        elements = list(map(bare, value.elements))
        if all(type(each) is b.Const for each in elements):
            return b.Const(ArrayValue(tuple(each.value for each in elements)), value.type)
    return value


def _function(name: str, test: Callable[..., bool]) -> Function:
    return Function(0, name, (ANY,), BOOL, test, strict=False)


_IDENTICAL: Final = _function("identical", lambda x, y: x == y and repr(x) == repr(y))
_NOT_EMPTY: Final = _function("not empty", lambda array: array is None or bool(array.elements))
