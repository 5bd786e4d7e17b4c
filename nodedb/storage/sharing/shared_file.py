"""The owner's side of a data file that other processes read.

It admits readers when the first one asks. It bars them while the engine needs its freed pages back
or writes its file anew. It never waits for them, but kills one that is frozen and does harm.
"""

from __future__ import annotations

import contextlib
import os
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from nodedb.storage.sharing import reader_locks
from nodedb.storage.sharing.reader_locks import FROZEN_SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable

    import lmdb

PINNED_BYTES_MAX: Final = 64 << 20
"""The file may grow by so much while a frozen reader keeps its freed pages from being reused."""


class StoredSpace(NamedTuple):
    """Where a space lies in a commit."""

    database: str
    has_long_keys: bool


class SharingEngine(Protocol):
    """The part of ``LmdbEngine`` that sharing uses."""

    path: str

    @property
    def may_be_read(self) -> bool:
        """Whether other processes may keep commits open."""

    @property
    def environment(self) -> lmdb.Environment:
        """LMDB's environment."""

    @property
    def commit_number(self) -> int:
        """LMDB's number for the last commit."""

    def used_bytes(self) -> int:
        """Return where the last page of that commit ends."""

    def stored_space(self, name: str) -> StoredSpace:
        """Return where a space lies."""

    def note_reads(self) -> None:
        """Take note that older commits may be read from now on, or no longer are."""


class SharedFile:
    """The readers of one engine. Its user calls ``watch`` every second while it ``is_read``."""

    def __init__(self, engine: SharingEngine) -> None:
        self.engine = engine
        self.folder = ""
        """Where readers take their locks; empty while none is admitted."""
        self.on_commit: Callable[[], None] = lambda: None
        """Called after each commit while readers are admitted, also after an empty one."""
        self._barred = ""
        """The folder of the readers that have yet to leave."""
        self._barred_since: float | None = None
        self._pins: dict[tuple[int, int], tuple[float, int]] = {}
        """For (pid, old commit): when it was first seen open, and the file's size then."""

    @property
    def is_read(self) -> bool:
        """Whether another process may have the file open."""
        return bool(self.folder or self._barred)

    def admit(self) -> bool:
        """Admit readers if the engine can afford them, and tell whether they are admitted."""
        if not self.engine.may_be_read:
            self.bar()
            return False
        if not self.is_read:
            with contextlib.suppress(OSError):
                self.folder = reader_locks.admit_readers(self.engine.path)
                self.engine.note_reads()
        return bool(self.folder)

    def bar(self) -> None:
        """Admit no further reader. Those that are there leave when they hear of it."""
        if self.folder:
            self._barred, self._barred_since, self.folder = self.folder, None, ""
        if not self._barred:
            return
        is_left = False
        with contextlib.suppress(OSError):  # The next ``watch`` tries again.
            # LMDB's own table still has the readers if somebody else has removed the folder.
            is_left = reader_locks.remove_if_left(self._barred) and not self._open_commits()
        if is_left:
            self._barred, self._pins = "", {}
            self.engine.note_reads()

    def close(self) -> None:
        """Forget the readers. The next engine waits for those that are left."""
        folder, self.folder, self._barred = self.folder or self._barred, "", ""
        with contextlib.suppress(OSError):
            if folder:
                reader_locks.remove_if_left(folder)

    def watch(self, now: float) -> None:
        """Free the slots that dead readers have in LMDB's lock file, and kill frozen ones."""
        if not self.is_read:
            return
        if self._barred or not (self.engine.may_be_read and os.path.isdir(self.folder)):
            self.bar()
        if self._barred:
            self.engine.environment.reader_check()
            self._kill_remaining(now)
        elif self.folder:
            self._kill_pinning(now)

    def _kill_remaining(self, now: float) -> None:
        if self._barred_since is None:
            self._barred_since = now
        elif now - self._barred_since > FROZEN_SECONDS:
            for pid in reader_locks.reader_pids(self._barred):
                reader_locks.kill_reader(pid, "although it should have closed it")

    def _kill_pinning(self, now: float) -> None:
        engine = self.engine
        size, pins = engine.used_bytes(), self._open_commits()
        old = [pin for pin in pins if pin[1] < engine.commit_number]
        self._pins = {pin: self._pins.get(pin, (now, size)) for pin in old}
        for (pid, _), (since, size_then) in self._pins.items():
            is_harmful = now - since > FROZEN_SECONDS and size - size_then > PINNED_BYTES_MAX
            if is_harmful and pid in reader_locks.reader_pids(self.folder):
                reader_locks.kill_reader(pid, "at an old commit, so that the file grows")

    def _open_commits(self) -> list[tuple[int, int]]:
        """Return (pid, commit) of other processes, from LMDB's lines "pid thread commit"."""
        environment = self.engine.environment
        environment.reader_check()
        lines = [line.split() for line in environment.readers().splitlines()]
        pins = [(int(line[0]), int(line[-1])) for line in lines if line and line[-1].isdecimal()]
        return [pin for pin in pins if pin[0] != os.getpid()]
