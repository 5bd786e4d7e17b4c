"""Has a session's statements run at the leader of their home or tenant.

The process that runs them is the session's *upstream* (``nodedb.pgwire.home_sessions``).
``home_choice`` picks it, and ``home_losses`` goes on without it. BEGIN runs here, and the block
follows its first statement on rows that it does not read here (``carried_locks``). From then on
every batch of the block goes to the upstream, unless the block has only read and comes back
(``reading_blocks``). State that the session acquires there returns when the block ends.

A batch is sent by ``send_at_once`` if it is one packet that needs no planning, and by ``forward``
otherwise. In the first case the connection's coroutine sleeps, and ``on_link`` passes the answer
on. Anything but a plain answer in one frame wakes the coroutine, which calls ``finish``.
"""

from __future__ import annotations

import contextlib
import math
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final, TypeGuard

from msgspec.structs import replace

from nodedb.pgwire.forwarding import block_ends, home_batches, home_losses
from nodedb.pgwire.forwarding.batch import statements_among
from nodedb.pgwire.forwarding.block_recovery import BlockRecovery, BlockUnwanted
from nodedb.pgwire.forwarding.carried_locks import CarriedLocks, is_needed_by
from nodedb.pgwire.forwarding.destinations import NO_VSHARD
from nodedb.pgwire.forwarding.home_batches import BatchSurvey
from nodedb.pgwire.forwarding.home_choice import UpstreamChoice
from nodedb.pgwire.forwarding.home_losses import HomeBatch
from nodedb.pgwire.forwarding.home_news import UpstreamNews
from nodedb.pgwire.forwarding.lost_batches import BLOCK_STATES, ended_in_doubt, pinned_lost
from nodedb.pgwire.forwarding.reading_blocks import ReadingCopy
from nodedb.pgwire.forwarding.relaying import pass_on, send_more, take_messages
from nodedb.pgwire.forwarding.upstream_links import UpstreamLinks
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError, log_unless_expected
from nodedb.pgwire.messages.templates import query_text
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.session import state
from nodedb.session.peers import message as f
from nodedb.session.peers.retry import budget_seconds
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.state_parts import HOLDS_LOCKS
from sql.ast.utility import CommitStatement
from sql.errors import InternalError, QueryCanceled, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.pgwire.gate import Gated
    from nodedb.session.context.forwarding import Forwarding
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.prepared_state import ParsedTexts
    from nodedb.session.session import Session
    from nodedb.txn.home_requests import HomeRequest

SURVEYED_BYTES_MAX: Final = 256 * 1024
"""While more input than this waits, batches run here: they are bulk loads."""
COUNTED_CHARACTERS_MAX: Final = 2048
"""A longer text in a block that has its place already is not parsed or planned here."""
SURVEYS_MAX: Final = 128


class HomeForwarder:
    """See the module. One belongs to each connection's ``ClientGate``."""

    def __init__(
        self, connection: Gated, session: Session, forwarding: Forwarding, homes: HomeLeaders
    ) -> None:
        self._connection = connection
        self._wire, self._cycle = connection.wire, connection.cycle
        self._front = session
        self._session = session.context
        self._forwarding = forwarding
        self._homes = homes
        self._choice = UpstreamChoice(connection, session.context, homes)
        self._transactions = session.context.node.transactions
        self._news = UpstreamNews(session)
        self._reading = ReadingCopy(session.context, forwarding)
        self._recovery = BlockRecovery(self, session, connection.wire, homes)
        self._links = UpstreamLinks(session.context, forwarding, homes)
        self._link: ForwardingLink | None = None
        """That of the last batch. Only its upstream can have anything of the session open."""
        self._linked_timestamp = 0
        self._is_away = False
        """The next batch has to go to the upstream, which has the session's block or pins it."""
        self._pinned = ""
        """Why the session cannot do without its upstream; empty if it can."""
        self._batch: HomeBatch | None = None
        self._surveys: dict[PreparedPlan, BatchSurvey] = {}
        """Of the prepared statements without a tenant that were sent at once."""
        self._early: HomeBatch | None = None
        """The next batch, if its client has begun to wait while its block ran again."""
        self._is_parked = False
        self._event: Waiter[None] | None = None

    @property
    def is_waiting(self) -> bool:
        """Tell whether ``finish`` is due: a batch is not answered yet, or a block is lost."""
        return self._batch is not None or (self._link is None and self._recovery.has_batches)

    @property
    def is_away(self) -> bool:
        """Tell whether the next batch has to go to the upstream."""
        return self._is_away

    def takes(
        self, plan: PreparedPlan | None, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Tell whether a statement should be forwarded instead of taking its fast path here."""
        return self._is_away or (
            plan is not None
            and self._homes.has_remote(self._session.database_id)
            and self._choice.prefers_upstream(plan, values, formats)
        )

    def wake(self) -> None:
        """Look again at what has come."""
        event, self._event = self._event, None
        if event is not None:
            event.set_result(None)
        elif self._recovery.is_running:
            self._recovery.wake()

    def let_go(self) -> None:
        """Give all upstreams up, because the session is over."""
        for link in list(self._links.by_node.values()):
            self.give_up(link)
        self._recovery.end("unjournaled")
        if self._batch is not None and self._batch.locks is not None:
            self._batch.locks.release()

    # Without the coroutine

    def send_at_once(self, data: bytes) -> bool:
        """Send a packet to an upstream that the session has already; False: nothing was done."""
        link, session = self._link, self._session
        if link is None or link.inbox or self._early or len(data) > SURVEYED_BYTES_MAX:
            return False
        prepared = home_batches.sole_execution(session, data)
        if self._is_away:
            batch = self._next_at_once(prepared, data)
        else:
            batch = None if prepared is None else self._first_at_once(prepared, data)
            link = self._link
        if batch is None or link is None:
            return False
        batch.add_packet(data, is_simple=prepared is None)
        batch.started_at = self._forwarding.clock.monotonic()
        self._front.request.begin_elsewhere(batch.text)
        self._send(link, batch)
        self._cycle.park()
        self._is_parked = True
        event = self._event = Waiter()
        event.on_done(self._hand_over)
        session.interrupts.watch(event)
        if session.interrupts.pending is not None:
            self.wake()
        return True

    def _first_at_once(self, prepared: PreparedStatement, data: bytes) -> HomeBatch | None:
        session, choice = self._session, self._choice
        plan = home_batches.current_plan(session, prepared)
        if plan is None or plan.route is None or not choice.may_leave():
            return None
        survey = self._surveys.get(plan)
        if plan.route.tenant is not None:
            if (bind := home_batches.bind_in(data)) is None:
                return None
            survey = BatchSurvey(session, self._homes)
            survey.add(prepared, bind.parameters, bind.parameter_formats)
        elif survey is None or not survey.may_move:
            if len(self._surveys) >= SURVEYS_MAX:
                self._surveys.clear()
            survey = self._surveys[plan] = BatchSurvey(session, self._homes)
            survey.add(prepared)
        link = self._links.by_node.get(choice.upstream_of(survey))
        if link is None or link.epoch != self._transactions.epoch:
            return None
        self._link = link
        choice.count(survey.lean, is_by_key=survey.is_by_key)
        return _first_batch(prepared.text, survey)

    def _next_at_once(self, prepared: PreparedStatement | None, data: bytes) -> HomeBatch | None:
        session, choice = self._session, self._choice
        if prepared is None:
            text = query_text(data)
            if text is None or block_ends.needs_parsing(text) or choice.counts_block:
                return None
            if self._comes_back_for(text):
                return None
            return HomeBatch(text, ExecutionSite.EFFECTS, None)
        statement = prepared.statement
        if statement is None or not is_dml(statement):
            if self._comes_back_for(prepared.text):
                return None
        elif choice.counts_block:
            plan = home_batches.current_plan(session, prepared)
            if plan is None or plan.route is None:
                return None
            choice.count(plan.route.lean, is_by_key=plan.is_by_key)
        return HomeBatch(prepared.text, ExecutionSite.EFFECTS, [statement])

    def _comes_back_for(self, text: str, messages: Sequence[m.FrontendMessage] = ()) -> bool:
        """Tell whether a batch would make a reader depend on its upstream's life.

        A SERIALIZABLE block stays, because it could not write any more after coming back.
        """
        block = self._reading.block
        if block is None or block.is_serializable:
            return False
        return home_batches.begins_long_read(text, messages)

    def _end_at_once(self, link: ForwardingLink) -> bool:
        """Pass an answer on that is one frame and leaves nothing to wait for; False: it is not."""
        if len(link.inbox) != 1 or link.is_over:
            return False
        _, end, data = link.inbox[0]
        if (
            type(end) is not f.BatchEnd
            or end.number != link.batch_number
            or end.catalog_index
            or end.acquired is not None
            or (end.state is not None and (end.state.settings is not None or end.state.channels))
        ):
            return False
        link.inbox.clear()
        link.end_watch()
        self._is_parked, self._event = False, None
        self._session.interrupts.unwatch(None)
        try:
            if end.note is not None and self._batch is not None:
                self._batch.relayed_digest = blake2b(data)
            self._take_end(link, end, {})
            self._homes.sent_count += 1
            self._forget_batch()
            self._wire.out += data
            self._cycle.end_batch(self._front, self._front.transaction_status)
        except Exception as error:  # noqa: BLE001  no coroutine is there to catch it
            log_unless_expected(error)
            if self._batch is not None:
                self._forget_batch()
            self._cycle.fail_parked(ConnectionLost("the answer could not be passed on"))
        else:
            self._cycle.unpark(is_answered=True)
        return True

    def _hand_over(self) -> None:
        """Have the coroutine ``finish`` the batch. An interrupt stays pending for it."""
        self._is_parked, self._event = False, None
        self._session.interrupts.unwatch(None)
        self._cycle.unpark(is_answered=False)

    # In the coroutine

    async def forward(self) -> bool:
        """Have the upstream answer the next batch. False: the batch is for this process to run."""
        if self._is_away:
            return await self._forward_next()
        session, decoder, choice = self._session, self._wire.decoder, self._choice
        if not self._homes.has_remote(session.database_id):
            return False
        may_leave = choice.may_leave()
        # A block that stays because of the session's habits is surveyed too, to count it.
        byte_count = decoder.buffered_bytes
        if not (may_leave or choice.counts_block) or byte_count > SURVEYED_BYTES_MAX:
            return False
        messages, _ = decoder.peek()
        if not (home_batches.is_whole_batch(messages) and home_batches.executes(messages)):
            return False
        text = home_batches.text_of(session, messages)
        if not may_leave:
            self._count_in_block(messages, text)
            return False
        waited_ms = session.timeouts.waited_ms  # On a fast path that has fallen back.
        started_at = self._forwarding.clock.monotonic() - waited_ms / 1000
        survey = await self._survey(messages, text)
        if survey is not None and session.block.state == "open" and not session.block.may_leave:
            survey.may_move = False  # The catalog or the epoch has changed during the survey.
        link = None if survey is None else self._link_for(survey)
        if survey is None or link is None:
            session.is_running = False
            if session.settings.statement_timeout_ms and (waited_ms or (survey and survey.keyed)):
                session.timeouts.waited_ms = self._ms_since(started_at)
            return False
        batch = _first_batch(text, survey)
        batch.started_at = started_at
        batch.add_whole(self._take_peeked(byte_count), messages)
        self._send(link, batch)
        if link.batch_number == 1:
            link.start()  # Only now, so that a failure to open the stream is the batch's.
        return await self.finish()

    async def _forward_next(self) -> bool:
        """Forward the next batch to the upstream that has the session's block or cursors."""
        if self.is_waiting:
            await self._recover_idle()
        session = self._session
        decoder = self._wire.decoder
        byte_count = decoder.buffered_bytes
        messages = decoder.peek()[0] if byte_count <= SURVEYED_BYTES_MAX else []
        text = home_batches.text_of(session, messages)
        batch = HomeBatch(text, ExecutionSite.EFFECTS, None)
        batch.started_at = self._forwarding.clock.monotonic()
        if self._early is not None:
            batch.started_at, batch.cancel = self._early.started_at, self._early.cancel
            self._early = None
        if self._comes_back_for(text, messages) and await self._take_back(batch):
            return False
        if not self._take_next(batch, messages, byte_count):
            await self._wire.wait_input()
            return True
        raw = batch.kept[0]
        is_answered = await self._send_next(batch)
        while batch.has_rest:
            assert type(messages[0]) is m.Query
            batch, is_answered = await self._go_on_with(messages[0], raw, batch), True
        return is_answered

    def _take_next(
        self, batch: HomeBatch, messages: Sequence[m.FrontendMessage], byte_count: int
    ) -> bool:
        """Take a batch out of the input, up to the end of its block. False: nothing has come."""
        may_cut, count = self._may_cut(), 0
        if is_whole := home_batches.is_whole_batch(messages):
            if self._choice.counts_block:
                self._count_in_block(messages, batch.text)
            if block_ends.may_have_end(self._session, messages):
                batch.statements = statements_among(self._front, messages)
                count = block_ends.count_to_end(batch.statements) if may_cut else 0
            is_simple = type(messages[0]) is m.Query
            if count and is_simple and block_ends.parses_alike(batch.text):
                batch.stop_at_block_end(0)
            is_whole = not count or is_simple or home_batches.only_commits(batch.statements)
        if is_whole:
            batch.add_whole(self._take_peeked(byte_count), messages)
            return True
        batch.watch = block_ends.BlockEndWatch(self._session) if may_cut else None
        return bool(take_messages(self._wire, batch))

    def _may_cut(self) -> bool:
        is_in_block = self._session.block.forwarded_state != "idle"
        return is_in_block and self._recovery.is_supported and not self._pinned

    async def _go_on_with(self, query: m.Query, raw: bytes, head: HomeBatch) -> HomeBatch:
        """Run the statements of a simple query that follow the end of a block."""
        session = self._session
        assert head.statement_range is not None
        start, batch = head.statement_range[1], HomeBatch(query.text, ExecutionSite.EFFECTS, None)
        assert start is not None
        if self._is_away:
            batch.started_at = self._forwarding.clock.monotonic()
            batch.add_packet(raw, is_simple=True)
            batch.cancel = head.cancel
            batch.is_kept = False  # Its first statements must not run again.
            batch.statements = statements_among(self._front, [query])
            batch.stop_at_block_end(start)
            await self._send_next(batch)
            return batch
        if head.cancel is not None:
            raise head.cancel
        self._cycle.is_amid_batch = True
        seconds = budget_seconds(session.settings.statement_timeout_ms)
        await self._forwarding.retry.until_served(seconds, session.interrupts)
        try:
            await self._connection.run_query(self._front, query, slice(start, None))
        finally:
            shown = self._transactions.shown_timestamp()
            session.seen_timestamp = max(session.seen_timestamp, shown)
        return batch

    async def _send_next(self, batch: HomeBatch) -> bool:
        self._front.request.begin_elsewhere(batch.text or batch.query_text())
        if self._link is not None:
            self._send(self._link, batch)
            if batch.cancel is not None:
                self._session.interrupts.interrupt(batch.cancel)  # ``_wait`` passes it on.
            return await self.finish()
        self._is_away = False
        try:
            await self._answer_in_block(batch, b"", None)
        finally:
            self._front.request.end_elsewhere()
        return False

    async def _recover_idle(self) -> None:
        """Run a lost block again at once, since its locks would not wait for its client."""
        batch = HomeBatch("", ExecutionSite.EFFECTS, None)
        batch.started_at, holds_locks = math.inf, bool(self._recovery.copies.owners)
        try:
            is_back = await self._recovery.recover(self._choice.vshard, batch, was_sent=False)
        except BlockUnwanted:
            return  # Its advisory locks were held until the client gave them up.
        finally:
            if batch.started_at != math.inf:
                self._early, self._session.is_running = batch, False
        if holds_locks and not is_back:
            raise pinned_lost(state.BLOCK_HOLDS_LOCKS)
        if holds_locks and self._link is not None:
            self._session.advisory_locks.are_held_elsewhere = self._link.is_relied_on = True
            self._link.check()
        self._look_at_link_soon(self._link)

    async def _recover_for(self, batch: HomeBatch, *, was_sent: bool) -> bool:
        """Run a lost block again, and send its batch anew. False: it has to be answered here."""
        recovery = self._recovery
        if not recovery.has_batches:
            return False
        if batch.has_effects or not home_losses.may_resend(self._front, batch, was_sent=was_sent):
            recovery.end("effects" if batch.has_effects else "batch")
            return False
        self._is_away = True
        if batch.is_clients_turn:  # Its time limit does not count the client's pause.
            batch.started_at = math.inf
        try:
            self._is_away = await recovery.recover(self._choice.vshard, batch, was_sent=True)
        finally:
            batch.started_at = min(batch.started_at, self._forwarding.clock.monotonic())
        if not self._is_away:
            return False
        if batch.slot is not None:
            self._homes.requests.end(batch.slot)
        batch.slot = batch.home_request = None
        batch.resent_count += 1
        home_losses.expect_again(self._cycle, batch)
        batch.note_resent()
        assert self._link is not None
        self._send(self._link, batch)
        return True

    async def _take_back(self, batch: HomeBatch) -> bool:
        """Try to go on with a reading block here. A cancel meanwhile is noted in the batch."""
        self._front.request.begin_elsewhere(batch.text)
        try:
            is_back = await self._reading.resume(batch)
        finally:
            self._session.is_running = False
        if is_back:
            self._is_away = False
            self._recovery.end("unjournaled")
            if self._link is not None:
                self.give_up(self._link)
        return is_back

    async def _answer_in_block(
        self, batch: HomeBatch, answer: bytes, link: ForwardingLink | None
    ) -> None:
        """Go on without the upstream that had the block. Without a ``link``, nothing was sent."""
        front, reading = self._front, self._reading
        if reading.block is not None and not answer:
            if batch.is_clients_turn and not batch.is_copying:
                take_messages(self._wire, batch)
            may_repeat = home_losses.may_run_again(front, batch, was_sent=link is not None)
            if may_repeat and await reading.resume(batch):
                self._recovery.end("unjournaled")
                home_losses.run_here(self._cycle, front, batch, self._ms_since(batch.started_at))
                return
        reading.take(None)
        try:
            home_losses.answer_in_block(self._cycle, front, batch, answer, link)
            self._is_away = self._session.block.forwarded_state != "idle"
        except LeaderChanged as error:
            self._recovery.explain(error)
            raise
        finally:
            self._recovery.end("unjournaled")

    def _count_in_block(self, messages: Sequence[m.FrontendMessage], text: str) -> None:
        """Count a batch whose place is decided already."""
        is_short = len(text) <= COUNTED_CHARACTERS_MAX
        survey = home_batches.survey_batch(self._front, self._homes, messages) if is_short else None
        if survey is None:
            self._choice.count(0, is_by_key=False)
        else:
            self._choice.count(survey.lean, is_by_key=survey.is_by_key)

    async def _survey(self, messages: Sequence[m.FrontendMessage], text: str) -> BatchSurvey | None:
        """Begin the client's request with planning it, which may be cancelled or time out."""
        session = self._session
        self._front.request.begin_elsewhere(text)
        if session.settings.statement_timeout_ms:
            session.timeouts.start_statement(session.settings.statement_timeout_ms)
        try:
            survey = home_batches.survey_batch(self._front, self._homes, messages)
            if survey and survey.keyed and survey.may_move and survey.vshard == NO_VSHARD:
                await survey.ask_index()
                survey.may_move = self._choice.may_leave()
            return survey
        except QueryCanceled:
            self._take_peeked(-1)
            raise
        finally:
            session.timeouts.stop_statement()

    def _take_peeked(self, byte_count: int) -> bytes:
        """Take the surveyed batch. The input had so many bytes, and may have grown meanwhile."""
        decoder = self._wire.decoder
        if decoder.buffered_bytes != byte_count:
            decoder.peek()
        return decoder.take_peeked()

    async def finish(self) -> bool:
        """Answer the batch that has been sent. False: it is back in the input, to be run here."""
        link, batch = self._link, self._batch
        if batch is None:
            await self._recover_idle()
            return True
        assert link is not None
        try:
            while True:
                outcome = await self._relay(link, batch)
                link.end_watch()
                if type(outcome) is f.BatchEnd:
                    await self._end(link, batch, outcome)
                    return True
                answer = await self._settle(link, batch, outcome)
                if not answer or batch.is_cut:
                    self._take_interrupt(batch)
                batch.has_effects = link.has_effects
                was_sent = type(outcome) is not f.RefusalHeader or outcome.is_open
                holds_locks = bool(self._recovery.copies.owners)
                if (
                    answer
                    or batch.is_first
                    or not await self._recover_for(batch, was_sent=was_sent)
                ):
                    break
                link = self._link or link
            if not batch.is_first:
                while self._awaits_client(batch):
                    if holds_locks:  # Its client would go on as if it had them.
                        raise pinned_lost(state.BLOCK_HOLDS_LOCKS)
                    await self._wait(link, batch)
                await self._answer_in_block(batch, answer, link if was_sent else None)
                return self._is_away
            self._recovery.end("unjournaled")
            elapsed_ms = self._ms_since(batch.started_at)
            home_losses.answer_first(self._cycle, self._front, batch, answer, elapsed_ms)
            return bool(answer)
        except FatalError as ending:
            self.give_up(link)
            if batch.is_amid_message:
                raise ConnectionLost("the session has ended amid a message") from ending
            is_said = isinstance(ending.error, StatementCompletionUnknown)
            if not is_said and await self._may_have_committed(batch):
                raise ended_in_doubt(ending.error) from ending
            raise
        except BaseException as error:
            self.give_up(link)
            self._reading.take(None)
            self._recovery.end("batch")
            if batch.is_amid_message and isinstance(error, Exception):
                raise ConnectionLost("the batch has failed amid a message") from error
            if self._pinned and isinstance(error, Exception) and type(error) is not ConnectionLost:
                is_open = batch.home_request is not None or self._news.may_commit(batch)
                raise pinned_lost(self._pinned, may_have_committed=is_open) from error
            if _is_failure_of_gateway(error) and await self._may_have_committed(batch):
                log_unless_expected(error)
                raise ended_in_doubt(InternalError("the answer could not be passed on")) from error
            # The next batch then learns that the block has gone with its upstream.
            self._is_away = self._session.block.forwarded_state != "idle"
            raise
        finally:
            self._forget_batch()

    async def _may_have_committed(self, batch: HomeBatch) -> bool:
        """Tell whether the batch amid which the session ends has committed, or still can."""
        if batch.is_void:
            return False
        if batch.home_request is None:
            return not batch.is_first and self._news.may_commit(batch)
        try:
            return bool(await self._recorded_answer(batch.home_request))
        except StatementCompletionUnknown:
            return True

    async def _recorded_answer(self, request: HomeRequest) -> bytes:
        # It can only have committed after what the session has seen.
        since = max(self._session.seen_timestamp, self._linked_timestamp)
        return await self._homes.requests.settle(request, since, self._session.process_id)

    async def _relay(self, link: ForwardingLink, batch: HomeBatch) -> f.Header | None:
        """Pass the answer on. Returns the batch's end, a refusal, or None for a lost upstream."""
        while True:
            header = await pass_on(self._wire, link, batch) if link.inbox else None
            if type(header) is f.BatchEnd:
                if self._wire.repeated is not None and self._wire.has_diverged():
                    return self._note_divergence()
                if header.state is not None and header.state.channels:
                    await self._session.node.notifications.skip_earlier()
                self._take_end(link, header, batch.parsed)
                if header.number == link.batch_number:
                    return header
                self._cycle.append_ready(self._front.transaction_status)
                self._wire.flush()
            elif header is not None:
                return header
            elif link.inbox:
                continue
            elif self._wire.repeated is not None and not link.is_over:
                # No more is sent, since that might commit, until the answer so far is the same.
                if self._wire.repeated.has_failed or batch.is_clients_turn:
                    return self._note_divergence()
                await self._wait(link, batch)
            elif link.is_over and (self._recovery.has_batches or not self._awaits_client(batch)):
                return None
            elif link.is_over or not send_more(self._wire, link, batch):
                await self._wait(link, batch)
            elif batch.watch is not None and type(batch.watch.found) is CommitStatement:
                self._rely_on_slot(batch)

    def _note_divergence(self) -> f.RefusalHeader:
        self._recovery.end("differs")
        return f.RefusalHeader("the batch has given another answer")

    def _awaits_client(self, batch: HomeBatch) -> bool:
        """Tell whether an error has to wait, since the client would take it for an answer."""
        is_waiting = not (batch.is_clients_turn or batch.is_unasked)
        if is_waiting or not self._wire.decoder.is_empty() or self._wire.is_eof:
            return False
        self._wire.resume_input(is_needed=True)
        return True

    async def _wait(self, link: ForwardingLink, batch: HomeBatch) -> None:
        """Wait for any event. A cancel request is passed on to the upstream."""
        event = self._event = Waiter()
        try:
            await self._session.interrupts.wait(event)
        except QueryCanceled as error:
            batch.cancel = QueryCanceled(error.message)
            link.send(f.CANCEL, f.Cancel(error.message))
        except LeaderChanged:
            pass  # Meant for what the session had open here, which is nothing.
        finally:
            self._event = None

    async def _end(self, link: ForwardingLink, batch: HomeBatch, end: f.BatchEnd) -> None:
        """Send ReadyForQuery, once this process has all that the batch has left behind."""
        session = self._session
        self._homes.sent_count += 1
        if end.acquired is not None:
            is_taken = await state.take_acquired(session, end.acquired)
            if not is_taken or (link.is_over and end.acquired.advisory_locks):
                raise pinned_lost(HOLDS_LOCKS)
            self.give_up(link)
        if end.catalog_index:
            # It is committed: there is nothing to cancel any more.
            with contextlib.suppress(QueryCanceled, LeaderChanged):
                await self._forwarding.wait_for_catalog(end.catalog_index, session.interrupts)
        batch.has_rest, is_amid_pipeline = end.has_rest, batch.is_cut and not batch.is_simple
        if is_amid_pipeline and batch.is_skipping:
            self._wire.flush()
            await self._cycle.skip_to_sync()
        if batch.has_rest or (is_amid_pipeline and not batch.is_skipping):
            self._cycle.end_part()
        else:
            self._cycle.end_batch(self._front, self._front.transaction_status)
        self._look_at_link_soon(link)

    def _look_at_link_soon(self, link: ForwardingLink | None) -> None:
        if link is not None and (link.inbox or link.is_over):
            self._forwarding.timers.soon(lambda: self.on_link(link))

    async def _settle(
        self, link: ForwardingLink, batch: HomeBatch, refusal: f.Header | None
    ) -> bytes:
        """Give up an upstream that has not answered, and learn what has become of its request.

        Returns the recorded answer, or b"" if the request will never commit. Raises 40003 if that
        cannot be learned.
        """
        session, request = self._session, batch.home_request
        if link.is_finished and type(refusal) is not f.RefusalHeader:
            raise ConnectionLost("the session has ended")  # Its last words have been passed on.
        self.give_up(link)
        self._wire.has_diverged()  # An error may follow any part of an answer.
        self._homes.lost_count += 1
        if self._pinned:
            raise pinned_lost(self._pinned, may_have_committed=request is not None)
        self._is_away = False
        if type(refusal) is not f.RefusalHeader or refusal.is_unavailable:
            self._homes.avoid(link.node_id)
        if batch.is_amid_message:
            raise ConnectionLost("the upstream was lost amid a message")
        if request is None or (type(refusal) is f.RefusalHeader and not refusal.is_open):
            return b""
        try:
            answer = await self._recorded_answer(request)
        except BaseException:
            session.block.forwarded_state = "idle"
            raise
        session.seen_timestamp = max(session.seen_timestamp, self._transactions.shown_timestamp())
        return answer

    def _take_interrupt(self, batch: HomeBatch) -> None:
        """Keep a batch without a record from running again if it has been interrupted.

        Nothing watches for interrupts while a request is settled, or the client's socket is full.
        """
        interrupts = self._session.interrupts
        if isinstance(interrupts.pending, QueryCanceled):
            batch.cancel = interrupts.pending
            interrupts.clear()
        elif batch.is_first and isinstance(interrupts.pending, FatalError | ConnectionLost):
            batch.is_void = True
            interrupts.check()

    # Either way

    def _send(self, link: ForwardingLink, batch: HomeBatch) -> None:
        """Send a batch, as a request if it commits by itself or is the COMMIT of a block."""
        session, changes = self._session, None
        link.may_refuse_answer = batch.site is not ExecutionSite.EFFECTS
        if batch.is_first:
            batch.block = state.block_state(session)
            if batch.block is not None:
                if is_needed_by(batch.block):
                    batch.locks = CarriedLocks(session, batch.block)
                session.block.leave()
                session.block.forwarded_state = "open"
            if batch.block is not None or len(batch.statements or ()) > 1:
                self._reading.begin()
                self._recovery.begin(batch.block)
                link.may_refuse_answer = False  # The upstream would go on as if nothing had failed.
            changes = link.sync.export_changes()
            has_effects = batch.site is ExecutionSite.EFFECTS
            is_request = has_effects and batch.block is None and not batch.begins_block
        else:
            if self._recovery.copies.owners:
                self._recovery.before_sending(batch)
            is_request = batch.watch is not None or type(batch.last_statement) is CommitStatement
            is_request = is_request and self._needs_slot(batch)
            if session.settings.new_defaults:
                changes = link.sync.export_defaults()
        name = None
        if is_request:
            request = batch.slot = self._homes.requests.begin(self._choice.vshard, link.epoch)
            name = request.vshard, request.slot, request.number
            if batch.watch is None or type(batch.watch.found) is CommitStatement:
                self._rely_on_slot(batch)
        link.batch_number += 1
        trace = "" if session.trace is None else session.trace.context
        elapsed_ms = self._ms_since(batch.started_at)
        begin = f.BatchBegin(
            link.batch_number,
            changes,
            batch.block,
            elapsed_ms,
            None,
            trace,
            name,
            is_journaled=self._recovery.journal is not None,
            ends_in_commit=batch.ends_in_commit,
            statement_range=batch.statement_range,
        )
        if batch.hint:
            begin = replace(begin, hint=batch.hint, round_trips=session.interrupts.round_trips)
            session.interrupts.round_trips = 0
        self._batch = batch
        link.begin_watch()
        link.send(f.BATCH, begin, batch.as_sent())
        batch.is_streaming = True

    def _needs_slot(self, batch: HomeBatch) -> bool:
        """Tell whether a later batch that may end in COMMIT is sent as a request."""
        is_part = batch.watch is not None or batch.statement_range is not None
        if not is_part and home_batches.only_commits(batch.statements):
            return self._session.block.forwarded_state == "open"
        is_first_end = block_ends.count_to_end(batch.statements) == len(batch.statements or ())
        batch.ends_in_commit = self._may_cut() and (is_first_end or batch.watch is not None)
        return batch.ends_in_commit

    def _rely_on_slot(self, batch: HomeBatch) -> None:
        """Note that a batch may commit from now on, and that its slot will tell."""
        batch.home_request, self._session.block.may_have_committed = batch.slot, True
        if self._recovery.journal is not None:
            self._recovery.journal.is_committing = True

    def _take_end(self, link: ForwardingLink, end: f.BatchEnd, parsed: ParsedTexts) -> None:
        """Take over what the batch has changed."""
        session = self._session
        listens_anew = end.state is not None and end.state.channels is not None
        if self._wire.guard is not None or end.holds_locks or end.acquired or listens_anew:
            batch = self._batch  # A guard may drop its answer.
            if batch is not None and not batch.is_first and self._news.may_commit(batch):
                session.block.may_have_committed = True
        session.block.forwarded_state = BLOCK_STATES[end.status]
        self._is_away, self._pinned = end.status != "I" or bool(end.pinned), end.pinned
        if end.status != "I" or self._reading.block is not None:
            self._reading.take(end.reading)
        if self._recovery.journal is not None:
            self._recovery.take(link, self._batch, end, self._reading)
        vshard = end.slot_vshard
        if vshard is not None and self._homes.may_have_slots(vshard, session.database_id):
            self._choice.vshard = vshard
        session.advisory_locks.are_held_elsewhere = link.is_relied_on = end.holds_locks
        if end.holds_locks:
            session.note_hold(link.epoch)
        if listens_anew:
            session.node.notifications.detach(session)
        link.take_state(end, parsed)
        if listens_anew:
            session.node.notifications.attach(session)
        if end.timestamp > session.seen_timestamp:  # noqa: PLR1730  no call for each batch
            session.seen_timestamp = end.timestamp

    def _forget_batch(self) -> None:
        batch, self._batch = self._batch, None
        if batch is not None and batch.slot is not None:
            self._homes.requests.end(batch.slot)
        if batch is not None and batch.locks is not None:
            batch.locks.release()
        self._front.request.end_elsewhere()

    def _ms_since(self, started_at: float) -> int:
        return int(max(0.0, self._forwarding.clock.monotonic() - started_at) * 1000)

    # The links

    def _link_for(self, survey: BatchSurvey) -> ForwardingLink | None:
        """Return the link to a batch's upstream, perhaps a new one; None if the batch stays."""
        upstream_id = self._choice.upstream_of(survey)
        self._choice.count(survey.lean, is_by_key=survey.is_by_key)
        if not upstream_id:
            return None
        link = self._links.by_node.get(upstream_id)
        if link is None or link.epoch != self._transactions.epoch:
            if link is not None:
                self.give_up(link)
            if (link := self._new_link(upstream_id)) is None:
                return None
        self._link = link
        return link

    def open_for_replay(self, node_id: int) -> ForwardingLink | None:
        """Return a new link to a process, which becomes the session's upstream."""
        if (earlier := self._links.by_node.get(node_id)) is not None:
            self.give_up(earlier)
        self._link = self._new_link(node_id)
        return self._link

    def _new_link(self, node_id: int) -> ForwardingLink | None:
        link = self._links.add(node_id, self, self._wire.settings.buffers)
        if link is not None:
            link.on_news = self._news.take
            self._linked_timestamp = self._transactions.shown_timestamp()
        return link

    def doubt_upstream(self) -> None:
        """Find out soon whether the upstream lives, because a leader has failed."""
        if self._link is not None:
            self._link.check()

    def give_up(self, link: ForwardingLink) -> None:
        """Close a link, unless it is closed. Its upstream then rolls back what is open."""
        if self._links.has(link):
            self._links.close(link)
        if link is self._link:
            self._link = None
            self._surveys.clear()
            self._session.advisory_locks.are_held_elsewhere = False
            self._news.lose_upstream()

    def on_unused(self, link: ForwardingLink) -> None:
        """Close a link that has had no new batch for long, unless the session depends on it."""
        if link is not self._link or not (self._is_away or self.is_waiting):
            self.give_up(link)

    def is_doubted(self) -> bool:
        """Tell whether a silent upstream should be given up soon."""
        batch, homes, link = self._batch, self._homes, self._link
        assert link is not None
        limit_ms = self._session.settings.statement_timeout_ms
        if batch is not None and (batch.cancel or 0 < limit_ms < self._ms_since(batch.started_at)):
            return True
        # An open block outlives a planned change of leader, so that alone is no sign of a failure.
        leader_id = 0 if self._is_away else homes.leader_of(self._choice.vshard)
        is_deposed = leader_id not in (0, link.node_id)
        return is_deposed or not homes.members.is_alive(link.node_id)

    def on_link(self, link: ForwardingLink) -> None:
        """Handle frames from the upstream, or the end of its stream."""
        if link is not self._link:
            link.inbox.clear()  # That copy of the session is idle, and may be out of date.
            if link.is_over:
                self.give_up(link)
            return
        if self._recovery.is_running:
            self._recovery.wake()
            return
        if self._batch is not None:
            if not (self._is_parked and self._end_at_once(link)):
                self.wake()
            return
        while link.inbox:
            _, header, data = link.inbox.popleft()
            self._wire.out += data
            if type(header) is f.BatchEnd:
                self._take_end(link, header, {})
                self._cycle.append_ready(self._front.transaction_status)
            self._wire.flush_if_idle()
        if not link.is_over:
            return
        self.give_up(link)
        if link.is_finished:
            self._connection.terminate(ConnectionLost("the session has ended"))
        elif self._pinned:
            self._connection.terminate(pinned_lost(self._pinned))
        elif self._recovery.has_batches and self._recovery.copies.are_unbroken:
            self._homes.avoid(link.node_id)
            self._wire.stop_waiting()  # The coroutine then finds that ``finish`` is due.
        elif link.is_relied_on:
            self._connection.terminate(pinned_lost(state.BLOCK_HOLDS_LOCKS))


def _first_batch(text: str, survey: BatchSurvey) -> HomeBatch:
    site = ExecutionSite.EFFECTS if survey.has_effects else ExecutionSite.ROWS
    batch = HomeBatch(text, site, survey.statements)
    batch.is_first, batch.hint = True, survey.hint
    return batch


def _is_failure_of_gateway(error: BaseException) -> TypeGuard[Exception]:
    """Tell whether an error, such as a lack of memory, says nothing about the batch's outcome."""
    return isinstance(error, Exception) and not isinstance(error, SqlError | ConnectionLost)
