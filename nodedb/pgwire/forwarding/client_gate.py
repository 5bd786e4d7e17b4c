"""Decides where each batch of a connection runs. The first line that applies wins.

::

    its home or tenant is led elsewhere   ``home_forwarder`` may send it there, where it costs less
    this process has its epoch lease      the connection runs it
    it touches no rows (``batch``)        the connection runs it
    it may be a stale read                the connection runs it, on the local replicas
    otherwise                             it waits here for the lease, or fails with 57P03

A session that allows stale reads tries the replicas even while the process has its lease.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, cast

from cluster.follower_read.level import Strong
from nodedb.pgwire.forwarding import local_reads
from nodedb.pgwire.forwarding.batch import (
    ClientBatch,
    is_timed,
    only_prepares,
    place_batch,
    unknown_batch,
)
from nodedb.pgwire.forwarding.home_forwarder import HomeForwarder
from nodedb.pgwire.forwarding.local_batch import LocalBatch
from nodedb.pgwire.forwarding.relaying import take_messages
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers.retry import budget_seconds
from nodedb.session.plans.execution_site import ExecutionSite

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cluster.follower_read.gate import Choice
    from nodedb.pgwire.gate import Gated
    from nodedb.session.context.api import FastPath
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.fast_path.base import FastStatement
    from nodedb.session.session import Session

COLLECT_BYTES_MAX: Final = 64 * 1024
"""A batch that has not ended by then goes on without knowing what it is."""
_FOR_THE_CONNECTION: Final = (m.Sync, m.Terminate, m.PasswordMessage)
"""Messages that belong to no batch if they come first."""
_VAIN_TAGS: Final = frozenset((b"H", b"d", b"c", b"f"))
"""Messages that mean nothing between batches: Flush, and the rest of a failed COPY."""


class ClientGate:
    """One connection's gate. Implements ``nodedb.pgwire.gate.Gate``."""

    def __init__(self, connection: Gated, session: Session, forwarding: Forwarding) -> None:
        self._connection = connection
        self._wire, self._cycle = connection.wire, connection.cycle
        self._front = session
        self._session = session.context
        self._forwarding = forwarding
        self._stale = local_reads.StaleBatches(self._session)
        self._has_seen_newest = False
        """Strong statements may have run here since the session last noted what it has seen."""
        self._is_amid_batch = False
        self._local = LocalBatch(self._cycle, session, forwarding.timers)
        assert forwarding.homes is not None
        self._homeward = HomeForwarder(connection, session, forwarding, forwarding.homes)
        self._unsubscribe = forwarding.watch.subscribe(self._on_leadership)

    @property
    def is_home(self) -> bool:
        """Tell whether the next packet is worth a try by the fast path or ``send_at_once``.

        That is not so after a batch that read at a past timestamp, which ``admit`` has to reset,
        nor for a listener.
        """
        session = self._session
        hears_late = bool(session.channels) and session.node.notifications.announcer is not None
        is_placed = session.block.is_placed or (self._is_amid_batch and self._prefers_replicas())
        return not (hears_late or is_placed)

    def takes(
        self, fast_path: FastPath, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Tell whether a statement is better run at an upstream than by its fast path.

        In a session that allows stale reads, ``admit`` takes all but those that are entered here.
        """
        homeward, statement = self._homeward, cast("FastStatement", fast_path)
        if type(self._session.settings.read_level) is not Strong and self._prefers_replicas():
            if self._session.block.state != "idle" or homeward.is_away:
                return True
            self._note_seen()
            return not (statement.reads_closed and self._stale.enter_at_once())
        return homeward.takes(statement.plan, values, formats)

    def send_at_once(self, data: bytes) -> bool:
        """Send a packet that is one whole batch to its upstream; False: nothing was done."""
        return self._homeward.send_at_once(data)

    async def admit(self) -> None:
        """Answer the batches that come next as long as they are for another node."""
        session = self._session
        decoder = self._wire.decoder
        self._local.end()
        self._stale.leave()
        if self._homeward.is_waiting:
            await self._homeward.finish()
        while not decoder.is_empty():
            if self._wire.backpressure.is_on:
                await self._wait_for_reader()
            if decoder.next_tag in _VAIN_TAGS:
                # By the tag alone: there may be gigabytes of them, and no batch's end in sight.
                if decoder.take_raw() is None:
                    await self._wire.wait_input()
                continue
            if session.channels and (announcer := session.node.notifications.announcer):
                # As in PostgreSQL, the answer brings what was committed before the request.
                await announcer.hear_recent()
            if await self._homeward.forward():
                continue
            if self._may_run_here() or not await self._place():
                break
        self._is_amid_batch = not decoder.is_empty()
        self._local.begin()

    async def _wait_for_reader(self) -> None:
        """Keep a pipeline's unread answers from piling up.

        Such a session is not idle. The limit of a block goes on all the same, since it has locks.
        """
        session = self._session
        is_outside_block = session.block.state == session.block.forwarded_state == "idle"
        if is_outside_block:
            session.timeouts.stop_idle()
        await self._wire.give_way()
        if is_outside_block:
            session.watch_idleness()  # What follows in the input may begin no request.

    async def recover(self, error: Exception) -> bool:
        """Have the batch run elsewhere if nothing of it has left or lasts."""
        return await self._local.take_back(error)

    def ends_at_flush(self) -> bool:
        """Tell whether the batch that runs here has only prepared statements so far.

        Drivers ask for that answer before they execute. The execution should be a batch of its own,
        because only a batch with no answer yet can be repeated when a leader is lost.
        """
        raw = self._wire.decoder.since_mark()
        return raw is not None and only_prepares(raw)

    def wake(self) -> None:
        """Look again at what has come."""
        self._homeward.wake()

    def let_go(self) -> None:
        """Give the upstream up, because the client is gone or the session is over."""
        self._unsubscribe()
        self._homeward.let_go()

    # Batches that no upstream has taken

    def _may_run_here(self) -> bool:
        session = self._session
        if session.leadership.has_lease and not self._prefers_replicas():
            self._has_seen_newest = True
            return True
        # A block that has begun here stays. If it has lost its epoch, its statement says so.
        return session.block.state == "failed" or session.block.is_touched

    def _prefers_replicas(self) -> bool:
        return type(self._session.settings.read_level) is not Strong

    async def _place(self) -> bool:
        """Deal with the next batch. False: it is for the connection, and has not been taken."""
        self._note_seen()
        peeked = await self._peek()
        if peeked is None:
            return False
        messages, is_whole = peeked
        batch = self._batch_of(messages, is_whole=is_whole)
        if not messages and is_whole:
            return False  # It is malformed, which the connection finds when it takes it.
        if messages and (
            isinstance(messages[0], _FOR_THE_CONNECTION)
            or batch.site is ExecutionSite.HERE
            or await self._stale.enter(batch, self._choose)
        ):
            return False
        if self._session.leadership.may_serve:
            self._has_seen_newest = True
            return False
        self._take(batch, messages)
        try:
            await self._put_back_when_served(batch)
        finally:
            self._front.request.end_elsewhere()
            self._wire.resume_input()
        return True

    def _batch_of(self, messages: Sequence[m.FrontendMessage], *, is_whole: bool) -> ClientBatch:
        """Find where a batch may run. Its statement stays charged for its earlier attempts."""
        if not messages:
            return unknown_batch()
        timeouts = self._session.timeouts
        waited_ms = timeouts.waited_ms
        batch = place_batch(self._front, messages, is_whole=is_whole)
        timeouts.waited_ms = waited_ms
        return batch

    def _note_seen(self) -> None:
        session = self._session
        if self._has_seen_newest:
            # A closed timestamp may be below what those statements have seen.
            here = session.node.transactions.shown_timestamp()
            session.seen_timestamp = max(session.seen_timestamp, here)
            # The fast path answers a strong session without coming here.
            self._has_seen_newest = not self._prefers_replicas()

    async def _peek(self) -> tuple[list[m.FrontendMessage], bool] | None:
        """Wait for enough of the next batch to place it; None if it may run here by then."""
        while True:
            messages, is_whole = self._wire.decoder.peek()
            if is_whole or await self._wire.has_much_of_batch(COLLECT_BYTES_MAX):
                break
            if messages and isinstance(messages[0], _FOR_THE_CONNECTION):
                break
            try:
                await self._wire.wait_input()
            except ConnectionLost:
                if self._wire.is_lost or not messages:
                    raise
                break  # No more comes, but what is there is still answered.
            if self._may_run_here():
                return None
        return messages, is_whole

    def _take(self, batch: ClientBatch, messages: Sequence[m.FrontendMessage]) -> None:
        """Take a batch out of the input as far as it has come, and begin the client's request."""
        if messages and (isinstance(messages[-1], m.Sync) or isinstance(messages[0], m.Query)):
            batch.add_whole(self._wire.decoder.take_peeked(), messages)
        timeouts = self._session.timeouts
        batch.started_at = self._forwarding.clock.monotonic() - timeouts.waited_ms / 1000
        timeouts.waited_ms = 0
        if not batch.is_closed:
            take_messages(self._wire, batch)
        self._front.request.begin_elsewhere(batch.text or batch.query_text())

    async def _put_back_when_served(self, batch: ClientBatch) -> None:
        """Begin a batch again once this process or its replicas may answer it. Raises 57P03."""
        session = self._session
        used_seconds = self._forwarding.clock.monotonic() - batch.started_at
        await self._forwarding.retry.until_served(
            budget_seconds(session.settings.statement_timeout_ms, used_seconds),
            session.interrupts,
            or_else=lambda: batch.may_be_stale and self._can_read_here(batch),
        )
        raw = b"".join(batch.kept)
        if is_timed(raw):  # Otherwise a later batch would be charged.
            self._front.request.count_from(batch.started_at)
        self._cycle.begin_again(raw)

    def _can_read_here(self, batch: ClientBatch) -> bool:
        choice = self._choose(batch)
        return choice is not None and not choice.refusal

    def _choose(self, batch: ClientBatch) -> Choice | None:
        return local_reads.choose_as_of(self._session, batch, has_leader=self._knows_leader())

    def _knows_leader(self) -> bool:
        liveness = self._session.node.liveness
        return liveness is not None and liveness.knows_leader

    def _on_leadership(self) -> None:
        """Have a waiting batch look again, and spare an idle session that has nothing to lose."""
        session = self._session
        if session.is_running:
            self.wake()
        elif session.block.forwarded_state == "idle" and not session.block.is_touched:
            self._forget_interrupt()

    def _forget_interrupt(self) -> None:
        """Spare a block that had nothing to lose from the end of an epoch."""
        if isinstance(self._session.interrupts.pending, LeaderChanged):
            self._session.interrupts.clear()
