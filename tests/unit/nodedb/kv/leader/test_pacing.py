"""Chunks wait for a slow replica, and only once for one that takes nothing."""

from types import SimpleNamespace

from nodedb.kv.leader.pacing import AHEAD_CHUNKS, WAIT_SECONDS, ChunkPacing
from nodedb.txn.liveness.calls import started


class Group:
    """A leader on a clock of its own. Its peer takes an entry during each pause, if it lives."""

    def __init__(self) -> None:
        self.seconds, self.is_live = 0.0, True
        self.peer = SimpleNamespace(match_index=0)
        self.core = SimpleNamespace(progress={2: self.peer})
        self.replica = SimpleNamespace(applied_index=0)
        self.pacing = ChunkPacing(self)

    def now(self) -> float:
        return self.seconds

    async def pause(self, seconds: float) -> None:
        self.seconds += seconds
        self.peer.match_index += self.is_live

    def lag_after(self, chunk_count: int) -> int:
        for _ in range(chunk_count):
            assert started(self.pacing.wait()).error is None
            self.replica.applied_index += 1
        return self.replica.applied_index - self.peer.match_index


def test_chunks_keep_to_the_pace_of_live_replicas() -> None:
    group = Group()
    assert group.lag_after(100) == AHEAD_CHUNKS + 1
    group.seconds, group.is_live = 0.0, False
    assert group.lag_after(100) > 100
    assert group.seconds < 2 * WAIT_SECONDS
    group.is_live = True
    group.peer.match_index += 1
    assert group.lag_after(5) == AHEAD_CHUNKS + 1
