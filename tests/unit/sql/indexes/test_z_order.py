"""The classes of shapes and cubes over a sorted list: they lose no row, and read few."""

import heapq
import itertools
import math
import random
from bisect import bisect_left
from collections.abc import Callable

import pytest

from sql.catalog.operator_classes import ClassKey, OperatorClass
from sql.catalog.tokens import EVERYTHING
from sql.errors import SqlError
from sql.extensions.cube import MODULE
from sql.extensions.cube.index import GIST_CLASS
from sql.extensions.cube.value import make_cube
from sql.functions.builtin import REGISTRY
from sql.indexes.geometry import CLASSES
from sql.types.base import SqlType
from sql.types.scalars.plane import box_between

BATCH = 8
GIST = {each.type: each for each in (*CLASSES, GIST_CLASS) if each.method == "gist"}
CUBE_FUNCTIONS = {
    "&&": "cube_overlap",
    "=": "cube_eq",
    "@>": "cube_contains",
    "<@": "cube_contained",
    "~>": "cube_coord_llur",
    "<->": "cube_distance",
    "<#>": "distance_taxicab",
    "<=>": "distance_chebyshev",
}
ODD = (0.0, -0.0, 5e-324, -1e-300, 1e-6, 1.0, -1.0, 1e300, -1.7e308, math.inf, -math.inf, math.nan)
NUMBERS: dict[str, Callable[[random.Random], float]] = {
    "tolerance": lambda r: r.randint(-1, 2) + r.choice((0, 5e-7, -5e-7, 1e-6, -1e-6, 2e-6)),
    "odd": lambda r: r.choice(ODD) if r.random() < 0.3 else float(r.randint(-4, 4)),
    "scales": lambda r: r.uniform(-1, 1) * 10.0 ** r.randint(-12, 12),
    "last digits": lambda r: 2.0**40 + r.randint(-20, 20) / 4096,
}


@pytest.fixture
def chance() -> random.Random:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    return random.Random(seed)


class Index:
    """Does what the executor does, and counts the entries that it reads."""

    def __init__(self, served: OperatorClass, values: list) -> None:
        self.key = ClassKey(SqlType(0, served.type, -1, "G"), {}, None, None)
        self.entries = sorted(
            (token, row) for row, v in enumerate(values) for token in served.tokens(v, self.key)
        )
        self.read = 0

    def at(self, token: bytes | None) -> int:
        return len(self.entries) if token is None else bisect_left(self.entries, (token,))

    def search(self, query) -> set[int]:
        if query == EVERYTHING:
            return {row for _, row in self.entries}
        found, at = set(), self.at(query.start)
        while batch := self.entries[at : at + BATCH]:
            self.read += len(batch)
            found |= {row for token, row in batch if query.accepts(token)}
            at = max(at + BATCH, self.at(query.following(batch[-1][0])))
        return found

    def nearest(self, regions):
        """Yield rows with the bounds that they were promised to keep."""
        number = itertools.count()
        waiting = [(region.bound, next(number), region) for region in regions]
        while waiting:
            bound, _, region = heapq.heappop(waiting)
            held = self.entries[self.at(region.query.start) : self.at(region.query.end)]
            if len(held) > BATCH and region.parts and held[0][0] != held[-1][0]:
                self.read += BATCH
                for part in region.parts(held[0][0], held[-1][0]):
                    heapq.heappush(waiting, (max(bound, part.bound), next(number), part))
            else:
                self.read += len(held) + 1
                yield from ((bound, row) for _, row in held)


def value_of(type_name: str, chance: random.Random, number: Callable[[random.Random], float]):
    def some(count: int) -> tuple[float, ...]:
        return tuple(float(number(chance)) for _ in range(count))

    count = chance.choice((0, 1, 2, 2, 2, 3, 9))
    return {
        "point": lambda: some(2),
        "box": lambda: box_between(some(2), some(2)) if count else some(4),
        "polygon": lambda: some(2 * chance.randint(1, 4)),
        "circle": lambda: (*some(2), some(1)[0] - chance.choice((0, *some(1)))),
        "cube": lambda: make_cube(some(count), some(chance.choice((0, count)))),
        "int4": lambda: chance.choice((-18, -4, -3, -2, -1, 1, 2, 3, 4, 6, 17)),
    }[type_name]()


def operator_of(left: str, signature: str) -> Callable:
    """Return the function, which gives None for the overflow of a row that an index passes by."""
    name, right = signature.split()
    if left == "cube":
        function = MODULE.functions[f"{CUBE_FUNCTIONS[name]}(cube, {right})"].code
    else:
        (function,) = (
            each.function.implementation
            for each in REGISTRY.operators[name]
            if each.left and (each.left.name, each.right.name) == (left, right)
        )

    def apply(value, operand):
        try:
            return function(value, operand)
        except SqlError:
            return None

    return apply


@pytest.mark.sample(3)
@pytest.mark.parametrize("numbers", NUMBERS)
@pytest.mark.parametrize("type_name", GIST)
def test_no_row_is_lost(type_name: str, numbers: str, chance: random.Random) -> None:
    served = GIST[type_name]
    values = [value_of(type_name, chance, NUMBERS[numbers]) for _ in range(150)]
    index = Index(served, values)
    for signature, ask in [*served.searches.items(), *served.distances.items()] * 4:
        operand_type = signature.split()[1]
        operand = value_of(operand_type, chance, NUMBERS[numbers])
        if operand_type == type_name and chance.random() < 0.3:
            operand = chance.choice(values)
        results = list(map(operator_of(type_name, signature), values, [operand] * len(values)))
        if signature in served.searches:
            found = index.search(ask(operand, index.key))
            lost = [values[row] for row, hit in enumerate(results) if hit and row not in found]
        else:
            bounds = {row: bound for bound, row in index.nearest(ask(operand, index.key))}
            lost = [
                values[row]
                for row, apart in enumerate(results)
                if apart is not None and apart < bounds[row]
            ]
        assert not lost, (signature, operand)


@pytest.mark.sample(4)
@pytest.mark.parametrize("type_name", ["point", "box", "cube"])
@pytest.mark.parametrize(
    ("x", "y", "size"), [(0, 0, 1e200), (-0.1, 51.5, 0.2), (0, 1e9, 1), (-3e-4, 7, 1e-3)]
)
def test_few_entries_are_read_at_any_scale(type_name, x, y, size, chance) -> None:
    def shape(kind: str, side: float):
        low = x + chance.uniform(-size, size), y + chance.uniform(-size, size)
        high = low[0] + side, low[1] + side
        return {"point": low, "box": high + low, "cube": make_cube(low, high)}[kind]

    served, count, rounds = GIST[type_name], 4000, 10
    values = [shape(type_name, size / 200) for _ in range(count)]
    index = Index(served, values)
    window_type, place_type = ("cube", "cube") if type_name == "cube" else ("box", "point")
    search = served.searches["<@ box" if type_name == "point" else f"&& {window_type}"]
    for _ in range(rounds):
        assert len(index.search(search(shape(window_type, size / 20), index.key))) < 30
    assert index.read < rounds * count / 10
    index.read = 0
    for _ in range(rounds):
        regions = served.distances[f"<-> {place_type}"](shape(place_type, 0), index.key)
        assert len(list(itertools.islice(index.nearest(regions), 20))) == 20
    assert index.read < rounds * count / 5
