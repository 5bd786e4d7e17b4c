"""IS NOT DISTINCT FROM pairs NULL with NULL, whichever way a join finds its partners."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

MATCH = "large.k IS NOT DISTINCT FROM few.k"
QUERIES = {
    f"SELECT few.id, large.id FROM few JOIN large ON {MATCH}": [(1, 5), (2, 0)],
    f"SELECT few.id, large.id FROM few LEFT JOIN large ON {MATCH}": [(1, 5), (2, 0), (3, None)],
    f"SELECT id FROM few WHERE EXISTS (SELECT FROM large WHERE {MATCH})": [(1,), (2,)],
    f"SELECT id FROM few WHERE NOT EXISTS (SELECT FROM large WHERE {MATCH})": [(3,)],
    f"SELECT id, (SELECT max(id) FROM large WHERE {MATCH}) FROM few": [(1, 5), (2, 0), (3, None)],
}


@pytest.mark.parametrize("index", ["INDEX ON large (k)", "UNIQUE INDEX ON large (k, id)"])
def test_an_index_does_not_lose_the_nulls(index: str) -> None:
    user = Sessions().user()
    user.run("CREATE TABLE few (id int PRIMARY KEY, k int)")
    user.run("INSERT INTO few VALUES (1, 5), (2, NULL), (3, -1)")
    user.run("CREATE TABLE large (id int PRIMARY KEY, k int)")
    user.run("INSERT INTO large SELECT n, nullif(n, 0) FROM generate_series(0, 2000) n")
    user.run(f"CREATE {index}")
    user.run("ANALYZE")
    for has_hash_joins in ("on", "off"):
        user.run(f"SET enable_hashjoin = {has_hash_joins}")
        for query, expected in QUERIES.items():
            assert user.run(f"{query} ORDER BY 1") == expected, query
