"""Records what PostgreSQL 15 and 18 answer to the corpus, into ``recorded/``.

Starts a server of its own in a temporary folder (as an unprivileged user when run by root), with
the same superuser name and settings as a node. Usage: ``PYTHONPATH=. python tests/oracle/record.py [NN ...]``.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Final

import recordings
from runner import Answer, Server, run_file
from statements import addition_files, corpus_files, read_statements

from nodedb.cli.free_ports import free_port
from tests.lib import postgres_18

if TYPE_CHECKING:
    from collections.abc import Iterator
from contextlib import contextmanager

BINARIES: Final = Path("/usr/lib/postgresql/15/bin")
START_SECONDS_MAX: Final = 120


@contextmanager
def postgresql(*options: str, binaries: Path = BINARIES) -> Iterator[Server]:
    """Run a PostgreSQL server for the length of the block, with more options for its command."""
    prefix = ["runuser", "-u", "postgres", "--"] if os.geteuid() == 0 else []
    folder = Path(tempfile.mkdtemp(prefix="oracle_pg_"))
    if prefix:
        shutil.chown(folder, "postgres")
    data = folder / "data"
    environment = {**os.environ, "LC_ALL": "C.UTF-8", "TZ": "UTC"}
    subprocess.run(
        [*prefix, binaries / "initdb", "-D", data, "-U", "nodedb", "-A", "trust", "-E", "UTF8",
         "--locale=C.UTF-8", "--no-sync"],
        check=True, stdout=subprocess.DEVNULL, env=environment, cwd=folder,
    )  # fmt: skip
    port = free_port()
    process = subprocess.Popen(
        [*prefix, binaries / "postgres", "-D", data, "-h", "127.0.0.1", "-p", str(port),
         "-k", folder, "-c", "fsync=off", "-c", "timezone=UTC", "-c", "log_timezone=UTC",
         "-c", "wal_level=logical",
         *options],
        stderr=(folder / "log").open("wb"), stdout=subprocess.DEVNULL, env=environment, cwd=folder,
    )  # fmt: skip
    server = Server(
        SimpleNamespace(host="127.0.0.1", port=port), user="nodedb", maintenance="postgres"
    )
    server.psql = str(binaries / "psql")
    try:
        deadline = time.monotonic() + START_SECONDS_MAX
        while True:
            try:
                server.administer("create database nodedb")
                break
            except Exception:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)
        yield server
    finally:
        subprocess.run(
            [*prefix, binaries / "pg_ctl", "stop", "-D", data, "-m", "fast"],
            check=False, stdout=subprocess.DEVNULL, env=environment, cwd=folder,
        )  # fmt: skip
        process.wait(timeout=START_SECONDS_MAX)
        shutil.rmtree(folder, ignore_errors=True)


def _is_error(answer: Answer) -> bool:
    return "error" in answer.get("simple", {})


def _record(binaries: Path, paths: list[Path], version: int) -> None:
    if not paths:
        return
    with postgresql(binaries=binaries) as server:
        for path in paths:
            answers = list(run_file(server, path.stem, read_statements(path)))
            recordings.write(path, answers, version)
            errors = sum(map(_is_error, answers))
            print(f"{path.stem} in {version}: {len(answers)} statements, {errors} errors")


def main(chosen: list[str]) -> None:
    """Record all files, or those whose names start with one of `chosen`."""
    shared, additions = (
        [path for path in paths if not chosen or path.stem.startswith(tuple(chosen))]
        for paths in (corpus_files(), addition_files())
    )
    if postgres_18.BINARIES is None:
        sys.exit("PostgreSQL 18 is missing: run `make postgres-18`.")
    _record(BINARIES, shared, 15)
    # Debian builds PostGIS for 15 only, so these files expect its answers under both versions.
    both = [path for path in shared if "postgis" not in path.stem]
    _record(postgres_18.BINARIES, both + additions, 18)


if __name__ == "__main__":
    main(sys.argv[1:])
