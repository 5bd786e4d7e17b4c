"""Progress of backup, verify and restore on standard error: a bar on a terminal, else lines."""

from __future__ import annotations

import shutil
import sys
from typing import TYPE_CHECKING, Any, Final

from nodedb.backup.progress import BackupProgress
from nodedb.cli.visible import visible
from nodedb.runtime.clock import Clock, SystemClock

if TYPE_CHECKING:
    import argparse

LINE_SECONDS: Final = 5.0
_UNITS: Final = ("kB", "MB", "GB", "TB")


def add_progress(parser: argparse.ArgumentParser) -> None:
    """Add ``--progress``."""
    parser.add_argument(
        "--progress",
        choices=("auto", "bar", "lines", "none"),
        default="auto",
        help=f"auto: a bar on a terminal, else a line every {LINE_SECONDS:.0f} seconds",
    )


def progress_of(arguments: argparse.Namespace) -> BackupProgress:
    """Return what ``--progress`` asks for."""
    style = arguments.progress
    if style == "bar" or (style == "auto" and sys.stderr.isatty()):
        return _ProgressAsBar()
    if style == "none":
        return _ProgressAsNotes()
    return ProgressAsLines(SystemClock(), tells_of_short_phases=style == "lines")


def size_in_words(byte_count: float) -> str:
    """Return ``512 B`` or ``1.5 MB``."""
    text = f"{byte_count:.0f} B"
    for unit in _UNITS:
        if byte_count < 999.95:
            break
        byte_count /= 1000
        text = f"{byte_count:.1f} {unit}"
    return text


class _ProgressAsNotes(BackupProgress):
    def note(self, sentence: str) -> None:
        print(f"nodedb: {visible(sentence)}", file=sys.stderr, flush=True)


class ProgressAsLines(_ProgressAsNotes):
    """For a log: a line now and then, and one at the end of a phase that had any."""

    def __init__(self, clock: Clock, *, tells_of_short_phases: bool) -> None:
        self._clock = clock
        self._tells_of_short_phases = tells_of_short_phases
        self._what = ""
        self._total = self._done = 0
        self._began = self._told = 0.0

    def begin(self, what: str, total_bytes: int | None) -> None:
        """Begin to count."""
        self.end()
        self._what, self._total, self._done = what, total_bytes or 0, 0
        self._began = self._told = self._clock.monotonic()

    def advance(self, byte_count: int) -> None:
        """Count, and tell if it is time to."""
        self._done += byte_count
        now = self._clock.monotonic()
        if now - self._told < LINE_SECONDS:
            return
        self._told = now
        rate = self._done / (now - self._began)
        line = f"{self._what}: {size_in_words(self._done)}"
        if 0 < self._done <= self._total:
            line += f" of {size_in_words(self._total)} ({self._done * 100 // self._total} %)"
            line += f", {(self._total - self._done) / rate:.0f} s left"
        print(f"{line}, {size_in_words(rate)}/s", file=sys.stderr, flush=True)

    def end(self) -> None:
        """Tell how much it was."""
        if self._what and (self._tells_of_short_phases or self._told > self._began):
            seconds = self._clock.monotonic() - self._began
            line = f"{self._what}: {size_in_words(self._done)} in {seconds:.1f} s"
            print(line, file=sys.stderr, flush=True)
        self._what = ""


class _ProgressAsBar(BackupProgress):
    def __init__(self) -> None:
        from tqdm import tqdm  # noqa: PLC0415  only at a terminal

        self._tqdm = tqdm
        self._bar: Any = None

    def begin(self, what: str, total_bytes: int | None) -> None:
        self.end()
        # A terminal may say that its size is 0, as in a container; tqdm would then draw nothing.
        columns, lines = shutil.get_terminal_size()
        self._bar = self._tqdm(
            desc=what, total=total_bytes, unit="B", unit_scale=True, ncols=columns - 1, nrows=lines
        )

    def advance(self, byte_count: int) -> None:
        if self._bar is not None:
            self._bar.update(byte_count)

    def note(self, sentence: str) -> None:
        self._tqdm.write(f"nodedb: {visible(sentence)}", file=sys.stderr)

    def end(self) -> None:
        if self._bar is not None:
            self._bar.close()
            self._bar = None
