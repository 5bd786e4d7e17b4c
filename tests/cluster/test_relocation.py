"""Vshards move to other data groups while clients read and write: nothing is lost, doubled or late."""

from __future__ import annotations

import random
import threading
import time
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

ACCOUNTS = 400
TOTAL = ACCOUNTS * 100
SEED = 20261222


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    directory = tmp_path_factory.mktemp("relocation")
    with running_cluster(directory, 3, "--num-groups", "3") as cluster:
        # Where vshards are is up to the tests.
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        yield cluster


def groups(cluster: ClusterProcess) -> dict[int, int]:
    """Return how many vshards each group has."""
    return dict(
        query(cluster.nodes[0], "SELECT group_id, count(*) FROM [SHOW ROUTING] GROUP BY group_id")
    )


def moving(cluster: ClusterProcess) -> int:
    return int(query(cluster.nodes[1], "SELECT count(*) FROM [SHOW MIGRATIONS]")[0][0])


class Transfers:
    """Clients move money between accounts, others add it up, at all levels."""

    def __init__(self, cluster: ClusterProcess) -> None:
        self.cluster = cluster
        self.stop = threading.Event()
        self.faults: list[str] = []
        self.pauses: list[float] = []
        self.counts = {"moved": 0, "refused": 0, "sums": 0}
        self._threads = [threading.Thread(target=self._run, args=(number,)) for number in range(6)]

    def __enter__(self) -> Transfers:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        for thread in self._threads:
            thread.join()

    def _run(self, number: int) -> None:
        chance = random.Random(SEED + number)
        node = self.cluster.nodes[number % 3]
        level = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")[number // 2]
        try:
            with psycopg.connect(node.dsn(), autocommit=True) as connection:
                connection.execute(f"SET default_transaction_isolation = '{level}'")
                while not self.stop.is_set():
                    began = time.monotonic()
                    self._step(connection, chance)
                    self.pauses.append(time.monotonic() - began)
        except psycopg.Error as error:
            self.faults.append(f"client {number}: {error.sqlstate} {error}")

    def _step(self, connection: psycopg.Connection, chance: random.Random) -> None:
        if chance.random() < 0.2:
            found = connection.execute("SELECT sum(balance), count(*) FROM account").fetchone()
            if found != (TOTAL, ACCOUNTS):
                self.faults.append(
                    f"sum and count are {found} at {connection.execute('show transaction_isolation').fetchone()}"
                )
            self.counts["sums"] += 1
            return
        one, other = chance.sample(range(ACCOUNTS), 2)
        try:
            with connection.transaction():
                for account, change in sorted(((one, -1), (other, 1))):
                    connection.execute(
                        "UPDATE account SET balance = balance + %s WHERE id = %s", (change, account)
                    )
                connection.execute("INSERT INTO moved (one, other) VALUES (%s, %s)", (one, other))
            self.counts["moved"] += 1
        except psycopg.errors.SerializationFailure:
            self.counts["refused"] += 1


def make_accounts(node: NodeProcess) -> None:
    query(node, "CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL, name text UNIQUE)")
    query(node, "CREATE INDEX ON account (balance)")
    query(node, "CREATE TABLE moved (id serial PRIMARY KEY, one int, other int)")
    query(
        node,
        f"INSERT INTO account SELECT i, 100, 'a' || i FROM generate_series(0, {ACCOUNTS - 1}) i",
    )


def test_rows_move_under_load_and_back(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    make_accounts(node)
    before = groups(cluster)
    with Transfers(cluster) as transfers:
        wait_for(lambda: transfers.counts["moved"] > 30 or transfers.faults, 20, "transfers")
        for target in (2, 3):
            query(cluster.nodes[target - 1], f"ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP {target}")
            wait_for(
                lambda target=target: groups(cluster) == {target: 1024} or transfers.faults,
                60,
                "the moves",
            )
            assert not transfers.faults, f"seed {SEED}"
        seen = transfers.counts["moved"]
        wait_for(lambda: transfers.counts["moved"] > seen + 30 or transfers.faults, 20, "transfers")
    print(before, transfers.counts, "longest", round(max(transfers.pauses), 3))
    assert not transfers.faults, f"seed {SEED}"
    assert query(node, "SELECT count(*) FROM moved") == [(transfers.counts["moved"],)]
    assert query(node, "SELECT count(*) FROM account WHERE name = 'a' || id") == [(ACCOUNTS,)]
    with pytest.raises(psycopg.errors.UniqueViolation):
        query(node, "INSERT INTO account VALUES (1000, 0, 'a7')")


def test_a_group_is_split_and_merged_under_load(cluster: ClusterProcess) -> None:
    """The new group is made while clients work; merged, it stays empty, and is the next one."""
    node = cluster.nodes[1]
    query(node, "TRUNCATE moved")
    query(node, "ALTER CLUSTER MOVE VSHARDS 0-299 TO GROUP 1")
    query(node, "ALTER CLUSTER MOVE VSHARDS 300-599 TO GROUP 2")
    query(node, "ALTER CLUSTER MOVE VSHARDS 600-1023 TO GROUP 3")
    source, count = 3, 424
    wait_for(lambda: groups(cluster) == {1: 300, 2: 300, 3: 424}, 60, "vshards in all groups")
    with Transfers(cluster) as transfers:
        for _ in range(2):
            query(node, f"ALTER GROUP {source} SPLIT")
            wait_for(
                lambda: (4 in groups(cluster) and not moving(cluster)) or transfers.faults,
                60,
                "a split group",
            )
            assert not transfers.faults, f"seed {SEED}"
            assert 0 < groups(cluster)[4] < count
            assert groups(cluster)[4] + groups(cluster)[source] == count
            query(node, f"ALTER GROUP 4 MERGE INTO {source}")
            wait_for(
                lambda: groups(cluster).get(source) == count or transfers.faults, 60, "the merge"
            )
        assert not transfers.faults, f"seed {SEED}"
    assert query(node, "SELECT count(*) FROM moved") == [(transfers.counts["moved"],)]
    voters = {
        tuple(query(each, "SELECT group_id, members FROM [SHOW RAFT GROUPS] ORDER BY 1"))
        for each in cluster.nodes
    }
    assert voters == {tuple((group_id, 3) for group_id in range(5))}
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="nothing to give"):
        query(node, "ALTER GROUP 4 MERGE INTO 1")
    with pytest.raises(psycopg.errors.UndefinedObject, match="data group 0 does not exist"):
        query(node, "ALTER GROUP 0 SPLIT")


def test_a_move_can_be_called_off(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    query(node, "CREATE TABLE held (id int PRIMARY KEY)")
    query(node, "INSERT INTO held SELECT generate_series(1, 50)")
    vshard, source, *_ = query(node, "SHOW ROUTING FOR TABLE held KEY (7)")[0]
    with psycopg.connect(node.dsn()) as holder:
        holder.execute("UPDATE held SET id = id WHERE id = 7")
        query(node, f"ALTER CLUSTER MOVE VSHARD {vshard} TO GROUP {source % 3 + 1}")
        asked = "SELECT max(last_error) FROM nodedb_internal.migrations"
        wait_for(
            lambda: any(query(each, asked)[0][0] for each in cluster.nodes), 20, "a try in vain"
        )
        query(node, f"CANCEL MIGRATION {vshard}")
    assert not moving(cluster)
    assert query(node, "SHOW ROUTING FOR TABLE held KEY (7)")[0][:2] == (vshard, source)


def test_the_cluster_evens_out_by_itself(cluster: ClusterProcess) -> None:
    query(cluster.nodes[1], "ALTER CLUSTER MOVE VSHARDS 0-1023 TO GROUP 3")
    wait_for(lambda: groups(cluster) == {3: 1024}, 60, "uneven groups")
    asked = "SELECT count(*) FROM [SHOW RANGES] WHERE qps > 0"
    wait_for(lambda: query(cluster.nodes[0], asked) == [(0,)], 60, "earlier tests' load to fade")
    plan = "EXPLAIN REBALANCE"
    wait_for(
        lambda: query(cluster.nodes[2], plan)[0][1] == 3, 60, "a plan, once the nodes are calm"
    )
    ((count, _, target, *_, reason),) = query(cluster.nodes[0], plan)
    assert 400 < count <= 512, "half of it, the bytes included"
    assert reason.startswith("group 3 has 300% of the mean load, group 1 0%"), reason
    assert target == 1
    assert groups(cluster) == {3: 1024}, "it was only explained"
    query(cluster.nodes[1], "ALTER CLUSTER SET rebalance_interval = '1s'")
    wait_for(lambda: len(groups(cluster)) == 3 and not moving(cluster), 90, "even groups")
    wait_for(
        lambda: max(groups(cluster).values()) - min(groups(cluster).values()) < 90,
        90,
        "even groups",
    )
    query(cluster.nodes[1], "ALTER CLUSTER SET rebalance_interval = 0")
