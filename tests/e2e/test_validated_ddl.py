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


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("SAVEPOINT s", "ROLLBACK TO s; INSERT INTO parts VALUES (2)"),
        ("SAVEPOINT s", "RELEASE s; INSERT INTO parts VALUES (2)"),
        ("TRUNCATE parts", "SELECT"),
    ],
)
def test_a_writer_is_validated_even_if_it_was_read_only_when_it_read(node, before, after):
    with node.connect() as writer, node.connect() as other:
        other.execute("CREATE TABLE orders (id int); CREATE TABLE parts AS SELECT 1 AS id")
        writer.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        for text in before, "SET TRANSACTION READ ONLY", "TABLE orders":
            writer.execute(text)
        other.execute("INSERT INTO orders VALUES (1)")
        with pytest.raises(errors.SerializationFailure):
            writer.execute(f"{after}; COMMIT")
        writer.execute("ROLLBACK")
        assert other.execute("TABLE parts").fetchall() == [(1,)]


@pytest.mark.parametrize(
    "text",
    [
        "ANALYZE busy",
        "SELECT 1; ANALYZE busy",
        "ALTER TABLE busy VALIDATE CONSTRAINT positive",
        "ALTER TABLE busy VALIDATE CONSTRAINT known",
    ],
)
def test_maintenance_does_not_conflict_with_the_writes_that_it_admits(node, text):
    with node.connect() as maintainer, node.connect() as other:
        other.execute(
            """CREATE TABLE busy (id int PRIMARY KEY, boss int); INSERT INTO busy VALUES (1, 1);
            ALTER TABLE busy ADD CONSTRAINT positive CHECK (id > 0) NOT VALID,
                ADD CONSTRAINT known FOREIGN KEY (boss) REFERENCES busy NOT VALID"""
        )
        maintainer.execute(f"BEGIN ISOLATION LEVEL SERIALIZABLE; {text}")
        other.execute("INSERT INTO busy VALUES (2, 1)")
        assert maintainer.execute("COMMIT").statusmessage == "COMMIT"
