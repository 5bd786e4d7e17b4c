"""A function's call has the same collations whether or not its body is inlined.

The expected rows are PostgreSQL's.
"""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

SCHEMA = """
CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE t (org text, c text COLLATE ci); INSERT INTO t VALUES ('ab', 'ab'), ('AB', 'AB')
"""


@pytest.fixture
def user():
    user = Sessions().user()
    user.run(SCHEMA)
    return user


@pytest.mark.parametrize("volatility", ["STABLE", "VOLATILE"])
def test_a_body_with_a_collation_may_still_be_stored(user, volatility):
    user.run(f"""CREATE FUNCTION f(x text) RETURNS text {volatility} RETURN lower(x) COLLATE "C";
        CREATE TABLE u (s text, g text GENERATED ALWAYS AS (f(s)) STORED);
        INSERT INTO u VALUES ('A'); CREATE UNIQUE INDEX ON u (f(s)); INSERT INTO u VALUES ('B')""")
    user.run("INSERT INTO u VALUES ('a'), ('b'), ('C') ON CONFLICT DO NOTHING")
    assert user.run("SELECT * FROM u ORDER BY s") == [("A", "a"), ("B", "b"), ("C", "c")]
    assert user.run("SELECT s FROM u WHERE f(s) = 'b'") == [("B",)]
