"""Which type changes leave a column's stored values, and its index entries, as they are.

ALTER TABLE then changes the descriptor alone, as PostgreSQL does: a length or precision that grows,
text and varchar, timestamps with and without time zone while the session's zone is UTC. Recorded
from PostgreSQL 15 (``pg_relation_filenode`` before and after), see the unit test's table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.types.base import NO_TYPMOD
from sql.types.times.interval import DAY_BIT, HOUR_BIT, MINUTE_BIT, MONTH_BIT, SECOND_BIT, YEAR_BIT
from sql.types.times.timezone import session_zone

if TYPE_CHECKING:
    from sql.catalog.descriptor import Column

_UTC_ZONES: Final = frozenset(("gmt", "gmt0", "gmt+0", "gmt-0", "greenwich", "universal"))
"""Those whose files have no other offset than 0, beside the zones that need no file."""
_FIELDS: Final = (SECOND_BIT, MINUTE_BIT, HOUR_BIT, DAY_BIT, MONTH_BIT, YEAR_BIT)
_TIMES: Final = frozenset(("timestamp", "timestamptz", "time", "timetz"))
_TIME_PRECISION_MAX: Final = 6
_PRECISION_BITS: Final = 16
_PRECISION_MASK: Final = (1 << _PRECISION_BITS) - 1
_VARLENA_HEADER: Final = 4
"""Added to the typmods of numeric and varchar."""


def is_always_utc(time_zone: str) -> bool:
    """Tell whether a ``TimeZone`` setting has the offset 0 at all times."""
    return time_zone.lower().rpartition("/")[2] in _UTC_ZONES or session_zone(time_zone).fixed == 0


def is_relabel(old: Column, new: Column, *, is_utc: bool) -> bool:
    """Tell whether the stored values of a column stay as they are under its new type.

    ``is_utc``: whether a time without zone means UTC in the session.
    """
    names = {old.type.name, new.type.name}
    if old.type_oid == new.type_oid:
        return new.typmod in (old.typmod, NO_TYPMOD) or _is_wider(
            old.type.name, old.typmod, new.typmod
        )
    if names == {"text", "varchar"}:
        return new.typmod == NO_TYPMOD
    if names == {"timestamp", "timestamptz"}:
        return is_utc and (
            new.typmod in (old.typmod, NO_TYPMOD) or _is_wider("timestamp", old.typmod, new.typmod)
        )
    return False


def _is_wider(type_name: str, old: int, new: int) -> bool:
    """Tell whether every value that fits the old modifier stays the same under the new one."""
    if type_name in _TIMES and new >= _TIME_PRECISION_MAX:
        return True
    if type_name == "interval":
        (old_field, old_digits), (new_field, new_digits) = _last_unit(old), _last_unit(new)
        return new_field <= old_field and (old_field > 0 or new_digits >= old_digits)
    if old == NO_TYPMOD:
        return False
    if type_name == "varchar" or type_name in _TIMES:
        return new >= old
    if type_name == "numeric":
        old, new = old - _VARLENA_HEADER, new - _VARLENA_HEADER
        is_same_scale = old & _PRECISION_MASK == new & _PRECISION_MASK
        return is_same_scale and new >= old
    return False


def _last_unit(typmod: int) -> tuple[int, int]:
    """Return an interval's smallest field, counted from the seconds, and the digits of those."""
    field = next(at for at, bit in enumerate(_FIELDS) if typmod >> _PRECISION_BITS & bit)
    return field, min(typmod & _PRECISION_MASK, _TIME_PRECISION_MAX)
