"""What is advised for each table, and what is said of each recorded statement."""

import pytest

from bench.tpcc import rails, schema
from tests.unit.nodedb.session.session_world import Sessions, User

ADVICE = "nodedb_internal.distribution_advice"
STATEMENTS = "SELECT calls, groups, reason FROM nodedb_internal.distribution_statements"
ROUTINES = (
    ("FUNCTION f(t int) RETURNS void", "UPDATE tasks SET done = true WHERE tenant_id = t"),
    ("FUNCTION dynamic() RETURNS void", "EXECUTE 'TABLE tasks'"),
    ("PROCEDURE p(t int)", "PERFORM f(t); PERFORM FROM users"),
)


def user_of(column: str, *statements: str) -> User:
    user = Sessions().user()
    for text in (*statements, f"SET nodedb.distribute_by = '{column}'"):
        user.run(text)
    return user


@pytest.fixture(scope="module")
def shared_tracker() -> User:
    more = (
        "CREATE TABLE flags (n int)",
        *(f"CREATE {head} LANGUAGE plpgsql AS $$ BEGIN {body}; END $$" for head, body in ROUTINES),
    )
    tables = rails.tables(is_sharded=False)
    return user_of("tenant_id", *tables, *rails.rows(1), *rails.policies(), *more)


@pytest.fixture
def tracker(shared_tracker: User) -> User:
    shared_tracker.run("RESET ROLE")
    shared_tracker.context.node.statements.settle()
    shared_tracker.context.node.statements.ledger.forget(lambda _: True)
    return shared_tracker


@pytest.mark.parametrize("column", ["w_id", "d_w_id"])
def test_foreign_keys_lead_to_each_tables_own_warehouse(column: str) -> None:
    user = user_of(column, *schema.tables(is_sharded=False), "TABLE item")
    found = user.run(f"SELECT tenant_column FROM {ADVICE} WHERE action = 'shard'")
    prefixes = "", "d_", "c_", "h_", "o_", "no_", "ol_", "s_"
    assert sorted(found) == sorted((f"{prefix}w_id",) for prefix in prefixes)
    assert user.run(f"SELECT table_name, action FROM {ADVICE} LIMIT 1") == [("item", "replicate")]


def test_each_table_has_its_reason_and_followed_advice_is_not_given_again() -> None:
    user = user_of(
        "Org",
        """CREATE TABLE orgs (id int PRIMARY KEY, parent int REFERENCES orgs);
        CREATE TABLE kinds (id int PRIMARY KEY); CREATE TABLE logins (id int PRIMARY KEY);
        CREATE TABLE "a b" (id int PRIMARY KEY, "Org" int NOT NULL REFERENCES orgs,
            kind int REFERENCES kinds, login int REFERENCES logins);
        CREATE TABLE notes (a int REFERENCES "a b"); CREATE TABLE versions (n int);
        CREATE TABLE loose ("Org" int, payer int NOT NULL REFERENCES orgs);
        CREATE TABLE odd ("Org" json NOT NULL);
        CREATE TABLE pinned ("Org" int NOT NULL) WITH (distribution = 'home')""",
        "INSERT INTO kinds SELECT generate_series(1, 50)",
        *(f"INSERT INTO logins VALUES ({n})" for n in range(12)),
    )
    assert user.run(f"SELECT action, reason FROM {ADVICE} WHERE table_name = 'kinds'") == [
        ("leave", "it has no tenant column, and no recorded load shows how it is used")
    ]
    user.run("TABLE orgs")
    assert lines_of(user) == [
        "replicate kinds: it is small, rarely written, and a b refers to it",
        "shard orgs: a b.Org refers to id",
        "shard a b: it has that column",
        "leave logins: it has no tenant column, and 12 writes for 0 reads",
        "leave notes: it has no tenant column, although it refers to a b",
        "leave versions: it has no tenant column, and tenants hardly need it",
        "leave loose: Org may be NULL",
        'leave odd: column "Org" named in distribute_by cannot be hashed.'
        " Type json has no default btree operator class",
        "leave pinned: its distribution is fixed as 'home'",
    ]
    commands = user.run(query := f"SELECT command FROM {ADVICE} WHERE command IS NOT NULL")
    while commands:
        user.run(*commands.pop(0))
        assert user.run(query) == commands


@pytest.mark.parametrize(
    ("text", "groups", "words"),
    [
        (
            "SELECT * FROM tasks WHERE tenant_id = 1 AND created_at > now() - interval '1h'",
            "one",
            "",
        ),
        ("SELECT FROM tenants n JOIN tasks t ON t.tenant_id = n.id WHERE n.id = 1", "one", ""),
        ("SELECT FROM users JOIN countries c ON c.id = country_id WHERE tenant_id = 1", "one", ""),
        ("UPDATE tasks SET done = true WHERE tenant_id = 1 AND id = 1", "one", ""),
        ("SELECT * FROM tasks WHERE id = 1", "several", "by tasks_pkey, without tenant_id"),
        ("DELETE FROM tasks WHERE tenant_id = 9", "several", "writes tasks_pkey"),
        ("SELECT FROM tasks, flags WHERE tenant_id = 1", "several", "flags, which is at home"),
        ("SELECT count(*) FROM tasks WHERE done", "all", "tasks without a single tenant_id"),
        ("UPDATE countries SET name = 'x' WHERE id = 9", "all", "which is replicated"),
        ("SELECT f(1)", "one", ""),
        ("SELECT f(1), f(2)", "unknown", "tenants are equal"),
        ("SELECT dynamic()", "unknown", "cannot be foreseen"),
        ("CALL p(1)", "unknown", "its routine uses users"),
        ("SELECT count(*) FROM countries", "one", ""),
    ],
)
def test_a_statement_is_judged_as_if_the_advice_were_followed(tracker, text, groups, words) -> None:
    for _ in range(3):
        tracker.run(text)
    ((calls, found, reason),) = tracker.run(STATEMENTS)
    assert (calls, found) == (3, groups)
    assert words in (reason or "")


@pytest.mark.parametrize(
    ("text", "leaves"),
    [
        ("SELECT FROM users JOIN countries c ON c.id = country_id", True),
        ("SELECT f(1)", True),
        ("SELECT FROM flags", False),
        ("SELECT FROM tasks, flags WHERE tenant_id = 1", False),
        ("UPDATE countries SET name = 'x' WHERE id = 9", False),
        ("SELECT dynamic()", False),
    ],
)
def test_a_statement_leaves_the_home_if_it_needs_nothing_there(tracker, text, leaves) -> None:
    tracker.run(text)
    assert tracker.run(STATEMENTS.replace("calls, groups, reason", "leaves_home")) == [(leaves,)]


def lines_of(user: User) -> list[str]:
    rows = user.run(f"SELECT format('%s %s: %s', action, table_name, reason) FROM {ADVICE}")
    return [line for (line,) in rows]


def follow(user: User) -> None:
    for (command,) in user.run(f"SELECT command FROM {ADVICE} WHERE command IS NOT NULL"):
        user.run(command)


def test_other_names_and_nulls_count_only_on_request() -> None:
    user = user_of(
        "org",
        """CREATE TABLE a (org int); CREATE TABLE b ("orgId" int NOT NULL);
        CREATE TABLE c (org int CHECK (org IS NOT NULL AND org > 0)); CREATE TABLE d (org int);
        ALTER TABLE d ADD CHECK (org IS NOT NULL) NOT VALID, ADD CHECK (org IS NOT NULL OR true)""",
    )
    assert lines_of(user) == [
        "leave a: org may be NULL",
        "leave b: it has no tenant column, and no recorded load shows how it is used",
        "leave c: org may be NULL by its definition, but c_org_check keeps NULL out,"
        " so sharding it is safe",
        "leave d: org may be NULL",
    ]
    user.run("""SET nodedb.distribute_also_by = 'x, "orgId"'; SET nodedb.distribute_nullable = 1""")
    assert lines_of(user)[:3] == [
        "shard a: it has that column, and NULL there is one more tenant",
        "shard b: it has that column",
        "shard c: it has that column, and c_org_check keeps NULL out",
    ]
    follow(user)
    assert all("already sharded" in line for line in lines_of(user))


def test_an_attached_partition_is_advised_by_itself() -> None:
    user = user_of(
        "org",
        "RESET nodedb.distribute_by",
        """CREATE TABLE t (org int NOT NULL) PARTITION BY LIST (org) WITH (distribute_by = 'org');
        CREATE TABLE own PARTITION OF t DEFAULT; CREATE TABLE late (LIKE t);
        CREATE TABLE pinned (LIKE t) WITH (distribution = 'home');
        ALTER TABLE t ATTACH PARTITION late FOR VALUES IN (1);
        ALTER TABLE t ATTACH PARTITION pinned FOR VALUES IN (2)""",
    )
    left = [
        "leave t: it is already sharded by org, except in some partitions",
        "leave pinned: its distribution is fixed as 'home'",
    ]
    assert lines_of(user) == ["shard late: it is a partition of t, which is sharded", *left]
    follow(user)
    assert lines_of(user) == left


def test_a_role_is_judged_under_its_policies_and_sees_only_its_own_statements(tracker) -> None:
    tracker.run("TABLE projects")
    tracker.run(f"SET ROLE {rails.ROLE}; SET app.tenant = 1")
    tracker.run("TABLE projects")
    assert tracker.run(STATEMENTS) == [(1, "one", None)]
    tracker.run("RESET ROLE")
    assert sorted(row[1] for row in tracker.run(STATEMENTS)) == ["all", "one"]


def test_judging_a_statement_runs_none_of_its_code() -> None:
    user = user_of(
        "org",
        """CREATE TABLE t (org int NOT NULL); CREATE SEQUENCE runs;
        CREATE FUNCTION counted() RETURNS int IMMUTABLE LANGUAGE plpgsql
            AS $$ DECLARE n int := nextval('runs'); BEGIN RETURN 1; END $$;
        CREATE DOMAIN checked int CHECK (counted() = 1); CREATE TYPE wrapped AS (n checked)""",
        "SELECT '1'::checked, '{1}'::checked[], '(1)'::wrapped FROM t WHERE org = counted()",
    )
    ((before,),) = user.run("SELECT nextval('runs')")
    assert user.run(STATEMENTS) == [(1, "all", "it reads t without a single org")]
    assert user.run("SELECT nextval('runs')") == [(before + 1,)]


@pytest.mark.parametrize("name", ['a"b', "a'b", "a, b", " A\\", "select"])
def test_the_advice_and_the_rule_quote_names(name: str) -> None:
    quoted = '"' + name.replace('"', '""') + '"'
    columns = f"({quoted} int NOT NULL)"
    older = f"CREATE SCHEMA {quoted} CREATE TABLE {quoted} {columns}"
    user = user_of(name.replace("'", "''"), older)
    ((command,),) = user.run(f"SELECT command FROM {ADVICE}")
    user.run(command)
    user.run(f"CREATE TABLE {quoted} {columns}")
    assert user.run(f"SELECT reason FROM {ADVICE}") == [(f"it is already sharded by {name}",)] * 2
