"""The tables, and the verdict on a comparison."""

from collections import Counter
from collections.abc import Iterator

from bench.instructions.profiles import Cost, Costs


def by_node(costs: Costs) -> dict[str, Cost]:
    """Give each node of a cluster a line of its own. The home's leader is the first."""
    return {
        row + ("" if len(nodes) == 1 else f": follower {place}" if place else ": leader"): cost
        for row, nodes in costs.items()
        for place, cost in enumerate(nodes)
    }


def above(this: Costs, other: Costs, percent: float) -> list[str]:
    """Return the lines that cost too much more than the other commit's."""
    before = by_node(other)
    return [
        name
        for name, cost in by_node(this).items()
        if cost.total > before[name].total * (1 + percent / 100)
    ]


def table(this: Costs, other: Costs | None, function_count: int = 0) -> Iterator[str]:
    """Under each line stand the functions that cost most, or whose cost has changed most."""
    ours, theirs = by_node(this), by_node(other or {})
    width = max(map(len, ours))
    has_engine = any(cost.engine for cost in ours.values())
    head = f"{'':<{width}} {'this':>12}"
    if theirs:
        head += f" {'other':>12} {'ratio':>6}" + " of it, engine" * has_engine
    yield head
    for name, cost in ours.items():
        line, functions = f"{name:<{width}} {cost.total:>12,.0f}", Counter(cost.functions)
        if before := theirs.get(name):
            line += f" {before.total:>12,.0f} {cost.total / before.total:>6.3f}"
            line += f" {(cost.engine - before.engine) / before.total:>+13.3f}" * has_engine
            functions.subtract(before.functions)
        yield line
        for function in sorted(functions, key=lambda each: -abs(functions[each]))[:function_count]:
            yield f"{functions[function]:>+14,.0f}  {function}"
