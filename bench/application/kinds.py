"""Measures each kind of work by itself, one statement at a time, and compares the answers."""

import contextlib
import itertools
from collections.abc import Iterator, Sequence

from bench.application.client import Client, rows_of
from bench.application.shop import SUMMARIES
from bench.application.work import GENERATED, Choices, Kind
from bench.servers import Server, cpu_by_process, cpu_since

ROUND = 100
"""The servers take turns after so many operations, so that a busy machine slows them alike.

The first round is not measured. In it PostgreSQL chooses its plans, and a node compiles its own.
"""


class Disagreement(Exception):
    """Two servers have answered the same statement differently."""


class Side:
    """One server or cluster, with a client at each of its nodes. The clients take turns."""

    def __init__(self, name: str, servers: Sequence[Server], database: str) -> None:
        self.name = name
        self.clients = [Client(server, database) for server in servers]
        self._servers = servers
        self._turns = itertools.cycle(self.clients)

    def close(self) -> None:
        for client in self.clients:
            client.close()

    def run(self, kind: Kind, choices: Sequence[Choices]) -> tuple[float, list[object]]:
        """Run an operation for each of ``choices``. Returns the CPU seconds and the answers."""
        for each in choices if kind.before else ():
            next(self._turns).run(kind.before(each))
        before = cpu_by_process(self._servers)
        answers = [next(self._turns).run(kind.operation(each)) for each in choices]
        seconds = sum(cpu_since(before, self._servers))
        return seconds, [
            (text, tag, None if str(text).endswith(GENERATED) else rows)
            for text, tag, rows in itertools.chain(*answers)
        ]

    def summaries(self) -> list[object]:
        """Return what the tables hold."""
        found: list[object] = []
        for text, client in zip(SUMMARIES, self._turns, strict=False):
            client.send(text)
            found.append((text, rows_of(client.wait())))
        return found


@contextlib.contextmanager
def sides_of(servers: dict[str, Sequence[Server]], database: str) -> Iterator[list[Side]]:
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(contextlib.closing(Side(name, each, database)))
            for name, each in servers.items()
        ]


def compare(sides: Sequence[Side], answers: Sequence[list[object]]) -> None:
    """Raise Disagreement unless each side's answers are those of the first side."""
    for side, found in zip(sides, answers, strict=True):
        for expected, answer in zip(answers[0], found, strict=True):
            if answer != expected:
                raise Disagreement(f"{sides[0].name}: {expected}\n{side.name}: {answer}")


def costs_us(
    kind: Kind, sides: Sequence[Side], seeds: Iterator[int], *, customers: int, count: int
) -> list[float]:
    """Return each side's microseconds of CPU for an operation, as the mean of ``count``."""

    def run_round(length: int) -> list[float]:
        chosen = list(itertools.islice(seeds, length))
        runs = [side.run(kind, [Choices(seed, customers) for seed in chosen]) for side in sides]
        compare(sides, [answers for _, answers in runs])
        return [seconds for seconds, _ in runs]

    run_round(min(count, ROUND))
    rounds = [run_round(min(count - done, ROUND)) for done in range(0, count, ROUND)]
    return [sum(seconds) * 1e6 / count for seconds in zip(*rounds, strict=True)]
