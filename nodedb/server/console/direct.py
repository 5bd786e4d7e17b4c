"""Reads long answers directly from SQL's sources, with SQL's privileges; helpers for sections.

As SQL, 1,024 vshards would keep the event loop for 20 ms, 5,000 statements for 100 ms: most of it
for texts, and for rows that no page shows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import POSTGRES_EPOCH_US
from nodedb.runtime.tasks import loop_result
from nodedb.server.console.client import StatementAnswer
from nodedb.session.context.statistics.statement_shapes import CONSOLE_MARK
from nodedb.session.statements.views.cluster_rows import show
from nodedb.session.statements.views.usage_rows import database_usage_rows
from sql.ast.utility import ShowCluster
from sql.parser import parse_statements
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS
from sql.types.catalog import TIMESTAMPTZ

if TYPE_CHECKING:
    from nodedb.session.session import Session

ROWS_MAX: Final = 500
TEXT_LENGTH_MAX: Final = 2000
MARK: Final = CONSOLE_MARK


async def databases(session: Session) -> StatementAnswer:
    """Return ``nodedb_internal.database_usage`` without the sizes, which take long to measure."""
    rows = await loop_result(database_usage_rows(session.context, with_sizes=False))
    names = [name for name, _ in INTERNAL_VIEWS["database_usage"]]
    end = names.index("disk_bytes")
    notices = [notice.message for notice in session.take_notices()]
    return StatementAnswer(names[:end], [row[:end] for row in rows], notices)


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
