"""A few seeds of transactions over several groups; ``make sim WORLD=transactions`` for the many."""

from __future__ import annotations

from collections import Counter

import pytest

from cluster.ids import METADATA_GROUP
from tests.simulation.transactions import HastyWorld, TransactionMember, TransactionWorld

pytestmark = pytest.mark.quick


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(1, 9), 14, 46])
def test_no_checker_fires(seed: int) -> None:
    world = TransactionWorld(seed)
    world.run()
    assert len(world.clients.done) > 50
    assert len(world.faults.struck) >= 5
    assert world.paths["DecidingCommit"]


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [*range(1, 6), 7, 14, 46])
def test_no_checker_fires_while_leaders_change(seed: int) -> None:
    world = HastyWorld(seed)
    world.run()
    assert world.paths["DecidingCommit"]


def test_without_faults_nearly_all_transactions_commit() -> None:
    world = TransactionWorld(1)
    world.faults.plan = lambda _: None  # type: ignore[method-assign]
    world.run()
    shares = world.clients.shares()
    assert shares.unknown < 5, "some clients do not wait for an answer"
    assert shares.committed > 200
    assert shares.committed_share > 0.8, str(shares)


def test_one_seed_is_one_run() -> None:
    first, second = HastyWorld(3), HastyWorld(3)
    first.run()
    second.run()
    assert first.time.event_count == second.time.event_count
    assert first.outcomes == second.outcomes


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_no_checker_fires_in_many_runs() -> None:
    """``test_no_checker_fires`` is one such run."""
    answers: Counter[str] = Counter()
    installed = 0
    for seed in range(10_001, 10_171):
        world = TransactionWorld(seed)
        world.run()
        answers += world.answers
        installed += world.snapshots.installed_count
    assert min(answers["ok"], answers["aborted"], answers["unknown"]) > 50, answers
    assert installed > 20


class Hearsay(TransactionMember):
    """Hears every four seconds of timestamps up to the window's end, which no oracle has given."""

    def _look_after(self, count: int) -> None:
        if count % 16 == 0:
            self.newest.observe(self.machines[METADATA_GROUP].window)
        super()._look_after(count)


class HearsayWorld(HastyWorld):
    member_type = Hearsay


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [1, 6])
def test_timestamps_of_the_future_do_no_harm(seed: int) -> None:
    HearsayWorld(seed).run()
