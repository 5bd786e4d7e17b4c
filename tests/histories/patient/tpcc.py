"""TPC-C's mix, statement by statement, from terminals that think and never retry."""

import itertools
import random
import re
from collections import Counter
from collections.abc import Callable, Sequence
from threading import Event

from bench.application.work import Operation
from bench.tpcc import conditions, routines, schema
from bench.tpcc.client import Client
from bench.tpcc.transactions import Inputs

SCALE = schema.Scale()
THINK_SECONDS_MAX = 0.05
_ADDED_ROWS = {"new_order": "orders", "payment": "history"}


class PatientTerminals:
    """``nodes`` connect. Each of the ``terminals`` is a function for a thread of its own."""

    def __init__(
        self, nodes: Sequence[Callable[[], Client]], seed: int, *, by_tenant: bool
    ) -> None:
        self.outcomes: list[tuple[str, str]] = []
        """The kind of each transaction, and COMMIT, ROLLBACK or its error."""
        self._nodes, self._seed = itertools.cycle(nodes), seed
        self._owner = nodes[0]()
        self._owner.ask_all(schema.tables(is_sharded=by_tenant))
        self._owner.ask_all([*routines.definitions(), *schema.rows(SCALE)])
        self._before = self._row_counts()

    def work(self, number: int, is_over: Event) -> None:
        """Be one terminal."""
        client, inputs = next(self._nodes)(), Inputs(SCALE, self._seed + number)
        chance = random.Random(f"{self._seed} {number}")

        def with_thinking(kind: str, operation: Operation) -> Operation:
            statement = next(operation)
            while True:
                is_over.wait(chance.uniform(0, THINK_SECONDS_MAX))
                rows = yield statement
                if statement[0] in ("COMMIT", "ROLLBACK"):
                    self.outcomes.append((kind, statement[0]))
                    return
                statement = operation.send(rows)

        while not is_over.is_set():
            for kind in itertools.takewhile(lambda _: not is_over.is_set(), inputs.kinds(1)):
                transaction = inputs.choose(kind, number % SCALE.warehouses + 1)
                try:
                    client.run(with_thinking(kind, transaction.operation("statements")))
                except RuntimeError as error:
                    self.outcomes.append((kind, re.sub(r"\s+", " ", str(error))))
                    client.ask("ROLLBACK")
        client.close()

    def errors(self) -> list[str]:
        return [
            f"{kind}: {end}" for kind, end in self.outcomes if end not in ("COMMIT", "ROLLBACK")
        ]

    def finish(self) -> list[str]:
        """Disconnect, and return where the database differs from what the terminals were told."""
        findings = [
            f"it is not so that {each}" for each in conditions.broken(self._owner.ask, SCALE)
        ]
        told, added = Counter(self.outcomes), self._row_counts() - self._before
        for kind, table in _ADDED_ROWS.items():
            if added[table] != told[kind, "COMMIT"]:
                findings.append(f"{told[kind, 'COMMIT']} of {kind} have added {added[table]} rows")
        self._owner.close()
        return findings

    def _row_counts(self) -> Counter[str]:
        count = "SELECT count(*) FROM {}".format
        return Counter({t: int(self._owner.ask(count(t))[0][0]) for t in _ADDED_ROWS.values()})
