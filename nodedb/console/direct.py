"""Sections that would keep the event loop for too long as SQL, read where their views read them.

As SQL, 1,024 vshards take 20 ms and 5,000 statements 70 ms, most of it for texts and for rows that
no page shows. The privileges are those of the views.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.console.client import StatementAnswer
from nodedb.supervisor import loop_result
from nodedb.views.cluster_rows import show
from sql.ast.utility import ShowCluster

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.context.context import SessionContext
    from nodedb.context.statement_statistics import Measure
    from nodedb.session.session import Session

ROWS_MAX: Final = 500
TEXT_LENGTH_MAX: Final = 2000
MARK: Final = "/* nodedb console */"
"""Begins each statement of the console, so that it can leave its own out of what it shows."""
_STATEMENT_COLUMNS: Final = (
    "queryid",
    "calls",
    "rows",
    "mean_ms",
    "p99_ms",
    "max_ms",
    "total_ms",
    "usename",
    "datname",
    "query",
)


async def vshards(session: Session) -> StatementAnswer:
    """Answer SHOW RANGES. Raises SqlError."""
    result = await loop_result(show(session.context, ShowCluster("ranges")))
    notices = [notice.message for notice in session.take_notices()]
    return StatementAnswer([column.name for column in result.columns], result.rows, notices)


async def statements(session: Session) -> StatementAnswer:
    """Return the rows of pg_stat_statements that took the longest together."""
    return _heaviest(session.context, "total_ms", 0.0)


async def slowest(session: Session) -> StatementAnswer:
    """Return the rows of pg_stat_statements that took 100 ms at least once."""
    return _heaviest(session.context, "max_ms", 100.0)


def _heaviest(session: SessionContext, measure: Measure, least: float) -> StatementAnswer:
    statistics = session.node.statement_statistics
    catalog = session.node.metadata.catalog
    chosen = statistics.heaviest(ROWS_MAX, measure, least=least, without=MARK)
    rows: list[Sequence[Any]] = []
    for row in statistics.rows(session, chosen):
        user_id, database_id, number, text, calls, total, _, longest, mean, _, count, p99 = row
        role, database = catalog.role_by_id(user_id), catalog.get(database_id)
        names = [None if found is None else found.name for found in (role, database)]
        times = (mean, p99, longest, total)
        rows.append([str(number), calls, count, *times, *names, text[:TEXT_LENGTH_MAX]])
    return StatementAnswer(list(_STATEMENT_COLUMNS), rows, [])
