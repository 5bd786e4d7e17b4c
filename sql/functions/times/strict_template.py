"""Dates and times by template as the SQL standard reads them: for ``.datetime()`` of paths.

Unlike in ``to_timestamp`` the text has to match the template character by character, and what the
template describes decides the type.

Source: PostgreSQL docs, "SQL/JSON Path Operators and Methods": ``datetime(template)``.
"""

from typing import Final

from sql.errors import InvalidDatetimeFormat
from sql.functions.times.date_reader import Fields, TemplateReader, combine_fields
from sql.functions.times.date_template import TemplateItem, parse_template
from sql.functions.times.zones import in_range
from sql.types.base import Datum, SqlType
from sql.types.catalog import DATE, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ
from sql.types.text_cache import text_cache
from sql.types.times.calendar import USECS_PER_DAY, USECS_PER_SECOND, round_half_away

_SEPARATORS: Final = frozenset("-./,':; ")
_FRACTIONS: Final = ("MS", "US", *(f"FF{digits}" for digits in range(1, 7)))
_HALVES: Final = ("AM", "PM", "A.M.", "P.M.")
_CLOCK_FIELDS: Final = frozenset(
    ("HH", "HH12", "HH24", "MI", "SS", "SSSS", "SSSSS", *_HALVES, *_FRACTIONS)
)
_ZONE_FIELDS: Final = frozenset(("TZH", "TZM", "TZ", "OF"))


def read_strictly(text: str, template: str) -> tuple[SqlType, Datum, int]:
    """Read a text as the template's own type; return type, datum and offset east in seconds.

    Raises 22007 where the text does not match, 22008 and 22009 out of range.
    """
    fields = _StrictReader(text, template).read()
    date, time, east, precision = combine_fields(fields, text)
    offset = east or 0
    time = round_half_away(time, 10 ** (6 - precision))
    sql_type = _type_of(template)
    if sql_type is DATE:
        return sql_type, date, 0
    if sql_type in (TIME, TIMETZ):
        return sql_type, time if sql_type is TIME else (time, -offset), offset
    return sql_type, in_range(date * USECS_PER_DAY + time - offset * USECS_PER_SECOND), offset


def has_zone(template: str) -> bool:
    """Tell whether a template reads a time zone."""
    return any(item.keyword.upper() in _ZONE_FIELDS for item in parse_template(template))


class _StrictReader(TemplateReader):
    def read(self) -> Fields:
        for item in self._items:
            if not item.keyword and not item.quoted and item.text not in _SEPARATORS:
                raise InvalidDatetimeFormat(f'invalid datetime format separator: "{item.text}"')
        for index, item in enumerate(self._items):
            if self._at >= len(self._text):
                raise InvalidDatetimeFormat("input string is too short for datetime format")
            if item.keyword.upper() == "FX":
                continue
            if item.keyword:
                following = self._items[index + 1] if index + 1 < len(self._items) else None
                self._field(item, following)
            else:
                self._same(item)
        if self._items and self._text[self._at :].strip(" "):
            raise InvalidDatetimeFormat(
                "trailing characters remain in input string after datetime format"
            )
        return self.fields

    def _same(self, item: TemplateItem) -> None:
        kind = "character" if item.quoted else "separator"
        if self._text[self._at : self._at + 1] != item.text:
            raise InvalidDatetimeFormat(f'unmatched format {kind} "{item.text}"')
        self._at += 1


@text_cache(maxsize=256)
def _type_of(template: str) -> SqlType:
    """Return the type of what a template describes; 22007 if it is none."""
    keywords = {item.keyword.upper() for item in parse_template(template)} - {"", "FX"}
    is_timed, is_zoned = bool(keywords & _CLOCK_FIELDS), bool(keywords & _ZONE_FIELDS)
    if keywords - _CLOCK_FIELDS - _ZONE_FIELDS:
        if is_timed:
            return TIMESTAMPTZ if is_zoned else TIMESTAMP
        if is_zoned:
            raise InvalidDatetimeFormat("datetime format is zoned but not timed")
        return DATE
    if not is_timed:
        raise InvalidDatetimeFormat("datetime format is not dated and not timed")
    return TIMETZ if is_zoned else TIME
