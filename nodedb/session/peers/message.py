"""Messages between a gateway and its forwarded session, in an ``EXECUTE_AT_HOME`` stream.

A chunk is one frame: ``kind:1 | header_bytes:uint32 | header | data``; the header is MessagePack
and empty for most kinds, the data are messages of PostgreSQL's protocol as they stand. What does
not fit into a frame comes in several: DATA behind a BATCH, PART before all others. Behind anything
but a PART the messages are whole, so the client may be told that the forwarded session is lost.
A gateway therefore keeps the PARTs back if it has room for them.

From the gateway::

    BATCH     a batch begins; its messages, as far as they have come
    DATA      more of them
    CANCEL    the running statement is to fail
    PING      is anybody there?
    EFFECT    the gateway will not run the batch again

From the forwarded session::

    DATA      what the client is to get
    PART      the beginning of that
    COPY_IN   as DATA; COPY data are awaited
    SKIP      after an error: nothing but a Sync ends the batch now
    TURN      everything before a Flush amid the batch is answered
    HOLD, GO  send no more data for now, or again
    END       as DATA; the batch is over
    REFUSED   nothing of the batch has happened now; the stream is of no more use
    PONG      the answer to PING
    LOG       an event for the gateway's log, or a part of one
    EFFECT    the batch is about to have an effect outside its transaction, and awaits EFFECT
    DISMISS   the upstream drains, and has nothing of the session; the gateway closes the stream

A frame whose header makes it too long for a chunk is cut into pieces
(``nodedb.pgwire.forwarding.channel``). Headers are arrays, so a field that is called ``unused``
keeps the later ones in the places where release 0.6.0 has them.

The stream's request is a ``Prime``. When the forwarded session finishes the stream in order, the
session is over; when it breaks, the forwarded session is lost, and with it what it had open. HOLD
is not left to the stream's window, for CANCEL and PING have to get through.
"""

import struct
from typing import Any, Final

import msgspec

BATCH: Final = ord("B")
DATA: Final = ord("D")
CANCEL: Final = ord("X")
PING: Final = ord("P")
COPY_IN: Final = ord("G")
END: Final = ord("E")
REFUSED: Final = ord("R")
PONG: Final = ord("p")
SKIP: Final = ord("S")
PART: Final = ord("T")
TURN: Final = ord("F")
HOLD: Final = ord("H")
GO: Final = ord("O")
LOG: Final = ord("L")
EFFECT: Final = ord("Y")
DISMISS: Final = ord("Z")
KINDS: Final = frozenset(
    (
        BATCH,
        DATA,
        PART,
        CANCEL,
        PING,
        COPY_IN,
        SKIP,
        TURN,
        HOLD,
        GO,
        END,
        REFUSED,
        PONG,
        LOG,
        EFFECT,
        DISMISS,
    )
)

_prefix = struct.Struct("!BI")
FRAME_PREFIX_BYTES: Final = _prefix.size
FRAME_DATA_BYTES_MAX: Final = 256 * 1024
"""Of one frame. Smaller than a chunk may be: what is in flight is held by both sides."""
DATA_PREFIX: Final = _prefix.pack(DATA, 0)
PART_PREFIX: Final = _prefix.pack(PART, 0)
PING_FRAME: Final = _prefix.pack(PING, 0)
PONG_FRAME: Final = _prefix.pack(PONG, 0)
SKIP_FRAME: Final = _prefix.pack(SKIP, 0)
TURN_FRAME: Final = _prefix.pack(TURN, 0)
HOLD_FRAME: Final = _prefix.pack(HOLD, 0)
EFFECT_FRAME: Final = _prefix.pack(EFFECT, 0)
DISMISS_FRAME: Final = _prefix.pack(DISMISS, 0)
GO_FRAME: Final = _prefix.pack(GO, 0)

GIVEN_UP: Final = "the session goes on elsewhere, or is over"
"""Why a gateway aborts a stream that has not failed."""
LOCKS_LOST: Final = "the lost run's row locks have ended"
"""Why an upstream refuses a journal that no other one could run either."""


class BadFrame(Exception):
    """The other side sent what is no frame; the stream is given up."""


class SettingsState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A session's variables: what RESET goes back to, what was SET, SET LOCAL, how to undo it."""

    defaults: dict[str, str]
    session: dict[str, str]
    local: dict[str, str]
    undo: tuple[tuple[str, str | None, str | None], ...]
    """(name, value before, local value before), the newest last."""
    custom: tuple[str, ...]


class PreparedState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A prepared statement.

    ``is_sql``: made by PREPARE, which stands in the text. Where the text is left out, the gateway
    has it: that of a Parse message of the batch, with this ``checksum``.
    """

    name: str
    text: str
    parameter_oids: tuple[int, ...]
    is_sql: bool
    prepared_at: int
    checksum: int = 0
    shape: int = 0
    """A checksum of the columns that the client expects, 0 if that is not known."""
    literal_settings: tuple[str, str, str, int, tuple[str, ...]] | None = None
    """The fields of ``nodedb.session.context.prepared.LiteralSettings``."""
    settled_oids: tuple[int, ...] = ()
    """The types by which the client encodes the parameters, if it has not declared them all."""
    enum_literals: tuple[tuple[tuple[int, int, str], ...], tuple[int, ...], int] | None = None
    """The fields of ``sql.binder.literals.enum_literals.EnumLiterals``."""
    rules: tuple[bool, bool, bool, bool, str] | None = None
    """The fields of the ``sql.parser.rules.Rules`` by which the text was parsed."""
    place: tuple[int, int] | None = None
    """For a PREPARE within a longer text: which of the ``sources`` that is, and its offset."""


class SequenceState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What currval and lastval return; ``last`` is a sequence's id, 0 for none."""

    values: dict[int, int]
    last: int
    cached: dict[int, tuple[int, int, int]] | None = None
    """By storage: the first unused value of a CACHE, the step and the count. None: not told."""


class BlockSnapshot(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The one snapshot of a block above READ COMMITTED."""

    timestamp: int
    schema_version: int
    """That of the catalog at the timestamp."""
    reads: list[tuple[int, list[bytes], list[tuple[bytes, bytes]]]]
    """Under SERIALIZABLE: each group, with the keys and the ranges that were read there."""


class BlockState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A transaction block that has at most read; its modes are variables."""

    started_at: int
    has_snapshot: bool
    relations: tuple[int, ...] = ()
    """Those that it has locked to read them, in that order."""
    savepoints: list[tuple[str, int, int]] | None = None
    snapshot: BlockSnapshot | None = None


class ReadingBlock(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A block that has only read and has no cursor: all that its gateway needs to go on with it."""

    started_at: int
    has_snapshot: bool
    snapshot: int
    """The timestamp of all its statements; 0 under READ COMMITTED."""
    is_serializable: bool
    relations: tuple[int, ...]
    """Those that it has locked, in that order."""
    savepoints: list[tuple[str, int, int]] | None
    variables: tuple[SettingsState, int, int] | None
    """With the ids of its session user and role. None if the gateway has them already."""


class BlockNote(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What a batch of an open block has read at, locked and drawn, for its gateway's journal."""

    started_at: int
    snapshot: int
    """A timestamp at which it would read the same again."""
    holder: tuple[int, int, int, dict[int, int]] | None
    """The transaction's name, its epoch, a timestamp before its locks, and its lock leases."""
    rows: list[tuple[bytes, int, int]]
    """The key, the group and the mode of each new row lock."""
    relations: list[int]
    has_all_rows: bool
    """Locks were given back, so ``rows`` lists all that remain."""
    drawn: list[tuple[str | int, Any]]
    is_snapshot: bool
    has_savepoints: bool
    has_other_locks: bool
    """It has DDL, whose locks no later run inherits."""
    advisory: tuple[int, list[tuple[tuple[str | int, ...], int]]] | None
    """The upstream's epoch, and each advisory lock of the transaction with its mode."""
    number: int
    """Its id in SQL, or 0."""
    is_void: bool = False
    """It has left nothing but an error that need not come again, such as a timeout."""
    has_read_past: bool = False
    """It was run again, at the snapshots of the lost run."""


class LostRun(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What an upstream needs before it runs a journal."""

    started_at: int
    holder: tuple[int, int, int, dict[int, int]] | None
    rows: dict[bytes, tuple[int, int]]
    """The group and the mode of each row lock."""
    may_read_past: bool
    needs_locks: bool
    """It may read at the old snapshots only if it inherits all locks."""
    base: ReadingBlock | None
    """The block before the journal's first batch, unless that batch begins it."""
    reads: list[tuple[int, list[bytes], list[tuple[bytes, bytes]]]]
    """The read sets of that block, as in ``BlockSnapshot``."""
    state: "SessionState"
    """What takes the session back to before that batch."""


class ReplayStep(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Says that a batch comes from a journal. The first one has the lost run."""

    snapshot: int
    drawn: list[tuple[str | int, Any]]
    number: int
    """The id that the transaction has after this batch; 0: it has none, or needs a new one."""
    is_last: bool
    run: LostRun | None


class GatewayFacts(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What an upstream needs to show a session its client's node. It asks for the rest."""

    node_id: int
    started_us: int
    given_at_start: tuple[str, ...]
    """The variables whose default comes from the database, the role or the client."""
    tcp_options: dict[str, tuple[str, str]]
    """By name: the variable's value, and what the client's socket has with that value."""


class SessionState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What changed of a session's state since the other side saw it; None: nothing of that kind."""

    settings: SettingsState | None = None
    prepared: tuple[PreparedState, ...] = ()
    dropped: tuple[str, ...] = ()
    channels: tuple[str, ...] | None = None
    sequences: SequenceState | None = None
    roles: tuple[int, int] | None = None
    """The ids of the session user and the current role. The variables have only their names."""
    gateway: GatewayFacts | None = None
    """Only in the request that opens a stream."""
    defaults: dict[str, str] | None = None
    """The defaults that have changed at the gateway while the upstream had a block."""
    sources: tuple[str, ...] = ()
    named_cursors: int | None = None
    random: tuple[int, ...] | None = None


class Prime(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The request that opens a stream: it names the session to continue."""

    process_id: int
    login_user_id: int
    database_id: int
    peer: str
    backend_start: int
    state: SessionState
    server_address: str = ""
    """Where the client has connected to."""
    epoch: int = 0
    """The gateway's epoch."""
    system_user: str = ""
    hears_effects: bool = False
    """Every gateway sets it, because an upstream of release 0.6.0 sends EFFECT frames only then."""


class Recorded(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """The answer of a request as its commit records it: messages, what currval has become."""

    data: bytes
    sequences: SequenceState | None = None
    sent_bytes: int = 0
    """How much of the answer had been sent before ``data``."""
    variables: dict[str, str] | None = None
    """What SET has given the session, if the transaction has set anything."""
    pinned: str = ""
    """Why the session cannot go on without its upstream, "" if it can."""
    rest: SessionState | None = None
    """The other parts of the state that the request has changed."""
    is_partial: bool = False
    """A procedure has committed midway, and there is no answer yet."""


class AcquiredState(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """What a session has acquired at its upstream, in that process's ``epoch``, for its gateway."""

    epoch: int
    advisory_locks: tuple[tuple[tuple[int, ...], bool, int], ...]
    """(key, whether it is shared, how often it was taken)."""
    has_on_commit_tables: bool
    random: tuple[int, ...]


class BatchBegin(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Header of BATCH. ``elapsed_ms``: how much of its time the first statement has used up."""

    number: int
    state: SessionState | None = None
    block: BlockState | None = None
    elapsed_ms: int = 0
    unused_request: None = None
    trace: str = ""
    """W3C ``traceparent`` of the client's request, where that is traced."""
    at_home: tuple[int, int, int] | None = None
    """Vshard, slot and number of a request to an upstream (``nodedb.txn.home_requests``)."""
    unused_number: int = 0
    unused_flag: bool = False
    hint: bytes = b""
    """The tenant that the gateway has found in an index (``nodedb.session.execution.tenants``)."""
    round_trips: int = 0
    """Those that this has taken, for the statement's statistics."""
    is_journaled: bool = False
    """The gateway wants a ``BlockNote`` if the batch leaves a block open."""
    ends_in_commit: bool = False
    """The request may end in a COMMIT, and has to record the answer up to there."""
    replay: ReplayStep | None = None
    statement_range: tuple[int, int | None] | None = None
    """Start and stop of those statements of a simple query that are to run."""


class BatchEnd(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Header of END.

    ``number`` is that of the batch. It is 0 for what came behind a batch that had ended already, in
    a COPY that had failed: the answer is passed on, and no batch has ended. ``status`` is
    ReadyForQuery's letter. ``catalog_index`` is the newest catalog change that the batch committed,
    0 for none. ``timestamp`` is at least what the session has read or written up to. ``pinned``
    says why the session cannot go to another upstream, "" if it can. ``holds_locks`` says that the
    session or its transaction keeps advisory locks there.
    """

    number: int
    status: str
    state: SessionState | None
    catalog_index: int
    timestamp: int
    pinned: str
    acquired: AcquiredState | None = None
    holds_locks: bool = False
    unused_texts: tuple[str, ...] = ()
    reading: ReadingBlock | None = None
    slot_vshard: int | None = None
    """A vshard that the open block has written, so that a slot there adds no group to COMMIT."""
    note: BlockNote | None = None
    has_rest: bool = False
    """A simple query has reached the stop of its ``statement_range`` without an error."""


class Cancel(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Header of CANCEL: the text of the error that the running statement is to fail with."""

    message: str


class RefusalHeader(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Header of REFUSED.

    ``is_open``: the request may be committed, or will be; its slot tells. ``is_unavailable``: other
    batches would be refused too. For a journal's first batch, ``is_open`` says that the lost run's
    locks may have been inherited.
    """

    reason: str
    is_open: bool = False
    unused_flag: bool = False
    is_unavailable: bool = False


class LogPart(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Header of LOG, whose data are the event's text in UTF-8."""

    logger: str
    level: int
    is_last: bool


Header = BatchBegin | BatchEnd | Cancel | RefusalHeader | LogPart
_HEADERS: Final[dict[int, msgspec.msgpack.Decoder[Header]]] = {
    BATCH: msgspec.msgpack.Decoder(BatchBegin),
    CANCEL: msgspec.msgpack.Decoder(Cancel),
    END: msgspec.msgpack.Decoder(BatchEnd),
    REFUSED: msgspec.msgpack.Decoder(RefusalHeader),
    LOG: msgspec.msgpack.Decoder(LogPart),
}
_prime = msgspec.msgpack.Decoder(Prime)
_recorded = msgspec.msgpack.Decoder(Recorded)
_encode = msgspec.msgpack.Encoder().encode


def encode_prime(prime: Prime) -> bytes:
    """Return a stream's request."""
    return _encode(prime)


def decode_prime(payload: bytes) -> Prime:
    """Read a stream's request. Raises BadFrame."""
    try:
        return _prime.decode(payload)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise BadFrame(f"a request is no session's state: {error}") from error


def encode_recorded(recorded: Recorded) -> bytes:
    """Return what the log keeps of an answer."""
    return _encode(recorded)


def decode_recorded(answer: bytes) -> Recorded:
    """Read what the log has kept of an answer; it is our own."""
    return _recorded.decode(answer)


def frames(kind: int, header: Header | None, data: bytes) -> list[bytes]:
    """Return one frame, or as many as the data take."""
    encoded = b"" if header is None else _encode(header)
    limit = FRAME_DATA_BYTES_MAX
    if len(data) <= limit:
        return [_prefix.pack(kind, len(encoded)) + encoded + data]
    if kind in (BATCH, DATA):
        # What a batch's header says comes first; its messages need not be whole.
        rest = [DATA_PREFIX + data[start : start + limit] for start in range(0, len(data), limit)]
        return rest if kind == DATA else [_prefix.pack(kind, len(encoded)) + encoded, *rest]
    cut = (len(data) - 1) // limit * limit
    parts = [PART_PREFIX + data[start : start + limit] for start in range(0, cut, limit)]
    return [*parts, _prefix.pack(kind, len(encoded)) + encoded + data[cut:]]


def output_frames(data: bytes) -> list[bytes]:
    """Return the frames of what a client is to get, whole messages."""
    limit = FRAME_DATA_BYTES_MAX
    if len(data) <= limit:
        return [DATA_PREFIX + data]
    cut = (len(data) - 1) // limit * limit
    parts = [PART_PREFIX + data[start : start + limit] for start in range(0, cut, limit)]
    return [*parts, DATA_PREFIX + data[cut:]]


def decode_frame(chunk: bytes) -> tuple[int, Header | None, bytes]:
    """Return (kind, header, data). Raises BadFrame."""
    if chunk.startswith(DATA_PREFIX):
        return DATA, None, chunk[FRAME_PREFIX_BYTES:]
    if len(chunk) < FRAME_PREFIX_BYTES:
        raise BadFrame(f"a frame of {len(chunk)} bytes")
    kind, header_bytes = _prefix.unpack_from(chunk)
    end = FRAME_PREFIX_BYTES + header_bytes
    if kind not in KINDS or end > len(chunk):
        raise BadFrame(f"a frame of unknown kind {kind}, or cut short")
    decoder = _HEADERS.get(kind)
    if decoder is None:
        return kind, None, chunk[end:]
    try:
        return kind, decoder.decode(chunk[FRAME_PREFIX_BYTES:end]), chunk[end:]
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise BadFrame(f"a bad header in a frame of kind {kind}: {error}") from error
