"""Delivers messages once and in order, in envelopes that may be lost, delayed or duplicated.

The messages of one event-loop iteration share an envelope. An idle channel has no timer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.txn.global_locks.message import LockEnvelope, LockMessage

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer, Timers

ENVELOPE_MESSAGES_MAX: Final = 2000
REPEAT_SECONDS: Final = 0.2
RECEIPT_SECONDS: Final = 0.02
"""How long an acknowledgement waits for a message with which it can share an envelope."""


class GlobalLockChannel:
    """One end of the channel between the server of one term and the client of one epoch."""

    def __init__(
        self,
        timers: Timers,
        send: Callable[[LockEnvelope], None],
        catalog_index: Callable[[], int],
        *,
        is_to_server: bool,
        server_term: int,
        epoch: int,
    ) -> None:
        self.server_term = server_term
        self.confirmed_count = 0
        self.silent_seconds = 0.0
        """How long messages have been resent without an acknowledgement."""
        self._timers = timers
        self._send = send
        self._catalog_index = catalog_index
        self._address = is_to_server, server_term, epoch
        self._unconfirmed: list[LockMessage] = []
        self._sent_count = 0
        self._received_count = 0
        self._is_flushing = False
        self._is_closed = False
        self._receipt: Timer | None = None
        self._is_watching = False

    def post(self, message: LockMessage) -> int:
        """Queue a message for the end of this event-loop iteration.

        Returns the value that ``confirmed_count`` reaches when the message is acknowledged.
        """
        self._unconfirmed.append(message)
        self._flush_soon()
        return self.confirmed_count + len(self._unconfirmed)

    def receive(self, envelope: LockEnvelope) -> list[LockMessage]:
        """Take an envelope's acknowledgement, and return its messages that are next in order."""
        if envelope.received > self.confirmed_count:
            del self._unconfirmed[: envelope.received - self.confirmed_count]
            self.confirmed_count = envelope.received
            self._sent_count = max(self._sent_count, envelope.received)
            self.silent_seconds = 0.0
            if self._sent_count < self.confirmed_count + len(self._unconfirmed):
                self._flush_soon()
        if not envelope.messages or envelope.offset > self._received_count:
            return []
        messages = envelope.messages[self._received_count - envelope.offset :]
        self._received_count += len(messages)
        if self._receipt is None:
            self._receipt = self._timers.later(RECEIPT_SECONDS, self._flush_soon)
        return messages

    def close(self) -> None:
        """Stop sending."""
        self._is_closed = True

    def _flush_soon(self) -> None:
        if not self._is_flushing:
            self._is_flushing = True
            self._timers.soon(self._flush)

    def _flush(self) -> None:
        self._is_flushing = False
        if self._is_closed:
            return
        if self._receipt is not None:
            self._receipt.cancel()
            self._receipt = None
        offset = self._sent_count
        start = offset - self.confirmed_count
        messages = self._unconfirmed[start : start + ENVELOPE_MESSAGES_MAX]
        self._sent_count += len(messages)
        self._watch()
        index = self._catalog_index()
        self._send(LockEnvelope(*self._address, offset, self._received_count, index, messages))

    def _watch(self) -> None:
        if self._unconfirmed and not self._is_watching:
            self._is_watching = True
            confirmed_count = self.confirmed_count
            self._timers.later(REPEAT_SECONDS, lambda: self._maybe_repeat(confirmed_count))

    def _maybe_repeat(self, confirmed_count: int) -> None:
        self._is_watching = False
        if self.confirmed_count > confirmed_count:
            self._watch()
            return
        self.silent_seconds += REPEAT_SECONDS
        self._sent_count = confirmed_count
        self._flush_soon()
