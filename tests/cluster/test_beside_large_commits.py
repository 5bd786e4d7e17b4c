"""Feeds, backups, stale reads and reads of the past see all of a long commit, or none of it."""

from __future__ import annotations

import contextlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from cluster.follower_read import ReadRefusal
from tests.lib import planted_node
from tests.lib.archived import Archived
from tests.lib.cluster_process import PATIENT, query, running_cluster, wait_for
from tests.lib.forwarding import home_leader

pytestmark = [pytest.mark.distribution("auto"), pytest.mark.timeout(300)]

SECONDS = 90
ROWS = 5000
STEPS = 20
SUMMARY = "SELECT count(*), sum(n) FROM big"
UPDATE = "UPDATE big SET n = 1"
NONE, ALL = [(ROWS, 0)], [(ROWS, ROWS)]
SLOT = "SELECT pg_create_logical_replication_slot('s', 'test_decoding')"
CHANGES = "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)"
FORWARDED = "nodedb_follower_reads_forwarded_total"
NOW = "SELECT clock_timestamp()::text FROM pg_sleep(0.02)"


@contextlib.contextmanager
def braked_cluster(directory, *canaries):
    with pytest.MonkeyPatch.context() as monkeypatch, contextlib.ExitStack() as stack:
        planted_node.plant(monkeypatch, planted_node.brakes_long_commits, *canaries)
        # The archiver and the backups run in threads over real sockets, and an election would end
        # the commit that is held half applied.
        cluster = stack.enter_context(running_cluster(directory, 3, *PATIENT))
        monkeypatch.undo()
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        yield cluster


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(("home", True), id="home-journal"),
        pytest.param(("hash", True), id="hash-journal", marks=pytest.mark.slow),
        pytest.param(("home", False), id="home", marks=pytest.mark.slow),
        pytest.param(("hash", False), id="hash", marks=pytest.mark.slow),
    ],
)
def case(request, tmp_path_factory):
    """Return a new cluster, its tables' distribution, and whether to begin with a journal."""
    with braked_cluster(tmp_path_factory.mktemp("braked")) as cluster:
        yield cluster, *request.param


def make_tables(cluster, shape):
    clause = f"WITH (distribution = '{shape}')"
    query(cluster.nodes[0], "DROP TABLE IF EXISTS small, big")
    for name in ("small", "big"):
        query(cluster.nodes[0], f"CREATE TABLE {name} (id int PRIMARY KEY, n int) {clause}")
    query(cluster.nodes[0], "INSERT INTO small VALUES (1, 0)")
    for first in range(0, ROWS, 1000):
        query(cluster.nodes[0], f"INSERT INTO big SELECT {first} + generate_series(1, 1000), 0")


@contextlib.contextmanager
def amid_commit(cluster):
    """Keep an UPDATE of all rows half applied. Yields a pool, and a wait for further steps."""
    brake = cluster.nodes[0].store.with_name("brake")
    brake.touch()

    def take_steps(unless=bool):
        until = brake.stat().st_size + STEPS
        wait_for(lambda: brake.stat().st_size >= until or unless(), SECONDS, "further steps")

    with ThreadPoolExecutor(8) as pool:
        update = pool.submit(query, cluster.nodes[0], UPDATE)
        try:
            take_steps()
            yield pool, take_steps
        finally:
            brake.unlink()
        update.result()


def stale_readers(cluster):
    """Return a session at each node that has read the present rows from the node's replicas.

    One that has asked a leader may be ahead of them, and would then wait for the commit there.
    """

    def forwarded(node):
        return sum(node.metric(f'{FORWARDED}{{reason="{why}"}}') for why in ReadRefusal if why)

    def try_at(node):
        reader = node.connect(options="-c nodedb.read_consistency=eventual")
        before = forwarded(node)
        if summaries([reader]) == [NONE] and forwarded(node) == before:
            return reader
        return reader.close()

    return [wait_for(partial(try_at, node), SECONDS, "stale read") for node in cluster.nodes]


def summaries(readers):
    return [reader.execute(SUMMARY).fetchall() for reader in readers]


def await_commit(readers):
    def is_shown():
        found = summaries(readers)
        assert all(each in (NONE, ALL) for each in found), "a part of the commit"
        return found == [ALL] * len(readers)

    wait_for(is_shown, SECONDS, "stale read of the present")


def check_stale_reads(cluster, readers, take_steps):
    query(cluster.nodes[1], "UPDATE small SET n = n + 1")
    for _ in range(2):
        assert summaries(readers) == [NONE] * 3, "a part of the commit"
        take_steps()


def sizes_of_commits(lines):
    """Return how many rows of the large table each transaction has that has any."""
    text = "".join(line[:17] + "\n" for (line,) in lines)
    assert text.count("BEGIN") == text.count("COMMIT")
    return [count for each in text.split("COMMIT") if (count := each.count("public.big"))]


def test_canary_a_timestamp_is_closed_amid_the_chunks(tmp_path):
    with braked_cluster(tmp_path, planted_node.closes_above_intents) as cluster:
        make_tables(cluster, "home")
        readers = stale_readers(cluster)
        with (
            amid_commit(cluster) as (_, take_steps),
            pytest.raises(AssertionError, match="a part of the commit"),
        ):
            check_stale_reads(cluster, readers, take_steps)


def test_feeds_backups_and_stale_reads(case, tmp_path):
    """Without a journal at first, the slot and the archived log begin amid the commit."""
    cluster, shape, has_journal = case
    make_tables(cluster, shape)
    node, archived = cluster.nodes[2], Archived(cluster.nodes, tmp_path)
    readers, unlogged = stale_readers(cluster), Archived(cluster.nodes, tmp_path / "unlogged")

    def archive():
        archived.archiver.step()
        archived.back_up()
        archived.archiver.step()
        return archived.mark()

    if has_journal:
        query(node, SLOT)
        archive()
    with amid_commit(cluster) as (pool, take_steps):
        check_stale_reads(cluster, readers, take_steps)
        backup = pool.submit(unlogged.back_up)
        take_steps(backup.done)
        feed = pool.submit(query, node, CHANGES if has_journal else SLOT)
        moment = pool.submit(archive)
        take_steps(lambda: feed.done() and moment.done())
    await_commit(readers)
    query(node, "UPDATE big SET n = 2 WHERE id = 1")
    sizes = sizes_of_commits(feed.result()) if has_journal else []
    sizes += sizes_of_commits(query(node, CHANGES))
    assert sizes == [ROWS, 1] or (sizes == [1] and not has_journal)
    archived.mark()
    archived.archiver.step()
    archived.archiver.close()
    assert archived.compare_all() == 2 + has_journal
    for rows in (
        archived.rows(moment.result(), "big"),
        unlogged.rows(backup.result().timestamp, "big"),
    ):
        assert (len(rows), len({n for _, n in rows})) == (ROWS, 1)


def test_a_time_amid_a_long_commit_is_read_at_every_node_and_leader(case):
    """The commit was decided before that time, so all of it belongs to the past."""
    cluster, *_ = case
    make_tables(cluster, "home")
    leader = home_leader(cluster, "big")
    with amid_commit(cluster):
        ((moment,),) = query(leader, NOW)
        query(leader, "SELECT pg_sleep(0.02); UPDATE small SET n = 1")
    past = f"SELECT sum(big.n), max(small.n) FROM big, small AS OF SYSTEM TIME '{moment}'"
    assert [query(node, past) for node in cluster.nodes] == [[(ROWS, 0)]] * 3
    assert leader.stop() == 0
    assert [query(node, past) for node in cluster.running()] == [[(ROWS, 0)]] * 2
