"""Sends requests to the groups' leaders and to the oracle, and repeats them until answered."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from cluster.ids import METADATA_GROUP
from cluster.transport.api import TransportError
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import run_once
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.storage.spill.space import IN_MEMORY
from nodedb.txn.groups.refusals import outcome_unknown, unreachable
from nodedb.txn.statistics.distances import LeaderDistances
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine

    from nodedb.kv.leader.host import NewestTimestamp
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.timers import Timers

REQUEST_SECONDS: Final = 10.0
"""How long a statement looks for the leader of a group."""
COMMIT_SECONDS: Final = 10.0
PAUSE_SECONDS_MIN: Final = 0.01
PAUSE_SECONDS_MAX: Final = 0.3
_PAUSE_STEP_SECONDS: Final = 0.002
FRESH_SECONDS: Final = 10.0
"""A commit starts from a timestamp no older than this, because abort records expire."""
_EXPECTED: Final = SqlError, StorageError, TransportError, r.Unanswered
FORGET_SECONDS: Final = 1.0
"""How long confirmed decisions are batched, because each ``Forget`` request is a log entry."""


def next_pause(seconds: float) -> float:
    """Return the pause before the next try. It grows slowly, or it would outlast an election."""
    return min(max(seconds + _PAUSE_STEP_SECONDS, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX)


class Coordinator:
    """What the transactions of one process share to reach the leaders.

    ``ask(group, request)`` asks a group's leader once, and raises ``Unanswered`` if no answer
    comes. ``send(group, request, on_answer)`` does the same without a coroutine, and reports no
    answer as None. Both take an optional last argument, the ``Interrupts`` of the statement to
    charge for the leader's reads from disk. ``allocate`` gets a fresh timestamp from the oracle,
    and may raise ``Unanswered`` too.
    """

    long_keys = 16_384
    """A transaction with more keys is long: as one entry it would hold up its groups' commits."""
    chunk_keys_max = 2048
    """The writes in one chunk of each group together. Other commits may wait for so many."""
    spill = IN_MEMORY
    """Where large transactions keep what they know of their keys. A node puts its own here."""

    def __init__(
        self,
        ask: Callable[..., Awaitable[r.Answer]],
        allocate: Callable[..., Awaitable[int]],
        newest: NewestTimestamp,
        timers: Timers,
        now: Callable[[], float],
        send: Callable[..., None] | None = None,
    ) -> None:
        self.ask = ask
        self.send = send or self._send_by_asking
        self.newest = newest
        self._allocate = allocate
        self._timers = timers
        self.now = now
        self.fresh_at = now()
        """When ``newest`` was last known to be a timestamp of the present."""
        self.is_silent: Callable[[int], bool] = lambda _: False
        """Tells whether a group's leader has been silent for longer than any request waits."""
        self.distances = LeaderDistances()
        self._confirmed: dict[int, list[int]] = {}

    def _send_by_asking(
        self,
        group_id: int,
        request: r.Request,
        on_answer: OnAnswer,
        payer: Interrupts | None = None,
    ) -> None:
        async def run() -> None:
            answer: r.Answer | None
            try:
                answer = await self.ask(group_id, request, payer)
            except r.Unanswered:
                answer = None
            on_answer(answer)

        self.later(run())

    def forget(self, primary: int, transaction_id: int) -> None:
        """Have a decision dropped that all groups have confirmed (rule 20), many at a time."""
        if not self._confirmed:
            self._timers.later(FORGET_SECONDS, self._forget_all)
        self._confirmed.setdefault(primary, []).append(transaction_id)

    def _forget_all(self) -> None:
        confirmed, self._confirmed = self._confirmed, {}
        for primary, names in confirmed.items():
            self.later(self.tell(primary, r.Forget(tuple(names))))

    async def until_past(self, timestamp: int) -> None:
        """Wait, however long, for a fresh timestamp above this one."""
        while True:
            with suppress(CannotConnectNow):
                if await self.timestamp(REQUEST_SECONDS) > timestamp:
                    return
            await self.pause(PAUSE_SECONDS_MAX)

    async def tell(self, group_id: int, request: r.Request) -> None:
        """Have a request carried out, and ignore its answer."""
        await self.until_served(group_id, request, REQUEST_SECONDS)

    async def timestamp(self, seconds: float, count: int = 1) -> int:
        """Return a timestamp above all that were given before this call (rule 5). 57P03.

        It is the last of ``count`` in a row that nobody else gets.
        """
        deadline, pause = self.now() + seconds, PAUSE_SECONDS_MIN
        while True:
            try:
                timestamp = await (self._allocate(count) if count > 1 else self._allocate())
            except r.Unanswered as error:
                if self.now() > deadline or self.is_silent(METADATA_GROUP):
                    raise unreachable(METADATA_GROUP, str(error)) from error
            else:
                self.newest.observe(timestamp)
                self.fresh_at = self.now()
                return timestamp
            await self.pause(pause)
            pause = next_pause(pause)

    async def refresh(self) -> None:
        """Make sure that the newest timestamp known here is a recent one. Raises 57P03."""
        if self.now() - self.fresh_at > FRESH_SECONDS:
            await self.timestamp(REQUEST_SECONDS)

    async def until_served(
        self,
        group_id: int,
        request: r.Request,
        seconds: float,
        payer: Interrupts | None = None,
        *,
        is_open: bool = False,
    ) -> tuple[r.Answer, bool]:
        """Ask until a leader answers; also tells whether an earlier try may have been carried out.

        After ``seconds`` it raises CannotConnectNow (57P03), or 40003 if an unanswered try may have
        committed the transaction.
        """
        deadline, pause = self.now() + seconds, PAUSE_SECONDS_MIN
        while True:
            reason = "its leader does not answer"
            try:
                answer = await self.ask(group_id, request, payer)
            except r.Unanswered:
                is_open = True
            else:
                if isinstance(answer, r.Ended) and answer.outcome == r.UNKNOWN:
                    is_open = True
                elif not isinstance(answer, r.Refused) or answer.reason != r.NOT_SERVED:
                    return answer, is_open
                else:
                    reason = answer.detail or "it has no leader"
                    if answer.blockers:
                        deadline = self.now() + seconds
            if self.now() > deadline or self.is_silent(group_id):
                is_open = is_open and isinstance(request, _DECISIVE)
                raise outcome_unknown() if is_open else unreachable(group_id, reason)
            await self.pause(pause)
            pause = next_pause(pause)

    async def pause(self, seconds: float, unless: Waiter[None] | None = None) -> None:
        """Sleep, but no longer than until the waiter ``unless`` is completed."""
        waiter: Waiter[None] = unless or Waiter()
        self._timers.later(seconds, partial(_wake, waiter))
        await waiter

    def later(self, work: Coroutine[Any, None, None]) -> None:
        """Run work in the background. If it fails, the groups' leaders repair what is left."""
        run_once(self._timers, "finishing transactions", work, _EXPECTED)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)


_DECISIVE: Final = (r.Commit, r.Decide)
"""The requests that may have committed a transaction although no answer came."""
