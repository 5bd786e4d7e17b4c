"""The data of the Statements page, read from the sources of the views with their privileges."""

from __future__ import annotations

from heapq import nlargest
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from nodedb.runtime.clock import POSTGRES_EPOCH_US
from nodedb.runtime.tasks import loop_result
from nodedb.server.console.client import StatementAnswer
from nodedb.server.console.direct import MARK, ROWS_MAX, TEXT_LENGTH_MAX
from nodedb.session.statements.views.statement_cost_rows import cost_rows, plan_rows
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.session import Session

_VIEW_COLUMNS: Final = [name for name, _ in INTERNAL_VIEWS["statement_costs"]]
_COLUMNS: Final = (
    "queryid calls rows mean_ms p99_ms max_ms total_ms mean_round_trips"
    " statement_id p50_ms cpu_ms lock_wait_ms rows_read retries usename datname query"
    " disk_read_bytes disk_wait_ms"
)
_PLAN_COLUMNS: Final = "datname usename first_used_at is_latest tree"


async def costliest(window_seconds: int, longest_ms: float, session: Session) -> StatementAnswer:
    """List the statements that took the most time, or the longest from ``longest_ms`` on."""
    rows = await loop_result(cost_rows(session.context, window_seconds))
    named = (dict(zip(_VIEW_COLUMNS, row, strict=True)) for row in rows)
    wanted = (r for r in named if r["max_ms"] >= longest_ms and not r["query"].startswith(MARK))
    top = nlargest(ROWS_MAX, wanted, key=itemgetter("max_ms" if longest_ms else "total_ms"))
    notices = [notice.message for notice in session.take_notices()]
    return StatementAnswer(_COLUMNS.split(), list(map(_for_page, top)), notices)


def _for_page(row: dict[str, Any]) -> Sequence[Any]:
    """Return a row's values for ``_COLUMNS``. Ids are text, for JavaScript would round them."""
    shown = row | {
        "queryid": str(crc32(row["query"].encode())),
        "statement_id": str(row["statement_id"]),
        "mean_round_trips": row["round_trips"] and row["round_trips"] / row["calls"],
        "usename": row["username"],
        "datname": row["database"],
        "query": row["query"][:TEXT_LENGTH_MAX],
    }
    return [shown[name] for name in _COLUMNS.split()]


async def plans(statement_id: int, session: Session) -> StatementAnswer:
    """List the plans that a statement has used; times are seconds since 1970."""
    found = await loop_result(plan_rows(session.context, statement_id))
    rows: list[Sequence[Any]] = [
        (database, role, (first_used_at + POSTGRES_EPOCH_US) / 1e6, is_latest, tree)
        for _, database, role, _, _, first_used_at, is_latest, _, tree in found
    ]
    return StatementAnswer(_PLAN_COLUMNS.split(), rows, [])
