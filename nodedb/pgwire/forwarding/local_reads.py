"""Decides which batches a node answers from its own replicas, and at which timestamp."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.follower_read import Choice, ReadRefusal, Strong
from nodedb.session.execution import as_of, past_rights
from nodedb.session.execution.older_storages import forget_plans
from nodedb.session.plans.execution_site import ExecutionSite
from sql.ast.utility import Begin, SetTransaction
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.follower_read import ReadLevel
    from nodedb.pgwire.forwarding.batch import ClientBatch
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.txn.snapshots.stale_reads import AsOf

_STRONG: Final = Strong()
BEHIND_MAX: Final = 8
"""After this many consecutive reads went to the leader, one waits for the local replicas."""


class StaleBatches:
    """Admits one session's batches to follower reads."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._behind_count = 0
        self._is_at_once = False

    def enter_at_once(self) -> bool:
        """Do as ``enter`` for a lone query whose fast path checks its relations' definitions."""
        session = self._session
        if session.settings.as_of:
            return False
        reads, level = session.node.stale_reads, session.settings.read_level
        seen, leadership = session.seen_timestamp, session.leadership
        choice = reads.choose(level, relations=(), seen=seen, leadership=leadership)
        if choice.refusal:
            return False
        reads.served_count += 1
        session.seen_timestamp, self._behind_count, self._is_at_once = choice.timestamp, 0, True
        session.block.read_at(choice.timestamp)
        return True

    def leave(self) -> None:
        """Return to the present before a batch. A query whose fast path gave up counts anew."""
        block = self._session.block
        if self._is_at_once and block.read_timestamp:
            self._session.node.stale_reads.served_count -= 1
        self._is_at_once = False
        block.enter_present()

    async def enter(
        self, batch: ClientBatch, choose: Callable[[ClientBatch], Choice | None]
    ) -> bool:
        """Have a batch read from this node's replicas, if its session allows it and they may."""
        session = self._session
        choice, source = choose(batch), session.node.stale_reads.source
        is_behind = choice is not None and choice.refusal is ReadRefusal.BEHIND_SESSION
        self._behind_count = self._behind_count + 1 if is_behind else 0
        # Each answer of the leader puts it ahead again, for as long as others write. Where waiting
        # does not help it is tried ever more rarely.
        if (
            self._behind_count >= BEHIND_MAX
            and self._behind_count.bit_count() == 1
            and source is not None
        ):
            await source.catch_up(session.seen_timestamp)
            choice = choose(batch)
        if choice is None:
            return False
        session.node.stale_reads.note(choice)
        if choice.refusal:
            batch.may_be_stale = True
            return False
        session.seen_timestamp = max(session.seen_timestamp, choice.timestamp)
        session.block.read_at(choice.timestamp)
        forget_plans(session)
        return True


def choose_as_of(session: Session, batch: ClientBatch, *, has_leader: bool) -> Choice | None:
    """Look for a timestamp at which this node may answer; None: the past will not do.

    One query, or a block of them that cannot write: its beginning decides for all.
    """
    statements = batch.statements
    if batch.site is not ExecutionSite.ROWS or statements is None or len(statements) != 1:
        return None
    if session.block.state == "open" and isinstance(statements[0], (Begin, SetTransaction)):
        return None  # It first has to find out whether its block has read already.
    try:
        wanted: ReadLevel | AsOf | None = as_of.wanted(session, statements[0])
        if as_of.is_denied(session, statements[0]):
            return None
    except InvalidParameterValue:
        return None  # The leader says so.
    if wanted is None:
        wanted = session.settings.read_level
        if session.block.state != "idle" and not session.settings.is_read_only:
            return None
    if wanted == _STRONG:
        return None
    choice = session.node.stale_reads.choose(
        wanted,
        relations=batch.relations,
        seen=session.seen_timestamp,
        leadership=session.leadership,
        has_leader=has_leader,
    )
    # A block's later statements are unknown. Without a leader it begins, and each is checked.
    is_block = session.block.state != "idle" or isinstance(statements[0], Begin)
    relations = None if is_block and has_leader else batch.relations
    if choice.refusal or past_rights.may_lag(session, choice.timestamp, relations):
        return choice
    return Choice(0, refusal=ReadRefusal.RIGHTS)
