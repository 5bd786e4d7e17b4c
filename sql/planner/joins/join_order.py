"""The order in which the inputs of a chain are joined.

Each step joins one more input to what is joined already. Of all orders those are followed that
cost least so far, ``STATES_MAX`` sets of inputs at a time; inputs that no condition connects come
last. The input of a left join, a semi-join or an anti-join follows those that its condition names.
A semi-join's input may lead instead, with one row for each of its keys.

Columns and expressions that several equalities make equal are a *class*: whichever two inputs with
a term in it meet, that equality joins them, be it written or implied.

Below a limit a second search follows, for the cheapest way to the first rows. Every method keeps
the order of its left input. So only a share of the leader's rows is read if it has the wanted
order, and for so few rows the others are looked up rather than hashed.
"""

from __future__ import annotations

from copy import copy
from dataclasses import replace
from heapq import nsmallest
from itertools import takewhile
from math import inf
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.executor.scan import TableScanNode
from sql.planner.analysis.implied import term_key
from sql.planner.estimates import estimate as est
from sql.planner.joins.different_values import different_keys
from sql.planner.joins.inputs import JoinInput, joined_rows, margin
from sql.planner.limits import MANY_ROWS, cost_of_share, read_share
from sql.planner.plan import sort_cost
from sql.planner.walk import has_semi_join_form, is_equality, used_columns

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.planner.plan import Planner, Want

STATES_MAX: Final = 64
_STEPS_MAX: Final = 8192
"""About so many steps are costed. More inputs get fewer states, down to a greedy search."""
_MAYBE_NO_ROWS: Final = 10
_COST_MIN: Final = 5.0
"""A join that costs less is not planned a second time for its first rows."""
_SHARE_MAX: Final = 0.5
"""Of the rows and of the cost. Estimates of joins are too rough to go for a smaller gain."""


class JoinStep(NamedTuple):
    """An input that joins, by which conditions, and what is asked of the joined rows then."""

    input: JoinInput
    conditions: list[Any]
    after: list[Any]


class JoinOrder(NamedTuple):
    """The steps, of which the first joins nothing. ``cost`` is that of a ``share`` of the rows."""

    steps: list[JoinStep]
    rows: float
    cost: float
    share: float
    is_sorted: bool


class _State(NamedTuple):
    """The cheapest way found to join a set of inputs; ``rows`` has a number for each step."""

    cost: float
    order: tuple[int, ...]
    rows: tuple[float, ...]


def find_order(planner: Planner, inputs: list[JoinInput], pool: list[Any], want: Want) -> JoinOrder:
    """Return the cheapest order found. Sub-queries are asked where the fewest rows are expected."""
    everything = {column for each in inputs for column in each.columns}
    late = [c for c in pool if has_semi_join_form(c) and used_columns(c) & everything]
    links = _Links(inputs, [c for c in pool if c not in late])
    search = _Search(inputs, links, planner)
    found, share, is_sorted = search.best(), 1.0, False
    if want.ends_early:
        want = want.before(est.combined(late, planner.origins))
        found, share, is_sorted = _for_first_rows(planner, inputs, search, found, want)
    steps, joined = [], 0
    for number in found.order:
        each, between = inputs[number], links.between(joined, number)
        is_left = each.kind == "left"
        steps.append(JoinStep(each, *((each.on, between) if is_left else (between, []))))
        joined |= 1 << number
    for condition in late:
        used = used_columns(condition) & everything
        first = max(place for place, step in enumerate(steps) if used & step.input.columns)
        steps[min(range(first, len(steps)), key=found.rows.__getitem__)].after.append(condition)
    return JoinOrder(steps, found.rows[-1], found.cost, share, is_sorted)


def own_want(planner: Planner, want: Want, source: JoinInput, share: float) -> Want:
    """Return what is wanted of an input that has ``share`` rows for each row of the join."""
    order = list(takewhile(lambda key: planner.key_columns(key) <= source.columns, want.order))
    return replace(want, rows=max(1.0, want.rows * share)).in_order(order, len(want.order))


def sorted_leader(planner: Planner, node: PlanNode, source: JoinInput) -> PlanNode:
    """Sort an input that has nothing of the order, so that the joined rows need not all be."""
    order = source.want.order
    types = {each.id: each.type for each in source.logical.columns if each.id in node.layout}
    if planner.presorted(node, order) or planner.satisfies(node, order):
        return node
    if any(key[0] not in types for key in order):
        return node
    return planner.sort(node, [b.SortItem(b.ColumnVar(c, types[c]), d, n) for c, d, n in order])


def _for_first_rows(
    planner: Planner, inputs: list[JoinInput], search: _Search, whole: _State, want: Want
) -> tuple[_State, float, bool]:
    """Prefer an order that gives the wanted rows clearly sooner, and plan its leader for that.

    Return it with the share of the leader that is read, and whether that has to be sorted.
    """
    rows, rival = whole.rows[-1], whole.cost
    if want.order:
        columns, rival = planner.key_columns(want.order[0]), rival + sort_cost(rows)
        number = next((n for n, each in enumerate(inputs) if columns <= each.columns), -1)
    else:
        number = search.best(min(1.0, want.rows / rows)).order[0]
    old = inputs[number]
    is_planned = old.want.first_rows
    if number < 0 or old.kind != "inner" or old.depends_on or old.logical is None:
        return whole, 1.0, False
    if want.rows > rows * _SHARE_MAX or not (is_planned or whole.cost >= _COST_MIN):
        return whole, 1.0, False
    leader, own = copy(old), own_want(planner, want, old, old.whole.rows / rows)
    has_order = type(old.whole) is TableScanNode and planner.satisfies(old.whole, own.order)
    if not (is_planned or has_order) and planner.has_budget:
        leader.estimate(planner, own)
    leader.want = own if is_planned or has_order else leader.want
    node = sorted_leader(planner, leader.whole, leader)
    share = read_share(planner, node, want, rows)
    gain = 1.0 if is_planned and node is leader.whole else _SHARE_MAX
    is_sooner = share <= gain and (found := search.best(share, number, node)).cost < rival * gain
    if leader.whole is not old.whole:
        planner.discard(old.whole if is_sooner else leader.whole)
    if not is_sooner:
        return whole, 1.0, False
    old.whole, old.want = leader.whole, own if old.is_built or not is_planned else old.want
    return found, share, node is not leader.whole


class _Links:
    """The conditions between inputs; sets of inputs are bit masks of their numbers."""

    def __init__(self, inputs: Sequence[JoinInput], conditions: Sequence[Any]) -> None:
        self._home = {c: n for n, each in enumerate(inputs) for c in each.columns}
        inner = {c for each in inputs if each.kind == "inner" for c in each.columns}
        self._classes, rest = self._find_classes(conditions, inner)
        self._plain = [(self.mask(used_columns(each)), each) for each in rest]
        for number, each in enumerate(inputs):
            for one in each.on if each.kind != "left" else ():  # It need not name its own input.
                self._plain.append((self.mask(used_columns(one)) | 1 << number, one))
        self._equal: dict[tuple[Any, Any], Any] = {}

    def mask(self, columns: set[int]) -> int:
        """Return the inputs that have some columns."""
        return sum({1 << self._home[column] for column in columns if column in self._home})

    def _find_classes(
        self, conditions: Sequence[Any], inner: set[int]
    ) -> tuple[list[tuple[Any, dict[int, Any]]], list[Any]]:
        """Return (an equality, term by input) of each class, and the other conditions.

        Two terms are no class: their equality says all. Nor are those of which two are in one
        input, which would have to be compared there.
        """
        groups: list[tuple[list[Any], dict[Any, tuple[int, Any]]]] = []
        for condition in filter(is_equality, conditions):
            members = {}
            for side in condition.args:
                used, key = used_columns(side), term_key(side)
                if key is not None and used <= inner and (bit := self.mask(used)).bit_count() == 1:
                    members[key] = bit.bit_length() - 1, side
            if len(members) < 2 or condition.args[0].type is not condition.args[1].type:
                continue
            links = [condition]
            for group in list(groups):
                if group[1].keys() & members and group[0][0].operator is condition.operator:
                    groups.remove(group)
                    links += group[0]
                    members |= group[1]
            groups.append((links, members))
        found = [each for each in groups if 2 < len(each[1]) == len(dict(each[1].values()))]
        spoken_for = [condition for links, _ in found for condition in links]
        classes = [(links[0], dict(members.values())) for links, members in found]
        return classes, [c for c in conditions if c not in spoken_for]

    def between(self, joined: int, number: int) -> list[Any]:
        """Return the conditions to join an input by; with nothing joined its own ones."""
        bit = 1 << number
        together = joined | bit
        found = [
            condition
            for mask, condition in self._plain
            if not mask & ~together and (mask & bit or not joined)
        ]
        for equality, members in self._classes:
            if number in members:
                partner = next((n for n in members if joined >> n & 1), None)
                if partner is not None:
                    found.append(self._equality(equality, members[partner], members[number]))
        return found

    def _equality(self, equality: Any, one: Any, other: Any) -> Any:
        if (one, other) not in self._equal:
            self._equal[one, other] = replace(equality, args=(one, other))
        return self._equal[one, other]


class _Search:
    """Looks for the cheapest order."""

    def __init__(self, inputs: Sequence[JoinInput], links: _Links, planner: Planner) -> None:
        self._inputs = inputs
        self._links = links
        self._planner = planner
        everything = {c for each in inputs for c in each.columns}
        self._outer = [everything - each.columns for each in inputs]
        self._needs = [links.mask(each.depends_on | each.follows) for each in inputs]
        movable = sum(each.kind != "left" for each in inputs)
        self._width = max(1, min(STATES_MAX, _STEPS_MAX // (movable * len(inputs))))

    def best(self, share: float = 1.0, leader: int = -1, node: PlanNode | None = None) -> _State:
        """Return the cheapest order found for a share of the joined rows, or of a leader's node."""
        states = {
            1 << number: _State(cost_of_share(node or each.whole, share), (number,), (rows,))
            for number, each in enumerate(self._inputs)
            if leader in {-1, number} and (rows := self._leading_rows(number))
        }
        for _ in self._inputs[1:]:
            following: dict[int, _State] = {}
            for joined, state in states.items():
                for number, after in self._next(joined, state, share):
                    known = following.get(joined | 1 << number)
                    if known is None or after.cost < known.cost:
                        following[joined | 1 << number] = after
            states = dict(nsmallest(self._width, following.items(), key=lambda item: item[1].cost))
        assert states, "lateral references form a cycle"
        return next(iter(states.values()))

    def _leading_rows(self, number: int) -> float:
        """Return the rows with which an input would lead, 0 if it cannot."""
        planner, source = self._planner, self._inputs[number]
        if source.kind != "semi":
            return 0.0 if self._needs[number] or source.kind != "inner" else source.whole.rows or 1
        others = (each.whole for each in self._inputs if each.kind == "inner")
        cost = source.whole.total_cost
        may_gain = any(margin(e) == 1 or cost * margin(e) <= e.total_cost for e in others)
        if planner.avoids("nestloop") or not may_gain:
            return 0.0
        keys = source.match(planner, source.on, self._outer[number]).keys
        if len(keys) < len(source.on) or any(key.null_safe for key in keys):
            return 0.0
        return different_keys(planner, [key.right for key in keys], max(1.0, source.whole.rows))

    def _next(self, joined: int, state: _State, read: float) -> list[tuple[int, _State]]:
        """Return what joining each other input would make of a state."""
        planner = self._planner
        connected: list[tuple[int, _State]] = []
        others: list[tuple[int, _State]] = []
        is_turned = len(state.order) == 1 and self._inputs[state.order[0]].kind == "semi"
        for number, source in enumerate(self._inputs):
            if joined >> number & 1 or self._needs[number] & ~joined:
                continue
            between, is_left = self._links.between(joined, number), source.kind == "left"
            match = source.match(planner, source.on if is_left else between, self._outer[number])
            cost, lookup = source.cheapest(planner, match, state.rows[-1] * read)
            rows = joined_rows(source.kind, state.rows[-1], source.whole.rows, match.share)
            if is_left and between:
                rows = max(1.0, rows * est.combined(between, planner.origins, planner.shares))
            is_connected = bool(match.keys or self._needs[number] or lookup)
            if read < 1 and not is_connected and source.whole.rows >= MANY_ROWS:
                cost = inf  # All its rows would be held in memory.
            if is_turned and lookup is None:
                continue  # A sub-query leads only in order to spare the reading of an input.
            if lookup is None and state.rows[-1] < _MAYBE_NO_ROWS:
                cost *= 0.9  # The input is not read if the outer side turns out to be empty.
            cost += state.cost + rows * read * est.CPU_TUPLE
            after = _State(cost, (*state.order, number), (*state.rows, rows))
            (connected if is_connected else others).append((number, after))
        return connected or others
