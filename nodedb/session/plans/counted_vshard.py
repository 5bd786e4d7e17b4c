"""The vshard for which a plan's executions are counted as load."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

NO_TABLE: Final = -1
SEVERAL_VSHARDS: Final = -2


def counted_vshard(relations: Iterable[object], written: Collection[int]) -> int:
    """Return the home of the first table that has one, else one of the two constants.

    A replicated table is read from a mirror, so it counts only if it is ``written`` or locked.
    """
    tables = [
        each
        for each in relations
        if isinstance(each, Table) and (not each.is_replicated or each.id in written)
    ]
    homes = (table.home for table in tables if table.home)
    return next(homes, SEVERAL_VSHARDS if tables else NO_TABLE)
