"""What nodes say to each other about closed timestamps; both messages go one way.

``Ask``: a node whose sessions use stale reads says so to the leaders, again and again for as long
as it does. ``Closed``: what a leader answers, one message for all groups that it leads.

Shape: ``version:1 | kind:1 | MessagePack array of the fields``.
"""

from __future__ import annotations

from typing import Final

import msgspec

VERSION: Final = 1
_ASK: Final = bytes((VERSION, 1))
_CLOSED: Final = bytes((VERSION, 2))


class Pair(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """No commit at or below ``timestamp`` stands behind ``index`` in the group's log.

    ``term`` is that of the leader that has closed it.
    """

    group_id: int
    term: int
    timestamp: int
    index: int


class Ask(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """``sender`` wants to know what is closed; ``number`` tells its asks apart.

    ``oracle_timestamp`` is what the oracle has just told it, for a leader that has none.
    """

    sender: int
    number: int
    oracle_timestamp: int = 0


class Closed(msgspec.Struct, frozen=True, array_like=True):
    """The answer to ask ``number``.

    ``oracle_timestamp`` was handed out by the oracle after the ask had come; 0 from a node that is
    not the oracle's.
    """

    sender: int
    number: int
    oracle_timestamp: int
    pairs: tuple[Pair, ...]


class BadFollowerReadMessage(Exception):
    """Bytes that are no message of a known version; the connection is at fault."""


_encoder: Final = msgspec.msgpack.Encoder()
_ask_decoder: Final = msgspec.msgpack.Decoder(Ask)
_closed_decoder: Final = msgspec.msgpack.Decoder(Closed)


def encode_message(message: Ask | Closed) -> bytes:
    """Return the bytes of a message."""
    return (_ASK if isinstance(message, Ask) else _CLOSED) + _encoder.encode(message)


def decode_message(data: bytes) -> Ask | Closed:
    """Read a message; BadFollowerReadMessage for anything else."""
    prefix, body = data[:2], memoryview(data)[2:]
    try:
        if prefix == _ASK:
            return _ask_decoder.decode(body)
        if prefix == _CLOSED:
            return _closed_decoder.decode(body)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise BadFollowerReadMessage(str(error)) from error
    reason = f"closed timestamps of version {prefix!r}"
    raise BadFollowerReadMessage(reason)
