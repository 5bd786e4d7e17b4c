"""Which senders may lock and write at a data group's leader. Any sender may read.

Each request carries its sender's epoch (``nodedb.txn.liveness``). The leader refuses an epoch that
has ended, and a commit checks once more when it has its timestamp (PROTOCOL rule 73).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.requests import request as r

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.leader.commits import Commits
    from nodedb.kv.leader.state import (
        LeaderState,
    )

TAKING: Final = (r.Commit, r.Stage, r.Prepare, r.Decide)
"""The requests that write. Those that lock name their epoch, and ``lock_grants`` checks it."""


class SenderAdmission:
    """Checks the sender of a request before ``carry_out`` answers it."""

    def __init__(
        self,
        state: LeaderState,
        commits: Commits,
        carry_out: Callable[[r.Request], Awaitable[r.Answer]],
    ) -> None:
        self._state = state
        self._commits = commits
        self._carry_out = carry_out

    async def answer(self, request: r.Request, epoch: int) -> r.Answer:
        """Carry out a request of an epoch, unless that is fenced."""
        if isinstance(request, r.Commit):
            epoch = request.epoch  # Its process may have begun a new one since.
        if isinstance(request, TAKING) and self._state.has_ended(epoch):
            return await self._commits.answer_fenced(request)
        return await self._carry_out(request)
