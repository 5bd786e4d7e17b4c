"""Short runs over homes: some seeds (``make sim WORLD=brief-homes`` runs many), and canaries."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

from cluster.ids import VSHARD_COUNT
from nodedb.kv.vshards.vshard_fences import CopyNotes
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.rows.home_reads import HomeRows
from nodedb.txn.rows.routed_store import RoutedStore
from nodedb.txn.sequences.home_sequences import HomeSequences
from nodedb.txn.snapshots.local_snapshots import LocalSnapshots
from tests.lib.raft_checks import Violation
from tests.simulation.brief_homes import BriefHomesWorld

PATHS = {"local snapshot of the past", "local snapshot of a check", "early lock", "CopyAdvanced"}
SEEDS_MAX = 200


def test_no_checker_fires_and_each_path_is_taken() -> None:
    paths: Counter[str] = Counter()
    for seed in range(1, SEEDS_MAX):
        world = BriefHomesWorld(seed)
        world.run()
        paths += world.paths
        moved = {moved.vshard >= VSHARD_COUNT for moved in world.cluster.moved}
        paths.update("home moved" if is_home else "hashed vshard moved" for is_home in moved)
        paths["value drawn"] += len(world.drawn)
        if {*PATHS, "home moved", "hashed vshard moved", "value drawn"} <= (+paths).keys():
            return
    pytest.fail(f"some paths were never taken: {paths}")


def _any_replica(local: LocalGroups, home: int) -> Any:
    return local.leaders[local._routing.group_at(home)]


def _any_tenure(sequences: HomeSequences, kept: Any) -> bool:
    return kept.tenure is not None


async def _no_new_snapshot(*_: Any) -> None:
    pass


CANARIES = {
    "a snapshot ignores timestamps on their way": (LocalSnapshots, "_in_doubt", lambda *_: []),
    "a follower takes a snapshot": (LocalGroups, "home_leader", _any_replica),
    "a scan ignores pending writes": (HomeRows, "_writer_in", lambda *_: None),
    "a check keeps the statement's snapshot": (RoutedStore, "catch_up", _no_new_snapshot),
    "a reservation outlives its tenure": (HomeSequences, "_is_current", _any_tenure),
    "a copy misses writes": (CopyNotes, "add", lambda *_: None),
}
SEEDS = {
    "a check keeps the statement's snapshot": 11,
    "a reservation outlives its tenure": 30,
    "a copy misses writes": 5,
}
"""The seed that caught it last, unless that is the first."""


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", CANARIES)
def test_a_canary_is_caught(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(*CANARIES[name])
    with pytest.raises(Violation) as caught:
        for seed in range(SEEDS.get(name, 1), SEEDS_MAX):
            BriefHomesWorld(seed).run()
    print(caught.value)
