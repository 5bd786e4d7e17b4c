"""A tick costs no more in a deep recursion than in a shallow one."""

from unittest.mock import Mock

from nodedb.runtime import preemption
from nodedb.session.fast_path.base import charge_tick


class DeepStack:
    f_code = (lambda: None).__code__
    steps = 0

    @property
    def f_back(self):
        self.steps += 1
        return self if self.steps < 100_000 else None


def test_samplers_look_at_a_bounded_part_of_the_stack(monkeypatch):
    monkeypatch.setattr(preemption, "_SAMPLERS", samplers := [])
    preemption.sample_for(scheduler := Mock(), ())
    preemption.add_sampler(charge_tick)
    for sample in samplers:
        sample(stack := DeepStack())
        assert stack.steps == preemption.SAMPLED_FRAMES_MAX
    scheduler.on_tick.assert_called_once_with(preemption.TICK_SECONDS)
