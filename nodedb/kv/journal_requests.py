"""What a feed of changes asks of a data group about its journal (``nodedb.kv.journal``).

From cluster version 9 on.
"""

from __future__ import annotations

from typing import Union

import msgspec


class ReadJournal(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=90):
    """The first entries of [start, end), once all that commits up to a timestamp is there.

    The answer is ``JournalPage``.
    """

    start: bytes = b""
    end: bytes = b""
    timestamp: int = 0


class ReadChunks(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=91):
    """Chunks of a long value, deleted ones too, whoever has their vshard. Answer: ``Payloads``."""

    keys: list[bytes]


class JournalPage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=90):
    """Entries in order; ``bound`` is where to go on, None at the end.

    The journal lacks no commit above ``floor``. It follows the slots of ``version``.
    """

    entries: list[tuple[bytes, bytes]]
    bound: bytes | None
    floor: int
    version: int
    byte_count: int


JournalRequest = Union[ReadJournal, ReadChunks]
