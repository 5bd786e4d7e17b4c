"""A replication connection: its commands, and the stream of changes that START_REPLICATION begins.

The stream is a COPY in both directions. Down go XLogData, each with one message of the output
plugin, and keepalives, which tell how far the slot has been read; up come status updates, which
tell what the subscriber has made durable and need not get again. Nothing is read from the slot
while the socket is full.

Source: PostgreSQL docs, "Streaming Replication Protocol".
"""

from __future__ import annotations

import logging
import struct
from collections import deque
from typing import TYPE_CHECKING, Final, cast

from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.session.context.api import FrontEndSession, Result
from nodedb.session.context.attachments import Attachment
from nodedb.session.context.replication_progress import SenderProgress, WalSender
from nodedb.session.statements.replication.answers import answer
from nodedb.session.statements.replication.commands import (
    StartReplication,
    is_command,
    parse_command,
)
from nodedb.session.statements.replication.decoding import open_slot, require_replication
from sql.errors import ActiveSqlTransaction, ProtocolViolation

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.connection import Connection
    from nodedb.pgwire.wire import ClientWire
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.context import SessionContext
    from nodedb.session.session import Session
    from nodedb.session.statements.replication.decoding import Decoded, SlotReader
    from nodedb.txn.transaction import Transaction

_LOGGER: Final = logging.getLogger("nodedb.pgwire")
_COPY_BOTH: Final = b"W\0\0\0\x07\0\0\0"
_POSITION_SECONDS: Final = 1.0
"""How often a subscriber that gets no changes is told how far it has come nonetheless."""
_LOOKS_PER_TIMEOUT: Final = 8
_SAMPLES_MAX: Final = 1024
_xlog_data = struct.Struct("!cQQq").pack
_keepalive = struct.Struct("!cQq?").pack
_STATUS: Final = struct.Struct("!cQQQq?")


class ReplicationCommands(Attachment):
    """The replication commands of one connection."""

    def __init__(self, connection: Connection, session: FrontEndSession) -> None:
        self._connection = connection
        self._session = cast("Session", session)
        self._session.context.attached.ensure(WalSender)
        self._exporters: list[Transaction] = []
        self._session.context.attached.add(self)

    def _withdraw_snapshot(self) -> None:
        """End what CREATE_REPLICATION_SLOT has exported: it lasts until the next query."""
        while self._exporters:
            self._session.context.node.transactions.rollback(self._exporters.pop())

    end_session = _withdraw_snapshot

    async def run(self, text: str) -> Result | None:
        """Carry out a simple query if it is a command; None if it is SQL."""
        session = self._session.context
        self._withdraw_snapshot()
        if not is_command(text):
            return None
        self._session.request.begin(text)
        session.timeouts.stop_statement()
        command = parse_command(text)
        session.block.check_usable()
        require_replication(session, session.client.user_id)
        if not isinstance(command, StartReplication):
            return await answer(session, command, self._exporters)
        if session.block.state != "idle":
            raise ActiveSqlTransaction("START_REPLICATION cannot run inside a transaction block")
        reader = await open_slot(session, command.name, command.options, start_lsn=command.lsn)
        try:
            await _Sender(self._connection.wire, session, reader, self._connection.terminate).run()
        finally:
            session.attached.ensure(WalSender).progress = SenderProgress()
            await reader.feed.close()
        self._connection.wire.out += backend.COPY_DONE + backend.command_complete("COPY 0")
        return Result("START_REPLICATION")


class _Sender:
    """One stream, until the subscriber ends it."""

    def __init__(
        self,
        wire: ClientWire,
        session: SessionContext,
        reader: SlotReader,
        terminate: Callable[[ConnectionLost], None],
    ) -> None:
        self._wire = wire
        self._terminate = terminate
        self._session = session
        self._reader = reader
        self._now = session.node.clock.monotonic
        self._progress = SenderProgress("catchup", reader.feed.position)
        session.attached.ensure(WalSender).progress = self._progress
        self._timeout_seconds = int(session.settings.get("wal_sender_timeout")) / 1000
        self._watch: Timer | None = None
        self._heard_at = self._now()
        self._unread_bytes = 0
        self._is_asked = False
        self._told_lsn = 0
        self._told_at = float("-inf")
        self._samples: list[deque[tuple[int, int]]] = [deque(maxlen=_SAMPLES_MAX) for _ in range(3)]
        """(LSN, time) of commits that are not yet written, flushed, applied."""

    async def run(self) -> None:
        wire, feed = self._wire, self._reader.feed
        wire.out += _COPY_BOTH
        wire.flush()
        if self._timeout_seconds:
            self._check_client_alive()
        try:
            while self._take_replies():
                self._session.interrupts.check()
                batch = await self._reader.read(_POSITION_SECONDS)
                require_replication(self._session, self._session.client.user_id)
                await self._send(batch)
                self._progress.sent_lsn = feed.position
                if not batch and feed.idle_seconds:
                    self._progress.state = "streaming"
                is_due = self._now() >= self._told_at + _POSITION_SECONDS
                if is_due and feed.position > self._told_lsn:
                    self._send_keepalive()
                await self._wait(0.0 if batch else feed.idle_seconds)
        finally:
            if self._watch is not None:
                self._watch.cancel()

    async def _wait(self, seconds: float) -> None:
        """Wait a limited time for a message of the subscriber, or until the socket drains."""
        timer = self._session.node.timers.later(seconds, self._wire.stop_waiting)
        try:
            await self._wire.wait_input()
        finally:
            timer.cancel()

    async def _send(self, batch: list[Decoded]) -> None:
        wire, now = self._wire, self._session.now()
        for begin, lsn, is_last, messages in batch:
            if not messages:
                continue
            for message in messages:
                backend.copy_data(wire.out, _xlog_data(b"w", lsn, lsn, now) + message)
            if is_last:
                self._progress.sent_lsn = self._told_lsn = lsn
                for samples in self._samples:
                    samples.append((lsn, now if begin is None else begin.commit_time))
            if len(wire.out) >= wire.settings.output_bytes_flush:
                await wire.give_way()

    def _send_keepalive(self, *, asks: bool = False) -> None:
        self._told_lsn, self._told_at = self._progress.sent_lsn, self._now()
        data = _keepalive(b"k", self._told_lsn, self._session.now(), asks)
        backend.copy_data(self._wire.out, data)

    def _take_replies(self) -> bool:
        """Take what the subscriber has sent; False when it wants no more."""
        decoder = self._wire.decoder
        while (message := decoder.next_message()) is not None:
            self._heard_at, self._is_asked = self._now(), False
            if type(message) is m.CopyDone:
                return False
            if type(message) is m.Terminate:
                raise ConnectionLost("terminated")
            if type(message) is not m.CopyData:
                fault = f'invalid standby message type "{decoder.last_tag:c}"'
                raise FatalError(ProtocolViolation(fault))
            data = bytes(message.data)
            if data[:1] == b"r" and len(data) >= _STATUS.size:
                self._take_status(*_STATUS.unpack_from(data)[1:])
            elif data[:1] != b"h":  # What a physical standby says of its snapshots.
                raise FatalError(ProtocolViolation("invalid standby status message"))
        return True

    def _take_status(self, written: int, flushed: int, applied: int, at: int, asks: int) -> None:
        progress, now = self._progress, self._session.now()
        if flushed:
            self._reader.feed.confirm(flushed)
        progress.replied_at = at
        progress.reached = written, flushed, applied
        progress.lags = tuple(
            _lag(samples, lsn, now)
            for samples, lsn in zip(self._samples, progress.reached, strict=True)
        )
        if asks:
            self._send_keepalive()

    def _check_client_alive(self) -> None:
        """Ask a silent subscriber to reply, and disconnect it after wal_sender_timeout.

        A timer calls this, because the coroutine may be waiting for a leader or for the socket.
        """
        wire, now = self._wire, self._now()
        if wire.decoder.buffered_bytes != self._unread_bytes:
            self._unread_bytes = wire.decoder.buffered_bytes
            self._heard_at, self._is_asked = now, False
        if now - self._heard_at >= self._timeout_seconds:
            _LOGGER.warning("terminating walsender process due to replication timeout")
            self._terminate(ConnectionLost("replication timeout"))
            return
        if now - self._heard_at >= self._timeout_seconds / 2 and not self._is_asked:
            self._is_asked = True
            self._send_keepalive(asks=True)
            wire.flush()
        seconds = self._timeout_seconds / _LOOKS_PER_TIMEOUT
        self._watch = self._session.node.timers.later(seconds, self._check_client_alive)


def _lag(samples: deque[tuple[int, int]], lsn: int, now: int) -> int | None:
    """Return the microseconds since the newest commit that is reached; None if none is awaited."""
    committed_at = samples[0][1] if samples and lsn else None
    while samples and samples[0][0] <= lsn:
        committed_at = samples.popleft()[1]
    return None if committed_at is None else max(now - committed_at, 0)
