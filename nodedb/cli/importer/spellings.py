"""How SQLite's dates and times are written: a spelling is such a text with zeros for its digits."""

from __future__ import annotations

import datetime
import re
from typing import Final

SPELLING_OF: Final = "spelling of "
"""Before a column's name, the key of its spelling among the types of its relation."""
USUAL: Final = {"date": "0000-00-00", "time": "00:00:00", "timestamp": "0000-00-00 00:00:00"}
"""What SQLite's own functions write."""
_TIME: Final = r"(?!24)\d\d:\d\d(?::\d\d(?:\.\d{1,6})?)?"
_KNOWN: Final = re.compile(rf"{_TIME}|\d{{4}}-\d\d-\d\d(?:[ T]{_TIME}(?:Z|\+00:00)?)?", re.ASCII)


def spelling_of(text: str) -> str:
    """Return a text's spelling; nothing unless the text can be written again from its value."""
    try:
        datetime.datetime.fromisoformat(text if "-" in text else f"2000-01-01 {text}")
    except ValueError:
        return ""
    return re.sub(r"\d", "0", text) if _KNOWN.fullmatch(text) else ""


def spelled_sql(spelling: str) -> str:
    """Return the SQL that writes the value ``{0}`` in a spelling."""
    local = spelling.removesuffix("Z").removesuffix("+00:00")
    zone = spelling[len(local) :]
    if "-" not in local:
        return f"left(to_char(CAST({{0}} AS interval), 'HH24:MI:SS.US'), {len(local)})"
    value = "{0} AT TIME ZONE 'UTC'" if zone else "CAST({0} AS timestamp)"
    pattern = f'YYYY-MM-DD"{local[10:11] or " "}"HH24:MI:SS.US'
    return f"left(to_char({value}, '{pattern}'), {len(local)})" + (zone and f" || '{zone}'")
