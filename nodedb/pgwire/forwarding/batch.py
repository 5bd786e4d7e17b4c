"""A batch on its way to another node: its messages, where it may run, and whether it may be resent.

A batch is a simple Query, or everything up to a Sync. If all of it is known before it is sent, its
execution site can be worked out (``nodedb.session.plans.execution_site``). For any other batch the
worst is assumed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.codec import KEPT_BYTES_MAX, FrontendDecoder
from nodedb.pgwire.messages.errors import log_unless_expected
from nodedb.session import statement_sites
from nodedb.session.context.prepared import declared_type
from nodedb.session.plans.execution_site import ExecutionSite, changes_transaction
from nodedb.session.prepared_state import checksum_of
from nodedb.session.statement_sites import SitedStatement
from sql.ast.utility import (
    Begin,
    CommitStatement,
    EmptyStatement,
    Fetch,
    ResetVariable,
    Rollback,
    SetTransaction,
    SetVariable,
    ShowVariable,
)
from sql.errors import InvalidSqlStatementName, SqlError, SqlSyntaxError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from hashlib import blake2b

    from nodedb.pgwire.forwarding.block_ends import BlockEndWatch
    from nodedb.session.prepared_state import ParsedTexts
    from nodedb.session.session import Session
    from sql.ast.utility import Statement

_UNKNOWN: Final = SitedStatement(ExecutionSite.EFFECTS, None)
_FAILS_HERE: Final = SitedStatement(ExecutionSite.HERE, None)
_QUERY: Final = ord("Q")
_ANSWERED_ALONE: Final = frozenset(b"QFS")
"""Query and FunctionCall are answered by ReadyForQuery wherever they stand; so is a bad Sync."""
_QUERY_OFFSET: Final = 5
_SYNC: Final = b"S\0\0\0\x04"
_PARSE: Final = ord("P")
_CLOSE: Final = ord("C")
_FLUSH: Final = ord("H")
_TERMINATE: Final = ord("X")
_EXECUTING: Final = frozenset(b"EQF")
_COPY_ENDS: Final = frozenset(b"cf")
_PREPARES: Final = (m.Parse, m.DescribeStatement)
_FREE_IN_BLOCKS: Final = (
    Begin,
    CommitStatement,
    Rollback,
    SetTransaction,
    SetVariable,
    ResetVariable,
    ShowVariable,
    EmptyStatement,
)


class ClientBatch:
    """One batch. ``kept`` holds its messages as they were taken, while all of them fit."""

    relayed_digest: blake2b | None = None
    """Of what the client has got."""
    earlier_bytes = 0
    """How many of the ``relayed_bytes`` came from an earlier upstream."""
    _flush_count = 0
    _has_copied = False
    is_unasked = False
    """It was sent again although the client awaits nothing of it."""
    is_amid_message = False
    """The client has got the beginning of a message, and would take an error for its rest."""
    watch: BlockEndWatch | None = None
    """If it is set, the batch is closed behind the statement that ends its block."""
    is_cut = False
    """It ends with its block, and the client's own batch goes on."""

    def __init__(
        self, text: str, site: ExecutionSite, statements: Sequence[Statement | None] | None
    ) -> None:
        """Describe a batch. ``statements`` are those that it executes, or None if unknown."""
        self.text = text
        self.site = site
        self.statements = statements
        self.relations: tuple[int, ...] = ()
        """The relations that its queries read, if its execution site was worked out."""
        self.may_be_stale = False
        """The leader answers it only because this node's replicas cannot at the moment."""
        self.started_at = 0.0
        self.parsed: ParsedTexts = {}
        """What its Parse messages brought."""
        self.named: dict[str, tuple[str, tuple[int, ...]]] = {}
        """The text and the parameters' OIDs of the last Parse message for each statement name."""
        self.closed_names: list[str] = []
        """The prepared statements that its Close messages name."""
        self.kept: list[bytes] = []
        self.is_kept = True
        self.is_simple = False
        self.is_closed = False
        """Its end has been taken: what follows is another batch, or COPY data."""
        self.is_copying = False
        self.is_ended = False
        """The client sends no more, and the forwarded session knows that."""
        self.is_streaming = False
        """It has been sent before its end was there: what comes now is not kept for ever."""
        self.relayed_bytes = 0
        """How much of the answer the client has got."""
        self._kept_bytes = 0
        self.is_skipping = False
        self._unanswered_flushes = 0
        self._ends_in_flush = False

    def add(self, raw: bytes) -> None:
        """Note a message that was taken for it."""
        tag, self.is_unasked = raw[0], False
        self._ends_in_flush = tag == _FLUSH
        self._unanswered_flushes += self._ends_in_flush
        self._flush_count += self._ends_in_flush
        if self.is_copying:
            if tag in _COPY_ENDS:
                self.is_copying = False
                # In an extended query a Sync before the data was in vain; another one follows.
                self.is_closed = self.is_simple
                self._has_copied = True
        elif raw == _SYNC:
            self.is_closed, self.is_simple = True, False
        elif tag in _ANSWERED_ALONE and not self.is_skipping:
            self.is_closed = self.is_simple = True
        elif tag == _PARSE:
            self._note_raw_parse(raw)
        elif tag == _CLOSE and raw[_QUERY_OFFSET:].startswith(b"S"):
            name = raw[_QUERY_OFFSET + 1 : -1].decode(errors="replace")
            self.named.pop(name, None)
            self.closed_names.append(name)
        if tag in _EXECUTING:
            self.statements = None  # They may have been worked out before a COPY, or at a loss.
        self._kept_bytes += len(raw)
        if self.is_streaming and self._kept_bytes > KEPT_BYTES_MAX:
            self.is_kept = False
            self.kept.clear()
        elif self.is_kept:
            self.kept.append(raw)

    def add_whole(self, raw: bytes, messages: Sequence[m.FrontendMessage]) -> None:
        """Note all of a batch, in messages that are well-formed, the last one its end."""
        self.kept.append(raw)
        self._kept_bytes = len(raw)
        self.is_closed = True
        self.is_simple = isinstance(messages[-1], m.Query)
        for message in messages:
            if isinstance(message, m.Parse):
                self._note_parse(message)

    def add_packet(self, raw: bytes, *, is_simple: bool) -> None:
        """Note all of a batch that has no Parse message."""
        self.kept.append(raw)
        self.is_closed, self.is_simple = True, is_simple

    def cut(self) -> bytes:
        """Close an extended batch before its client has, and return the message that does so."""
        self.is_cut = self.is_closed = True
        return _SYNC

    def as_sent(self) -> bytes:
        """Return its messages for an upstream."""
        raw = b"".join(self.kept)
        return raw + _SYNC if self.is_cut and not self.is_simple else raw

    def query_text(self) -> str:
        """Return the text of a simple query whose execution site was never worked out."""
        if self.is_simple and self.kept and self.kept[0][0] == _QUERY:
            return self.kept[0][_QUERY_OFFSET:-1].decode(errors="replace")
        return ""

    @property
    def has_relayed(self) -> bool:
        """Tell whether the client has got some of the answer."""
        return self.relayed_bytes > 0

    @property
    def wants_more(self) -> bool:
        """Tell whether the next message belongs to it."""
        return self.is_copying or not self.is_closed

    def note_turn(self) -> None:
        """Note that everything before a Flush has been answered."""
        self._unanswered_flushes -= 1

    @property
    def is_clients_turn(self) -> bool:
        """Tell whether the client awaits nothing of it, and has not ended it either."""
        return self._ends_in_flush and not self._unanswered_flushes and not self.is_closed

    @property
    def may_be_resent(self) -> bool:
        """Tell whether its messages so far would get the same answer if they came at once."""
        if self.has_relayed and not (self.is_closed or self._ends_in_flush):
            return False  # The part that the client has got might not come before more is sent.
        return self.is_kept and not (self.is_copying or self._has_copied or self.is_ended)

    def note_resent(self) -> None:
        """Note that its answer begins again."""
        self.is_unasked = self.is_clients_turn
        self._unanswered_flushes, self.relayed_digest = self._flush_count, None
        self.earlier_bytes, self.is_skipping = self.relayed_bytes, False

    def skip_to_sync(self) -> None:
        """Note that the remote side skips to the next Sync, so a Query does not end the batch."""
        self.is_skipping = True
        if self.is_simple:
            self.is_closed = self.is_simple = False

    @property
    def begins_block(self) -> bool:
        """Tell whether it begins a transaction block and surely does not end one."""
        flags = [changes_transaction(each) for each in self.statements or ()]
        return any(begins for begins, _ in flags) and not any(ends for _, ends in flags)

    @property
    def may_commit(self) -> bool:
        """Tell whether it may commit the block that it began in."""
        if self.statements is None:
            return True
        return any(changes_transaction(each)[1] for each in self.statements)

    @property
    def may_commit_after_failure(self) -> bool:
        """Tell whether it may commit something although it began in a failed block."""
        statements = self.statements
        return statements is None or (len(statements) > 1 and self.may_commit)

    @property
    def only_rolls_back(self) -> bool:
        """Tell whether all it does is to end its block without effect."""
        statements = self.statements
        return bool(statements) and all(isinstance(each, Rollback) for each in statements or ())

    def _note_raw_parse(self, raw: bytes) -> None:
        decoder = FrontendDecoder()
        decoder.feed(raw)
        try:
            message = decoder.next_message()
        except SqlError:
            return
        if isinstance(message, m.Parse):
            self._note_parse(message)

    def _note_parse(self, message: m.Parse) -> None:
        text, oids = message.text, message.parameter_oids
        # Declared types count as ``declared_type`` reads them: not at all for unknown.
        read = tuple(0 if each is None else each.oid for each in map(declared_type, oids))
        self.parsed[checksum_of(text, read)] = text, oids
        self.named[message.statement] = text, tuple(oids)


class _SiteFinder:
    """Goes through the messages of an extended batch as they would be processed."""

    def __init__(self, session: Session) -> None:
        self._session = session.context
        self._is_in_block = session.context.block.state == "open"
        self._prepared: dict[str, SitedStatement] = {}
        self._portals: dict[str, SitedStatement] = {}
        self.site = ExecutionSite.HERE
        self.executed: list[SitedStatement] = []
        self.text = ""

    def add(self, message: m.FrontendMessage) -> None:
        """Take one message into account."""
        match message:
            case m.Parse(statement, text, parameter_oids):
                self.text = self.text or text
                self._prepared[statement] = self._placed_text(text, parameter_oids)
                if _is_described_elsewhere(self._prepared[statement]):
                    self.site = ExecutionSite.EFFECTS
            case m.Bind(portal, statement):
                self._portals[portal] = self._placed_name(statement)
                if portal and self._is_in_block:
                    self.site = ExecutionSite.EFFECTS  # It lives as long as the block.
            case m.Execute(portal, row_limit):
                sited = self._portals.get(portal, _UNKNOWN)
                if row_limit and self._is_in_block:
                    sited = _UNKNOWN
                self.executed.append(sited)
                self.site = max(self.site, sited.site)
            case m.DescribePortal(portal):
                if _is_described_elsewhere(self._portals.get(portal, _UNKNOWN)):
                    self.site = ExecutionSite.EFFECTS
            case m.DescribeStatement(statement):
                if _is_described_elsewhere(self._placed_name(statement)):
                    self.site = ExecutionSite.EFFECTS
            case m.CloseStatement() | m.ClosePortal() | m.Sync() | m.Flush():
                pass
            case _:
                self.site = ExecutionSite.EFFECTS

    def _placed_text(self, text: str, parameter_oids: Sequence[int]) -> SitedStatement:
        try:
            return statement_sites.site_of_parsed(self._session, text, parameter_oids)
        except SqlSyntaxError:
            return _FAILS_HERE
        except SqlError:
            return _UNKNOWN  # Perhaps the leader knows a newer catalog.

    def _placed_name(self, name: str) -> SitedStatement:
        found = self._prepared.get(name)
        if found is not None:
            return found
        try:
            sited = statement_sites.site_of_prepared(self._session, name)
        except InvalidSqlStatementName:
            return _FAILS_HERE
        except SqlError:
            return _UNKNOWN
        text = self._session.prepared[name].text
        self.text = self.text or text
        return sited


def _is_described_elsewhere(sited: SitedStatement) -> bool:
    """Tell whether this node may not know a statement's columns. FETCH has those of its cursor."""
    return sited is _UNKNOWN or isinstance(sited.statement, Fetch)


def unknown_batch() -> ClientBatch:
    """Return a batch of which nothing is known, so that the worst is assumed."""
    return ClientBatch("", ExecutionSite.EFFECTS, None)


def place_batch(
    session: Session, messages: Sequence[m.FrontendMessage], *, is_whole: bool
) -> ClientBatch:
    """Work out the execution site of a batch from its first messages, or all if it is whole.

    ``session`` is outside a block, or in one that has touched nothing.
    """
    try:
        return _place_messages(session, messages, is_whole=is_whole)
    except Exception as error:  # noqa: BLE001  the messages are not taken yet: it would come again
        log_unless_expected(error)
        return unknown_batch()


def _place_messages(
    session: Session, messages: Sequence[m.FrontendMessage], *, is_whole: bool
) -> ClientBatch:
    first = messages[0] if messages else None
    if isinstance(first, m.Query):
        return _place_query(session, first)
    placer = _SiteFinder(session)
    for message in messages:
        placer.add(message)
    if not is_whole or not isinstance(messages[-1], m.Sync):
        is_prepared_here = placer.site is ExecutionSite.HERE and _only_prepare(messages)
        site = ExecutionSite.HERE if is_prepared_here else ExecutionSite.EFFECTS
        return ClientBatch(placer.text, site, None)
    site = max(placer.site, _site(placer.executed))
    batch = ClientBatch(placer.text, site, _statements(placer.executed))
    batch.relations = _relations(placer.executed)
    return batch


def is_timed(raw: bytes) -> bool:
    """Tell whether a Query, Parse, Bind, Execute or FunctionCall starts ``statement_timeout``."""
    decoder = FrontendDecoder()
    decoder.feed(raw)
    return any(each[0] in b"QPBEF" for each in iter(decoder.take_raw, None))


def only_prepares(raw: bytes) -> bool:
    """Tell whether well-formed messages do nothing but prepare statements, up to a Flush."""
    decoder = FrontendDecoder()
    decoder.feed(raw)
    return _only_prepare(decoder.peek()[0]) and decoder.take_peeked() == raw


def _only_prepare(messages: Sequence[m.FrontendMessage]) -> bool:
    return (
        bool(messages)
        and isinstance(messages[-1], m.Flush)
        and all(isinstance(each, _PREPARES) for each in messages[:-1])
    )


def _place_query(session: Session, query: m.Query) -> ClientBatch:
    try:
        sited = session.place_text(query.text)
    except SqlError:
        # Its names may be known to the leader; what it does to transactions is known here.
        return ClientBatch(query.text, ExecutionSite.EFFECTS, statements_of(session, query.text))
    batch = ClientBatch(query.text, _site(sited), _statements(sited))
    batch.relations = _relations(sited)
    return batch


def _site(sited: Sequence[SitedStatement]) -> ExecutionSite:
    """Return where statements that come together may run.

    Each was placed as it would be at the beginning. Behind a BEGIN among them a savepoint is more
    than an error, and a query may give the transaction its snapshot.
    """
    site = max((each.site for each in sited), default=ExecutionSite.HERE)
    if any(isinstance(each.statement, Begin) for each in sited) and not all(
        isinstance(each.statement, _FREE_IN_BLOCKS) for each in sited
    ):
        site = max(site, ExecutionSite.LEADER)
    return site


def _relations(sited: Sequence[SitedStatement]) -> tuple[int, ...]:
    return tuple(relation_id for each in sited for relation_id in each.relations)


def _statements(sited: Sequence[SitedStatement]) -> list[Statement | None] | None:
    if any(each is _UNKNOWN for each in sited):
        return None
    return [each.statement for each in sited]


def statements_of(session: Session, text: str) -> list[Statement | None] | None:
    """Return the statements of a simple query's text, None when it does not parse."""
    try:
        return [each.statement for each in session.parse_simple(text)]
    except SqlError:
        return None


def statements_in(session: Session, batch: ClientBatch) -> list[Statement | None] | None:
    """Return the statements of a batch that was never analysed, or None if unknown."""
    if not batch.is_kept:
        return None
    decoder = FrontendDecoder()
    decoder.feed(b"".join(batch.kept))
    return statements_among(session, iter(decoder.next_message, None))


def statements_among(
    session: Session, messages: Iterable[m.FrontendMessage]
) -> list[Statement | None] | None:
    """Return the statements that a batch's messages execute, or None if unknown."""
    context = session.context
    texts: dict[str, str] = {}
    portals: dict[str, Statement | None] = {}
    executed: list[Statement | None] = []
    try:
        for message in messages:
            match message:
                case m.Parse(name, text):
                    texts[name] = text
                case m.Bind(portal, name) if name in texts:
                    rules = context.settings.rules
                    portals[portal] = context.node.plans.parse_one(texts[name], rules)
                case m.Bind(portal, name):
                    portals[portal] = context.prepared[name].statement
                case m.Execute(portal):
                    executed.append(portals[portal])
                case m.Query(text):
                    executed += [each.statement for each in session.parse_simple(text)]
                case m.FunctionCallMessage():
                    executed.append(None)
                case _:
                    pass
    except (SqlError, KeyError):
        return None
    return executed


def is_terminate(raw: bytes) -> bool:
    """Tell whether a message is the client's goodbye."""
    return raw[0] == _TERMINATE
