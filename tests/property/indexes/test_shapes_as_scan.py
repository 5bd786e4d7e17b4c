"""Indexes over shapes and cubes answer as scans do, as built and amid changes."""

import os
import random

import pytest

from tests.lib.index_check import check_class
from tests.unit.nodedb.session.session_world import Sessions

OFFSETS = (0, 0, 0, 5e-7, -1e-6, 2e-6, 0.5)
NUMBERS = {"point": 2, "box": 4, "polygon": 6, "circle": 3, "cube": 2}
POSITIONS = ("<<", "&>", "|>>", "&<|", "&&", "@>", "<@", "~=")
OPERATORS = {
    "point": [
        *((name, "point") for name in ("<<", ">>", "<^", "|>>", "~=")),
        *(("<@", container) for container in ("box", "polygon", "circle")),
    ],
    **{
        shape: [*((name, shape) for name in POSITIONS), ("@>", "point")]
        for shape in ("box", "polygon", "circle")
    },
    "cube": [(name, "cube") for name in ("&&", "@>", "<@", "=")],
}


def literal_of(type_name: str):
    def make(chance: random.Random) -> str:
        numbers = [
            chance.randint(-3, 3) + chance.choice(OFFSETS) for _ in range(NUMBERS[type_name])
        ]
        if chance.random() < 0.05:
            numbers[0] = chance.choice(("nan", "inf", "-inf"))
        if type_name == "circle":
            numbers[2] = abs(numbers[2])
        text = ",".join(map(str, numbers))
        if type_name == "cube":
            text = chance.choice((f"({text})", f"({text},1)", f"({text}),(1,-1)"))
        return f"'{text}'::{type_name}"

    return make


@pytest.mark.sample(1)
@pytest.mark.parametrize("type_name", OPERATORS)
def test_gist_answers_as_a_scan(type_name: str) -> None:
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}")
    user = Sessions().user()
    if type_name == "cube":
        user.run("CREATE EXTENSION cube")
    check_class(
        user,
        random.Random(seed),
        column=type_name,
        index="gist (v)",
        value=literal_of(type_name),
        operators=[(name, literal_of(right)) for name, right in OPERATORS[type_name]],
        distances=[("<->", literal_of("cube" if type_name == "cube" else "point"))],
        tries=1,
    )
