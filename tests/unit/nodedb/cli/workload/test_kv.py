"""What a read of one row may answer, with a client whose server says what the test wants."""

import asyncio
import random
from typing import Any

import pytest

from nodedb.cli.workload.kv import KeyValue
from nodedb.cli.workload.workload import Options


class Server:
    """A connection and a client at once: answers what was planned."""

    number = 0
    host = None
    chance = random.Random(1)

    def __init__(self) -> None:
        self.rows: list[tuple[Any, ...]] = []
        self.tag = "INSERT 0 1"

    async def fetchval(self, *_: object) -> int:
        return 1

    async def fetch(self, *_: object) -> list[tuple[Any, ...]]:
        return self.rows

    async def execute(self, *_: object) -> str:
        return self.tag


FIRST = (1 << 32) + 1
"""What the first run writes first."""


def text(value: int) -> str:
    return f"0:{value}:".ljust(20, ".")


def told(*events: tuple[str, object]) -> list[str]:
    """Write and read key 0 as told, and return the violations. An event is an answer."""
    violations: list[str] = []
    server = Server()
    scale = {"keys": 1, "value-bytes": 20}
    kv = KeyValue(scale, Options(clients=1), violations.append)

    async def run() -> None:
        await kv.begin(server)
        for kind, answer in events:
            if kind == "read":
                server.rows = [] if answer is None else [answer]  # type: ignore[list-item]
                await kv._read(server, 0)  # type: ignore[arg-type]
            else:
                server.tag = str(answer)
                await kv._write(server, 0)  # type: ignore[arg-type]

    asyncio.run(run())
    return violations


def test_the_newest_value_is_right() -> None:
    written = ("write", "INSERT 0 1")
    assert told(("read", None), written, ("read", (FIRST, text(FIRST)))) == []


@pytest.mark.parametrize(
    ("answer", "sentence"),
    [
        (None, f"key 0 was {FIRST} and then read as 0 at ?"),
        (
            (FIRST + 1, text(FIRST + 1)),
            f"key 0 was read as {FIRST + 1} at ?, which nobody has written",
        ),
        ((FIRST, text(7)), f"key 0 with value {FIRST} has the text '{text(7)}' at ?"),
    ],
)
def test_wrong_answers(answer: object, sentence: str) -> None:
    assert told(("write", "INSERT 0 1"), ("read", answer)) == [sentence]


def test_a_newest_value_that_is_not_newest() -> None:
    assert told(("write", "INSERT 0 0")) == [
        f"writing {FIRST} to key 0, its newest value, was told INSERT 0 0"
    ]
