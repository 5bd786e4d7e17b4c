"""Only a session that could reset ``writer_node`` may write past it, as a dump does."""

import pytest

from sql.errors import ReadOnlySqlTransaction
from tests.unit.nodedb.session.session_world import Sessions


def test_the_owners_function_does_not_let_others_write_at_the_wrong_node():
    user = Sessions().user()
    user.run("""CREATE ROLE keeper; CREATE ROLE guest;
        CREATE TABLE t (a int) WITH (writer_node = 9); GRANT INSERT ON t TO guest;
        CREATE FUNCTION put() RETURNS void LANGUAGE plpgsql SECURITY DEFINER
            AS 'BEGIN INSERT INTO t VALUES (1); END';
        ALTER TABLE t OWNER TO keeper; ALTER FUNCTION put OWNER TO keeper""")
    user.run("SET row_security = off")
    for write in "INSERT INTO t VALUES (1)", "SELECT put()":
        user.run("SET SESSION AUTHORIZATION keeper")
        user.run(write)
        user.run("SET SESSION AUTHORIZATION guest")
        with pytest.raises(ReadOnlySqlTransaction):
            user.run(write)
