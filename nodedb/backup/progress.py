"""The interface through which long work reports its progress. The caller displays it."""

from typing import Final


class BackupProgress:
    """Shows nothing; a subclass shows. Called by the thread that began the work only."""

    def begin(self, what: str, total_bytes: int | None) -> None:
        """Begin a phase, as "backup" or "restore"; the total may be a guess. Ends one before."""

    def advance(self, byte_count: int) -> None:
        """Count bytes of rows as done."""

    def note(self, sentence: str) -> None:
        """Tell of something that does not stop the work."""

    def end(self) -> None:
        """End the phase, if there is one."""


SILENT: Final = BackupProgress()
