"""The messages of ``COPY nodedb_internal.log TO STDOUT (slot 'NAME', ...)`` (ADR 0086).

The options ``line``, ``start`` and ``until`` name the newest segment that the archive has made
durable; the slot is moved to its end, or made. The answer is the next segment, one value in each
CopyData message: a ``LogBegin``; ``LogRows`` and ``LongValuePart`` in commit order;
``LoggedChange``s; a ``LogEnd``. A segment keeps them as they come, so they are a format on disk.
"""

# Its coroutines work for one session, and may wait inside ``sql``.
__suspension_class__ = "session"

from typing import Final

import msgspec

LOG_FORMAT_VERSION: Final = 1
KEY_AT: Final = 9
"""Where a row's key begins, behind its commit timestamp and its section of the journal."""


class _LogMessage(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Abstract base."""


class LogBegin(_LogMessage, frozen=True, tag=1):
    """The commits behind ``start`` follow; until then the catalog had ``change_count`` changes."""

    format: int
    line: str
    start: int
    change_count: int


class LogRows(_LogMessage, frozen=True, tag=2):
    """Rows of some storages: ``commit timestamp:8 | section:1 | key``, and the new row or b"".

    A long value that a row refers to has come before it in chunks, or else the row had it already.
    """

    storage_ids: list[int]
    rows: list[tuple[bytes, bytes]]


class LongValuePart(_LogMessage, frozen=True, tag=3):
    """A long value of the next row, from the chunk of a ``number`` on; it has one storage."""

    storage_ids: list[int]
    name: bytes
    number: int
    data: bytes


class ChangedObject(_LogMessage, frozen=True):
    """For people: what has become of an object, under the name that it had before."""

    action: str
    kind: str
    database: str
    name: str


class LoggedChange(_LogMessage, frozen=True, tag=4):
    """A change of the catalog (``nodedb.kv.metadata.past``); ``payload`` as in the metadata log."""

    number: int
    timestamp: int
    rows_at: int
    awaited: int
    payload: bytes
    user: str
    statements: tuple[str, ...]
    objects: list[ChangedObject]

    def appears_at(self, finished: dict[int, int]) -> int | None:
        """Return from when on it counts, with its rows; None while those are still to come."""
        return finished.get(self.awaited) if self.awaited else self.rows_at or self.timestamp


class LogEnd(_LogMessage, frozen=True, tag=5):
    """All commits up to ``end`` were sent.

    ``finished`` says when the rows of transactions appeared that changes may have ``awaited``.
    ``sequences`` are their stored values, in the form of ``LogRows.rows``.
    ``is_needed``: the cluster keeps something for this stretch, if only of temporary tables.
    ``oracle_starts`` is the cluster's setting; earlier releases neither send nor read it.
    """

    end: int
    finished: dict[int, int]
    sequences: list[tuple[bytes, bytes]]
    is_needed: bool
    has_more: bool
    oracle_starts: str = ""


LogMessage = LogBegin | LogRows | LongValuePart | LoggedChange | LogEnd
encode_log: Final = msgspec.msgpack.Encoder().encode
_decoder: Final[msgspec.msgpack.Decoder[LogMessage]] = msgspec.msgpack.Decoder(LogMessage)


class _Beginning(msgspec.Struct, frozen=True, array_like=True):
    kind: int
    first: list[int] | int


_decode_beginning: Final = msgspec.msgpack.Decoder(_Beginning).decode


def storages_in(data: bytes) -> list[int]:
    """Return the storages of ``LogRows`` or a ``LongValuePart`` without decoding it; else none."""
    first = _decode_beginning(data).first
    return first if isinstance(first, list) else []


def timestamp_in(key: bytes) -> int:
    """Return the commit timestamp of one of ``LogRows.rows``."""
    return int.from_bytes(key[: KEY_AT - 1], "big")


def decode_log(data: bytes) -> LogMessage:
    """Read a message. Raises msgspec.DecodeError."""
    return _decoder.decode(data)
