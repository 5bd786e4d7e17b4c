"""Calls of users' functions and their times, where ``track_functions`` asks for them."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.txn.statistics.counts import CALLS, SELF_US, TOTAL_US

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptors.routines import Routine


class CallCounter:
    """One session's."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._running: list[int] = []
        self._accounted_us = 0
        """The own times of all calls so far: what a call has added to it was its callees'."""

    @contextmanager
    def timing(self, routine: Routine) -> Iterator[None]:
        """Count a call unless it fails. The time of a recursive one is in that of the outermost."""
        session = self._session
        if routine.language == "sql" and session.settings.tracked_functions != "all":
            yield
            return
        started, accounted_us = session.node.clock.monotonic(), self._accounted_us
        self._running.append(routine.id)
        try:
            yield
        finally:
            self._running.pop()
        total_us = round((session.node.clock.monotonic() - started) * 1_000_000)
        self_us = max(0, total_us - (self._accounted_us - accounted_us))
        self._accounted_us += self_us
        total_us *= routine.id not in self._running
        for kind, count in ((CALLS, 1), (TOTAL_US, total_us), (SELF_US, self_us)):
            if (transaction := session.block.transaction) is not None:
                transaction.count((routine.id, kind, 0), count)
            else:
                session.block.statistics.tally((routine.id, kind, 0)).count += count
