"""Lists the abbreviations of time zones that a session accepts, with their offsets now.

Source: PostgreSQL docs, "pg_timezone_abbrevs".
"""

from typing import Final

from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.times.zones import session_zone
from sql.types.base import Row
from sql.types.times.calendar import USECS_PER_SECOND
from sql.types.times.timezone import (
    ABBREVIATION_SETS,
    ABBREVIATIONS,
    last_uses,
    named_zone,
    zone_of_set,
)
from sql.versions import Change

_DAYLIGHT_SAVING: Final = """
    acdt acsst adt aedt aesst akdt almst awsst azost bdst brst bst cadt cdt cest cetdst chadt clst
    easst edt eest eetdst egst fjst fnst idt kdt kgst lhdt mdt mest mesz metdst msd must ndt nzdt
    pdt pkst pmdt pyst sadt ulast uyst uzst wadt wdt wetdst wgst yekst
    """.split()  # noqa: SIM905


@implements("pg_timezone_abbrevs()", "pg_timezone_abbrevs_abbrevs()", context=True)
def _of_setting(context: ExecutionContext) -> list[Row]:
    chosen, rows = context.format.abbreviations, list[Row]()
    for name in sorted(ABBREVIATIONS | ABBREVIATION_SETS[chosen]):
        offset = named_zone(zone_of_set(name, chosen)).offset_at_utc(context.transaction_timestamp)
        rows.append((name.upper(), (0, 0, offset * USECS_PER_SECOND), name in _DAYLIGHT_SAVING))
    return rows


@implements("pg_timezone_abbrevs_zone()", context=True)
def _of_zone(context: ExecutionContext) -> list[Row]:
    zone = session_zone(context)
    return [
        (
            name,
            (0, 0, zone.offset_at_utc(us) * USECS_PER_SECOND),
            zone.is_daylight_saving_at_utc(us),
        )
        for name, us in last_uses(zone).items()
    ]


def accepted_abbreviations(context: ExecutionContext) -> list[Row]:
    """Return the rows of the view; under 18 the session's zone comes before the setting."""
    own = _of_zone(context) if Change.ZONE_ABBREVIATIONS in context.format.postgres.changes else []
    return sorted({row[0]: row for row in (*_of_setting(context), *own)}.values())
