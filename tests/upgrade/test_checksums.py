"""The store of a release opens, and its values gain checksums while the node serves."""

from pathlib import Path

import pytest
from psycopg.errors import DataCorrupted

from tests.lib.cluster_process import wait_for
from tests.lib.flipped_bits import flip_in_store
from tests.lib.node_process import NodeProcess, running
from tests.lib.releases import RELEASES

CONTENT = "SELECT count(*), md5(string_agg(id || v, '' ORDER BY id)) FROM t"


@pytest.mark.every_run
@pytest.mark.sample(1)
@pytest.mark.parametrize("commit", [*RELEASES[:2], "b0ae925"])
def test_a_store_gains_checksums(tmp_path: Path, release, commit: str) -> None:
    old = NodeProcess(tmp_path / "store")
    old.environment = release(commit)
    try:
        with old.start().connect() as connection:
            connection.execute("CREATE TABLE t (id int PRIMARY KEY, v text)")
            connection.execute(
                "INSERT INTO t SELECT n, 'row ' || n || '.' FROM generate_series(1, 20000) n"
            )
            for number, length in ((1, 4000), (2, 4066), (3, 50_000), (4, 600_000)):
                connection.execute(f"UPDATE t SET v = repeat('x', {length}) WHERE id = {number}")
            expected = connection.execute(CONTENT).fetchall()
    finally:
        old.kill()
    with running(old.store) as node:
        assert node.connect().execute(CONTENT).fetchall() == expected
        node.kill()
        assert node.start().connect().execute(CONTENT).fetchall() == expected
        wait_for(lambda: node.metric("nodedb_values_without_checksum") == 0, 60, "checksums")
        assert node.connect().execute(CONTENT).fetchall() == expected
        node.close_connections()
        assert node.stop() == 0
        flip_in_store(old.store, b"row 12345.")
        with pytest.raises(DataCorrupted, match=r"\(id\)=\(12345\)"):
            node.start().connect().execute(CONTENT)
        node.close_connections()
