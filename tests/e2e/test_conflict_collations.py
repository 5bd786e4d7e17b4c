"""ON CONFLICT with COLLATE takes only the indexes that compare as that collation does."""

import psycopg
import pytest


@pytest.mark.parametrize("key", ["x", "(x || '')"])
def test_another_collations_index_is_no_arbiter(connection: psycopg.Connection, key: str) -> None:
    connection.execute(
        "CREATE COLLATION any_case"
        " (provider = icu, locale = 'und-u-ks-level2', deterministic = false);"
        "CREATE TABLE u (x text);"
        f"CREATE UNIQUE INDEX ON u ({key} COLLATE any_case);"
        f'CREATE UNIQUE INDEX ON u ({key} COLLATE "C");'
        "INSERT INTO u VALUES ('a')"
    )
    insert = "INSERT INTO u VALUES ('{}') ON CONFLICT ({} COLLATE {}) DO NOTHING"
    with pytest.raises(psycopg.errors.UniqueViolation):
        connection.execute(insert.format("A", key, '"C"'))
    assert connection.execute(insert.format("A", key, "any_case")).rowcount == 0
    assert connection.execute(insert.format("a", key, '"C"')).rowcount == 0
    assert connection.execute(insert.format("b", key, '"C"')).rowcount == 1
