"""An IMMUTABLE routine runs under the version of PostgreSQL that it was written under.

Index keys, generated values and partitions may come from it, so its names, casts and caught
errors must mean the same to every session.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.base import FIRST_USER_ID
from sql.versions import VERSIONS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.descriptors.routines import Routine
    from sql.types.base import SqlType
    from sql.versions import PostgresVersion


def own_version(routine: Routine, types: Iterable[SqlType]) -> PostgresVersion | None:
    """Return the version for a call that takes and returns these types; None for the caller's."""
    if routine.volatility != "i" or routine.library or any(map(_has_callers_shape, types)):
        return None
    return VERSIONS[routine.postgres]


def _has_callers_shape(sql_type: SqlType) -> bool:
    """Tell whether values are rows of a system table."""
    row = sql_type.element or sql_type
    return row.category == "C" and row.oid < FIRST_USER_ID
