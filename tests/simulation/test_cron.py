"""No run of a schedule is missed or doubled, whenever leaders are lost."""

import pytest

from cluster.metadata.command import EndEpoch
from tests.simulation.cron import HISTORY, CronWorld


@pytest.mark.parametrize(
    ("seed", "minutes"),
    [
        (1, 20),
        pytest.param(1, 60, marks=pytest.mark.slow),
        pytest.param(2, 600, marks=[pytest.mark.slow, pytest.mark.timeout(900)]),
    ],
    ids=["twenty minutes", "one hour", "ten hours"],
)
def test_each_minute_takes_effect_once(seed: int, minutes: int) -> None:
    world = CronWorld(seed).run_for(minutes)
    for phase in ("rest", "claim", "run", "commit"):
        assert world.losses[phase] >= minutes // 20, world.losses
    history = world.query("SELECT status FROM nodedb_internal.schedule_history")
    assert history == [("succeeded",)] * HISTORY


@pytest.mark.parametrize("minutes", [2, pytest.param(5, marks=pytest.mark.slow)])
def test_a_seed_repeats_itself(minutes: int) -> None:
    first, second = (CronWorld(3).run_for(minutes) for _ in range(2))
    assert (first.time.event_count, first.losses) == (second.time.event_count, second.losses)


def test_a_process_that_was_fenced_while_idle_runs_the_schedules_once_it_leads() -> None:
    world = CronWorld(1)
    world.create_schedule()
    idle = next(each for each in world.nodes.values() if each is not world.server())
    world.order(EndEpoch(idle.liveness.epoch))
    world.wait_for(lambda: not idle.liveness.epoch)
    world.elect(idle.node_id)
    world.pass_time(60)
    assert idle.scheduler.is_leading
    assert len(world.query("SELECT * FROM effects")) == 2
