"""Sections are asked once for all who watch."""

import asyncio
import json

from nodedb.server.console.client import StatementAnswer, StatementFailed
from nodedb.server.console.feed import FORGET_SECONDS, Feed
from nodedb.server.console.sections import Section
from tests.unit.nodedb.server.console.test_sign_in import Clock


class Server:
    """Answers with what it is told to, after one event-loop iteration."""

    def __init__(self) -> None:
        self.asked: list[str] = []
        self.value = 1

    async def ask(self, role: str, section: Section, database: str) -> StatementAnswer:
        del section, database
        self.asked.append(role)
        await asyncio.sleep(0)
        if role == "clerk":
            raise StatementFailed("42501", "must be superuser")
        return StatementAnswer(["value"], [[self.value]], [])


async def watch() -> None:
    clock, server = Clock(), Server()
    feed = Feed(server.ask, clock)
    bodies = await asyncio.gather(*(feed.get("boss", "nodes") for _ in range(20)))
    assert server.asked == ["boss"]
    assert all(body is bodies[0] for body in bodies)
    assert json.loads(bodies[0]) == {"columns": ["value"], "rows": [[1]], "notices": []}

    clock.now += 1
    assert await feed.get("boss", "nodes") is bodies[0], "the same answer is the same piece"
    assert len(server.asked) == 2
    server.value = 2
    clock.now += 1
    assert json.loads(await feed.get("boss", "nodes"))["rows"] == [[2]]

    refused = json.loads(await feed.get("clerk", "nodes"))
    assert refused == {"error": "must be superuser", "sqlstate": "42501"}
    assert len(feed._pieces) == 2
    clock.now += FORGET_SECONDS + 1
    await feed.get("boss", "groups")
    assert list(feed._pieces) == [("boss", "groups", "")]


def test_one_answer_for_all_watchers() -> None:
    asyncio.run(watch())
