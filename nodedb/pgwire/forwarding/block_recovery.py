"""Keeps the journal of a session's forwarded block, and recovers the block when it is lost."""

from __future__ import annotations

import logging
import math
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.structs import replace

from cluster import features
from nodedb.pgwire.forwarding.advisory_copies import COPIES_MAX, AdvisoryCopies
from nodedb.pgwire.forwarding.batch import ClientBatch, statements_among, statements_in
from nodedb.pgwire.forwarding.home_batches import is_whole_batch, may_unlock_midway, only_commits
from nodedb.pgwire.forwarding.journal import BlockJournal, JournalEntry
from nodedb.pgwire.forwarding.replay import REASONS, BlockReplay, NotRecovered
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.session.plans.execution_site import ExecutionSite
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.home_losses import HomeBatch
    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.pgwire.forwarding.reading_blocks import ReadingCopy
    from nodedb.pgwire.wire import ClientWire
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.peers import message as f
    from nodedb.session.prepared_state import ParsedTexts
    from nodedb.session.session import Session

_LOGGER: Final = logging.getLogger("nodedb.gateway")
_NO_ANSWER: Final = blake2b()
_ROLLBACK_BYTES_MAX: Final = 64 * 1024
"""More input than this is not searched for a ROLLBACK."""


class BlockUnwanted(Exception):
    """The client rolls its block back, so there is no need to go on with the recovery."""


class UpstreamOwner(Protocol):
    """What has the session's links."""

    def open_for_replay(self, node_id: int) -> ForwardingLink | None:
        """Return a new link to a process, which becomes the session's upstream."""

    def give_up(self, link: ForwardingLink) -> None:
        """Close a link."""

    def doubt_upstream(self) -> None:
        """Find out soon whether the upstream lives."""


class BlockRecovery:
    """One session's. Implements ``nodedb.pgwire.forwarding.replay.ReplayHost``."""

    def __init__(
        self, owner: UpstreamOwner, front: Session, wire: ClientWire, homes: HomeLeaders
    ) -> None:
        self.journal: BlockJournal | None = None
        self.is_supported = False
        """The cluster's version allowed a journal when the block left."""
        self.copies = AdvisoryCopies(front.context)
        self._owner = owner
        self._front = front
        self._session = front.context
        self._wire = wire
        self._homes = homes
        self._reason = "unjournaled"
        """Why there is no journal."""
        self._batch: HomeBatch | None = None
        self._is_batch_unread = False
        """That batch stands for one of which the input has had no more than a part."""
        self._link: ForwardingLink | None = None
        self._event: Waiter[None] | None = None

    # The journal

    def begin(self, block: f.BlockState | None) -> None:
        """Note that a block leaves, or a batch that may begin one."""
        self.end("unjournaled")
        self.is_supported = features.RECOVERED_BLOCKS.is_active(self._homes.routing.cluster_version)
        if self.is_supported:
            self.journal = BlockJournal(self._session, self._homes, self._owner.doubt_upstream)
            if block is not None:
                self.journal.start_from(block)

    def take(
        self, link: ForwardingLink, batch: HomeBatch | None, end: f.BatchEnd, reading: ReadingCopy
    ) -> None:
        """Take the end of a batch, before the session takes its changes."""
        journal = self.journal
        assert journal is not None
        if end.status == "I":
            self.end("unjournaled")
        elif link.has_effects and end.note is None:  # With a note, it has only released locks.
            self.end("effects")
        elif end.pinned or (
            end.note and end.note.advisory and len(end.note.advisory[1]) > COPIES_MAX
        ):
            self.end("advisory")
        elif batch is None or end.number != link.batch_number:
            self.end("batch")
        elif end.note is not None:
            digest = (batch.relayed_digest or _NO_ANSWER).digest()
            entry = JournalEntry(batch.as_sent(), digest, end.status, end.note)
            if end.note.is_void and end.state is not None:
                entry = entry._replace(left=_self_contained(end.state, batch.parsed))
            if not (batch.is_kept and journal.add(entry, end.state)):
                self.end("size")
            elif end.note.advisory is not None:
                self.copies.follow(end.note.advisory[1], link, end.note.advisory[0])
            elif self.copies.owners:
                self.copies.release_all()
        elif reading.block is not None and not reading.block.is_serializable:
            journal.rebase(*reading.as_base())
        else:
            self.end("unjournaled")

    def before_sending(self, batch: HomeBatch) -> None:
        """Give up the journal if the ``copies`` could keep a lock that a batch releases."""
        if batch.statements is None and batch.is_closed:
            batch.statements = statements_in(self._front, batch)
        if may_unlock_midway(batch.statements):
            self.end("advisory")

    def end(self, reason: str) -> None:
        """Drop the journal. ``reason`` is a key of ``REASONS``."""
        if self.journal is not None:
            self.journal.close()
        if self.copies.owners:
            self.copies.release_all()
        self.journal, self._reason = None, reason

    # After a loss

    @property
    def has_batches(self) -> bool:
        """Tell whether there is anything to run again."""
        return self.journal is not None and bool(self.journal.entries)

    @property
    def is_running(self) -> bool:
        """Tell whether the block is being run again."""
        return self._batch is not None

    async def recover(self, vshard: int, batch: HomeBatch, *, was_sent: bool) -> bool:
        """Have the block open at a new upstream, and tell whether it is.

        The client waits for ``batch``, or will if that has no start yet. A cancel is noted there.
        In the latter case, raises BlockUnwanted if the client's next batch only rolls back.
        """
        assert self.journal is not None
        self._batch, reason = batch, ""
        self._is_batch_unread = batch.started_at == math.inf and not batch.kept
        may_have_unlocked = was_sent and batch.may_commit and not only_commits(batch.statements)
        replay = BlockReplay(self, self._session, self._homes, self.journal)
        try:
            if not self.copies.are_unbroken:
                raise NotRecovered("advisory")
            await replay.run(vshard, was_amid_batch=was_sent, may_have_unlocked=may_have_unlocked)
        except NotRecovered as error:
            reason = error.args[0]
        except QueryCanceled as error:
            batch.cancel, reason = QueryCanceled(error.message), "batch"
        except BaseException:
            reason = "unreachable"
            raise
        finally:
            link, self._link, self._batch = self._link, None, None
            if reason:
                self.end(reason)
                if link is not None:
                    self._owner.give_up(link)
        self._homes.recovered_count += not reason
        return not reason

    def explain(self, error: LeaderChanged) -> None:
        """Count a block that fails for the loss of its upstream, and say why in its error."""
        self._homes.unrecovered_counts[self._reason] += 1
        error.detail = f"The transaction has lost the node that ran it. {REASONS[self._reason]}"
        _LOGGER.info("a block is lost: %s", error.detail, extra={"session": self._front.process_id})

    def wake(self) -> None:
        """Look again at what has come."""
        if self._event is not None:
            self._event.set_result(None)

    # nodedb.pgwire.forwarding.replay.ReplayHost

    def open_for_replay(self, node_id: int) -> ForwardingLink | None:
        """Return a new link to a process, which becomes the session's upstream."""
        self._link = self._owner.open_for_replay(node_id) if node_id else None
        return self._link

    def give_up(self, link: ForwardingLink) -> None:
        """Close a link."""
        self._owner.give_up(link)

    async def wait_for_replay(self, seconds: float) -> None:
        """Wait for news of the link, or so long. Raises 57014 for the client's statement."""
        session, batch, now = self._session, self._batch, self._session.node.clock.monotonic()
        assert batch is not None
        if batch.started_at == math.inf and not self._wire.decoder.is_empty():
            batch.started_at = now
            self._front.request.begin_elsewhere(session.query_text)  # It can be cancelled now.
        if self._is_batch_unread and self._rolls_back_next():
            raise BlockUnwanted
        if limit_ms := session.settings.statement_timeout_ms:
            seconds = min(seconds, batch.started_at + limit_ms / 1000 - now)
            if seconds <= 0:
                raise QueryCanceled("canceling statement due to statement timeout")
        event = self._event = Waiter()
        timer = session.node.timers.later(seconds, self.wake)
        try:
            await session.interrupts.wait(event)
        except LeaderChanged:
            pass  # Meant for what the session had open here, which is nothing.
        finally:
            timer.cancel()
            self._event = None

    def _rolls_back_next(self) -> bool:
        """Tell whether the input begins with a whole batch that only rolls the block back."""
        decoder = self._wire.decoder
        if decoder.buffered_bytes > _ROLLBACK_BYTES_MAX:
            return False
        messages = decoder.peek()[0]
        if not is_whole_batch(messages):
            return False
        self._is_batch_unread = False
        statements = statements_among(self._front, messages)
        return ClientBatch("", ExecutionSite.EFFECTS, statements).only_rolls_back


def _self_contained(changes: f.SessionState, parsed: ParsedTexts) -> f.SessionState:
    """Return a batch's changes for a process that has not seen its Parse messages."""
    prepared = []
    for each in changes.prepared:
        text, oids = parsed.get(each.checksum, (each.text, each.parameter_oids))
        prepared.append(replace(each, text=text, parameter_oids=oids, checksum=0))
    sequences = changes.sequences and replace(changes.sequences, cached={})
    return replace(changes, prepared=tuple(prepared), sequences=sequences)
