"""A transaction's change record: what it did, in order, for replication slots (ADR 0125).

The record is a list of steps, cut into pages. The pages travel with the commit as writes, and their
group puts them into its journal (``nodedb.kv.changes.journal``). The journal has each row as it was
before and after the transaction anyway, so a step holds only the versions in between.

All structs here are stored formats.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.txn.buffer.origin import CommitOrigin
from sql.catalog.descriptor import AnyDescriptor
from sql.catalog.replacements import Truncation

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.storage.spill.space import SpillSpace

LSN_STEP: Final = 4
"""How many LSNs there are for each timestamp."""


class RowStep(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """A stored row became another; b"" is no row. ``old_key`` is set if the key has changed.

    None stands for what the key held before the transaction (``old``), or after it (``new``).
    """

    key: bytes
    old: bytes | None
    new: bytes | None
    old_key: bytes = b""


class MessageStep(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """A call of ``pg_logical_emit_message``."""

    database_id: int
    is_transactional: bool
    prefix: str
    content: bytes


class DefinitionsStep(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """The following steps saw these descriptors, by id; None for one that did not exist.

    Until the first such step, the catalog is the one that the transaction has committed.
    """

    descriptors: dict[int, AnyDescriptor | None]


RecordStep = RowStep | MessageStep | Truncation | DefinitionsStep


class RecordHeader(msgspec.Struct, frozen=True, array_like=True):
    """What holds for the whole transaction. Each of its steps has an LSN."""

    xid: int
    step_count: int
    origin: CommitOrigin | None


class RecordPage(msgspec.Struct, frozen=True, array_like=True):
    """Consecutive steps. The first page has the header."""

    steps: list[RecordStep]
    header: RecordHeader | None = None


decode_page: Final = msgspec.msgpack.Decoder(RecordPage).decode
_encode: Final = msgspec.msgpack.Encoder().encode
PAGE_STEPS: Final = 512
PAGE_BYTES: Final = 64 * 1024


class ChangeRecord:
    """A record that is being made. ``has_xid`` is False for a message outside any transaction."""

    __slots__ = (
        "_byte_count",
        "_first",
        "_origin",
        "_pages",
        "_steps",
        "chunks",
        "has_xid",
        "step_count",
        "vshard",
    )

    def __init__(self, origin: CommitOrigin | None, spill: SpillSpace | None = None) -> None:
        """Take ``spill`` for a large transaction, whose record may not fit into memory."""
        self.has_xid = True
        self.step_count = 0
        self.vshard = 0
        """Where it is sent: if possible, to a group that takes part in the commit anyway."""
        self.chunks: list[tuple[bytes, bytes]] | SpillingList[tuple[bytes, bytes]] = []
        """The chunks of long values that the transaction has written and deleted again."""
        self._origin = origin
        self._first: list[RecordStep] = []
        self._steps = self._first
        self._byte_count = 0
        self._pages: list[bytes] | SpillingList[bytes] = []
        """The full pages behind the first, which waits for its header."""
        if spill is not None:
            self.chunks, self._pages = SpillingList(spill, 8), SpillingList(spill, 8)

    @property
    def timestamp_count(self) -> int:
        """How many timestamps the commit takes, for the LSNs of its steps and two of its own."""
        return (self.step_count + 1) // LSN_STEP + 1

    def add(self, step: RecordStep, byte_count: int) -> None:
        """Append a step of roughly so many bytes."""
        if len(self._steps) >= PAGE_STEPS or self._byte_count >= PAGE_BYTES:
            self._turn_page()
        self._steps.append(step)
        self._byte_count += byte_count
        self.step_count += 1

    def _turn_page(self) -> None:
        if self._steps is not self._first:
            self._pages.append(_encode(RecordPage(self._steps)))
        self._steps, self._byte_count = [], 0

    def take_pages(self, xid: int) -> Iterator[bytes]:
        """End the record, and return its encoded pages."""
        self._turn_page()
        first = RecordPage(self._first, RecordHeader(xid, self.step_count, self._origin))
        pages, self._pages = self._pages, []
        return chain([_encode(first)], pages)
