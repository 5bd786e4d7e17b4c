"""What a coordinator asks of the leader of a data group, and what it answers.

Every request but ``Read``, ``Scan`` and ``Status`` is made so that it may be sent again: the second
one is answered as the first was, and does nothing more (PROTOCOL rule 17). ``lock_lease`` names
what the transaction holds there, 0 before its first lock: locks that were lost, with their leader
or by silence, are not those that a late request took again (rules 3, 27, 33). ``transaction_id`` is
a timestamp of its past, which nobody else was given. ``issued`` is the newest timestamp its
coordinator knew when the commit began, and a fresh one.

Form between nodes: MessagePack of the tagged struct.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, Union

import msgspec

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.journal_requests import JournalPage, JournalRequest
from nodedb.kv.log_commands import Write
from nodedb.kv.move_requests import MoveAnswer, MoveRequest
from nodedb.kv.recent_writes import Range
from nodedb.kv.request_locks import Lock as Lock  # noqa: PLC0414
from nodedb.kv.request_locks import Locked as Locked  # noqa: PLC0414
from nodedb.kv.request_locks import LockingAnswer, LockingRequest
from nodedb.kv.request_locks import Release as Release  # noqa: PLC0414
from nodedb.kv.request_locks import Touch as Touch  # noqa: PLC0414
from nodedb.kv.request_locks import Unlock as Unlock  # noqa: PLC0414
from nodedb.kv.sequence_requests import DrawnValues, DrawValues

ExpectedValues = list[tuple[bytes, bytes | None]]
Modifications = tuple[tuple[int, int], ...]
"""As ``sql.planner.physical.PointModification.changes``."""


class Read(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=1):
    """The payloads of keys as of a timestamp; the answer is ``Payloads``."""

    keys: tuple[bytes, ...]
    timestamp: int


class ReadXmins(Read, frozen=True, gc=False, array_like=True, tag=81):
    """The same with each row's ``xmin`` for its payload; since cluster version 9."""


class Get(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=22):
    """One key's payload as of a timestamp, -1: the newest. The answer is ``Payloads``."""

    key: bytes
    vshard: int
    timestamp: int = -1


class Look(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=15):
    """The newest versions of keys, which nobody keeps from changing; the answer is ``Locked``."""

    keys: tuple[bytes, ...]


class Scan(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=2):
    """Up to ``limit`` rows of [start, end) as of a timestamp; the answer is ``Items``.

    Rows that a pushdown drops (``nodedb.kv.leader.pushdown``) may be left out. Then fewer may come,
    or none, before the range is at its end. With ``first`` only so many are wanted, in the
    pushdown's order.
    """

    start: bytes
    end: bytes
    timestamp: int
    limit: int
    reverse: bool = False
    pushdown: bytes = b""
    values: bytes = b""
    first: int = 0


class Aggregate(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=16):
    """The rows of [start, end) as of a timestamp, grouped by a pushdown; the answer is ``Groups``.

    Refused with ``NOT_PUSHED_DOWN`` when they must be read instead.
    """

    start: bytes
    end: bytes
    timestamp: int
    pushdown: bytes
    values: bytes


class ReadVersions(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=40):
    """Up to ``limit`` keys of [start, end), once all that commits up to a timestamp is there.

    The answer is ``Items`` of their newest versions as stored: with headers, and tombstones too.
    """

    start: bytes
    end: bytes
    timestamp: int
    limit: int


ChangesPlace = tuple[int, tuple[int, int]]
"""A leader's term, and a place in one of its change logs (``nodedb.kv.change_log``)."""


class ReadChanges(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=41):
    """A table's keys written behind a place, likewise; the answer is ``ChangedKeys``."""

    start: bytes
    end: bytes
    timestamp: int
    place: ChangesPlace | None


class Extract(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=17):
    """The rows of vshards in [start, end) as of a timestamp; the answer is ``Extracted``."""

    vshards: tuple[int, ...]
    start: bytes
    end: bytes
    timestamp: int


class Commit(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=6):
    """Validate and commit a transaction in its only group, or its last; answer ``Ended``.

    ``timestamp`` is sent by nodes of wire versions up to 6, and never used (rule 72).
    """

    transaction_id: int
    lock_lease: int
    issued: int
    snapshot: int
    """What it has read was read at this timestamp."""
    writes: list[Write]
    reads: tuple[bytes, ...] = ()
    ranges: tuple[Range, ...] = ()
    timestamp: int = 0
    is_gateway: bool = False
    epoch: int = 0
    """In which the transaction began, where every process coordinates."""
    renewed: int = 0
    """The newest timestamp known when this left; 0: the sender does not know ``BEFORE_TERM``."""
    groups: tuple[int, ...] = ()
    """The other groups: it is prepared there, with the same ``issued``, and this decides."""
    preconditions: ExpectedValues | None = None
    """It has no locks, and waits for nobody: ``CONFLICT`` unless these keys hold these payloads,
    and nobody has locked what it writes."""
    modifications: Modifications = ()
    """Its one row is made by the leader (``nodedb.kv.leader.read_modify_write``)."""

    @property
    def open_until(self) -> int:
        """The last timestamp that it may get (PROTOCOL rule 85); a large one travels longer."""
        return self.renewed + COMMIT_SPAN + len(self.writes) * WRITE_SPAN


class Prepare(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=7):
    """Validate a transaction's part in this group, and keep it; the answer is ``Prepared``."""

    transaction_id: int
    lock_lease: int
    issued: int
    snapshot: int
    primary: int
    writes: list[Write]
    reads: tuple[bytes, ...] = ()
    ranges: tuple[Range, ...] = ()
    spans: tuple[Range, ...] = ()
    """Where its writes were staged: they, and its locks, lie within these."""
    renewed: int = 0
    preconditions: ExpectedValues | None = None
    """Both as of ``Commit``."""


class Stage(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=19):
    """Keep some of a long transaction's writes aside, for its ``Prepare``; answer ``Locked``.

    Pieces come one after the other, numbered from 0. They last as long as the lock lease does.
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
    """To the others: this was decided. Answer ``Ended``, once it is applied."""

    transaction_id: int
    commit_timestamp: int


class Status(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=10):
    """To the primary, or the only group: what has become of a transaction? Answer ``Ended``.

    If nothing is known, nothing will come of it any more.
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


class Fence(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=13):
    """The coordinator of this term is the only one from now on.

    When it is answered, nothing that earlier ones have asked for comes any more, but what they had
    prepared may be decided yet.
    """

    leader_term: int


class Bar(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=18):
    """No gateway transaction that began at or below this timestamp locks or commits any more.

    When it is answered, what they have committed is there to be read.
    """

    timestamp: int


class NoteWrites(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=20):
    """Note which keys of these vshards are written from now on; of none: the copy is over.

    ``copy_id`` is a timestamp that names the copy. A later one takes the place of an earlier one.
    The answer is ``Locked``, with the group's term in place of a lock lease.
    """

    copy_id: int
    vshards: tuple[int, ...] = ()


class FenceVshards(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=21):
    """Let only this transaction write vshards, which it moves; the answer is ``CaughtUp``.

    ``copy_id`` is that of ``NoteWrites`` in the group which they leave, 0 where they arrive.
    ``term`` is of its answer: a later leader that got it late has not noted everything.
    """

    transaction_id: int
    vshards: tuple[int, ...]
    copy_id: int = 0
    term: int = 0


class TakeTimestamps(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=23):
    """To the metadata group: so many timestamps in a row. The answer is ``GivenTimestamps``."""

    count: int


class AskApplied(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=24):
    """How far must a replica have come to have all that is acknowledged? ``AppliedUpTo``."""


Request = Union[
    DrawValues,
    AskApplied,
    TakeTimestamps,
    Read,
    ReadXmins,
    Get,
    Look,
    Scan,
    Aggregate,
    ReadVersions,
    ReadChanges,
    Extract,
    LockingRequest,
    Commit,
    Stage,
    Prepare,
    Decide,
    Finish,
    Status,
    Forget,
    Clear,
    Fence,
    Bar,
    NoteWrites,
    FenceVshards,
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


class ChangedKeys(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=40):
    """A page of keys with vshard and commit timestamp, None if unknown; and the next place."""

    changes: list[tuple[bytes, int, int]] | None
    place: ChangesPlace


class Extracted(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=9):
    """Rows in the form in which they are written; ``bound`` as of ``Items``."""

    rows: list[Write]
    bound: bytes | None


class CaughtUp(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=10):
    """What the keys hold that were written since the copy began, final under the lock lease."""

    lock_lease: int
    rows: list[Write]


class Prepared(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=4):
    """The transaction's part is durable; it commits above ``bound``."""

    bound: int


class Ended(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=5):
    """How it ended: the commit timestamp, 0 aborted, or one of ``UNDECIDED`` and those below."""

    outcome: int


class GivenTimestamps(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=11):
    """They may be used once ``index`` of the metadata group is applied."""

    first: int
    index: int


class AppliedUpTo(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=12):
    """The leader has applied this entry."""

    index: int


class Done(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=6):
    """There is nothing to tell."""


class Refused(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=7):
    """The request was not carried out, and will not be; ``reason`` is one of the below.

    ``leader_id``: who leads the group instead, 0 if that is not known.
    """

    reason: str
    leader_id: int = 0
    detail: str = ""
    blockers: tuple[int, ...] = ()
    """Of a lock that is not to be had yet: the transactions in the way. With ``NOT_SERVED``: a
    long one whose commit is going on, and worth waiting for."""


UNDECIDED: Final = -1
UNKNOWN: Final = -2
"""The leader was deposed while the entry was on its way: the next one knows."""
FORGOTTEN: Final = -3
"""This request will have no effect; an earlier one of the same may have had, long ago."""

NOT_SERVED: Final = "not served"
"""This node does not lead the group, or not yet, or not for sure."""
LOCK_LEASE_OVER: Final = "tenure over"
"""The locks were lost with an earlier leader, or by silence."""
FENCED: Final = "fenced"
"""Another node coordinates the transactions by now. Nothing was looked at: what an earlier try of
the same request has done is as it was. Who wants to commit is told that in place of this."""
MOVED: Final = "moved"
"""Its vshards have left the group, or are being moved: it is to be routed again."""
BEFORE_TERM: Final = "before the term"
"""It has no locks here, and may be a late copy of what an earlier leader has refused. It is taken
when it comes again with a newer timestamp. So is one that has outlasted ``Commit.open_until``."""
COMMIT_SPAN: Final = pack_timestamp(4000)
WRITE_SPAN: Final = pack_timestamp(1)
CONFLICT: Final = "conflict"
"""Something it has read was changed, or is about to be."""
TOO_OLD: Final = "too old"
"""The versions at its timestamp may have been collected."""
LOCK_TIMEOUT: Final = "lock timeout"
DEADLOCK: Final = "deadlock"
ABORTED: Final = "aborted"
"""Somebody has decided so meanwhile."""
DISK_FULL: Final = "disk full"
NOT_PUSHED_DOWN: Final = "not sifted"
"""The pushdown fails on a row, or is of another release."""
TOO_LONG: Final = "too long"
"""It does not fit into one entry of the log."""

Answer = Union[
    DrawnValues,
    AppliedUpTo,
    GivenTimestamps,
    MoveAnswer,
    JournalPage,
    Payloads,
    Items,
    Groups,
    ChangedKeys,
    Extracted,
    LockingAnswer,
    CaughtUp,
    Prepared,
    Ended,
    Done,
    Refused,
]
OnAnswer = Callable[[Answer | None], object]
"""Hears an answer; None: none has come, and the request may have been carried out."""
_encode = msgspec.msgpack.Encoder().encode
_request: msgspec.msgpack.Decoder[Request] = msgspec.msgpack.Decoder(Request)
_answer: msgspec.msgpack.Decoder[Answer] = msgspec.msgpack.Decoder(Answer)


class Unanswered(Exception):
    """No answer has come: the request may have been carried out, or may still be."""


class UnknownRequest(Exception):
    """What came is none of ours, or of a newer version."""


def encode(message: Request | Answer) -> bytes:
    """Return the form between nodes."""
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
