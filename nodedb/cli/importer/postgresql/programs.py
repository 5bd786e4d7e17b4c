"""Archives and running servers of PostgreSQL, turned into a script by its own programs.

pg_dump reads in one snapshot, and knows the catalogs of every release. It writes faster than rows
are loaded, so one process is enough.
"""

from __future__ import annotations

import contextlib
import glob
import os
import re
import shutil
import subprocess
import tempfile
import urllib.parse
from typing import TYPE_CHECKING

from nodedb.cli.importer.findings import ImportStopped, StoppedByFinding
from nodedb.cli.importer.stream import DumpStream

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from nodedb.cli.importer.choices import ImportChoices


def find_program(name: str) -> str:
    """Return the one on the PATH, or the newest of a distribution's. Raises ImportStopped."""
    installed = glob.glob(f"/usr/lib/postgresql/*/bin/{name}") + glob.glob(
        f"/usr/pgsql-*/bin/{name}"
    )
    installed.sort(key=lambda path: [int(number) for number in re.findall(r"\d+", path)])
    if found := shutil.which(name) or (installed and installed[-1]):
        return found
    raise ImportStopped(
        f"this source needs {name}, which is not installed: install PostgreSQL's client programs "
        "(postgresql-client), or import a plain dump, which needs none"
    )


def script_of_archive(
    path: Path, name: str, choices: ImportChoices, *flags: str
) -> contextlib.AbstractContextManager[DumpStream]:
    """Give the script that ``pg_restore --file=-`` writes; lines are counted in that."""
    return _script("pg_restore", [*flags, "--file=-", os.fspath(path.resolve())], {}, name, choices)


def script_of_server(
    url: str, name: str, choices: ImportChoices, *flags: str
) -> contextlib.AbstractContextManager[DumpStream]:
    """Give the script that pg_dump writes. The password is not among its arguments."""
    parts = urllib.parse.urlsplit(url)
    credentials, at, hosts = parts.netloc.rpartition("@")
    user, _, password = credentials.partition(":")
    options = []
    for option in filter(None, parts.query.split("&")):
        if option.startswith("password="):
            password = option.removeprefix("password=")
        else:
            options.append(option)
    address = f"postgresql://{user}{at}{hosts}{parts.path}{'?' * bool(options)}{'&'.join(options)}"
    more = {"PGPASSWORD": urllib.parse.unquote(password)} if password else {}
    arguments = ["--no-password", "--encoding=UTF8", "--create", f"--dbname={address}"]
    if choices.snapshot:
        arguments.append(f"--snapshot={choices.snapshot}")
    return _script("pg_dump", [*flags, *arguments], more, name, choices)


@contextlib.contextmanager
def _script(
    program: str, arguments: list[str], more: dict[str, str], name: str, choices: ImportChoices
) -> Iterator[DumpStream]:
    flags = ["--no-tablespaces", *(() if choices.has_owners else ("--no-owner", "--no-acl"))]
    with (
        tempfile.TemporaryFile() as errors,
        subprocess.Popen(  # noqa: S603  no shell, and the operator's own arguments
            [find_program(program), *flags, *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            env={"PGCONNECT_TIMEOUT": "10", **os.environ, **more},
            process_group=0,  # Control-C is for us, and not to be taken for its failure.
        ) as process,
    ):
        assert process.stdout is not None

        def failure() -> ImportStopped:
            errors.seek(0)
            said = " ".join(errors.read(2000).decode(errors="replace").split())
            return ImportStopped(f"{name}: {said or f'{program} was ended'}")

        try:
            yield DumpStream(name, process.stdout)
            if process.wait() != 0:
                raise failure()
        except StoppedByFinding:
            raise
        except ImportStopped:
            # A script that is cut is only the sign; the program knows the cause.
            with contextlib.suppress(subprocess.TimeoutExpired):
                if process.wait(1) != 0:
                    raise failure() from None
            raise
        finally:
            process.kill()
