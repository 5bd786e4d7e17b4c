"""No way of reading older rows shows a role more than it may see now (ADR 0187)."""

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import wait_for
from tests.lib.revocations import LEAKS, REVOKE, SCHEMA

pytestmark = pytest.mark.every_run


@pytest.fixture
def then(node):
    """A moment at which ann was still a member."""
    admin = node.connect()
    admin.execute(SCHEMA)
    [(moment,)] = admin.execute("SELECT clock_timestamp()::text FROM pg_sleep(0.01)")
    wait_for(
        lambda: admin.execute("SELECT now() > %s::timestamptz + '2 ms'", [moment]).fetchone()[0],
        5,
        "the next millisecond",
    )
    admin.execute(REVOKE)
    yield moment
    node.close_connections()
    node.connect().execute(
        "DROP OWNED BY ann; DROP ROLE IF EXISTS ann, audit; SELECT lo_unlink(4711)"
    )


@pytest.mark.parametrize(
    "way",
    [
        "BEGIN AS OF SYSTEM TIME '{}'; TABLE doc",
        "BEGIN; SET TRANSACTION AS OF SYSTEM TIME '{}'; TABLE doc",
        "SELECT * FROM doc AS OF SYSTEM TIME '{}'",
        "SELECT * FROM plain AS OF SYSTEM TIME '{}' WHERE id = 1",
        "EXPLAIN ANALYZE SELECT * FROM doc AS OF SYSTEM TIME '{}'",
    ],
)
def test_to_choose_a_time_takes_the_right(node, then, way):
    with pytest.raises(errors.InsufficientPrivilege) as raised:
        node.connect(user="ann").execute(way.format(then))
    assert "pg_read_past" in raised.value.diag.message_hint
    node.connect().execute("GRANT pg_read_past TO ann")
    node.connect(user="ann").execute(way.format(then))


def test_the_variable_takes_it_too(node, then):
    ann = node.connect(user="ann")
    ann.execute(f"SET nodedb.as_of_system_time = '{then}'")
    for text in (*LEAKS, "BEGIN", "COPY doc TO STDOUT", "DECLARE c CURSOR WITH HOLD FOR TABLE doc"):
        with pytest.raises(errors.InsufficientPrivilege):
            ann.execute(text)
    ann.execute("RESET nodedb.as_of_system_time")
    assert ann.execute("TABLE doc").fetchall() == []


def test_the_right_is_inherited_and_revoked(node, then):
    admin, ann = node.connect(), node.connect(user="ann")
    text = f"SELECT body FROM doc AS OF SYSTEM TIME '{then}' WHERE id = 1"
    admin.execute("CREATE ROLE audit IN ROLE pg_read_past; GRANT audit TO ann")
    for _ in range(8):
        assert ann.execute(text, prepare=True).fetchall() == [("secret",)]
    admin.execute("REVOKE audit FROM ann")
    with pytest.raises(errors.InsufficientPrivilege):
        ann.execute(text, prepare=True)


@pytest.mark.parametrize("text", [*LEAKS, "SELECT lo_get(4711)"])
def test_a_role_that_is_taken_later_needs_it_itself(node, then, text):
    admin = node.connect()
    admin.execute(f"BEGIN AS OF SYSTEM TIME '{then}'; SET LOCAL ROLE ann")
    with pytest.raises(errors.InsufficientPrivilege, match="read the past of"):
        admin.execute(text)


@pytest.mark.usefixtures("then")
def test_a_follower_read_without_the_right_is_one_snapshot_of_the_present(node):
    ann = node.connect(user="ann")
    ann.execute("BEGIN AS OF SYSTEM TIME follower_read_timestamp()")
    assert [ann.execute(text).fetchall() for text in LEAKS] == [[]] * len(LEAKS)
    node.connect().execute("INSERT INTO plain VALUES (2)")
    assert ann.execute("TABLE plain").fetchall() == [(1,)]
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        ann.execute("CREATE TEMP TABLE t ()")


def test_a_block_cannot_move_to_another_time(node, then):
    admin = node.connect()
    admin.execute("BEGIN AS OF SYSTEM TIME '-1ms'")
    with pytest.raises(errors.ActiveSqlTransaction):
        admin.execute(f"SET TRANSACTION AS OF SYSTEM TIME '{then}'")


@pytest.mark.usefixtures("then")
def test_without_a_later_grant_such_a_role_is_refused_only_what_is_guarded(node):
    admin = node.connect()
    [(moment,)] = admin.execute("SELECT clock_timestamp()::text FROM pg_sleep(0.01)")
    past = "SELECT now() > %s::timestamptz + '2 ms'"
    wait_for(lambda: admin.execute(past, [moment]).fetchone()[0], 5, "the next millisecond")
    for text in LEAKS:
        admin.execute(f"BEGIN AS OF SYSTEM TIME '{moment}'; SET LOCAL ROLE ann")
        assert admin.execute("TABLE plain").fetchall() == [(1,)]
        if "card" in text:
            assert admin.execute(text).fetchall() == []
        else:
            with pytest.raises(errors.InsufficientPrivilege, match="read the past of"):
                admin.execute(text)
        admin.rollback()


@pytest.mark.usefixtures("then")
@pytest.mark.parametrize(
    ("closing", "opening"),
    [
        ("", "GRANT audit TO ann"),
        ("", "GRANT SELECT ON pin TO ann"),
        ("GRANT SELECT (id) ON pin TO ann", "GRANT SELECT (code) ON pin TO ann"),
        (
            "GRANT SELECT ON pin TO ann; ALTER TABLE pin ENABLE ROW LEVEL SECURITY",
            "ALTER ROLE ann BYPASSRLS",
        ),
    ],
)
def test_a_grant_during_a_block_opens_no_older_rows(node, closing, opening):
    admin, reader = node.connect(), node.connect()
    admin.execute(f"""CREATE TABLE pin (id int PRIMARY KEY, code text);
        INSERT INTO pin VALUES (1, 'secret'); CREATE ROLE audit; GRANT SELECT ON pin TO audit;
        CREATE TABLE parted (a int) PARTITION BY LIST (a); GRANT SELECT ON parted TO ann;
        CREATE TABLE part PARTITION OF parted DEFAULT; {closing}""")
    [(moment,)] = admin.execute("SELECT clock_timestamp()::text FROM pg_sleep(0.01)")
    past = "SELECT now() > %s::timestamptz + '2 ms'"
    wait_for(lambda: admin.execute(past, [moment]).fetchone()[0], 5, "the next millisecond")
    reader.execute(f"BEGIN AS OF SYSTEM TIME '{moment}'; SET LOCAL ROLE ann; TABLE plain")
    admin.execute(f"UPDATE pin SET code = 'xxxx'; {opening}")
    assert reader.execute("TABLE plain").fetchall() == [(1,)]
    assert reader.execute("TABLE parted").fetchall() == []
    with pytest.raises(errors.SerializationFailure, match="change of privileges"):
        reader.execute("SELECT code FROM pin WHERE id = 1")
    reader.rollback()
    admin.execute("DROP TABLE pin, parted")
