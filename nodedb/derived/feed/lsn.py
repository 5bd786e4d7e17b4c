"""LSNs are commit timestamps, with extra positions that clients tell apart within a commit."""

from typing import Final

LSN_STEP: Final = 4


def lsn_of(timestamp: int) -> int:
    """Return the LSN at which the commit of a timestamp ends."""
    return timestamp * LSN_STEP


def timestamp_of(lsn: int) -> int:
    """Return the last timestamp whose commit ends at an LSN or before."""
    return lsn // LSN_STEP
