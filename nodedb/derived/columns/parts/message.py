"""What processes say on the stream ``QUERY_PART``. Fields go by their names."""

from __future__ import annotations

from typing import Any, Final, Union

import msgspec

from nodedb.derived.columns.shapes import CopyShape

DIALECT: Final = 1
"""Raise it if a text would mean something else to the workers of an earlier release."""


class PartTable(msgspec.Struct, frozen=True):
    """The rows in [start, end) of some groups, of which a part reads the columns at ``positions``.

    ``own`` has what the statement sees under each key that its transaction has written, with the
    key's vshard.
    """

    shape: CopyShape
    positions: frozenset[int]
    start: bytes
    end: bytes
    groups: list[int]
    own: dict[bytes, tuple[int, bytes | None]]


class ComputePart(msgspec.Struct, frozen=True):
    """Opens the stream. ``last_cutover`` names the routing by which the groups were given out."""

    dialect: int
    database_id: int
    timestamp: int
    last_cutover: int
    cost: float
    file_bytes_max: int
    tables: list[PartTable]
    checks: list[tuple[str, list[Any]]]
    text: str
    parameters: list[Any]


class PartRows(msgspec.Struct, frozen=True, tag=1):
    """Some rows as an Arrow stream. They count only if ``PartDone`` follows."""

    batch: bytes


class PartDone(msgspec.Struct, frozen=True, tag=2):
    """All rows have been sent."""

    row_count: int


class PartRefused(msgspec.Struct, frozen=True, tag=3):
    """``is_final``: the statement's own workers would do no better."""

    reason: str
    is_final: bool


PartReply = Union[PartRows, PartDone, PartRefused]
decode_part: Final = msgspec.msgpack.Decoder(ComputePart).decode
decode_reply: Final = msgspec.msgpack.Decoder(PartReply).decode
