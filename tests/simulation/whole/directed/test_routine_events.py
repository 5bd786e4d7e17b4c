"""Lost volumes, scaling and new IP addresses need no operator, and lose no row."""

import asyncio
import json
import shutil
import socket

import pytest

from cluster.membership import placement
from nodedb.server.member.membership import admitting
from nodedb.server.node import node as node_module
from nodedb.server.node.departure import record_departure
from tests.simulation.whole.cluster import RPC_PORT, Cluster, Node, command
from tests.simulation.whole.launcher import SimulationFailed, simulate
from tests.simulation.whole.sharing import SEED
from tests.simulation.whole.world import ROOT, until

pytestmark = pytest.mark.timeout(900)
ROWS = 60
FLAGS = "--rejoin", "--join-retry-max-backoff-secs=2", "--insecure-network=127.0.0.0/8"


async def pods(world, size: int) -> Cluster:
    """Start nodes that go by the names db-0, db-1 and so on. DNS never learns a new address."""
    cluster = Cluster(world, size, *FLAGS)
    hosts = {f"db-{place}.db": node.host for place, node in enumerate(cluster.nodes)}
    names, resolve = [f"{host}:{RPC_PORT}" for host in hosts], socket.getaddrinfo
    socket.getaddrinfo = lambda host, *more, **named: resolve(hosts.get(host, host), *more, **named)
    for node, name in zip(cluster.nodes, names, strict=True):
        node.flags[-1:] = ",".join(names[:3]), "--advertise-rpc", name
    first = (await cluster.start()).nodes[0]
    await first.query("CREATE TABLE t (id int PRIMARY KEY) WITH (distribution = 'hash')")
    await first.query(f"INSERT INTO t SELECT generate_series(1, {ROWS})")
    return cluster


async def health(node: Node) -> dict:
    try:
        return json.loads((await node.http("/health/ready"))[1])
    except OSError:
        return {}


async def says(node: Node, words: str) -> None:
    async def has_said() -> bool:
        return words in str((await health(node)).get("reasons"))

    await until(has_said, 30, f"'{words}' from {node.name}")
    assert (await node.http("/health/live"))[0] == 200


async def in_state(node: Node, state: str) -> set[int]:
    rows = await node.query(f"SELECT node_id FROM [SHOW NODES] WHERE state = '{state}'")
    return {row[0] for row in rows}


async def voters(cluster: Cluster) -> dict[int, set[int]]:
    statuses = [json.loads((await node.http("/cluster/status"))[1]) for node in cluster.nodes]
    groups = [group for status in statuses for group in status["groups"]]
    return {each["group_id"]: set(each["voters"]) for each in groups if each["role"] == "leader"}


async def whole(cluster: Cluster) -> None:
    """Wait until each group has its voters among these nodes, and read the rows at each."""
    await cluster.ready()
    ids = {await node.node_id() for node in cluster.nodes}

    async def is_replicated() -> bool:
        found = await voters(cluster)
        return found.pop(0, None) == ids and all(len(v) == 3 and v <= ids for v in found.values())

    await until(is_replicated, 90, "voters")
    for node in cluster.nodes:
        assert await node.query("SELECT count(*) FROM t") == [(ROWS,)]


async def lose_the_first_volume(world) -> None:
    promote, slow = placement._promote, ROOT / "learners lag"
    placement._promote = lambda *given: None if slow.exists() else promote(*given)
    cluster = await pods(world, 3)
    first, second, third = cluster.nodes
    for node in cluster.nodes:
        node.kill()
    shutil.rmtree(first.store)
    first.start()
    await says(first, "no seed named a cluster")
    second.start()
    await says(first, "could not join cluster")
    third.start()
    await whole(cluster)
    assert await first.node_id() == 4
    assert await in_state(first, "decommissioned") == {1}
    assert await in_state(await cluster.leader(0), "refused") == set()

    second.kill()
    shutil.rmtree(second.store)
    slow.touch()
    for _ in range(2):  # A restart does not end the wait.
        second.kill()
        second.start()
        await says(second, "need its vote")
        assert [await node.is_ready() for node in cluster.nodes] == [True, False, True]
    slow.unlink()
    await whole(cluster)
    assert await second.node_id() == 5
    assert await second.query("SELECT name FROM [SHOW ALERTS]") == []


def test_lost_volumes_are_replaced_and_the_first_seed_founds_no_cluster() -> None:
    simulate(lose_the_first_volume, seed=SEED)


async def return_amid_the_replacement(world) -> None:
    reduce, slow = placement._reduce_voters, ROOT / "removals lag"
    placement._reduce_voters = lambda *given: None if slow.exists() else reduce(*given)
    cluster = await pods(world, 3)
    first, _, lost = cluster.nodes
    await lost.drain()
    slow.touch()
    lost.store.rename(ROOT / "volume")
    lost.start()
    await says(lost, "letting it go")
    lost.kill()
    shutil.rmtree(lost.store)
    (ROOT / "volume").rename(lost.store)
    lost.start()
    await lost.ready()
    await lost.query("CREATE TABLE later ()")
    slow.unlink()
    await until(lambda: "has all its rows" in lost.log(), 60, "return")
    await whole(cluster)
    assert len(await in_state(first, "active")) == 3


def test_a_volume_that_returns_amid_its_replacement_joins_anew() -> None:
    simulate(return_amid_the_replacement, seed=SEED)


async def lose_a_majority(world, group_id: int, is_canary: bool) -> None:
    if is_canary:
        admitting.obstacle = lambda *_: ""
    cluster = await pods(world, 5)
    await cluster.nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")
    await whole(cluster)
    groups, nodes = await voters(cluster), {await each.node_id(): each for each in cluster.nodes}
    # The voters of group 1 stay if they can, so that the two cases differ.
    gone = sorted(groups[group_id], key=groups[1].__contains__)[:2]
    lost, down = map(nodes.pop, gone)
    routes = {
        key: (await lost.query(f"SHOW ROUTING FOR TABLE t KEY ({key})"))[0][1]
        for key in range(1, 20)
    }
    key = next(key for key, group in routes.items() if not groups[group].issuperset(gone))
    lost.kill()
    down.kill()
    lost.store.rename(ROOT / "volume")
    lost.start()
    await says(lost, "has no majority without it")
    for node in nodes.values():
        if group_id == 1:
            await says(node, "no leader within reach")
            continue
        await node.ready()
        assert (await health(node))["quorum"] is False
        assert (await node.metrics())["nodedb_quorum"] == 0
        assert await node.query(f"UPDATE t SET id = id WHERE id = {key} RETURNING id") == [(key,)]
        assert await in_state(node, "draining") == set()

    lost.kill()
    shutil.rmtree(lost.store)
    (ROOT / "volume").rename(lost.store)
    lost.start()
    await lost.ready()
    assert await lost.query("SELECT count(*) FROM t") == [(ROWS,)]


@pytest.mark.parametrize("group_id", [1, 2])
def test_a_group_without_a_majority_keeps_its_member_and_only_group_1_stops_all(
    group_id: int,
) -> None:
    simulate(lose_a_majority, group_id, False, seed=SEED)


@pytest.mark.canary
def test_canary_that_replaces_a_member_which_is_needed(tmp_path) -> None:
    with pytest.raises(SimulationFailed, match="no 'has no majority without it'"):
        simulate(lose_a_majority, 2, True, seed=SEED, keep=tmp_path / "run")


async def shrink_and_grow(world) -> None:
    cluster = await pods(world, 5)
    await whole(cluster)
    first, *_, fourth, fifth = cluster.nodes
    old_ids = [await node.node_id() for node in (fifth, fourth)]
    url = f"postgresql://nodedb@{fifth.host}:5432,{first.host}:5432/nodedb"
    shrink = "node", "shrink", "--name", "db", "--url", url, "--to"
    assert await command(world, *shrink, "2") == (
        1,
        "nodedb: a cluster needs 3 nodes, and 2 would be left\n",
    )
    await fifth.query("ALTER CLUSTER SET replication_factor = 5")
    assert "needs 5 nodes, and 4" in (await command(world, *shrink, "4"))[1]
    await fifth.query("ALTER CLUSTER SET replication_factor = 3")
    await whole(cluster)
    await fourth.drain()  # It learns of its decommission only at its next start.
    both = asyncio.gather(command(world, *shrink, "3"), command(world, *shrink, "3"))

    async def are_done() -> bool:
        assert len(await in_state(first, "draining")) <= 1
        return both.done()

    await until(are_done, 200, "smaller cluster")
    assert both.result() == [(0, "".join(f"node {n} is decommissioned\n" for n in old_ids))] * 2
    await until(lambda: "stays down" in fifth.log(), 30, "idle node")
    await says(fifth, "decommissioned")
    assert (await command(world, "node", "drain", "--url", f"http://{fifth.host}:8080"))[0] == 0
    await fifth.drain()

    (fifth.store / "notes").touch()
    for node in (fourth, fifth):
        node.start()
    await until(lambda: all("has all its rows" in n.log() for n in (fourth, fifth)), 60, "return")
    await whole(cluster)
    assert {await node.node_id() for node in (fourth, fifth)} == {6, 7}
    assert (fifth.store / "notes").exists()
    assert not list(fifth.store.glob("former-*"))
    leaving = await fifth.node_id()
    done = await command(world, "node", "decommission", str(leaving), "--wait", "--url", url)
    assert done == (0, f"node {leaving} is decommissioned\n")


def test_a_cluster_shrinks_through_a_leaving_node_and_grows_on_the_old_volumes() -> None:
    simulate(shrink_and_grow, seed=SEED)


async def return_to_no_cluster(world, is_canary: bool) -> None:
    if is_canary:
        node_module.former_cluster_id = lambda _: ""
    node = Node(world, "node", *FLAGS)
    node.flags += "--join", node.rpc
    node.start()
    await node.ready()
    await node.drain()
    record_departure(node.store)
    (node.store / "former-1").mkdir()  # A crash has cut the move short.
    (node.store / "log").rename(node.store / "former-1/log")
    node.start()

    async def has_decided() -> bool:
        assert not await node.is_ready(), "it has founded a second cluster"
        return "is pinned to cluster" in node.log()

    await until(has_decided, 30, "decision")
    assert {"log", "data", "membership"} <= {each.name for each in node.store.glob("former-1/*")}
    node.kill()
    del node.flags[-2:]
    node.start()
    assert await node.ended() == 1
    assert "the former store in it pins this node" in node.log()


def test_a_former_store_is_kept_and_pins_its_successor() -> None:
    simulate(return_to_no_cluster, False, seed=SEED)


@pytest.mark.canary
def test_canary_that_forgets_the_former_cluster(tmp_path) -> None:
    with pytest.raises(SimulationFailed, match="founded a second cluster"):
        simulate(return_to_no_cluster, True, seed=SEED, keep=tmp_path / "run")


async def move_to_another_address(world) -> None:
    cluster = await pods(world, 3)
    first, second, moved = cluster.nodes
    await moved.drain()
    world.network.cut(moved.links([first.host, second.host]))
    moved.flags = [flag.replace(moved.host, "127.2.0.1") for flag in moved.flags]
    moved.host = "127.2.0.1"
    moved.start()
    await whole(cluster)
    second.kill()
    dead = "SELECT address FROM [SHOW NODES] WHERE liveness = 'dead'"
    assert await until(lambda: first.query(dead), 30, "dead node") == [(f"db-1.db:{RPC_PORT}",)]
    assert f"node {await moved.node_id()} is suspect" not in first.log()
    await first.query("INSERT INTO t VALUES (0)")


def test_a_node_at_a_new_address_does_not_wait_for_dns() -> None:
    simulate(move_to_another_address, seed=SEED)


async def add_a_third_node(world) -> None:
    cluster = await Cluster(world, 2).start()

    async def alerts_are(*names: str) -> bool:
        return tuple(row["name"] for row in await cluster.nodes[1].query("SHOW ALERTS")) == names

    await until(lambda: alerts_are("NodedbTwoNodes"), 30, "alert")
    cluster.add_node().start()
    await until(alerts_are, 30, "end of the alert")


def test_two_nodes_start_and_raise_an_alert() -> None:
    simulate(add_a_third_node, seed=SEED)
