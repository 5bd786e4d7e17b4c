"""A silent node delays one question about the cluster's health, and not the next."""

from types import SimpleNamespace
from typing import Any

from cluster.transport.api import PeerUnavailable, RemoteError
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.server.member.monitoring.activity import (
    DEADLINE_SECONDS,
    GRACE_SECONDS,
    SILENCE_SECONDS,
    Activity,
)
from tests.lib.fake_cluster import FakeView
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task

STEP = 0.01


class Asker:
    """Node 1 of three. Node 2 answers at once, node 3 after ``delay``."""

    def __init__(self) -> None:
        self.timers, self.view = SimulatedTimers(), FakeView()
        self.delay, self.is_older = 0.0, False
        node: Any = SimpleNamespace(
            node_id=1, cluster=self.view, timers=self.timers, clock=self.timers
        )
        transport: Any = SimpleNamespace(on_call=lambda *_: None, call=self._call)
        self.activity = Activity(node, transport, str, {})

    async def _call(self, address: str, _method: int, _payload: bytes, seconds: float) -> bytes:
        if address == "3":
            timer: Waiter[None] = Waiter()
            self.timers.later(min(self.delay, seconds), lambda: timer.set_result(None))
            await timer
            if self.delay > seconds:
                raise PeerUnavailable("silent")
            if self.is_older:
                raise RemoteError("0A000", "no such report")
        return b"report"

    def ask(self, within: float) -> Any:
        """Return the answer of node 3, which has to be there after so much simulated time."""
        task = Task(self.activity.ask_quickly("health", Interrupts()))
        self.timers.advance(within + STEP)
        second, third = task.result()
        assert second.payload == b"report"
        return third


def test_silent_peer_is_waited_for_only_once_until_it_answers_again() -> None:
    asker = Asker()
    asker.delay = 60
    assert asker.ask(DEADLINE_SECONDS).reason == "silent"
    assert asker.ask(GRACE_SECONDS).reason == "silent"
    asker.timers.advance(DEADLINE_SECONDS)
    asker.delay = 0.5
    assert asker.ask(GRACE_SECONDS).payload is None
    asker.timers.advance(0.5)
    assert asker.ask(0.5).payload == b"report"


def test_peer_is_waited_for_again_after_its_silence_has_expired() -> None:
    asker = Asker()
    asker.delay = 60
    asker.ask(DEADLINE_SECONDS)
    asker.timers.advance(SILENCE_SECONDS)
    asker.delay = 0.5
    assert asker.ask(0.5).payload == b"report"


def test_dead_node_is_waited_for_only_briefly() -> None:
    asker = Asker()
    asker.delay = 60
    asker.view.node_list[2] = asker.view.node_list[2]._replace(liveness="dead")
    assert asker.ask(GRACE_SECONDS).reason == "it is taken for dead"


def test_node_that_refuses_a_subject_has_no_report_and_is_not_taken_for_silent() -> None:
    asker = Asker()
    asker.is_older = True
    answer = asker.ask(0)
    assert answer.payload is None
    assert "no such report" in answer.reason
    asker.delay, asker.is_older = 0.5, False
    assert asker.ask(0.5).payload == b"report"
