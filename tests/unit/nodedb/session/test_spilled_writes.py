"""Transactions whose writes go to temporary files, or would if the disk had space."""

import pytest

from nodedb.storage.files import temporary_files
from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from tests.simulation.whole.miniatures import SPILLING, set_constants
from tests.unit.nodedb.session.session_world import Sessions

SUMMARY = "SELECT count(*), sum(id), max(length(note)) FROM t"


@pytest.fixture
def files(tmp_path):
    return TemporaryFiles(tmp_path, 0, 1)


@pytest.fixture
def user(files, monkeypatch):
    sessions = Sessions()
    set_constants(SPILLING, monkeypatch.setattr)
    monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 20)
    monkeypatch.setattr("nodedb.txn.buffer.write_budget.STEP_BYTES", 0)
    monkeypatch.setattr(sessions.node.transactions.memory, "free_bytes", 0)
    sessions.node.transactions.spill = SpillSpace(files, 0)
    made = sessions.user()
    made.run("CREATE TABLE t (id int PRIMARY KEY, note text)")
    made.run("INSERT INTO t SELECT i, 'a' FROM generate_series(1, 200) i")
    return made


def limit_disk(user, files, monkeypatch, byte_count):
    """Leave so much disk for temporary files, and 50 kB of memory for what it refuses."""
    monkeypatch.setattr(temporary_files, "STEP_BYTES", 0)
    monkeypatch.setattr(temporary_files, "free_bytes", lambda _: byte_count - files.used_bytes)
    monkeypatch.setattr(user.sessions.node.transactions.memory, "transaction_bytes", 50_000)


def test_a_transaction_that_cannot_spill_fails_and_gives_its_space_back(user, files, monkeypatch):
    limit_disk(user, files, monkeypatch, 100_000)
    user.run("BEGIN; UPDATE t SET note = 'bb'")
    assert files.used_bytes
    failure = user.fails(
        "INSERT INTO t SELECT i, repeat('c', 200) FROM generate_series(201, 2000) i"
    )
    assert failure == "53100 could not write to a temporary file: no space left"
    assert user.run("COMMIT") == "ROLLBACK"
    assert (user.run(SUMMARY), files.used_bytes) == ([(200, 20_100, 1)], 0)


def test_a_moderate_delete_works_without_space_to_spill(user, files, monkeypatch):
    limit_disk(user, files, monkeypatch, 0)
    assert user.fails("UPDATE t SET note = repeat('c', 500)").startswith("53100")
    assert user.run("BEGIN; DELETE FROM t WHERE id > 10") == "DELETE 190"
    assert user.context.block.transaction.buffer.writes.refusal.sqlstate == "53100"
    assert user.run("COMMIT") == "COMMIT"
    assert (user.run(SUMMARY), files.used_bytes) == ([(10, 55, 1)], 0)


def test_a_table_whose_xmin_was_read_may_be_dropped_again(user):
    user.run("BEGIN; CREATE TABLE u (id int PRIMARY KEY)")
    user.run("INSERT INTO u SELECT id FROM t RETURNING xmin")
    assert user.run("DELETE FROM t WHERE id > 10; DROP TABLE u; COMMIT") == "COMMIT"
    assert user.run(SUMMARY) == [(10, 55, 1)]


def test_the_xmins_of_rows_that_changed_during_a_wait_spill(user, files, monkeypatch):
    monkeypatch.setattr("nodedb.txn.rows.writes.row_locks.UNSPILLED_RENEWALS_MAX", 10)
    user.run("BEGIN; UPDATE t SET note = 'bb' WHERE id <= 150")
    waiting = user.sessions.user().start("SELECT id, xmin FROM t ORDER BY id FOR UPDATE")
    file_count = files.count
    user.run("COMMIT")
    assert waiting.result() == user.run("SELECT id, xmin FROM t ORDER BY id")
    assert files.count > file_count
    assert not files.used_bytes
