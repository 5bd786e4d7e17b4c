"""Notes that arrive once and in order, over letters that may be lost, late or doubled.

The notes of one turn of the loop share a letter. A channel with nothing to say has no timer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.txn.global_locks.message import BookNote, Letter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.schedule import Schedule, Timer

LETTER_NOTES_MAX: Final = 2000
REPEAT_SECONDS: Final = 0.2
RECEIPT_SECONDS: Final = 0.02
"""How long a receipt waits for a note to travel with."""


class BookChannel:
    """One end, for one edition of the book and one life."""

    def __init__(
        self,
        schedule: Schedule,
        send: Callable[[Letter], None],
        catalog_index: Callable[[], int],
        *,
        is_to_keeper: bool,
        edition: int,
        life: int,
    ) -> None:
        self.edition = edition
        self.confirmed_count = 0
        self.silent_seconds = 0.0
        """For how long notes have been repeated in vain."""
        self._schedule = schedule
        self._send = send
        self._catalog_index = catalog_index
        self._address = is_to_keeper, edition, life
        self._unconfirmed: list[BookNote] = []
        self._sent_count = 0
        self._received_count = 0
        self._is_flushing = False
        self._is_closed = False
        self._receipt: Timer | None = None
        self._is_watching = False

    def post(self, note: BookNote) -> int:
        """Send a note at the end of the turn; returns the ``confirmed_count`` that includes it."""
        self._unconfirmed.append(note)
        self._flush_soon()
        return self.confirmed_count + len(self._unconfirmed)

    def receive(self, letter: Letter) -> list[BookNote]:
        """Return those notes of a letter that are next."""
        if letter.received > self.confirmed_count:
            del self._unconfirmed[: letter.received - self.confirmed_count]
            self.confirmed_count = letter.received
            self._sent_count = max(self._sent_count, letter.received)
            self.silent_seconds = 0.0
            if self._sent_count < self.confirmed_count + len(self._unconfirmed):
                self._flush_soon()
        if not letter.notes or letter.offset > self._received_count:
            return []
        notes = letter.notes[self._received_count - letter.offset :]
        self._received_count += len(notes)
        if self._receipt is None:
            self._receipt = self._schedule.later(RECEIPT_SECONDS, self._flush_soon)
        return notes

    def close(self) -> None:
        """Send nothing more."""
        self._is_closed = True

    def _flush_soon(self) -> None:
        if not self._is_flushing:
            self._is_flushing = True
            self._schedule.soon(self._flush)

    def _flush(self) -> None:
        self._is_flushing = False
        if self._is_closed:
            return
        if self._receipt is not None:
            self._receipt.cancel()
            self._receipt = None
        offset = self._sent_count
        start = offset - self.confirmed_count
        notes = self._unconfirmed[start : start + LETTER_NOTES_MAX]
        self._sent_count += len(notes)
        self._watch()
        index = self._catalog_index()
        self._send(Letter(*self._address, offset, self._received_count, index, notes))

    def _watch(self) -> None:
        if self._unconfirmed and not self._is_watching:
            self._is_watching = True
            confirmed_count = self.confirmed_count
            self._schedule.later(REPEAT_SECONDS, lambda: self._maybe_repeat(confirmed_count))

    def _maybe_repeat(self, confirmed_count: int) -> None:
        self._is_watching = False
        if self.confirmed_count > confirmed_count:
            self._watch()
            return
        self.silent_seconds += REPEAT_SECONDS
        self._sent_count = confirmed_count
        self._flush_soon()
