"""SQLite compares dates as texts. A view gives its answers, or is listed."""

import contextlib
import itertools
import sqlite3

FORMS = {
    "day": "2024-01-0{}",
    "minute": "2024-01-0{} 00:00",
    "usual": "2024-01-0{} 00:00:00",
    "fine": "2024-01-0{} 00:00:00.000",
    "iso": "2024-01-0{}T00:00:00",
    "zulu": "2024-01-0{}T00:00:00.000Z",
    "utc": "2024-01-0{} 00:00:00+00:00",
}
SCRIPT = f"""
    CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, mixed DATETIME, d DATE, clock TIME, s TEXT,
        {", ".join(f"{name} DATETIME" for name in FORMS)});
    CREATE VIEW every AS SELECT * FROM t;
    CREATE VIEW latest AS SELECT id, max(fine) AS fine FROM (SELECT * FROM every) e GROUP BY id;
""" + "".join(
    f"INSERT INTO t VALUES ({n}, '{mixed.format(2)}', '2024-01-0{n}', '0{n}:00', '2024-01-02', "
    f"{', '.join(repr(form.format(n)) for form in FORMS.values())});"
    for n, mixed in zip((1, 2, 3), FORMS.values(), strict=False)
)


def assert_exact(importer, conditions: list[str], source: str = "t") -> None:
    outputs = ", ".join(f"{each} AS c{n}" for n, each in enumerate(conditions))
    script = f"{SCRIPT} CREATE VIEW v AS SELECT id, {outputs} FROM {source};"
    assert "changed" not in importer.text(script).listed
    query = "SELECT * FROM v ORDER BY id"
    with contextlib.closing(sqlite3.connect(":memory:")) as theirs:
        expected = theirs.executescript(script).execute(query).fetchall()
    ours = importer.connect()
    ours.execute("SET timezone = 'Asia/Tokyo'")
    for rows in zip(ours.execute(query), expected, strict=True):
        assert [name for name, a, b in zip(["id", *conditions], *rows, strict=True) if a != b] == []


def test_dates_are_compared_as_they_were_written(importer) -> None:
    conditions = """
        fine BETWEEN datetime('2024-01-01') AND datetime('2024-01-02'); day >= datetime(d)
        usual NOT BETWEEN '2024-01-01' AND '2024-01-02'; d < '2024-01-02 10:00'; iso > usual
        zulu > '2024-01-02 10:00'; fine IN ('2024-01-02', '2024-01-01 00:00:00.000'); d > '2024-01'
        clock >= time('02:00'); clock = '02:00:00'; s < minute; fine IS usual; fine LIKE '%.000'
        CASE fine WHEN usual THEN 1 ELSE 0 END; utc || zulu; fine > (SELECT min(d) FROM t)
        s + ' ' + s; d <= '2024-02-31'; date(mixed) = d
    """
    assert_exact(importer, conditions.strip().replace("\n", ";").split(";"))


def test_views_pass_the_spelling_on(importer) -> None:
    assert_exact(importer, ["fine <= datetime('2024-01-02')"], "latest")
    assert "to_char" not in importer.rows("SELECT pg_get_viewdef('v')")[0][0]


def test_a_subquery_needs_no_alias_to_pass_its_types_on(importer) -> None:
    conditions = ["x <= '2024-01-02'", "x || ''", "x > (SELECT min(d) FROM (SELECT * FROM t))"]
    source = "(SELECT * FROM (SELECT id, fine AS x FROM t WHERE x > '2024-01-01'))"
    assert_exact(importer, conditions, source)


def test_a_report_in_a_database_file_leaves_out_the_last_day_of_its_period(importer) -> None:
    path, query = importer.folder / "reports.db", "SELECT * FROM report ORDER BY 1"
    with contextlib.closing(sqlite3.connect(path)) as theirs:
        theirs.executescript(f"""{SCRIPT}
            CREATE VIEW report AS SELECT [Sold].id, Sum(t.id) AS total
            FROM t INNER JOIN every AS [Sold] ON [Sold].id <= t.id
            WHERE [Sold].Fine Between DATETIME('2024-01-01') And DATETIME('2024-01-03')
            GROUP BY [Sold].id""")
        assert "changed" not in importer.run(path).listed
        assert importer.rows(query) == theirs.execute(query).fetchall() == [(1, 6), (2, 5)]


def test_every_pair_of_spellings(importer) -> None:
    others = [*FORMS, *(repr(form.format(2)) for form in FORMS.values())]
    triples = itertools.product([*FORMS, "d"], ("<", "<=", "=", ">=", ">"), others)
    assert_exact(importer, list(map(" ".join, triples)))


def test_a_column_of_several_spellings_is_listed(importer) -> None:
    queries = (
        "id FROM t WHERE mixed > usual",
        "DISTINCT mixed FROM every",
        "max(mixed) FROM t",
        "fine FROM t UNION SELECT usual FROM t",
        "id FROM t JOIN (SELECT fine AS usual FROM t) u USING (usual)",
    )
    views = "".join(f"CREATE VIEW v{n} AS SELECT {query};" for n, query in enumerate(queries))
    assert importer.text(SCRIPT + views).listed.count("however they were written") == len(queries)
