"""A leader that was replaced while it was frozen serves no read (PROTOCOL rule 37).

Seeds rarely reach this. A leader that is cut off gets no request with a new timestamp, and one that
thaws runs its overdue tick, and steps down, before it sees the requests that came later. A real
process may read its sockets first, so here the request is the first thing that the leader sees.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from nodedb.kv.requests import request as r
from nodedb.txn.participants import Level
from tests.lib.small_cluster import Task
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, wait_for
from tests.simulation.transaction_canaries import WithoutLeaseWorld
from tests.simulation.transactions import TransactionMember, TransactionWorld

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

GROUP = 1
READS: dict[str, Callable[[int], r.Request]] = {
    "get": lambda timestamp: r.Get(X, place_of(X), timestamp),
    "read": lambda timestamp: r.Read((X,), timestamp),
    "look": lambda _: r.Look((X,)),
    "scan": lambda timestamp: r.Scan(X, X + b"\xff", timestamp, 10),
}


def _result(world: TransactionWorld, work: Coroutine[Any, Any, Any]) -> Any:
    task = Task(work)
    wait_for(world, lambda: task.done)
    assert task.error is None
    return task.value


def _await_leaders(world: TransactionWorld, nodes: list[TransactionMember]) -> None:
    def is_led(group_id: int) -> bool:
        return any(node.leads(group_id) for node in nodes)

    wait_for(world, lambda: all(map(is_led, world.groups)))


async def _write(node: TransactionMember, payload: bytes) -> int:
    transaction = await node.coordinator.begin(Level.READ_COMMITTED)
    await transaction.lock([(GROUP, X)])
    transaction.put((GROUP, X), payload, place_of(X))
    return await transaction.commit()


def _answer_after_thaw(world: TransactionWorld, read: str) -> r.Answer:
    """Overwrite a row while its leader is frozen, then ask that leader for the row."""
    nodes = list(world.nodes.values())
    for node in nodes:
        node.start()
    _await_leaders(world, nodes)
    _result(world, _write(nodes[0], b"stale"))
    deposed = world.newest_leader(GROUP)
    deposed.freeze(3600)
    _await_leaders(world, [node for node in nodes if node is not deposed])
    timestamp = _result(world, _write(world.newest_leader(GROUP), b"fresh"))
    assert deposed.leads(GROUP), "it knows nothing of its successor"
    deposed.frozen_until = 0.0
    deposed.soon(deposed._thaw)
    return _result(world, deposed.leaseholders[GROUP].answer(READS[read](timestamp)))


@pytest.mark.parametrize("read", READS)
def test_a_deposed_leader_refuses_and_its_canary_reads_a_stale_row(read: str) -> None:
    answer = _answer_after_thaw(TransactionWorld(1), read)
    assert isinstance(answer, r.Refused)
    assert answer.reason == r.NOT_SERVED
    assert b"stale" in r.encode(_answer_after_thaw(WithoutLeaseWorld(1), read))
