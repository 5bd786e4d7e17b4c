"""Values of variables: checked, in the form that is stored, and as SHOW prints them.

Source: PostgreSQL docs, "Setting Parameters" (names and values).
"""

from __future__ import annotations

import re
from decimal import Decimal, InvalidOperation
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.variables.encoding import client_encoding
from nodedb.session.variables.since_16 import ADDED_VARIABLES
from nodedb.session.variables.written_times import checked_level, checked_time
from sql.ast.deparse_names import quoted_name, split_identifiers
from sql.catalog.descriptors.text_search import LANGUAGES
from sql.errors import FeatureNotSupported, InvalidParameterValue, UndefinedObject
from sql.plpgsql.checks import EXTRA_CHECKS
from sql.types.times.timezone import ABBREVIATION_SETS
from sql.types.times.zone_setting import time_zone_setting

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


class Variable(NamedTuple):
    """One known variable; see ``variable_table`` for the fields."""

    name: str
    kind: str
    default: str
    unit: str
    minimum: str
    maximum: str
    values: str
    context: str
    category: str
    description: str


_TRUE: Final = ("on", "true", "yes", "1", "t", "tr", "tru", "y", "ye")
_FALSE: Final = ("off", "false", "no", "0", "f", "fa", "fal", "fals", "n", "of")
_MEMORY_UNITS: Final = {
    "B": Decimal(1) / 1024,
    "kB": Decimal(1),
    "MB": Decimal(1024),
    "GB": Decimal(1024**2),
    "TB": Decimal(1024**3),
}
_TIME_UNITS: Final = {
    "us": Decimal("0.001"),
    "ms": Decimal(1),
    "s": Decimal(1000),
    "min": Decimal(60_000),
    "h": Decimal(3_600_000),
    "d": Decimal(86_400_000),
}
_NUMBER_WITH_UNIT: Final = re.compile(
    r"\s*([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)\s*([A-Za-z]*)\s*\Z"
)
_HEX_OR_OCTAL: Final = re.compile(r"\s*([+-]?)(0[xX][0-9a-fA-F]+|0[0-7]+)(?![0-9.eE])")
_INTEGER_MAX: Final = 2**31 - 1
_NEEDS_QUOTES: Final = re.compile(r"[a-z_][a-z0-9_$]*\Z")
_NAMES: Final = re.compile(r'(?:\s*(?:"(?:[^"]|"")*"|[^\s",]+)\s*(?:,(?!\s*\Z)|\Z))+')
_LISTS_OF_NAMES: Final = (
    "search_path",
    "temp_tablespaces",
    "local_preload_libraries",
    "session_preload_libraries",
)
_LISTS_OF_WORDS: Final = (
    "createrole_self_grant",
    "datestyle",
    "log_connections",
    "plpgsql.extra_errors",
    "plpgsql.extra_warnings",
    "restrict_nonsystem_relation_kind",
)
_ADDED: Final = frozenset(row[0] for row in ADDED_VARIABLES)
_BUFFER_LIMITS_KB: Final = range(128, 16_777_216 + 1)
"""The sizes that VACUUM's ring of buffers may have, besides 0."""
_ENUM_ALIASES: Final = {"client_min_messages": {"debug": "debug2", "info": "info"}}


def quote_identifier(name: str) -> str:
    """Quote where SQL needs it in a list of names."""
    return name if _NEEDS_QUOTES.match(name) else quoted_name(name)


def canonical(variable: Variable, value: str, name: str) -> str:
    """Check a value and return it in the form that is stored.

    Messages about its form have the variable's name as it was written.
    """
    if variable.context == "internal":
        return value  # Nobody sets it but the node.
    special = _SPECIAL.get(variable.name.lower())
    if special is not None:
        return special(variable, value)
    if variable.kind == "bool":
        return _canonical_bool(value, name)
    if variable.kind in ("integer", "real"):
        return _canonical_number(variable, value, name)
    if variable.kind == "enum":
        allowed = variable.values.split("/")
        lowered = value.lower()
        for each in allowed:
            if lowered == each.lower():
                return each
        alias = _ENUM_ALIASES.get(variable.name, {}).get(lowered)
        if alias is not None:
            return alias
        if lowered in _TRUE and "on" in allowed:
            return "on"
        if lowered in _FALSE and "off" in allowed:
            return "off"
        raise InvalidParameterValue(
            f'invalid value for parameter "{name}": "{value}"',
            hint=f"Available values: {', '.join(allowed)}.",
        )
    return value


def _canonical_bool(value: str, name: str) -> str:
    lowered = value.strip().lower()
    if lowered in _TRUE:
        return "on"
    if lowered in _FALSE:
        return "off"
    raise InvalidParameterValue(f'parameter "{name}" requires a Boolean value')


def _canonical_number(variable: Variable, value: str, name: str) -> str:
    text = value
    literal = _HEX_OR_OCTAL.match(value) if variable.kind == "integer" else None
    if literal is not None:
        base = 16 if literal[2][1] in "xX" else 8
        text = f"{literal[1]}{int(literal[2], base)}{value[literal.end() :]}"
    match = _NUMBER_WITH_UNIT.match(text)
    if match is None:
        raise InvalidParameterValue(f'invalid value for parameter "{name}": "{value}"')
    number, unit = Decimal(match[1]), match[2]
    if unit:
        number = number * _unit_scale(variable, unit, value, name)
    if variable.kind == "integer":
        number = number.to_integral_value("ROUND_HALF_EVEN")
        if not -_INTEGER_MAX - 1 <= number <= _INTEGER_MAX:
            raise InvalidParameterValue(
                f'invalid value for parameter "{name}": "{value}"',
                hint="Value exceeds integer range.",
            )
    low, high = Decimal(variable.minimum or "-1e400"), Decimal(variable.maximum or "1e400")
    if not low <= number <= high:
        suffix = f" {variable.unit}" if variable.unit else ""
        text = f'{number:f}{suffix} is outside the valid range for parameter "{name}"'
        newer = f"{text} ({variable.minimum}{suffix} .. {variable.maximum}{suffix})"
        older = f"{text} ({variable.minimum} .. {variable.maximum})"
        raise InvalidParameterValue(newer if variable.name in _ADDED else older).in_18(
            message=newer
        )
    return str(int(number)) if variable.kind == "integer" else f"{number.normalize():f}"


def _unit_scale(variable: Variable, unit: str, value: str, name: str) -> Decimal:
    """Return by what a number in a unit is multiplied to be in the variable's own."""
    units = _MEMORY_UNITS if variable.unit in ("B", "kB", "MB", "8kB") else _TIME_UNITS
    scale, base = units.get(unit), units.get(variable.unit.removeprefix("8"))
    if not variable.unit or scale is None or base is None:
        allowed = (
            '"B", "kB", "MB", "GB", and "TB"'
            if units is _MEMORY_UNITS
            else ('"us", "ms", "s", "min", "h", and "d"')
        )
        raise InvalidParameterValue(
            f'invalid value for parameter "{name}": "{value}"',
            hint=f"Valid units for this parameter are {allowed}." if variable.unit else "",
        )
    return scale / (base * 8 if variable.unit == "8kB" else base)


def shown(variable: Variable | None, value: str) -> str:
    """Write a number with the largest unit that divides it, as SHOW does."""
    if variable is None or variable.kind not in ("integer", "real") or not variable.unit:
        return value
    if Decimal(value) <= 0:
        return value
    if variable.kind == "real":
        return _shown_real(variable, Decimal(value))
    number = int(value)
    if variable.unit == "8kB":
        number, unit = number * 8, "kB"
    else:
        unit = variable.unit
    steps = (
        (("kB", "MB", 1024), ("MB", "GB", 1024), ("GB", "TB", 1024))
        if unit in _MEMORY_UNITS
        else (("ms", "s", 1000), ("s", "min", 60), ("min", "h", 60), ("h", "d", 24))
    )
    for small, large, factor in steps:
        if unit == small and number % factor == 0:
            number, unit = number // factor, large
    return f"{number}{unit}"


def _shown_real(variable: Variable, number: Decimal) -> str:
    """Write a duration that need not be whole in its own unit."""
    base = _TIME_UNITS[variable.unit]
    whole = [u for u, scale in _TIME_UNITS.items() if number * base % scale == 0]
    unit = whole[-1] if whole else "us"
    return f"{(number * base / _TIME_UNITS[unit]).normalize():f}{unit}"


_DATE_STYLES: Final = {"iso": "ISO", "sql": "SQL", "german": "German"}
_DATE_ORDERS: Final = {
    "ymd": "YMD",
    "dmy": "DMY",
    "euro": "DMY",
    "mdy": "MDY",
    "us": "MDY",
    "noneuro": "MDY",
}


def _date_word(word: str) -> tuple[str, str]:
    """Return what a word of DateStyle stands for, (style, order) with "" for neither."""
    if word in _DATE_STYLES:
        return _DATE_STYLES[word], ""
    if word.startswith("postgres"):
        return "Postgres", ""
    if word.startswith("euro"):
        return "", "DMY"
    return "", "MDY" if word.startswith("noneuro") else _DATE_ORDERS.get(word, "")


def date_style(name: str, value: str, current: str) -> str:
    """Complete a DateStyle from the current one: either part may be left out. Raises 22023."""
    current_style, current_order = current.split(", ")
    style = order = implied = ""
    for word in split_identifiers(value):
        new_style, new_order = _date_word(word.lower())
        if word.lower() == "default":
            new_style, new_order = ("ISO", "MDY") if not style and not order else ("", "")
        elif not new_style and not new_order:
            raise InvalidParameterValue(
                f'invalid value for parameter "{name}": "{value}"',
                detail=f'Unrecognized key word: "{word}".',
            )
        if (new_style and style not in ("", new_style)) or (
            new_order and order not in ("", new_order)
        ):
            raise InvalidParameterValue(
                f'invalid value for parameter "{name}": "{value}"',
                detail='Conflicting "datestyle" specifications.',
            )
        style, order = new_style or style, new_order or order
        implied = "DMY" if style == "German" else implied
    return f"{style or current_style}, {order or implied or current_order}"


def _time_zone(variable: Variable, value: str) -> str:
    del variable
    return time_zone_setting(value)


def _ascii_name(variable: Variable, value: str) -> str:
    """Replace what is not printable ASCII, byte by byte: every client must be able to show it."""
    del variable
    return "".join(chr(byte) if 32 <= byte < 127 else "?" for byte in value.encode())


def escaped_name(value: str) -> str:
    """Write each byte that is not printable ASCII as a hexadecimal escape."""
    return "".join(chr(byte) if 32 <= byte < 127 else f"\\x{byte:02x}" for byte in value.encode())


def _existing(*names: str, what: str) -> Callable[[Variable, str], str]:
    """Return a check for the name of an object of a kind that has no others."""

    def check(variable: Variable, value: str) -> str:
        if value not in names:
            raise InvalidParameterValue(
                f'invalid value for parameter "{variable.name}": "{value}"',
                detail=f'{what} "{value}" does not exist.' if what else "",
            )
        return value

    return check


def _not_empty(variable: Variable, value: str) -> str:
    if not value:
        raise InvalidParameterValue(
            f'invalid value for parameter "{variable.name}": ""',
            detail=f"{variable.name} cannot be empty.",
        )
    return value


def _names(variable: Variable, value: str) -> str:
    """Refuse what is no list of identifiers."""
    if value.strip() and _NAMES.fullmatch(value) is None:
        raise InvalidParameterValue(
            f'invalid value for parameter "{variable.name}": "{value}"',
            detail="List syntax is invalid.",
        )
    return value


def _tablespaces(variable: Variable, value: str) -> str:
    for name in split_identifiers(_names(variable, value)):
        if name not in ("", "pg_default", "pg_global"):
            raise UndefinedObject(f'tablespace "{name}" does not exist')
    return value


def _locale(variable: Variable, value: str) -> str:
    """Refuse a locale in which PostgreSQL would write something otherwise than nodedb does."""
    if _LOCALE.fullmatch(value) is None:
        raise InvalidParameterValue(f'invalid value for parameter "{variable.name}": "{value}"')
    return value


def _text_search_config(_variable: Variable, value: str) -> str:
    """Qualify a built-in one. SET looks for the others; a stored one may be made later."""
    return f"pg_catalog.{value}" if value in (*LANGUAGES, "simple") else value


def _abbreviations(variable: Variable, value: str) -> str:
    if value not in ABBREVIATION_SETS:
        raise InvalidParameterValue(f'invalid value for parameter "{variable.name}": "{value}"')
    return value


def _isolation(variable: Variable, value: str) -> str:
    lowered = value.lower()
    if lowered in ("read uncommitted", "read committed", "repeatable read", "serializable"):
        return lowered
    raise InvalidParameterValue(
        f'invalid value for parameter "{variable.name}": "{value}"',
        hint="Available values: serializable, repeatable read, read committed, read uncommitted.",
    )


def _extra_checks(variable: Variable, value: str) -> str:
    """Refuse what is neither all, nor none, nor a list of PL/pgSQL's additional checks."""
    if value.lower() in ("all", "none"):
        return value
    for word in split_identifiers(_names(variable, value)):
        if word.lower() not in EXTRA_CHECKS:
            raise InvalidParameterValue(
                f'invalid value for parameter "{variable.name}": "{value}"',
                detail=f'Key word "{word}" cannot be combined with other key words.'
                if word in ("all", "none")
                else f'Unrecognized key word: "{word}".',
            )
    return value


def _key_words(variable: Variable, value: str, *allowed: str) -> str:
    """Refuse anything but a list of the allowed words."""
    for word in split_identifiers(_names(variable, value)):
        if word.lower() not in allowed:
            raise InvalidParameterValue(
                f'invalid value for parameter "{variable.name}": "{value}"',
                detail=f'Unrecognized key word: "{word}".',
            )
    return value


def _connection_stages(variable: Variable, value: str) -> str:
    if value.strip().lower() in (*_TRUE, *_FALSE):
        return _canonical_bool(value, variable.name)
    stages = ("receipt", "authentication", "authorization", "setup_durations", "all")
    return _key_words(variable, value, *stages)


def _buffer_limit(variable: Variable, value: str) -> str:
    size = _canonical_number(variable, value, variable.name)
    if int(size) and int(size) not in _BUFFER_LIMITS_KB:
        raise InvalidParameterValue(
            f'invalid value for parameter "{variable.name}": {size}',
            detail=f'"{variable.name}" must be 0 or between 128 kB and 16777216 kB.',
        )
    return size


def _without_oids(variable: Variable, value: str) -> str:
    if _canonical_bool(value, variable.name) == "on":
        raise FeatureNotSupported("tables declared WITH OIDS are not supported")
    return "off"


_LOCALE: Final = re.compile(r"|POSIX|(C|en_US)(\.(UTF-8|utf8))?")
_SPECIAL: Final[dict[str, Callable[[Variable, str], str]]] = {
    "timezone": _time_zone,
    "log_timezone": _time_zone,
    "client_encoding": lambda variable, value: client_encoding(variable.name, value),
    "nodedb.as_of_system_time": lambda _, value: checked_time(value),
    "nodedb.read_consistency": lambda variable, value: checked_level(variable.name, value),
    "default_read_consistency": lambda variable, value: checked_level(variable.name, value),
    "application_name": _ascii_name,
    "cluster_name": _ascii_name,
    "search_path": _names,
    "createrole_self_grant": lambda variable, value: _key_words(variable, value, "set", "inherit"),
    "restrict_nonsystem_relation_kind": lambda variable, value: _key_words(
        variable, value, "view", "foreign-table"
    ),
    "log_connections": _connection_stages,
    "vacuum_buffer_usage_limit": _buffer_limit,
    "temp_tablespaces": _tablespaces,
    "default_tablespace": _existing("", "pg_default", "pg_global", what="Tablespace"),
    "default_table_access_method": _not_empty,
    "default_text_search_config": _text_search_config,
    "default_transaction_isolation": _isolation,
    "default_with_oids": _without_oids,
    "lc_messages": _locale,
    "lc_monetary": _locale,
    "lc_numeric": _locale,
    "lc_time": _locale,
    "plpgsql.extra_errors": _extra_checks,
    "plpgsql.extra_warnings": _extra_checks,
    "timezone_abbreviations": _abbreviations,
    "transaction_isolation": _isolation,
}


def join_values(name: str, values: Iterable[object]) -> str:
    """Join the values of ``SET name TO a, b`` into one text.

    Only lists of names may have several.
    """
    texts = [_text_of(value) for value in values]
    if name.lower() in _LISTS_OF_NAMES:
        return ", ".join(quote_identifier(text) for text in texts)
    if name.lower() in _LISTS_OF_WORDS:
        return ", ".join(texts)
    if len(texts) != 1:
        raise InvalidParameterValue(f"SET {name} takes only one argument")
    return texts[0]


def _text_of(value: object) -> str:
    if value is True:
        return "on"
    if value is False:
        return "off"
    try:
        return str(value) if not isinstance(value, float) else f"{Decimal(repr(value)):f}"
    except InvalidOperation:
        return str(value)
