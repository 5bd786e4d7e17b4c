"""While older nodes may run, nothing is stored or set that they would misread."""

import pytest

from cluster import features
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_version_nine import hold

OLDER = """
CREATE ROLE a; CREATE ROLE b; GRANT a TO b WITH ADMIN OPTION; ALTER ROLE b NOINHERIT;
CREATE TABLE t (); GRANT ALL ON t TO a, b; REVOKE ALL ON t FROM b, nodedb; GRANT ALL ON t TO nodedb;
CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
SET transaction_timeout = 0
"""


@pytest.mark.parametrize(
    "statement",
    [
        "GRANT a TO b WITH SET false",
        "CREATE VIEW v AS SELECT system_user",
        "GRANT pg_maintain TO b",
        "GRANT MAINTAIN ON t TO b",
        "ALTER DEFAULT PRIVILEGES GRANT SELECT ON LARGE OBJECTS TO a",
        "CREATE EVENT TRIGGER e ON login EXECUTE FUNCTION f()",
        "SET nodedb.postgres_version = 18",
        "ALTER ROLE a SET nodedb.postgres_version = 18",
        "SET transaction_timeout = '1h'",
    ],
)
def test_it_waits_for_the_cluster_version(statement):
    user = Sessions().user()
    hold(user, features.SQL_18.version - 1)
    user.run(OLDER)
    assert user.fails(statement).endswith(f"needs cluster version {features.SQL_18.version}")
    hold(user, features.SQL_18.version)
    user.run(statement)


def test_the_right_to_read_the_past_waits_too():
    user = Sessions().user()
    hold(user, features.PAST_READERS.version - 1)
    user.run("CREATE ROLE a")
    needed = f"needs cluster version {features.PAST_READERS.version}"
    assert user.fails("GRANT pg_read_past TO a").endswith(needed)
    hold(user, features.PAST_READERS.version)
    user.run("GRANT pg_read_past TO a")
