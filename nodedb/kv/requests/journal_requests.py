"""The change feed's requests for a data group's journal (``nodedb.kv.changes.journal``)."""

from __future__ import annotations

from typing import Union

import msgspec


class ReadJournal(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=90):
    """Read the first entries of [start, end), once all commits up to a timestamp are applied.

    The answer is ``JournalPage``.
    """

    start: bytes = b""
    end: bytes = b""
    timestamp: int = 0


class ReadChunks(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=91):
    """Read chunks of a long value, even if deleted or moved away. The answer is ``Payloads``."""

    keys: list[bytes]


class ReadJournalRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=92):
    """Look up the entries of some rows in the commit of a timestamp.

    The answer is a ``JournalPage`` by the rows' keys; its ``bound`` is the first that was left out.
    """

    keys: list[bytes]
    timestamp: int


class JournalPage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=90):
    """Entries in order; ``bound`` is where to go on, None at the end.

    The journal lacks no commit above ``floor``. It follows the slots of ``version``.
    """

    entries: list[tuple[bytes, bytes]]
    bound: bytes | None
    floor: int
    version: int
    byte_count: int


PageRequest = Union[ReadJournal, ReadJournalRows]
JournalRequest = Union[PageRequest, ReadChunks]
