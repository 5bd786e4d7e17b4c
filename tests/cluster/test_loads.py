"""Loads that are longer than an entry of the log, through a node that does not lead."""

from __future__ import annotations

import hashlib
import threading
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib import raw_client
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.forwarding import home_leader
from tests.lib.node_process import NodeProcess, running
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import roles
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ROWS = 20_000
PAYLOAD = "x" * 3000
"""All of them are 60 MB; an entry has 48 MB at most."""


@pytest.fixture(scope="module", params=["auto", pytest.param("hash", marks=pytest.mark.slow)])
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    directory: Path = tmp_path_factory.mktemp("loads")
    with running_cluster(directory, 3, "--set", f"nodedb.distribution={request.param}") as started:
        yield started


def load(connection: psycopg.Connection, table: str) -> None:
    with connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
        for row in range(ROWS):
            copy.write_row((row, PAYLOAD))


async def three_nodes(world):
    return await Cluster(world).start()


@pytest.mark.sample(1)
@pytest.mark.parametrize("distribution", ["home", "hash"])
@simulated(three_nodes)
async def test_a_long_copy_is_on_every_node(cluster, distribution):
    """It is simulated, because an election on a busy machine would fail the COPY with 40001."""

    async def lines():
        for first in range(0, ROWS, 20):
            yield "".join(f"{row}\t{PAYLOAD}\n" for row in range(first, first + 20)).encode()

    clause = f"WITH (distribution = '{distribution}')"
    await cluster.nodes[0].query("DROP TABLE IF EXISTS t, copied")
    await cluster.nodes[0].query(f"CREATE TABLE t (id int PRIMARY KEY, payload text) {clause}")
    leader, _, follower = await roles(cluster)
    async with follower.session() as client:
        await client.copy_to_table("t", source=lines())
        await client.execute(f"CREATE TABLE copied {clause} AS SELECT * FROM t")
    stale = {"nodedb.read_consistency": "eventual"}
    for table in ("t", "copied"):
        whole = f"SELECT FROM {table} HAVING count(*) = {ROWS} AND every(payload = $1)"
        assert await leader.query(whole, PAYLOAD)
        await until(partial(follower.query, whole, PAYLOAD, server_settings=stale), 20, table)


@pytest.mark.parametrize(
    ("consistency", "count", "length"),
    [
        ("strong", 20, 300_000),
        ("eventual", 20_000, 10),
        pytest.param("strong", 20_000, 10, marks=pytest.mark.slow),
        pytest.param("eventual", 20, 300_000, marks=pytest.mark.slow),
    ],
)
def test_the_rest_of_a_failed_copy_is_dropped(
    cluster: ClusterProcess, consistency: str, count: int, length: int
) -> None:
    """An eventual session's batches are all looked at, as everybody's are without a lease."""
    node = cluster.nodes[1]
    query(node, "CREATE TABLE IF NOT EXISTS refused (id int)")
    rest = raw_client.message(b"d", b"1" * length) * count + raw_client.message(b"H") * count
    with closing(raw_client.RawClient(node.host, node.port)) as client:
        client.simple(f"SET nodedb.read_consistency = {consistency}")
        client.send(raw_client.query("COPY refused FROM STDIN"), raw_client.message(b"f", b"\0"))
        assert ("E", "57014") in client.read_to_ready()
        client.send(rest, raw_client.message(b"c"))
        assert ("D", ("1",)) in client.simple("SELECT 1")


def test_a_leader_lost_amid_a_long_copy_leaves_all_or_nothing(cluster: ClusterProcess) -> None:
    query(cluster.nodes[0], "CREATE TABLE torn (id int PRIMARY KEY, payload text)")
    victim = home_leader(cluster, "torn")
    follower = next(node for node in cluster.nodes if node is not victim)
    outcome: list[str] = []

    def run() -> None:
        try:
            with psycopg.connect(follower.dsn(), autocommit=True) as connection:
                load(connection, "torn")
        except psycopg.Error as error:
            outcome.append(error.sqlstate or "lost")
        else:
            outcome.append("ok")

    thread = threading.Thread(target=run)
    thread.start()
    # The log of the leader grows when the chunks come.
    log = victim.store / "log"
    before = sum(file.stat().st_size for file in log.iterdir())
    wait_for(
        lambda: outcome or sum(file.stat().st_size for file in log.iterdir()) > before + (8 << 20),
        60,
        "the first pieces",
    )
    victim.kill()
    thread.join()
    count = query(follower, "SELECT count(*) FROM torn")[0][0]
    assert count == {"ok": ROWS}.get(outcome[0], count if count in (0, ROWS) else -1)
    assert outcome[0] in ("ok", "40001", "40003", "57P01", "57P03", "08006"), outcome
    victim.start()
    query(follower, "INSERT INTO torn VALUES (-1, '')")
    wait_for(cluster.is_whole, 60, "the lost node back")


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("group_count", [1, 3])
def test_a_million_rows_are_those_of_one_node(tmp_path: Path, group_count: int) -> None:
    """COPY through a node that does not lead; then everything is read back, byte for byte.

    ``test_a_long_copy_is_on_every_node`` has such a COPY with fewer rows.
    """
    digests = []
    with running(tmp_path / "alone") as alone:
        digests.append(load_and_read(alone, 1_000_000))
    flags = ("--num-groups", str(group_count))
    with running_cluster(tmp_path, 3, *flags) as several:
        leads = "SELECT count(DISTINCT leader_id) FROM [SHOW RAFT GROUPS] WHERE group_id > 0"
        wait_for(lambda: query(several.nodes[0], leads) == [(group_count,)], 20, "spread leads")
        leader = several.leader()
        follower = next(n for n in several.nodes if n is not leader)
        # Over several groups a transaction may write 100,000 keys of each.
        digests.append(load_and_read(follower, 1_000_000 if group_count == 1 else 200_000))
    assert digests[0] == digests[1]


def load_and_read(node: NodeProcess, step: int) -> tuple[str, list[tuple[object, ...]]]:
    """Return the digest of a million rows as COPY TO shows them, and sums over a join.

    ``step`` rows are loaded by one COPY.
    """
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        connection.execute("CREATE TABLE kind (id int PRIMARY KEY, name text)")
        connection.execute("INSERT INTO kind SELECT i, 'k' || i FROM generate_series(0, 9) i")
        connection.execute("CREATE TABLE event (id int PRIMARY KEY, kind int, note text)")
        for first in range(0, 1_000_000, step):
            with connection.cursor().copy("COPY event FROM STDIN") as copy:
                for start in range(first, first + step, 10_000):
                    rows = range(start, start + 10_000)
                    copy.write("".join(f"{row}\t{row * 7 % 10}\tnote {row}\n" for row in rows))
        digest = hashlib.sha256()
        with connection.cursor().copy("COPY (SELECT * FROM event ORDER BY id) TO STDOUT") as copy:
            for data in copy:
                digest.update(data)
        joined = connection.execute(
            "SELECT name, count(*), sum(event.id), max(note) FROM event JOIN kind ON kind.id = kind"
            " GROUP BY name ORDER BY name"
        ).fetchall()
    return digest.hexdigest(), joined
