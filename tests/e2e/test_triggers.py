"""Triggers and rules among concurrent transactions, and on the fast path."""

from pathlib import Path

import psycopg
import pytest
from psycopg import errors

from tests.lib.actors import Stage, play
from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess, running

pytestmark = pytest.mark.timeout(90)

SCHEMA = """
CREATE TABLE stock (id int PRIMARY KEY, amount int, edits int DEFAULT 0);
CREATE TABLE seen (id int, amount int);
INSERT INTO stock VALUES (1, 10), (2, 20);
CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.amount = 0 THEN RETURN NULL; END IF;
    IF NEW.amount = -1 THEN NEW.id := -NEW.id; END IF;
    IF NEW.amount > 100 THEN INSERT INTO seen VALUES (NEW.id, OLD.amount); END IF;
    NEW.edits := NEW.edits + 1;
    RETURN NEW;
END $$;
CREATE TRIGGER count_edit BEFORE INSERT OR UPDATE ON stock
    FOR EACH ROW EXECUTE FUNCTION count_edit();
"""


@pytest.fixture
def db(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute(SCHEMA)
    return connection


def after_waiting(node: NodeProcess, *, held: str, waiting: str) -> None:
    """Run a statement that has to wait until another one's transaction commits."""

    async def script(stage: Stage) -> None:
        first, second = await stage.cast(2)
        await first.run(held)
        second.start(waiting)
        assert await stage.settle() == {second.process_id}
        await first.run("COMMIT")
        await second.end()
        await second.run("COMMIT")

    play(node, script)


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE stock SET amount = amount + 100 WHERE id = 1",
        "UPDATE stock SET amount = amount + 100 WHERE amount < 15",
        "INSERT INTO stock VALUES (1, 5)"
        " ON CONFLICT (id) DO UPDATE SET amount = stock.amount + 100",
        "MERGE INTO stock USING (SELECT 1) s (k) ON id = k"
        " WHEN MATCHED THEN UPDATE SET amount = amount + 100",
    ],
)
def test_a_trigger_fires_once_for_the_newest_row(
    node: NodeProcess, db: psycopg.Connection, statement: str
) -> None:
    after_waiting(node, held="UPDATE stock SET amount = 11 WHERE id = 1", waiting=statement)
    assert db.execute("TABLE seen").fetchall() == [(1, 11)]
    assert db.execute("SELECT * FROM stock WHERE id = 1").fetchall() == [(1, 111, 2)]


def test_no_trigger_fires_for_a_row_that_matches_no_more(
    node: NodeProcess, db: psycopg.Connection
) -> None:
    after_waiting(
        node,
        held="UPDATE stock SET amount = 16 WHERE id = 1",
        waiting="UPDATE stock SET amount = 200 WHERE amount < 15",
    )
    assert db.execute("TABLE seen").fetchall() == []


def test_a_key_that_a_trigger_changes_waits_for_its_readers(
    node: NodeProcess, db: psycopg.Connection
) -> None:
    after_waiting(
        node,
        held="SELECT FROM stock WHERE id = 1 FOR KEY SHARE",
        waiting="UPDATE stock SET amount = -1 WHERE id = 1",
    )
    assert db.execute("SELECT id FROM stock ORDER BY id").fetchall() == [(-1,), (2,)]


def test_a_writer_meets_the_trigger_that_it_has_waited_for(
    node: NodeProcess, db: psycopg.Connection
) -> None:
    after_waiting(
        node,
        held="CREATE TRIGGER again BEFORE INSERT ON stock"
        " FOR EACH ROW EXECUTE FUNCTION count_edit()",
        waiting="INSERT INTO stock VALUES (3, 3)",
    )
    assert db.execute("SELECT edits FROM stock WHERE id = 3").fetchall() == [(2,)]


def test_a_repeated_statement_has_each_effect_once(db: psycopg.Connection) -> None:
    def insert(key: int, amount: int) -> list:
        text = "INSERT INTO stock VALUES (%s, %s) RETURNING id, edits"
        return db.execute(text, (key, amount), prepare=True).fetchall()

    answers = [insert(key, amount) for key, amount in enumerate((5, 5, 5, 0, 101, -1), 3)]
    assert answers == [[(3, 1)], [(4, 1)], [(5, 1)], [], [(7, 1)], [(-8, 1)]]
    assert db.execute("TABLE seen").fetchall() == [(7, None)]
    db.execute("SET session_replication_role = replica")
    assert insert(9, 0) == [(9, 0)]


def test_waiting_events_go_to_temporary_files(db: psycopg.Connection) -> None:
    db.execute(
        "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON stock INITIALLY DEFERRED"
        " FOR EACH ROW EXECUTE FUNCTION count_edit()"
    )
    db.execute("SET query_memory_limit = '1MB'")
    fill = "INSERT INTO stock SELECT %s + g, 1 FROM generate_series(1, %s::int) g"
    db.execute(fill, (30000, 3000))
    db.execute("SET temp_file_limit = '64kB'; SET query_memory_limit = '256kB'")
    with pytest.raises(errors.ConfigurationLimitExceeded):
        db.execute(fill, (10, 20000))
    db.execute(fill, (10, 500))
    with pytest.raises(errors.ConfigurationLimitExceeded), db.transaction():
        for start in range(1000, 21000, 500):
            db.execute(fill, (start, 500))


MORE = """
CREATE TABLE lot (id int PRIMARY KEY, stock_id int REFERENCES stock ON DELETE CASCADE);
CREATE FUNCTION note_lot() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO seen SELECT OLD.id, count(*) FROM lot; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER note_lot AFTER DELETE ON lot INITIALLY DEFERRED
    FOR EACH ROW WHEN (OLD.id < 6) EXECUTE FUNCTION note_lot();
CREATE RULE first_lot AS ON INSERT TO stock
    DO ALSO (INSERT INTO lot VALUES (NEW.id, NEW.id); NOTIFY lots);
"""


def write_and_check(node: NodeProcess) -> None:
    query(node, "INSERT INTO stock SELECT g, 1 FROM generate_series(3, 40) g")
    assert query(node, "UPDATE stock SET amount = 101 WHERE id = 2 RETURNING edits") == [(1,)]
    query(node, "DELETE FROM stock WHERE id BETWEEN 4 AND 30")
    assert query(node, "SELECT * FROM seen ORDER BY id") == [(2, 20), (4, 11), (5, 11)]


def test_triggers_and_rules_outlast_a_restart(store: Path) -> None:
    with running(store) as node, node.connect() as connection:
        connection.execute(SCHEMA + MORE)
    with running(store) as node:
        write_and_check(node)
