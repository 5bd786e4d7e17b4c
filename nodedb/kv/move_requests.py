"""What the mover of vshards asks of the two groups' leaders, from cluster version 9 on.

Each may be sent again. ``copy_id`` is a timestamp that names the copy; ``term`` is that in which
the old group's leader began to note writes for it (``nodedb.kv.request.NoteWrites``).
"""

from __future__ import annotations

from typing import Union

import msgspec

from nodedb.kv.log_commands import Write


class BeginCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=70):
    """To the new group: rows of these vshards are to come, hidden; of none: the copy is over."""

    copy_id: int
    vshards: tuple[int, ...] = ()


class ReadCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=71):
    """To the old group: the newest rows from the key ``start`` on; the answer is ``Extracted``."""

    copy_id: int
    term: int
    start: bytes


class ReadNotes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=72):
    """To the old group: what was written behind the note ``after``; the answer is ``NotedRows``."""

    copy_id: int
    term: int
    after: int


class WriteCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=73):
    """To the new group: keep rows, as versions just below a timestamp from after their reading."""

    copy_id: int
    timestamp: int
    writes: list[Write]


class FenceCut(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=74):
    """Keep everybody from vshards until this transaction ends; the answer is ``CutFenced``.

    ``term`` is 0 for the new group.
    """

    transaction_id: int
    vshards: tuple[int, ...]
    copy_id: int
    term: int = 0


class VshardSizes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=75):
    """How much a group holds; the answer is ``VshardBytes``."""


class PinVshards(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=76):
    """Of who writes without locks: keep vshards here, as locks would; the answer is ``Locked``."""

    transaction_id: int
    lock_lease: int
    vshards: tuple[int, ...]


class NotedRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=70):
    """The newest state of the keys up to the note ``last``; ``has_more``: there are later ones."""

    rows: list[Write]
    last: int
    has_more: bool


class CutFenced(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=71):
    """The vshards behind the fence: not those in which somebody kept his locks."""

    lock_lease: int
    vshards: tuple[int, ...]


class VshardBytes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=72):
    """By vshard."""

    byte_counts: list[int]


MoveRequest = Union[BeginCopy, ReadCopy, ReadNotes, WriteCopy, FenceCut, VshardSizes, PinVshards]
MoveAnswer = Union[NotedRows, CutFenced, VshardBytes]
