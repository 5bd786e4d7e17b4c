"""Lists the catalog changes in the archived log, for example to find when a table was dropped."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from nodedb.backup.log.segments import read_segment, runs_of, stored_segments
from nodedb.backup.parallel import map_ahead

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.log_stream import ChangedObject, LoggedChange
    from nodedb.backup.repository import Repository


class CatalogEvent(NamedTuple):
    """What a transaction, with the tags of its statements, has done to an object."""

    timestamp: int
    appeared: int
    """As of this one a restore has it; later than ``timestamp`` where rows came with it."""
    user: str
    statements: tuple[str, ...]
    changed: ChangedObject

    def concerns(self, name: str) -> bool:
        """Tell whether it is about an object called ``[[DATABASE.]SCHEMA.]NAME``, in any case."""
        return f".{self.changed.database}.{self.changed.name}".lower().endswith(f".{name.lower()}")


def catalog_events(repository: Repository, since: int = 0) -> Iterator[CatalogEvent]:
    """Yield those from a timestamp on, oldest first, without ANALYZE. Raises BackupFailed."""
    for run in runs_of(stored_segments(repository, since)):
        count, wanted = 0, [each for each in run.segments if each.has_catalog]
        changes: list[LoggedChange] = []
        finished: dict[int, int] = {}
        for segment in map_ahead(partial(read_segment, repository), wanted):
            finished |= segment.finished
            for change in segment.changes:
                if change.number >= count and set(change.statements) != {"ANALYZE"}:
                    changes.append(replace(change, payload=b""))
                count = max(count, change.number + 1)
        yield from (
            CatalogEvent(change.timestamp, appeared, change.user, change.statements, each)
            for change in changes
            if (appeared := change.appears_at(finished)) is not None and appeared >= since
            for each in change.objects
        )
