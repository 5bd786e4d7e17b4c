"""The vshards to which one execution of a statement is confined (PROTOCOL rule 160)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from sql.catalog.descriptor import Table
from sql.types.base import Row

NO_VSHARD: Final = -1
"""Not 0, which is a vshard that a tenant may have."""


@dataclass(slots=True, eq=False)
class RowTenant:
    """The values of a table's ``distribute_by`` columns, and their vshard."""

    vshard: int
    table: Table
    values: Row


@dataclass(slots=True, eq=False)
class Confinement:
    """For this execution, some tables with tenants are as good as at home.

    The same object decides which vshards a local snapshot is taken for, and which ones are scanned.
    """

    vshards: Mapping[int, int]
    """By storage id, the one vshard that has all rows which matter, or ``NO_VSHARD``."""
    tenant: RowTenant | None = None
    """The tenant whose rows the statement writes, or else reads first."""


UNCONFINED: Final = Confinement({})
