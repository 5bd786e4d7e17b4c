"""Keeps a long transaction's chunks from running ahead of the group's slowest live replica.

A quorum alone would set the pace otherwise. A slower replica would fall behind by gigabytes, until
the log is compacted and it needs a Raft snapshot of the whole group.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from nodedb.kv.leader.state import LeaderState

AHEAD_CHUNKS: Final = 16
WAIT_SECONDS: Final = 1.0
"""The longest wait of one chunk. A replica that takes nothing meanwhile is not live."""
POLL_SECONDS: Final = 0.01


class ChunkPacing:
    """The pace of all chunks of one group."""

    def __init__(self, state: LeaderState) -> None:
        self._state = state
        self._indexes: deque[int] = deque(maxlen=AHEAD_CHUNKS)
        """How far the log was applied before each of the last chunks."""
        self._stuck: dict[int, int] = {}
        """The replicas that are not waited for while they stay at these indexes."""

    async def wait(self) -> None:
        """Return when the next chunk may be proposed. This replica may no longer lead then."""
        state = self._state
        if len(self._indexes) == AHEAD_CHUNKS:
            deadline, at_first = state.now() + WAIT_SECONDS, self._lagging()
            while (lagging := self._lagging()) and state.now() < deadline:
                await state.pause(POLL_SECONDS)
            self._stuck.update(lagging.items() & at_first.items())
        self._indexes.append(state.replica.applied_index)

    def _lagging(self) -> dict[int, int]:
        return {
            peer: each.match_index
            for peer, each in self._state.core.progress.items()
            if self._stuck.get(peer) != each.match_index < self._indexes[0]
        }
