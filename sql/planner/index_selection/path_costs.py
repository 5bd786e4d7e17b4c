"""What an access path costs, the sort that it spares or needs included."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.catalog.keys import identity_index
from sql.executor.constraints.tenant_keys import follows_tenant_in_rows
from sql.planner.analysis.prefixes import whole_text
from sql.planner.estimates import estimate as est
from sql.planner.plan import run_share, sort_cost
from sql.planner.walk import free_columns, used_columns

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.executor.node import OrderKey
    from sql.planner.access_paths.access import AccessPath
    from sql.planner.plan import Planner, Want

_ENTRY_BYTES: Final = 48
"""An index entry's, about."""
_SKIP_COST: Final = 0.1
"""Of a skip scan's search for one value."""
_ALL_TENANTS_COST: Final = 4.0
"""Of asking all groups, where a look-up by the primary key would stay in the likely tenant."""
AVOIDED_COST: Final = 1e10
"""More than anything else costs."""


def path_share(planner: Planner, path: AccessPath) -> float:
    """Estimate the share of the rows that a path fetches."""
    if path.branches:
        return min(1.0, sum(path_share(planner, branch) for branch in path.branches))
    share = 1.0
    for sargable in [*path.fixed, *path.ranges]:
        share *= sargable.share or 1.0
    for sargable in path.ranges:
        if sargable.prefix_of is not None:
            # Without a prefix the range is the whole index, however few texts match.
            text, pattern = map(est.unlabelled, sargable.condition.args)
            usual = est.INSIDE_DEFAULT if _has_prefix(pattern, sargable.prefix_of) else 1.0
            share *= est.pattern_share(text, pattern, sargable.prefix_of, planner.origins, usual)
    plain = [
        s.condition for s in [*path.fixed, *path.ranges] if s.share is None and s.prefix_of is None
    ]
    if path.predicate:
        plain += _beside_spans(path)
    share *= est.combined(list(dict.fromkeys(plain)), planner.origins)
    is_one_key = path.is_point and all(s.comparison == "=" for s in path.fixed)
    if path.fixed and is_one_key and (path.index is None or path.index.unique):
        share = min(share, 1.0 / est.table_rows(path.table))
    return share


def _beside_spans(path: AccessPath) -> list[Any]:
    """Return the parts of an index's predicate that say more than the path's spans do."""
    bounded = used_columns(tuple(path.used))
    return [part for part in path.predicate if not used_columns(part) <= bounded]


def filter_share(planner: Planner, path: AccessPath, filters: list[Any]) -> float:
    """Estimate the share of a path's rows that pass; a partial index has done some of that."""
    share = est.combined(filters, planner.origins)
    if not path.predicate:
        return share
    tested = used_columns(tuple(filters))
    done = [part for part in _beside_spans(path) if used_columns(part) & tested]
    return min(1.0, share / max(est.SHARE_MIN, est.combined(done, planner.origins)))


def _has_prefix(pattern: Any, prefix_of: Callable[[str], str]) -> bool:
    """Tell whether a pattern that is made of an outer row, as ``code || '%'``, begins literally."""
    if not used_columns(pattern):
        return False
    first = pattern
    while type(first) is b.CallExpr and first.operator is not None and first.operator.name == "||":
        first = est.unlabelled(first.args[0])
    if type(first) is b.Const:
        return isinstance(first.value, str) and bool(prefix_of(first.value + "a"))
    return prefix_of is whole_text or (
        first is not pattern and bool(used_columns(first)) and bool(prefix_of("a"))
    )


def path_cost(
    planner: Planner,
    path: AccessPath,
    rows: float,
    conditions: list[Any],
    want: Want,
    *,
    is_covered: bool = False,
) -> tuple[float, bool]:
    """Return (cost, scan backwards) of a path, a sort above included when it would be needed.

    ``is_covered``: the index has all that is read.
    """
    width = est.table_width(path.table)
    share = path_share(planner, path)
    fetched = max(1.0, rows * share)
    per_row = est.CPU_TUPLE + est.PAGE * width / 8192
    if path.index is None:
        cost = fetched * per_row + (0.3 if path.used else 0.0)
    elif path.is_point and follows_tenant_in_rows(path.table, path.index.index_id):
        cost = fetched * per_row + 0.31  # It was the clustering key, and mostly is read as that.
    elif is_covered:
        cost = 0.4 + fetched * (est.CPU_TUPLE + est.PAGE * _ENTRY_BYTES / 8192)
    else:
        cost = 0.4 + fetched * (per_row + est.CPU_TUPLE + est.RANDOM_PAGE)
    is_narrow = path.branches or (path.fixed and not path.skipped)
    if path.table.distribute_by and not is_narrow and identity_index(path.table):
        cost += _ALL_TENANTS_COST
    cost += len(path.branches) * est.CPU_TUPLE
    cost += sum(len(each.skipped) for each in (path, *path.branches)) * _SKIP_COST
    if any(s.share is not None for s in path.fixed):
        cost += fetched * est.RANDOM_PAGE
    if not want.order:
        return cost, False
    count, found = len(want.order), (False, False)
    while count and not any(found := order_matches(path, want.order[:count])):
        count -= 1
    varying = [key for key in want.order[:count] if key[0] not in path.constants()]
    is_sorted = count == len(want.order) and not want.whole_runs
    has_runs = bool(varying) and want.first_rows and not planner.avoids("incremental_sort")
    if not is_sorted and not has_runs:
        return cost + sort_cost(fetched) + AVOIDED_COST * planner.avoids("sort"), False
    reverse = not found[0]
    if want.first_rows:
        filters = [c for c in conditions if c not in path.used and free_columns(c)]
        read = want.before(filter_share(planner, path, filters)).rows / fetched
        if not is_sorted:
            run = run_share(planner, varying, fetched)
            cost, read = cost + sort_cost(fetched, run), read + run
        cost = 0.4 + cost * min(1.0, read)
    return cost, reverse


def avoided_cost(planner: Planner, path: AccessPath, want: Want) -> float:
    """Return what a path costs on top where ``enable_seqscan`` or ``enable_indexscan`` is off."""
    is_plain = path.index is None and not path.used
    order = want.order[:1] if want.first_rows else want.order
    is_sequential = is_plain and not (order and any(order_matches(path, order)))
    return AVOIDED_COST * planner.avoids("seqscan" if is_sequential else "indexscan")


def order_matches(path: AccessPath, wanted: tuple[OrderKey, ...]) -> tuple[bool, bool]:
    """Tell whether a path has an order when it is read forward, and when backward."""
    constants = path.constants()
    not_null = {k.column for k in path.keys if k.not_null}
    have = [k for k in path.order() if k[0] not in constants]
    need = [k for k in wanted if k[0] not in constants]
    if len(need) > len(have):
        return False, False
    forward = backward = True
    for n, h in zip(need, have, strict=False):
        same = n[0] == h[0]
        safe = n[0] in not_null
        forward = forward and same and n[1] == h[1] and (safe or n[2] == h[2])
        backward = backward and same and n[1] != h[1] and (safe or n[2] != h[2])
    return forward, backward
