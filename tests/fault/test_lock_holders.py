"""On nodes of several processes, no holder is answered once another session has its lock."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import pytest

from tests.fault.pacing import poll
from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, http, query
from tests.lib.far_node import cut_off
from tests.lib.forwarding import in_thread
from tests.lib.machine_process import one_in_each, pids, rpc_addresses, stopped, wait_until_idle

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess


def groups_at(node: NodeProcess, number: int) -> dict[int, str]:
    """Return a process's role in each of its groups."""
    groups = http(node, f"/cluster/status?process={number}")[1].get("groups", [])
    return {each["group_id"]: each["role"] for each in groups}


def metadata_roles(node: NodeProcess) -> set[str | None]:
    return {groups_at(node, number).get(0) for number in range(2)}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[NodeProcess]]:
    cluster = ClusterProcess(tmp_path_factory.mktemp("holders"), 0)
    cluster.rpc = rpc_addresses(3, 2)
    cluster.nodes = made = [
        cluster.make_node(n, "--processes", "2", "--node-id", str(n + 1), "--fault-injection")
        for n in range(3)
    ]

    def is_spread() -> bool:
        return all(
            metadata_roles(node) & {"leader", "follower"} and len(groups_at(node, 1)) > 2
            for node in made
        )

    try:
        cluster.start()
        poll(is_spread, 2 * READY_SECONDS, "votes at all nodes")
        yield made
        assert "Traceback" not in cluster.logs()
    finally:
        cluster.close()


@pytest.mark.sample(4)
@pytest.mark.parametrize("fault", ["cut", "freeze"])
@pytest.mark.parametrize(
    ("role", "numbers"),
    [("follower", [1]), ("follower", [0]), ("leader", [0, 1])],
    ids=["second process", "first process", "leading node"],
)
def test_only_the_holders_in_lost_processes_are_ended(
    nodes: list[NodeProcess], fault: str, role: str, numbers: list[int]
) -> None:
    for each in nodes:
        wait_until_idle(each)
    node = poll(lambda: [n for n in nodes if role in metadata_roles(n)], READY_SECONDS, role)[0]
    other = next(each for each in nodes if each is not node)
    holders, blocks, plain = (one_in_each(node, 2) for _ in range(3))
    for number in range(2):
        holders[number].execute(f"SELECT pg_advisory_lock(1, {number})")
        blocks[number].execute(f"BEGIN; SELECT pg_advisory_xact_lock(2, {number})")
    rival, children = other.connect(), pids(node)
    taking = (
        "SELECT pg_advisory_xact_lock(1, n), pg_advisory_xact_lock(2, n)"
        f" FROM unnest(ARRAY{numbers}) n"
    )
    with contextlib.ExitStack() as faults:
        for n in numbers:
            faults.enter_context(
                cut_off(node, process=n) if fault == "cut" else stopped(children[n])
            )
        assert in_thread(rival, taking).result(READY_SECONDS) == [("", "")] * len(numbers)
        pings = [in_thread(each[n], "SELECT 1") for each in (holders, blocks) for n in numbers]
        if fault == "freeze":
            faults.close()
        assert [each.result(READY_SECONDS) for each in pings] == ["57P01"] * len(pings)
    for number in range(2):
        assert plain[number].execute("SELECT 1").fetchone() == (1,)
        if number not in numbers:
            assert holders[number].execute("SELECT 1").fetchone() == (1,)
            assert query(other, f"SELECT pg_try_advisory_xact_lock(1, {number})") == [(False,)]
