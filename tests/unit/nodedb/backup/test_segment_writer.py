"""A segment of the archived log is stored only if the server has sent all of it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from nodedb.backup.errors import BackupFailed
from nodedb.backup.log.segments import stored_segments
from nodedb.backup.log.writing import SegmentWriter
from nodedb.backup.log_stream import LogBegin, LogEnd, LoggedChange, decode_log
from nodedb.backup.repository import Repository
from tests.lib.backup_source import CLUSTER
from tests.unit.nodedb.derived.feed.test_feed import follower_of
from tests.unit.nodedb.derived.feed.test_full_disk import LOG, copied
from tests.unit.nodedb.session.session_world import Sessions

if TYPE_CHECKING:
    from pathlib import Path


def write(repository: Repository, messages: list[bytes]) -> None:
    writer = SegmentWriter(repository)
    for message in messages:
        writer.take(message)
    writer.finish()


@pytest.mark.parametrize("missing", [LogBegin, LoggedChange, LogEnd])
def test_a_segment_that_lacks_a_message_is_not_stored(tmp_path: Path, missing: type) -> None:
    user = Sessions().user()
    follower = follower_of(user)
    follower.finish(copied(user, LOG))
    user.run("CREATE TABLE t AS SELECT 1 AS a")
    user.run("CREATE TABLE u (a int)")
    messages = follower.finish(copied(user, LOG))
    at = [type(decode_log(each)) for each in messages].index(missing)
    repository = Repository.open_or_create(str(tmp_path / "r"), None, CLUSTER)
    with pytest.raises(BackupFailed, match="no complete segment of the log"):
        write(repository, messages[:at] + messages[at + 1 :])
    assert stored_segments(repository) == []
    write(repository, messages)
    assert len(stored_segments(repository)) == 1
