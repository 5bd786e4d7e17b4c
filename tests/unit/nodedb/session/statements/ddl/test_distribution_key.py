"""``distribute_by`` follows a table's primary key and columns, or the statement warns."""

import pytest

from sql.catalog.descriptor import Table
from sql.errors import InvalidTableDefinition, UndefinedColumn
from tests.unit.nodedb.session.session_world import Sessions

TABLE = "CREATE TABLE t (a text, b int, c int, PRIMARY KEY (a, b)) {} WITH (distribute_by = 'A');"
DROP_KEY = "ALTER TABLE t DROP CONSTRAINT t_pkey"
PARTITION = "CREATE TABLE p PARTITION OF t DEFAULT"


@pytest.fixture
def user():
    return Sessions().user()


def state_of(user, name):
    (table,) = (t for t in user.sessions.manager.metadata.catalog.all(Table) if t.name == name)
    return dict(table.options).get("distribute_by"), table.distribute_by


@pytest.mark.parametrize(
    ("change", "expected", "warning"),
    [
        (DROP_KEY, ("a", (0,)), None),
        (f"{DROP_KEY}, ADD PRIMARY KEY (a, c)", ("a", (0,)), None),
        (f"{DROP_KEY}; ALTER TABLE t ADD PRIMARY KEY (a, c)", ("a", (0,)), None),
        ("ALTER TABLE t DROP b, ADD PRIMARY KEY (a, c)", ("a", (0,)), None),
        ('ALTER TABLE t RENAME a TO "X, y"', ('"X, y"', (0,)), None),
        (f"{DROP_KEY}; ALTER TABLE t RENAME a TO x", ("x", (0,)), None),
        (f"{DROP_KEY}, ADD PRIMARY KEY (c, a)", ("a", (0,)), None),
        (f"{DROP_KEY}, ALTER a DROP NOT NULL", (None, ()), "loses"),
        (f"{DROP_KEY}, ALTER a TYPE json USING to_json(a)", (None, ()), "loses"),
        ("ALTER TABLE t DROP a", (None, ()), "loses"),
        (f"{DROP_KEY}, DROP a", (None, ()), "loses"),
        (f"{DROP_KEY}, ADD PRIMARY KEY (a, c) DEFERRABLE", ("a", (0,)), None),
        (
            f"CREATE UNIQUE INDEX u ON t (a, c); {DROP_KEY}, ADD PRIMARY KEY USING INDEX u",
            ("a", (0,)),
            None,
        ),
        (
            """CREATE COLLATION loose (provider = icu, locale = 'und', deterministic = false);
            ALTER TABLE t ALTER a TYPE text COLLATE loose""",
            (None, ()),
            "loses",
        ),
    ],
)
def test_a_change_of_the_key(user, change, expected, warning):
    user.run(TABLE.format("") + "INSERT INTO t VALUES ('x', 1, 2)")
    user.run(change)
    assert state_of(user, "t") == expected
    warnings = [each for each in user.notices if each.startswith("WARNING")]
    assert [warning in each for each in warnings] == ([True] if warning else [])


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (f"{PARTITION}; {DROP_KEY}, ADD PRIMARY KEY (a, c, b)", ("a", (0,))),
        (f"{DROP_KEY}; {PARTITION}; ALTER TABLE t ADD PRIMARY KEY (a, b)", ("a", (0,))),
        (f"{DROP_KEY}, ADD PRIMARY KEY (a, b) DEFERRABLE; {PARTITION}", ("a", (0,))),
        (f"ALTER TABLE t RESET (distribute_by); {PARTITION}", (None, ())),
    ],
)
def test_partitions_follow(user, change, expected):
    user.run(TABLE.format("PARTITION BY LIST (b)") + change)
    assert state_of(user, "p") == expected


def test_only_a_dump_may_have_the_names_that_earlier_releases_left_after_a_rename(user):
    stale = """CREATE TABLE stale (a int) WITH (distribute_by = '"Old"')"""
    with pytest.raises(UndefinedColumn):
        user.run(stale)
    user.run(f"""SET row_security = off; {stale};
        CREATE TABLE t ("New" int, b int) WITH (distribute_by = 'New');
        ALTER TABLE t ADD PRIMARY KEY ("New", b)""")
    assert state_of(user, "stale") == (None, ())
    assert state_of(user, "t") == ("New", (0,))


def test_a_materialized_view_never_gets_a_key(user):
    with pytest.raises(InvalidTableDefinition):
        user.run("CREATE MATERIALIZED VIEW v WITH (distribute_by = 'a') AS SELECT 1 a")
