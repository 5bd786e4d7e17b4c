"""Makes a TPC-C database, and runs the mix on it from clients at all nodes, without think time."""

import itertools
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from bench.tpcc import conditions, placement, routines, schema
from bench.tpcc.client import Client
from bench.tpcc.schema import Scale
from bench.tpcc.transactions import DECK, KINDS, Inputs, Transaction

Work = list[tuple[Client, Transaction]]


class Run(NamedTuple):
    """What to measure. In each form ``decks`` rounds of the mix follow the warm-up."""

    scale: Scale = Scale()
    is_sharded: bool = True
    forms: Sequence[str] = ("functions",)
    terminals: int = 18
    decks: int = 18
    warm_up: int = 6
    """How often each terminal runs each kind first. A plan is compiled at its fourth execution."""
    seed: int = 1
    shared: str = "replicated"

    @property
    def count(self) -> int:
        return self.decks * len(DECK)


class Terminals:
    """Each is a client with one warehouse. ``nodes`` connect, and are in the order of their ids."""

    def __init__(self, run: Run, nodes: Sequence[Callable[[], Client]]) -> None:
        self._run = run
        self._inputs = Inputs(run.scale, run.seed)
        self.owner = nodes[0]()
        self.owner.ask_all(schema.tables(is_sharded=run.is_sharded, shared=run.shared))
        if run.is_sharded:
            placement.deal_out(self.owner, "warehouse", run.scale.warehouses)
        self.owner.ask_all([*routines.definitions(), *schema.rows(run.scale)])
        self._terminals = []
        for number in range(run.terminals):
            place = number % run.scale.warehouses
            # No more of them are at their warehouse's leader than chance would put there.
            connect = nodes[(place + 1 + number // len(nodes)) % len(nodes)]
            self._terminals.append((connect(), place + 1))

    def warm_up(self, form: str) -> None:
        for kind in KINDS * self._run.warm_up:
            for client, warehouse in self._terminals:
                client.run(self._inputs.choose(kind, warehouse).operation(form))

    def deal(self) -> Work:
        """Return the rounds of the mix. The terminals take turns in each kind."""
        turns = {kind: itertools.cycle(self._terminals) for kind in KINDS}
        dealt = [(kind, *next(turns[kind])) for kind in self._inputs.kinds(self._run.decks)]
        return [(client, self._inputs.choose(kind, w)) for kind, client, w in dealt]

    def run_together(self, form: str) -> None:
        """Have all terminals work at once."""
        work = self.deal()

        def serve(client: Client) -> None:
            for transaction in (each for owner, each in work if owner is client):
                client.run(transaction.operation(form))

        with ThreadPoolExecutor(len(self._terminals)) as threads:
            list(threads.map(serve, (client for client, _ in self._terminals)))

    def rate(self, form: str, warm_up_seconds: float, seconds: float) -> float:
        """Have all terminals work without a pause. Returns their transactions a second."""
        start = time.monotonic() + warm_up_seconds
        end = start + seconds

        def serve(terminal: tuple[Client, int]) -> int:
            (client, warehouse), count = terminal, 0
            while True:
                for kind in self._inputs.kinds(1):
                    client.run(self._inputs.choose(kind, warehouse).operation(form))
                    if (now := time.monotonic()) > end:
                        return count
                    count += now > start

        with ThreadPoolExecutor(len(self._terminals)) as threads:
            return sum(threads.map(serve, self._terminals)) / seconds

    def finish(self) -> None:
        """Disconnect, and raise unless the database is consistent."""
        broken = conditions.broken(self.owner.ask, self._run.scale)
        for client in (self.owner, *(client for client, _ in self._terminals)):
            client.close()
        if broken:
            raise RuntimeError(f"with seed {self._run.seed} it is not so that {'; '.join(broken)}")
