"""CSV files become tables: their dialects, their types, and the questions that they raise."""

import gzip
import re

import pytest

from nodedb.cli.importer import progress
from nodedb.cli.main import main
from tests.lib.cluster_process import running_cluster
from tests.moving.importing import Importer

PLAIN = 'id,name,price\n1,"Müller, J.",2.50\n2,"a ""b""\nc",\n'
SEMICOLONS = 'id;name;price\r\n1;Müller, J.;2,50\r\n2;"a ""b""\nc";\r\n'
DIALECTS = {
    "plain.csv": PLAIN,
    "bom.csv": PLAIN.encode("utf-8-sig"),
    "windows.csv": SEMICOLONS.encode("cp1252"),
    "declared.csv": "sep=;\r\n" + SEMICOLONS,
    "unicode.txt": SEMICOLONS.replace(";", "\t").encode("utf-16"),
    "mac.csv": SEMICOLONS.replace("\r\n", "\r"),
    "titled.csv": "Prices;;\r\nAs of;2024-01-31;\r\n;;\r\n" + SEMICOLONS + ";;\r\n",
    "noted.csv": "Prices;;\r\nDraft;;by Sales\r\n" + SEMICOLONS,
    "terminated.csv": SEMICOLONS.replace("\r\n", ";\r\n"),
    "spaced.csv": 'id, name, price\n1, "Müller, J.", 2.50\n2, "a ""b""\nc", \n',
    "escaped.csv": PLAIN.replace('""', '\\"'),
    "packed.csv.gz": gzip.compress(PLAIN.encode()),
}
UNCHANGED = ["007|12", "+4930123|+1555", "12E3|1E5", "1.2.10|3.4.11", "1.5|1,5", "NA|DE", "a\\n| b"]
UNCHANGED += ["2024-02-30|2024-02-01", "13/01/2024|01/13/2024", "192.168.100.200|10.100.100.100"]
UNCHANGED += ["2024-01-01 10:00Z|2024-01-01 10:00", "10:00:00.123456789|10:00:00"]
TYPED = {
    "9223372036854775807|NA": ["int8", "9223372036854775807", None],
    "9223372036854775808|0.10": ["numeric", "9223372036854775808", "0.10"],
    "1,234|1,234,567": ["int8", "1234", "1234567"],
    "1,234|-1.234,5": ["numeric", "1.234", "-1234.5"],
    "1\u202f234,5|1e-2": ["numeric", "1234.5", "0.01"],
    "01/02/2024|13/02/2024": ["date", "2024-02-01", "2024-02-13"],
    "0001-01-01|": ["date", "0001-01-01", None],
    "Sept 5, 2024|5-Jan-2024": ["date", "2024-09-05", "2024-01-05"],
    "1/2/2024|1/13/2024 12:05 AM": ["timestamp", "2024-01-02 00:00:00", "2024-01-13 00:05:00"],
    "2024-01-01T10:00+02:00|": ["timestamptz", "2024-01-01 08:00:00+00", None],
    "TRUE|false": ["bool", "true", "false"],
    '""|': ["text", "", None],
    **{values: ["text", *values.split("|")] for values in UNCHANGED},
}


def written(importer: Importer, content: str | bytes, name: str = "t.csv"):
    path = importer.folder / name
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def test_dialects_give_the_same_table(importer: Importer) -> None:
    for name, content in DIALECTS.items():
        written(importer, content, name)
    listed = importer.run(importer.folder).listed
    assert 'titled.csv:1: changed: table "titled": "Prices" is taken for a title' in listed
    assert "windows.csv:2: changed: the encoding: it is read as Windows-1252" in listed
    for name in DIALECTS:
        assert importer.columns(name.partition(".")[0]) == {
            "id": ["int8", "1", "2"],
            "name": ["text", "Müller, J.", 'a "b"\nc'],
            "price": ["numeric", "2.50", None],
        }, name


def test_types_keep_every_value(importer: Importer) -> None:
    columns = [[f"c{n}", *values.split("|")] for n, values in enumerate(["1|2", *TYPED])]
    importer.run(written(importer, "\n".join(map(";".join, zip(*columns, strict=True)))))
    _, *found = importer.columns("t").values()
    assert dict(zip(TYPED, found, strict=True)) == TYPED


def test_the_last_row_counts(importer: Importer) -> None:
    path = written(importer, "a,b\n" + "1,01/02/2024\n" * 5000 + "x,13/02/2024\n")
    assert 't.csv:5002: changed: column t.a: "x" is not a number' in importer.run(path).listed
    assert importer.rows("SELECT max(a), min(b)::text FROM t") == [("x", "2024-02-01")]


def test_awkward_names(importer: Importer) -> None:
    long = "ä" * 40
    importer.run(written(importer, f",Unit Price,unit price,xmin,{long},{long}b\n1,2,3,4,5,6\n"))
    expected = ["column_1", "unit_price", "unit_price_2", "xmin_2", long[:31], long[:29] + "_2"]
    assert list(importer.columns("t")) == expected
    assert importer.rows("SELECT col_description('t'::regclass, 6)") == [(long + "b",)]


@pytest.mark.parametrize(
    ("content", "place", "answer", "last_value"),
    [
        ('a,b\n"x\ny",\nz,01/02/2024', "4: column t.b", "--date-order dmy", "2024-02-01"),
        ("a,b\n1,12/31/49", "2: column t.b", "--first-year 1950", "2049-12-31"),
        ('a,b\n1,"1,234"', "2: column t.b", "--decimal-mark point", "1234"),
        ("a;b\n1;1.234", "2: column t.b", "--decimal-mark comma", "1234"),
        ("land,2020,2021\nx,1,2", "1: does", "--header t=1", "2"),
        ("a,b\n1,2\n3,4\n5,6,7", "4: refused", "--ragged", "7"),
        ("a,b\n1,2\n3", "3: refused", "--ragged", None),
        ('a,b\n1,"x\n2,y', "2: column 2", "--quoting none", "y"),
        ("name\nAl\nDoe, J\nZed", "3: what", "--delimiter none", "Zed"),
        ("a,b\n1,Москва".encode("cp1251"), "2: character 3", "--encoding cp1251", "Москва"),
    ],
)
def test_the_option_in_a_refusal_helps(importer, content, place, answer, last_value) -> None:
    path = written(importer, content)
    message = importer.fails(path)
    assert f"t.csv:{place}" in message
    assert answer in message
    importer.run(path, *answer.split())
    assert list(importer.columns("t").values())[-1][-1] == last_value


def test_minutes_and_seconds(importer: Importer) -> None:
    path = written(importer, "id,lap,race\n1,12:30,12:30\n2,3:05,45:10\n3,,1:02:03\n")
    listed = importer.run(path, "--dry-run").listed
    assert 't.csv:2: changed: column t.lap: "12:30" is read as hours and minutes' in listed
    advised = [f"--type={each}" for each in re.findall("--type '(.*?)'", listed)]
    assert "changed" not in importer.run(path, *advised).listed
    _, lap, race = importer.columns("t").values()
    assert lap == ["interval", "00:12:30", "00:03:05", None]
    assert race == ["interval", "00:12:30", "00:45:10", "01:02:03"]


def test_a_chosen_type_does_not_let_the_server_guess(importer: Importer) -> None:
    path = written(importer, "a,b\n007,01/02/2024\n008,01/13/2024\nTotal,\n")
    flags = ["--type", "t.a=int", "--type", "t.b=date", "--date-order", "t.b=dmy"]
    assert 't.csv:3: refused: a row of "t": column t.b' in importer.fails(path, *flags)
    importer.run(path, *flags, "--last-line", "2")
    assert importer.columns("t") == {"a": ["int4", "7"], "b": ["date", "2024-02-01"]}


def test_files_fill_the_tables_of_a_script(importer: Importer) -> None:
    importer.file(
        'CREATE TABLE parent (id serial PRIMARY KEY, "Zip" varchar(5));'
        "CREATE TABLE child (parent int REFERENCES parent, price numeric(5, 2));"
    )
    written(importer, "zip,id\n12345,7\n", "parent.csv")
    written(importer, "8;1,5\n", "child.csv")
    assert "Key (parent)=(8) is not present" in importer.fails(importer.folder)
    written(importer, "7;1,5\n", "child.csv")
    importer.run(importer.folder)
    assert importer.columns("child") == {"parent": ["int4", "7"], "price": ["numeric", "1.50"]}
    assert importer.rows("INSERT INTO parent DEFAULT VALUES RETURNING id") == [(8,)]


def test_adding_to_a_database_is_all_or_nothing(importer: Importer) -> None:
    importer.run(written(importer, PLAIN, "z.csv"))
    importer.connect().execute(
        "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC"
    )
    tables = "SELECT schemaname, tablename FROM pg_tables WHERE tablename IN ('t', 'z') ORDER BY 2"
    new = written(importer, PLAIN)
    assert '"z" exists' in importer.run(importer.folder, "--add", status=1).errors
    assert "--add takes only" in importer.text("DROP TABLE z;", "--add", status=1).errors
    importer.run(new, "--add", "--dry-run")
    assert importer.rows(tables) == [("public", "z")]
    assert "1 table, 2 rows" in importer.run(new, "--add").listed
    assert importer.columns("t") == importer.columns("z")
    assert importer.rows("SELECT has_table_privilege('public', 't', 'SELECT')") == [(True,)]
    assert importer.rows("SELECT 1 FROM pg_namespace WHERE nspname ~ 'import'") == []


@pytest.mark.timeout(600)
def test_an_ordinary_role_adds_a_table_in_a_cluster(importer: Importer) -> None:
    path = written(importer, "n\n" + "".join(f"{n}\n" for n in range(10_000)))
    with running_cluster(importer.folder) as cluster:
        connection = cluster.running()[0].connect()
        connection.execute("CREATE ROLE clerk LOGIN")
        connection.execute(f"CREATE DATABASE {importer.database} OWNER clerk")
        hosts = ",".join(f"{node.host}:{node.port}" for node in cluster.running())
        importer.run(path, "--add", "--url", f"postgresql://clerk@{hosts}/nodedb")
        for importer.node in cluster.running():
            assert importer.rows("SELECT count(*), max(n) FROM t") == [(10_000, 9_999)]


def test_every_line_of_progress_names_its_stage(importer: Importer, monkeypatch) -> None:
    monkeypatch.setattr(progress, "LINE_EVERY_SECONDS", -1.0)
    assert main(importer.arguments(written(importer, "a\n1\n"))) == 0
    lines = importer.capsys.readouterr().err.splitlines()
    assert lines
    assert [each for each in lines if not re.fullmatch(r"\w.*:( \d+ %,)? \d rows", each)] == []


@pytest.mark.parametrize("delimiter", [",", "\t"])
def test_a_bare_backslash_n_is_null_in_every_column(importer: Importer, delimiter: str) -> None:
    lines = ["id,n,word", r"1,\N,\N", r'2,\N,"\N"', r"3,7,a\tb", "4,NA,NA", r"\N,\N,\N"]
    listed = importer.run(written(importer, "\n".join(lines).replace(",", delimiter))).listed
    assert importer.columns("t") == {
        "id": ["int8", "1", "2", "3", "4", None],
        "n": ["int8", None, None, "7", None, None],
        "word": ["text", None, r"\N", r"a\tb", "NA", None],
    }
    assert '"NA" stays in a text column; --null NA' in listed
    assert ("load the file with COPY" in listed) == (delimiter == "\t")


@pytest.mark.parametrize("prices", [("9.50", "1.25"), ("9.50", "free"), ("$9.50", "$1.25")])
def test_commas_beside_decimal_points_may_be_lists(importer: Importer, prices: tuple) -> None:
    text = 'id,sizes,price\n1,"2,4",{}\n2,3,{}\n3,"1,5",7\n'.format(*prices)
    assert "--decimal-mark t.sizes=comma" in importer.run(written(importer, text)).listed
    importer.run(written(importer, text, "told.csv"), "--add", "--decimal-mark", "told.sizes=comma")
    importer.run(written(importer, text.replace("1,5", "1,05"), "proven.csv"), "--add")
    assert [importer.columns(name)["sizes"] for name in ("t", "told", "proven")] == [
        ["text", "2,4", "3", "1,5"],
        ["numeric", "2.4", "3", "1.5"],
        ["numeric", "2.4", "3", "1.05"],
    ]
