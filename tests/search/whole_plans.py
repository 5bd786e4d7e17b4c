"""Chooses seeds of the whole-node simulation by their plans, so that a few of them cover much."""

from collections import Counter
from collections.abc import Iterable, Iterator

from tests.simulation.whole.plan import LONG_EVERY, THEMES, Plan, draw_plan

CANDIDATES = 60
"""For each place. With more, the same few kinds of plan would always win."""
_FULL_SIZE = 3
"""A smaller cluster is spared some faults and operations."""


def features(plan: Plan) -> Iterator[tuple[str, str]]:
    yield from (("themes", plan.theme), ("origins", plan.origin), ("nodes", str(plan.nodes)))
    for topic in ("workloads", "miniatures", "faults", "operations"):
        if plan.nodes >= _FULL_SIZE or topic in ("workloads", "miniatures"):
            yield from ((topic, name) for name in dict.fromkeys(getattr(plan, topic)))


def cost(plan: Plan) -> float:
    """Estimate the seconds of processor time."""
    return 6 + plan.nodes * (1 + 0.1 * plan.seconds * (1 + len(plan.workloads)))


def choose_plans(seeds: Iterable[int], number: int, mixed_count: int) -> list[Plan]:
    """Return one plan of each special theme, in an order that ``number`` turns, amid mixed ones.

    A special theme takes the next seed. A mixed plan is the candidate that adds most to the plans
    before it; of two alike, the cheaper. The seeds that last two minutes are left out.
    """
    short = (seed for seed in seeds if seed % LONG_EVERY)
    special = [theme for theme in THEMES if theme != "mixed"]
    themes = ["mixed"] * mixed_count
    for place in range(len(special)):
        themes.insert(2 * place + 1, special[(number + place) % len(special)])
    plans, seen = [], Counter()

    def gain(plan: Plan) -> float:
        return sum(0.1 ** seen[feature] for feature in features(plan)) / cost(plan) ** 0.5

    for theme in themes:
        count = CANDIDATES if theme == "mixed" else 1
        plans.append(max((draw_plan(next(short), theme) for _ in range(count)), key=gain))
        seen.update(features(plans[-1]))
    return plans
