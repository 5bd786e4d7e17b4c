"""What a node reports of the moves that it coordinates."""

from typing import NamedTuple


class RelocationStatus(NamedTuple):
    """The vshards that are being moved; ``refusal``: why the last try came to nothing."""

    vshards: frozenset[int]
    phase: str
    seconds: float
    refusal: str
