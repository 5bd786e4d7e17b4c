"""Statistics that were restored from a dump rather than gathered, as the catalogs show them.

They are kept as they were given, whether they make sense or not. The planner gets those that do as
the table's ``statistics``.
"""

from typing import Final

import msgspec

OF_TABLE: Final = -1
"""The ``index_id`` of what is about the table itself."""


class RestoredColumn(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """A row of pg_stats; ``facts`` are by its columns' names, with values as texts."""

    position: int
    is_inherited: bool
    type_oid: int
    facts: tuple[tuple[str, int | float | tuple[str | float, ...]], ...] = ()


class RestoredRelation(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """The statistics of a table or one of its indexes; ``sizes`` are by the columns of pg_class."""

    index_id: int
    sizes: tuple[tuple[str, int | float], ...] = ()
    columns: tuple[RestoredColumn, ...] = ()


class RestoredStatistics(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """Those of a table and its indexes. They hold while ``Table.statistics_basis`` is ``basis``."""

    basis: int
    relations: tuple[RestoredRelation, ...]
