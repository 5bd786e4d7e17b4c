"""What a running statement shows of itself to other sessions.

That is how far its COPY, ANALYZE or VACUUM has come (``pg_stat_progress_*``), or that it sleeps.
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from nodedb.session.context.attachments import Attachment

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext


class Sleeping(Attachment):
    """Marks a session that waits in pg_sleep, for the wait event in pg_stat_activity."""


class ShownProgress(Attachment):
    """A session's rows of those views, by the end of the view's name."""

    def __init__(self) -> None:
        self.rows: dict[str, dict[str, int | str]] = {}


def progress_of(session: SessionContext) -> dict[str, dict[str, int | str]]:
    """Return the rows that a session shows."""
    shown = session.attached.find(ShownProgress)
    return {} if shown is None else shown.rows


def begin_progress(
    session: SessionContext, view: str, **columns: int | str
) -> dict[str, int | str]:
    """Show a row in a view until ``end_progress`` or the request's end; returns it, to change."""
    if (shown := session.attached.find(ShownProgress)) is None:
        shown = session.attached.add(ShownProgress())
        session.on_request_end.append(partial(session.attached.remove, shown))
    shown.rows[view] = columns
    return columns


def end_progress(session: SessionContext, view: str) -> None:
    """Show it no more."""
    progress_of(session).pop(view, None)


@contextmanager
def in_progress(
    session: SessionContext, view: str, **columns: int | str
) -> Iterator[dict[str, int | str]]:
    """Show a row within a block."""
    try:
        yield begin_progress(session, view, **columns)
    finally:
        end_progress(session, view)
