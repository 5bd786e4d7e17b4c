"""A consumer of a feed on virtual time, which writes what it gets as lines of text."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.derived.feed.events import ChangedRow, FeedBegin, FeedCommit, FeedTruncate
from nodedb.runtime.waiter import Interrupts
from tests.lib.small_cluster import Task

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from nodedb.derived.feed.events import Event
    from nodedb.derived.feed.reading import ChangeFeed
    from nodedb.derived.feed.slots import Slots

STEP_SECONDS = 0.01
STEPS_MAX = 6000


class Follower:
    """One session's use of the slots of a node."""

    def __init__(
        self,
        slots: Slots,
        pass_time: Callable[[float], None],
        database_id: int,
        process_id: int = 4711,
    ) -> None:
        self.slots = slots
        self.pass_time = pass_time
        self.database_id = database_id
        self.who = process_id, Interrupts()

    def finish(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = Task(work)
        for _ in range(STEPS_MAX):
            if task.done:
                break
            self.pass_time(STEP_SECONDS)
        assert task.done, "it still waits"
        if task.error is not None:
            raise task.error
        return task.value

    def create(self, name: str = "s", **more: bool) -> Any:
        return self.finish(self.slots.create(name, self.database_id, "plugin", *self.who, **more))

    def drop(self, name: str = "s") -> None:
        self.finish(self.slots.drop(name, *self.who))

    def open(self, name: str = "s", start_lsn: int = 0) -> ChangeFeed:
        def wants(_catalog: Any, table: Any) -> bool:
            return table.name != "unwanted"

        return self.finish(self.slots.open(name, self.database_id, *self.who, wants, start_lsn))

    def read(self, feed: ChangeFeed) -> list[Event]:
        """Return all that there is."""
        events = []
        while batch := self.finish(feed.read()):
            events += batch
        return events

    def events(self, name: str = "s", *, confirms: bool = True) -> list[Event]:
        """Do so on a feed of its own."""
        feed = self.open(name)
        try:
            events = self.read(feed)
            if confirms:
                feed.confirm(feed.position)
        finally:
            self.finish(feed.close())
        return events

    def commits(self, name: str = "s", *, confirms: bool = True) -> list[str]:
        return as_text(self.events(name, confirms=confirms))

    def kept_bytes(self) -> int:
        return self.finish(self.slots.kept_bytes(self.who[1]))[0]


def as_text(events: list[Event]) -> list[str]:
    """Return a line for each commit."""
    lines, parts = [], None
    for event in events:
        assert isinstance(event, FeedBegin) == (parts is None), event
        match event:
            case FeedBegin():
                parts = []
            case ChangedRow(table, old, new):
                shown = [c.position for c in table.columns if not (c.hidden or c.dropped)]
                rows = [",".join(str(row[at]) for at in shown) if row else "" for row in (old, new)]
                parts.append(f"{table.name} {'>'.join(rows)}")
            case FeedTruncate(tables):
                parts.append(f"truncate {','.join(sorted(table.name for table in tables))}")
            case FeedCommit():
                lines.append("; ".join(parts))
                parts = None
    assert parts is None, "half a commit"
    return lines
