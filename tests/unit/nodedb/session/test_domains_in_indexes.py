"""An index expression may cast to a domain whose check needs more than the row."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions


@pytest.mark.parametrize(
    "check",
    [
        "random() >= 0",
        "now() > '2000-01-01'",
        "clock_timestamp() IS NOT NULL",
        "current_user <> ''",
        "current_setting('work_mem') <> ''",
    ],
)
def test_a_check_that_needs_a_statement_is_refused_and_leaves_the_table_writable(check):
    user = Sessions().user()
    user.run(f"CREATE DOMAIN d AS int CHECK ({check}); CREATE TABLE t (n int)")
    user.run("INSERT INTO t VALUES (1)")
    assert user.fails("CREATE INDEX ON t ((n::d))").startswith("0A000")
    assert user.run("INSERT INTO t VALUES (2)") == "INSERT 0 1"
