"""A superuser may set ``pg_index.indisready``, which changes nothing; no other write is allowed."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions

FLAG = "UPDATE pg_index SET indisready = {} WHERE indrelid = 't'::regclass"
OFF = FLAG.format("false")
DENIED = "42501"


@pytest.fixture
def user():
    user = Sessions().user()
    user.run("""CREATE EXTENSION amcheck; CREATE ROLE plain IN ROLE pg_write_all_data, pg_maintain;
        CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 1), (2, 2);
        ALTER TABLE t OWNER TO plain""")
    return user


def test_the_indexes_stay_ready_and_right(user):
    assert user.run(OFF) == "UPDATE 2"
    user.run("UPDATE t SET n = n + 10")
    assert user.run("SELECT bool_and(indisready) FROM pg_index") == [(True,)]
    assert user.fails("INSERT INTO t VALUES (3, 11)").startswith("23505")
    user.run("SELECT bt_index_check('t_n_key', true)")
    assert user.run(FLAG.format("true")) == "UPDATE 2"
    user.run("REINDEX TABLE t")
    assert user.run("SELECT id FROM t WHERE n = 12") == [(2,)]


def test_it_may_be_prepared_joined_or_in_a_program(user):
    user.run(f"PREPARE p AS {FLAG.format('$1')}")
    assert user.run("EXECUTE p(false)") == "UPDATE 2"
    joined = """UPDATE pg_catalog.pg_index i SET indisready = 'f' FROM pg_class c, t
        WHERE c.oid = i.indexrelid AND c.relname = 't_n_key'"""
    assert user.run(joined) == "UPDATE 1"
    user.run(f"DO $$ BEGIN {OFF}; ASSERT FOUND; {OFF} AND false; ASSERT NOT FOUND; END $$")
    assert user.fails(FLAG.format("1")).startswith("42804")
    user.run("BEGIN READ ONLY")
    assert user.fails(OFF).startswith("25006")


@pytest.mark.parametrize(
    "statement",
    [
        f"{OFF} RETURNING indisready",
        f"WITH w AS ({OFF}) SELECT 1",
        f"WITH w AS (DELETE FROM t) {OFF}",
        f"CREATE RULE r AS ON INSERT TO t DO ALSO {OFF}",
        *map(FLAG.format, ("NULL", "bool_and(true)", "generate_series(1, 2) > 0")),
        "UPDATE pg_index SET indisvalid = false",
        "UPDATE pg_index SET indisready = false, indisunique = false",
        "UPDATE pg_class SET relname = 'u'",
        "DELETE FROM pg_index",
        "MERGE INTO pg_index USING t ON true WHEN MATCHED THEN UPDATE SET indisready = false",
    ],
)
def test_other_writes_are_refused(user, statement):
    assert user.fails(statement).startswith(DENIED)


def test_a_view_does_not_lead_to_it(user):
    user.run("CREATE VIEW v AS TABLE pg_index")
    assert user.fails("UPDATE v SET indisready = false").startswith("55000")


def test_other_roles_are_refused(user):
    user.run(f"""PREPARE p AS {OFF}; EXECUTE p;
        CREATE FUNCTION in_sql() RETURNS void LANGUAGE sql AS $${OFF}$$;
        CREATE FUNCTION in_plpgsql() RETURNS void LANGUAGE plpgsql AS $$BEGIN {OFF}; END$$;
        SELECT in_sql(), in_plpgsql(); ALTER ROLE plain SUPERUSER""")
    statements = (OFF, "EXECUTE p", "SELECT in_sql()", "SELECT in_plpgsql()")
    for statement in ("SET ROLE plain", *statements, "ALTER ROLE plain NOSUPERUSER"):
        user.run(statement)
    for statement in (*statements, f"EXPLAIN ANALYZE {OFF}"):
        assert user.fails(statement).startswith(DENIED)
