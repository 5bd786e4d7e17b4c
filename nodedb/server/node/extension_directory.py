"""Reads the files of extensions from the directory that ``--extension-dir`` names."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.errors import ProgramLimitExceeded, UndefinedFile

if TYPE_CHECKING:
    from pathlib import Path

FILE_BYTES_MAX: Final = 16 * 1024 * 1024


class ExtensionDirectory(NamedTuple):
    """Implements ``sql.catalog.packaging.extension_packages.ExtensionFiles``.

    A statement may run at another node than its client's, so each message names the ``node``.
    """

    path: Path | None
    node: str

    @property
    def absence(self) -> str:
        """A sentence that tells where an extension was looked for in vain."""
        lack = "--extension-dir" if self.path is None else f'control file for it in "{self.path}"'
        return f"The statement ran at {self.node}, which has no {lack}."

    def names(self, folder: str) -> list[str]:
        """List the files of a folder. Raises 58P01."""
        if self.path is None:
            return []
        try:
            return [each.name for each in (self.path / folder).iterdir()]
        except OSError as error:
            raise self._unreadable("directory", self.path / folder, error.strerror) from None

    def read(self, folder: str, name: str) -> bytes:
        """Return the content of a file. Raises 58P01, 54000."""
        assert self.path is not None
        path = self.path / folder / name
        try:
            if path.stat().st_size > FILE_BYTES_MAX:
                raise ProgramLimitExceeded(f'file "{path}" has more than {FILE_BYTES_MAX} bytes')
            if not path.is_file():
                raise self._unreadable("file", path, "Not a regular file")
            return path.read_bytes()
        except OSError as error:
            raise self._unreadable("file", path, error.strerror) from None

    def _unreadable(self, kind: str, path: Path, reason: str | None) -> UndefinedFile:
        return UndefinedFile(
            f'could not open {kind} "{path}": {reason}', detail=f"The statement ran at {self.node}."
        )
