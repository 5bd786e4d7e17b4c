"""Distinguishes a truncated engine file from one that is legitimately short.

LMDB does not write pages that one transaction both takes and frees, so a sound file may end before
its last page. But to read the map behind the end is a SIGBUS. So a short file is read through by a
process of its own, which may die of it.
"""

import os
import subprocess
import sys
from typing import Final

import lmdb

from nodedb.runtime.errors import StoreCorrupted

_READ_THROUGH: Final = """
import lmdb, os, sys
env = lmdb.open(sys.argv[1], readonly=True, lock=False, create=False, lib_version=0)
env.copyfd(os.open(os.devnull, os.O_WRONLY), compact=True)
"""


def require_uncut(env: lmdb.Environment, path: str) -> None:
    """Raise StoreCorrupted if pages that are in use lie behind the end of the file."""
    needed = (env.info()["last_pgno"] + 1) * env.stat()["psize"]
    size = os.path.getsize(os.path.join(path, "data.mdb"))
    if size >= needed:
        return
    command = [sys.executable, "-P", "-c", _READ_THROUGH, path]
    if subprocess.run(command, capture_output=True, check=False).returncode:  # noqa: S603  our own
        raise StoreCorrupted(f'the engine in "{path}" has {size} bytes of {needed}')
