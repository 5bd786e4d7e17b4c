"""Texts read by a template for dates and times: ``to_date`` and ``to_timestamp``.

``TemplateReader`` takes the fields out of a text; ``combine_fields`` makes a date and a time of
them. A field that is 0 counts as not given, as in PostgreSQL.

Source: PostgreSQL docs, "Data Type Formatting Functions".
"""

import re
from dataclasses import dataclass
from typing import Final

from sql.errors import (
    DatetimeFieldOverflow,
    InvalidDatetimeFormat,
    InvalidTimeZoneDisplacement,
)
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.numbers.number_format import roman
from sql.functions.times.date_template import SPACES, TemplateItem, is_separator, parse_template
from sql.functions.times.formatting import DAYS, MONTHS
from sql.functions.times.zones import in_range
from sql.types.io import date_settings
from sql.types.numbers.long_integers import clamped_integer
from sql.types.times.calendar import (
    POSTGRES_EPOCH_JULIAN_DAY,
    USECS_PER_DAY,
    USECS_PER_SECOND,
    date_to_ymd,
    days_in_month,
    is_leap_year,
    is_valid_date,
    iso_week_to_date,
    round_half_away,
    ymd_to_date,
)
from sql.types.times.datetime_input import DateSettings
from sql.types.times.timezone import OFFSET_HOURS_MAX, Zone

_WIDTHS: Final = {
    "YYYY": 4, "IYYY": 4, "YYY": 3, "IYY": 3, "YY": 2, "IY": 2, "Y": 1, "I": 1, "MM": 2, "DD": 2,
    "DDD": 3, "IDDD": 3, "HH": 2, "HH12": 2, "HH24": 2, "MI": 2, "SS": 2, "MS": 3, "US": 6,
    "SSSS": 4, "SSSSS": 5, "CC": 2, "J": 1, "Q": 1, "WW": 2, "IW": 2, "W": 1, "D": 1, "ID": 1,
    "TZH": 2, "TZM": 2, **{f"FF{digits}": digits for digits in range(1, 7)},
}  # fmt: skip
"""The patterns that are a number, and how many digits they take where another digit follows."""
_FIELDS: Final = {
    "YYYY": "year", "IYYY": "year", "YYY": "year", "IYY": "year", "YY": "year", "IY": "year",
    "Y": "year", "I": "year", "MM": "month", "DD": "day", "DDD": "year_day", "IDDD": "year_day",
    "HH": "hour", "HH12": "hour", "HH24": "hour", "MI": "minute", "SS": "second", "MS": "millis",
    "US": "micros", "SSSS": "day_second", "SSSSS": "day_second", "CC": "century", "J": "julian",
    "WW": "year_week", "IW": "year_week", "W": "month_week", "D": "weekday", "ID": "weekday",
    "TZH": "zone_hours", "TZM": "zone_minutes",
    **{f"FF{digits}": "micros" for digits in range(1, 7)},
}  # fmt: skip
_ISO_WEEK: Final = frozenset(("IYYY", "IYY", "IY", "I", "IDDD", "IW", "ID"))
_GREGORIAN: Final = frozenset(
    (
        *("YYYY", "YYY", "YY", "Y", "Y,YYY", "MM", "MONTH", "MON", "RM", "DD", "DDD", "D", "WW"),
        "W",
    )
)
_NUMBER: Final = re.compile(r"[ \t\n\r\f\v]*([+-]?[0-9]+)")
_THOUSANDS: Final = re.compile(r"\s*([+-]?[0-9]+),\s*([+-][0-9]{1,2}|[0-9]{1,3})", re.ASCII)
_LETTERS: Final = re.compile(r"[A-Za-z]{1,10}")
_INT_MIN, _INT_MAX = -(2**31), 2**31 - 1


@dataclass(slots=True)
class Fields:
    """What was read; 0 where nothing was. ``weekday`` is 1 on Sundays."""

    year: int = 0
    year_digits: int = 0
    century: int = 0
    month: int = 0
    day: int = 0
    year_day: int = 0
    year_week: int = 0
    month_week: int = 0
    weekday: int = 0
    julian: int = 0
    is_bc: int = 0
    hour: int = 0
    minute: int = 0
    second: int = 0
    day_second: int = 0
    millis: int = 0
    micros: int = 0
    precision: int = 0
    is_pm: int = 0
    has_twelve_hours: bool = False
    zone_sign: int = 0
    zone_hours: int = 0
    zone_minutes: int = 0
    zone: Zone | None = None
    is_iso_week: bool | None = None


class TemplateReader:
    """Reads one text by a template into fields."""

    def __init__(self, text: str, template: str, settings: DateSettings | None = None) -> None:
        self._settings = settings
        self._text = text
        self._at = 0
        self._extra = 0
        """Characters passed over that no character of the template asked for."""
        self.fields = Fields()
        self._items = parse_template(template)

    def read(self) -> Fields:
        """Return the fields found."""
        is_fixed = False
        for index, item in enumerate(self._items):
            if self._at >= len(self._text):
                break
            is_mode = item.keyword in ("FX", "fx")
            if not is_fixed and not is_mode and (item.keyword or index == 0):
                self._skip_spaces()
            if not item.keyword:
                self._literal(item, is_fixed=is_fixed)
                continue
            is_fixed = is_fixed or is_mode
            if not is_mode:
                following = self._items[index + 1] if index + 1 < len(self._items) else None
                self._field(item, following)
            if not is_fixed:
                self._extra = 0
                self._skip_spaces()
        return self.fields

    def _literal(self, item: TemplateItem, *, is_fixed: bool) -> None:
        if is_fixed:
            self._at += 1
        elif not item.quoted and is_separator(item.text):
            # It matches any one separator, or none.
            if self._at < len(self._text) and is_separator(self._text[self._at]):
                self._at += 1
            else:
                self._extra -= 1
        elif self._extra > 0:
            self._extra -= 1
        else:
            self._at += 1

    def _skip_spaces(self) -> None:
        while self._text[self._at : self._at + 1] in SPACES:
            self._at += 1
            self._extra += 1

    def _field(self, item: TemplateItem, following: TemplateItem | None) -> None:
        keyword = item.keyword.upper()
        self._set_calendar(keyword)
        fields = self.fields
        match keyword:
            case "MONTH" | "MON":
                names = MONTHS if keyword == "MONTH" else [name[:3] for name in MONTHS]
                self._set("month", self._choice(names, item) + 1, item)
            case "DAY" | "DY":
                names = DAYS if keyword == "DAY" else [name[:3] for name in DAYS]
                self._set("weekday", self._choice(names, item), item)
                fields.weekday += 1
            case "AM" | "PM" | "A.M." | "P.M.":
                halves = ["A.M.", "P.M."] if "." in keyword else ["AM", "PM"]
                self._set("is_pm", self._choice(halves, item), item)
                fields.has_twelve_hours = True
            case "BC" | "AD" | "B.C." | "A.D.":
                eras = ["A.D.", "B.C."] if "." in keyword else ["AD", "BC"]
                self._set("is_bc", self._choice(eras, item), item)
            case "RM":
                # The longest first: XII, not X.
                numerals = [roman(month) for month in range(12, 0, -1)]
                self._set("month", 12 - self._choice(numerals, item), item)
            case "TZ" | "OF":
                self._zone(item, following)
            case "Y,YYY":
                self._year_with_comma(item)
            case _:
                self._number(keyword, item, following)
        if item.ordinal and keyword in ("Y,YYY", *_WIDTHS) and not keyword.startswith("TZ"):
            self._at = min(self._at + 2, len(self._text))

    def _set_calendar(self, keyword: str) -> None:
        """Raise 22007 if the Gregorian calendar and that of ISO weeks are mixed."""
        if keyword not in _ISO_WEEK and keyword not in _GREGORIAN:
            return
        is_iso_week = keyword in _ISO_WEEK
        if self.fields.is_iso_week not in (None, is_iso_week):
            raise InvalidDatetimeFormat(
                "invalid combination of date conventions",
                hint="Do not mix Gregorian and ISO week date conventions in a formatting template.",
            )
        self.fields.is_iso_week = is_iso_week

    def _year_with_comma(self, item: TemplateItem) -> None:
        match = _THOUSANDS.match(self._text, self._at)
        if match is None:
            raise InvalidDatetimeFormat('invalid input string for "Y,YYY"')
        self._at = match.end()
        self._set("year", clamped_integer(match[1]) * 1000 + clamped_integer(match[2]), item)
        self.fields.year_digits = 4

    def _number(self, keyword: str, item: TemplateItem, following: TemplateItem | None) -> None:
        fields = self.fields
        if keyword == "TZH":
            self._zone_sign()
        elif keyword == "TZM":
            fields.zone_sign = fields.zone_sign or 1
        elif keyword.startswith("FF"):
            fields.precision = _WIDTHS[keyword]
        value, length = self._integer(_WIDTHS[keyword], item, following)
        if keyword == "Q":
            # Which day of the quarter it would be is anybody's guess.
            return
        name = _FIELDS[keyword]
        self._set(name, value, item)
        if name == "year":
            if len(keyword) < 4 and length < 4:
                fields.year = _full_year(value)
            fields.year_digits = len(keyword)
        elif name == "millis":
            fields.millis *= 10 ** max(3 - length, 0)
        elif name == "micros":
            fields.micros *= 10 ** max(6 - length, 0)
        elif keyword in ("HH", "HH12"):
            fields.has_twelve_hours = True
        elif keyword == "ID":
            fields.weekday = 1 if value + 1 > 7 else value + 1

    def _zone(self, item: TemplateItem, following: TemplateItem | None) -> None:
        """Read an offset or, for TZ, the longest abbreviation that the text goes on with."""
        letters = _LETTERS.match(self._text, self._at)
        if letters is None or item.keyword.upper() == "OF":
            self._number("TZH", item, following)
            if self._text.startswith(":", self._at):
                self._at += 1
                self._number("TZM", item, following)
            return
        settings = self._settings or DateSettings()
        for length in range(len(letters[0]), 0, -1):
            if zone := settings.abbreviated(letters[0][:length].lower()):
                self.fields.zone, self.fields.zone_sign = zone, 0
                self._at += length
                return
        raise InvalidDatetimeFormat(
            f'invalid value "{self._text[self._at :]}" for "{item.keyword}"',
            detail="Time zone abbreviation is not recognized.",
        )

    def _zone_sign(self) -> None:
        sign = self._text[self._at : self._at + 1]
        if sign in ("+", "-", " "):
            self._at += 1
        elif self._extra > 0:
            # A separator in the template may have taken the sign.
            sign = self._text[self._at - 1 : self._at]
        self.fields.zone_sign = -1 if sign == "-" else 1

    def _integer(
        self, width: int, item: TemplateItem, following: TemplateItem | None
    ) -> tuple[int, int]:
        """Read a number; return it and how many characters it had. Raises 22007 and 22008."""
        start = self._at
        while self._text[self._at : self._at + 1] in SPACES:
            self._at += 1
        shown = self._text[self._at : self._at + width]
        hint = 'If your source string is not fixed-width, try using the "FM" modifier.'
        # A number runs on if nothing in the template that looks like a digit follows it.
        if item.fill or item.ordinal or not _starts_with_digit(following):
            match = _NUMBER.match(self._text, start)
            self._at = start if match is None else match.end()
        else:
            if len(shown) < width:
                raise InvalidDatetimeFormat(
                    f'source string too short for "{item.keyword}" formatting field',
                    detail=f"Field requires {width} characters, but only {len(shown)} remain.",
                    hint=hint,
                )
            match = _NUMBER.match(shown)
            length = 0 if match is None else match.end()
            if 0 < length < width:
                raise InvalidDatetimeFormat(
                    f'invalid value "{shown}" for "{item.keyword}"',
                    detail=f"Field requires {width} characters, but only {length} could be parsed.",
                    hint=hint,
                )
            self._at += length
        if self._at == start:
            raise InvalidDatetimeFormat(
                f'invalid value "{shown}" for "{item.keyword}"', detail="Value must be an integer."
            )
        value = 0 if match is None else clamped_integer(match[1])
        if not _INT_MIN <= value <= _INT_MAX:
            raise DatetimeFieldOverflow(
                f'value for "{item.keyword}" in source string is out of range',
                detail=f"Value must be in the range {_INT_MIN} to {_INT_MAX}.",
            )
        return value, self._at - start

    def _set(self, field: str, value: int, item: TemplateItem) -> None:
        """Keep a field's value; 22007 if it had another."""
        if getattr(self.fields, field) not in (0, value):
            raise InvalidDatetimeFormat(
                f'conflicting values for "{item.keyword}" field in formatting string',
                detail="This value contradicts a previous setting for the same field type.",
            )
        setattr(self.fields, field, value)

    def _choice(self, words: list[str], item: TemplateItem) -> int:
        """Read one of some words and return its place; 22007 if none is there."""
        rest = self._text[self._at :]
        for number, word in enumerate(words):
            if rest[: len(word)].upper() == word.upper():
                self._at += len(word)
                return number
        shown = re.split(r"[ \t\n\r\f]", rest, maxsplit=1)[0]
        raise InvalidDatetimeFormat(
            f'invalid value "{shown}" for "{item.keyword}"',
            detail="The given value did not match any of the allowed values for this field.",
        )


def _starts_with_digit(item: TemplateItem | None) -> bool:
    if item is None:
        return False
    if item.keyword:
        keyword = item.keyword.upper()
        return keyword == "Y,YYY" or (keyword in _WIDTHS and keyword != "TZH")
    return "0" <= item.text <= "9"


def _full_year(value: int) -> int:
    """Complete a short year: the one nearest to 2020."""
    if value < 70:
        return value + 2000
    if value < 100:
        return value + 1900
    if value < 520:
        return value + 2000
    return value + 1000 if value < 1000 else value


def combine_fields(fields: Fields, text: str) -> tuple[int, int, int | None, int]:
    """Return (date, time of day, offset east or None, digits of the seconds' fraction).

    Raises 22007, 22008 and 22009 with ``text``; the date may still be out of range.
    """
    error = DatetimeFieldOverflow(f'date/time field value out of range: "{text}"')
    time = _read_time(fields, error)
    date = _read_date(fields, error)
    offset = (
        None if fields.zone is None else fields.zone.offset_at_local(date * USECS_PER_DAY + time)
    )
    if fields.zone_sign:
        hours, minutes = fields.zone_hours, fields.zone_minutes
        if not (0 <= hours <= OFFSET_HOURS_MAX and 0 <= minutes < 60):
            raise InvalidTimeZoneDisplacement(f'time zone displacement out of range: "{text}"')
        offset = fields.zone_sign * (hours * 3600 + minutes * 60)
    return date, time, offset, fields.precision or 6


def _read_time(fields: Fields, error: DatetimeFieldOverflow) -> int:
    minutes, second = divmod(fields.day_second, 60)
    hour, minute = divmod(minutes, 60)
    hour, minute = fields.hour or hour, fields.minute or minute
    second = fields.second or second
    if fields.has_twelve_hours:
        if not 1 <= hour <= 12:
            raise InvalidDatetimeFormat(
                f'hour "{hour}" is invalid for the 12-hour clock',
                hint="Use the 24-hour clock, or give an hour between 1 and 12.",
            )
        hour = hour % 12 + (12 if fields.is_pm else 0)
    fraction = fields.millis * 1000 + fields.micros
    if not (0 <= hour < 24 and 0 <= minute < 60 and 0 <= second < 60):
        raise error
    if not 0 <= fraction < USECS_PER_SECOND:
        raise error
    return ((hour * 60 + minute) * 60 + second) * USECS_PER_SECOND + fraction


def _read_year(fields: Fields) -> int:
    """Return the astronomical year; a short one counts within its century if that is given."""
    year, century = fields.year, -fields.century if fields.is_bc else fields.century
    if not century or (year and fields.year_digits > 2):
        year = -year if fields.is_bc else year
        return year + 1 if year < 0 else year
    if not year:
        return century * 100 - 99 if century > 0 else century * 100 + 1
    low = abs(year) % 100
    if not low:
        return century * 100 + (century < 0)
    return (century - 1) * 100 + low if century > 0 else (century + 1) * 100 - low + 1


def _read_date(fields: Fields, error: DatetimeFieldOverflow) -> int:
    """Return the days since 2000-01-01; ``error`` if the fields that were given are no date."""
    year, month, day = _read_year(fields), 1, 1
    has_year, has_month, has_day = bool(fields.year or fields.century), False, False
    year_day = fields.year_day
    if fields.julian:
        year, month, day = date_to_ymd(fields.julian - POSTGRES_EPOCH_JULIAN_DAY)
        has_year = has_month = has_day = True
    if fields.year_week and fields.is_iso_week:
        weekday = (fields.weekday + 5) % 7 if fields.weekday else 0
        year, month, day = date_to_ymd(iso_week_to_date(year, fields.year_week) + weekday)
        has_year = has_month = has_day = True
    elif fields.year_week:
        year_day = (fields.year_week - 1) * 7 + 1
    month_day = (fields.month_week - 1) * 7 + 1 if fields.month_week else fields.day
    if month_day:
        day, has_day = month_day, True
    if fields.month:
        month, has_month = fields.month, True
    if year_day and (month <= 1 or day <= 1):
        if not year and not fields.is_bc:
            raise InvalidDatetimeFormat("cannot calculate day of year without year information")
        if fields.is_iso_week:
            year, month, day = date_to_ymd(iso_week_to_date(year, 1) + year_day - 1)
            has_year = True
        else:
            if not 1 <= year_day <= 365 + is_leap_year(year):
                raise error
            _, found_month, found_day = date_to_ymd(ymd_to_date(year, 1, 1) + year_day - 1)
            month = found_month if month <= 1 else month
            day = found_day if day <= 1 else day
        has_month = has_day = True
    if (has_month and not 1 <= month <= 12) or (has_day and not 1 <= day <= 31):
        raise error
    if has_year and has_month and has_day and day > days_in_month(year, month):
        raise error
    return ymd_to_date(year, month, day)


@implements("to_date(text,text)")
def _to_date(text: str, template: str) -> int:
    date = combine_fields(TemplateReader(text, template).read(), text)[0]
    if not is_valid_date(date):
        raise DatetimeFieldOverflow(f'date out of range: "{text}"')
    return date


@implements("to_timestamp(text,text)", context=True)
def _to_timestamp(context: ExecutionContext, text: str, template: str) -> int:
    settings = date_settings(context.format)
    fields = TemplateReader(text, template, settings).read()
    date, time, offset, precision = combine_fields(fields, text)
    local = date * USECS_PER_DAY + time
    if offset is None:
        offset = settings.zone.offset_at_local(local)
    instant = in_range(local - offset * USECS_PER_SECOND)
    return round_half_away(instant, 10 ** (6 - precision))
