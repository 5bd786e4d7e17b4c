"""Plans of statements that pg_stat_statements knows: without parameters, without running them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from nodedb.console.client import StatementFailed
from nodedb.console.direct import MARK

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.console.client import ConsoleClient

_FIND: Final = (
    "SELECT query, database FROM nodedb_internal.statements"
    " WHERE queryid = {} AND query <> '<insufficient privilege>' LIMIT 1"
)
_COUNT: Final = (
    "SELECT coalesce(cardinality(parameter_types), 0) FROM pg_prepared_statements"
    " WHERE name = 'console_plan'"
)


async def plan_of(connect: Callable[[str], ConsoleClient], query_id: int) -> dict[str, Any]:
    """Return EXPLAIN as lines and as a tree. Raises StatementFailed, also where there is no plan.

    The text is the server's own, and PREPARE takes only what has a plan: nothing else can be run
    through here.
    """
    async with connect("") as client:
        found = (await client.run(f"{MARK} {_FIND.format(query_id)}")).rows
    if not found:
        raise StatementFailed("02000", "the statement is not known any more")
    text, database = found[0]
    async with connect(database) as client:
        await client.run(f"{MARK} PREPARE console_plan AS {text}")
        count = (await client.run(f"{MARK} {_COUNT}")).rows[0][0]
        values = f"({', '.join(['NULL'] * count)})" if count else ""
        lines = await client.run(f"{MARK} EXPLAIN EXECUTE console_plan{values}")
        tree = await client.run(f"{MARK} EXPLAIN (FORMAT JSON) EXECUTE console_plan{values}")
    return {"plan": [line for (line,) in lines.rows], "tree": msgspec.Raw(tree.rows[0][0])}
