"""Requests from the node to a graph's process, and its answers. The two alternate."""

from __future__ import annotations

from typing import Any, Final, Union

import msgspec

MESSAGE_BYTES_MAX: Final = 256 << 20
PROPOSALS_MAX: Final = 100_000
RowPlace = tuple[bytes, int]
"""A row's key and its vshard."""
VectorEntry = tuple[bytes, int, Any]
"""The same with the row's vector as a datum, None if it has none."""


class GraphShape(msgspec.Struct, array_like=True, frozen=True):
    """What a graph holds, in the words of ``sql.executor.searches.nearest.VectorSource``."""

    type: str
    distance: str
    dimensions: int
    method: str
    options: dict[str, int]


class GraphMessage(msgspec.Struct, array_like=True, tag=True, gc=False):
    """Any request."""


class BeginSweep(GraphMessage):
    """All rows are about to be sent. With ``keeps`` those that have not changed stay linked."""

    shape: GraphShape
    keeps: bool


class PlaceVectors(GraphMessage):
    """Add, replace or remove vectors."""

    entries: list[VectorEntry]


class EndSweep(GraphMessage):
    """Remove the vectors that were not sent since ``BeginSweep``."""


class FindNearest(GraphMessage):
    """Propose about ``count`` rows; ``breadth`` is HNSW's ef, or the number of lists to probe."""

    vector: Any
    count: int
    breadth: int


class GraphAnswer(msgspec.Struct, array_like=True, gc=False):
    """The graph's state, and for ``FindNearest`` rows: no others were found up to ``horizon``.

    That is None where it cannot tell near from far. ``has_zero``: a vector was left out for having
    no direction. ``is_worn``: it had better be made anew.
    """

    vector_count: int
    unlinked_count: int
    byte_count: int
    has_zero: bool
    is_worn: bool
    nearest: list[RowPlace] = []
    horizon: float | None = None


GraphRequest = Union[BeginSweep, PlaceVectors, EndSweep, FindNearest]

encode: Final = msgspec.msgpack.Encoder().encode
decode_request: Final = msgspec.msgpack.Decoder(GraphRequest).decode
decode_answer: Final = msgspec.msgpack.Decoder(GraphAnswer).decode
