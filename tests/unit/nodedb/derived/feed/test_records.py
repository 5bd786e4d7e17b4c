"""Change records on a standalone node: when they are made, and how large ones are read."""

import random
import struct

import pytest

from nodedb.derived.feed import recorded
from nodedb.derived.feed.events import ChangedRow
from nodedb.kv.changes import journal
from nodedb.txn.buffer import change_record
from nodedb.txn.buffer.origin import CommitOrigin
from tests.unit.nodedb.derived.feed.test_feed import follower_of
from tests.unit.nodedb.session.session_world import Sessions

CREATE = "SELECT FROM pg_create_logical_replication_slot('s', '{}')"


@pytest.fixture
def user():
    user = Sessions().user()
    user.run("CREATE TABLE t (a int PRIMARY KEY, b int)")
    return user


def waited_for(user, task):
    for _ in range(2000):
        if not task.done:
            user.pass_time(0.01)
    assert task.done
    assert task.error is None


def delay_commits(user, monkeypatch):
    manager = user.sessions.node.transactions
    prepare_commit = type(manager).prepare_commit

    async def slowly(self, transaction):
        if transaction.buffer.writes:
            await manager.pause(3)
        await prepare_commit(self, transaction)

    monkeypatch.setattr(type(manager), "prepare_commit", slowly)


def test_a_transaction_that_is_older_than_the_first_slot_is_recorded_whole(user):
    user.run("BEGIN; INSERT INTO t VALUES (1, 0); UPDATE t SET a = 2")
    follower = follower_of(user)
    follower.create()
    user.run("DELETE FROM t; COMMIT")
    assert follower.commits() == ["t >1,0; t 1,0>2,0; t 2,0>"]


def test_the_first_slot_begins_behind_a_commit_that_has_no_record(user, monkeypatch):
    user.run("BEGIN; INSERT INTO t VALUES (1, 0)")
    delay_commits(user, monkeypatch)
    commit = user.start("COMMIT")
    waited_for(user, user.sessions.user().start(CREATE.format("test_decoding")))
    waited_for(user, commit)
    assert follower_of(user).commits() == []


@pytest.mark.parametrize("row_count", [1, 3000, 9000])
def test_a_record_is_dropped_if_its_slot_goes_amid_the_commit(user, monkeypatch, row_count):
    follower, group = follower_of(user), user.sessions.node.transactions.group
    follower.create()
    user.run(f"BEGIN; INSERT INTO t SELECT generate_series(1, {row_count})")
    delay_commits(user, monkeypatch)
    commit = user.start("COMMIT")
    follower.drop()
    waited_for(user, commit)
    assert not group.has_keys(journal.RECORD_KEYS, b"\xff" * 8)
    assert follower.kept_bytes() == 0
    assert user.run("SELECT count(*) FROM t") == [(row_count,)]


@pytest.mark.parametrize("held_bytes", [recorded.HELD_BYTES_MAX, 1000])
def test_random_changes_come_as_they_were_made(user, monkeypatch, held_bytes):
    monkeypatch.setattr(recorded, "HELD_BYTES_MAX", held_bytes)
    monkeypatch.setattr(change_record, "PAGE_STEPS", 7)
    monkeypatch.setattr(journal, "PAGE_BYTES", 20)
    seed = random.randrange(1 << 30)
    print("seed", seed)
    chance, rows, made = random.Random(seed), {}, []
    follower = follower_of(user)
    follower.create()
    for _ in range(3):
        user.run("BEGIN")
        for value in range(60):
            key, other = chance.randrange(25), chance.randrange(25)
            old, new = rows.pop(key, None), (key if other in rows else other, value)
            if old is None:
                user.run(f"INSERT INTO t VALUES {new}")
            elif value % 3:
                user.run(f"UPDATE t SET (a, b) = {new} WHERE a = {key}")
            else:
                new = None
                user.run(f"DELETE FROM t WHERE a = {key}")
            rows |= {new[0]: new} if new else {}
            made.append((old, new))
        user.run("COMMIT")
    changes = [each for each in follower.events() if isinstance(each, ChangedRow)]
    assert [(each.old, each.new) for each in changes] == made
    lsns = [each.lsn for each in changes]
    assert lsns == sorted(set(lsns))  # The clock has stood still.


def test_origins_are_sent_or_left_out(user):
    user.run("CREATE PUBLICATION p FOR ALL TABLES")
    waited_for(user, user.start(CREATE.format("pgoutput")))
    user.run("SELECT pg_copy_logical_replication_slot('s', 'text', false, 'test_decoding')")
    for number, origin in enumerate((CommitOrigin("far", 77, 1234), None)):
        user.context.block.origin = origin
        user.run(f"INSERT INTO t VALUES ({number}); SELECT pg_logical_emit_message(false, '', '')")

    def sent(origin):
        rows = user.run(
            "SELECT data FROM pg_logical_slot_peek_binary_changes('s', NULL, NULL, 'messages',"
            f" 'on', 'proto_version', '1', 'publication_names', 'p', 'origin', '{origin}')"
        )
        return bytes(data[0] for (data,) in rows), [data for (data,) in rows]

    kinds, (_, begin, named, *_) = sent("any")
    assert kinds == b"MBORICMBIC"
    assert struct.unpack("!cQqI", begin)[2] == 1234
    assert named == struct.pack("!cQ", b"O", 77) + b"far\0"
    assert sent("none")[0] == b"MBRIC"
    local = "pg_logical_slot_peek_changes('text', NULL, NULL, 'only-local', 'on')"
    assert user.run(f"SELECT data FROM {local} WHERE data LIKE 'table%'") == [
        ("table public.t: INSERT: a[integer]:1 b[integer]:null",)
    ]
