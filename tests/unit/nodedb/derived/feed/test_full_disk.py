"""While the log takes nothing, not even a window of timestamps, changes are still read."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.backup.log_stream import LogRows, decode_log
from nodedb.backup.stream import End, decode_backup
from nodedb.runtime.errors import StorageFull
from nodedb.storage.row_codec import decode_stored
from tests.unit.nodedb.derived.feed.followers import as_text
from tests.unit.nodedb.derived.feed.test_feed import follower_of
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    import pytest

LOG = "COPY nodedb_internal.log TO STDOUT (slot 'archive')"


async def copied(user: User, text: str) -> list[bytes]:
    (statement,) = user.session.simple_statements(text)
    out = (await user.session.execute_simple(statement, is_last=True)).copy_out
    assert out is not None
    messages = []
    while chunk := await out.next_chunk():
        messages += chunk
    await user.session.sync()
    return messages


def test_a_feed_an_archive_and_a_backup_go_on(monkeypatch: pytest.MonkeyPatch) -> None:
    user = Sessions().user()
    user.run("CREATE TABLE t (a int PRIMARY KEY)")
    follower = follower_of(user)
    follower.create()
    follower.finish(copied(user, LOG))
    user.run("INSERT INTO t VALUES (1)")
    feed = follower.open()

    def refuse(*_: object) -> None:
        raise StorageFull("no room")

    monkeypatch.setattr(type(user.sessions.node.wal), "flush", refuse)
    user.pass_time(10)
    assert as_text(follower.read(feed)) == ["t >1"]
    messages = map(decode_log, follower.finish(copied(user, LOG)))
    rows = [row for each in messages if isinstance(each, LogRows) for _, row in each.rows]
    assert list(map(decode_stored, rows)) == [(1,)]
    backup = follower.finish(copied(user, "COPY nodedb_internal.backup TO STDOUT"))
    assert decode_backup(backup[-1]) == End(1)
    assert user.sessions.node.transactions.timestamps.is_disk_full
