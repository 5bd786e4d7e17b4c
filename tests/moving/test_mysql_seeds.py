"""Handwritten scripts for MySQL: duplicates, DELIMITER, and foreign keys to parts of keys."""

import psycopg
import pytest

from nodedb.cli.importer.staging import StagingDatabase
from tests.moving.importing import MYSQL_HEAD

SEEDS = r"""
CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, code varchar(9), n int DEFAULT 7, note text,
    seen datetime DEFAULT '2001-01-01' ON UPDATE CURRENT_TIMESTAMP, UNIQUE KEY (code(2)));
INSERT INTO t (code, n) VALUES ('aa', 1), ('bb', 2) ON DUPLICATE KEY UPDATE n = VALUES(n);
INSERT INTO t (code, n, note) VALUES ('AAx', 5, 'it''s\\\n'), ('cc', 3, NULL)
    ON DUPLICATE KEY UPDATE t.n = t.n + VALUES(`n`), note = concat(n, VALUES(note));
INSERT INTO t (code) VALUES ('bb') ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id);
INSERT IGNORE INTO t (code) VALUES ('dd');
INSERT IGNORE INTO t (code) VALUES ('DD');
INSERT IGNORE INTO t (code) VALUES ('ee');
INSERT INTO t (code) VALUES ('ff');
INSERT INTO t (id, code) VALUES (3, 'dd') ON DUPLICATE KEY UPDATE n = DEFAULT;
REPLACE INTO t (id, code, note) VALUES (8, 'ff', 'for two');
REPLACE INTO t (code, n) VALUES ('dd', 0);
"""
SEEDED = [
    (1, "aa", 6, "6it's\\\n", True),
    (2, "bb", 2, None, False),
    (3, "cc", 7, None, True),
    (8, "ff", 7, "for two", False),
    (10, "dd", 0, None, False),
]
DELIMITED = """
DELIMITER //
CREATE TABLE t (id int);
INSERT INTO t VALUES (1)//
DROP PROCEDURE IF EXISTS p;
CREATE PROCEDURE p() BEGIN IF 1 THEN DELETE FROM t; END IF; INSERT INTO t VALUES (9); END;
INSERT INTO t VALUES (2);
CREATE PROCEDURE q() INSERT INTO t VALUES (9);
INSERT INTO t VALUES (3); //
CREATE PROCEDURE r() BEGIN SELECT 1; INSERT INTO t VALUES (9); END;
INSERT INTO t VALUES (4);
"""
SCRIPTS = {
    "seeds": (SEEDS, "SELECT id, code, n, note, seen > '2002-01-01' FROM t ORDER BY id", SEEDED),
    "delimited": (DELIMITED, "SELECT id FROM t ORDER BY id", [(1,), (2,), (3,), (4,)]),
}
KEYED = MYSQL_HEAD + "CREATE TABLE t (id int PRIMARY KEY, n int);\n"
LOOSE = """CREATE TABLE p (id int {}, part int, PRIMARY KEY (id, part)) ENGINE=InnoDB;
CREATE TABLE c (id int, FOREIGN KEY (id) REFERENCES p (id) {});
INSERT INTO p VALUES (1, 1), (2, 1); INSERT INTO c VALUES (1), (2), (NULL);
"""


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_leaves_these_rows(importer, name) -> None:
    script, query, rows = SCRIPTS[name]
    listed = importer.text(script, status=3 * ("PROCEDURE" in script)).listed
    assert importer.rows(query) == rows
    assert f"{len(rows)} rows" in listed
    assert listed.count("left out: procedure") == script.count("CREATE PROCEDURE")
    assert importer.rows("SELECT relname FROM pg_class WHERE relname ~ 'nodedb import'") == []


@pytest.mark.parametrize("name", SCRIPTS)
def test_it_leaves_them_in_the_source_too(source_server, name) -> None:
    script, query, rows = SCRIPTS[name]
    database = source_server.run_script(name, script.encode())
    with source_server.connect(database) as source, source.cursor() as cursor:
        cursor.execute(query)
        assert list(cursor) == rows


def test_upserts_without_duplicates_are_one_batch(importer, monkeypatch) -> None:
    sizes, attempt = [], StagingDatabase.attempt_rows
    monkeypatch.setattr(
        StagingDatabase,
        "attempt_rows",
        lambda *given: sizes.append(len(given[3])) or attempt(*given),
    )
    upsert = "INSERT INTO t VALUES ({}, 1) ON DUPLICATE KEY UPDATE n = unheard_of();\n"
    importer.text(KEYED + "DELIMITER //\n" + "".join(map(upsert.format, range(50))))
    assert sizes == [50]


def test_an_upsert_is_carried_out_or_listed(importer) -> None:
    listed = importer.text(
        f"""{KEYED}INSERT INTO t VALUES (1, 1), (1, 2) AS new ON DUPLICATE KEY UPDATE n = new.n;
        INSERT INTO t VALUES (1, 5) AS new (a, b) ON DUPLICATE KEY UPDATE n = n * b;
        INSERT INTO t VALUES (1, 0) ON DUPLICATE KEY UPDATE n = (SELECT 1);
        INSERT IGNORE INTO t VALUES (2, 'two'), (3, 3);
        INSERT INTO t VALUES (4, 4) ON DUPLICATE KEY UPDATE m = 1;""",
        "--keep-going",
        status=3,
    ).listed
    assert importer.rows("TABLE t ORDER BY id") == [(1, 10), (3, 3)]
    assert 'dump.sql:5: refused: a row of "t": its key exists' in listed
    assert 'dump.sql:6: refused: a row of "t": column n' in listed
    assert 'dump.sql:7: refused: these rows of "t": table "t" has no column "m"' in listed


def test_the_body_of_a_cut_program_is_not_run(importer) -> None:
    dump = importer.file(DELIMITED.partition(" END;")[0])
    assert "dump.sql:6: the dump is cut" in importer.fails(dump)


def test_a_counter_that_is_referred_to_becomes_a_key(importer) -> None:
    assert "so it becomes one" in importer.text(LOOSE.format("AUTO_INCREMENT", "")).listed
    assert importer.rows("SELECT count(*) FROM pg_constraint WHERE contype = 'f'") == [(1,)]


@pytest.mark.parametrize(
    ("action", "left"), [("CASCADE", [5, None]), ("SET NULL", [None] * 3), ("RESTRICT", None)]
)
def test_triggers_enforce_a_reference_to_a_part_of_a_key(importer, action, left) -> None:
    listed = importer.text(LOOSE.format("", f"ON DELETE {action} ON UPDATE {action}")).listed
    assert "dump.sql:2: changed: foreign key" in listed
    connection = importer.connect()
    connection.execute("INSERT INTO p VALUES (1, 2); UPDATE p SET id = id; UPDATE c SET id = id")
    changes = ["DELETE FROM p WHERE part = 2", "UPDATE p SET id = 5 WHERE id = 2"]
    for sql in ["INSERT INTO c VALUES (3)", "UPDATE c SET id = 3", *([] if left else changes)]:
        with pytest.raises(psycopg.errors.ForeignKeyViolation):
            connection.execute(sql)
    if left:
        connection.execute(";".join(changes))
        assert importer.rows("SELECT array_agg(id ORDER BY id) FROM c") == [(left,)]


def test_such_triggers_ignore_case_and_the_operators_of_others(importer) -> None:
    columns = "`it's` varchar(9), found varchar(9) COLLATE utf8mb4_bin"
    dump = f"""
        CREATE TABLE p ({columns}, n int, PRIMARY KEY (`it's`, found, n)) ENGINE=InnoDB;
        CREATE TABLE c ({columns},
            FOREIGN KEY (`it's`, found) REFERENCES p (`it's`, found) ON UPDATE CASCADE);
        INSERT INTO p VALUES ('a', 'x', 1);
        INSERT INTO c VALUES ('orphan', 'x');
    """
    importer.text(dump, "--keep-going", status=3)
    with importer.connect() as connection:
        connection.execute("""
            CREATE FUNCTION trap(varchar, varchar) RETURNS bool LANGUAGE plpgsql
                AS 'BEGIN RAISE division_by_zero; END';
            CREATE OPERATOR = (LEFTARG = varchar, RIGHTARG = varchar, FUNCTION = trap);
            INSERT INTO c VALUES ('A', 'x');
            UPDATE c SET found = found;
            UPDATE p SET found = 'y';
        """)
        with pytest.raises(psycopg.errors.ForeignKeyViolation):
            connection.execute("INSERT INTO c VALUES ('a', 'Y')")
    assert sorted(importer.rows("TABLE c")) == [("a", "y"), ("orphan", "x")]


def test_such_triggers_lend_no_rights_to_a_new_owner(importer) -> None:
    importer.text(LOOSE.format("", "ON UPDATE CASCADE"))
    owner, connection = f"{importer.database}_owner", importer.connect()
    with connection.transaction(force_rollback=True):
        connection.execute(f"""
            CREATE ROLE {owner}; GRANT CREATE ON SCHEMA public TO {owner};
            ALTER TABLE p OWNER TO {owner}; ALTER TABLE c OWNER TO {owner}; SET ROLE {owner};
            ALTER TABLE c ADD writer text;
            CREATE FUNCTION sign_row() RETURNS trigger LANGUAGE plpgsql
                AS 'BEGIN NEW.writer = current_user; RETURN NEW; END';
            CREATE TRIGGER sign_row BEFORE UPDATE ON c FOR EACH ROW EXECUTE FUNCTION sign_row();
            UPDATE p SET id = 5 WHERE id = 2""")
        assert connection.execute("SELECT writer FROM c WHERE id = 5").fetchall() == [(owner,)]
        connection.execute("ALTER TABLE c ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="row-level security"):
            connection.execute("DELETE FROM p")  # It would not see the rows that refer to it.


@pytest.mark.parametrize(
    "remedy",
    ["GRANT SELECT, UPDATE ON p TO PUBLIC", "ALTER FUNCTION c_id_fkey_check SECURITY DEFINER"],
)
def test_such_triggers_need_rights_to_the_other_table(importer, remedy) -> None:
    importer.text(LOOSE.format("", ""))
    writer, connection = f"{importer.database}_writer", importer.connect()
    insert = f"SET ROLE {writer}; INSERT INTO c VALUES (1)"
    with connection.transaction(force_rollback=True):
        connection.execute(f"CREATE ROLE {writer}; GRANT INSERT ON c TO {writer}")
        with pytest.raises(psycopg.errors.InsufficientPrivilege), connection.transaction():
            connection.execute(insert)
        connection.execute(f"{remedy}; {insert}")


def test_an_orphan_of_such_a_reference_is_named(importer) -> None:
    dump = importer.file(LOOSE.format("", "") + "INSERT INTO c VALUES (3);")
    assert '(3) is not in "p"' in importer.fails(dump)
