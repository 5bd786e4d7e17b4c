"""The statements that a visitor types: run one after the other, as psql runs a file.

A text has a session of its own, which ends with it: what it leaves open is rolled back. The answer
is a stream of events: ``begun``, a ``result`` for each statement, ``failure`` for the one that
failed, ``end``. Meanwhile a ``tick`` each second finds out whether the page is still there.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Annotated, Any, Final, Literal

import msgspec

from nodedb.server.console.client import StatementFailed
from nodedb.server.console.streams import TICK_SECONDS
from sql.errors import SqlError
from sql.parser import parse_statements

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock
    from nodedb.server.console.client import ConsoleClient
    from nodedb.server.console.replies import EventWriter

APPLICATION_NAME: Final = "nodedb console query"
QUERY_ROWS_MAX: Final = 10_000
STATEMENTS_MAX: Final = 1000
_EXPLAIN: Final = {
    "run": "",
    "plan": "EXPLAIN (FORMAT JSON) ",
    "analyze": "EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ",
}


class TypedQuery(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What the page sends. ``analyze`` runs the statement for its plan, and rolls it back."""

    text: Annotated[str, msgspec.Meta(pattern=r"\A[^\0]*\Z")]
    database: str = ""
    mode: Literal["run", "plan", "analyze"] = "run"
    rows_max: Annotated[int, msgspec.Meta(ge=1, le=QUERY_ROWS_MAX)] = 100


class QueryRun:
    """One text on its way. ``is_welcome`` tells whether its visitor is still signed in."""

    def __init__(
        self,
        query: TypedQuery,
        client: ConsoleClient,
        writer: EventWriter,
        clock: Clock,
        is_welcome: Callable[[], bool],
    ) -> None:
        self._query = query
        self._client = client
        self._writer = writer
        self._now = clock.monotonic
        self._is_welcome = is_welcome
        self._is_cancelled = False

    def cancel(self) -> None:
        """Cancel the statement that runs, and begin no other."""
        self._is_cancelled = True
        self._client.cancel()

    async def run(self, name: str) -> None:
        """Answer; the page cancels by ``name``. If it goes away, the session ends."""
        try:
            await self._writer.begin()
            await self._writer.send("begun", {"name": name})
            async with asyncio.TaskGroup() as group:
                watch = group.create_task(self._watch())
                await self._run_all()
                watch.cancel()
        except* ConnectionResetError:
            pass

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            if not self._is_welcome():
                self.cancel()
            await self._writer.send("tick", {})

    async def _run_all(self) -> None:
        query, send = self._query, self._writer.send
        prefix, start = _EXPLAIN[query.mode], 0
        try:
            spans = await asyncio.to_thread(_spans, query.text)
            _check_count(len(spans), query)
            async with self._client as client:
                if query.mode == "analyze":
                    await client.run("BEGIN")
                for start, end in spans:
                    await send("result", await self._run_one(prefix + query.text[start:end]))
        except StatementFailed as error:
            # From 1, in characters of the whole text; that of the statement if it names none.
            position = start + max(error.position - len(prefix), 1)
            failure = {"message": error.message, "detail": error.detail, "hint": error.hint}
            place = {"position": position, "is_exact": error.position > len(prefix)}
            await send("failure", {"sqlstate": error.sqlstate, **failure, **place})
        await send("end", {"is_rolled_back": self._client.is_in_transaction})

    async def _run_one(self, text: str) -> dict[str, Any]:
        if self._is_cancelled:
            raise StatementFailed("57014", "canceling statement due to user request")
        began = self._now()
        is_plan = self._query.mode != "run"
        shown = await self._client.show(text, self._query.rows_max, is_whole=is_plan)
        milliseconds = round((self._now() - began) * 1000, 3)
        if is_plan:
            plan = msgspec.Raw(msgspec.json.format(shown.rows[0][0], indent=-1))
            return {"plan": plan, "notices": shown.notices, "milliseconds": milliseconds}
        return shown._asdict() | {"milliseconds": milliseconds}


def _spans(text: str) -> list[tuple[int, int]]:
    """Return where the statements are. A text with a syntax error is one: the session names it."""
    try:
        return [(each.span.start, each.span.end) for each in parse_statements(text)]
    except (SqlError, RecursionError):
        return [(0, len(text))]


def _check_count(count: int, query: TypedQuery) -> None:
    if count > STATEMENTS_MAX:
        message = f"the text has {count} statements, the console runs {STATEMENTS_MAX} at most"
        raise StatementFailed("54000", message, hint="Use nodedb sql or psql.")
    if query.mode != "run" and count != 1:
        raise StatementFailed("42601", "a plan is of one statement", hint="Select the one to plan.")
