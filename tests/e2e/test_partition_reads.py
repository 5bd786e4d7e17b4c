"""The fast path finds each row's partition, and follows a change of the partitions."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster import test_exclusion

if TYPE_CHECKING:
    from tests.lib.cluster_process import ClusterProcess

alone = test_exclusion.alone


def test_a_prepared_read_turns_from_partition_to_partition(alone: ClusterProcess) -> None:
    with alone.nodes[0].connect() as reader, alone.nodes[0].connect() as other:
        other.execute(
            """CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
            CREATE TABLE low PARTITION OF t FOR VALUES FROM (MINVALUE) TO (10);
            CREATE TABLE high (n int, id int NOT NULL);
            ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (20) TO (30);
            CREATE TABLE rest PARTITION OF t DEFAULT;
            INSERT INTO t SELECT g, -g FROM generate_series(0, 30) g"""
        )

        def read(key: int) -> list[tuple[int]]:
            return reader.execute("SELECT n FROM t WHERE id = %s", (key,), prepare=True).fetchall()

        keys = (0, 9, 10, 20, 29, 19, 30, 5)
        assert [read(key) for key in keys] == [[(-key,)] for key in keys]
        assert read(31) == []
        with reader.transaction():
            assert read(25) == [(-25,)]
            with pytest.raises(psycopg.errors.LockNotAvailable):
                other.execute("BEGIN; LOCK ONLY t NOWAIT")
            other.execute("ROLLBACK")
        other.execute("ALTER TABLE t DETACH PARTITION high; INSERT INTO t VALUES (25, 1)")
        assert [read(25), read(26), read(25)] == [[(1,)], [], [(1,)]]
