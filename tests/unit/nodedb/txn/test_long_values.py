"""Long values outside their rows: the same answers, no chunk too many, and no work for nothing."""

from __future__ import annotations

import base64
import hashlib
import sys
from contextlib import contextmanager
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from nodedb.derived.fill import stored_rows
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, HEADER_BYTES, PREFIX
from nodedb.server.member.maintenance.left_storage import defined_indexes
from nodedb.storage.codecs.long_values import CHUNK_BYTES, CHUNKS_INDEX_ID, LONG_LENGTH, chunk_keys
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.rows.writes import long_writes
from nodedb.txn.rows.writes.long_writes import references_in
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.errors import SqlError, TriggeredDataChangeViolation
from tests.lib.long_values_script import SCRIPT
from tests.unit.nodedb.session.session_world import Sessions, User
from tests.unit.nodedb.txn.test_store import PLAIN, Session, filled

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.group import DataGroup

LENGTH = 300_000


@contextmanager
def values_inside() -> Iterator[None]:
    """Write long values into their rows, where the stores of release 0.1.0 have them."""
    with pytest.MonkeyPatch.context() as patch:
        for module in (long_writes, stored_rows):
            patch.setattr(module, "LONG_LENGTH", sys.maxsize)
        yield


def chunks_of(group: DataGroup) -> set[bytes]:
    """Return the keys of all chunks that are not deleted: just those that rows refer to."""
    there, referred = set(), []
    for key, value in group.rows.scan(FIRST_TABLE_STORAGE_ID, None, 1 << 30):
        storage_id, index_id = PREFIX.unpack_from(key)
        if len(value) == HEADER_BYTES or key.startswith(tuple(group.clearing)):
            continue
        if index_id == CHUNKS_INDEX_ID:
            there.add(key)
        elif index_id == PRIMARY_INDEX_ID:
            for each in references_in(value[HEADER_BYTES:]).values():
                assert each.vshard == int.from_bytes(value[8:10], "big")
                count = each.chunk_count + each.directory_count
                referred += chunk_keys(storage_id, each.name, 0, count)
    assert sorted(there) == sorted(referred)
    return there


def answer_of(user: User, text: str) -> Any:
    try:
        return user.run(text)
    except SqlError as error:
        return error.sqlstate, error.message, error.detail


def noise(length: int) -> str:
    """Return a text that stays uncompressed."""
    return base64.b85encode(Random(length).randbytes(length))[:length].decode()


def md5(text: str) -> str:
    return hashlib.md5(text.encode(), usedforsecurity=False).hexdigest()


@pytest.fixture
def sessions() -> Sessions:
    sessions = Sessions()
    sessions.user().run(
        "CREATE TABLE t (id int PRIMARY KEY, n int, v text, doc jsonb);"
        f"INSERT INTO t SELECT 1, 0, repeat('a', {LENGTH}),"
        f" jsonb_build_object('a', 1, 'long', repeat('b', {LENGTH}), 'title', 'large')"
    )
    return sessions


@pytest.fixture
def fetched(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """How many chunks each scan of them was for."""
    counts, scan_chunks = [], StatementStore.scan_chunks

    def counting(store: StatementStore, keys: tuple[bytes, bytes], vshard: int) -> Any:
        counts.append(int.from_bytes(keys[1][-4:], "big") - int.from_bytes(keys[0][-4:], "big"))
        return scan_chunks(store, keys, vshard)

    monkeypatch.setattr(StatementStore, "scan_chunks", counting)
    return counts


@pytest.mark.thorough
def test_the_answers_are_those_of_values_inside_their_rows() -> None:
    inside, outside = Sessions(), Sessions()
    expected, user, refused = inside.user(), outside.user(), []
    for text in SCRIPT:
        answer = answer_of(user, text)
        with values_inside():
            assert answer == answer_of(expected, text), text
        refused += answer[:1] if isinstance(answer, tuple) else ()
        chunks_of(outside.node.group)
    assert refused == ["23514", "23505", "23505"]
    assert chunks_of(outside.node.group)
    assert not chunks_of(inside.node.group)


@pytest.mark.parametrize("length", [LONG_LENGTH, LONG_LENGTH + 1, 300 * CHUNK_BYTES, 1 << 21])
@pytest.mark.parametrize("letters", ["a", "aä", "a€", "a€😀"])
def test_a_text_comes_back_wherever_it_is_cut(letters: str, length: int) -> None:
    rows = [(1, 1, (letters * length)[:length])]
    node = filled(PLAIN, rows)
    assert Session(node, PLAIN).rows() == rows
    assert bool(chunks_of(node.group)) == (length > LONG_LENGTH)


@pytest.mark.parametrize(
    "text",
    [
        "SELECT n FROM t",
        "SELECT n FROM t WHERE id = 1",
        "UPDATE t SET n = n + 1",
        "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n",
    ],
)
def test_unused_long_values_are_neither_read_nor_written(
    sessions: Sessions, fetched: list[int], text: str
) -> None:
    node, user = sessions.node, sessions.user()
    chunks, logged = chunks_of(node.group), node.replicator.flushed_bytes
    for _ in range(3):  # Later scans would keep whole rows.
        user.run(text)
    assert not fetched
    assert node.replicator.flushed_bytes - logged < CHUNK_BYTES
    assert chunks_of(node.group) == chunks
    assert user.run("SELECT v FROM t") == [("a" * LENGTH,)]


def test_a_value_that_is_assigned_what_it_was_is_not_written(sessions: Sessions) -> None:
    chunks = chunks_of(sessions.node.group)
    sessions.user().run("UPDATE t SET n = length(doc::text), v = lower(v)")
    assert chunks_of(sessions.node.group) == chunks


def test_a_parent_is_checked_without_its_values(sessions: Sessions, fetched: list[int]) -> None:
    user = sessions.user()
    user.run("CREATE TABLE child (parent int REFERENCES t)")
    assert user.run("INSERT INTO child VALUES (1)") == "INSERT 0 1"
    assert not fetched


def test_chunks_are_not_taken_for_what_a_dropped_index_has_left(sessions: Sessions) -> None:
    stored = {PREFIX.unpack_from(key) for key in chunks_of(sessions.node.group)}
    assert stored
    assert stored <= defined_indexes(sessions.node.metadata)


def test_a_deletion_reads_no_value_and_leaves_none(sessions: Sessions, fetched: list[int]) -> None:
    assert sessions.user().run("DELETE FROM t WHERE id = 1") == "DELETE 1"
    assert not fetched
    assert not chunks_of(sessions.node.group)


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ("doc ->> 'title'", "large"),
        ("doc -> 'title'", '"large"'),
        ("doc #> '{a}'", "1"),
        ("doc #>> '{title}'", "large"),
        ("doc['a']", "1"),
        ("doc ? 'title'", True),
        ("doc ? 'zz longer'", False),
    ],
)
def test_one_member_is_read_without_the_others(
    sessions: Sessions, fetched: list[int], expression: str, value: object
) -> None:
    assert sessions.user().run(f"SELECT {expression} FROM t WHERE id = 1") == [(value,)]
    assert fetched == [1, 1]


def test_the_key_may_be_a_parameter(sessions: Sessions, fetched: list[int]) -> None:
    user = sessions.user()
    user.prepare("SELECT length(doc ->> $1) FROM t")
    assert [user.execute(key) for key in ("a", "title")] == [[(1,)], [(5,)]]
    assert fetched == [1] * 4
    assert [user.execute(key) for key in ("long", None)] == [[(LENGTH,)], [(None,)]]


def test_an_old_snapshot_has_the_old_value(sessions: Sessions) -> None:
    reader, writer = sessions.user(), sessions.user()
    reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM t")
    writer.run("UPDATE t SET n = 1")
    writer.run("UPDATE t SET v = v || 'b', doc = NULL")
    writer.run("DELETE FROM t")
    group, position = sessions.node.group, b"\0"
    sessions.node.transactions.raise_watermark(group.last_timestamp)
    sessions.node.timers.run()
    while following := group.collect(position, 1000)[0]:
        position = following
    assert reader.run("SELECT md5(v), doc ->> 'a' FROM t") == [(md5("a" * LENGTH), "1")]


@pytest.mark.parametrize(
    "waiting",
    [
        "UPDATE t SET n = n + 1",
        "UPDATE t SET n = n + 1 WHERE id = 1",
        "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
    ],
)
def test_update_that_waited_for_a_row_keeps_its_newest_long_value(
    sessions: Sessions, waiting: str
) -> None:
    first, second = sessions.user(), sessions.user()
    first.run("BEGIN; UPDATE t SET n = 10, v = v || 'b'")
    task = second.start(waiting)
    assert not task.done
    first.run("COMMIT")
    task.result()
    assert first.run("SELECT n, md5(v) FROM t") == [(11, md5("a" * LENGTH + "b"))]
    chunks_of(sessions.node.group)


def test_a_row_is_followed_to_its_new_key(sessions: Sessions) -> None:
    first, second = sessions.user(), sessions.user()
    first.run("BEGIN; UPDATE t SET id = 2, v = v || 'b'")
    task = second.start("SELECT id, md5(v) FROM t FOR UPDATE")
    first.run("COMMIT")
    assert task.result() == [(2, md5("a" * LENGTH + "b"))]


def test_a_value_that_was_written_inside_leaves_with_the_next_change() -> None:
    sessions = Sessions()
    user = sessions.user()
    with values_inside():
        user.run(f"CREATE TABLE t AS SELECT 0 AS n, repeat('a', {LENGTH}) AS v")
    assert not chunks_of(sessions.node.group)
    user.run("UPDATE t SET n = 1")
    assert chunks_of(sessions.node.group)
    assert user.run("SELECT n, v FROM t") == [(1, "a" * LENGTH)]


@pytest.mark.thorough
def test_crash_in_any_iteration_leaves_the_old_value_or_the_new() -> None:
    """Both are long enough to go to the log in chunks, which are emptied as they are applied."""
    old, new, found = (1, 1, noise(2_000_000)), (1, 2, noise(5_000_000)), []
    is_done = False
    while not is_done:
        node = filled(PLAIN, [old])
        session = Session(node, PLAIN)
        node.finish(session.change(old, new))
        node.finish(node.transactions.prepare_commit(session.transaction))
        task = node.start(session.commit())
        for _ in found:
            node.timers.turn()
        is_done = task.done
        node.engine.commit()
        node = node.restarted()
        node.timers.run()
        task.bury([task])
        (row,) = Session(node, PLAIN).rows()
        assert row == new if is_done else row in (old, new)
        found.append(row[1])
        chunks_of(node.group)
    assert found == sorted(found)
    assert found.count(1) > 1 < found.count(2)


def test_an_update_fails_if_its_check_replaces_a_value_that_it_keeps(sessions: Sessions) -> None:
    user = sessions.user()
    user.run(
        "CREATE FUNCTION meddles(n int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN"
        f" IF n = 1 THEN UPDATE t SET v = repeat('c', {LENGTH}); END IF; RETURN true; END $$;"
        "ALTER TABLE t ADD CHECK (meddles(n))"
    )
    with pytest.raises(TriggeredDataChangeViolation, match="already modified") as caught:
        user.run("UPDATE t SET n = 1")
    assert caught.value.hint.startswith("Consider using an AFTER trigger")
    assert user.run("SELECT n, md5(v) FROM t") == [(0, md5("a" * LENGTH))]
    assert chunks_of(sessions.node.group)
