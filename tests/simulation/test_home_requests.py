"""A forwarded request takes effect once (PROTOCOL rules 93, 97): schedules and canaries.

The vshard of the key ``X`` stands for the home. ``remote`` is the gateway, and ``source``, which
leads the home at first, is the upstream.
"""

from __future__ import annotations

import pytest

from nodedb.kv.keys import HEADER_BYTES
from nodedb.txn import home_requests
from nodedb.txn.home_requests import HomeRequests, SlotSweep
from tests.simulation.canaries.table import (
    each_of,
    refuting,
)
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, append, wait_for
from tests.simulation.test_copying_moves import MoveScene

ANSWER = b"UPDATE 1"


class RequestScene(MoveScene):
    def __init__(self, seed=1):
        super().__init__(seed)
        self.gateway = HomeRequests(self.remote.manager, self.remote.liveness)
        self.upstream = HomeRequests(self.source.manager, self.source.liveness)
        self.request = self.gateway.begin(place_of(X), self.remote.manager.epoch)

    def execute(self, *, goes_on=False):
        """Run the request at the upstream, and tell whether it has committed."""
        transaction = self.begin(self.source)

        async def run():
            await append(transaction, X, b"r")
            await self.upstream.claim(transaction._transaction, self.request)
            record = self.upstream.record_partial if goes_on else self.upstream.record
            record(transaction._transaction, self.request, ANSWER)
            await transaction.commit()

        outcome = self.end_of(run()).outcome
        self.source.manager.rollback(transaction._transaction)
        assert outcome in ("ok", "40001")
        return outcome == "ok"

    def settle(self):
        return self.end_of(self.gateway.settle(self.request, 0, 1))

    def has_slot(self):
        rows = self.source.router.local.leaders[2].group.rows
        return len(rows.get(self.request.key) or b"") > HEADER_BYTES

    def sweep(self, *, has_open_ticket=False):
        sweep = SlotSweep(self.source.manager, self.source.liveness, lambda _: has_open_ticket)
        for _ in range(2):
            self.write(self.source, X)
            self.do(sweep.run_round())

    def end_gateways_epoch(self):
        self.remote.liveness.give_up()
        wait_for(self, lambda: self.source.liveness.has_ended(self.request.epoch))
        wait_for(self, lambda: self.remote.liveness.may_serve)


@pytest.fixture(autouse=True)
def briefly_kept(monkeypatch):
    monkeypatch.setattr(home_requests, "KEPT_MS", 0)


def a_record_moves_with_its_home(world):
    assert world.execute()
    world.move(3, X)
    return world.settle().value == ANSWER


def a_late_upstream_commits_nothing(world):
    assert world.settle().value == b""
    return not world.execute()


def a_request_that_comes_twice_commits_once(world):
    return [world.execute(), world.execute()] == [True, False]


def the_rest_of_a_procedure_is_voided(world):
    assert [world.execute(goes_on=True), world.execute(goes_on=True)] == [True, True]
    assert [world.settle().value, world.settle().value] == [ANSWER, ANSWER]
    return not world.execute()


def the_slots_of_a_live_gateway_are_kept(world):
    assert world.execute()
    world.sweep()
    return world.settle().value == ANSWER


def a_swept_slot_is_not_taken_for_an_unused_one(world):
    assert world.execute()
    world.end_gateways_epoch()
    world.sweep(has_open_ticket=True)
    assert world.has_slot()
    world.sweep()
    assert not world.has_slot()
    return world.settle().outcome == "40003" and not world.execute()


def _without_record(_requests, _transaction, _request, _answer):
    pass


async def _without_voiding(_requests, _transaction, _request, _kept):
    pass


def _whatever_is_stored(_requests, _request, _stored):
    return True


def _open_if_absent(_requests, _request, stored):
    return stored is None


def _of_any_epoch(_sweep, _group, items, _ended_before):
    return [(key, place_of(X), value[HEADER_BYTES:]) for key, value in items]


CANARIES = refuting(
    (a_late_upstream_commits_nothing, HomeRequests, "_void", _without_voiding),
    (the_rest_of_a_procedure_is_voided, HomeRequests, "_void", _without_voiding),
    (a_record_moves_with_its_home, HomeRequests, "record", _without_record),
    (a_request_that_comes_twice_commits_once, HomeRequests, "_is_open", _whatever_is_stored),
    (the_slots_of_a_live_gateway_are_kept, SlotSweep, "_due", _of_any_epoch),
    (a_swept_slot_is_not_taken_for_an_unused_one, HomeRequests, "_is_open", _open_if_absent),
)


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(RequestScene)
