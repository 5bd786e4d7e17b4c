"""Forwards a connection's batches to the one coordinator of an older cluster.

At the beginning of each batch it decides::

    this node may serve rows        -> the connection runs the batch
    touches no rows (``batch``)     -> the connection runs it, whoever leads
    stale read allowed              -> the connection runs it, on this replica's state
    a block is open at another node -> it goes there, wherever the leader is by now
    otherwise                       -> it goes to the leader, within the budget of ``gateway.retry``

The answer is passed to the client unchanged. Between batches the session's state is at the gateway;
see ``nodedb.session.state``.

If the leader is lost, the outcome depends on the batch:

* A batch that surely was not executed, or only reads, goes to the next leader, provided that the
  client has received none of its answer.
* A batch that commits by itself goes there too. Its commit has recorded it, so the next leader
  either answers from that record or executes it.
* Neither goes there if it has announced an effect outside its transaction.
* Any other batch may or may not have committed, and fails with 40003.
* A transaction block is lost with its leader and fails with 40001, unless its COMMIT was on the
  way.
* A session that is pinned to its forwarded session ends with 57P01, or with 40003 amid a commit.

A session with advisory locks or channels at the leader has all its batches answered there, because
only the leader knows whether it still has them (``nodedb.pgwire.answer_guard``).

Once the cluster is distributed, the session comes home, and its gate works as any other does.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.forwarding.batch import (
    ClientBatch,
    statements_in,
    unknown_batch,
)
from nodedb.pgwire.forwarding.client_gate import FOR_THE_CONNECTION, ClientGate
from nodedb.pgwire.forwarding.link import SILENCE_SECONDS_MAX, ForwardingLink
from nodedb.pgwire.forwarding.lost_batches import (
    BLOCK_STATES,
    ended_in_doubt,
    fail_lost_block,
    keep_parsed_of,
    outcome_unknown,
    pinned_lost,
    take_recorded,
)
from nodedb.pgwire.forwarding.relaying import pass_on, send_more
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.server.older_clusters.forwarding.batches import (
    Attempts,
    is_plain_query,
    is_request,
    may_be_gateway,
    reads_users_relations,
)
from nodedb.session.context.api import Notification
from nodedb.session.peers import message as f
from nodedb.session.peers.retry import HERE, NotServed
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.session.state import (
    BLOCK_HOLDS_LOCKS,
    block_state,
    left_behind,
    pinned_by,
    warn_of_loss,
)
from nodedb.session.state_parts import HOLDS_LOCKS, LISTENS
from sql.errors import CannotConnectNow, QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cluster.follower_read import Choice
    from nodedb.pgwire.gate import Gated
    from nodedb.server.older_clusters.forwarding.way import WayToCoordinator
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.session import Session

TRUST_SECONDS: Final = 0.5
"""For this long after its last frame, the other node is trusted without a ping."""
GRACE_SECONDS: Final = 0.05
"""If this node itself stood still, an answer may be waiting to be heard."""
_EMPTY_QUERY: Final = b"Q\0\0\0\5\0"


class CoordinatorForwarder(ClientGate):
    """See the module."""

    def __init__(
        self, way: WayToCoordinator, connection: Gated, session: Session, forwarding: Forwarding
    ) -> None:
        super().__init__(connection, session, forwarding)
        self._way = way
        self._later_homeward, self._homeward = self._homeward, None
        self._transactions = self._session.node.transactions
        self._attempts = Attempts()
        self._was_gateway = False
        """A gateway transaction has run here since the session's last stale read."""
        self._link: ForwardingLink | None = None
        self._batch: ClientBatch | None = None
        self._event: Waiter[None] | None = None
        self._pinned = ""
        """Why the session cannot leave its forwarded session; empty if it can."""
        self._left_behind: tuple[str, ...] = ()
        """What the session loses with its forwarded session."""
        self._is_block_lost = False
        """True if the client believes it is in a block whose leader has been lost."""
        self._is_at_home = True
        """True if the session's locks, channels and temporary tables are at this node."""
        self._is_closed = False
        self._silent_address: str | None = None
        """A leader that did not answer when it was last asked."""

    # Gate

    @property
    def _is_distributed(self) -> bool:
        return self._transactions.coordination.is_distributed

    @property
    def is_home(self) -> bool:
        """Tell whether the next packet may take the fast path here."""
        is_away = self._link is not None or self._is_block_lost or self._way.is_closing
        return not is_away and super().is_home

    async def forward_login(self) -> bool:
        """Have the leader fire the login triggers, where only it may run statements."""
        if self._is_distributed or not self._front.has_login_triggers() or self._may_run_here():
            return False
        self._leave_home()
        batch, self._attempts = unknown_batch(), Attempts(is_login=True)
        batch.add_packet(_EMPTY_QUERY, is_simple=True)
        await self._forward(batch, ())
        return not self._is_at_home

    def wake(self) -> None:
        """Look again at what has come."""
        event, self._event = self._event, None
        if event is not None:
            event.set_result(None)
        else:
            super().wake()

    def let_go(self) -> None:
        """Close the forwarded session, because the client is gone or the session is over."""
        self._is_closed = True
        self._drop_link()
        super().let_go()

    # Where a batch runs

    def _may_run_here(self) -> bool:
        session = self._session
        if session.block.forwarded_state != "idle" or self._is_block_lost:
            return False
        if self._way.is_closing and not session.block.is_touched:
            return False
        if session.leadership.has_lease and not self._prefers_replicas():
            self._come_home()
            self._has_seen_newest = True
            return True
        block = session.block
        if block.state == "failed" or block.is_touched:
            return True  # It is of this node; if it has lost the group, its statement says so.
        if self._is_distributed:
            return False
        # No node may serve just now, or the groups are quiescent. Statements on rows handle that.
        leadership = session.leadership
        if self._is_at_home and leadership.leader_term and leadership.leader_address is None:
            self._has_seen_newest = True
            return True
        return False

    @property
    def _relies_on_link(self) -> bool:
        return self._link is not None and self._link.is_relied_on

    def _prefers_replicas(self) -> bool:
        return self._is_distributed and super()._prefers_replicas()

    def _come_home(self) -> None:
        """Run the session's statements here from now on, or at their homes once they may go."""
        if not self._is_at_home:
            if self._pinned:
                raise pinned_lost(self._pinned)
            self._drop_link()
            self._is_at_home = True
            self._session.node.notifications.attach(self._session)
        if self._is_distributed:
            self._homeward = self._later_homeward

    def _leave_home(self) -> None:
        """Run the session's statements elsewhere from now on."""
        session = self._session
        self._note_seen()
        self._pinned = pinned_by(session)
        if self._pinned:
            raise pinned_lost(self._pinned)
        warn_of_loss(session, left_behind(session))
        self._is_at_home = False
        session.node.notifications.detach(session)
        self._forget_interrupt()

    async def _place(self) -> bool:
        session = self._session
        if self._way.is_closing and not session.block.is_touched:
            await self._way.wait_while_closing(session.interrupts)
            return True
        self._attempts = Attempts()
        is_in_block = session.block.forwarded_state != "idle" or self._is_block_lost
        if self._is_distributed and not is_in_block:
            self._come_home()
            return await super()._place()
        self._note_seen()
        if self._is_at_home and not self._is_distributed:
            self._leave_home()
        peeked = ([], False) if is_in_block else await self._peek()
        if peeked is None:
            return False
        messages, is_whole = peeked
        if self._relies_on_link and (not messages or isinstance(messages[0], m.Sync)):
            messages, is_whole = [], False
        if isinstance(messages[0], FOR_THE_CONNECTION) if messages else is_whole:
            return False  # Without messages it is malformed, which is found when it is taken.
        batch = self._batch_of(messages, is_whole=is_whole)
        if batch.site is ExecutionSite.HERE and reads_users_relations(batch):
            batch.site = ExecutionSite.ROWS  # A view may be outdated here.
        self._attempts.is_request = is_request(session, batch, messages)
        if (
            messages
            and not self._relies_on_link
            and (
                batch.site is ExecutionSite.HERE
                or await self._stale.enter(batch, self._choose)
                or await self._enters_newest(batch)
            )
        ):
            return False
        await self._forward(batch, messages)
        return True

    async def _enters_newest(self, batch: ClientBatch) -> bool:
        """Have a single statement run here as of now, if this node soon can."""
        local = self._local
        was_refused, local.was_refused = local.was_refused, False
        if self._pinned or was_refused:
            return False
        local.has_entered = await self._reach_newest(batch) > 0
        return self._may_run_here() or local.has_entered

    async def _reach_newest(self, batch: ClientBatch) -> int:
        """Have a query see the newest rows here, or a statement write; 0 means ask the leader."""
        session = self._session
        to_write = self._attempts.is_request and may_be_gateway(batch)
        if not (to_write or is_plain_query(session, batch)):
            return 0
        timestamp = await self._way.reach_newest(session, batch.relations, to_write=to_write)
        if timestamp and not session.leadership.has_lease:
            (session.block.write_at_gateway if to_write else session.block.read_at)(timestamp)
            self._was_gateway |= to_write
        session.seen_timestamp = max(session.seen_timestamp, timestamp)
        return timestamp

    def _choose(self, batch: ClientBatch) -> Choice | None:
        if self._was_gateway:  # Its commit is above the timestamp that it was let in with.
            session, shown = self._session, self._transactions.shown_timestamp()
            session.seen_timestamp, self._was_gateway = max(session.seen_timestamp, shown), False
        return super()._choose(batch)

    def _knows_leader(self) -> bool:
        if self._is_distributed:
            return super()._knows_leader()
        return self._session.leadership.leader_address not in (None, self._silent_address)

    # Forwarding a batch

    async def _forward(self, batch: ClientBatch, messages: Sequence[m.FrontendMessage]) -> None:
        """Have another node answer a batch; on return it is answered, or unread for this one."""
        session = self._session
        self._take(batch, messages)
        self._session.timeouts.stop_transaction()  # The leader times the block from here on.
        try:
            is_in_block = session.block.forwarded_state != "idle" or self._is_block_lost
            if is_in_block or self._relies_on_link:
                await self._go_on(batch)
                return
            await self._until_served(batch, partial(self._attempt, batch))
        except (CannotConnectNow, QueryCanceled) as error:
            if self._attempts.is_repeated:
                raise outcome_unknown(self._link) from error
            raise
        except FatalError as ending:
            if self._attempts.is_repeated:
                raise ended_in_doubt(ending.error) from ending
            raise
        finally:
            self._front.request.end_elsewhere()
            self._wire.resume_input()
            if self._link is not None and not self._is_closed:
                self.on_link(self._link)

    async def _attempt(self, batch: ClientBatch, target: str, left_seconds: float) -> None:
        """Have one node answer the batch. Raises NotServed when surely nothing has happened."""
        if target == HERE:
            if self._attempts.is_login:
                self._come_home()
            elif not self._attempts.is_repeated or not await self._is_settled_here(batch):
                await self._put_back(batch, target, left_seconds)
            return
        self._silent_address = target
        link = self._link_to(target)
        await self._ask(link, left_seconds)
        self._silent_address = None
        await self._exchange(link, batch)

    async def _is_settled_here(self, batch: ClientBatch) -> bool:
        """Answer a repeated batch now that this node may serve; False if it has to be run."""
        request, session, requests = self._attempts.request, self._session, self._way.requests
        assert request is not None
        try:
            await requests.settle()
        except LeaderChanged as error:
            raise NotServed("this process was fenced") from error
        answer = requests.find(request.origin, request.number, request.since)
        if answer:
            recorded = f.decode_recorded(answer)
            take_recorded(session, recorded)
            keep_parsed_of(session, batch)
            self._wire.out += recorded.data
            self._cycle.end_batch(self._front, self._front.transaction_status)
            return True
        if answer is not None:
            raise outcome_unknown(self._link)
        if requests.is_under_way(request.origin, request.number):
            raise NotServed("its commit is under way")
        return False

    async def _go_on(self, batch: ClientBatch) -> None:
        """Send the batch to the forwarded session that has its block, locks or channels."""
        link = self._link
        try:
            if link is None:
                raise NotServed("it is lost")
            await self._ask(link, SILENCE_SECONDS_MAX)
            await self._exchange(link, batch)
        except NotServed:
            self._lose_block(batch, was_sent=False)

    def _link_to(self, address: str) -> ForwardingLink:
        """Return the stream to the forwarded session at an address, opening it if necessary."""
        link = self._link
        if link is not None and link.address == address and not link.is_over:
            return link
        if self._pinned:
            raise pinned_lost(self._pinned)
        self._drop_link()
        buffers = self._wire.settings.buffers
        self._link = link = ForwardingLink(
            self,
            self._forwarding,
            self._session,
            address,
            buffers,
            0,
            partial(self._is_deposed, address),
        )
        link.start()
        return link

    def _is_deposed(self, address: str) -> bool:
        """Tell whether another node is known to lead."""
        leadership = self._session.leadership
        return leadership.may_serve or leadership.leader_address not in (None, address)

    async def _ask(self, link: ForwardingLink, left_seconds: float) -> None:
        """Ping a silent forwarded session: a batch that was never sent surely was not executed."""
        clock = self._forwarding.clock
        if clock.monotonic() - link.heard_at < TRUST_SECONDS and not link.is_over:
            return
        deadline = clock.monotonic() + min(left_seconds, SILENCE_SECONDS_MAX)
        pong_count = link.pong_count
        link.ping()
        while link.pong_count == pong_count:
            if link.is_finished:
                self._last_words(link)
            left = deadline - clock.monotonic()
            if left <= 0 and not link.broken_by:
                await self._wait(GRACE_SECONDS)
                if link.pong_count != pong_count:
                    break
            reason = link.broken_by or ("" if left > 0 else "it does not answer")
            if self._session.leadership.leader_address not in (None, link.address):
                reason = reason or "another node leads by now"
            if reason:
                self._drop_link()
                if self._pinned:
                    raise pinned_lost(self._pinned)
                raise NotServed(f"the leader at {link.address} cannot be reached: {reason}")
            await self._wait(left)

    async def _exchange(self, link: ForwardingLink, batch: ClientBatch) -> None:
        """Send the batch, and pass on what comes back until it is answered."""
        session = self._session
        self._batch = batch
        if self._attempts.is_request and self._attempts.request is None:
            self._attempts.request = self._way.new_request(
                session.node.transactions.group.last_timestamp
            )
        link.batch_number += 1
        begin = f.BatchBegin(
            link.batch_number,
            link.sync.export_changes(),
            block_state(session) if session.block.forwarded_state == "idle" else None,
            int((self._forwarding.clock.monotonic() - batch.started_at) * 1000),
            self._attempts.request,
            "" if session.trace is None else session.trace.context,
            is_login=self._attempts.is_login,
        )
        link.begin_watch()
        try:
            link.send(f.BATCH, begin, b"".join(batch.kept))
            batch.is_streaming = True
            while not await self._relay(link, batch):
                if link.is_over:
                    await self._wait_for_question(batch)
                    self._lost(link, batch)
                    return
                if not send_more(self._wire, link, batch):
                    await self._wait()
        except FatalError as ending:
            if self._may_commit(batch):
                raise ended_in_doubt(ending.error) from ending
            raise
        finally:
            link.end_watch()
            self._batch = None

    async def _relay(self, link: ForwardingLink, batch: ClientBatch) -> bool:
        """Pass on what has come; True when the batch is answered. NotServed: refused."""
        while (header := await pass_on(self._wire, link, batch)) is not None:
            if isinstance(header, f.RefusalHeader):
                self._drop_link()
                if header.is_unknown:
                    raise outcome_unknown(link)
                if not batch.is_kept:
                    raise LeaderChanged
                batch.is_copying = False
                if header.is_open:
                    self._attempts.repeat()
                raise NotServed(header.reason)
            if isinstance(header, f.Notifications):
                self._take_notifications(header)
            elif isinstance(header, f.BatchEnd):
                self._take_end(link, batch, header)
                if header.number == link.batch_number:
                    await self._end(header)
                    return True
                self._cycle.append_ready(self._front.transaction_status)
        return False

    async def _wait(self, seconds: float | None = None) -> None:
        """Wait for any event. A cancel request is passed on to the node that runs the batch."""
        event = self._event = Waiter()
        timer = None
        if seconds is not None:
            timer = self._forwarding.timers.later(seconds, self.wake)
        try:
            await self._session.interrupts.wait(event)
        except QueryCanceled as error:
            if self._batch is None or self._link is None:
                raise
            self._link.send(f.CANCEL, f.Cancel(error.message))
        except LeaderChanged:
            pass  # Meant for what the session had open here, which is nothing.
        finally:
            self._event = None
            if timer is not None:
                timer.cancel()

    def _take_end(self, link: ForwardingLink, batch: ClientBatch | None, end: f.BatchEnd) -> None:
        """Take over what the batch has changed."""
        session = self._session
        session.block.forwarded_state = BLOCK_STATES[end.status]
        if session.block.forwarded_state == "idle" and session.block.state != "idle":
            session.block.abandon()
        link.take_state(end, {} if batch is None else batch.parsed)
        # An upstream of an earlier release reports neither channels nor a transaction's locks.
        self._pinned = end.pinned or (LISTENS if session.channels else "")
        self._left_behind = end.left_behind
        link.is_relied_on = end.holds_locks or end.pinned == HOLDS_LOCKS or bool(session.channels)
        session.seen_timestamp = max(session.seen_timestamp, end.timestamp)
        self._way.note_timestamp(end.timestamp)
        if batch is not None and self._attempts.is_repeated:
            keep_parsed_of(self._session, batch)

    async def _end(self, end: f.BatchEnd) -> None:
        """Send ReadyForQuery, once this node has the catalog that the batch has made."""
        session = self._session
        self._forwarding.batch_count += 1
        if end.catalog_index:
            # It is committed: there is nothing to cancel any more.
            with contextlib.suppress(QueryCanceled, LeaderChanged):
                await self._forwarding.wait_for_catalog(end.catalog_index, session.interrupts)
        self._cycle.end_batch(self._front, self._front.transaction_status)

    # The loss of a forwarded session

    async def _wait_for_question(self, batch: ClientBatch) -> None:
        """Delay the error until the client sends more, since drivers take it for an answer."""
        while batch.is_clients_turn and self._wire.decoder.is_empty() and not self._wire.is_eof:
            self._wire.resume_input(is_needed=True)
            await self._wait()

    def _lost(self, link: ForwardingLink, batch: ClientBatch) -> None:
        """Handle a batch whose forwarded session is lost: raise, or put it back in the input."""
        session = self._session
        if link.is_finished:
            # Its last words have been passed on: the session is over.
            raise ConnectionLost("the session has ended")
        self._drop_link()
        if self._pinned:
            raise pinned_lost(self._pinned, may_have_committed=self._may_commit(batch))
        if batch.has_relayed:
            # The client may have been told that its statements are prepared: drivers ask for that
            # by a Flush, amid the batch.
            keep_parsed_of(self._session, batch)
        if session.block.forwarded_state != "idle" or session.block.state != "idle":
            self._lose_block(batch, was_sent=True)
            return
        if self._attempts.may_repeat(batch) and not link.has_effects:
            self._attempts.repeat()
            raise NotServed(f"the leader at {link.address} was lost: {link.broken_by}")
        if batch.statements is None:
            batch.statements = statements_in(self._front, batch)
        if batch.site < ExecutionSite.EFFECTS or batch.statements == []:
            raise LeaderChanged  # It has committed nothing.
        if batch.begins_block:
            session.block.begin(session.now())
            raise LeaderChanged
        raise outcome_unknown(link)

    def _may_commit(self, batch: ClientBatch) -> bool:
        if batch.statements is None:
            batch.statements = statements_in(self._front, batch)
        if batch.is_copying and len(batch.statements or ()) == 1:
            return False  # A lone COPY commits only after the end of its data.
        if self._session.block.client_state != "idle" or batch.begins_block:
            return batch.may_commit
        return batch.site is ExecutionSite.EFFECTS and batch.statements != []

    def _lose_block(self, batch: ClientBatch, *, was_sent: bool) -> None:
        """Answer a batch in a block that is lost with its leader. Raises, or leaves it unread."""
        if self._pinned:
            raise pinned_lost(self._pinned)
        self._is_block_lost = False
        link = self._link
        self._drop_link()
        fail_lost_block(self._cycle, self._front, batch, link, may_have_committed=was_sent)

    def _last_words(self, link: ForwardingLink) -> None:
        """Pass on the error with which the forwarded session has ended, and end this one."""
        while link.inbox:
            self._wire.out += link.inbox.popleft().data
        raise ConnectionLost("the session has ended")

    def _drop_link(self) -> None:
        link, self._link = self._link, None
        if link is not None:
            link.close()
            warn_of_loss(self._session, self._left_behind)
            self._left_behind = ()

    # Between batches

    def on_link(self, link: ForwardingLink) -> None:
        """Handle frames from the forwarded session, or the end of its stream."""
        if self._batch is not None or self._event is not None:
            self.wake()
            return
        if link is not self._link:
            return
        while link.inbox:
            _, header, data = link.inbox.popleft()
            if isinstance(header, f.Notifications):
                self._take_notifications(header)
            elif data or isinstance(header, f.BatchEnd):
                self._wire.out += data
                if isinstance(header, f.BatchEnd):
                    self._take_end(link, None, header)
                    self._cycle.append_ready(self._front.transaction_status)
                self._wire.flush_if_idle()
        if link.is_over:
            self._lost_while_idle(link)

    def _take_notifications(self, header: f.Notifications) -> None:
        session = self._session
        session.channels.waiting += [Notification(*each) for each in header.notifications]
        self._front.on_notified = self._notified
        session.notify_front_end()

    def _notified(self) -> None:
        """Note that the client is getting its notifications."""
        # Later, for the next ones must not overtake them.
        self._forwarding.timers.soon(self._ask_for_notifications)

    def _ask_for_notifications(self) -> None:
        """Acknowledge the delivered notifications, so that more can be sent."""
        if self._link is not None:
            self._link.send(f.TAKEN, None)

    def _lost_while_idle(self, link: ForwardingLink) -> None:
        session = self._session
        self._drop_link()
        if link.is_finished:
            self._connection.terminate(ConnectionLost("the session has ended"))
        elif self._pinned:
            self._connection.terminate(pinned_lost(self._pinned))
        elif link.is_relied_on:
            self._connection.terminate(pinned_lost(BLOCK_HOLDS_LOCKS))
        elif session.block.forwarded_state == "failed":
            session.block.forwarded_state = "idle"
            session.block.begin_failed(session.now())
        elif session.block.forwarded_state == "open":
            self._is_block_lost = True

    def _on_leadership(self) -> None:
        """Follow the leader while the client is idle; a batch finds its way by itself."""
        session = self._session
        if self._is_closed:
            return
        if self._way.is_closing:
            self._cycle.may_answer_directly = False
        if session.is_running:
            self.wake()
            return
        if (
            session.block.forwarded_state != "idle"
            or self._is_block_lost
            or session.block.is_touched
        ):
            return
        leadership = session.leadership
        try:
            if self._is_distributed or leadership.may_serve:
                self._come_home()
                self._forget_interrupt()
                return
            if self._is_at_home and not leadership.leader_term:
                self._leave_home()
            address, link = leadership.leader_address, self._link
            if address is not None and link is not None and link.address != address:
                if self._pinned:
                    raise pinned_lost(self._pinned)
                self._drop_link()
        except FatalError as error:
            self._connection.terminate(error)
