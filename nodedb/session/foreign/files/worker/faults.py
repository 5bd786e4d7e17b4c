"""Opens a file, and turns failures into errors that the node passes on."""

from __future__ import annotations

import errno
import os
from typing import BinaryIO, Final

from nodedb.session.foreign.files.message import FileFault

_KINDS: Final = {
    errno.ENOENT: "UndefinedFile",
    errno.EACCES: "InsufficientPrivilege",
    errno.EPERM: "InsufficientPrivilege",
    errno.ENOTDIR: "WrongObjectType",
    errno.ENAMETOOLONG: "WrongObjectType",
}


class Unreadable(Exception):
    """Ends a scan; the arguments are those of ``FileFault``."""

    def __init__(self, kind: str, message: str, *, detail: str = "", hint: str = "") -> None:
        super().__init__(message)
        self.fault = FileFault(kind, message, detail, hint)


def system_fault(error: OSError, what: str) -> Unreadable:
    """Return the fault for a call of the system that has failed."""
    kind = _KINDS.get(error.errno or 0, "IoError")
    hint = "The file has to be on the node that runs the statement." * (kind == "UndefinedFile")
    return Unreadable(kind, f"{what}: {error.strerror or error}", hint=hint)


def opened(path: str) -> BinaryIO:
    """Open a file for reading."""
    if os.path.isdir(path):
        raise Unreadable("WrongObjectType", f'"{path}" is a directory')
    try:
        return open(path, "rb", buffering=0)
    except OSError as error:
        raise system_fault(error, f'could not open file "{path}" for reading') from None
