"""The requests that move vshards between two groups.

Each may be repeated safely. ``copy_id`` is a timestamp that identifies the copy. ``term`` is the
term in which the old group's leader began to note writes for it
(``nodedb.kv.requests.request.NoteWrites``).
"""

from __future__ import annotations

from typing import Union

import msgspec

from nodedb.kv.log_commands import Write


class BeginCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=70):
    """To the new group: begin a hidden copy of these vshards. Without any, end the copy."""

    copy_id: int
    vshards: tuple[int, ...] = ()


class ReadCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=71):
    """To the old group: the newest rows from the key ``start`` on; the answer is ``Extracted``."""

    copy_id: int
    term: int
    start: bytes


class ReadNotes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=72):
    """To the old group: the rows written since the note ``after``; answer ``NotedRows``."""

    copy_id: int
    term: int
    after: int


class WriteCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=73):
    """To the new group: store rows just below ``timestamp``, which was taken after their read."""

    copy_id: int
    timestamp: int
    writes: list[Write]


class FenceCut(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=74):
    """Keep other transactions out of vshards until this one ends; the answer is ``CutFenced``.

    ``term`` is 0 for the new group. ``evicts`` is never set, and is ignored.
    """

    transaction_id: int
    vshards: tuple[int, ...]
    copy_id: int
    term: int = 0
    evicts: bool = False


class VshardSizes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=75):
    """Ask how many bytes each vshard has in a group; the answer is ``VshardBytes``."""


class PinVshards(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=76):
    """Keep vshards in the group for a writer that takes no locks; the answer is ``Locked``."""

    transaction_id: int
    lock_lease: int
    vshards: tuple[int, ...]


class SettleMovedCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=160):
    """To the old group: answer once all commits up to a timestamp are applied, and so noted.

    This and the next three concern only homes.
    """

    copy_id: int
    term: int
    timestamp: int


class SaveProgress(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=161):
    """To the new group: log that it has the keys below ``bound`` as they were at ``as_of``."""

    copy_id: int
    bound: bytes
    as_of: int


class ResumeCopy(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=162):
    """To the new group: let this copy take over an earlier one; the answer is ``CopyProgress``.

    The earlier one must be of the same vshards, and younger than their ``last_cutover``.
    """

    copy_id: int
    vshards: tuple[int, ...]
    last_cutover: int


class RecallWrites(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=163):
    """To the old group: note the next keys from ``start`` on that were written after ``since``.

    The answer is ``Extracted``, without rows.
    """

    copy_id: int
    term: int
    start: bytes
    since: int


class CopyProgress(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=160):
    """What an earlier copy has saved. ``as_of`` is 0 if there is nothing to resume."""

    bound: bytes = b""
    as_of: int = 0


class NotedRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=70):
    """The newest state of the keys up to the note ``last``; ``has_more``: there are later ones."""

    rows: list[Write]
    last: int
    has_more: bool


class CutFenced(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=71):
    """The vshards that were fenced. Those in which a transaction kept its locks are left out."""

    lock_lease: int
    vshards: tuple[int, ...]


class VshardBytes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=72):
    """The bytes of each vshard, indexed by its number."""

    byte_counts: list[int]


MoveRequest = Union[
    BeginCopy,
    ReadCopy,
    ReadNotes,
    WriteCopy,
    FenceCut,
    VshardSizes,
    PinVshards,
    SettleMovedCopy,
    SaveProgress,
    ResumeCopy,
    RecallWrites,
]
MoveAnswer = Union[NotedRows, CutFenced, VshardBytes, CopyProgress]
