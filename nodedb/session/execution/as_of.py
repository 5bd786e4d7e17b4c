"""AS OF SYSTEM TIME: transactions that read what was committed up to a time, and write nothing.

On a SELECT it is for that statement, on BEGIN and SET TRANSACTION for the block, and as the
variable ``nodedb.as_of_system_time`` for all transactions of a session. What may stand there says
``nodedb.session.variables.written_times``.

Times are those of the timestamp oracle, to the millisecond; it follows the wall clock of the node
that leads the metadata group, or a line of its own after that was ahead
(``cluster.metadata.time_line``) or the oracle has begun ahead of it
(``cluster.metadata.oracle_starts``). A node whose replicas have the time closed answers by itself
(``nodedb.txn.snapshots.stale_reads``). Elsewhere the leader does: it waits for commits on their way
that may come to lie below the time, and refuses one that is still to come (PROTOCOL rule 12).

To choose a time takes a right (``past_rights``). ``follower_read_timestamp()`` only asks for rows
that a replica has: a role without the right gets the present wherever it may not get those.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.follower_read import BoundedStaleness
from cluster.metadata.oracle import LEAD_MS_MAX, WINDOW_MS, pack_timestamp, physical_ms
from cluster.metadata.oracle_starts import oracle_starts_of
from cluster.metadata.time_line import time_line_of
from nodedb.session.execution import older_storages, past_rights, serving
from nodedb.session.variables.written_times import FOLLOWER_READ, read_time
from nodedb.txn.snapshots.stale_reads import AsOf
from nodedb.txn.snapshots.timestamp_gaps import gap_times_of
from sql.access.past_reads import past_denied
from sql.ast import utility as u
from sql.errors import (
    ActiveSqlTransaction,
    FeatureNotSupported,
    InvalidParameterValue,
    SnapshotTooOld,
)
from sql.types.catalog import TIMESTAMPTZ
from sql.types.io import text_output
from sql.types.times.calendar import UNIX_EPOCH_USECS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import SessionContext
    from sql.ast.utility import Statement

CLOCKS_AGREE_MS: Final = LEAD_MS_MAX + WINDOW_MS + 2_000
"""The timestamps' window is at most so far ahead of the clock that they follow."""
FOR_THE_LEADER: Final = pack_timestamp(1 << 45)
"""A time that no replica has closed: the leader reads the text again."""


def text_of(session: SessionContext, statement: Statement | None) -> str:
    """Return what a statement asks for, by itself or for its session; "" for the present."""
    if isinstance(statement, u.Explain):
        return text_of(session, statement.statement)
    if isinstance(statement, u.SetTransaction):
        return _own_text(statement)
    if isinstance(statement, u.Begin):
        return statement.modes.as_of or session.settings.as_of
    text: str = getattr(statement, "as_of", "")
    return text or (session.settings.as_of if session.block.state != "open" else "")


def _own_text(statement: Statement | None) -> str:
    """Return the time that a statement itself names for its transaction."""
    if isinstance(statement, u.SetTransaction) and statement.session:
        return ""
    is_control = isinstance(statement, (u.Begin, u.SetTransaction))
    return getattr(getattr(statement, "modes", None) if is_control else statement, "as_of", "")


def wanted(session: SessionContext, statement: Statement | None) -> AsOf | BoundedStaleness | None:
    """Return the same as a value, None for the present. Raises 22023."""
    asked = _asked(session, statement)
    return AsOf(_place(session, asked.timestamp)) if isinstance(asked, AsOf) else asked


def refuse_nested(statement: Statement | None) -> None:
    """Raise 0A000 for a statement with a time that runs inside another statement."""
    if _own_text(statement):
        raise FeatureNotSupported(
            "AS OF SYSTEM TIME must be provided on a top-level statement",
            hint="Use BEGIN AS OF SYSTEM TIME, or COPY (SELECT ... AS OF SYSTEM TIME ...) TO.",
        )


def refuse_chain(session: SessionContext) -> None:
    """Raise 0A000 for AND CHAIN where the next block would have to read at a time."""
    if {session.block.chosen_time, session.settings.as_of} - {"", FOLLOWER_READ}:
        raise FeatureNotSupported(
            "AND CHAIN cannot be used with AS OF SYSTEM TIME",
            hint="End the block, and begin the next one with its time.",
        )


def refuse_unfollowed(session: SessionContext, relations: Iterable[int]) -> None:
    """Raise 0A000 before a table is read at another time than ``nodedb.as_of_system_time`` says.

    The variable may have been set amid the transaction, or a program may have begun that.
    """
    text, block = session.settings.as_of, session.block
    if text in ("", FOLLOWER_READ, block.chosen_time, block.session_time):
        return
    asked = read_time(text, session.node.clock.wall_us(), session.settings.format)
    if isinstance(asked, AsOf) and any(map(session.catalog().snapshot.table, relations)):
        raise FeatureNotSupported(
            "the running transaction cannot follow nodedb.as_of_system_time",
            detail="The variable is read when BEGIN or a top-level query starts a transaction.",
            hint="Set it before BEGIN, or use SET TRANSACTION AS OF SYSTEM TIME before the"
            " block's first query.",
        )


def is_denied(session: SessionContext, statement: Statement | None) -> bool:
    """Tell whether a statement chooses a time without the right to. Raises 22023."""
    return (
        text_of(session, statement) not in ("", FOLLOWER_READ)
        and not past_rights.has_right(session)
        and isinstance(_asked(session, statement), AsOf)
    )


def _asked(session: SessionContext, statement: Statement | None) -> AsOf | BoundedStaleness | None:
    """Return what ``wanted`` does, with a time as the clock has it."""
    text = text_of(session, statement)
    return read_time(text, session.node.clock.wall_us(), session.settings.format) if text else None


def _place(session: SessionContext, time: int) -> int:
    """Return where a time of the clock lies among the timestamps, if this node can tell."""
    cluster = session.node.metadata.cluster
    line, starts = time_line_of(cluster), oracle_starts_of(cluster)
    ahead_ms = physical_ms(cluster.timestamp_window) - line.at(session.node.clock.wall_us() // 1000)
    if ahead_ms > CLOCKS_AGREE_MS and not session.leadership.leader_term:
        return FOR_THE_LEADER  # By its clock, not by this node's, which differs.
    time = line.timestamp(time)
    return starts.timestamp(time) if starts.knows(physical_ms(time)) else FOR_THE_LEADER


async def enter(session: SessionContext, statement: Statement | None) -> None:
    """Have the transaction of a statement that is about to run read where the statement asks.

    Errors: 22023 bad, or in the future; 25001 too late in its block; 42501; 0A000.
    """
    if session.nested is not None:
        refuse_nested(statement)
    timed = session.block.timed_query
    if timed is not None and timed is not statement and session.nested is None:
        raise FeatureNotSupported(
            "a SELECT with AS OF SYSTEM TIME must be the last statement of its transaction",
            hint="Send it by itself, or use BEGIN AS OF SYSTEM TIME.",
        )
    as_of = _asked(session, statement)
    if as_of is None:
        return
    is_query = not isinstance(statement, (u.Begin, u.SetTransaction))
    block = session.block
    if is_query and block.state == "open":
        raise FeatureNotSupported(
            "AS OF SYSTEM TIME is for a whole transaction block",
            hint="Give it with BEGIN or SET TRANSACTION.",
        )
    if not is_query and block.state == "open" and (block.has_snapshot or block.is_touched):
        raise ActiveSqlTransaction(
            "SET TRANSACTION AS OF SYSTEM TIME must be called before any query"
        )
    if block.has_written:
        raise ActiveSqlTransaction(
            "a query cannot read the past after its transaction has written",
            hint="Send it by itself.",
        )
    if block.chosen_time and _own_text(statement) not in ("", block.chosen_time):
        raise ActiveSqlTransaction(
            f"the transaction already reads as of {block.chosen_time}",
            hint="Name the other time in a transaction of its own.",
        )
    if isinstance(as_of, BoundedStaleness) and not is_query:
        raise FeatureNotSupported("with_max_staleness can only be used with a single SELECT")
    if is_denied(session, statement):
        raise past_denied()
    if isinstance(as_of, AsOf) and not session.is_stale_read and past_rights.has_right(session):
        await serving.wait_until_served(session)
        block.read_at(await _settle(session, as_of.timestamp))
    if not block.chosen_time:
        block.chosen_time, block.session_time = text_of(session, statement), session.settings.as_of
    if is_query:
        block.ensure_transaction(session.query_start)
        forbid_writes(session)
        if getattr(statement, "as_of", ""):
            block.timed_query = statement
    older_storages.forget_plans(session)


def forbid_writes(session: SessionContext) -> None:
    """Make the running transaction read only, and have its statements share one snapshot."""
    if session.block.state == "open" and not (
        session.is_stale_read or session.settings.is_snapshot
    ):
        session.settings.set("transaction_isolation", "repeatable read", local=True, internal=True)
    session.settings.set("transaction_read_only", "on", local=True, internal=True)
    session.block.follow_isolation()


async def _settle(session: SessionContext, time: int) -> int:
    """Return where to read for a time, once nothing can be committed up to there any more."""
    manager = session.node.transactions
    if manager.timestamps.is_ahead:
        await manager.timestamps.ready(session.interrupts)
    await manager.catch_up(session.interrupts)
    # Only now is the start of the present oracle surely known here.
    cluster, timestamp = session.node.metadata.cluster, _place(session, time)
    if not oracle_starts_of(cluster).knows(time_line_of(cluster).at(physical_ms(time))):
        raise SnapshotTooOld(
            "snapshot too old",
            detail="The leader of the metadata group has changed too often since that time.",
        )
    newest = manager.recent_timestamp()
    if manager.timestamps.gaps.owner:
        newest = manager.timestamps.newest
    if timestamp > newest:
        clock = pack_timestamp(session.node.clock.wall_us() // 1000)
        asked, now = (_shown(session, each) for each in (time, min(newest, clock)))
        raise InvalidParameterValue(
            f"AS OF SYSTEM TIME: cannot specify timestamp in the future ({asked} > {now})"
        )
    if until_ms := manager.timestamps.gaps.forgotten_until(gap_times_of(cluster), timestamp):
        raise SnapshotTooOld(
            "snapshot too old",
            detail="A large commit was under way at that time, and the node has restarted or the"
            " leader has changed since.",
            hint=f"Read {_shown(session, pack_timestamp(until_ms + 1))} or later.",
        )
    timestamp = manager.timestamps.gaps.read_at(timestamp)
    await manager.settle_at(timestamp, session.interrupts)
    return timestamp


def _shown(session: SessionContext, timestamp: int) -> str:
    at = physical_ms(timestamp) * 1000 + UNIX_EPOCH_USECS
    return text_output(TIMESTAMPTZ, session.settings.format)(at)
