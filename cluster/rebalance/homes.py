"""Which data group each home and each active tenant should be in. Pure and deterministic.

A home cannot be divided, so groups with homes are rarely even, and every move of a busy home
disturbs its clients. A group therefore gives homes to another one only if that lowers the higher of
their two loads by ``GAIN_SHARE``, which is well above the noise of the measurements.

Homes are evened out twice. The active ones move by requests a second. The quiet ones move by size,
which does not change anybody's load. Each step lowers the sum of the squared loads, so planning
ends, and the same measurements yield no further move once the plan is carried out.

A hashed vshard with active tenants cannot be divided either, and moves by load as a home does.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.rebalance.load import MIB, Move, VshardLoad, bytes_of, in_mib, numbers_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from cluster.rebalance.free_space import Fullness
    from cluster.rebalance.load import Groups

GAIN_SHARE: Final = 0.2
QUIET_RATE: Final = 1.0
"""A home with fewer requests a second is quiet, and so are the tenants of a vshard."""
NEAR_BEST_SHARE: Final = 0.8
"""Among the steps that gain at least this share of the best one, the smallest copy is chosen."""
STEPS_MAX: Final = 64
NEW_HOME_SCORE: Final = 100.0
"""What every home counts for when a new one is placed, because an empty one is likely to fill."""
NAMED_MAX: Final = 3


class _Measure(NamedTuple):
    """What is evened out, and by which homes. A step must gain at least ``gain_min``."""

    weight: Callable[[VshardLoad], float]
    may_move: Callable[[VshardLoad], bool]
    gain_min: float
    words: Callable[[float], str]


def _is_quiet_home(each: VshardLoad) -> bool:
    return each.is_home and each.rate < QUIET_RATE


def has_active_tenants(each: VshardLoad) -> bool:
    """Tell whether a hashed vshard is placed by the rules of this module."""
    return each.tenant_rate >= QUIET_RATE


_BY_LOAD: Final = _Measure(
    weight=lambda each: 0.0 if _is_quiet_home(each) else each.whole_rate,
    may_move=lambda each: each.is_home and each.rate >= QUIET_RATE,
    gain_min=25.0,
    words=lambda rate: f"{rate:.0f} requests a second",
)
_BY_TENANTS: Final = _BY_LOAD._replace(may_move=has_active_tenants, gain_min=10.0)
"""Their rates are measured for longer, so a smaller gain is no noise."""
_BY_SIZE: Final = _Measure(
    weight=lambda each: each.byte_count,
    may_move=lambda each: _is_quiet_home(each) and each.byte_count > 0,
    gain_min=128 * MIB,
    words=in_mib,
)


def home_moves(groups: Groups, fullness: Fullness) -> tuple[Move, ...]:
    """Return the moves that even out the load, or else those that even out the sizes."""
    return (
        _evened(groups, fullness, _BY_LOAD)
        or _evened(groups, fullness, _BY_TENANTS)
        or _evened(groups, fullness, _BY_SIZE)
    )


def why_homes_stay(groups: Groups) -> tuple[str, ...]:
    """Return a sentence about busy homes and one about tenants, for a round that moves neither."""
    vshards = [each for held in groups.values() for each in held] if len(groups) > 1 else []
    return tuple(
        f"no move of a {kind} would lower the load of its group by {GAIN_SHARE:.0%}"
        for kind, measure in (("tenant", _BY_TENANTS), ("home", _BY_LOAD))
        if any(v.whole_rate >= measure.gain_min for v in filter(measure.may_move, vshards))
    )


def least_loaded(homes: Iterable[VshardLoad], group_ids: Iterable[int]) -> int:
    """Return the group for a new home. Hashed rows do not count, because they are kept even."""
    scores = dict.fromkeys(sorted(group_ids), 0.0)
    for home in homes:
        if home.group_id in scores:
            scores[home.group_id] += NEW_HOME_SCORE + home.score
    return min(scores, key=scores.__getitem__)


def rehoused(owners: Mapping[int, int], group_ids: Sequence[int]) -> dict[int, tuple[int, ...]]:
    """Deal the homes that are in none of these groups out to them, by the number of their homes.

    ``owners`` has the group of each home.
    """
    counts = Counter(owners.values())
    shares: dict[int, list[int]] = {}
    for home, owner in sorted(owners.items()):
        if owner not in group_ids:
            target = min(group_ids, key=counts.__getitem__)
            counts[target] += 1
            shares.setdefault(target, []).append(home)
    return {group_id: tuple(homes) for group_id, homes in shares.items()}


def _evened(groups: Groups, fullness: Fullness, measure: _Measure) -> tuple[Move, ...]:
    """Take steps on paper until none gains enough. A home that took several moves only once."""
    before = {group_id: sum(map(measure.weight, held)) for group_id, held in groups.items()}
    loads = dict(before)
    homes = {group_id: list(filter(measure.may_move, held)) for group_id, held in groups.items()}
    for _ in range(STEPS_MAX):
        step = _next_step(homes, loads, fullness, measure)
        if step is None:
            break
        chosen, hot, cold = step
        taken, weight = set(chosen), sum(map(measure.weight, chosen))
        homes[hot] = [home for home in homes[hot] if home not in taken]
        homes[cold] += chosen
        loads[hot] -= weight
        loads[cold] += weight
        fullness.reserve(cold, bytes_of(chosen))
    pairs: dict[tuple[int, int], list[VshardLoad]] = {}
    for target, held in homes.items():
        for home in held:
            if home.group_id != target:
                pairs.setdefault((home.group_id, target), []).append(home)
    return tuple(
        Move(
            numbers_of(moved),
            source,
            target,
            f"group {source} has {measure.words(before[source])}, "
            f"group {target} {measure.words(before[target])}: {_named(moved)} there, "
            f"with {measure.words(sum(map(measure.weight, moved)))}",
        )
        for (source, target), moved in sorted(pairs.items())
    )


def _next_step(
    homes: Groups, loads: Mapping[int, float], fullness: Fullness, measure: _Measure
) -> tuple[list[VshardLoad], int, int] | None:
    """Return (homes, source, target) for the most loaded group that can be helped."""
    ordered = sorted(loads, key=lambda group_id: (loads[group_id], group_id))
    for hot in reversed(ordered):
        needed = max(GAIN_SHARE * loads[hot], measure.gain_min)
        for cold in ordered:
            gap = loads[hot] - loads[cold]
            if gap < 2 * needed or not homes[hot]:
                break
            if chosen := _choose(homes[hot], gap, needed, fullness.headroom(hot, cold), measure):
                return chosen, hot, cold
    return None


def _choose(
    homes: Sequence[VshardLoad], gap: float, needed: float, room: float, measure: _Measure
) -> list[VshardLoad]:
    """Return one home, or several that fill half of the gap; none if that gains too little."""
    fitting = [home for home in homes if home.byte_count <= room]
    fitting.sort(key=lambda home: (-measure.weight(home), home.vshard))
    several, wanted = [], gap / 2
    for home in fitting:
        if measure.weight(home) <= wanted and home.byte_count <= room:
            several.append(home)
            wanted -= measure.weight(home)
            room -= home.byte_count

    def gain(offer: list[VshardLoad]) -> float:
        weight = sum(map(measure.weight, offer))
        return min(weight, gap - weight)

    offers = [*([home] for home in fitting), several]
    enough = max(needed, NEAR_BEST_SHARE * max(map(gain, offers)))
    return min((offer for offer in offers if gain(offer) >= enough), key=bytes_of, default=[])


def _named(homes: Sequence[VshardLoad]) -> str:
    """Return the subject and the verb of a sentence that says what moves."""
    if not homes[0].is_home:
        one = f"vshard {homes[0].vshard} and its tenants"
        return f"{one} move" if len(homes) == 1 else f"{len(homes)} vshards with tenants move"
    if len(homes) > NAMED_MAX:
        return f"{len(homes)} homes move"
    names = ", ".join(f"{home.vshard} ({home.name})" for home in sorted(homes))
    return f"home {names} moves" if len(homes) == 1 else f"homes {names} move"
