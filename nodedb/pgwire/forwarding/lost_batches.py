"""Batches whose leader was lost: what their clients are told, or get from a commit's record."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

from nodedb.pgwire.forwarding.batch import statements_in
from nodedb.pgwire.messages.errors import FatalError
from nodedb.runtime.errors import LeaderChanged
from nodedb.session import state
from nodedb.session.prepared_state import keep_parsed
from sql.errors import AdminShutdown, StatementCompletionUnknown

if TYPE_CHECKING:
    from nodedb.pgwire.cycle import QueryCycle
    from nodedb.pgwire.forwarding.batch import ClientBatch
    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.session.context.context import SessionContext
    from nodedb.session.peers import message as f
    from nodedb.session.session import Session
    from sql.errors import SqlError

BLOCK_STATES: Final[dict[str, Literal["idle", "open", "failed"]]] = {
    "I": "idle",
    "T": "open",
    "E": "failed",
}
"""By the letter of ReadyForQuery."""


def fail_lost_block(
    cycle: QueryCycle,
    front: Session,
    batch: ClientBatch,
    link: ForwardingLink | None,
    *,
    may_have_committed: bool,
) -> None:
    """Answer a batch in a block that was lost at another node. Raises, or leaves it unread."""
    session = front.context
    was_failed = session.block.forwarded_state == "failed"
    session.block.forwarded_state = "idle"
    if batch.statements is None:
        batch.statements = statements_in(front, batch)
    if was_failed and may_have_committed and batch.may_commit_after_failure:
        was_failed = False
    if (was_failed or batch.only_rolls_back) and batch.is_kept and not batch.has_relayed:
        # Here it comes to the same.
        if session.block.state != "failed":
            session.block.begin_failed(session.now())
        cycle.begin_again(b"".join(batch.kept))
        return
    if batch.may_commit:
        session.block.abandon()
        if was_failed or not may_have_committed:
            raise LeaderChanged
        session.block.may_have_committed = True  # A guard may drop this error.
        raise outcome_unknown(link)
    session.block.begin(session.now())
    session.block.is_lost = True
    raise LeaderChanged


def take_recorded(session: SessionContext, recorded: f.Recorded, *, is_told: bool = True) -> None:
    """Give a session the state in a commit's record, or end it if the record lacks a part."""
    if recorded.pinned:
        raise pinned_lost(recorded.pinned, may_have_committed=True)
    state.take_recorded(session, recorded, is_told=is_told)


def keep_parsed_of(session: SessionContext, batch: ClientBatch) -> None:
    """Create the prepared statements of a batch that was answered from a record."""
    for name, (text, oids) in batch.named.items():
        if name and name not in session.prepared:
            keep_parsed(session, name, text, oids)


def outcome_unknown(link: ForwardingLink | None) -> StatementCompletionUnknown:
    """Return the error of a batch that may have been committed, or not (40003)."""
    why = "" if link is None else f" at {link.address}"
    return StatementCompletionUnknown(
        "could not determine whether the transaction was committed",
        detail=f"The leader{why} was lost before it answered.",
        hint="Look for its effects before running it again.",
    )


def committed_in_part() -> StatementCompletionUnknown:
    """Return the error of a procedure that was lost after one of its commits (40003)."""
    return StatementCompletionUnknown(
        "could not determine whether the procedure has completed",
        detail="Its leader was lost after it had committed at least once. It commits nothing more.",
        hint="Look for its effects before calling it again.",
    )


def ended_in_doubt(reason: SqlError) -> FatalError:
    """Return a session's last words as 40003, since any other error means "not committed"."""
    if isinstance(reason, StatementCompletionUnknown):
        return FatalError(reason)
    error = StatementCompletionUnknown(
        reason.message,
        detail="The session's last transaction may have been committed.",
        hint="Connect again, and look for its effects before running it again.",
    )
    return FatalError(error)


def pinned_lost(reason: str, *, may_have_committed: bool = False) -> FatalError:
    """Return the fatal error for a session that has lost the node that it was pinned to."""
    kind = StatementCompletionUnknown if may_have_committed else AdminShutdown
    error = kind(
        "terminating connection because its leader was lost",
        detail=f"The session cannot go on at another node, for {reason}.",
        hint="Connect again.",
    )
    return FatalError(error)
