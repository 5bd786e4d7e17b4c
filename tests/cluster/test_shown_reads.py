"""A statement counts its reads from disk, whichever nodes run it and lead its rows."""

import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.cold_nodes import FLAGS, PAGE_BYTES, make_cold, slow_reads
from tests.lib.shown_reads import BLOCK_BYTES, TABLE, assert_counted, database_reads

SPREAD = (
    "CREATE TABLE spread (id int PRIMARY KEY, n int, pad text) WITH (distribution = 'hash')",
    "INSERT INTO spread SELECT n, 0, repeat(md5(n::text), 99) FROM generate_series(1, 3000) n",
)
BLOCKS = "SELECT coalesce(sum(shared_blks_read), 0)::int FROM public.pg_stat_statements"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cold"), 3, *FLAGS, "--num-groups", "3") as found:
        first = found.nodes[0]
        for statement in (*SPREAD, *TABLE):
            query(first, statement)
        for node in found.nodes:
            query(node, "CHECKPOINT")
        for node in found.nodes:
            make_cold(node)
        found.start()
        wait_for(found.is_whole, 60, "all voters")
        leaders = "SELECT count(DISTINCT leader_id) FROM [SHOW RAFT GROUPS] WHERE group_id > 0"
        wait_for(lambda: query(first, leaders) == [(3,)], 90, "a lead at each node")
        yield found


def assert_rows_counted(cluster, node, text, parameters, row_count):
    """Run a statement with each parameter, and see how the views grow at another node.

    Each row has a page of its own, which background work may have read. That work also makes the
    nodes' metrics grow, so they are only an upper bound.
    """
    other = next(each for each in cluster.nodes if each is not node)
    ((blocks,),), (own, ms) = query(other, BLOCKS), database_reads(other)
    connection = node.connect()
    with slow_reads(cluster.nodes) as reads:
        for parameter in parameters:
            connection.execute(text, (parameter,), prepare=True)
    ((blocks_now,),), (own_now, ms_now) = query(other, BLOCKS), database_reads(other)
    for grown in (blocks_now - blocks, own_now - own):
        assert grown * BLOCK_BYTES >= 0.7 * row_count * PAGE_BYTES
        assert_counted(grown, reads, share=0)
    assert ms_now - ms >= 0.7 * len(parameters), "each read is delayed by a millisecond"


@pytest.mark.parametrize("place", range(3))
@pytest.mark.parametrize("table", ["wide", "spread"])
def test_reads_count_once(cluster, table, place):
    node, first = cluster.nodes[place], 1000 * place
    point = f"SELECT pad FROM {table} WHERE id = %s"
    assert_rows_counted(cluster, node, point, range(first + 1, first + 100, 5), 20)
    locked = f"SELECT pad FROM {table} WHERE id = %s FOR UPDATE"
    assert_rows_counted(cluster, node, locked, range(first + 101, first + 200, 5), 20)
    scan = f"SELECT max(pad) FROM {table} WHERE id = ANY(%s)"
    assert_rows_counted(cluster, node, scan, [list(range(first + 200, first + 400))], 200)


def test_explain_has_the_reads_of_all_leaders(cluster):
    text = "EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) SELECT sum(length(pad)) FROM spread WHERE n = 0"
    with slow_reads(cluster.nodes) as reads:
        (((explained,),),) = query(cluster.nodes[1], text)
    assert sum(each.fetched_pages > 100 for each in reads) > 1, "several nodes have to lead"
    assert_counted(explained["Plan"]["Shared Read Blocks"], reads)
