"""Locks that the sessions of a standalone node take by the thousand, or on a tenant's parents."""

import pytest

from nodedb.txn import manager
from tests.unit.nodedb.session.session_world import Sessions


def test_a_commit_releases_very_many_locks_in_several_turns(monkeypatch) -> None:
    sessions = Sessions()
    holder, other = sessions.user(), sessions.user()
    holder.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
    holder.run("INSERT INTO t SELECT g, 0 FROM generate_series(1, 35) g")
    monkeypatch.setattr(manager, "RELEASED_AT_ONCE", 10)

    def free_rows():
        rows = other.run("BEGIN; SELECT v FROM t FOR UPDATE SKIP LOCKED")
        other.run("ROLLBACK")
        return rows

    holder.run("BEGIN; UPDATE t SET v = 1")
    assert free_rows() == []
    commit = holder.start("COMMIT")
    for count in (10, 20, 30):
        assert (commit.done, free_rows()) == (False, [(1,)] * count)
        holder.pass_time(0)
    assert commit.result() == "COMMIT"
    assert free_rows() == [(1,)] * 35


@pytest.mark.parametrize("plans", ["never", "always"])
def test_a_parent_is_locked_in_any_tenant(plans: str) -> None:
    sessions = Sessions()
    writer, other = sessions.user(), sessions.user()
    writer.run(f"SET nodedb.compiled_plans = {plans}")
    writer.run(
        "CREATE TABLE p (id int PRIMARY KEY, t int NOT NULL) WITH (distribute_by = t);"
        "CREATE TABLE c (t int NOT NULL, p int REFERENCES p) WITH (distribute_by = t);"
        "INSERT INTO p VALUES (1, 7), (2, 8), (3, 7)"
    )
    assert writer.fails("INSERT INTO c VALUES (7, 4)") == (
        '23503 insert or update on table "c" violates foreign key constraint "c_p_fkey"'
    )
    writer.run("BEGIN; INSERT INTO c VALUES (7, 1), (7, 2)")
    assert other.run("SELECT id FROM p FOR UPDATE SKIP LOCKED") == [(3,)]
