"""A schedule's definition. What has run, and what runs, is kept with the rows."""

from __future__ import annotations

from typing import ClassVar, Literal

from msgspec.structs import replace

from sql.catalog.base import DatabaseObject, Need


class CronSchedule(DatabaseObject, frozen=True, kw_only=True):
    """A command that its owner has the cluster run at certain times."""

    NAMES: ClassVar[str] = "schedule"

    cron: str
    command: str
    time_zone: str = "UTC"
    is_enabled: bool = True
    missed: Literal["catch_up", "once", "skip"] = "catch_up"
    overlap: Literal["queue", "skip", "allow"] = "queue"
    timeout_ms: int = 3_600_000
    """0: none."""
    history_max: int = 100
    target: str = ""
    """The name of the database that it runs in; "" for its own."""
    extension_id: int = 0
    """pg_cron, if that has made it."""
    job_name: str = ""
    """What pg_cron calls it, where each role has names of its own."""

    def copied(self) -> CronSchedule:
        """Return it for a copy of its database. It is disabled if both would run in a third one."""
        return replace(self, is_enabled=False) if self.target else self

    def copy_warning(self) -> str:
        """Return what to say about a copy that has a ``target``."""
        return (
            f'the copy of schedule "{self.name}" is disabled, because it would run in database'
            f' "{self.target}" as the original does'
        )

    def needs(self) -> list[Need]:
        """Return the extension that it goes with."""
        return [Need(self.extension_id, automatic=True)] if self.extension_id else []
