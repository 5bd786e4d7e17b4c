"""CHECK CLUSTER, and the view ``nodedb_internal.checks`` of the last results."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.derived.checks.pace import CheckPace
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.api import Result, ResultColumn
from sql.errors import InsufficientPrivilege
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.derived.checks.findings import CheckResult
    from nodedb.session.context.context import SessionContext
    from sql.ast.utility import CheckCluster
    from sql.types.base import Row

COLUMNS: Final = tuple(ResultColumn(*column) for column in INTERNAL_VIEWS["checks"])
PATIENCE_SECONDS: Final = 10.0
_TAG: Final = "CHECK CLUSTER"


async def check_cluster(
    session: SessionContext, statement: CheckCluster, *, in_multi_statement: bool
) -> Result:
    """Check at full speed. Findings are rows, not errors. Errors: 25001, 42501, 57014."""
    session.require_no_block(_TAG, in_multi_statement=in_multi_statement)
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to execute {_TAG} command")
    node, checker = session.node, session.node.checker
    pace = CheckPace(node.clock, node.timers, session.interrupts, lambda: 1.0, PATIENCE_SECONDS)
    results: list[CheckResult] = []
    if statement.scope != "indexes":
        results += await checker.check_groups(checker.group_ids(), pace, waits=statement.waits)
    if statement.scope != "replicas":
        results.append(await checker.check_indexes(pace, session.process_id))
    return Result(_TAG, COLUMNS, list(_rows(results)))


def check_rows(session: SessionContext) -> list[Row]:
    """Return the rows of the last checks that this process has heard of."""
    return list(_rows(session.node.checker.last_results()))


def _rows(results: Iterable[CheckResult]) -> Iterator[Row]:
    """Yield a row for each result, followed by one for each of its findings."""
    for result in results:
        head, ended_at = (result.subject, result.group_id), sql_timestamp(result.ended_us)
        figures = result.key_count, round(result.seconds, 3), ended_at
        yield (*head, None, result.status, result.summary, "", *figures)
        for each in result.findings:
            yield (
                *head,
                each.node_id or None,
                each.kind,
                each.detail,
                each.action,
                None,
                None,
                ended_at,
            )
