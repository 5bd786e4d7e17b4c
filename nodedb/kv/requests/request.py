"""The requests that a coordinator sends to a data group's leader, and their answers.

Every request except ``Read``, ``Scan`` and ``Status`` is idempotent: a repeat gets the same answer
as the first and has no further effect (PROTOCOL rule 17).

``lock_lease`` identifies the locks that the transaction holds at that leader, and is 0 before its
first lock. It distinguishes locks that were lost, through a leader change or silence, from the same
locks taken again by a late request (rules 3, 27, 33). ``transaction_id`` is a unique timestamp from
the transaction's past. ``issued`` is the newest timestamp that the coordinator knew when the commit
began, and a fresh one.

Between nodes, each is sent as the MessagePack of its tagged struct. The tags 3, 13, 15, 17, 18
and 21 of requests, and 10 of answers, are retired.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, Union

import msgspec

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.log_commands import Write
from nodedb.kv.recent_writes import Range
from nodedb.kv.requests.journal_requests import JournalPage, JournalRequest
from nodedb.kv.requests.move_requests import MoveAnswer, MoveRequest
from nodedb.kv.requests.range_requests import AggregateRanges, RangeItems, ScanRanges
from nodedb.kv.requests.request_locks import Locked as Locked  # noqa: PLC0414
from nodedb.kv.requests.request_locks import LockingAnswer, LockingRequest
from nodedb.kv.requests.request_locks import Release as Release  # noqa: PLC0414
from nodedb.kv.requests.request_locks import Touch as Touch  # noqa: PLC0414
from nodedb.kv.requests.request_locks import Unlock as Unlock  # noqa: PLC0414
from nodedb.kv.requests.sequence_requests import (
    DrawnValues,
    DrawValues,
    HomeSequenceRequest,
    SequenceStates,
)
from nodedb.kv.requests.snapshot_requests import AskSnapshot, SnapshotGrant
from nodedb.kv.requests.tail_requests import AskTail, TailPart

ExpectedValues = list[tuple[bytes, bytes | None]]
Modifications = tuple[tuple[int, int], ...]
"""As ``sql.planner.physical.PointModification.changes``."""


class Read(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """The payloads of keys as of a timestamp; the answer is ``Payloads``."""

    keys: tuple[bytes, ...]
    timestamp: int


class ReadXmins(Read, frozen=True, gc=False, array_like=True, tag=81):
    """The same with each row's ``xmin`` for its payload."""

    with_timestamps: bool = False
    """Whether the serial and the commit timestamp follow. Before 0.7.0 this field is ignored."""


class Get(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=22):
    """One key's payload as of a timestamp, -1: the newest. The answer is ``Payloads``."""

    key: bytes
    vshard: int
    timestamp: int = -1


class Scan(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """Up to ``limit`` rows of [start, end) as of a timestamp; the answer is ``Items``.

    Rows that a pushdown drops (``nodedb.kv.leader.pushdown``) may be left out. Then fewer may come,
    or none, before the range is at its end. If ``first`` is set, only that many rows are wanted, in
    the pushdown's order.
    """

    start: bytes
    end: bytes
    timestamp: int
    limit: int
    reverse: bool = False
    pushdown: bytes = b""
    values: bytes = b""
    first: int = 0


ReadPart = Union[Read, ScanRanges, AggregateRanges]


class ReadMany(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=132):
    """Several reads, all as of this timestamp; answer ``ManyAnswers``."""

    parts: list[ReadPart]
    timestamp: int


class ReadVersions(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=40):
    """Up to ``limit`` keys of [start, end), once all commits up to a timestamp are applied.

    The answer is ``Items`` of their newest versions as stored: with headers, and tombstones too.
    """

    start: bytes
    end: bytes
    timestamp: int
    limit: int


ChangesPlace = tuple[int, tuple[int, int]]
"""A leader's term, and a place in one of its change logs (``nodedb.kv.changes.change_log``)."""


class ReadChanges(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=41):
    """The keys of a table that were written after a place; the answer is ``ChangedKeys``.

    Like ``ReadVersions``, it waits until all commits up to the timestamp are applied.
    """

    start: bytes
    end: bytes
    timestamp: int
    place: ChangesPlace | None


class Commit(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=6):
    """Validate and commit a transaction in its only group, or its last; answer ``Ended``.

    ``timestamp`` is always 0, and only keeps the later fields in their places (rule 72).
    """

    transaction_id: int
    lock_lease: int
    issued: int
    snapshot: int
    """The timestamp at which the transaction has read."""
    writes: list[Write]
    reads: tuple[bytes, ...] = ()
    ranges: tuple[Range, ...] = ()
    unused_number: int = 0
    unused_flag: bool = False
    """These two keep the later fields at the places where 0.6.0 expects them."""
    epoch: int = 0
    """The epoch in which the transaction began."""
    renewed: int = 0
    """The newest timestamp known when this left; 0: the sender does not know ``BEFORE_TERM``."""
    groups: tuple[int, ...] = ()
    """The other participants. They have prepared with the same ``issued``, and this decides."""
    preconditions: ExpectedValues | None = None
    """Set for an optimistic write, which has no locks and never waits. It is refused with
    ``CONFLICT`` unless these keys hold these payloads and its written keys are unlocked."""
    modifications: Modifications = ()
    """The leader computes the one written row (``nodedb.kv.leader.read_modify_write``)."""
    timestamp_count: int = 0
    """If not 0, it takes so many timestamps for itself and commits at the last (ADR 0125)."""

    @property
    def open_until(self) -> int:
        """The last timestamp that it may get (PROTOCOL rule 85); a large one travels longer."""
        return self.renewed + COMMIT_SPAN + len(self.writes) * WRITE_SPAN + self.timestamp_count


class Prepare(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=7):
    """Validate a transaction in this group and log its intent; the answer is ``Prepared``."""

    transaction_id: int
    lock_lease: int
    issued: int
    snapshot: int
    primary: int
    writes: list[Write]
    reads: tuple[bytes, ...] = ()
    ranges: tuple[Range, ...] = ()
    spans: tuple[Range, ...] = ()
    """If its writes were staged: the ranges that contain them and its locks."""
    renewed: int = 0
    preconditions: ExpectedValues | None = None
    """This and ``renewed`` mean the same as in ``Commit``."""


class PrepareStaged(Prepare, frozen=True, gc=False, array_like=True, tag=170):
    """Prepare a long transaction whose chunks are to be applied one by one after its commit.

    ``spans`` contain only its writes, and ``locked`` its locks.
    """

    locked: tuple[Range, ...] = ()


class Stage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=19):
    """Keep some of a long transaction's writes aside, for its ``Prepare``; answer ``Locked``.

    Chunks are sent one after the other, numbered from 0. They last as long as the lock lease does.
    """

    transaction_id: int
    lock_lease: int
    number: int
    writes: list[Write]


class Decide(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=8):
    """To the primary: the transaction commits at a timestamp, 0: it does not. Answer ``Ended``.

    The answer says what was decided, which may be something else.
    """

    transaction_id: int
    commit_timestamp: int
    groups: tuple[int, ...]


class Finish(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=9):
    """To a participant: apply this decision. The answer is ``Ended``, once the rows are there."""

    transaction_id: int
    commit_timestamp: int


class Status(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=10):
    """To the primary, or the only group: what has become of a transaction? Answer ``Ended``.

    If the group does not know the transaction, it logs an abort record before it answers.
    """

    transaction_id: int
    is_alone: bool = False
    """It concerns this group alone."""
    known: int = 0
    """A timestamp from after the transaction's commit began: its prepare here may still come."""


class Forget(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=11):
    """To the primary: all participants have confirmed these outcomes."""

    transaction_ids: tuple[int, ...]


class Clear(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=12):
    """Drop all keys under these prefixes: no definition leads there any more."""

    prefixes: tuple[bytes, ...]


class NoteWrites(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=20):
    """Note which keys of these vshards are written from now on; without any, end the copy.

    ``copy_id`` is a timestamp that names the copy. A later one takes the place of an earlier one.
    The answer is ``Locked``, with the group's term in place of a lock lease.
    """

    copy_id: int
    vshards: tuple[int, ...] = ()


class TakeTimestamps(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=23):
    """To the metadata group: ``count`` consecutive timestamps; answer ``GivenTimestamps``."""

    count: int


class AskApplied(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=24):
    """Ask for an index that covers all acknowledged writes; the answer is ``AppliedUpTo``."""


Request = Union[
    DrawValues,
    HomeSequenceRequest,
    AskApplied,
    AskSnapshot,
    AskTail,
    TakeTimestamps,
    Read,
    ReadXmins,
    Get,
    Scan,
    ScanRanges,
    AggregateRanges,
    ReadMany,
    ReadVersions,
    ReadChanges,
    LockingRequest,
    Commit,
    Stage,
    Prepare,
    PrepareStaged,
    Decide,
    Finish,
    Status,
    Forget,
    Clear,
    NoteWrites,
    MoveRequest,
    JournalRequest,
]


class Payloads(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """Payloads in the order of the keys; None: absent."""

    payloads: list[bytes | None]


class Items(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """(key, payload) in order; ``bound`` is where to go on, None at the end."""

    items: list[tuple[bytes, bytes]]
    bound: bytes | None


class Groups(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=8):
    """Groups with the states of their aggregates; ``bound`` is where to go on, None at the end."""

    groups: list[Any]
    bound: bytes | None
    rows_read: int = 0


class ChangedKeys(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=40):
    """A page of keys with vshard and commit timestamp, None if unknown; and the next place."""

    changes: list[tuple[bytes, int, int]] | None
    place: ChangesPlace


class Extracted(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=9):
    """Rows in the form in which they are written; ``bound`` as of ``Items``."""

    rows: list[Write]
    bound: bytes | None


class Prepared(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """The transaction's intent is durable, and it will commit above ``bound`` or not at all."""

    bound: int


class Ended(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=5):
    """How it ended: the commit timestamp, 0 aborted, or one of ``UNDECIDED`` and those below."""

    outcome: int


class GivenTimestamps(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=11):
    """Timestamps from ``first`` on. Use them once ``index`` of the metadata group is applied."""

    first: int
    index: int


class AppliedUpTo(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=12):
    """The leader has applied this entry."""

    index: int


class Done(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=6):
    """The request was carried out, and has no result."""


class Refused(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=7):
    """The request was not carried out, and will not be; ``reason`` is one of the below.

    ``leader_id`` is the node that leads the group instead, or 0 if that is unknown.
    """

    reason: str
    leader_id: int = 0
    detail: str = ""
    blockers: tuple[int, ...] = ()
    """With ``NOT_SERVED``, a long transaction that is committing and worth waiting for."""


PartAnswer = Union[Payloads, RangeItems, Groups, Refused]


class ManyAnswers(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=131):
    """The answers to the first parts of a ``ReadMany``, at least to one."""

    answers: list[PartAnswer]


UNDECIDED: Final = -1
UNKNOWN: Final = -2
"""The leader was deposed while the entry was in flight; the next leader knows the outcome."""
FORGOTTEN: Final = -3
"""This request will have no effect, but an earlier attempt may have had one long ago."""

NOT_SERVED: Final = "not served"
"""This node does not lead the group, or not yet, or not for sure."""
LOCK_LEASE_OVER: Final = "tenure over"
"""The locks were lost, through a change of leader or because the heartbeats stopped."""
FENCED: Final = "fenced"
"""The sender's epoch or term has ended. The request was not examined, and whatever an earlier
attempt did still stands. A request to commit is told that outcome instead."""
MOVED: Final = "moved"
"""Its vshards have left the group, or are being moved: it is to be routed again."""
BEFORE_TERM: Final = "before the term"
"""The transaction has no locks here, so the request may be a late copy of one that an earlier
leader refused. It is accepted when resent with a newer timestamp. The same goes for a request that
has outlasted ``Commit.open_until``."""
COMMIT_SPAN: Final = pack_timestamp(4000)
WRITE_SPAN: Final = pack_timestamp(1)
CONFLICT: Final = "conflict"
"""Something it has read was changed, or is about to be."""
TOO_OLD: Final = "too old"
"""The versions at its timestamp may have been collected."""
ABORTED: Final = "aborted"
"""The transaction was aborted meanwhile."""
DISK_FULL: Final = "disk full"
NOT_PUSHED_DOWN: Final = "not sifted"
"""The pushdown fails on a row, or is of another release."""
DAMAGED: Final = "damaged"
"""No replica has a value that it needs. The detail is the space, a blank, and the key in hex."""
TOO_LONG: Final = "too long"
"""It does not fit into one entry of the log."""

Answer = Union[
    DrawnValues,
    SequenceStates,
    AppliedUpTo,
    SnapshotGrant,
    TailPart,
    GivenTimestamps,
    MoveAnswer,
    JournalPage,
    Payloads,
    Items,
    RangeItems,
    ManyAnswers,
    Groups,
    ChangedKeys,
    Extracted,
    LockingAnswer,
    Prepared,
    Ended,
    Done,
    Refused,
]
OnAnswer = Callable[[Answer | None], object]
"""Receives an answer. None means that none came, and the request may have been carried out."""
_encode = msgspec.msgpack.Encoder().encode
_request: msgspec.msgpack.Decoder[Request] = msgspec.msgpack.Decoder(Request)
_answer: msgspec.msgpack.Decoder[Answer] = msgspec.msgpack.Decoder(Answer)


class Unanswered(Exception):
    """No answer has come: the request may have been carried out, or may still be."""


class UnknownRequest(Exception):
    """A message cannot be decoded: it is foreign, or from a newer version."""


def encode(message: Request | Answer) -> bytes:
    """Return a message's wire encoding."""
    return _encode(message)


def decode_request(payload: bytes) -> Request:
    """Read a request. Raises UnknownRequest."""
    try:
        return _request.decode(payload)
    except msgspec.MsgspecError as error:
        raise UnknownRequest(str(error)) from error


def decode_answer(payload: bytes) -> Answer:
    """Read an answer. Raises UnknownRequest."""
    try:
        return _answer.decode(payload)
    except msgspec.MsgspecError as error:
        raise UnknownRequest(str(error)) from error
