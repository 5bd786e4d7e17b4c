"""Log commands: the contents of a data group's log entries.

The leader evaluates a statement, and the entry carries only the resulting keys and values. Applying
it therefore cannot fail.

Shape: ``version:1 | MessagePack of the tagged struct``. A write is (vshard, key, payload); an empty
payload is a tombstone. Keys are ``storage_id:4 | index_id:2 | encoded columns`` (nodedb.kv.keys).
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, NamedTuple, Union

import msgspec

from nodedb.kv.lock_parcels import LockParcel

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

LOG_COMMAND_VERSION: Final = 1
Write = tuple[int, bytes, bytes]
TOMBSTONE: Final = b""


class RowWrites(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """One transaction's writes, visible at ``commit_timestamp``."""

    commit_timestamp: int
    transaction_id: int
    writes: list[Write]


class ClearStorage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """Forget all keys under these prefixes, history included.

    Dropped or truncated tables (4 bytes), indexes (6).
    """

    prefixes: tuple[bytes, ...]


class CollectGarbage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=3):
    """Raise the collection watermark.

    Versions superseded at or below it may go, reads below it are refused.
    """

    watermark: int


class PreparedRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """A transaction's log commands, kept aside until its decision (``FinishPrepared``).

    ``wrapped`` holds the encoded commands, without a timestamp yet. The transaction also changes
    the catalog, and the entry of the metadata group that does so is its decision (PROTOCOL rule
    55).
    """

    transaction_id: int
    wrapped: tuple[bytes, ...]


class FinishPrepared(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=5):
    """The outcome of a prepared transaction: its rows are visible at ``commit_timestamp``.

    0 drops them: it has not committed. Repeated, it changes nothing.
    """

    transaction_id: int
    commit_timestamp: int


class Completed(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=6):
    """A command in the log of a cluster below version 16. Only ``wrapped`` matters any more.

    ``wrapped`` is the encoded command. It is b"" if there is none, and inside ``PreparedRows``.
    """

    origin: int
    number: int
    answer: bytes
    wrapped: bytes


class Intent(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=7):
    """A prepared transaction's state in this group: durable, and invisible until its outcome.

    It commits above ``bound`` or not at all. ``reads`` and ``ranges`` are what it has read here and
    relies on until then (PROTOCOL rule 10). The log of the group ``primary`` has the decision.
    ``locks`` has (key, mode) for each key that it has locked without writing, or writes under less
    than an exclusive lock. A new leader restores these locks (rule 27).
    """

    transaction_id: int
    bound: int
    primary: int
    writes: list[Write]
    reads: tuple[bytes, ...] = ()
    ranges: tuple[tuple[bytes, bytes], ...] = ()
    locks: tuple[tuple[bytes, int], ...] = ()


class OneGroupCommit(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=8):
    """The writes and the decision of a transaction that concerns only this group.

    It has no effect after an abort record for the transaction (PROTOCOL rule 18).
    """

    transaction_id: int
    commit_timestamp: int
    writes: list[Write]


class Outcome(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=9):
    """A transaction's outcome: committed at a timestamp, or aborted (0).

    With ``is_decision``, this group is the primary and keeps the record until all ``groups`` have
    confirmed the outcome. The first decision in the log counts (rule 22). A decision without an
    intent is an abort record, made at the timestamp ``aborted_at`` (rule 19).
    """

    transaction_id: int
    commit_timestamp: int
    is_decision: bool
    groups: tuple[int, ...] = ()
    aborted_at: int = 0


class DecidingCommit(OneGroupCommit, frozen=True, gc=False, array_like=True, tag=15):
    """A commit that is also the decision for the other ``groups``, which have prepared."""

    groups: tuple[int, ...] = ()


CommitStep = Union[Intent, OneGroupCommit, DecidingCommit, Outcome]


class CommitSteps(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=16):
    """The commit steps of short transactions that share an entry. From cluster version 9 on."""

    steps: list[CommitStep]


class ForgetOutcomes(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=10):
    """Drop the decisions that all participants have confirmed, and old abort records.

    Prepares and commits that left their coordinator at ``floor`` or before are refused from now on
    (rule 20).
    """

    transaction_ids: tuple[int, ...]
    floor: int = 0


class Fenced(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=11):
    """An entry in the log of a cluster below version 9. It has no effect any more."""

    leader_term: int


class RowsChunk(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=12):
    """Some of the rows of a transaction that has too many for one entry, kept aside.

    ``slices`` are arrays of their own (``encode_slice``), ``first`` is the number of the first one.
    They belong to the ``PreparedRows`` or ``LongIntent`` that follows, or are dropped without it.
    """

    transaction_id: int
    first: int
    slices: tuple[bytes, ...]


class LongIntent(Intent, frozen=True, gc=False, array_like=True, tag=13):
    """An intent whose writes have come before it, as ``RowsChunk``.

    All that it writes or has locked lies in ``spans``. Written from cluster version 7 on.
    """

    spans: tuple[tuple[bytes, bytes], ...] = ()


class StagedIntent(LongIntent, frozen=True, gc=False, array_like=True, tag=170):
    """A long intent whose commit writes no rows: an ``ApplyChunk`` follows for each chunk.

    This and the next are written from cluster version 11 on (PROTOCOL rule 116).
    """


class ApplyChunk(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=171):
    """Write the rows of a committed ``StagedIntent``'s next chunk; the last one ends the intent.

    With any other ``number`` it changes nothing.
    """

    transaction_id: int
    number: int


class VshardFence(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=14):
    """Only the moving transaction may write these vshards (PROTOCOL rule 76).

    Without ``vshards`` its fence is lifted, unless it is prepared. From cluster version 7 on.
    """

    transaction_id: int
    vshards: tuple[int, ...] = ()
    is_leaving: bool = False


class CutoverFence(VshardFence, frozen=True, gc=False, array_like=True, tag=70):
    """The fence of a move whose rows were copied before (``nodedb.kv.vshards.hidden_vshards``).

    This and the next three are written from cluster version 9 on.
    """


class CopyBegun(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=71):
    """Begin a hidden copy of these vshards. Without ``vshards``, end the copy."""

    copy_id: int
    vshards: tuple[int, ...] = ()


class CopiedRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=72):
    """Rows of vshards that are still another group's."""

    copy_id: int
    timestamp: int
    writes: list[Write]


class SweptRows(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=73):
    """Tombstones for hidden rows of another group; the vshards ``finished`` have no more."""

    writes: list[Write]
    finished: tuple[int, ...] = ()


class CopyAdvanced(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=160):
    """A hidden copy has all keys below ``bound``, and no key of it is older than at ``as_of``.

    This and the next are written from cluster version 11 on (PROTOCOL rule 114).
    """

    copy_id: int
    bound: bytes
    as_of: int


class CopyResumed(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=161):
    """The hidden copy ``earlier_id`` goes on under a new id, which shuts its old mover out."""

    copy_id: int
    earlier_id: int


class KeepChanges(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=90):
    """The slots of a version need the commits ``above`` a timestamp; None: they need none.

    From cluster version 9 on (``nodedb.kv.changes.journal``).
    """

    version: int
    above: int | None


MoveCommand = Union[CutoverFence, CopyBegun, CopiedRows, SweptRows, CopyAdvanced, CopyResumed]
TransactionCommand = Union[
    Intent,
    LongIntent,
    StagedIntent,
    ApplyChunk,
    OneGroupCommit,
    Outcome,
    CommitSteps,
    ForgetOutcomes,
    Fenced,
    VshardFence,
]
LogCommand = Union[
    RowWrites,
    ClearStorage,
    CollectGarbage,
    PreparedRows,
    FinishPrepared,
    Completed,
    RowsChunk,
    TransactionCommand,
    MoveCommand,
    KeepChanges,
    LockParcel,
]
_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final[msgspec.msgpack.Decoder[LogCommand]] = msgspec.msgpack.Decoder(LogCommand)
_slice_decoder: Final = msgspec.msgpack.Decoder(list[Write])
_PREFIX: Final = bytes((LOG_COMMAND_VERSION,))
_ARRAY32: Final = struct.Struct(">BI")
_ARRAY32_TAG: Final = 0xDD


class UnknownLogCommand(Exception):
    """An entry of a newer or foreign version: the replica must stop, not guess."""


def encode_log_command(command: LogCommand) -> bytes:
    """Return the log payload."""
    return _PREFIX + _encoder.encode(command)


class LongWrites(NamedTuple):
    """A large write as its proposer holds it: each slice stays encoded until it is applied.

    ``payload`` is their entry of the log, one ``RowWrites`` (see ``encode_long``), which ends in
    slices without array headers. ``sizes`` has the number of writes and bytes of each.
    """

    commit_timestamp: int
    payload: bytes
    sizes: list[tuple[int, int]]

    def slices(self) -> Iterator[list[Write]]:
        """Decode the slices in order."""
        payload = memoryview(self.payload)
        start = len(payload) - sum(byte_count for _, byte_count in self.sizes)
        for count, byte_count in self.sizes:
            header = _ARRAY32.pack(_ARRAY32_TAG, count)
            yield decode_slice(header + payload[start : start + byte_count])
            start += byte_count


def encode_slice(writes: Sequence[Write]) -> bytes:
    """Return one of the parts of ``LongWrites`` and ``encode_long``: an array of its own."""
    return _encoder.encode(writes)


def decode_slice(payload: bytes) -> list[Write]:
    """Read what ``encode_slice`` has made."""
    return _slice_decoder.decode(payload)


def _array_header_bytes(count: int) -> int:
    if count < 1 << 4:
        return 1
    return 3 if count < 1 << 16 else 5


def encode_long(
    commit_timestamp: int, transaction_id: int, counts: Sequence[int], parts: Sequence[bytes]
) -> bytes:
    """Return the log payload of a ``RowWrites`` whose writes are encoded in slices already."""
    bare = [
        memoryview(part)[_array_header_bytes(count) :]
        for count, part in zip(counts, parts, strict=True)
    ]
    without = _encoder.encode(RowWrites(commit_timestamp, transaction_id, []))
    return b"".join((_PREFIX, without[:-1], _ARRAY32.pack(_ARRAY32_TAG, sum(counts)), *bare))


def long_writes(
    commit_timestamp: int, transaction_id: int, counts: Sequence[int], parts: Sequence[bytes]
) -> LongWrites:
    """Return writes that are encoded in slices already as one entry, for the log and to apply."""
    return LongWrites(
        commit_timestamp,
        encode_long(commit_timestamp, transaction_id, counts, parts),
        [(c, len(p) - _array_header_bytes(c)) for c, p in zip(counts, parts, strict=True)],
    )


def decode_log_command(payload: bytes) -> LogCommand:
    """Read a log payload; UnknownLogCommand when it is not one of ours."""
    if payload[:1] != _PREFIX:
        raise UnknownLogCommand(f"log command version {payload[:1]!r}")
    try:
        return _decoder.decode(memoryview(payload)[1:])
    except msgspec.MsgspecError as error:
        raise UnknownLogCommand(str(error)) from error
