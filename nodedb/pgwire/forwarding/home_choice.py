"""Chooses the executor for a session's next batch (ADR 0107).

The choice is only about cost: any process can coordinate any transaction, so in doubt the gateway
runs the batch. A batch leaves if it is plain (``home_batches``), another process leads its home,
and the session has nothing that is tied to this process (``nodedb.session.state.may_leave``).

Two kinds of work stay although they could leave. A session that mostly uses hashed tables gains
nothing at one group's leader. A read of one row by its key is one request anyway, which costs that
leader less than a statement does.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.forwarding.home_batches import is_plain_point_read
from nodedb.session import state
from sql.catalog.derived import derived
from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.home_batches import BatchSurvey
    from nodedb.pgwire.gate import Gated
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.catalog.snapshot import CatalogSnapshot

LEAN_MAX: Final = 8
"""After this many statements on one kind of table, a session's earlier habits are forgotten."""


class ExecutorChoice:
    """One session's habits, and the choices that follow from them."""

    def __init__(self, connection: Gated, session: SessionContext, homes: HomeLeaders) -> None:
        self.home = 0
        """The home that the session has used last."""
        self._connection = connection
        self._session = session
        self._homes = homes
        self._lean = 0
        """Below 0, the session has lately used more hashed tables than homes, and so stays."""

    @property
    def is_staying(self) -> bool:
        """Tell whether the session's habits keep it here."""
        return self._lean < 0

    @property
    def has_hashed_tables(self) -> bool:
        """Tell whether the database has any. If not, statements in blocks need not be counted."""
        return derived(self._session.catalog().snapshot, "has hashed tables", _has_hashed_tables)

    def may_leave(self) -> bool:
        """Tell whether the session may run its next batch in another process."""
        session, connection = self._session, self._connection
        return (
            not session.node.transactions.coordination.runs_sessions_at_leader
            and connection.encoding is None
            and connection.run_command is None
            and state.may_leave(session)
            and session.leadership.may_serve
        )

    def count(self, lean: int) -> None:
        """Note that statements have used this many more homes than hashed tables."""
        self._lean = max(-LEAN_MAX, min(self._lean + lean, LEAN_MAX))

    def prefers_executor(self, plan: PreparedPlan) -> bool:
        """Tell whether a statement should leave, although it has a fast path here."""
        session = self._session
        route = plan.route(session.node.metadata.catalog)
        if (
            route.home
            and self._lean >= 0
            and not (is_plain_point_read(plan) and session.block.state == "idle")
            and self._homes.executor_of(route.home)
            and self.may_leave()
        ):
            return True
        self.count(bool(route.home) - route.is_hashed)
        return False

    def executor_of(self, survey: BatchSurvey) -> int:
        """Return the node id of a batch's executor, or 0 if the batch stays. The caller counts."""
        if survey.home:
            self.home = survey.home
        elif not survey.runs_routines or survey.lean:
            return 0
        elif not self.home:  # A call of a routine alone is taken to use the session's last home.
            self.home = self._homes.home_of(self._session.database_id)
        if not (self.home and survey.may_move) or self._lean < 0 or self._is_one_request(survey):
            return 0
        return self._homes.executor_of(self.home)

    def _is_one_request(self, survey: BatchSurvey) -> bool:
        """Tell whether the fast path here can answer a batch with one request to the leader."""
        session = self._session
        return (
            survey.is_point_read
            and session.block.state == "idle"
            and not (session.settings.is_watched or session.settings.is_snapshot)
            and session.node.tracer is None
            and not self._connection.has_fallen_back
        )


def _has_hashed_tables(snapshot: CatalogSnapshot) -> bool:
    return any(not table.home for table in snapshot.all(Table))
