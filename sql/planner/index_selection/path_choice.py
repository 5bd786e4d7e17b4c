"""The cheapest way to read a table: one index, or several where branches of an OR need them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.planner.access_paths.predicates import Premises
from sql.planner.access_paths.skip_scans import skipping
from sql.planner.estimates import estimate as est
from sql.planner.index_selection.alternatives import find_alternatives
from sql.planner.index_selection.path_costs import AVOIDED_COST, avoided_cost, path_cost
from sql.planner.plan import NOTHING
from sql.planner.walk import used_columns
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.planner.access_paths.access import AccessPath, Sargable
    from sql.planner.access_paths.indexes import ReadableIndexes
    from sql.planner.plan import Planner, Want

_CLEARLY: Final = 0.999
"""Of two paths that cost about the same the first stays: the clustering key's for one."""


class PathChoice(NamedTuple):
    """The paths to read, their cost, and whether the only one is read backwards."""

    paths: list[AccessPath]
    cost: float
    reverse: bool = False
    joined: Any = None
    """With several paths: the OR that they answer together."""
    is_covered: bool = False

    @property
    def fulfilled(self) -> list[Any]:
        """Conditions that hold for every row found."""
        if self.joined is None:
            return self.paths[0].fulfilled
        return [self.joined] if all(path.fulfilled for path in self.paths) else []

    @property
    def used(self) -> tuple[Any, ...]:
        """Conditions that decide what is read."""
        return tuple(condition for path in self.paths for condition in path.used)


def reading_cost(planner: Planner, choice: PathChoice, want: Want) -> float:
    """Return the cost of reading all that was chosen, whatever sort or limit stands above."""
    if choice.joined is not None or not want.order:
        return choice.cost
    path = choice.paths[0]
    rows = est.table_rows(path.table)
    cost, _ = path_cost(planner, path, rows, [], NOTHING, is_covered=choice.is_covered)
    return cost + avoided_cost(planner, path, want)


def choose_paths(
    planner: Planner,
    scan: b.TableScan,
    readable: ReadableIndexes,
    found: list[Sargable],
    conditions: list[Any],
    want: Want,
    read_by: Callable[[AccessPath], set[int]],
) -> PathChoice:
    """Choose among all indexes, and for each OR also among combinations of them.

    ``read_by`` tells which columns are looked at when a path was taken.
    """
    rows = est.table_rows(scan.table)
    # An IN that only some branches use is checked again above them: its sub-query would run twice.
    alternatives = find_alternatives(scan, readable, [s for s in found if s.share is None])
    best: PathChoice | None = None
    # Otherwise it is always dearer to read all of an index than to read the table.
    needs_condition = not (want.order or want.any_order or planner.avoids("seqscan"))
    asked = used_columns((*conditions, *(each.condition for each in found)))
    unasked = {n for n, c in enumerate(scan.columns) if needs_condition and c.id not in asked}
    for index in (None, *readable.indexes):
        if index and not index.predicate and all(key.position in unasked for key in index.keys):
            continue
        path = readable.path(scan, index, found)
        if path.predicate and not planner.avoids("indexonlyscan"):
            _spare_fetches(planner, scan, path, conditions, read_by)
        unions = [union for each in alternatives if (union := each.path(index)) is not None]
        for one in filter(None, (path, skipping(scan, path, found), *unions)):
            if needs_condition and index is not None and not (one.used or one.predicate):
                continue
            is_covered = (
                index is not None
                and bool(one.used or one.predicate or want.any_order or want.order)
                and not planner.avoids("indexonlyscan")
                and one.covers(read_by(one), scan.columns)
            )
            cost, reverse = path_cost(planner, one, rows, conditions, want, is_covered=is_covered)
            cost += avoided_cost(planner, one, want)
            if best is None or cost < best.cost * _CLEARLY:
                best = PathChoice([one], cost, reverse, is_covered=is_covered)
    assert best is not None
    for each in alternatives:
        several = each.paths(planner, rows, conditions, NOTHING)
        if several is None or len(several) < 2:
            continue
        cost = sum(path_cost(planner, one, rows, conditions, NOTHING)[0] for one in several)
        cost += AVOIDED_COST * planner.avoids("bitmapscan")
        if cost < best.cost:
            best = PathChoice(several, cost, joined=each.condition)
    return best


def _spare_fetches(
    planner: Planner,
    scan: b.TableScan,
    path: AccessPath,
    conditions: list[Any],
    read_by: Callable[[AccessPath], set[int]],
) -> None:
    """Leave out the conditions that an index's predicate implies, if no row is fetched then."""
    path.implied = [
        each
        for each in conditions
        if each not in path.fulfilled and not path.covers(used_columns(each), scan.columns)
    ]
    premises = Premises(planner.origins, path.predicate)
    whole = b.BoolExpr("and", tuple(path.implied), BOOL)
    if not (path.covers(read_by(path), scan.columns) and premises.imply(whole)):
        path.implied = []
