"""Plans of statements that pg_stat_statements knows: without parameters, without running them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from nodedb.server.console.client import StatementFailed
from nodedb.server.console.direct import MARK

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.server.console.client import ConsoleClient

_FIND: Final = (
    "SELECT query, database, username FROM nodedb_internal.statements"
    " WHERE queryid = {} AND query <> '<insufficient privilege>' LIMIT 1"
)
_COUNT: Final = (
    "SELECT pg_catalog.cardinality(parameter_types) FROM pg_catalog.pg_prepared_statements"
    " WHERE name OPERATOR(pg_catalog.=) 'console_plan'"
)


async def plan_of(connect: Callable[[str, str], ConsoleClient], query_id: int) -> dict[str, Any]:
    """Return EXPLAIN as lines and as a tree. Raises StatementFailed, also where there is no plan.

    ``connect(database, role)`` opens a session; "" stands for the visitor's own. A role that may
    read a statement's text gets its plan. It is made as the role that ran the statement, never as
    the visitor, for the names in it are that role's. The transaction is read only and rolled back.

    The text is the server's own, and PREPARE takes only what has a plan: nothing else can be run
    through here. EXPLAIN EXECUTE would compute its arguments, and so run the checks of domains.
    """
    async with connect("", "") as client:
        found = (await client.run(f"{MARK} {_FIND.format(query_id)}")).rows
    if not found or not found[0][2]:
        raise StatementFailed("02000", "the statement is not known any more")
    text, database, role = found[0]
    async with connect(database, role) as client:
        await client.run(f"{MARK} BEGIN READ ONLY")
        await client.run(f"{MARK} PREPARE console_plan AS {text}")
        count = (await client.run(f"{MARK} {_COUNT}")).rows[0][0] or 0
        lines = await client.run(f"{MARK} EXPLAIN (FORMAT TEXT) {text}", count)
        tree = await client.run(f"{MARK} EXPLAIN (FORMAT JSON) {text}", count)
    return {"plan": [line for (line,) in lines.rows], "tree": msgspec.Raw(tree.rows[0][0])}
