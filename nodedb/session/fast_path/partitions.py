"""The fast path for a partitioned table: each run goes to the partition of its row."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.fast_path.base import FastStatement
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.fast_path.local import FastRead, FastWrite
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.types.base import Datum


class PartitionedStatement(FastStatement):
    """Hands each run to a statement of the class ``kind`` that is made for one partition."""

    __slots__ = ("_by_partition", "_kind", "_route", "_running")

    _running: FastStatement

    def __init__(
        self,
        session: Session,
        prepared: PreparedStatement,
        plan: PreparedPlan,
        kind: type[FastRead | FastWrite],
    ) -> None:
        assert plan.plan.route is not None
        super().__init__(session, prepared, plan)
        self._route = plan.plan.route
        self._kind = kind
        self._by_partition: dict[int, FastStatement] = {}
        if not plan.is_writing or plan.bound.has_returning:
            self.columns = session.result_columns(plan)

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Find the partition, and run its statement."""
        try:
            table_id = self._route.find(parameters)
            running = self._by_partition.get(table_id) or self._statement_for(table_id)
        except SqlError:
            return None
        if running is None:
            return None
        self._running, running.text = running, self.text
        outcome = running.run_with(parameters)
        self.rows, self.tag = running.rows, running.tag
        return outcome

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on with what the last run waited for."""
        running = self._running
        outcome = running.finish(failure)
        self.rows, self.tag = running.rows, running.tag
        return outcome

    def _statement_for(self, table_id: int) -> FastStatement | None:
        if not self.admission.admit():
            return None
        session = self.session
        point = self._route.plan_of(table_id, session.catalog())
        if point is None or point.needs_foreign_keys:
            return None
        assert self.plan is not None
        made = self._by_partition[table_id] = self._kind(session, self._prepared, self.plan, point)
        return made
