"""The process of ``nodedb.start()``: ``nodedb start`` without HTTP, and no longer than its parent.

Standard input is a pipe of the parent's. A byte on it, or its end, ends the node. Forked copies of
a parent that was killed may hold it open, so the node also looks whose child it is.
"""

from __future__ import annotations

import gc
import os
import select
import shutil
import signal
import sys
import threading
from typing import Final, NoReturn

from nodedb.runtime.system.files import DISK

_LOOK_SECONDS: Final = 0.2
_STOP_SECONDS: Final = 50.0
"""A node that has not stopped by then is ended: its log has every commit."""


def main(arguments: list[str]) -> NoReturn:
    """Run with the parent's process id, the store if it is temporary or else "", and flags."""
    gc.disable()  # Until all is imported: see ``nodedb.cli.main``.
    parent, temporary, *flags = arguments
    if temporary:
        # Nobody will open this store after a crash, and a flush is most of a small commit.
        DISK.fsync = DISK.fdatasync = lambda _descriptor: None  # type: ignore[method-assign]
    threading.Thread(target=_watch, args=(int(parent), temporary), daemon=True).start()
    from nodedb.cli.main import start_without_http  # noqa: PLC0415  watched from the first moment

    _end(start_without_http(flags), temporary)


def _watch(parent: int, temporary: str) -> None:
    while os.getppid() == parent and not select.select([sys.stdin], [], [], _LOOK_SECONDS)[0]:
        pass
    if not temporary:
        os.kill(os.getpid(), signal.SIGTERM)
        threading.Event().wait(_STOP_SECONDS)
    _end(0 if temporary else 1, temporary)


def _end(status: int, temporary: str) -> NoReturn:
    """Leave at once; the node's workers end with it (``nodedb.runtime.workers.child``)."""
    if temporary:
        # Under another name the node, which may be at work, makes no more files in it.
        gone = f"{temporary}.gone"
        try:
            os.rename(temporary, gone)
        except OSError:
            gone = temporary if os.path.exists(temporary) else gone
        shutil.rmtree(gone, ignore_errors=True)
    sys.stderr.flush()
    os._exit(status)
