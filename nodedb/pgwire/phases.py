"""Where a client is in its batch, as determined by the last message processed.

    last message                       may be left    an error discards    Sync's work is
                                       by the node    all up to a Sync     still to be done
    none yet, Query, all others        yes            no                   yes
    Parse, Bind, Describe, Execute,
    Close, Flush                       no             yes                  yes
    Sync                               yes            no                   no

Source: PostgreSQL docs, "Message Flow" (Extended Query).
"""

from __future__ import annotations

from typing import Final, NamedTuple


class Phase(NamedTuple):
    """One line of the table."""

    may_be_left: bool
    """No implicit transaction is open that a Sync would end."""
    skips_to_sync: bool
    needs_sync: bool


_ALONE: Final = Phase(may_be_left=True, skips_to_sync=False, needs_sync=True)
_EXTENDED: Final = Phase(may_be_left=False, skips_to_sync=True, needs_sync=True)
_SYNCED: Final = Phase(may_be_left=True, skips_to_sync=False, needs_sync=False)
_BY_TAG: Final = {**dict.fromkeys(b"PBDECH", _EXTENDED), ord("S"): _SYNCED}


def phase_after(tag: int) -> Phase:
    """Return the phase of a client whose last message had this tag; 0: it has sent none."""
    return _BY_TAG.get(tag, _ALONE)
