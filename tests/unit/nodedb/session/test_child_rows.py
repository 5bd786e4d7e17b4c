"""A foreign key finds its child rows whatever their keys are, and as they are now."""

import pytest

from sql.executor.node import BATCH_ROWS
from tests.unit.nodedb.session.session_world import Sessions


@pytest.mark.parametrize("index", ["", "CREATE INDEX ON c (p)"])
def test_a_cascade_sees_what_changed_in_later_batches_while_it_waited(index: str) -> None:
    sessions, last = Sessions(autovacuum="off"), BATCH_ROWS + 2
    deleter, writer = sessions.user(), sessions.user()
    writer.run(
        "CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1), (2);"
        "CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE SET NULL, v int);"
        f"INSERT INTO c SELECT g, 1, 0 FROM generate_series(1, {last}) g; {index}"
    )
    writer.run(f"BEGIN; UPDATE c SET v = 1 WHERE id IN (1, {last - 1})")
    deletion = deleter.start("DELETE FROM p WHERE id = 1")
    writer.run(f"UPDATE c SET p = 2 WHERE id = {last}; COMMIT")
    assert deletion.result() == "DELETE 1"
    found = writer.run(f"SELECT p, v FROM c WHERE id > {BATCH_ROWS} ORDER BY id")
    assert found == [(None, 1), (2, 0)]


@pytest.mark.parametrize(
    "index", ["", "CREATE INDEX ON c (b DESC, a)", "CREATE UNIQUE INDEX ON c (a, b)"]
)
def test_a_deferred_check_finds_keys_with_null_or_nan(index: str) -> None:
    user = Sessions().user()
    user.run(
        "CREATE TABLE p (a float8, b numeric, PRIMARY KEY (a, b)); INSERT INTO p VALUES (1, 1);"
        "CREATE TABLE c (a float8, b numeric,"
        f" FOREIGN KEY (a, b) REFERENCES p MATCH FULL INITIALLY DEFERRED); {index}"
    )
    for key in ("1, NULL", "NULL, 1", "'NaN', 1", "1, 'NaN'"):
        assert user.fails(f"INSERT INTO c VALUES ({key})").startswith("23503")
        user.run(f"DELETE FROM c; INSERT INTO c VALUES ({key}); UPDATE c SET a = 1, b = 1")
