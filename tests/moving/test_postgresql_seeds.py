"""Handwritten scripts for PostgreSQL: COPY with options, and rows that sequences number."""

from nodedb.cli.importer import staging
from nodedb.cli.sql_client import SqlClient

TABLE = "CREATE TABLE t (id int, note text);\n"


def test_copy_takes_options_in_every_syntax(importer, monkeypatch) -> None:
    monkeypatch.setattr(staging, "BATCH_ROWS_MAX", 1)
    copies = {
        "COPY t FROM stdin DELIMITER '|';": "1|a\\|b\n2|c\\\nGO",
        "copy t from stdin using delimiters ';' with null as '';": "3;",
        "COPY t (note, id) FROM STDIN CSV HEADER FORCE NOT NULL note;": 'x,y\n"a\n""\nb",4\n,5',
        r"COPY t FROM stdin (FORMAT csv, QUOTE '''', ESCAPE '\', FREEZE);": "6,'a\\'\nb'",
        "COPY t FROM stdin (ENCODING 'latin1', HEADER match) WHERE id < 8;": "id\tnote\n7\tü\n8\t",
        r"\copy t from stdin with csv": "9,z",
    }
    script = TABLE + "".join(f"{head}\n{rows}\n\\.\n" for head, rows in copies.items())
    assert "8 rows" in importer.text(script.encode("latin1")).listed
    notes = {1: "a|b", 2: "c\nGO", 3: None, 4: 'a\n"\nb', 5: "", 6: "a'\nb", 7: "ü", 9: "z"}
    assert dict(importer.rows("TABLE t")) == notes


def test_faults_are_listed_with_their_lines(importer) -> None:
    listed = importer.text(
        TABLE + 'COPY t FROM stdin CSV;\n1,a\n2,"b\nb"\nx,c\n4,d\n\\.\n'
        "COPY t FROM stdin DELIMITER '||';\n5||e\n\\.\n"
        "COPY t FROM stdin (HEADER match);\nnote\tid\n6\t6\n\\.\n"
        "COPY t FROM stdin BINARY;\n\\.\n"
        "CREATE TABLE parcel (shape outline);\n",
        "--keep-going",
        status=3,
    ).listed
    assert importer.rows("SELECT id FROM t ORDER BY id") == [(1,), (2,), (4,)]
    causes = {
        6: '"x"',
        9: "one-byte",
        12: "mismatch",
        16: "binary",
        18: '"outline" does not exist',
    }
    for (number, cause), line in zip(causes.items(), listed.splitlines()[:-1], strict=True):
        assert f"dump.sql:{number}: refused" in line
        assert cause in line


def test_the_advice_for_a_copy_from_a_file(importer) -> None:
    copies = "COPY t FROM '/data/t.csv' CSV HEADER;\n\\copy t (id, note) from t.csv csv header\n"
    listed = importer.text(TABLE + copies, "--keep-going", status=3).listed
    assert listed.count("write FROM stdin, and put the file's lines and a line") == 2
    assert "psql" not in listed


def test_inserts_that_leave_out_their_numbers_are_batched(importer, monkeypatch) -> None:
    script = """CREATE TABLE t (id bigserial, n int, other int GENERATED ALWAYS AS IDENTITY,
        twice int GENERATED ALWAYS AS (abs(n) * 2) STORED, made timestamptz DEFAULT now());"""
    script += "".join(f"INSERT INTO t (n) VALUES ({n});" for n in range(1, 200))
    script += "".join(f"INSERT INTO t (id, n) VALUES (DEFAULT, {n});" for n in range(200, 301))
    script += "CREATE TABLE last AS SELECT currval('t_id_seq');"
    sent, run = [], SqlClient.run
    monkeypatch.setattr(SqlClient, "run", lambda self, sql: sent.append(sql) or run(self, sql))
    importer.text(script)
    assert sum(sql.startswith("INSERT") for sql in sent) == 20
    right = "SELECT count(made) FROM t WHERE (id, other, twice) = (n, n, n * 2)"
    assert importer.rows(right) == importer.rows("TABLE last") == [(300,)]


def test_a_bad_row_uses_no_number_but_its_own(importer) -> None:
    script = "CREATE TABLE t (id bigserial, n int CHECK (n <> 26));\n"
    script += "".join(f"INSERT INTO t (n) VALUES ({n});\n" for n in range(1, 31))
    assert "dump.sql:27: refused" in importer.text(script, "--keep-going", status=3).listed
    assert importer.rows("SELECT count(*) FROM t WHERE id = n") == [(29,)]


def test_a_batch_that_begins_with_a_bad_row_does_not_rewind_its_sequence(importer) -> None:
    script = "CREATE TABLE t (id serial, n int); SELECT nextval('t_id_seq');\n"
    script += "SELECT setval('t_id_seq', 100, false);\n" + "INSERT INTO t VALUES (2, 0);\n" * 19
    script += "".join(f"INSERT INTO t (n) VALUES ('{n}');\n" for n in "x12x")
    importer.text(script, "--keep-going", status=3)
    assert importer.rows("SELECT id FROM t WHERE n > 0 ORDER BY n") == [(100,), (101,)]
