"""ANALYZE finds the same whether it decodes all rows or only those that it samples."""

import pytest

from nodedb.session.statements import maintenance
from sql.executor.statistics import analyze
from tests.unit.nodedb.session.session_world import Sessions

SHOWN = """SELECT null_frac, n_distinct, most_common_vals::text, histogram_bounds::text
    FROM pg_stats WHERE tablename = 't' ORDER BY attname"""


@pytest.mark.parametrize("before", ["SELECT", "BEGIN; UPDATE t SET id = -id WHERE id < 9"])
def test_the_sample_is_fair_and_that_of_decoded_rows(
    before: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(analyze, "ROWS_PER_TARGET", 3)
    user = Sessions(autovacuum="off").user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, half int, long text)")
    user.run(
        "INSERT INTO t SELECT n, CASE WHEN n > 1000 THEN n % 7 END,"
        " CASE WHEN n % 100 = 0 THEN repeat('x', 200000) END FROM generate_series(1, 2000) n"
    )
    user.run("ALTER TABLE t ADD later numeric DEFAULT 1.50")
    user.run(before)
    found = user.run(f"SELECT setseed(0.5); ANALYZE t; {SHOWN}")
    assert 0.4 < found[0][0] < 0.6
    assert user.run("SELECT reltuples FROM pg_class WHERE relname = 't'") == [(2000,)]
    monkeypatch.setattr(maintenance, "sample_stored", analyze._sample_decoded)
    assert user.run(f"SELECT setseed(0.5); ANALYZE t; {SHOWN}") == found


def test_equal_values_count_as_the_first_of_them() -> None:
    user = Sessions().user()
    user.run("CREATE TABLE t AS SELECT unnest('{3,NaN,1.0,0,1,NaN,2,1.00}'::numeric[]) AS a")
    assert user.run(f"ANALYZE t; {SHOWN}") == [(0, -0.625, "{1.0,NaN}", "{0,2,3}")]
