"""Answers a batch whose upstream was lost, or has refused it (PROTOCOL rules 92, 93).

::

    a read, or the first batch of a block    runs here (``nodedb.pgwire.repeated_answer``)
    a batch of a block that has only read    runs here too (``reading_blocks``)
    a write outside a block, or a COMMIT     is settled (``nodedb.txn.home_requests``): it is
                                             answered from its record, or it surely did not commit
    a procedure that has committed midway    is stopped, and fails with 40003 (rule 164)
    a batch of a block with a journal        is sent again, after that block (``replay``)
    any other batch of a block               fails with 40001, or 40003 if it may have committed

A batch that has announced an effect outside its transaction never runs again, and gets 40001.
Each function answers the batch, puts it back into the connection's input, or raises its error.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from nodedb.pgwire.forwarding.batch import ClientBatch, is_timed, statements_in
from nodedb.pgwire.forwarding.block_ends import count_to_end
from nodedb.pgwire.forwarding.home_batches import (
    names_savepoints,
    needs_earlier_portal,
    only_commits,
)
from nodedb.pgwire.forwarding.lost_batches import (
    committed_in_part,
    fail_lost_block,
    keep_parsed_of,
    outcome_unknown,
    take_recorded,
)
from nodedb.pgwire.repeated_answer import RepeatedAnswer
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers import message as f
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.prepared_state import keep_parsed
from sql.ast.utility import CommitStatement
from sql.errors import QueryCanceled

if TYPE_CHECKING:
    from nodedb.pgwire.cycle import QueryCycle
    from nodedb.pgwire.forwarding.carried_locks import CarriedLocks
    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.session.session import Session
    from nodedb.txn.home_requests import HomeRequest
    from sql.ast.utility import Statement

_COMMITTED: Final = b"C\0\0\0\x0bCOMMIT\0"
COMMITS_MAX: Final = 3
"""A lone COMMIT is sent again so often. Any other batch may be what has ended its upstream."""


class HomeBatch(ClientBatch):
    """A batch for an upstream, with what it takes to go on without that upstream."""

    is_first = False
    """The upstream had nothing open before it."""
    has_effects = False
    """Its upstream has announced an effect outside the transaction."""
    block: f.BlockState | None = None
    """The block that was begun here, and has left with it."""
    locks: CarriedLocks | None = None
    """Those of that block."""
    hint = b""
    """The tenant that an index has named for it."""
    slot: HomeRequest | None = None
    """The request that it has been sent as, in case it commits."""
    home_request: HomeRequest | None = None
    """The same, once it is known that it may commit."""
    is_void = False
    """It is known to commit nothing, so its request need not be settled again."""
    cancel: QueryCanceled | None = None
    """A cancellation that was passed on."""
    ends_in_commit = False
    """Its slot gets the answer up to its COMMIT, which is not a lone and plain one."""
    statement_range: tuple[int, int | None] | None = None
    """The part of a simple query that it stands for."""
    has_rest = False
    """That part has succeeded, and further statements have yet to run."""
    resent_count = 0

    @property
    def last_statement(self) -> Statement | None:
        """The one that it executes last, as far as that is known."""
        if self.watch is not None:
            return self.watch.found
        return self.statements[-1] if self.statements else None

    def stop_at_block_end(self, start: int) -> None:
        """Have a simple query stand for its statements from ``start`` to the end of a block."""
        assert self.statements is not None
        rest = self.statements[start:]
        count = count_to_end(rest)
        self.is_cut = 0 < count < len(rest)
        self.statements = rest[:count] if self.is_cut else rest
        if start or self.is_cut:
            self.statement_range = start, start + count if self.is_cut else None


def answer_first(
    cycle: QueryCycle, front: Session, batch: HomeBatch, answer: bytes, elapsed_ms: int
) -> None:
    """Go on after a first batch. ``answer`` is its record, or b"" if it will never commit."""
    session, block = front.context, batch.block
    session.block.forwarded_state = "idle"
    if answer:
        _answer_from(cycle, front, batch, f.decode_recorded(answer))
        return
    if block is not None:
        session.block.adopt(block.started_at, has_snapshot=block.has_snapshot)
    if batch.has_relayed and names_savepoints(batch.statements):
        # ROLLBACK TO would lead to another state than the one that the client has seen.
        keep_parsed_of(session, batch)
        session.block.begin(session.now())
        session.block.is_lost = True
        raise batch.cancel or LeaderChanged()
    if batch.locks is not None:
        batch.locks.give_back()
    is_cut = batch.has_relayed and (batch.home_request is not None or batch.cancel is not None)
    if is_cut or batch.has_effects:
        if batch.has_relayed:
            keep_parsed_of(session, batch)
        if batch.begins_block:
            session.block.begin(session.now())
        raise batch.cancel or LeaderChanged()
    if batch.cancel is not None:
        raise batch.cancel
    is_sole_write = batch.home_request is not None and len(batch.statements or ()) == 1
    if is_sole_write and 0 < session.settings.statement_timeout_ms <= elapsed_ms:
        # A short write would commit before its timer could stop it.
        raise QueryCanceled("canceling statement due to statement timeout")
    run_here(cycle, front, batch, elapsed_ms)


def may_run_again(front: Session, batch: HomeBatch, *, was_sent: bool) -> bool:
    """Tell whether a batch may run here, if its block had only read before it."""
    if batch.has_effects or batch.cancel is not None or not batch.is_kept:
        return False
    if batch.statements is None:
        batch.statements = statements_in(front, batch)
    if batch.only_rolls_back or needs_earlier_portal(b"".join(batch.kept)):
        return False
    if batch.has_relayed:
        return batch.is_closed and _has_only_dml(batch)
    return not was_sent or not batch.may_commit or only_commits(batch.statements)


def may_resend(front: Session, batch: HomeBatch, *, was_sent: bool) -> bool:
    """Tell whether a batch may go to the upstream that has run its block again."""
    if batch.statements is None:
        batch.statements = statements_in(front, batch)
    if batch.cancel is not None or batch.only_rolls_back or not batch.may_be_resent:
        return False
    if batch.resent_count >= (COMMITS_MAX if only_commits(batch.statements) else 1):
        return False
    # If the answers differ, the client gets 40001. By then nothing may have committed.
    is_void = not was_sent or batch.home_request is not None
    return not batch.may_commit or (is_void and not batch.has_relayed)


def expect_again(cycle: QueryCycle, batch: HomeBatch) -> None:
    """Keep the client from getting the part of a batch's answer that it has got already."""
    if batch.has_relayed:
        # If the answers differ, the client gets 40001. By then nothing may have committed.
        digest = b"" if batch.relayed_digest is None else batch.relayed_digest.digest()
        cycle.wire.flush()
        cycle.wire.repeated = RepeatedAnswer(batch.relayed_bytes, digest)


def _has_only_dml(batch: HomeBatch) -> bool:
    statements = batch.statements
    return statements is not None and all(each is not None and is_dml(each) for each in statements)


def run_here(cycle: QueryCycle, front: Session, batch: HomeBatch, elapsed_ms: int) -> None:
    """Put a batch back into the input. Its client does not get the same output twice."""
    session = front.context
    expect_again(cycle, batch)
    raw = b"".join(batch.kept)
    if session.settings.statement_timeout_ms and is_timed(raw):
        session.timeouts.waited_ms = elapsed_ms
    cycle.begin_again(raw)


def answer_in_block(
    cycle: QueryCycle, front: Session, batch: HomeBatch, answer: bytes, link: ForwardingLink | None
) -> None:
    """Go on after a later batch of a block. Without a ``link``, the batch was never sent."""
    session = front.context
    if not answer:
        if batch.has_relayed:
            keep_parsed_of(session, batch)
        is_open = link is not None and batch.home_request is None
        try:
            fail_lost_block(cycle, front, batch, link, may_have_committed=is_open)
        except LeaderChanged as error:
            raise batch.cancel or error from None  # A client must not retry what it has cancelled.
        return
    # The COMMIT has taken effect. It gets its answer by ending an empty block here.
    session.block.forwarded_state = "idle"
    if batch.ends_in_commit:
        recorded, commit = f.decode_recorded(answer), batch.last_statement
        if isinstance(commit, CommitStatement) and commit.chain:
            session.block.forwarded_state = "open"  # That block is lost with its upstream.
        _answer_from(cycle, front, batch, replace(recorded, data=recorded.data + _COMMITTED))
        return
    take_recorded(session, f.decode_recorded(answer))
    if batch.has_relayed:
        raise outcome_unknown(None)
    session.block.begin(session.now())
    cycle.begin_again(b"".join(batch.kept))


def _answer_from(cycle: QueryCycle, front: Session, batch: HomeBatch, recorded: f.Recorded) -> None:
    """Finish the answer of a write outside a block that has committed."""
    session = front.context
    new_names = [name for name in batch.named if name not in session.prepared]
    for name in batch.closed_names:
        session.prepared.pop(name, None)
    take_recorded(session, recorded, is_told=False)
    if recorded.is_partial:
        if not batch.has_relayed:  # The client takes the error for that of its Parse messages.
            for name in new_names:
                session.prepared.pop(name, None)
        raise committed_in_part()
    for name, (text, oids) in batch.named.items():
        keep_parsed(session, name, text, oids)
    seen_count = batch.relayed_bytes - batch.earlier_bytes - recorded.sent_bytes
    if not 0 <= seen_count <= len(recorded.data):
        raise outcome_unknown(None)
    cycle.wire.out += recorded.data[seen_count:]
    batch.has_rest = batch.is_cut and batch.is_simple
    if batch.is_cut:
        cycle.end_part()
    else:
        cycle.end_batch(front, front.transaction_status)
