"""Has a session's statements run at the leader of their home, under distributed coordination.

The process that runs them is the session's *executor* (``nodedb.pgwire.home_sessions``). It is only
a cheaper place: any process can coordinate any transaction, so in doubt the gateway runs the batch.

A batch leaves if it is plain (``home_batches``), another process leads its home, and the session
has nothing that is tied to this process (``nodedb.session.state.may_leave``). BEGIN runs here, and
the block follows its first statement on rows. From then on every batch of the block goes to the
executor, whatever it is. State that the session acquires there returns when the block ends, except
for cursors WITH HOLD: the session stays at its executor until it has closed them.

If the executor is lost or refuses::

    a read, or the first batch of a block    runs here, unless some of the answer has left (40001)
    a write outside a block, or a COMMIT     is settled (``nodedb.txn.home_requests``): it is
                                             answered from its record, or it surely did not commit
    any other batch of a block               fails with 40001, or 40003 if it may have committed

Limits and differences: Forwarding to a home's leader

* A statement that loses its executor after a part of its answer has reached the client fails with
  40001. A write whose answer is above 64 kB may get 40003.
* A session that declares a cursor ``WITH HOLD`` in a forwarded block stays at the executor until it
  closes the cursor. It ends with 57P01 if the executor stops meanwhile.
* In a forwarded block, functions and ``SHOW`` statements that describe a node describe the
  executor. ``pg_xact_status`` knows such a block's number only there.
* A database that has routines in PL/Python or user mappings forwards nothing.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.errors import ConnectionLost, FatalError
from nodedb.pgwire.forwarding.batch import ClientBatch
from nodedb.pgwire.forwarding.home_batches import Survey, is_whole_batch, survey_batch, text_of
from nodedb.pgwire.forwarding.link import ForwardingLink
from nodedb.pgwire.forwarding.lost_batches import (
    BLOCK_STATES,
    fail_lost_block,
    keep_parsed_of,
    outcome_unknown,
    pinned_lost,
)
from nodedb.pgwire.forwarding.relaying import pass_on, send_more, take_messages
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.session import state
from nodedb.session.context.home_leaders import LINKS_MAX
from nodedb.session.peers import message as f
from nodedb.session.plans.execution_site import ExecutionSite
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.pgwire import message as m
    from nodedb.pgwire.gate import Gated
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.session import Session
    from nodedb.txn.home_requests import HomeRequest

SURVEYED_BYTES_MAX: Final = 256 * 1024
"""While more input than this waits, batches run here: they are bulk loads."""
COUNTED_CHARACTERS_MAX: Final = 2048
"""A longer text in a block that has its place already is not planned merely to be counted."""
LEAN_MAX: Final = 8
"""After this many statements on one kind of table, a session's earlier habits are forgotten."""
IDLE_SECONDS: Final = 30.0
"""A session gives its executor up when it has not used it for between one and two such periods."""


class HomeForwarder:
    """See the module. One belongs to each connection's ``Forwarder``."""

    def __init__(
        self, connection: Gated, session: Session, forwarding: Forwarding, homes: HomeLeaders
    ) -> None:
        self._connection = connection
        self._front = session
        self._session = session.context
        self._forwarding = forwarding
        self._homes = homes
        self._transactions = session.context.node.transactions
        self._link: ForwardingLink | None = None
        self._executor_id = self._linked_timestamp = 0
        self._home = 0
        """The home that the session has used last."""
        self._lean = 0
        """Below 0, the session has lately used more hashed tables than homes, and so stays."""
        self._has_block = False
        """The session's transaction block is at the executor, or was lost with it."""
        self._pinned = ""
        """Why the session cannot do without its executor; empty if it can."""
        self._batch: ClientBatch | None = None
        self._cancel: QueryCanceled | None = None
        self._event: Waiter[None] | None = None
        self._idle_timer: Timer | None = None

    @property
    def is_away(self) -> bool:
        """Tell whether the next batch has to go to the executor, whatever it is."""
        return self._has_block or bool(self._pinned)

    def takes(self, plan: PreparedPlan) -> bool:
        """Tell whether a statement should pass ``forward`` instead of taking its fast path here."""
        session, homes = self._session, self._homes
        if not homes.has_remote(session.database_id):
            return False
        route = plan.route(session.node.metadata.catalog)
        if route.home and self._lean >= 0 and homes.executor_of(route.home) and self._may_leave():
            return True
        self._count(bool(route.home) - route.is_hashed)
        return False

    async def forward(self) -> bool:
        """Have the executor answer the next batch. False: the batch is for this process to run."""
        session, decoder = self._session, self._connection.decoder
        if self._has_block or self._pinned:
            return await self._go_on()
        if not self._homes.has_remote(session.database_id):
            return False
        may_leave = self._may_leave()
        # A block that stays because of the session's habits is surveyed too, to count it.
        block, byte_count = session.block, decoder.buffered_bytes
        is_counted = self._lean < 0 and block.state == "open" and block.overlay is None
        if not (may_leave or is_counted) or byte_count > SURVEYED_BYTES_MAX:
            return False
        messages, _ = decoder.peek()
        if not is_whole_batch(messages):
            return False
        text = text_of(session, messages)
        if not may_leave:
            self._count_in_block(messages, text)
            return False
        started_at = self._forwarding.clock.monotonic()
        survey = self._survey(messages, text)
        link = None if survey is None else self._choose(survey)
        if survey is None or link is None:
            session.is_running = False
            return False
        site = ExecutionSite.EFFECTS if survey.has_effects else ExecutionSite.ROWS
        batch = ClientBatch(text, site, survey.statements)
        batch.started_at = started_at
        batch.add_whole(self._take_peeked(byte_count), messages)
        try:
            return await self._send_first(link, batch, survey)
        finally:
            self._front.request.end_elsewhere()

    def wake(self) -> None:
        """Look again at what has come."""
        event, self._event = self._event, None
        if event is not None:
            event.set_result(None)

    def let_go(self) -> None:
        """Give the executor up, which then rolls back what is open."""
        link, self._link = self._link, None
        if link is not None:
            self._homes.link_counts[self._executor_id] -= 1
            link.close()
        if self._idle_timer is not None:
            self._idle_timer.cancel()
            self._idle_timer = None

    # Where a batch runs

    def _may_leave(self) -> bool:
        session, connection = self._session, self._connection
        return (
            not self._transactions.coordination.runs_sessions_at_leader
            and connection.encoding is None
            and connection.run_command is None
            and state.may_leave(session)
            and session.leadership.may_serve
        )

    def _count(self, lean: int) -> None:
        self._lean = max(-LEAN_MAX, min(self._lean + lean, LEAN_MAX))

    def _count_in_block(self, messages: Sequence[m.FrontendMessage], text: str) -> Survey | None:
        """Survey a batch whose place is decided already."""
        if len(text) > COUNTED_CHARACTERS_MAX:
            return None
        survey = survey_batch(self._front, messages)
        if survey is not None:
            self._count(survey.lean)
        return survey

    def _survey(self, messages: Sequence[m.FrontendMessage], text: str) -> Survey | None:
        """Begin the client's request with planning it, which may be cancelled or time out."""
        session = self._session
        self._front.request.begin_elsewhere(text)
        if session.settings.statement_timeout_ms:
            session.timeouts.start_statement(session.settings.statement_timeout_ms)
        try:
            return survey_batch(self._front, messages)
        except QueryCanceled:
            self._take_peeked(-1)
            raise
        finally:
            session.timeouts.stop_statement()

    def _take_peeked(self, byte_count: int) -> bytes:
        """Take the surveyed batch. The input had so many bytes, and may have grown meanwhile."""
        decoder = self._connection.decoder
        if decoder.buffered_bytes != byte_count:
            decoder.peek()
        return decoder.take_peeked()

    def _choose(self, survey: Survey) -> ForwardingLink | None:
        """Return the link to the executor of a batch, or None if the batch stays here."""
        homes, is_inclined = self._homes, self._lean >= 0
        self._count(survey.lean)
        if survey.home:
            self._home = survey.home
        elif not (survey.runs_routines and self._home) or survey.lean:
            return None  # A call of a routine alone is taken to use the session's last home.
        executor_id = homes.executor_of(self._home) if is_inclined and survey.may_move else 0
        epoch, link = self._transactions.epoch, self._link
        if not executor_id or not epoch:
            return None
        if link is not None and executor_id == self._executor_id and link.epoch == epoch:
            return link
        address = homes.members.address_of(executor_id)
        if address is None or homes.link_counts[executor_id] >= LINKS_MAX:
            return None
        self.let_go()
        self._executor_id = executor_id
        self._linked_timestamp = self._transactions.shown_timestamp()
        homes.link_counts[executor_id] += 1
        buffers = self._connection.settings.buffers
        link = self._link = ForwardingLink(
            self, self._forwarding, self._session, address, buffers, epoch, self._is_doubted
        )
        self._watch_idleness(-1)
        self._batch = ClientBatch("", ExecutionSite.HERE, None)  # A failure is for the batch.
        link.start()
        return link

    def _is_doubted(self) -> bool:
        """Tell whether a silent executor should be given up soon."""
        batch, homes = self._batch, self._homes
        limit_ms = self._session.settings.statement_timeout_ms
        return (
            self._cancel is not None
            or (batch is not None and 0 < limit_ms < self._elapsed_ms(batch))
            or homes.leader_of(self._home) not in (0, self._executor_id)
            or not homes.members.is_alive(self._executor_id)
        )

    def _elapsed_ms(self, batch: ClientBatch) -> int:
        return int((self._forwarding.clock.monotonic() - batch.started_at) * 1000)

    # Forwarding a batch

    async def _send_first(self, link: ForwardingLink, batch: ClientBatch, survey: Survey) -> bool:
        """Forward a batch that the executor has nothing open for."""
        session = self._session
        block = state.block_state(session)
        if block is not None:
            session.block.leave()
            session.block.forwarded_state = "open"
        is_in_block = block is not None or survey.begins_block
        is_request = survey.has_effects and not is_in_block
        answer = await self._send(link, batch, link.sync.export_changes(), block, is_request)
        if answer is None:
            return True
        session.block.forwarded_state = "idle"
        if answer:
            self._answer_from(f.decode_recorded(answer), batch)
            return True
        if block is not None:
            session.block.adopt(block.started_at, has_snapshot=block.has_snapshot)
        if batch.has_relayed:
            keep_parsed_of(session, batch)
            if is_in_block:
                session.block.begin(session.now())
            raise self._cancel or LeaderChanged()
        if self._cancel is not None:
            raise self._cancel
        if session.settings.statement_timeout_ms:
            session.timeouts.waited_ms = self._elapsed_ms(batch)
        self._connection.begin_again(b"".join(batch.kept))
        return False

    async def _go_on(self) -> bool:
        """Forward the next batch to the executor that has the session's block or cursors."""
        session, connection = self._session, self._connection
        decoder, survey = connection.decoder, None
        byte_count = decoder.buffered_bytes
        messages = decoder.peek()[0] if byte_count <= SURVEYED_BYTES_MAX else []
        batch = ClientBatch(text_of(session, messages), ExecutionSite.EFFECTS, None)
        if is_whole_batch(messages):
            survey = self._count_in_block(messages, batch.text)
            batch.statements = None if survey is None else survey.statements
            batch.add_whole(self._take_peeked(byte_count), messages)
        elif not take_messages(connection, batch):
            await connection.wait_input()
            return True
        batch.started_at = self._forwarding.clock.monotonic()
        was_open = session.block.forwarded_state == "open"
        is_request = was_open and survey is not None and survey.only_commits
        self._front.request.begin_elsewhere(batch.text or batch.query_text())
        try:
            link, answer = self._link, b""
            if link is not None:
                found = await self._send(link, batch, None, None, is_request)
                if found is None:
                    return True
                answer = found
            self._has_block = False
            if answer:
                self._commit_from(f.decode_recorded(answer), batch)
                return False
            if batch.has_relayed:
                keep_parsed_of(session, batch)
            is_open = link is not None and not is_request
            fail_lost_block(connection, self._front, batch, link, may_have_committed=is_open)
            return False
        finally:
            self._front.request.end_elsewhere()

    async def _send(
        self,
        link: ForwardingLink,
        batch: ClientBatch,
        changes: f.SessionState | None,
        block: f.BlockState | None,
        is_request: bool,  # noqa: FBT001  computed by both callers
    ) -> bytes | None:
        """Send a batch and pass its answer on; then return None.

        If the executor is lost instead, return the recorded answer of a request that has committed,
        or b"". A request that gets b"" will never commit. Raises 40003 if that cannot be learned.
        """
        requests = self._homes.requests
        request = requests.begin(self._home, link.epoch) if is_request else None
        link.batch_number += 1
        trace = self._session.trace
        begin = f.BatchBegin(
            link.batch_number,
            changes,
            block,
            self._elapsed_ms(batch),
            None,
            "" if trace is None else trace.context,
            None if request is None else (request.home, request.slot, request.number),
        )
        self._batch, self._cancel = batch, None
        link.begin_watch()
        try:
            link.send(f.BATCH, begin, b"".join(batch.kept))
            batch.is_streaming = True
            outcome = await self._relay(link, batch)
            link.end_watch()
            if type(outcome) is f.BatchEnd:
                await self._end(link, outcome)
                return None
            return await self._settle(link, outcome, request)
        except BaseException:
            self.let_go()
            raise
        finally:
            self._batch = None
            if request is not None:
                requests.end(request)

    async def _relay(self, link: ForwardingLink, batch: ClientBatch) -> f.Header | None:
        """Pass the answer on. Returns the batch's end, a refusal, or None for a lost executor."""
        connection = self._connection
        while True:
            header = await pass_on(connection, link, batch) if link.inbox else None
            if type(header) is f.BatchEnd:
                self._take_end(link, header, batch.parsed)
                if header.number == link.batch_number:
                    return header
                connection.append_ready(self._front.transaction_status)
                connection.flush()
            elif header is not None:
                return header
            elif link.inbox:
                continue
            elif link.is_over and not self._awaits_client(batch):
                return None
            elif link.is_over or not send_more(connection, link, batch):
                await self._wait(link)

    def _awaits_client(self, batch: ClientBatch) -> bool:
        """Tell whether an error has to wait, since the client would take it for an answer."""
        connection = self._connection
        if not batch.is_clients_turn or not connection.decoder.is_empty() or connection.is_eof:
            return False
        connection.resume_input(is_needed=True)
        return True

    async def _wait(self, link: ForwardingLink) -> None:
        """Wait for any event. A cancel request is passed on to the executor."""
        event = self._event = Waiter()
        try:
            await self._session.interrupts.wait(event)
        except QueryCanceled as error:
            self._cancel = QueryCanceled(error.message)
            link.send(f.CANCEL, f.Cancel(error.message))
        except LeaderChanged:
            pass  # Meant for what the session had open here, which is nothing.
        finally:
            self._event = None

    def _take_end(self, link: ForwardingLink, end: f.BatchEnd, parsed: state.ParsedTexts) -> None:
        """Take over what the batch has changed."""
        session = self._session
        session.block.forwarded_state = BLOCK_STATES[end.status]
        self._has_block, self._pinned = end.status != "I", end.pinned
        if end.state is not None:
            listens_anew = end.state.channels is not None
            if listens_anew:
                session.node.notifications.detach(session)
            link.sync.take(end.state, parsed)
            if listens_anew:
                session.node.notifications.attach(session)
        session.seen_timestamp = max(session.seen_timestamp, end.timestamp)

    async def _end(self, link: ForwardingLink, end: f.BatchEnd) -> None:
        """Send ReadyForQuery, once this process has all that the batch has left behind."""
        session = self._session
        self._homes.sent_count += 1
        if end.acquired is not None:
            is_taken = await state.take_acquired(session, end.acquired)
            if not is_taken or (link.is_over and end.acquired.advisory_locks):
                raise pinned_lost(state.HOLDS_LOCKS)
            self.let_go()
        if end.catalog_index:
            # It is committed: there is nothing to cancel any more.
            with contextlib.suppress(QueryCanceled, LeaderChanged):
                await self._forwarding.wait_for_catalog(end.catalog_index, session.interrupts)
        self._connection.end_batch(self._front, self._front.transaction_status)
        if link.inbox or link.is_over:
            self._forwarding.timers.soon(lambda: self.on_link(link))

    # The loss of an executor

    async def _settle(
        self, link: ForwardingLink, refusal: f.Header | None, request: HomeRequest | None
    ) -> bytes:
        """Give up an executor that has not answered, and learn what has become of its request."""
        session = self._session
        is_refused = type(refusal) is f.RefusalHeader
        if link.is_finished and not is_refused:
            raise ConnectionLost("the session has ended")  # Its last words have been passed on.
        self.let_go()
        self._homes.lost_count += 1
        if self._pinned:
            raise pinned_lost(self._pinned)
        if type(refusal) is not f.RefusalHeader or refusal.is_unavailable:
            self._homes.avoid(self._executor_id)
        if request is None or (type(refusal) is f.RefusalHeader and not refusal.is_open):
            return b""
        # It can only have committed after what the session has seen.
        since = max(session.seen_timestamp, self._linked_timestamp)
        try:
            answer = await self._homes.requests.settle(request, since, session.process_id)
        except BaseException:
            self._has_block, session.block.forwarded_state = False, "idle"
            raise
        session.seen_timestamp = max(session.seen_timestamp, self._transactions.shown_timestamp())
        return answer

    def _answer_from(self, recorded: f.Recorded, batch: ClientBatch) -> None:
        """Finish the answer of a write outside a block that has committed."""
        session = self._session
        self._take_recorded(recorded)
        for name, (text, oids) in batch.named.items():
            state.keep_parsed(session, name, text, oids)
        if batch.relayed_bytes != recorded.sent_bytes:
            raise outcome_unknown(None)
        self._connection.out += recorded.data
        self._connection.end_batch(self._front, self._front.transaction_status)

    def _commit_from(self, recorded: f.Recorded, batch: ClientBatch) -> None:
        """Answer a COMMIT that has taken effect, by letting it end an empty block here."""
        session = self._session
        session.block.forwarded_state = "idle"
        self._take_recorded(recorded)
        if batch.has_relayed:
            raise outcome_unknown(None)
        session.block.begin(session.now())
        self._connection.begin_again(b"".join(batch.kept))

    def _take_recorded(self, recorded: f.Recorded) -> None:
        if recorded.pinned:
            raise pinned_lost(recorded.pinned)
        state.take_recorded(self._session, recorded)

    # Between batches

    def on_link(self, link: ForwardingLink) -> None:
        """Handle frames from the executor, or the end of its stream."""
        if self._batch is not None:
            self.wake()
            return
        if link is not self._link:
            return
        connection = self._connection
        while link.inbox:
            _, header, data = link.inbox.popleft()
            connection.out += data
            if type(header) is f.BatchEnd:
                self._take_end(link, header, {})
                connection.append_ready(self._front.transaction_status)
            connection.flush_if_idle()
        if not link.is_over:
            return
        self.let_go()
        ending: FatalError | ConnectionLost | None = None
        if link.is_finished:
            ending = ConnectionLost("the session has ended")
        elif self._pinned:
            ending = pinned_lost(self._pinned)
        if ending is not None:
            connection.terminate(ending)

    def _watch_idleness(self, batch_number: int) -> None:
        """Give the executor up if no batch has followed the one with this number."""
        link = self._link
        if link is None:
            return
        if link.batch_number == batch_number and self._batch is None and not self.is_away:
            self.let_go()
            return
        number = link.batch_number
        self._idle_timer = self._forwarding.timers.later(
            IDLE_SECONDS, lambda: self._watch_idleness(number)
        )
