"""Shapes on three nodes: each node finds through the index what a scan finds, in few rows."""

import pytest

from tests.cluster import test_remote_rows

pytest.importorskip("shapely")
pytest.importorskip("pyproj")

cluster = test_remote_rows.cluster
PLACES = """
CREATE TABLE places (tenant int, id int, g geometry(Point, 4326), PRIMARY KEY (tenant, id))
    WITH (distribute_by = 'tenant');
INSERT INTO places
    SELECT n % 50, n, ST_Point(n * 7919 % 1009 / 1000.0, n * n % 997 / 1000.0, 4326)
    FROM generate_series(1, 1500) n;
CREATE INDEX ON places USING gist (g);
CREATE INDEX ON places USING gist ((g::geography));
ANALYZE places"""
HERE = "ST_Point(0.5, 0.5, 4326)"
SEARCHES = (
    f"SELECT id FROM {{0}} p WHERE ST_Intersects(ST_Buffer({HERE}, 0.05), g) ORDER BY id",
    f"SELECT id FROM {{0}} p WHERE ST_DWithin(g::geography, {HERE}, 5000) ORDER BY id",
    f"SELECT id FROM {{0}} p ORDER BY g <-> {HERE}, id LIMIT 10",
    f"SELECT id FROM {{0}} p ORDER BY g::geography <-> {HERE}::geography, id LIMIT 10",
    "SELECT p.id FROM places o JOIN {0} p ON ST_DWithin(o.g, p.g, 0.04)"
    " WHERE o.tenant = 7 AND o.id = 107 ORDER BY 1",
)
READ = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'places'"


def test_every_node_searches_a_sharded_table(cluster) -> None:
    with cluster.nodes[0].connect() as first:
        for statement in ("CREATE EXTENSION postgis", *PLACES.split(";")):
            first.execute(statement)
        scanned = "(SELECT * FROM places OFFSET 0)"
        expected = [first.execute(each.format(scanned)).fetchall() for each in SEARCHES]
    assert all(expected)
    for node in cluster.nodes:
        with node.connect() as client, client.transaction():
            for search, rows in zip(SEARCHES, expected, strict=True):
                (before,) = client.execute(READ).fetchone()
                assert client.execute(search.format("places")).fetchall() == rows, search
                assert client.execute(READ).fetchone()[0] - before <= 100, search
