"""The vshard for which a plan's executions are counted as load."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from collections.abc import Iterable

NO_TABLE: Final = -1
SEVERAL_VSHARDS: Final = -2


def counted_vshard(relations: Iterable[object], *, is_read_only: bool) -> int:
    """Return the home of the first table that has one, else one of the two constants.

    A query reads replicated tables from its own process's mirrors, which is no load of their home.
    """
    tables = [
        each
        for each in relations
        if isinstance(each, Table) and not (is_read_only and each.is_replicated)
    ]
    homes = (table.home for table in tables if table.home)
    return next(homes, SEVERAL_VSHARDS if tables else NO_TABLE)
