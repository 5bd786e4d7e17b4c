"""Sends the log's events about a forwarded session to its gateway, where the operator looks.

These are the events that a session asks for: statements, plans, waits for locks, and RAISE LOG.
Each names its session with ``extra={"session": process_id}``. An event that cannot be sent any more
is logged here.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.session.peers import message as f

if TYPE_CHECKING:
    from collections.abc import Callable

LOGGERS: Final = ("nodedb.statements", "nodedb.programs", "nodedb.locks")


class GatewayLog(logging.Filter):
    """Takes the events of the sessions that it follows out of this process's log."""

    def __init__(self) -> None:
        super().__init__()
        self._senders: dict[int, Callable[[bytes], None]] = {}

    def follow(self, process_id: int, send: Callable[[bytes], None]) -> None:
        """Send a session's events as frames from now on."""
        if not self._senders:
            for name in LOGGERS:
                logging.getLogger(name).addFilter(self)
        self._senders[process_id] = send

    def forget(self, process_id: int, send: Callable[[bytes], None]) -> None:
        """Undo that call of ``follow``, unless a later one has replaced it."""
        if self._senders.get(process_id) == send:
            del self._senders[process_id]
            if not self._senders:
                for name in LOGGERS:
                    logging.getLogger(name).removeFilter(self)

    def filter(self, record: logging.LogRecord) -> bool:
        """Tell whether an event stays here."""
        send = self._senders.get(getattr(record, "session", 0))
        if send is None or hasattr(record, "upstream"):  # Tests have both ends in one process.
            return True
        text, limit = record.getMessage().encode(errors="backslashreplace"), f.FRAME_DATA_BYTES_MAX
        for start in range(0, len(text), limit):
            header = f.LogPart(record.name, record.levelno, is_last=start + limit >= len(text))
            (frame,) = f.frames(f.LOG, header, text[start : start + limit])
            send(frame)
        return False
