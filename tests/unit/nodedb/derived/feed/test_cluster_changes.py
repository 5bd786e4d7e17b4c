"""What the archiver of the log is sent when a journal lacks changes."""

from __future__ import annotations

import pytest

from nodedb.backup.log_stream import LogBegin, decode_log
from sql.errors import SerializationFailure
from tests.unit.nodedb.derived.feed.test_feed import follower_of
from tests.unit.nodedb.derived.feed.test_full_disk import LOG, copied
from tests.unit.nodedb.session.session_world import Sessions, User


def begin_of_segment(user: User) -> LogBegin:
    begin = decode_log(follower_of(user).finish(copied(user, LOG))[0])
    assert isinstance(begin, LogBegin)
    return begin


def test_a_gap_in_a_journal_ends_the_line_and_the_next_begins_behind_it() -> None:
    sessions = Sessions()
    user = sessions.user()
    user.run("CREATE TABLE t (a int PRIMARY KEY)")
    first = begin_of_segment(user)
    user.run("INSERT INTO t VALUES (1)")
    group = sessions.node.transactions.group
    gap = group.journal.floor = group.last_timestamp  # As after a commit of a damaged row.
    with pytest.raises(SerializationFailure, match='slot "archive" has lost changes'):
        begin_of_segment(sessions.user())
    assert user.run("SELECT slot_name FROM pg_replication_slots") == []
    second = begin_of_segment(user)
    assert second.line != first.line
    assert second.start >= gap
