"""The processes that read files: one for each scan, kept for a while afterwards.

So a slow disk or a pipe holds up no other session, a statement can be cancelled amid a read, and a
file that crashes its reader fails one statement.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

import msgspec

from nodedb.runtime.errors import MessageTooLong, ProcessEnded
from nodedb.runtime.workers.process import ChildProcess, IdleProcesses
from nodedb.session.foreign.files.message import MESSAGE_BYTES_MAX, EndScan, FileAnswer, FileFault
from sql import errors

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.foreign.files.message import FileRequest

SCANS_MAX: Final = 64
"""Open at a time. Further ones are refused: one statement may need several, so none can wait."""
IDLE_PROCESSES_MAX: Final = 4
_DECODER: Final = msgspec.msgpack.Decoder(FileAnswer)


class _FileProcesses:
    """Those of one event loop."""

    def __init__(self) -> None:
        self._scan_count = 0
        self._idle = IdleProcesses()

    def take(self) -> ChildProcess:
        if self._scan_count >= SCANS_MAX:
            raise errors.InsufficientResources(
                f"too many files are being read: the limit is {SCANS_MAX} at a time"
            )
        try:
            process = self._idle.take() or ChildProcess(
                "nodedb.session.foreign.files.worker.serving", MESSAGE_BYTES_MAX
            )
        except OSError as error:
            raise errors.InsufficientResources(
                f"could not start a process to read a file: {error.strerror}"
            ) from error
        self._scan_count += 1
        return process

    def give_back(self, process: ChildProcess, *, is_usable: bool) -> None:
        self._scan_count -= 1
        if not is_usable or len(self._idle) >= IDLE_PROCESSES_MAX:
            process.kill()
            return
        process.send(msgspec.msgpack.encode(EndScan()))
        self._idle.keep(process)


_PROCESSES: Final[WeakKeyDictionary[object, _FileProcesses]] = WeakKeyDictionary()


class FileScan:
    """A process for one scan, until ``close``. Raises 53000 if there is none to be had."""

    def __init__(self, path: str, interrupts: Interrupts) -> None:
        self._path = path
        self._interrupts = interrupts
        self._processes = _PROCESSES.setdefault(asyncio.get_running_loop(), _FileProcesses())
        self._process: ChildProcess | None = self._processes.take()
        self._is_answered = True

    async def ask(self, request: FileRequest) -> FileAnswer:
        """Return the answer. Raises what the process has found, 58030, and what interrupts."""
        assert self._process is not None
        self._is_answered = False
        self._process.send(msgspec.msgpack.encode(request))
        try:
            answer: FileAnswer = _DECODER.decode(await self._process.receive(self._interrupts))
        except ProcessEnded:
            raise errors.IoError(f'the process that read file "{self._path}" has ended') from None
        except MessageTooLong:
            raise errors.ProgramLimitExceeded(f'a row of file "{self._path}" is too long') from None
        self._is_answered = True
        if isinstance(answer, FileFault):
            raise getattr(errors, answer.kind)(
                answer.message, detail=answer.detail, hint=answer.hint
            )
        return answer

    def close(self) -> None:
        """Give the process back, or end it if it is amid a request; idempotent."""
        process, self._process = self._process, None
        if process is not None:
            self._processes.give_back(process, is_usable=self._is_answered)
