"""Executions that are kept so that index advice can plan them again when somebody asks."""

from __future__ import annotations

import logging
from collections.abc import Callable
from copy import copy
from dataclasses import dataclass, field
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, Final, NoReturn

from sql.access.session_catalog import SessionCatalog
from sql.ast.query import DmlStatement
from sql.binder import bind_statement
from sql.catalog.snapshot import CatalogSnapshot
from sql.errors import FeatureNotSupported, SqlError
from sql.functions.context import ExecutionContext
from sql.functions.long_calls import falls_back, self_contained
from sql.planner import plan_statement
from sql.planner.index_selection.index_advice import IndexAdvice, advise
from sql.planner.variants import plan_for_values
from sql.types.base import SqlType

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from sql.binder.bound import BoundStatement

_PLANNING_TICKS: Final = 10
"""A statement whose planning would hold up the process for longer gets no advice."""
_LOGGER: Final = logging.getLogger("nodedb.statements")


class _NoSession:
    """Refuses whatever needs a session or rows, so that advice never runs a user's code."""

    def __getattr__(self, name: str) -> NoReturn:
        raise FeatureNotSupported("index advice has no session")

    def __call__(self) -> NoReturn:
        raise FeatureNotSupported("index advice has no session")


@dataclass(slots=True)
class IndexSample:
    """A statement with its values, role and search path. It keeps no session or catalog alive."""

    statement: DmlStatement
    types: tuple[SqlType, ...]
    make_catalog: Callable[[CatalogSnapshot], SessionCatalog]
    make_context: Callable[..., ExecutionContext]
    relation_ids: tuple[int, ...]
    taken_us: int
    _advice: list[IndexAdvice] = field(default_factory=list)
    _advised_for: list[object] | None = None
    """The relations as they were when the advice was worked out."""

    def known_advice(self, snapshot: CatalogSnapshot) -> list[IndexAdvice] | None:
        """Return the last advice, unless a relation or its statistics have changed since."""
        return self._advice if self._advised_for == self._relations(snapshot) else None

    async def work_out_advice(
        self, snapshot: CatalogSnapshot, checkpoint: Callable[[], Awaitable[None]]
    ) -> None:
        """Find the indexes that would help now; none if the statement has become invalid."""
        try:
            self._advice = await advise(snapshot, self._plan, checkpoint)
        except SqlError:
            self._advice = []
        except Exception:  # A defect that one statement meets must not hide the others' advice.
            _LOGGER.exception("index advice has failed for a statement")
            self._advice = []
        self._advised_for = self._relations(snapshot)

    def _relations(self, snapshot: CatalogSnapshot) -> list[object]:
        relations = [snapshot.get(each) for each in self.relation_ids]
        return [*relations, *(snapshot.get(each.parent_id) for each in relations if each)]

    @falls_back(_PLANNING_TICKS)
    def _plan(self, snapshot: CatalogSnapshot) -> tuple[BoundStatement, float]:
        catalog = self.make_catalog(snapshot)
        bound = self_contained(bind_statement, self.statement, catalog, self.types)
        plan = self_contained(plan_statement, bound, catalog)
        if plan.guesses:
            plan = self_contained(
                plan_for_values, bound, catalog, self.make_context(catalog=catalog), plan
            )
        return bound, plan.root.total_cost


def sample_of(
    statement: DmlStatement,
    bound: BoundStatement,
    catalog: SessionCatalog,
    context: ExecutionContext,
    now_us: int,
) -> IndexSample:
    """Keep what is needed to plan an execution again."""
    make_catalog = partial(
        SessionCatalog,
        database_id=catalog.database_id,
        user_id=catalog.user_id,
        search_path=catalog.search_path,
        session_id=catalog.session_id,
        virtual_tables=catalog.virtual_tables,
        postgres=catalog.postgres,
    )
    absent: Any = _NoSession()
    format_context, started_at = copy(context.format), context.statement_timestamp
    format_context.reg_resolver = format_context.clock = None
    format_context.now = started_at
    make_context = partial(
        ExecutionContext,
        parameters=context.parameters,
        format_context=format_context,
        session=absent,
        store=absent,
        memory=absent,
        clock=absent,
        statement_timestamp=started_at,
        transaction_timestamp=context.transaction_timestamp,
        rng=Random(0),
        checkpoint=absent,
    )
    return IndexSample(
        statement, bound.parameters, make_catalog, make_context, bound.relations, now_us
    )
