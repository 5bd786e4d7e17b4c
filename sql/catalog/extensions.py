"""Extensions: those that there are, and one that a database has."""

from __future__ import annotations

from typing import ClassVar, Final, NamedTuple

from sql.catalog.base import DatabaseObject, Need


class AvailableExtension(NamedTuple):
    """What pg_available_extensions tells."""

    version: str
    comment: str
    has_module: bool = True
    """Whether it is in ``sql.extensions``."""


EXTENSIONS: Final = {
    "pg_cron": AvailableExtension("1.6", "Job scheduler for PostgreSQL", has_module=False),
    "plpython3u": AvailableExtension(
        "1.0", "PL/Python3U untrusted procedural language", has_module=False
    ),
    "uuid-ossp": AvailableExtension("1.1", "generate universally unique identifiers (UUIDs)"),
}
"""Besides plpgsql, which every database has."""


class Extension(DatabaseObject, frozen=True, kw_only=True):
    """What CREATE EXTENSION has made. pg_dump leaves its members out."""

    NAMES: ClassVar[str] = "extension"

    member_ids: tuple[int, ...] = ()

    def needs(self) -> list[Need]:
        """Return its members, none of which may be dropped by itself."""
        return [Need(member_id) for member_id in self.member_ids]
