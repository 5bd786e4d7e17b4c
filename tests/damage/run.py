"""Damage one node's files in rounds, under load: ``python -m tests.damage.run --seed 1``.

The damaged node of three leads whenever it can, and is started again whenever it ends or hangs. A
round flips bits and zeroes pages, either while that node is stopped or while it runs. Clients at
all nodes check every value that they get. CHECK CLUSTER ends the round, and then every row must be
back and the replicas must be equal. A failure ends with exit status 1, and keeps the logs.
"""

from __future__ import annotations

import argparse
import contextlib
import re
import secrets
import shutil
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections import Counter
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import psycopg

from tests.damage.clients import ROWS, TABLES, Client, Ledger, create_tables
from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.lib.damaged_files import any_file, data_file, flip_bit, make_lead, takes_lead, zero_page
from tests.lib.node_process import NodeFailed, NodeProcess

RECOVERY_SECONDS = 90.0
HANG_SECONDS = 15.0
STRIKING_SECONDS = 1.5
"""The strikes at a running node are spread over this time, and clients then work for as long."""
STARTS_MAX = 4
REMEDIES = {
    "values mended": "has got its damaged values back",
    "keys restored": "the key is restored",
    "replicas replaced": r"replica of group \d+ is replaced",
    "data files rebuilt": "rebuilds its replicas",
}
"""What the damaged node logs for each."""


class Round(NamedTuple):
    flips: int
    zeroed: int
    is_stopped: bool
    hits_all_files: bool


def plan(chance: Random, flips: int, zeroed: int, count: int) -> list[Round]:
    """Make light rounds and heavy ones: damage that costs the whole file would mask the rest."""
    numbers = range(count)
    flipped = Counter(chance.choices(numbers, [1 + 7 * (n % 4 >= 2) for n in numbers], k=flips))
    blanked = Counter(chance.choices(numbers, [n % 4 >= 2 or count < 3 for n in numbers], k=zeroed))
    return [Round(flipped[n], blanked[n], n % 2 == 1, n % 3 != 0) for n in numbers]


class Keeper(threading.Thread):
    """Starts a node again when it ends or hangs, as a service manager would."""

    def __init__(self, node: NodeProcess) -> None:
        super().__init__(daemon=True)
        self.lock = threading.Lock()
        """Whoever stops or starts the node holds this."""
        self.is_stopped = threading.Event()
        self.endings: Counter[str] = Counter()
        self.failure: NodeFailed | None = None
        self._node = node

    def run(self) -> None:
        while not self.is_stopped.wait(0.2) and self.failure is None:
            with self.lock:
                if self._node.has_ended:
                    self.endings[f"status {self._node.wait()}"] += 1
                    self.start_node()
                elif self._hangs():
                    self.endings["hung"] += 1
                    self._node.kill()
                    self.start_node()

    def start_node(self) -> None:
        for number in range(1, STARTS_MAX + 1):
            try:
                self._node.start()
            except NodeFailed as failure:
                self.endings["failed start"] += 1
                self.failure = failure if number == STARTS_MAX else None
            else:
                return

    def _hangs(self) -> bool:
        try:
            urllib.request.urlopen(f"{self._node.http_url}/healthz", timeout=HANG_SECONDS).close()
        except OSError as error:
            return isinstance(error, TimeoutError)
        return False


class DamageRun:
    """One run on a cluster of three that is started."""

    def __init__(self, cluster: ClusterProcess, seed: int) -> None:
        self.ledger = Ledger()
        self._cluster = cluster
        self._chance = Random(seed)
        self._victim = self._chance.choice(cluster.nodes)
        self._healthy = [node for node in cluster.nodes if node is not self._victim]
        self._keeper = Keeper(self._victim)

    def run(self, flips: int, zeroed: int, round_count: int) -> None:
        """Raise AssertionError at the first wrong value, or if the cluster does not recover."""
        create_tables(self._victim.connect())
        make_lead(self._cluster, self._victim)
        clients = [
            Client(node, self.ledger, range(place, ROWS, 3), self._chance.getrandbits(32))
            for place, node in enumerate(self._cluster.nodes)
        ]
        threads: list[Client | Keeper] = [self._keeper, *clients]
        for thread in threads:
            thread.start()
        try:
            for number, each in enumerate(plan(self._chance, flips, zeroed, round_count), 1):
                began = time.monotonic()
                self._play(each)
                print(f"{number:3} {each} {time.monotonic() - began:.1f} s", flush=True)
        finally:
            for thread in threads:
                thread.is_stopped.set()
            for thread in threads:
                thread.join(RECOVERY_SECONDS)
        self._require_health()

    def summary(self) -> str:
        log = self._victim.log_path.read_text(errors="replace")
        remedies = {name: len(re.findall(words, log)) for name, words in REMEDIES.items()}
        return (
            f"clients: {dict(self.ledger.counts)}, wrong: {len(self.ledger.wrong)}\n"
            f"{self._victim.store.name}: {remedies}, endings: {dict(self._keeper.endings)}"
        )

    def _play(self, round_: Round) -> None:
        strikes = [flip_bit] * round_.flips + [zero_page] * round_.zeroed
        self._chance.shuffle(strikes)
        if round_.is_stopped:
            with self._keeper.lock:
                self._chance.choice((self._victim.kill, self._victim.stop))()
                for strike in strikes:
                    self._strike(strike, round_)
                self._keeper.start_node()
            self._until(lambda: takes_lead(self._cluster, self._victim), "lead of the damaged node")
        else:
            self._until(lambda: takes_lead(self._cluster, self._victim), "lead of the damaged node")
            for strike in strikes:
                self._strike(strike, round_)
                time.sleep(STRIKING_SECONDS / len(strikes))
        time.sleep(STRIKING_SECONDS)
        self._until(self._are_replicas_equal, "equal replicas")
        for node in self._cluster.nodes:
            missing = self._until(lambda node=node: [self._missing_rows(node)], "whole tables")
            assert missing == [0], f"{missing} rows are missing at {node.store.name}"
        self._require_health()

    def _strike(self, strike: Any, round_: Round) -> None:
        store, chance = self._victim.store, self._chance
        wait_for(
            lambda: strike(
                any_file(store, chance) if round_.hits_all_files else data_file(store), chance
            ),
            RECOVERY_SECONDS,
            "file to damage",
        )

    def _are_replicas_equal(self) -> bool:
        rows = query(self._healthy[0], "CHECK CLUSTER REPLICAS")
        if all(row[3] == "ok" and row[4].count(",") == 2 for row in rows):
            return True
        time.sleep(0.5)
        return False

    def _missing_rows(self, node: NodeProcess) -> int:
        with psycopg.connect(node.dsn(connect_timeout=5), autocommit=True) as connection:
            return sum(self.ledger.read(connection, table, "true", range(ROWS)) for table in TABLES)

    def _until(self, condition: Any, what: str) -> Any:
        def attempt() -> Any:
            self._require_health()
            with contextlib.suppress(psycopg.Error, OSError, KeyError):
                if found := condition():
                    return found
            time.sleep(0.2)
            return None

        return wait_for(attempt, RECOVERY_SECONDS, what)

    def _require_health(self) -> None:
        assert not self.ledger.wrong, f"wrong values: {self.ledger.wrong[:5]}"
        assert self._keeper.failure is None, f"the node does not start: {self._keeper.failure}"
        assert not any(node.has_ended for node in self._healthy), "a healthy node has ended"


def run_seed(directory: Path, seed: int, flips: int, zeroed: int, round_count: int) -> Ledger:
    """Run on a new cluster, and print what happened."""
    print(f"seed {seed}", flush=True)
    cluster = ClusterProcess(directory, 3, "--fault-injection")
    run = DamageRun(cluster, seed)
    try:
        wait_for(cluster.start().is_whole, RECOVERY_SECONDS, "voter on every node")
        run.run(flips, zeroed, round_count)
    finally:
        cluster.close()
        print(run.summary())
    return run.ledger


def main(arguments: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.damage.run", description=__doc__)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1_000_000))
    parser.add_argument("--flips", type=int, default=1000)
    parser.add_argument("--zeroed", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--keep", type=Path, help="a new folder in which the stores and logs stay")
    options = parser.parse_args(arguments)
    directory = options.keep or Path(tempfile.mkdtemp(prefix="nodedb-damage-"))
    directory.mkdir(exist_ok=options.keep is None)
    try:
        run_seed(directory, options.seed, options.flips, options.zeroed, options.rounds)
    except AssertionError as error:
        print(f"FAILED: {error}\nThe stores and logs are in {directory}.")
        return 1
    if options.keep is None:
        shutil.rmtree(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
