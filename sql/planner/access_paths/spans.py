"""From the values of an access path's conditions to ranges of keys, when a scan starts."""

from __future__ import annotations

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"

from dataclasses import replace
from functools import partial
from itertools import product
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.executor.store import KeySpan, OrderedSpans
from sql.planner.analysis.prefixes import text_after
from sql.types.array import ArrayValue
from sql.types.compare import sort_key

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.planner.access_paths.access import AccessKey, AccessPath, Sargable
    from sql.types.base import Datum, SqlType

    MakeSpans = Callable[[tuple[Datum, ...]], list[KeySpan]]

INT_BOUNDS: Final = {
    "int2": (-(2**15), 2**15 - 1),
    "int4": (-(2**31), 2**31 - 1),
    "int8": (-(2**63), 2**63 - 1),
}


class _Edge(NamedTuple):
    """Where a range of keys begins or ends: values of some key columns, and whether they belong."""

    values: tuple[Datum, ...]
    is_inclusive: bool


_NULL: Final = _Edge((None,), is_inclusive=False)
_OPEN: Final = _Edge((), is_inclusive=True)
_span: Final[Callable[[tuple[Any, ...]], KeySpan]] = partial(tuple.__new__, KeySpan)
"""Makes a span of its four fields, in half the time of ``KeySpan``'s constructor."""


class _NoRow(Exception):
    """A condition holds for no row: it compares with NULL, or with more than the type has."""


def span_maker(path: AccessPath) -> tuple[list[Any], MakeSpans]:
    """Return the value expressions a path needs and the function that makes spans of their values.

    No span at all means that no row can qualify.
    """
    if path.branches:
        return _union_maker([span_maker(branch) for branch in path.branches])
    if path.skipped:
        return _skip_maker(path)
    expressions: list[Any] = []
    fixed_parts = []
    for number, sargable in enumerate(path.fixed):
        fixed_parts.append((sargable.comparison, len(expressions), path.keys[number]))
        expressions += sargable.values
    range_keys = path.keys[len(path.fixed) :]
    range_parts = []
    for sargable in path.ranges:
        range_parts.append((sargable, len(expressions), _shared_keys(sargable, range_keys)))
        expressions += sargable.values

    if not range_parts and all(kind == "=" for kind, _, _ in fixed_parts):
        return expressions, _prefix_maker([key for _, _, key in fixed_parts])

    def make(values: tuple[Datum, ...]) -> list[KeySpan]:
        choices = [_fixed_values(kind, values, at, key) for kind, at, key in fixed_parts]
        if not range_parts:
            return OrderedSpans([_span((key, key, True, True)) for key in product(*choices)])
        low = high = None
        try:
            for part, at, keys in range_parts:
                least, greatest = _edges(part, values[at:], keys)
                low, high = low or least, high or greatest
        except _NoRow:
            return []
        return OrderedSpans(
            [_range_span(prefix, range_keys[0], low, high) for prefix in product(*choices)]
        )

    return expressions, make


def _prefix_maker(keys: list[AccessKey]) -> MakeSpans:
    """Return what makes the one span of keys that begin with some values."""
    bounds = [INT_BOUNDS.get(key.type.base.name) for key in keys]
    limited = [(at, *each) for at, each in enumerate(bounds) if each is not None]

    def make(values: tuple[Datum, ...]) -> list[KeySpan]:
        if None in values:
            return []
        for at, low, high in limited:
            if not low <= values[at] <= high:
                return []
        return [_span((values, values, True, True))]

    return make


def _skip_maker(path: AccessPath) -> tuple[list[Any], MakeSpans]:
    """Return what makes the later keys' spans for each usual value of the first, and for NULL."""
    key, skipped = path.keys[0], path.skipped
    expressions, make_later = span_maker(replace(path, keys=path.keys[1:], skipped=range(0)))
    below = _range_span((), key, None, _Edge((skipped[0],), is_inclusive=False))
    above = _range_span((), key, _Edge((skipped[-1],), is_inclusive=False), None)
    first, last = (above, below) if key.descending else (below, above)
    usual = skipped[::-1] if key.descending else skipped

    def make(values: tuple[Datum, ...]) -> list[KeySpan]:
        later = make_later(values)
        if not later:
            return []
        nulls = [] if key.not_null else _behind((None,), later)
        spans = [first, *_behind(usual, later), last]
        return OrderedSpans(nulls + spans if key.nulls_first else spans + nulls)

    return expressions, make


def _behind(values: Sequence[Datum], spans: list[KeySpan]) -> list[KeySpan]:
    return [
        _span(((value, *start), (value, *end), has_start, has_end))
        for value in values
        for start, end, has_start, has_end in spans
    ]


def _union_maker(parts: list[tuple[list[Any], MakeSpans]]) -> tuple[list[Any], MakeSpans]:
    """Return what makes the spans of several paths; they may overlap."""
    expressions = [expression for own, _ in parts for expression in own]

    def make(values: tuple[Datum, ...]) -> list[KeySpan]:
        spans: list[KeySpan] = []
        at = 0
        for own, make_own in parts:
            spans += make_own(values[at : at + len(own)])
            at += len(own)
        return spans

    return expressions, make


def _shared_keys(sargable: Sargable, keys: list[AccessKey]) -> list[AccessKey]:
    """Return the keys that a range is about: several where rows are compared in their order."""
    count = 1
    for column, key in zip(sargable.row[1:], keys[1:], strict=False):
        if key.column != column or key.descending != keys[0].descending:
            break
        count += 1
    return keys[:count]


def _fixed_values(kind: str, values: tuple[Datum, ...], at: int, key: AccessKey) -> list[Datum]:
    if kind == "null":
        return [None]
    if kind == "=":
        value = values[at]
        return [] if value is None or not _representable(value, key.type) else [value]
    array = values[at]
    if not isinstance(array, ArrayValue):
        return []
    present = [value for value in array.elements if value is not None]
    if (bounds := INT_BOUNDS.get(key.type.base.name)) is not None:
        low, high = bounds
        present = [value for value in present if low <= value <= high]
    to_key = sort_key(key.type)
    if to_key is None:
        return sorted(set(present), reverse=key.descending)
    unique: dict[Any, Datum] = {}
    for value in present:
        unique.setdefault(to_key(value), value)
    ordered = sorted(unique, reverse=key.descending)
    return [unique[k] for k in ordered]


def _representable(value: Any, sql_type: SqlType) -> bool:
    """Tell whether a value fits the column: a wider integer that does not equals nothing in it."""
    bounds = INT_BOUNDS.get(sql_type.base.name)
    return bounds is None or bounds[0] <= value <= bounds[1]


def _edges(
    part: Sargable, values: Sequence[Any], keys: list[AccessKey]
) -> tuple[_Edge | None, _Edge | None]:
    """Return the least and the greatest key of one condition. Raises _NoRow."""
    if part.comparison == "not null":
        return None, None
    value = values[0]
    if value is None:
        raise _NoRow
    if part.prefix_of is not None:
        prefix = part.prefix_of(value)
        after = text_after(prefix)
        low = _Edge((prefix,), is_inclusive=True) if prefix else None
        return low, None if after is None else _Edge((after,), is_inclusive=False)
    is_lower = part.comparison in {">", ">="}
    bounds = INT_BOUNDS.get(keys[0].type.base.name)
    if bounds is not None and not bounds[0] <= value <= bounds[1]:
        if (value > bounds[1]) is is_lower:
            raise _NoRow
        return None, None
    usable = []
    for each, key in zip(values, keys, strict=False):
        if each is None or not _representable(each, key.type):
            break
        usable.append(each)
    # Behind the columns that cannot be used, rows may be on either side.
    is_whole = len(usable) == max(1, len(part.row))
    edge = _Edge(tuple(usable), is_inclusive=not is_whole or part.comparison in {">=", "<="})
    return (edge, None) if is_lower else (None, edge)


def _range_span(
    prefix: tuple[Datum, ...], key: AccessKey, low: _Edge | None, high: _Edge | None
) -> KeySpan:
    first, last = (high, low) if key.descending else (low, high)
    # NULLs lie at one end of the index: a range never includes them.
    if first is None:
        first = _NULL if key.nulls_first and not key.not_null else _OPEN
    if last is None:
        last = _NULL if not key.nulls_first and not key.not_null else _OPEN
    start, end = prefix + first.values, prefix + last.values
    return _span((start, end, first.is_inclusive, last.is_inclusive))
