"""A feed's events: for each commit a ``FeedBegin``, its net changes, and a ``FeedCommit``."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Row


class FeedBegin(NamedTuple):
    """``commit_time`` is a datum of timestamptz; ``catalog`` is that of the commit."""

    first_lsn: int
    commit_lsn: int
    end_lsn: int
    xid: int
    commit_time: int
    catalog: CatalogSnapshot


class ChangedRow(NamedTuple):
    """Whole rows in the form of ``table``: without ``old`` an insert, without ``new`` a delete."""

    table: Table
    old: Row | None
    new: Row | None


class FeedTruncate(NamedTuple):
    """Tables are emptied; partitioned ones are among them, whether they are wanted or not."""

    tables: tuple[Table, ...]
    is_cascade: bool
    restarts_identity: bool


class FeedCommit(NamedTuple):
    """All changes since ``begin`` were one transaction."""

    begin: FeedBegin


Event = FeedBegin | ChangedRow | FeedTruncate | FeedCommit
