"""MySQL's scripts as phpMyAdmin, other tools and people write them."""

import shlex

import pytest

from nodedb.cli.importer.staging import StagingDatabase
from tests.moving import facts
from tests.moving.importing import MYSQL_HEAD

EXPORT = """-- phpMyAdmin SQL Dump
-- version 5.2.1
START TRANSACTION;
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
CREATE TABLE `t` (`id` bigint(20) UNSIGNED NOT NULL) ENGINE=InnoDB;
INSERT INTO `t` (`id`) VALUES
(0),
(4);
CREATE TABLE `v` (
);
DROP TABLE IF EXISTS `v`;
CREATE ALGORITHM=UNDEFINED VIEW `v`  AS SELECT max(`t`.`id`) AS `id` FROM `t` ;
ALTER TABLE `t`
  ADD PRIMARY KEY (`id`);
ALTER TABLE `t`
  MODIFY `id` bigint(20) UNSIGNED NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=9;
COMMIT;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
"""
BY_HAND = """DROP SCHEMA IF EXISTS by_hand; CREATE SCHEMA by_hand; USE by_hand;
SELECT 'tables' AS 'INFO'; SHOW WARNINGS;
CREATE TABLE gone (a int); CREATE TABLE t (a int); DROP TABLE IF EXISTS gone, t;
CREATE TABLE t (name NVARCHAR(9), /*!50100 b blob,*/ period date, level tinyint(1) DEFAULT 2);
ALTER TABLE t ADD COLUMN e enum('1', '0', 'Big'), ADD c char(3), ADD r real(8,1);
TRUNCATE TABLE t; DELETE FROM t;
INSERT t VALUE (N'it''s é     ', /*!50100 0x00ff,*/'1962/2/18', 0, 2, 'a ', 0.17);
INSERT INTO t VALUES (n'/* a */' /* b, */, NULL, '09/01/02', 3, 'big', ' ', -2.25 -- the last
);
"""
BY_HAND_ROWS = [
    ["it's é   ", "00ff", "1962-02-18", "0", "0", "a", "0.2"],
    ["/* a */", None, "2009-01-02", "3", "Big", "", "-2.2"],
]
SERIALIZED = MYSQL_HEAD + "CREATE TABLE t (a text);\nINSERT INTO t VALUES ('s:4:\"\\0*\\0a\"');"


@pytest.fixture
def statements(monkeypatch):
    """What the import asks of the server, apart from COPY."""
    sent = []

    def recording(method):
        return lambda self, sql, *more: sent.append(sql) or method(self, sql, *more)

    for name in ("query", "attempt"):
        monkeypatch.setattr(StagingDatabase, name, recording(getattr(StagingDatabase, name)))
    return sent


def test_a_phpmyadmin_export_has_its_keys_before_its_rows(importer, statements):
    importer.text(EXPORT, "--strict")
    found = facts.of_nodedb(importer.connect())
    assert found["contents"]["t"]["rows"] == [["0"], ["4"]]
    assert found["contents"]["v"]["rows"] == [["4"]]
    assert (found["keys"], found["next"]) == (["primary t(id)"], {"t": 9})
    assert {"CREATE", "ALTER"} & {sql.split()[0] for sql in statements} == {"CREATE"}


def test_a_cut_export_is_imported_only_on_request(importer):
    for end in ("ALTER TABLE", ";\nCREATE TABLE `v`"):
        dump = importer.file(EXPORT.partition(end)[0])
        errors = importer.fails(dump, "--keep-going")
        assert "the dump is cut" in errors
        assert "--assume-complete" in errors
    importer.run(dump, "--assume-complete")
    assert importer.rows("SELECT count(*) FROM t") == [(2,)]


def test_old_versions_of_phpmyadmin_write_no_end_mark(importer):
    importer.text(EXPORT.replace("5.2.1", "3.2.4").partition("COMMIT")[0])
    assert importer.rows("TABLE v") == [(4,)]


def test_a_key_that_is_commented_out_is_not_added(importer):
    comment = "/*\nALTER TABLE `t`\n  ADD KEY `k` (`id`);\n*/"
    dump = importer.file(f"{EXPORT}COMMIT; {comment}")
    assert "dump.sql:20: this ALTER TABLE" in importer.fails(dump)
    importer.text(EXPORT + comment)
    assert facts.of_nodedb(importer.connect())["keys"] == ["primary t(id)"]


def test_a_script_written_by_hand(importer, statements):
    assert "1 table," in importer.text(BY_HAND.replace("USE by_hand;", "\nUSE by_hand")).listed
    assert facts.contents(importer.connect().cursor(), "t")["rows"] == BY_HAND_ROWS
    assert not [sql for sql in statements if sql.startswith("SELECT CAST")]


def test_the_source_reads_that_script_alike(source_server):
    with source_server.connect() as connection:
        cursor = connection.cursor()
        cursor.execute(BY_HAND)
        assert facts.contents(cursor, "t")["rows"] == BY_HAND_ROWS


def test_what_programs_would_write_is_listed(importer):
    script = """CREATE TABLE t (a int) ENGINE=InnoDB;
        CREATE TRIGGER early BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 2;
        INSERT INTO t VALUES (1);
        CREATE TRIGGER late BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 3;
        CREATE FUNCTION fill() RETURNS int RETURN 1; SELECT fill();
        DELETE FROM t;"""
    listed = importer.text(script, "--dry-run", status=1).listed
    assert ':3: left out: what trigger "early" writes' in listed
    assert 'what trigger "late"' not in listed
    assert ":5: refused: SELECT fill()" in listed
    assert ":6: refused: DELETE" in listed


def test_strings_without_escapes_are_not_misread(importer):
    dump = importer.file("SET sql_mode = 'NO_BACKSLASH_ESCAPES';" + SERIALIZED)
    assert "dump.sql:3: dump again without" in importer.fails(dump)


def test_the_first_refusal_names_all_options(importer):
    script = f"""{SERIALIZED}
        CREATE TABLE u (b tinyint(1) unsigned, c time, d date, e enum('x'), f text);
        INSERT INTO u VALUES (7, '30:00:00', '2020-01-00', '', 'é');"""
    dump = importer.file(script.encode("latin1"))
    errors = importer.fails(dump)
    assert 'dump.sql:3: refused: a row of "t": column a: a text cannot hold a NUL' in errors
    for column in "bcdef":
        assert f'dump.sql:5: refused: a row of "u": column {column}: ' in errors
    importer.run(dump, *shlex.split(errors.partition("add: ")[2]))
    assert importer.rows("SELECT a, b, c::text, d, e, f FROM t, u") == [
        (b's:4:"\0*\0a"', 7, "30:00:00", "2020-01-00", "", "é")
    ]


@pytest.mark.parametrize(("how", "value"), [("space", 's:4:" * a"'), ("remove", 's:4:"*a"')])
def test_nul_bytes_are_changed_on_request(importer, how, value):
    listed = importer.text(SERIALIZED, "--nul-bytes", how).listed
    assert 'dump.sql:3: changed: column a of "t": NUL bytes' in listed
    assert importer.rows("TABLE t") == [(value,)]


def test_bytes_and_bits_as_adminer_writes_them(importer):
    script = """CREATE TABLE t (a binary(2), b bit(3)) ENGINE=InnoDB;
        INSERT INTO t VALUES (UNHEX('00FF'), CONV('11', 2, 10) + 0), (NULL, sparkle());"""
    listed = importer.text(script, "--keep-going", status=3).listed
    assert ':2: refused: a row of "t": column b: ' in listed
    assert importer.rows("TABLE t") == [(b"\0\xff", "011")]


def test_a_zero_date_in_a_key_cannot_become_null(importer):
    script = "CREATE TABLE t (a date PRIMARY KEY); INSERT INTO t VALUES ('0000-00-00');"
    assert "add: --type t.a=text" in importer.fails(importer.file(MYSQL_HEAD + script))


TWO_MISFITS = rf"""{SERIALIZED}
    CREATE TABLE u (a text, b text); INSERT INTO u VALUES ('é\\', 'x'), ('\0', 'y');"""


@pytest.mark.parametrize("flags", [(), ("--keep-going",)])
def test_one_option_stands_for_all_types(importer, flags):
    dump = importer.file(TWO_MISFITS)
    assert importer.fails(dump).endswith("add: --widen-types\n")
    listed = importer.run(dump, "--widen-types", *flags).listed
    assert "dump.sql:4: changed: u.a: it becomes bytea" in listed
    assert importer.rows("TABLE u ORDER BY b") == [("é\\".encode(), "x"), (b"\0", "y")]
    assert importer.traces() == [importer.database]


def test_a_pipe_is_told_the_types_themselves(importer):
    _, errors = importer.start("-").communicate(TWO_MISFITS.encode())
    assert errors.endswith(b"add: --type t.a=bytea --type u.a=bytea\n")
    assert "pipe twice" in importer.run("-", "--widen-types", status=2).errors


def test_foreign_keys_get_the_indexes_that_mysql_adds(importer):
    importer.text("""CREATE TABLE t (a int PRIMARY KEY, b int, c int, UNIQUE KEY ab (a, b),
        FOREIGN KEY (a) REFERENCES t (a), FOREIGN KEY (b) REFERENCES t (a),
        FOREIGN KEY (b, c) REFERENCES t (a, b)) ENGINE=InnoDB;
        INSERT INTO t VALUES (1, 1, 1); ALTER TABLE t ADD FOREIGN KEY (c) REFERENCES t (a);""")
    indexes = importer.rows("SELECT indexname FROM pg_indexes WHERE tablename = 't' ORDER BY 1")
    assert indexes == [("ab",), ("t_b_c_idx",), ("t_c_idx",), ("t_pkey",)]


def test_bytes_get_no_fulltext_index(importer):
    script = SERIALIZED + "CREATE FULLTEXT INDEX f ON t (a);"
    assert "left out: index f" in importer.text(script, "--widen-types", status=3).listed


def test_times_are_written_with_their_declared_places(importer):
    importer.text("""CREATE TABLE t (a datetime(3), b time(2)) ENGINE=InnoDB;
        INSERT INTO t VALUES ('2024-01-31 10:00:00.5', '10:00:00');
        CREATE VIEW v AS SELECT concat(a, '|', b) FROM t;""")
    assert importer.rows("TABLE v") == [("2024-01-31 10:00:00.500|10:00:00.00",)]


COPYING = """CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, a text) ENGINE=InnoDB;
CREATE TABLE words (n int AUTO_INCREMENT PRIMARY KEY, b text, c int DEFAULT 7);
DROP TRIGGER IF EXISTS fill;
DELIMITER //
CREATE TRIGGER fill AFTER INSERT ON t FOR EACH ROW BEGIN
    INSERT INTO words (b, n) VALUES (new.a, NEW.`id`);
END//
DELIMITER ;
INSERT INTO t (a) VALUES ('x'); INSERT INTO t VALUES (5, NULL);
"""


def test_the_rows_that_a_trigger_copies(importer):
    listed = importer.text(COPYING, status=3).listed
    assert "what trigger" not in listed
    assert "2 tables, 4 rows" in listed
    assert importer.rows("TABLE words ORDER BY n") == [(1, "x", 7), (5, None, 7)]


@pytest.mark.parametrize(
    "change",
    [
        ("('x');", "('x'); DROP TRIGGER fill;"),
        ("('x');", "('x'); TRUNCATE words;"),
        ("DROP TRIGGER", "INSERT INTO t VALUES (2, 'early'); DROP TRIGGER"),
        ("AFTER", "BEFORE"),
        ("new.a", "upper(new.a)"),
        ("(b, n)", "(b, c)"),
        ("END//", "DELETE FROM words; END//"),
    ],
)
def test_a_copy_that_might_differ_is_listed(importer, change):
    assert 'what trigger "fill" writes' in importer.text(COPYING.replace(*change), status=3).listed
    assert importer.rows("TABLE words") == []


def test_latin1_has_the_bytes_that_windows_leaves_out(importer):
    script = (
        b"SET NAMES latin1; CREATE TABLE t (a text); INSERT INTO t VALUES ('\x80\x81\x9d\xe9');"
    )
    importer.text(script, "--from", "mysql")
    assert importer.rows("TABLE t") == [("€\x81\x9dé",)]


def test_a_default_or_formula_that_cannot_be_made_costs_only_itself(importer):
    script = f"""{MYSQL_HEAD}CREATE TABLE t (
        id int PRIMARY KEY,
        kept int DEFAULT 7,
        copied int DEFAULT (id + 1),
        doubled int AS (id * 2) STORED,
        drawn double AS (rand()) VIRTUAL);
        INSERT INTO t (id, kept, copied) VALUES (1, 2, 3);"""
    assert "dump.sql:7: refused: the formula of t.drawn" in importer.fails(importer.file(script))
    listed = importer.text(script, "--keep-going", status=3).listed
    assert "dump.sql:5: left out: the default of t.copied" in listed
    importer.connect().execute("INSERT INTO t (id) VALUES (2)")
    assert importer.rows("TABLE t ORDER BY id") == [(1, 2, 3, 2, None), (2, 7, None, 4, None)]


def test_a_table_with_an_unknown_type_needs_a_choice(importer):
    script = f"{MYSQL_HEAD}CREATE TABLE t (a sparkle);\nINSERT INTO t VALUES ('x');"
    errors = importer.fails(importer.file(script))
    assert 'dump.sql:2: refused: table "t"' in errors
    assert "as with --type t.a=text" in errors
    importer.text(script, "--type", "t.a=text")
    assert importer.rows("TABLE t") == [("x",)]
