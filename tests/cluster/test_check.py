"""CHECK CLUSTER on real clusters: wrong replicas are found and replaced, healthy ones never."""

from __future__ import annotations

import contextlib
import itertools
import json
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg.rows import dict_row

from tests.doctor.practice import url
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_sparingly
from tests.lib.node_process import NodeProcess, run_to_end
from tests.lib.tampering import change_text, opened_engine, remove_text, spoil_text

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

ALERTS = "SELECT name, node_id, summary FROM [SHOW ALERTS] WHERE name ~ 'Differs|Disagree|Index'"
TABLE = """
    CREATE TABLE t (id int PRIMARY KEY, v text);
    INSERT INTO t SELECT i, 'row ' || i || '.' FROM generate_series(1, 5000) i"""


def check(node: NodeProcess, words: str = "") -> list[dict[str, Any]]:
    with psycopg.connect(node.dsn(), autocommit=True, row_factory=dict_row) as connection:
        connection.execute("SET statement_timeout = '90s'")
        return connection.execute(f"CHECK CLUSTER {words}").fetchall()


def findings(rows: list[dict[str, Any]]) -> list[tuple[str, str, int | None]]:
    return [(row["subject"], row["status"], row["node_id"]) for row in rows if row["keys"] is None]


def wait_until_equal(node: NodeProcess) -> None:
    wait_sparingly(lambda: not findings(check(node, "REPLICAS")), 60, "equal replicas")


def lead(cluster: ClusterProcess, node: NodeProcess) -> None:
    node_id = cluster.node_ids()[cluster.nodes.index(node)]

    def leads() -> bool:
        if (leader := cluster.leader(1)) is not node:
            http(leader, "/debug/fault", {"transfer": [{"group": 1, "target": node_id}]})
        return leader is node

    wait_sparingly(leads, 60, "the chosen leader")


def test_the_minority_is_replaced(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1", "--fault-injection") as cluster:
        first, second, third = cluster.nodes
        ids = cluster.node_ids()
        query(first, TABLE)
        wait_until_equal(first)

        # A changed row at a follower.
        with opened_engine(third) as engine:
            change_text(engine, b"row 4321.", b"row 9999.")
        lead(cluster, first)
        rows = check(second)
        assert findings(rows) == [("group 1", "replacing", ids[2])]
        assert 'table public.t of database "nodedb"' in rows[2]["detail"]
        assert [row[:2] for row in query(first, ALERTS)] == [("NodedbReplicaDiffers", ids[2])]
        assert first.metric('nodedb_check_findings{kind="replacing"}') == 1
        assert query(first, "SELECT count(*) FROM [SHOW EVENTS] WHERE kind = 'check failed'") == [
            (1,)
        ]
        assert {row["status"] for row in check(second, "WAIT")} == {"ok"}
        assert query(first, ALERTS) == []

        # A removed row at the leader.
        with opened_engine(second) as engine:
            remove_text(engine, b"row 17.")
        lead(cluster, second)
        assert query(second, "SELECT count(*) FROM t") == [(4999,)]
        done = run_to_end(["check", "--url", url(third), "--wait", "--format", "json"], 120)
        report = json.loads(done.stdout)
        assert (done.returncode, report["status"]) == (0, "ok")
        assert findings(report["rows"]) == [("group 1", "repaired", ids[1])]
        lead(cluster, second)
        assert query(second, "SELECT count(*), max(v) FROM t") == [(5000, "row 999.")]

        # A wrong checksum in a row that nobody reads.
        spoil_text(third, b"row 2500.")
        lead(cluster, first)
        assert findings(check(first, "WAIT")) == [("group 1", "repaired", ids[2])]

        # Two replicas with a wrong checksum each. Replacing both would leave a single copy.
        spoil_text(second, b"row 100.")
        spoil_text(third, b"row 4900.")
        lead(cluster, first)
        assert findings(check(first)) == [("group 1", "repaired", each) for each in ids[1:]]

        # A changed definition, which the background finds.
        query(first, "COMMENT ON TABLE t IS 'as it should be'")
        wait_until_equal(first)
        with opened_engine(third) as engine:
            change_text(engine, b"as it should be", b"as it never was", ".descriptors")
        comment = "SELECT obj_description('t'::regclass)"
        assert query(third, comment) == [("as it never was",)]
        query(first, "ALTER CLUSTER SET check_cpu_percent = 50")
        query(first, "ALTER CLUSTER SET check_interval = '1s'")

        def is_repaired() -> bool:
            with contextlib.suppress(psycopg.OperationalError):
                return query(third, comment) == [("as it should be",)] and not query(first, ALERTS)
            return False

        wait_sparingly(is_repaired, 90, "a repaired catalog")


def test_nothing_is_replaced_without_a_majority(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        first, second, third = cluster.nodes
        ids = cluster.node_ids()
        query(first, TABLE)
        wait_until_equal(first)
        for node, text in (second, b"row 0002."), (third, b"row 0003."):
            with opened_engine(node) as engine:
                change_text(engine, b"row 4321.", text)
        assert findings(check(first, "REPLICAS WAIT")) == [("group 1", "no majority", None)]
        ((name, _, summary),) = query(first, ALERTS)
        assert name == "NodedbReplicasDisagree"
        assert "none is replaced" in summary

        assert third.stop() == 0
        done = run_to_end(["check", "--url", url(first), "--only", "replicas"])
        assert done.returncode == 4, done.stdout + done.stderr
        assert findings(query_dicts(second, "SELECT * FROM nodedb_internal.checks")) == [
            ("group 0", "unchecked", ids[2]),
            ("group 1", "unchecked", ids[2]),
            ("group 1", "no majority", None),
        ]


def test_a_row_that_is_damaged_everywhere_points_to_the_backup(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        query(cluster.nodes[0], TABLE)
        wait_until_equal(cluster.nodes[0])
        for node in cluster.nodes:
            spoil_text(node, b"row 2500.")
        rows = check(cluster.nodes[0], "WAIT")
        expected = [("group 1", "damaged", node_id) for node_id in sorted(cluster.node_ids())]
        assert sorted(findings(rows)) == expected
        assert "backup" in rows[2]["action"]
        assert query(cluster.nodes[1], "SELECT v FROM t WHERE id = 2501") == [("row 2501.",)]


def query_dicts(node: NodeProcess, text: str) -> list[dict[str, Any]]:
    with psycopg.connect(node.dsn(), row_factory=dict_row) as connection:
        return connection.execute(text).fetchall()


def busy_statements(chance: random.Random, group_count: int, long_rows: int) -> Iterator[str]:
    """Yield statements that leave garbage, move vshards, change the catalog and commit at length."""
    for number in itertools.count():
        some, table = chance.randrange(2000), chance.choice(("hashed", "homed"))
        yield f"UPDATE {table} SET v = v + 1, tags = ARRAY[v, 3] WHERE id % 50 = {some % 50}"
        yield f"DELETE FROM {table} WHERE id BETWEEN {some} AND {some + 80}"
        yield (
            f"INSERT INTO {table} SELECT i, i, ARRAY[i % 7], 'n' || i "
            f"FROM generate_series({some}, {some + 40}) i ON CONFLICT DO NOTHING"
        )
        yield chance.choice(
            (
                "DROP TABLE IF EXISTS brief; CREATE TABLE brief AS SELECT * FROM homed",
                f"DROP INDEX IF EXISTS extra; CREATE INDEX extra ON {table} (v, id)",
                f"CREATE INDEX CONCURRENTLY IF NOT EXISTS extra ON {table} (name)",
                f"ANALYZE {table}",
                "VACUUM",
            )
        )
        if number % 12 == 2:
            yield "TRUNCATE long"
            yield f"INSERT INTO long SELECT generate_series(1, {long_rows})"
        if group_count > 1 and number % 3 == 0:
            first, group_id = chance.randrange(900), chance.randint(1, group_count)
            yield f"ALTER CLUSTER MOVE VSHARDS {first} - {first + 100} TO GROUP {group_id}"


@pytest.mark.parametrize(
    ("group_count", "statement_count", "long_rows"),
    [
        (1, 16, 17_000),
        pytest.param(1, 65, 40_000, marks=pytest.mark.slow),
        pytest.param(3, 65, 40_000, marks=pytest.mark.slow),
    ],
)
def test_healthy_replicas_never_differ(
    tmp_path: Path, group_count: int, statement_count: int, long_rows: int
) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    flags = "--num-groups", str(group_count), "--gc-ttl-seconds", "1"
    with running_cluster(tmp_path, 3, *flags) as cluster:
        for table, options in ("hashed", "WITH (distribution = 'hash')"), ("homed", ""):
            query(
                cluster.nodes[0],
                f"""CREATE TABLE {table} (id int PRIMARY KEY, v int, tags int[], name text UNIQUE)
                    {options};
                INSERT INTO {table} SELECT i, i, ARRAY[1, i], 'n' || i FROM generate_series(1, 2000) i;
                CREATE INDEX ON {table} USING gin (tags);
                CREATE INDEX ON {table} ((v % 10)) WHERE v > 100""",
            )
        query(cluster.nodes[0], "CREATE TABLE long (v int)")
        if group_count > 1:  # So one case has a journal, and the other has none.
            query(cluster.nodes[0], "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
        is_over = threading.Event()

        def work(node: NodeProcess, own_seed: int) -> None:
            statements = busy_statements(random.Random(own_seed), group_count, long_rows)
            done_count = 0
            while done_count < statement_count:
                with contextlib.suppress(psycopg.OperationalError, psycopg.errors.DuplicateTable):
                    query(node, next(statements))
                    done_count += 1

        def keep_checking(words: str) -> list[list[dict[str, Any]]]:
            reports = []
            while not is_over.is_set():
                reports.append(check(cluster.nodes[len(reports) % 3], words))
            return reports

        with ThreadPoolExecutor(4) as pool:
            checks = [pool.submit(keep_checking, words) for words in ("REPLICAS", "INDEXES")]
            try:
                list(pool.map(work, cluster.nodes[:2], (seed, seed + 1)))
            finally:
                is_over.set()
        for each in checks:
            statuses = Counter(row["status"] for rows in each.result() for row in rows)
            print(len(each.result()), "checks:", statuses)
            assert "faulty" not in statuses, each.result()
            assert statuses["ok"] > statuses["incomplete"]
        assert findings(check(cluster.nodes[0], "WAIT")) == []
