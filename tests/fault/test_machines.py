"""Stores that get more or fewer processes, and multi-process nodes that are lost whole."""

from __future__ import annotations

import contextlib
import itertools
import os
import resource
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.server.multiprocess.layout import further_numbers
from tests.fault.pacing import Pace, poll
from tests.lib.cluster_process import (
    READY_SECONDS,
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_for,
)
from tests.lib.machine_process import eventually, is_running, one_in_each, pids, rpc_addresses
from tests.lib.node_process import NodeProcess, run_to_end, running
from tests.lib.tls_clients import reload, strict

if TYPE_CHECKING:
    from pathlib import Path

FILL = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 500)"
COUNT = "SELECT count(*) FROM t"


def groups_of(node: NodeProcess, number: int) -> set[int]:
    """Return the groups beyond the first that a process votes in."""
    groups = http(node, f"/cluster/status?process={number}")[1].get("groups", [])
    return {g["group_id"] for g in groups if g["group_id"] > 1 and g["role"] != "learner"}


def is_settled(node: NodeProcess) -> bool:
    return (
        bool(groups_of(node, 1))
        and len(query(node, "SELECT DISTINCT group_id FROM [SHOW RANGES]")) > 1
    )


@pytest.mark.distribution("hash")
def test_a_store_opens_with_more_and_with_fewer_processes(tmp_path: Path) -> None:
    store = tmp_path / "store"
    with running(store) as node:
        query(node, FILL)
    with running(store, "--processes", "2") as node:
        wait_for(lambda: is_settled(node), READY_SECONDS, "rows in the second process")
        for session in one_in_each(node, 2):
            assert session.execute(COUNT).fetchall() == [(500,)]
        children = pids(node)
    wait_for(lambda: not any(map(is_running, children)), READY_SECONDS, "end of the processes")
    with running(store, "--processes", "1") as node:
        assert eventually(node, COUNT) == [(500,)]
        wait_for(lambda: not further_numbers(store), READY_SECONDS, "retirement")
        assert len(pids(node)) == 1
        assert query(node, COUNT) == [(500,)]
        assert node.stop() == 0


@pytest.mark.distribution("hash")
def test_all_processes_of_a_stopping_node_wait_for_a_scheduled_run(tmp_path: Path) -> None:
    store = tmp_path / "store"
    sleeping = "SELECT 1 FROM pg_stat_activity WHERE application_name = 'schedule job'"
    with running(store, "--processes", "2") as node:
        query(node, FILL)
        wait_for(lambda: is_settled(node), READY_SECONDS, "rows in the second process")
        query(
            node, "CREATE SCHEDULE job CRON '1 second' AS $$ SELECT pg_sleep(3); DELETE FROM t $$"
        )
        wait_for(lambda: query(node, sleeping), READY_SECONDS, "the run")
        query(node, "ALTER SCHEDULE job DISABLE")
        assert node.stop() == 0
    with running(store, "--processes", "2") as node:
        ended = "SELECT status, attempts FROM nodedb_internal.schedule_history WHERE attempts > 0"
        assert eventually(node, ended) == [("succeeded", 1)]
        assert eventually(node, COUNT) == [(0,)]


@pytest.mark.distribution("hash")
def test_a_failed_write_stops_the_whole_node(tmp_path: Path) -> None:
    with running(tmp_path / "store", "--processes", "2") as node:
        children = pids(node)
        resource.prlimit(children[1], resource.RLIMIT_FSIZE, (1, 1))
        with contextlib.suppress(psycopg.Error):
            query(node, FILL)
        assert node.wait() == 1
        assert "process 1 has failed: the node stops" in node.log()
        assert not any(map(is_running, children))


@pytest.mark.distribution("hash")
def test_a_process_that_hangs_does_not_keep_its_node_from_stopping(tmp_path: Path) -> None:
    store, brief = tmp_path / "store", ("--drain-seconds", "1", "--drain-leases-seconds", "0")
    with running(store, "--processes", "2", *brief) as node:
        query(node, FILL)
        children = pids(node)
        os.kill(children[1], signal.SIGSTOP)
        try:
            node.signal(signal.SIGTERM)
            node.wait(90)
        finally:
            if is_running(children[1]):
                os.kill(children[1], signal.SIGCONT)
        assert "processes [1] have not drained in time: killed" in node.log()
        assert not any(map(is_running, children))
    with running(store, "--processes", "2") as node:
        assert eventually(node, COUNT) == [(500,)]


@pytest.mark.distribution("hash")
def test_a_missing_store_of_a_process_is_named(tmp_path: Path) -> None:
    store = tmp_path / "store"
    with running(store, "--processes", "2") as node:
        query(node, FILL)
        wait_for(lambda: is_settled(node), READY_SECONDS, "rows in the second process")
    (store / "processes/1").rename(tmp_path / "aside")
    words = "the store of this node's member 512 is missing: bring it back"
    with running(store, "--processes", "1") as node:
        wait_for(lambda: words in node.log(), READY_SECONDS, "warning")
        assert node.log().count(words) == 1
        node.kill()
    (tmp_path / "aside").rename(store / "processes/1")
    with running(store, "--processes", "2") as node:
        assert eventually(node, COUNT) == [(500,)]


def test_a_node_whose_seeds_are_of_another_cluster_stops_whole(tmp_path: Path) -> None:
    own, seed = rpc_addresses(2, 2)
    flags = "--processes", "2", "--rpc-addr", own
    with running(tmp_path / "store", *flags, "--join", own):
        pass
    with running(tmp_path / "other", "--rpc-addr", seed, "--join", seed):
        addresses = [f"--{name}-addr=127.0.0.1:0" for name in ("sql", "http")]
        store = "--store", str(tmp_path / "store")
        done = run_to_end(["start", "--insecure", *store, *addresses, *flags, "--join", seed])
    assert done.returncode == 1
    assert "this store belongs to cluster" in done.stderr


def test_multi_process_node_with_passwords_becomes_a_member_with_certificates(
    tmp_path: Path,
) -> None:
    store, certs, secret = tmp_path / "store", tmp_path / "certs", tmp_path / "secret"
    for words in (["create-ca"], ["create-node", "127.0.0.1", "localhost"]):
        assert run_to_end(["cert", *words, "--certs-dir", str(certs)]).returncode == 0
    secret.touch(0o600)
    secret.write_text("s" * 32)
    flags = ["--certs-dir", str(certs)]
    with running(store, *flags, "--processes", "2", insecure=False) as node:
        login = strict(certs / "ca.crt", (store / "initial-password").read_text().strip())
        first, second = one_in_each(node, 2, **login)
        second.execute(FILL)
        first.execute("ALTER CLUSTER SET require_join_token = on")
        with pytest.raises(psycopg.OperationalError, match="password"):
            node.connect()
        assert http(node, "/cluster/status")[0] == 403
        assert run_to_end(["node", "drain", "--url", node.http_url]).returncode == 0
        assert node.wait() == 0
    (rpc,) = rpc_addresses(1, 3)
    flags += ["--rpc-addr", rpc, "--join", rpc, "--cluster-secret-file", str(secret)]
    with running(store, *flags, "--processes", "3", insecure=False) as node:
        reload(node)
        poll(lambda: node.log().count("reloaded certificates") == 3, READY_SECONDS, "reloads")
        for session in one_in_each(node, 3, **login):
            assert session.execute(COUNT).fetchall() == [(500,)]


@pytest.mark.distribution("hash")
def test_loss_of_a_multi_process_node_loses_no_acknowledged_commit(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path, 0)
    cluster.rpc = rpc_addresses(3, 2)
    cluster.nodes = nodes = [
        cluster.make_node(place, "--processes", "2", "--node-id", str(place + 1))
        for place in range(3)
    ]
    acknowledged: list[int] = []
    numbers, is_over = itertools.count(1), Pace()

    def write(node: NodeProcess) -> None:
        while not is_over.wait(0.1):
            with contextlib.suppress(psycopg.OperationalError), node.connect() as session:
                while not is_over.is_set():
                    n = next(numbers)
                    session.execute(f"INSERT INTO pairs (n) VALUES ({n}), ({-n})")
                    acknowledged.append(n)

    def go_on() -> None:
        wanted = len(acknowledged) + 100

        def has_written() -> bool:
            is_over.hurry()
            return len(acknowledged) > wanted

        wait_for(has_written, READY_SECONDS, "further commits")

    def is_balanced() -> bool:
        held = [sorted([*groups_of(node, 0), *groups_of(node, 1)]) for node in nodes]
        is_alike = held[0] == held[1] == held[2] == sorted(set(held[0]))
        return is_alike and all(groups_of(node, 1) for node in nodes) and cluster.is_whole()

    with contextlib.closing(cluster), ThreadPoolExecutor(6) as pool:
        try:
            cluster.start()
            poll(is_balanced, READY_SECONDS, "replica of each group on each machine")
            assert [row[0] for row in query(nodes[0], "SHOW NODES")] == [1, 2, 3]
            query(nodes[0], "CREATE TABLE pairs (id serial PRIMARY KEY, n int)")
            writers = [pool.submit(write, node) for node in nodes * 2]
            for node in nodes[:2]:
                go_on()
                node.kill()
                go_on()
                node.start()
        finally:
            is_over.set()
            print(cluster.logs())
        for writer in writers:
            writer.result()
        stored = [n for (n,) in eventually(nodes[0], "SELECT n FROM pairs")]
        assert sorted(stored) == sorted({-n for n in stored}), "each pair whole, and once"
        assert set(acknowledged) <= set(stored)


def test_multi_process_node_joins_and_is_decommissioned_as_one(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "0") as cluster:
        first = cluster.nodes[0]
        query(first, FILL)
        cluster.rpc += rpc_addresses(1, 2)
        machine = cluster.make_node(3, "--processes", "2")
        cluster.nodes.append(machine)
        machine.start()
        poll(lambda: groups_of(machine, 1), READY_SECONDS, "replica in its second process")
        query(first, "ALTER CLUSTER DECOMMISSION NODE 4")
        assert machine.wait() == 0
        assert query(first, COUNT) == [(500,)]
