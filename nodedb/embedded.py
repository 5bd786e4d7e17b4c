"""A node that belongs to a program: what ``nodedb.start()`` returns (ADR 0078).

It runs in a process of its own (``nodedb.cli.inside``), so it takes neither the program's
interpreter lock nor its signals. Importing it is cheap, and works on any system.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import re
import select
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, Self
from urllib.parse import quote

from nodedb.runtime.system.support import why_unsupported

if TYPE_CHECKING:
    from collections.abc import Mapping

HOST: Final = "127.0.0.1"
SUPERUSER: Final = "nodedb"
STOP_SECONDS: Final = 60.0
SETTINGS: Final = (
    "client_buffer_bytes",
    "column_workers",
    "disk_reserve_bytes",
    "extension_dir",
    "gc_ttl_seconds",
    "log_format",
    "map_bytes",
    "max_connections",
    "memory_bytes",
    "text_search_dir",
    "wal_segment_bytes",
)
"""Those of ``nodedb start`` that a program may choose: none lets anybody else in."""
_TEMPORARY_SETTINGS: Final = {"disk_reserve_bytes": 16 << 20, "wal_segment_bytes": 4 << 20}
_MAIN: Final = (
    "import sys; sys.argv[1] in sys.path or sys.path.insert(0, sys.argv[1]); "
    "from nodedb.cli.inside import main; main(sys.argv[2:])"
)
_ROOT: Final = str(Path(__file__).parents[1])
_READY: Final = re.compile(rb"ready sql=\S+:(\d+)/")
_LOG_BYTES_SHOWN: Final = 4000


class NodeNotStarted(RuntimeError):
    """The node did not come up; the message has the end of its log."""


class UnsupportedPlatform(SystemExit, NodeNotStarted):
    """No node runs on this system. Uncaught, it ends the program with its sentence alone."""


class EmbeddedNode:
    """A node at a free port of 127.0.0.1, for those who know its password.

    It ends with ``stop``, with its ``with`` block, or with the process that started it.
    """

    def __init__(
        self,
        store: str | os.PathLike[str] | None = None,
        *,
        port: int = 0,
        password: str | None = None,
        variables: Mapping[str, object] | None = None,
        log: str | os.PathLike[str] | None = None,
        settings: Mapping[str, object] | None = None,
    ) -> None:
        """Begin to start it; ``wait`` returns when it serves. See ``nodedb.start``."""
        if sentence := why_unsupported():
            raise UnsupportedPlatform(f"nodedb: {sentence}")
        if unknown := sorted(set(settings or ()).difference(SETTINGS)):
            raise ValueError(f"unknown setting {unknown[0]!r}: expected one of {SETTINGS}")
        self.host, self.port, self.user = HOST, port, SUPERUSER
        self.password = password or ""
        self._owner = os.getpid()
        self._log: IO[bytes] = tempfile.TemporaryFile() if log is None else open(log, "a+b")  # noqa: SIM115  until ``stop``
        self._is_temporary = store is None
        self.store = Path(tempfile.mkdtemp(prefix="nodedb-") if store is None else store).absolute()
        chosen = {
            **(_TEMPORARY_SETTINGS if self._is_temporary else {}),
            **(settings or {}),
            "store": self.store,
            "sql_addr": f"{HOST}:{port}",
            "http_addr": f"{HOST}:0",
            "rpc_addr": f"{HOST}:0",
            "drain_seconds": 0,
        }
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in chosen.items()]
        flags += [f"--set={name}={value}" for name, value in (variables or {}).items()]
        temporary = str(self.store) if self._is_temporary else ""
        self._process = subprocess.Popen(  # noqa: S603  the program's own arguments
            [sys.executable, "-P", "-c", _MAIN, _ROOT, str(self._owner), temporary, *flags],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._log,
            # Ctrl-C is for the program, which may need its database to clean up.
            start_new_session=True,
            env={k: v for k, v in os.environ.items() if not k.startswith("NODEDB_")},
        )
        atexit.register(self.stop)

    def wait(self, timeout: float | None = None) -> Self:
        """Return once it serves. Raises NodeNotStarted, and it is stopped then."""
        try:
            self._read_ready_line(timeout)
            self.password = self.password or self._first_password()
        except BaseException:
            self.stop()
            raise
        return self

    def _read_ready_line(self, timeout: float | None) -> None:
        assert self._process.stdout is not None
        output = select.poll()
        output.register(self._process.stdout, select.POLLIN)
        if not output.poll(None if timeout is None else 1000 * timeout):
            raise NodeNotStarted(f"the node is not ready after {timeout} s:\n{self._log_end()}")
        ready = _READY.match(self._process.stdout.readline())
        if ready is None:
            raise NodeNotStarted(f"the node did not start:\n{self._log_end()}")
        self.port = int(ready[1])

    def _first_password(self) -> str:
        try:
            return (self.store / "initial-password").read_text(encoding="utf-8").strip()
        except FileNotFoundError:
            message = f"{self.store} has no file initial-password: give the superuser's password"
            raise NodeNotStarted(message) from None

    def _log_end(self) -> str:
        # The node writes through the same open file, so its position must not be moved.
        descriptor = self._log.fileno()
        start = max(os.fstat(descriptor).st_size - _LOG_BYTES_SHOWN, 0)
        return os.pread(descriptor, _LOG_BYTES_SHOWN, start).decode(errors="replace")

    @property
    def process_id(self) -> int:
        """The id of the node's process."""
        return self._process.pid

    @property
    def url(self) -> str:
        """The superuser's URL of the database ``nodedb``."""
        return self.url_of("nodedb")

    def url_of(self, database: str) -> str:
        """Return the superuser's URL of a database."""
        password, name = quote(self.password, safe=""), quote(database, safe="")
        return f"postgresql://{self.user}:{password}@{self.host}:{self.port}/{name}"

    def stop(self) -> None:
        """End its sessions and the node, and remove a temporary store; idempotent.

        In a forked copy of the program it does nothing: the node is the original's.
        """
        if os.getpid() != self._owner or self._log.closed:
            return
        atexit.unregister(self.stop)
        # A byte, for a forked copy may hold the pipe open.
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.communicate(b".", STOP_SECONDS)
        self._process.kill()
        self._process.wait()
        self._log.close()
        if self._is_temporary:
            shutil.rmtree(self.store, ignore_errors=True)

    def __enter__(self) -> Self:
        """Return the node."""
        return self

    def __exit__(self, *_error: object) -> None:
        """Stop it."""
        self.stop()

    def __repr__(self) -> str:
        """Return where it is, without its password."""
        return f"<nodedb at {self.host}:{self.port}, store {self.store}>"
