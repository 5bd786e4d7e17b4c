"""Time zones: names of the IANA data base, abbreviations, numeric offsets and POSIX forms.

A ``Zone`` turns UTC into local time and back. Zone data comes from the installed ``tzdata``
package only, never from the machine, and indexes record its ``rules_version``. Years outside of
1 to 9999 use the rules of the equal year of another 400-year cycle (later) or the zone's first
known offset (earlier), which is what PostgreSQL's own tables amount to.

Offsets here are seconds *east* of Greenwich; ``timetz`` datums count west.

Source: PostgreSQL docs, "Time Zones", "Date/Time Configuration Files", "POSIX Time Zone
Specifications".
"""

import datetime as _datetime
import re
import struct
from functools import cache, lru_cache
from hashlib import blake2b
from importlib import resources
from io import BytesIO
from typing import Final
from zoneinfo import ZoneInfo

from sql.errors import InvalidParameterValue
from sql.types.times.calendar import USECS_PER_DAY, USECS_PER_SECOND

# Seconds east of Greenwich -> abbreviations that PostgreSQL's default set gives this offset.
_ABBREVIATIONS_BY_OFFSET: Final = {
    -39600: "nut",
    -36000: "ckt hst taht",
    -34200: "mart",
    -32400: "akst gamt",
    -28800: "akdt pst",
    -25200: "mst pdt",
    -21600: "cst galt mdt",
    -18000: "act cdt cot easst east est pet",
    -14400: "amt ast bot edt gyt vet",
    -12600: "nft nst",
    -10800: "adt arst art bra brt clst clt fkst fkt gft pmst pyst pyt uyt wgt",
    -9000: "ndt",
    -7200: "brst fnt pmdt uyst wgst",
    -3600: "azot egt fnst",
    0: "azost egst gmt uct ut utc wet z zulu",
    3600: "bst cet met mez wat wetdst",
    7200: "bdst cest cetdst eet ist mest mesz metdst sast",
    10800: "eat eest eetdst fet idt msk volt",
    12600: "irt",
    14400: "amst azst azt gest get msd mut ret sct",
    16200: "aft",
    18000: "mawt must mvt pkt tft tjt tmt uzt yekt",
    19800: "lkt",
    20700: "npt",
    21600: "almt bdt btt iot kgst kgt omsst omst pkst uzst xjt yekst",
    23400: "mmt",
    25200: "almst cxt davt ict krast krat novst novt wast",
    28800: "awst bnt bort cct hkt irkst irkt myt pht sgt ulat wadt",
    31500: "acwst",
    32400: "awsst jayt jst kst pwt ulast wdt yakst yakt",
    34200: "acst cast",
    36000: "aest chut ddut kdt ligt mpt pgt trut vlast vlat yapt",
    37800: "acdt acsst cadt lhst sadt",
    39600: "aedt aesst kost lhdt magst magt pont vut",
    43200: "anast anat fjt gilt mht nzst nzt petst pett tvt wakt wft",
    45900: "chast",
    46800: "fjst nzdt tkt tot",
    49500: "chadt",
    50400: "lint",
}
# Abbreviations whose offset has changed: what they mean follows from the zone's history.
_ZONES_BY_ABBREVIATION: Final = """\
America/Argentina/Buenos_Aires art arst
America/Asuncion pyt
America/Caracas vet
America/Guyana gyt
America/Santiago clt
Antarctica/Davis davt
Antarctica/Mawson mawt
Asia/Anadyr anat anast
Asia/Ashgabat tmt
Asia/Baku azt azst
Asia/Bishkek kgt
Asia/Colombo lkt
Asia/Irkutsk irkt irkst
Asia/Kamchatka pett petst
Asia/Krasnoyarsk krat krast
Asia/Magadan magt magst
Asia/Novosibirsk novt novst
Asia/Omsk omst omsst
Asia/Singapore sgt
Asia/Tbilisi get gest
Asia/Ulaanbaatar ulat
Asia/Vladivostok vlat vlast
Asia/Yakutsk yakt yakst
Asia/Yekaterinburg yekt
Asia/Yerevan amst
Atlantic/Stanley fkt fkst
Australia/Lord_Howe lhdt
Europe/Moscow msk
Europe/Volgograd volt
Indian/Chagos iot
Pacific/Easter east easst
Pacific/Fakaofo tkt
Pacific/Kiritimati lint
Pacific/Kosrae kost
Pacific/Niue nut
Pacific/Rarotonga ckt
"""
_HISTORICAL: Final = {
    abbreviation: zone
    for zone, *abbreviations in map(str.split, _ZONES_BY_ABBREVIATION.splitlines())
    for abbreviation in abbreviations
}
ABBREVIATIONS: Final = {
    abbreviation: offset
    for offset, names in _ABBREVIATIONS_BY_OFFSET.items()
    for abbreviation in names.split()
}

ABBREVIATION_SETS: Final[dict[str, dict[str, int]]] = {
    "Default": {},
    "Australia": {
        "cst": 34200,
        "east": 36000,
        "est": 36000,
        "sast": 34200,
        "sat": 34200,
        "wst": 28800,
    },
    "India": {"ist": 19800},
}
"""The values of ``timezone_abbreviations``, and what they change in the default set."""

OFFSET_HOURS_MAX: Final = 15
_SET_OFFSET_SECONDS_MAX: Final = 168 * 3600
_CYCLE_USECS: Final = 146_097 * USECS_PER_DAY
# First and one past last microsecond (since 2000-01-01) that ``datetime`` can show, less two days
# so that no offset leads out of it.
_DATETIME_FIRST: Final = -730_117 * USECS_PER_DAY
_DATETIME_END: Final = 2_921_938 * USECS_PER_DAY
_EPOCH: Final = _datetime.datetime(2000, 1, 1, tzinfo=_datetime.UTC)
_POSIX_NAME: Final = r"<[^<>]*>|[^\d<>,+-]*"
_POSIX: Final = re.compile(
    rf"(?P<name>{_POSIX_NAME})"
    r"(?P<sign>[+-]?)(?P<hours>\d{1,3})(?::(?P<minutes>\d{1,2})(?::(?P<seconds>\d{1,2}))?)?"
    rf"(?:(?P<summer>{_POSIX_NAME})(?P<summer_offset>[+-]?[\d:]*)(?P<rule>,.+)?)?"
)
_DEFAULT_RULE: Final = ",M3.2.0,M11.1.0"
"""When summer time is where a POSIX specification names it but does not say when."""


class Zone:
    """One time zone. ``name`` is canonical; ``fixed`` is its only offset, or None if it varies."""

    __slots__ = ("_abbreviation", "_info", "fixed", "name")

    def __init__(
        self,
        name: str,
        *,
        fixed: int | None = None,
        abbreviation: str = "",
        info: ZoneInfo | None = None,
    ) -> None:
        assert (fixed is None) != (info is None)
        self.name = name
        self.fixed = fixed
        self._abbreviation = abbreviation
        self._info = info

    def offset_at_utc(self, us: int) -> int:
        """Return seconds east of Greenwich at an instant (microseconds UTC since 2000)."""
        if self.fixed is not None:
            return self.fixed
        return _seconds(self._moment(us).utcoffset())

    def offset_at_local(self, us: int) -> int:
        """Return the offset for a wall-clock reading.

        A reading that a clock change skipped or repeated is taken as standard time, which in
        either case is the smaller of the two offsets.
        """
        if self.fixed is not None:
            return self.fixed
        wall = _to_datetime(us).replace(tzinfo=self._info)
        return min(_seconds(wall.utcoffset()), _seconds(wall.replace(fold=1).utcoffset()))

    def abbreviation_at_utc(self, us: int) -> str:
        """Return the zone's abbreviation at an instant, as ``EST`` or ``-03``."""
        if self.fixed is not None:
            return self._abbreviation
        return self._moment(us).tzname() or ""

    def is_daylight_saving_at_utc(self, us: int) -> bool:
        """Tell whether daylight-saving time is in force at an instant."""
        return self.fixed is None and bool(self._moment(us).dst())

    def _moment(self, us: int) -> _datetime.datetime:
        return _to_datetime(us).astimezone(self._info)


class AbbreviatedZone(Zone):
    """What an abbreviation such as MSK means: the offset that it had last in its zone.

    Where the zone does not use the abbreviation at all, the zone's own time counts.
    """

    __slots__ = ("_zone",)

    def __init__(self, abbreviation: str, zone: Zone) -> None:
        super().__init__(abbreviation, info=zone._info)  # noqa: SLF001
        self._zone = zone

    def offset_at_utc(self, us: int) -> int:
        """Return the abbreviation's offset at an instant."""
        for months_back in range(_ABBREVIATION_MONTHS_MAX):
            earlier = us - months_back * 30 * USECS_PER_DAY
            shown = self._zone.abbreviation_at_utc(earlier)
            if shown == self.name:
                return self._zone.offset_at_utc(earlier)
            if not shown.isalpha():
                break
        return self._zone.offset_at_utc(us)

    def offset_at_local(self, us: int) -> int:
        """Return the abbreviation's offset when clocks in its zone show this."""
        return self.offset_at_utc(us - self._zone.offset_at_local(us) * USECS_PER_SECOND)


_ABBREVIATION_MONTHS_MAX: Final = 12
_DAYS_OF_HISTORY: Final = range(-170 * 365, 40 * 365, 30)


def _seconds(offset: _datetime.timedelta | None) -> int:
    assert offset is not None
    return offset.days * 86_400 + offset.seconds


def _to_datetime(us: int) -> _datetime.datetime:
    if us >= _DATETIME_END:
        us = (us - _DATETIME_END) % _CYCLE_USECS + _DATETIME_END - _CYCLE_USECS
    elif us < _DATETIME_FIRST:
        us = _DATETIME_FIRST
    return _EPOCH + _datetime.timedelta(seconds=us // USECS_PER_SECOND)


UTC: Final = Zone("UTC", fixed=0, abbreviation="UTC")
_UTC_NAMES: Final = frozenset(("utc", "etc/utc", "uct", "etc/uct", "zulu", "etc/zulu"))
_POSIX_FOLDER: Final = "posix/"
_LINKS: Final = {"posixrules": "America/New_York", "localtime": "UTC"}
"""``localtime`` is not the host's zone, because all nodes must agree."""


@lru_cache(maxsize=1)
def _names() -> dict[str, str]:
    """Return the zones by their names in lower case, with the aliases of a Debian server."""
    names = (resources.files("tzdata") / "zones").read_text(encoding="ascii").split()
    names += [_POSIX_FOLDER + name for name in names]
    return {name.lower(): name for name in (*names, *_LINKS)}


def zone_names() -> tuple[str, ...]:
    """Return every IANA name and alias known, sorted."""
    return tuple(sorted(_names().values()))


@lru_cache(maxsize=2048)
def find_zone(name: str) -> Zone | None:
    """Return the zone of an IANA name (any case) or POSIX specification, or None."""
    lower = name.lower()
    canonical = _names().get(lower)
    if canonical is not None:
        file_name = _file_name(canonical)
        if file_name.lower() in _UTC_NAMES:
            return Zone(canonical, fixed=0, abbreviation="UTC")
        return Zone(canonical, info=ZoneInfo.from_file(BytesIO(_rules(file_name)), key=canonical))
    return _posix_zone(name)


def _file_name(canonical: str) -> str:
    return _LINKS.get(canonical) or canonical.removeprefix(_POSIX_FOLDER)


@cache
def _rules(file_name: str) -> bytes:
    """Read a zone's file once, so that a reinstall cannot part a zone from its version."""
    return (resources.files("tzdata") / f"zoneinfo/{file_name}").read_bytes()


def files_behind(name: str) -> set[str]:
    """Return the files of ``tzdata`` from which a name or an abbreviation may take its rules."""
    found = filter(None, (_HISTORICAL.get(name.lower()), _names().get(name.lower())))
    return {each for each in map(_file_name, found) if each.lower() not in _UTC_NAMES}


@cache
def rules_version(file_name: str) -> str:
    """Return a digest of one zone's rules, or for "" of all; "" if there is no such zone."""
    if file_name and file_name.lower() not in _names():
        return ""
    files = [file_name] if file_name else sorted(set(map(_file_name, _names().values())))
    return blake2b(b"".join(map(_rules, files)), digest_size=8).hexdigest()


def _posix_zone(name: str) -> Zone | None:
    match = _POSIX.fullmatch(name.upper())
    if match is None or int(match["hours"]) > 167:
        return None
    if match["summer"]:
        return _zone_with_summer_time(match)
    minutes, seconds = int(match["minutes"] or 0), int(match["seconds"] or 0)
    if minutes > 59 or seconds > 59 or match["summer_offset"] or match["rule"]:
        return None
    west = int(match["hours"]) * 3600 + minutes * 60 + seconds
    return Zone(
        match[0],
        fixed=west if match["sign"] == "-" else -west,
        abbreviation=match["name"].strip("<>"),
    )


_EMPTY_ZONE_FILE: Final = (
    b"TZif2" + bytes(15) + struct.pack(">6l", 0, 0, 0, 0, 1, 1) + bytes(6) + b"\0"
)
"""A zone file's part without a single change of the clocks (RFC 8536, section 3)."""


def _zone_with_summer_time(match: re.Match[str]) -> Zone | None:
    """Have ``zoneinfo`` read a specification: it stands at the end of every zone's file."""
    names = [f"<{match[group].strip('<>')}>" for group in ("name", "summer")]
    standard = match[0][match.end("name") : match.start("summer")]
    rule = match["rule"] or _DEFAULT_RULE
    text = f"{names[0]}{standard}{names[1]}{match['summer_offset']}{rule}"
    file = BytesIO(_EMPTY_ZONE_FILE * 2 + b"\n" + text.encode() + b"\n")
    try:
        return Zone(match[0], info=ZoneInfo.from_file(file, key=match[0]))
    except ValueError:
        return None


def fixed_zone(seconds_east: int) -> Zone:
    """Return the zone that ``SET TIME ZONE <hours>`` makes, named as ``<+05:30>-05:30``."""
    sign = "-" if seconds_east < 0 else "+"
    west = "+" if seconds_east < 0 else "-"
    minutes, second = divmod(abs(seconds_east), 60)
    hour, minute = divmod(minutes, 60)
    text = f"{hour:02d}"
    if minute or second:
        text += f":{minute:02d}"
    if second:
        text += f":{second:02d}"
    return Zone(f"<{sign}{text}>{west}{text}", fixed=seconds_east, abbreviation=sign + text)


@lru_cache(maxsize=1024)
def session_zone(name: str) -> Zone:
    """Return the zone of a ``TimeZone`` setting. Raises 22023 for one that does not exist."""
    zone = _hours_zone(name) or find_zone(name)
    if zone is None:
        raise InvalidParameterValue(f'invalid value for parameter "TimeZone": "{name}"')
    return zone


def _hours_zone(text: str) -> Zone | None:
    try:
        seconds = round(float(text) * 3600)
    except (ValueError, OverflowError):
        return None
    return fixed_zone(seconds) if abs(seconds) <= _SET_OFFSET_SECONDS_MAX else None


def validate_time_zone(name: str) -> str:
    """Return the canonical name of a ``TimeZone`` setting. Raises 22023."""
    return session_zone(name).name


def abbreviated_zone(name: str) -> Zone | None:
    """Return what an abbreviation of a zone stands for."""
    lower = name.lower()
    historical = find_zone(_HISTORICAL[lower]) if lower in _HISTORICAL else None
    if historical is not None:
        return AbbreviatedZone(name.upper(), historical)
    offset = ABBREVIATIONS.get(lower)
    return None if offset is None else Zone(name.upper(), fixed=offset, abbreviation=name.upper())


def zone_of_set(name: str, abbreviations: str) -> str:
    """Return a zone's name that means in any set what ``name`` does in this one."""
    offset = ABBREVIATION_SETS[abbreviations].get(name.lower())
    return name if offset is None else fixed_zone(offset).name


@lru_cache(maxsize=1024)
def named_zone(name: str) -> Zone:
    """Return the zone of ``AT TIME ZONE``: an abbreviation first, else a name. Raises 22023."""
    zone = abbreviated_zone(name) or find_zone(name)
    if zone is None:
        raise InvalidParameterValue(f'time zone "{name}" not recognized')
    return zone


@lru_cache(maxsize=64)
def own_abbreviations(zone: Zone) -> dict[str, Zone]:
    """Return what the abbreviations mean that a zone has had for a month or more, in lower case."""
    offsets: dict[str, set[int]] = {}
    for day in _DAYS_OF_HISTORY:
        name = zone.abbreviation_at_utc(day * USECS_PER_DAY)
        offsets.setdefault(name, set()).add(zone.offset_at_utc(day * USECS_PER_DAY))
    return {
        name.lower(): fixed_zone(*found) if len(found) == 1 else AbbreviatedZone(name, zone)
        for name, found in offsets.items()
        if name.isalpha()
    }


@lru_cache(maxsize=64)
def last_uses(zone: Zone) -> dict[str, int]:
    """Return those abbreviations, each with an instant at which it has its latest meaning."""
    instants = (day * USECS_PER_DAY for day in _DAYS_OF_HISTORY)
    return {name: us for us in instants if (name := zone.abbreviation_at_utc(us)).isalpha()}
