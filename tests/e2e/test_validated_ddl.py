"""A serializable transaction that changes only the catalog is validated like one with rows."""

import pytest
from psycopg import errors


@pytest.mark.parametrize("first", ["SELECT 1", "SELECT pg_current_xact_id()"])
@pytest.mark.parametrize("is_overtaken", [True, False])
def test_ddl_rests_on_what_was_read(node, first, is_overtaken):
    with node.connect() as migrator, node.connect() as other:
        other.execute("DROP TABLE IF EXISTS counted, made; CREATE TABLE counted (id int)")
        migrator.execute(f"BEGIN ISOLATION LEVEL SERIALIZABLE; {first}; TABLE counted")
        migrator.execute("CREATE TABLE made ()")
        if is_overtaken:
            other.execute("INSERT INTO counted VALUES (1)")
            with pytest.raises(errors.SerializationFailure):
                migrator.execute("COMMIT")
        else:
            migrator.execute("COMMIT")
        assert other.execute("SELECT to_regclass('made') IS NULL").fetchone() == (is_overtaken,)
        other.execute("INSERT INTO counted VALUES (2)")  # No read lock is left behind.


@pytest.mark.parametrize("count", [1, 17_000])
def test_ddl_with_locks_alone_commits_and_releases_them(node, count):
    with node.connect() as migrator, node.connect() as other:
        other.execute("DROP TABLE IF EXISTS locked, made; CREATE TABLE locked (id int PRIMARY KEY)")
        other.execute(f"INSERT INTO locked SELECT generate_series(1, {count})")
        migrator.execute("BEGIN; SELECT FROM locked FOR UPDATE; CREATE TABLE made (); COMMIT")
        assert other.execute("TABLE made").fetchall() == []
        assert other.execute("DELETE FROM locked WHERE id = 1").rowcount == 1
