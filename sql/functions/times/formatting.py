"""``to_char`` for timestamps and intervals.

An interval has no calendar: where a pattern needs one, PostgreSQL counts its years, months and days
from the year 0, or refuses (names of months and days, eras, zones).

Source: PostgreSQL docs, "Data Type Formatting Functions", "Template Patterns for Date/Time
Formatting".
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from sql.errors import InvalidDatetimeFormat
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.numbers.number_format import ordinal_suffix, roman
from sql.functions.times.date_template import TemplateItem, parse_template
from sql.functions.times.intervals import Interval
from sql.functions.times.zones import INFINITIES, session_zone, to_local
from sql.types.times.calendar import (
    POSTGRES_EPOCH_JULIAN_DAY,
    USECS_PER_DAY,
    USECS_PER_SECOND,
    date_to_ymd,
    day_of_week,
    iso_week_to_date,
    ymd_to_date,
)
from sql.types.times.interval import INFINITE_INTERVALS, toward_zero

MONTHS: Final = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
]
DAYS: Final = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"]


@dataclass(slots=True)
class _Moment:
    """What to_char shows: a timestamp's fields, or an interval's, all of which may be negative."""

    year: int
    month: int
    day: int
    time: int
    is_interval: bool = False
    offset: int = 0
    zone: str = ""

    @property
    def seconds(self) -> int:
        return toward_zero(self.time, USECS_PER_SECOND)

    @property
    def hour(self) -> int:
        return toward_zero(self.time, 3600 * USECS_PER_SECOND)

    @property
    def date(self) -> int:
        """The days since 2000-01-01."""
        return ymd_to_date(self.year, self.month, self.day)

    @property
    def day_of_year(self) -> int:
        if self.is_interval:
            return _wrapped((self.year * 12 + self.month) * 30 + self.day)
        return self.date - ymd_to_date(self.year, 1, 1) + 1


def _wrapped(value: int) -> int:
    """Keep 32 bits, as PostgreSQL counts the days of intervals, however long."""
    return (value + 2**31) % 2**32 - 2**31


def _rest(value: int, unit: int) -> int:
    """Return what ``toward_zero`` leaves; it has the value's sign."""
    return value % unit if value >= 0 else -(-value % unit)


def _shown_year(year: int, moment: _Moment) -> int:
    return year if moment.is_interval or year > 0 else 1 - year


def _iso_year_and_week(moment: _Moment) -> tuple[int, int]:
    """Return the ISO year and week; an interval's days may lie far outside of its year."""
    date, year = moment.date, moment.year
    if date < iso_week_to_date(year, 1):
        year -= 1
    week = toward_zero(date - iso_week_to_date(year, 1), 7) + 1
    if week >= 52 and date >= iso_week_to_date(year + 1, 1):
        year += 1
        week = toward_zero(date - iso_week_to_date(year, 1), 7) + 1
    return year, week


def _century(moment: _Moment) -> int:
    if moment.is_interval:
        return toward_zero(moment.year, 100)
    if moment.year > 0:
        return (moment.year - 1) // 100 + 1
    return toward_zero(moment.year, 100) - 1


def _signed(value: int, width: int) -> tuple[int, int]:
    """Leave room for a sign."""
    return value, width + (value < 0)


def _twelve_hours(moment: _Moment) -> tuple[int, int]:
    return _rest(moment.hour, 12) or 12, 2 + (moment.hour < 0)


def _year_part(digits: int, *, iso: bool) -> Callable[[_Moment], tuple[int, int]]:
    def part(moment: _Moment) -> tuple[int, int]:
        year = _iso_year_and_week(moment)[0] if iso else moment.year
        width = digits + (digits > 1 and _shown_year(moment.year, moment) < 0)
        shown = _shown_year(year, moment)
        return shown if digits == 4 else _rest(shown, 10**digits), width

    return part


_NUMBERS: Final[dict[str, Callable[[_Moment], tuple[int, int]]]] = {
    "HH": _twelve_hours,
    "HH12": _twelve_hours,
    "HH24": lambda moment: _signed(moment.hour, 2),
    "MI": lambda moment: _signed(_rest(toward_zero(moment.seconds, 60), 60), 2),
    "SS": lambda moment: _signed(_rest(moment.seconds, 60), 2),
    "SSSS": lambda moment: (moment.seconds, 0),
    "SSSSS": lambda moment: (moment.seconds, 0),
    "MM": lambda moment: _signed(moment.month, 2),
    "DD": lambda moment: (moment.day, 2),
    "DDD": lambda moment: (moment.day_of_year, 3),
    "IDDD": lambda moment: (
        moment.date - iso_week_to_date(_iso_year_and_week(moment)[0], 1) + 1,
        3,
    ),
    "D": lambda moment: (day_of_week(moment.date) + 1, 0),
    "ID": lambda moment: (day_of_week(moment.date) or 7, 0),
    "WW": lambda moment: (toward_zero(_wrapped(moment.day_of_year - 1), 7) + 1, 2),
    "IW": lambda moment: (_iso_year_and_week(moment)[1], 2),
    "W": lambda moment: (toward_zero(_wrapped(moment.day - 1), 7) + 1, 0),
    "Q": lambda moment: (toward_zero(moment.month - 1, 3) + 1, 0),
    "J": lambda moment: (_wrapped(moment.date + POSTGRES_EPOCH_JULIAN_DAY), 0),
    "CC": lambda moment: _signed(_century(moment), 2),
    **{"Y" * digits: _year_part(digits, iso=False) for digits in range(1, 5)},
    **{"I" + "Y" * (digits - 1): _year_part(digits, iso=True) for digits in range(1, 5)},
}
"""The patterns that are a number, and how wide it is at least."""
_FRACTIONS: Final = {"MS": 3, "US": 6, **{f"FF{digits}": digits for digits in range(1, 7)}}
_NEEDS_A_CALENDAR: Final = frozenset(
    (
        *("TZ", "TZH", "TZM", "OF", "A.D.", "B.C.", "AD", "BC", "MONTH", "MON", "DAY", "DY"),
        *("D", "ID"),
    )
)


def _show(item: TemplateItem, moment: _Moment) -> str:
    keyword = item.keyword.upper()
    if moment.is_interval and keyword in _NEEDS_A_CALENDAR:
        raise InvalidDatetimeFormat(
            "invalid format specification for an interval value",
            hint="Intervals are not tied to specific calendar dates.",
        )
    number = _NUMBERS.get(keyword)
    if number is not None:
        if keyword == "Q" and not moment.month:
            return ""
        value, width = number(moment)
        text = str(value) if item.fill else f"{value:0{width}d}"
    elif keyword in _FRACTIONS:
        digits = _FRACTIONS[keyword]
        micros = _rest(moment.time, USECS_PER_SECOND)
        text = f"{toward_zero(micros, 10 ** (6 - digits)):0{digits}d}"
    elif keyword == "Y,YYY":
        year = _shown_year(moment.year, moment)
        text = f"{toward_zero(year, 1000)},{_rest(year, 1000):03d}"
    else:
        return _word(keyword, item, moment)
    if item.ordinal:
        suffix = ordinal_suffix(text)
        text += suffix if item.ordinal == "TH" else suffix.lower()
    return text


def _word(keyword: str, item: TemplateItem, moment: _Moment) -> str:
    """Show what is no number: names, halves of the day, eras, zones."""
    match keyword:
        case "MONTH" | "MON":
            return _name(MONTHS[moment.month - 1], keyword, item)
        case "DAY" | "DY":
            return _name(DAYS[day_of_week(moment.date)], keyword, item)
        case "AM" | "PM" | "A.M." | "P.M.":
            return _half("PM" if _rest(moment.hour, 24) >= 12 else "AM", item)
        case "AD" | "BC" | "A.D." | "B.C.":
            return _half("BC" if moment.year <= 0 else "AD", item)
        case "RM":
            return _roman_month(item, moment)
        case "TZ":
            return moment.zone if item.keyword == "TZ" else moment.zone.lower()
        case "TZH" | "TZM" | "OF":
            return _offset(keyword, item, moment.offset)
        case _:
            # FX matters only for parsing.
            return ""


def _name(name: str, keyword: str, item: TemplateItem) -> str:
    is_long = keyword in ("MONTH", "DAY")
    name = name if is_long else name[:3]
    if item.keyword.isupper():
        name = name.upper()
    elif item.keyword.islower():
        name = name.lower()
    return name.ljust(9) if is_long and not item.fill and not item.localized else name


def _half(letters: str, item: TemplateItem) -> str:
    text = f"{letters[0]}.{letters[1]}." if "." in item.keyword else letters
    return text if item.keyword.isupper() else text.lower()


def _offset(keyword: str, item: TemplateItem, offset: int) -> str:
    hours, minutes = divmod(abs(offset) // 60, 60)
    sign = "-" if offset < 0 else "+"
    if keyword == "TZM":
        return f"{minutes:02d}"
    if keyword == "TZH":
        return f"{sign}{hours:02d}"
    text = f"{sign}{hours}" if item.fill else f"{sign}{hours:02d}"
    return f"{text}:{minutes:02d}" if abs(offset) % 3600 else text


def _roman_month(item: TemplateItem, moment: _Moment) -> str:
    """Show the month in Roman digits; those of an interval that are negative count backwards."""
    month = moment.month
    if not month:
        if not moment.year:
            return ""
        month = 12 if moment.year > 0 else 1
    numeral = roman(month if month > 0 else month + 13)
    numeral = numeral if item.keyword == "RM" else numeral.lower()
    return numeral if item.fill else numeral.ljust(4)


def _render(template: str, moment: _Moment) -> str:
    return "".join(
        [_show(item, moment) if item.keyword else item.text for item in parse_template(template)]
    )


def _moment(local: int) -> _Moment:
    date, time = divmod(local, USECS_PER_DAY)
    return _Moment(*date_to_ymd(date), time)


@implements("to_char(timestamp,text)")
def _timestamp_to_char(timestamp: int, template: str) -> str | None:
    if timestamp in INFINITIES or not template:
        return None
    return _render(template, _moment(timestamp))


@implements("to_char(timestamptz,text)", context=True)
def _timestamptz_to_char(context: ExecutionContext, instant: int, template: str) -> str | None:
    if instant in INFINITIES or not template:
        return None
    zone = session_zone(context)
    moment = _moment(to_local(instant, zone))
    moment.offset = zone.offset_at_utc(instant)
    moment.zone = zone.abbreviation_at_utc(instant)
    return _render(template, moment)


@implements("to_char(interval,text)")
def _interval_to_char(value: Interval, template: str) -> str | None:
    if not template or value in INFINITE_INTERVALS:
        return None
    months, days, time = value
    return _render(
        template, _Moment(toward_zero(months, 12), _rest(months, 12), days, time, is_interval=True)
    )
