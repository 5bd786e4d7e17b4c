"""The fast path's writes that have a compiled plan (``sql.planner.compiled_plans.writes``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.fast_path.base import NO_ROWS
from nodedb.session.fast_path.compiled import FastCompiled

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.transaction import Transaction
    from sql.types.base import Datum, Row


class FastCompiledWrite(FastCompiled):
    """INSERT, UPDATE or DELETE, in a block or committing by itself."""

    __slots__ = ("_verb",)

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        self._verb = "INSERT 0" if plan.bound.kind == "insert" else plan.bound.kind.upper()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Write the rows; outside a block, begin the commit."""
        session = self.session
        if session.block.state == "idle" and (session.portals or session.has_on_commit_tables):
            return None
        return FastCompiled.run_with(self, parameters)

    def _end(self, transaction: Transaction, rows: list[Row], *, is_alone: bool) -> FastPathOutcome:
        count = self.row_count = len(rows)
        self.rows = NO_ROWS if self.columns is None else rows
        self.tag = f"{self._verb} {count}"
        if is_alone:
            self.is_repeatable = not transaction.has_other_effects
            return self._commit()
        self.manager.end_statement(transaction)
        self._note(count)
        return True
