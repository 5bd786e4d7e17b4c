"""The feed of changes over several data groups, read by the slot functions."""

from __future__ import annotations

import signal
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_relocation import Transfers, groups, make_accounts, moving
from tests.lib.cluster_process import query, running_cluster, wait_sparingly
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

CREATE = "SELECT FROM pg_create_logical_replication_slot('s', 'test_decoding')"
CHANGES = "pg_logical_slot_get_changes('s', NULL, NULL, 'include-xids', 'off')"
OWNERS = "SELECT DISTINCT group_id FROM [SHOW ROUTING]"
LONG = "x" * 300_000


def changes(node: NodeProcess) -> list[str]:
    return [data for (data,) in query(node, f"SELECT data FROM {CHANGES}")]


@pytest.mark.parametrize(("distribution", "last"), [("hash", 1023), ("home", 1024)])
def test_feed_survives_vshard_moves_table_rewrites_and_a_kill(
    tmp_path: Path, distribution: str, last: int
) -> None:
    flags = "--set", f"nodedb.distribution={distribution}"
    with running(tmp_path / "store", *flags, groups="3") as node:
        query(node, "ALTER CLUSTER SET rebalance_interval = 0")
        query(node, "CREATE TABLE t (a int PRIMARY KEY, b int, c text)")
        query(
            node,
            "INSERT INTO t SELECT g, 0, CASE g WHEN 1 THEN %s END FROM generate_series(1, 9) g",
            LONG,
        )
        query(node, CREATE)
        query(node, "UPDATE t SET b = 1")
        query(node, f"ALTER CLUSTER MOVE VSHARDS 0-{last} TO GROUP 2")
        wait_sparingly(lambda: query(node, OWNERS) == [(2,)], 60, "the move")
        query(node, "ALTER GROUP 2 SPLIT")
        wait_sparingly(lambda: len(query(node, OWNERS)) == 2, 60, "the split")
        query(node, "ALTER TABLE t ALTER b TYPE bigint; DELETE FROM t WHERE a = 2")
        query(node, "TRUNCATE t; INSERT INTO t SELECT generate_series(1, 9)")
        query(node, "TRUNCATE t")
        query(node, "DROP TABLE t")
        query(node, "CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE u (m mood)")
        query(node, "INSERT INTO u SELECT 'fine'; ALTER TABLE u ALTER m TYPE text; DROP TYPE mood")
        query(node, "VACUUM")
        node.kill()
        texts = [f"'{LONG}'", *["null"] * 8]
        table = "table public.t:"
        assert changes(node.start()) == [
            "BEGIN",
            *(
                f"{table} UPDATE: a[integer]:{a} b[integer]:1 c[text]:{c}"
                for a, c in enumerate(texts, 1)
            ),
            *("COMMIT", "BEGIN", f"{table} DELETE: a[integer]:2", "COMMIT"),
            *("BEGIN", f"{table} TRUNCATE: (no-flags)"),
            *(f"{table} INSERT: a[integer]:{a} b[bigint]:null c[text]:null" for a in range(1, 10)),
            *("COMMIT", "BEGIN", f"{table} TRUNCATE: (no-flags)", "COMMIT"),
            *("BEGIN", "table public.u: INSERT: m[mood]:'fine'", "COMMIT"),
        ]
        assert changes(node) == []


@pytest.mark.parametrize(
    ("group_count", "rows", "kept_mib"),
    [
        ("3", 20_000, 5),
        pytest.param("", 120_000, 32, marks=pytest.mark.slow),
        pytest.param("3", 120_000, 32, marks=pytest.mark.slow),
    ],
)
def test_a_bulk_load_is_one_commit_and_too_much_loses_the_slot(
    tmp_path: Path, group_count: str, rows: int, kept_mib: int
) -> None:
    flags = "--set", f"max_slot_wal_keep_size={kept_mib}"
    with running(tmp_path / "s", *flags, groups=group_count) as node:
        query(node, "CREATE TABLE t (a int PRIMARY KEY, b text)")
        query(node, CREATE)
        with node.connect().cursor().copy("COPY t (a) FROM STDIN") as copy:
            copy.write("\n".join(map(str, range(rows))))
        counts = f"SELECT count(*), count(DISTINCT data), count(DISTINCT xid::text) FROM {CHANGES}"
        assert query(node, counts) == [(rows + 2, rows + 2, 1)]
        query(node, "UPDATE t SET b = repeat('x', 1000)")
        status = "SELECT wal_status FROM pg_replication_slots"
        wait_sparingly(lambda: query(node, status) == [("lost",)], 60, "loss of the slot")
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
            changes(node)
        if group_count:  # A new group gets rows, though no slot wants its journal.
            query(node, "TRUNCATE t")
            query(node, "ALTER GROUP 2 SPLIT")
            wait_sparingly(lambda: len(query(node, OWNERS)) == 4, 60, "the split")


@pytest.mark.distribution("hash")
def test_any_node_goes_on_while_the_only_group_is_split(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        make_accounts(cluster.nodes[0])
        query(cluster.nodes[1], CREATE)
        found: list[str] = []

        def read_on(count: int) -> bool:
            for node in cluster.nodes:
                found.extend(changes(node))
            return found.count("COMMIT") >= count

        with Transfers(cluster) as transfers:
            wait_sparingly(lambda: read_on(30), 60, "transfers")
            query(cluster.nodes[1], "ALTER GROUP 1 SPLIT")
            wait_sparingly(
                lambda: read_on(0) and len(groups(cluster)) == 2 and not moving(cluster),
                120,
                "two groups with rows",
            )
            seen = found.count("COMMIT")
            wait_sparingly(lambda: read_on(seen + 30), 60, "transfers")
        read_on(0)
        assert not transfers.faults
        kinds = [line.split(":")[0] for line in found]
        assert kinds.count("table public.moved") == transfers.counts["moved"]
        assert kinds.count("table public.account") == 2 * transfers.counts["moved"]


GATE = """CREATE TABLE gate (a int); SELECT pg_advisory_lock(1);
    CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER waiting AFTER INSERT ON gate INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION wait()"""


def test_a_frozen_nodes_commit_without_a_record_does_not_follow_the_first_slot(
    tmp_path: Path,
) -> None:
    """The commit has decided against a record, and then waits for that of a foreign server."""
    with (
        ThreadPoolExecutor() as pool,
        running(tmp_path / "remote") as remote,
        running_cluster(tmp_path, 3) as cluster,
    ):
        gate = remote.connect()
        gate.execute(GATE)
        wait_sparingly(cluster.is_whole, 60, "three voters")
        creator = cluster.leader(0)
        creator.connect().execute(f"""CREATE TABLE t (a int); CREATE EXTENSION postgres_fdw;
            CREATE SERVER r FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '{remote.host}', port '{remote.port}', dbname 'nodedb');
            CREATE USER MAPPING FOR CURRENT_USER SERVER r;
            CREATE FOREIGN TABLE gate (a int) SERVER r""")
        leaders = query(creator, "SELECT leader_id FROM [SHOW RAFT GROUPS]")
        counts = dict(
            zip(cluster.nodes, (leaders.count((n,)) for n in cluster.node_ids()), strict=True)
        )
        frozen = min(
            (node for node in cluster.nodes if node is not creator), key=counts.__getitem__
        )
        writer = frozen.connect(options="-c nodedb.forwarding=off")
        writer.execute("BEGIN; INSERT INTO t VALUES (1); UPDATE t SET a = 2")
        writer.execute("INSERT INTO gate VALUES (1)")
        commit = pool.submit(writer.execute, "COMMIT")
        wait_sparingly(
            lambda: query(remote, "SELECT 1 FROM pg_locks WHERE NOT granted"), 60, "a commit"
        )
        frozen.signal(signal.SIGSTOP)
        query(creator, CREATE)
        gate.close()
        frozen.signal(signal.SIGCONT)
        error = commit.exception(60)
        assert changes(creator) == []
        assert isinstance(error, psycopg.errors.SerializationFailure)
