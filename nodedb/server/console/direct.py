"""Reads long answers directly from SQL's sources, with SQL's privileges; helpers for sections.

As SQL, 1,024 vshards would keep the event loop for 20 ms, 5,000 statements for 100 ms: most of it
for texts, and for rows that no page shows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.clock import POSTGRES_EPOCH_US
from nodedb.runtime.tasks import loop_result
from nodedb.server.console.client import StatementAnswer
from nodedb.session.statements.views.cluster_rows import show
from nodedb.session.statements.views.statement_rows import heaviest_text_rows
from sql.ast.utility import ShowCluster
from sql.parser import parse_statements
from sql.types.catalog import TIMESTAMPTZ

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.session import Session

ROWS_MAX: Final = 500
TEXT_LENGTH_MAX: Final = 2000
MARK: Final = "/* nodedb console */"
"""Begins each statement of the console, so that it can leave its own out of what it shows."""
_STATEMENT_COLUMNS: Final = (
    "queryid calls rows mean_ms p99_ms max_ms total_ms mean_round_trips usename datname query"
)


async def shown(text: str, session: Session) -> StatementAnswer:
    """Answer a SHOW about the cluster; times are seconds since 1970. Raises SqlError."""
    statement = parse_statements(text)[0].statement
    assert isinstance(statement, ShowCluster)
    result = await loop_result(show(session.context, statement))
    rows = result.rows
    for at, column in enumerate(result.columns):
        if column.type is TIMESTAMPTZ:
            rows = [
                (*row[:at], (row[at] + POSTGRES_EPOCH_US) / 1e6, *row[at + 1 :]) for row in rows
            ]
    notices = [notice.message for notice in session.take_notices()]
    return StatementAnswer([column.name for column in result.columns], rows, notices)


async def statements(longest_ms: float, session: Session) -> StatementAnswer:
    """Return the heaviest rows of ``nodedb_internal.statements``, or the longest from so long."""
    making = heaviest_text_rows(session.context, ROWS_MAX, longest_ms=longest_ms, without=MARK)
    rows: list[Sequence[Any]] = []
    for row in await loop_result(making):
        number, database, role, text, calls, count, total, mean, _, longest, _, p99, trips = row
        figures = calls, count, mean, p99, longest, total, trips
        name = None if number is None else str(number)
        rows.append((name, *figures, role, database, text[:TEXT_LENGTH_MAX]))
    notices = [notice.message for notice in session.take_notices()]
    return StatementAnswer(_STATEMENT_COLUMNS.split(), rows, notices)
