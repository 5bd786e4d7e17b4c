"""What became of a metadata command: the same on every replica, for it depends on the log only."""

from typing import Final, Literal, NamedTuple

RefusalCode = Literal[
    "conflict",  # the id, address or name belongs to another node
    "unknown",  # what it is about does not exist
    "state",  # not in the state that this is
    "replicas",  # too few replicas would be left
    "fenced",  # made under a leadership that is over; run it again
    "token",  # the join token may not be used for this
    "limit",  # too large, too long, out of range
]


class Applied(NamedTuple):
    """The command took effect. ``payloads``: catalog changes that the host applies now."""

    payloads: tuple[bytes, ...] = ()


class CommandRefused(NamedTuple):
    """Nothing changed, and why: a sentence for the proposer."""

    reason: str
    code: RefusalCode


Outcome = Applied | CommandRefused
APPLIED: Final = Applied()
