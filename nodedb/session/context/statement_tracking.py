"""Chooses the entry of pg_stat_statements under which a statement is counted.

As long as no database has the extension pg_stat_statements, that is its text. From then on it is as
in PostgreSQL: by shape, as the extension's variables say, and only if it succeeds.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.context.statistics.statement_ledger import LedgerAccount
from nodedb.session.context.statistics.statement_shapes import form_of, shape_of
from nodedb.session.context.statistics.statement_statistics import (
    TEXT_LENGTH_MAX,
    StatementCounts,
    as_shown,
)
from sql.catalog.packaging.extensions import Extension

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext

_NEVER_COUNTED: Final = frozenset(("", "deallocate"))


def counts_for(
    session: SessionContext, text: str, *, has_run: bool = True, is_nested: bool = False
) -> StatementCounts:
    """Return where a statement is counted; nobody sees the counts of one that is not tracked."""
    node = session.node
    statistics, snapshot = node.statements.statistics_for(session.gateway), node.metadata.catalog
    if statistics.snapshot is not snapshot:
        statistics.snapshot = snapshot
        names = (extension.name for extension in snapshot.all(Extension))
        was_by_shape, statistics.is_by_shape = statistics.is_by_shape, "pg_stat_statements" in names
        if statistics.is_by_shape and not was_by_shape:
            statistics.reset(session.node.clock.wall_us())  # A text may look like a shape.
    if not statistics.is_by_shape:
        if is_nested:
            return StatementCounts()
        entry = statistics.entry(session, text)
        # The name after EXECUTE may stand for another statement by now.
        is_settled = entry.account is not None and not text.startswith(("EXECUTE", "execute"))
        return entry if is_settled else _with_account(session, entry, text)
    settings = session.settings
    if settings.tracked_statements == "none":
        return StatementCounts()
    if not has_run:  # The ledger has failed calls too: a timeout may be the costliest of all.
        return _with_account(session, StatementCounts(), text)
    shape = shape_of(text[:TEXT_LENGTH_MAX])
    if shape.verb == "execute" and shape.name in session.prepared:
        shape = shape_of(session.prepared[shape.name].text[:TEXT_LENGTH_MAX])
    elif shape.verb == "prepare" and not shape.is_utility:
        return StatementCounts()
    if shape.verb in _NEVER_COUNTED or (shape.is_utility and not settings.tracks_utility):
        return StatementCounts()
    entry = (statistics.nested if is_nested else statistics).entry(session, shape.text)
    if not entry.query_id:
        now = session.now()
        entry.since = now, now
    entry.query_id = shape.query_id
    return entry if is_nested or entry.account else _with_account(session, entry, text)


def _with_account(session: SessionContext, entry: StatementCounts, text: str) -> StatementCounts:
    """Have an entry's calls entered in the ledger, under the form of their text."""
    form = form_of(as_shown(text[:TEXT_LENGTH_MAX]))
    if form.verb == "execute" and form.name in session.prepared:
        form = form_of(session.prepared[form.name].text[:TEXT_LENGTH_MAX])
    elif form.verb in ("", "prepare"):
        return entry  # Only its executions are calls of a prepared statement.
    entry.fold()
    key = session.user_id, session.database_id, form.query_id
    entry.account = LedgerAccount(
        session.node.statements.ledger,
        key,
        session.node.statements.ledger.record(key, form.text).text,
    )
    return entry


def take_disk_reads(session: SessionContext, entry: StatementCounts | None) -> None:
    """Count what a session has read from disk since the last time, also for its database."""
    interrupts, database = session.interrupts, session.node.statistics[session.database_id]
    database.disk_bytes += interrupts.disk_bytes
    database.disk_wait_ms += interrupts.disk_wait_ms
    if entry is not None:
        entry.add_disk_reads(*interrupts.disk_costs())
    interrupts.disk_bytes, interrupts.disk_wait_ms = 0, 0.0


def note_planning(
    session: SessionContext, text: str, started: float, *, is_nested: bool = False
) -> None:
    """Count that a plan was made, or found among the node's, since a time of its clock."""
    milliseconds = (session.node.clock.monotonic() - started) * 1000
    entry = counts_for(session, text, is_nested=is_nested)
    if entry.planning is None:
        entry.planning = StatementCounts()
    entry.planning.add(milliseconds, 0)
    entry.planning.fold()
