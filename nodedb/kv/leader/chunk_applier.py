"""Applies a committed long transaction by one log entry for each chunk (ADR 0113).

The outcome of a ``StagedIntent`` writes no rows. The leader then proposes an ``ApplyChunk`` for
each chunk, the next one only when the last is applied, so other commits enter the log in between.
The transaction keeps its pending writes and its locks until the last chunk, and no reader sees a
part of it (PROTOCOL rule 116).

A short commit over several groups needs several entries in a row, and each could meet a chunk.
While others commit in the group, the leader therefore pauses for as long as the last chunk took.

While the disk of a voter is overloaded, the next chunk waits until that has room for it.

The progress is in the group's state, so a new leader goes on without the coordinator (rule 117).
"""

from __future__ import annotations

from typing import Final

from nodedb.kv.leader.state import LeaderState, Refusal
from nodedb.kv.log_commands import ApplyChunk
from nodedb.kv.replication.applier import ROOM_SECONDS
from nodedb.runtime.waiter import Runner

SHARED_SECONDS: Final = 1.0
"""How long the chunks keep pausing after another entry has come between two of them."""
PAUSE_SECONDS_MAX: Final = 0.2


class ChunkApplier:
    """Proposes the ``ApplyChunk`` entries of one group."""

    def __init__(self, state: LeaderState) -> None:
        self._state = state
        self._records = state.records
        self._running: set[int] = set()

    def tick(self) -> None:
        """Go on with what an earlier leader has begun, or a refused entry has interrupted."""
        for transaction_id in list(self._records.applying):
            self.start(transaction_id)

    def start(self, transaction_id: int) -> None:
        """Apply a committed transaction's chunks in the background, unless that is under way."""
        if transaction_id in self._running:
            return
        self._running.add(transaction_id)

        def ended(error: BaseException | None) -> None:
            self._running.discard(transaction_id)
            self._state.timers.supervisor.note_end("applying a long commit", error, (Refusal,))

        Runner(self._apply_all(transaction_id, self._state.term), ended).step()

    def _has_room(self) -> bool:
        applier = self._state.replicator.applier
        return applier.has_room and applier.throttle.has_room_in(self._state.group.group_id)

    async def _apply_all(self, transaction_id: int, term: int) -> None:
        state = self._state
        index, shared_until = state.replica.applied_index, 0.0
        while (progress := self._records.applying.get(transaction_id)) is not None:
            if state.term != term or not state.is_leading:
                return
            began = state.now()
            if (pending := state.pending.get(transaction_id)) is not None:
                pending.since = began  # Those who wait for its rows must not give up.
            if not self._has_room():
                await state.pause(ROOM_SECONDS)
                continue
            await state.propose(ApplyChunk(transaction_id, progress.chunk_count), term)
            if state.replica.applied_index > index + 1:
                shared_until = began + SHARED_SECONDS
            index = state.replica.applied_index
            if began < shared_until and transaction_id in self._records.applying:
                await state.pause(min(state.now() - began, PAUSE_SECONDS_MAX))
        state.end(transaction_id, term)
