"""The faults of ``--partial``, which are less than a crash. They need nodes of one process.

* ``damage stopped``, ``damage running``: flipped bits and zeroed pages in a node's files.
* ``old store stopped``, ``old store running``: a store, its log or its data file is put back to a
  copy that was taken of the stopped or the running node.
* ``one-way link``, ``single link``: the link between two nodes loses one direction, or both.
* ``slow disk``, ``stalled disk``: every flush takes longer, or none returns for a while.

They keep within what ``docs/tasks/failures.md`` promises: only one store is at fault at a time, and the
other nodes run until it is whole again. Meanwhile one of its links may be cut too. Only a node with
damaged files may end by itself, and it is then started again, as by a service manager.
"""

from __future__ import annotations

import contextlib
import re
import time
from random import Random
from typing import TYPE_CHECKING, Any, Final, Literal, get_args

import psycopg
from psycopg.rows import dict_row

from tests.lib.cluster_process import http, wait_for
from tests.lib.damaged_files import any_file, data_file, flip_bit, zero_page
from tests.lib.node_process import NodeFailed
from tests.lib.old_stores import copy_store, damage_log, log_batches, put_back
from tests.lib.partial_failures import cut_link, heal, slow_disk, stall_disk

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import Iterator
    from pathlib import Path

    from tests.histories.nemesis import Strike
    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

PartialKind = Literal[
    "damage stopped",
    "damage running",
    "old store stopped",
    "old store running",
    "one-way link",
    "single link",
    "slow disk",
    "stalled disk",
]
PARTIAL_KINDS: Final[tuple[PartialKind, ...]] = get_args(PartialKind)
HEAL_SECONDS: Final = 120.0
NOTICE_SECONDS: Final = 3.0
"""Added to a cut or a slow disk, so that the cluster has the time to act on it."""
STARTS_MAX: Final = 4
DAMAGES: Final = ((3, 0), (10, 0), (40, 0), (0, 1), (10, 3))
"""Bits and pages of one strike. Most are light, since a rebuild of the file masks other repairs."""
LOG_SHARE: Final = 0.3
"""Of the strikes that also aim at a batch of the log."""
DELAYS_MS: Final = (200, 500)
REMEDIES: Final = {
    "values mended": "has got its damaged values back",
    "replicas replaced": r"replica of group \d+ is replaced",
    "data files rebuilt": "rebuilds its replicas",
    "stores rejoined": "has rejoined its groups",
}
"""What a node logs for each."""


class PartialFaults:
    """Carries the strikes out, and adds what it has done to ``counts``."""

    def __init__(self, cluster: ClusterProcess, counts: Counter[str]) -> None:
        self._cluster = cluster
        self._counts = counts
        self._ids = dict(zip(cluster.nodes, cluster.node_ids(), strict=True))
        self._copies: dict[NodeProcess, list[Path]] = {node: [] for node in cluster.nodes}
        """The last two of each node, the newer one last."""

    def strike(self, strike: Strike, victim: NodeProcess, second: NodeProcess) -> None:
        """Deal one fault and heal it. Raises AssertionError if the cluster does not recover."""
        chance = Random(strike.hold_seconds)
        match strike.kind:
            case "damage stopped" | "damage running":
                with self._perhaps_cut(strike, victim, second):
                    self._damage(strike, victim, second, chance)
            case "old store stopped" | "old store running":
                with self._perhaps_cut(strike, victim, second):
                    self._put_back(strike, victim, second, chance)
            case "one-way link" | "single link":
                source, target = chance.sample((victim, second), 2)
                cut_link(self._cluster, source, target, both_ways=strike.kind == "single link")
                time.sleep(strike.hold_seconds + NOTICE_SECONDS)
                heal(source)
            case "slow disk":
                slow_disk(victim, chance.choice(DELAYS_MS))
                time.sleep(strike.hold_seconds + NOTICE_SECONDS)
                heal(victim)
            case "stalled disk":
                stall_disk(victim, strike.hold_seconds + NOTICE_SECONDS)
                time.sleep(strike.hold_seconds + NOTICE_SECONDS)
        self._counts[strike.kind] += 1

    def finish(self) -> list[str]:
        """Count the remedies, and return what a check of the whole cluster finds."""
        logs = "".join(node.log_path.read_text(errors="replace") for node in self._cluster.nodes)
        for name, words in REMEDIES.items():
            self._counts[name] = len(re.findall(words, logs))
        deadline = time.monotonic() + HEAL_SECONDS
        while True:
            rows = _check(self._cluster.nodes[0], "")
            statuses = {row["status"] for row in rows}
            if "incomplete" not in statuses or "faulty" in statuses or time.monotonic() > deadline:
                return [f"CHECK CLUSTER: {row}" for row in rows if row["status"] != "ok"]

    @contextlib.contextmanager
    def _perhaps_cut(
        self, strike: Strike, victim: NodeProcess, second: NodeProcess
    ) -> Iterator[None]:
        if strike.cut == "one link":
            cut_link(self._cluster, second, victim)
            self._counts["links cut during a repair"] += 1
        yield
        heal(second)

    # Damage

    def _damage(
        self, strike: Strike, victim: NodeProcess, second: NodeProcess, chance: Random
    ) -> None:
        if strike.kind == "damage running":
            self._spoil(victim, chance, strike.hold_seconds / 2)
            time.sleep(strike.hold_seconds / 2)
            self._await_repair(victim, second)
            victim.kill()  # Only a start reads all of the log and the small files.
        else:
            chance.choice((victim.kill, victim.stop))()
            self._spoil(victim, chance, 0.0)
        self._start_damaged(victim)
        self._await_repair(victim, second)

    def _spoil(self, victim: NodeProcess, chance: Random, seconds: float) -> None:
        bits, pages = chance.choice(DAMAGES)
        blows = [("bits flipped", flip_bit)] * bits + [("pages zeroed", zero_page)] * pages
        hits_all_files = chance.random() < 0.5
        for name, blow in chance.sample(blows, len(blows)):
            with contextlib.suppress(FileNotFoundError):  # The node is setting files aside.
                path = any_file(victim.store, chance) if hits_all_files else data_file(victim.store)
                self._counts[name] += blow(path, chance)
            time.sleep(seconds / len(blows))
        if chance.random() < LOG_SHARE:
            with contextlib.suppress(FileNotFoundError, IndexError):
                position = chance.choice((-1, chance.choice(range(len(log_batches(victim))))))
                damage_log(victim, position, zeroes=chance.random() < 0.5)
                self._counts["log batches damaged"] += 1

    def _start_damaged(self, victim: NodeProcess) -> None:
        """Start a node, and again if it ends on the way. One that hangs is a finding."""
        for number in range(1, STARTS_MAX + 1):
            began = time.monotonic()
            try:
                victim.start(HEAL_SECONDS)
            except NodeFailed:
                if number == STARTS_MAX or time.monotonic() - began >= HEAL_SECONDS:
                    raise
                self._counts["restarts after a crash"] += 1
            else:
                return

    def _await_repair(self, victim: NodeProcess, second: NodeProcess) -> None:
        def is_repaired() -> bool:
            if victim.has_ended:
                victim.wait()
                self._counts["restarts after a crash"] += 1
                self._start_damaged(victim)
            return self._is_whole(victim, second, may_differ=True)

        wait_for(is_repaired, HEAL_SECONDS, f"repair of {victim.store.name}")

    # Old stores

    def _put_back(
        self, strike: Strike, victim: NodeProcess, second: NodeProcess, chance: Random
    ) -> None:
        is_stopped = strike.kind == "old store stopped"
        if is_stopped:
            chance.choice((victim.kill, victim.stop))()
        copies = self._copies[victim]
        name = "copy2" if copies and copies[-1].suffix == ".copy1" else "copy1"
        copies[:] = [*copies[-1:], copy_store(victim, name)]
        if is_stopped:
            victim.start()
        time.sleep(strike.hold_seconds)
        chance.choice((victim.kill, victim.stop))()
        part = chance.choice(("", "", "", "log", "data"))
        # An older log may be from a past that the store has left, and can then go unnoticed.
        put_back(victim, copies[-1] if part == "log" else chance.choice(copies), part)
        victim.start(HEAL_SECONDS)
        wait_for(
            lambda: self._is_whole(victim, second, may_differ=False),
            HEAL_SECONDS,
            f"return of {victim.store.name}",
        )

    def _is_whole(self, victim: NodeProcess, second: NodeProcess, *, may_differ: bool) -> bool:
        """Tell whether a node is ready and all replicas are equal. No other node's may differ."""
        with contextlib.suppress(psycopg.OperationalError, OSError):
            if http(victim, "/health/ready")[0] == 200:
                rows = _check(second, "REPLICAS")
                for row in rows:
                    is_excused = may_differ and row["node_id"] == self._ids[victim]
                    is_fault = row["status"] not in ("ok", "incomplete", "unready", "unchecked")
                    assert is_excused or not is_fault or row["status"] == "faulty", rows
                if all(row["status"] == "ok" for row in rows):
                    return http(victim, "/health/ready")[0] == 200
        time.sleep(0.3)
        return False


def _check(node: NodeProcess, words: str) -> list[dict[str, Any]]:
    with psycopg.connect(node.dsn(), autocommit=True, row_factory=dict_row) as connection:
        connection.execute(f"SET statement_timeout = '{HEAL_SECONDS:.0f}s'")
        return connection.execute(f"CHECK CLUSTER {words}").fetchall()
