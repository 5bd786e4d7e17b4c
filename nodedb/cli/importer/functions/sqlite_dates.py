"""Translates SQLite's functions of dates and times."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.importer.expression_types import MOMENTS
from nodedb.cli.importer.functions.date_formats import epoch_sql, formatted_date
from nodedb.cli.importer.functions.writing import (
    function_name,
    written,
)
from nodedb.cli.importer.spellings import USUAL
from nodedb.cli.importer.words import NotUnderstood

if TYPE_CHECKING:
    from nodedb.cli.importer.expression_types import ExpressionKinds

_UTC_NOW: Final = "(now() AT TIME ZONE 'UTC')"
_UNIX_JULIAN_DAY: Final = 2440587.5
_RESULTS: Final = {
    "date": ("date", "CAST({0} AS date)"),
    "time": ("time", "CAST(date_trunc('second', {0}) AS time)"),
    "datetime": ("timestamp", "date_trunc('second', {0})"),
    "unixepoch": ("integer", epoch_sql("{0}")),
    "julianday": ("float", f"(extract(epoch FROM {{0}}) / 86400 + {_UNIX_JULIAN_DAY})"),
}
_CLOCKS: Final = {"currenttimestamp": "datetime", "currentdate": "date", "currenttime": "time"}


def sqlite_date_function(node: Any, kinds: ExpressionKinds) -> Any:
    """Apply the rule for a node, if there is one. Raises NotUnderstood."""
    name, given = function_name(node), node.expressions
    if name == "strftime":
        pattern, *given = given
        if pattern.name != "%s":
            return formatted_date(_moment(given, kinds), pattern, kinds)
        name = "unixepoch"
    if result := _RESULTS.get(_CLOCKS.get(name, name)):
        found = written(*result, _moment(given, kinds))
        found.meta["spelling"] = USUAL.get(result[0], "")
        return found
    return None


def _moment(given: list[Any], kinds: ExpressionKinds) -> Any:
    """Translate the time value and the modifiers that SQLite's functions of dates take."""
    modifiers = [each.name.lower().strip() if each.is_string else "?" for each in given[1:]]
    is_unix = modifiers[:1] == ["unixepoch"]
    if not given or (given[0].is_string and given[0].name.lower() == "now"):
        sql = _UTC_NOW
    elif kinds.of(given[0]) in ("integer", "numeric", "float"):
        seconds = "{0}" if is_unix else f"({{0}} - {_UNIX_JULIAN_DAY}) * 86400"
        sql = f"(to_timestamp({seconds}) AT TIME ZONE 'UTC')"
    elif kinds.declared(given[0]).endswith(("timestamptz", "with time zone")):
        sql = "({0} AT TIME ZONE 'UTC')"
    elif kinds.of(given[0]) == "time" or kinds.spelling(given[0]).startswith("00:"):
        sql = "(DATE '2000-01-01' + CAST({0} AS time))"
    elif kinds.of(given[0]) in MOMENTS:
        sql = "CAST({0} AS timestamp)"
    else:
        kinds.note_parsing(given[0])
        sql = (
            "CASE WHEN {0}::text ~ ':.*[-+]' THEN CAST({0} AS timestamptz) AT TIME ZONE 'UTC' "
            "ELSE CAST({0} AS timestamp) END"
        )
        if given[0].is_string and not re.search(":.*[-+]", given[0].name):
            sql = "CAST({0} AS timestamp)"
    for modifier in modifiers[is_unix:]:
        if re.fullmatch(r"[-+]?[\d.]+ (?:second|minute|hour|day)s?", modifier):
            sql = f"({sql} + INTERVAL '{modifier}')"
        elif re.fullmatch(r"[-+]?\d+ (?:month|year)s?", modifier):
            # Days that the new month lacks run over into the next.
            first = f"date_trunc('month', {sql})"
            sql = f"({first} + INTERVAL '{modifier}' + ({sql} - {first}))"
        elif start := re.fullmatch(r"start of (day|month|year)", modifier):
            sql = f"date_trunc('{start[1]}', {sql})"
        elif modifier == "localtime":
            sql = f"CAST({sql} AT TIME ZONE 'UTC' AS timestamp)"
        else:
            raise NotUnderstood(f"the modifier of a date '{modifier}' is not translated")
    return written("timestamp", sql, *given[:1])
