"""The alert for stored rows that a correction has put at fault. Doctor reads its statement back."""

import re
from typing import Final

ROWS_ALERT: Final = "NodedbRowsNeedMending"
_ACTION: Final = re.compile(r'([^"]*) In database "((?:[^"]|"")*)": (.*)', re.DOTALL)


def mending_action(advice: str, database: str, statement: str) -> str:
    """Return an alert's action. The advice must not come from a user."""
    quoted = database.replace('"', '""')
    return f'{advice} In database "{quoted}": {statement}' if statement else advice


def read_action(action: str) -> tuple[str, str, str]:
    """Return what an action was made of."""
    found = _ACTION.fullmatch(action)
    return (action, "", "") if found is None else (found[1], found[2].replace('""', '"'), found[3])
