"""A statement's Python process as the node sees it: its messages, and its failures as SQL's."""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import MessageTooLong, ProcessEnded
from nodedb.runtime.workers.process import ChildProcess
from nodedb.session.programs.plpython.message import MESSAGE_BYTES_MAX, PlainMessage, decode, encode
from sql.errors import ConfigurationLimitExceeded, ExternalRoutineException, ProgramLimitExceeded

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts

PROCESSES_MAX: Final = 100
"""Of one node at a time. More are refused: one that waited could hold locks that others need."""
_living: Final[set[PythonProcess]] = set()


class PythonProcess(ChildProcess):
    """One process. After any error of ``exchange`` it can only be killed."""

    def __init__(self) -> None:
        """Start it. Raises 53400 beyond ``PROCESSES_MAX``, 38000 if the system refuses."""
        if len(_living) >= PROCESSES_MAX:
            raise ConfigurationLimitExceeded(
                "too many PL/Python processes",
                detail=f"At most {PROCESSES_MAX} statements may run Python at one node at a time.",
            )
        try:
            super().__init__("nodedb.session.programs.plpython.worker.serving", MESSAGE_BYTES_MAX)
        except OSError as error:
            message = f"could not start PL/Python process: {error.strerror}"
            raise ExternalRoutineException(message) from error
        _living.add(self)

    async def exchange(self, message: PlainMessage, interrupts: Interrupts) -> PlainMessage:
        """Send a message and return the next one. Raises 38000, 54000, and what interrupts."""
        body = encode(message)
        if len(body) > MESSAGE_BYTES_MAX:
            raise _too_long()
        self.send(body)
        try:
            return decode(await self.receive(interrupts))
        except ProcessEnded:
            raise ExternalRoutineException("PL/Python process ended unexpectedly") from None
        except MessageTooLong:
            raise _too_long() from None
        except (EOFError, pickle.UnpicklingError) as error:
            raise ExternalRoutineException("invalid message from PL/Python process") from error

    def kill(self) -> None:
        """End it, and all that it has started; idempotent. Nobody may be waiting for it."""
        _living.discard(self)
        super().kill()


def _too_long() -> ProgramLimitExceeded:
    return ProgramLimitExceeded(
        f"values passed to or from PL/Python exceed {MESSAGE_BYTES_MAX >> 20} MB",
        hint="Use plpy.cursor for large results.",
    )
