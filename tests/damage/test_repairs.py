"""What a cluster does about damage at chosen places."""

from __future__ import annotations

import contextlib
import os
import signal
from functools import partial
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.kv.replication.withdrawal import Withdrawal, store_withdrawal
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, query, running_cluster
from tests.lib.damaged_files import PAGE_BYTES, data_file, make_lead, takes_lead
from tests.lib.flipped_bits import flip_in_store
from tests.lib.node_process import NodeFailed, NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SECONDS = 60.0
ROWS = 300
STATEMENTS = (
    "SELECT note FROM {table} WHERE id = {key}",
    "SELECT max(note) FROM {table} WHERE id BETWEEN {key} AND {key} + 0",
    "SELECT note FROM (SELECT * FROM {table} ORDER BY note OFFSET {key} LIMIT 1) s",
    "UPDATE {table} SET n = n + 1 WHERE id = {key} RETURNING note",
)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path_factory.mktemp("repairs"), 3, "--fault-injection") as cluster:
        make_lead(cluster, cluster.nodes[0])
        yield cluster


def note(table: str, key: int) -> str:
    return f"<{table} {key:04}>"


def fill(nodes: list[NodeProcess], *tables: str, options: str = "") -> None:
    """Make tables, and wait until they are in the data file of each node."""
    for table in tables:
        query(nodes[0], f"CREATE TABLE {table} (id int PRIMARY KEY, note text, n int) {options}")
        rows = ", ".join(f"({key}, '{note(table, key)}', 0)" for key in range(ROWS))
        query(nodes[0], f"INSERT INTO {table} VALUES {rows}")

    def is_stored(node: NodeProcess) -> bool:
        data = data_file(node.store).read_bytes()
        return all(note(tables[-1], key).encode() in data for key in range(ROWS))

    for node in nodes:
        poll(partial(is_stored, node), SECONDS, "commit of the engine")


def damage(node: NodeProcess, table: str, key: int) -> None:
    flip_in_store(node.store, note(table, key).encode(), offset=1)


def repair_count(node: NodeProcess, *outcomes: str) -> float:
    return sum(node.metric(f'nodedb_replica_repairs_total{{outcome="{o}"}}') for o in outcomes)


def settle(cluster: ClusterProcess) -> None:
    def is_settled() -> bool:
        is_whole = not any(node.metric("nodedb_replicas_withdrawn") for node in cluster.nodes)
        return is_whole and takes_lead(cluster, cluster.nodes[0])

    poll(is_settled, SECONDS, "end of the repairs")


def assert_whole(node: NodeProcess, table: str) -> None:
    found = query(node, f"SELECT note FROM {table} ORDER BY id")
    assert found == [(note(table, key),) for key in range(ROWS)]


@pytest.mark.parametrize(
    ("table", "options"),
    [("homed", ""), ("hashed", "WITH (distribution = 'hash')")],
    ids=["homed", "hashed"],
)
def test_a_damaged_leader_is_mended_and_no_client_notices(
    cluster: ClusterProcess, table: str, options: str
) -> None:
    leader = cluster.nodes[0]
    fill([leader], *(f"{table}_{n}" for n in range(2 * len(STATEMENTS))), options=options)
    for number, text in enumerate(STATEMENTS):
        for place, node in enumerate(cluster.nodes[:2]):
            name = f"{table}_{2 * number + place}"
            with node.connect() as connection:
                for _ in range(3 * (number != 2)):  # Until it has a fast path, but no cached rows.
                    connection.execute(text.format(table=name, key=ROWS + 1))
                settle(cluster)
                before = repair_count(leader, "mended", "replaced")
                damage(leader, name, 7)
                found = connection.execute(text.format(table=name, key=7)).fetchall()
            assert found == [(note(name, 7),)]
            settle(cluster)
            assert_whole(leader, name)
            poll(lambda n=before: repair_count(leader, "mended", "replaced") > n, SECONDS, "repair")
    kinds = {kind for (kind,) in query(leader, "SELECT kind FROM nodedb_internal.events")}
    assert {"replica damaged", "replica repaired"} <= kinds


def test_replicas_that_are_damaged_in_different_rows_heal_each_other(
    cluster: ClusterProcess,
) -> None:
    fill(cluster.nodes, "each")
    for place, node in enumerate(cluster.nodes):
        damage(node, "each", place)
    assert_whole(cluster.nodes[1], "each")
    query(cluster.nodes[0], "UPDATE each SET n = 1")
    settle(cluster)
    assert_whole(cluster.nodes[2], "each")
    assert {row[3] for row in query(cluster.nodes[0], "CHECK CLUSTER REPLICAS WAIT")} <= {
        "ok",
        "repaired",
    }


def test_a_row_that_is_damaged_everywhere_fails_alone(cluster: ClusterProcess) -> None:
    fill(cluster.nodes, "lost", options="WITH (distribution = 'hash')")
    # A peer may still have the snapshot of an earlier repair open, and would send it again. It is
    # older than the table, so the replica that is rebuilt below would get the row from the log.
    for peer in cluster.nodes[1:]:
        peer.stop()
        peer.start()
    settle(cluster)
    for node in cluster.nodes:
        damage(node, "lost", 5)

    def read_at_all_nodes() -> None:
        for node in cluster.nodes:
            with pytest.raises(psycopg.errors.DataCorrupted) as caught:
                query(node, "SELECT note FROM lost WHERE id = 5")
            assert "backup" in caught.value.diag.message_hint
            assert query(node, "UPDATE lost SET n = 1 WHERE id = 6 RETURNING n") == [(1,)]

    read_at_all_nodes()
    settle(cluster)
    counts = [repair_count(node, "failed", "replaced") for node in cluster.nodes]
    read_at_all_nodes()
    assert [repair_count(node, "failed", "replaced") for node in cluster.nodes] == counts

    # A replica can still be rebuilt, and the row does not vanish from it.
    rebuilt = cluster.nodes[0]
    rebuilt.kill()
    data_file(rebuilt.store).write_bytes(bytes(2 * PAGE_BYTES))
    rebuilt.start()
    settle(cluster)
    read_at_all_nodes()
    query(rebuilt, "DROP TABLE lost")


@pytest.mark.parametrize(
    ("table", "options"),
    [("gone_homed", ""), ("gone_hashed", "WITH (distribution = 'hash')")],
    ids=["homed", "hashed"],
)
def test_a_lost_row_is_deleted_by_its_key(
    cluster: ClusterProcess, table: str, options: str
) -> None:
    first = cluster.nodes[0]
    query(
        first,
        f"CREATE TABLE {table} (id int PRIMARY KEY, note text, n int UNIQUE, "
        f"d numeric UNIQUE, tags int[], UNIQUE (n, d)) {options};"
        f"CREATE INDEX ON {table} (d); CREATE INDEX ON {table} USING gin (tags)",
    )

    def insert(key: int, text: str) -> str:
        n = key if key % 2 else "NULL"
        return f"INSERT INTO {table} VALUES ({key}, '{text}', {n}, {n}, '{{{key}}}')"

    for key in range(10):
        query(first, insert(key, note(table, key)))
    fill(cluster.nodes, f"{table}_later")
    for node in cluster.nodes:
        for key in range(9):
            damage(node, table, key)
    delete = f"DELETE FROM {table} WHERE id = %s"

    def replace_row(connection: psycopg.Connection, key: int, level: str) -> bool:
        try:
            connection.execute(f"BEGIN ISOLATION LEVEL {level}")
            assert connection.execute(delete, [key]).rowcount == 1
            connection.execute(insert(key, "restored"))
            connection.execute("COMMIT")
        except psycopg.errors.SerializationFailure:  # The first read costs a change of leader.
            connection.execute("ROLLBACK")
            return False
        return True

    for key, node in enumerate(cluster.nodes):
        with node.connect() as connection:
            for _ in range(8):  # Until it has a fast path.
                connection.execute(delete, [ROWS])
            with pytest.raises(psycopg.errors.DataCorrupted, match="DELETE by its key"):
                connection.execute(f"{delete} RETURNING note", [key])
            assert connection.execute(delete, [key]).rowcount == 1
            for other, level in ((key + 3, "READ COMMITTED"), (key + 6, "SERIALIZABLE")):
                poll(partial(replace_row, connection, other, level), SECONDS, "commit")
    settle(cluster)
    for node in cluster.nodes:
        found = query(node, f"SELECT id, note FROM {table} ORDER BY id")
        assert found == [*((key, "restored") for key in range(3, 9)), (9, note(table, 9))]
    assert {row[3] for row in query(first, "CHECK CLUSTER INDEXES")} == {"ok"}
    query(first, f"DROP TABLE {table}")


def test_a_lost_row_stays_while_a_slot_needs_it(cluster: ClusterProcess) -> None:
    first = cluster.nodes[0]
    fill(cluster.nodes, "slotted")
    query(first, "SELECT pg_create_logical_replication_slot('needs', 'pgoutput')")
    for node in cluster.nodes:
        damage(node, "slotted", 5)

    def is_deleted() -> bool:
        with contextlib.suppress(psycopg.errors.DataCorrupted):
            query(first, "DELETE FROM slotted WHERE id = 5")
            return True
        return False

    assert not is_deleted()
    query(first, "SELECT pg_drop_replication_slot('needs')")
    poll(is_deleted, SECONDS, "deletion")
    query(first, "DROP TABLE slotted")


def zero_page_with(store: Path, text: str) -> None:
    data, at = data_file(store).read_bytes(), -1
    with data_file(store).open("r+b") as file:
        while (at := data.find(text.encode(), at + 1)) >= 0:
            os.pwrite(file.fileno(), bytes(PAGE_BYTES), at - at % PAGE_BYTES)


def test_a_member_rebuilds_a_damaged_data_file(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    fill([node], "paged")
    fill([node], "paged_later")  # A start may take the newest commit back.
    settle(cluster)
    before = node.log_path.read_text()
    zero_page_with(node.store, note("paged", 100))
    assert_whole(cluster.nodes[1], "paged")
    with contextlib.suppress(psycopg.Error):  # That node may have read its own replica.
        assert_whole(node, "paged")

    def has_rebuilt() -> bool:
        if node.has_ended:  # LMDB either reports the page or aborts.
            node.wait()
            node.start()
        text = node.log_path.read_text()
        return "ready: node" in text[len(before) :].partition("rebuilds its replicas")[2]

    poll(has_rebuilt, SECONDS, "new data file")
    settle(cluster)
    assert_whole(node, "paged")
    poll(lambda: not (node.store / "data.damaged").exists(), SECONDS, "removal of the old file")


def test_a_replacement_goes_on_after_a_restart(cluster: ClusterProcess) -> None:
    node = cluster.nodes[0]
    fill([node], "marked")
    node.stop()
    engine = LmdbEngine(str(node.store / "data"))
    for group_id in (0, 1):
        store_withdrawal(engine, group_id, Withdrawal("it differs"))
    engine.space("group1.rows").delete_range(b"", None, 1 << 30)
    engine.space("metadata.descriptors").delete_range(b"\0" * 6 + b"\x40", None, 1000)
    engine.close()
    node.start()
    settle(cluster)
    assert_whole(node, "marked")
    poll(lambda: repair_count(node, "replaced") == 2, SECONDS, "count of both repairs")


def test_a_standalone_node_refuses_a_damaged_data_file(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        fill([node], "alone")
        fill([node], "alone_later")  # A start may take the newest commit back.
        node.signal(signal.SIGABRT)
        node.wait()
        assert "Aborted" in (node.store / "crash").read_text()
        zero_page_with(node.store, note("alone", 100))
        before = data_file(node.store).read_bytes()
        with pytest.raises(NodeFailed, match=r"is damaged: page \d+ is damaged.* restore a backup"):
            node.start()
        assert data_file(node.store).read_bytes() == before
