"""The flags of every command that works on a repository: where it is, and what opens it."""

from __future__ import annotations

import getpass
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    import argparse

    from nodedb.backup.keys import BackupSecret
    from nodedb.backup.repository import Repository

_ASK: Final = "-"
REPOSITORY_VARIABLE: Final = "NODEDB_BACKUP_REPOSITORY"
KEY_FILE_VARIABLE: Final = "NODEDB_BACKUP_KEY_FILE"
PASSPHRASE_FILE_VARIABLE: Final = "NODEDB_BACKUP_PASSPHRASE_FILE"  # noqa: S105  its name


def add_repository(parser: argparse.ArgumentParser) -> None:
    """Add ``--repository``, ``--key-file`` and ``--passphrase-file``."""
    group = parser.add_argument_group("repository")
    group.add_argument(
        "--repository",
        metavar="LOCATION",
        help="PATH or s3://BUCKET/PREFIX[?endpoint=URL&region=NAME&profile=NAME&timeout=30"
        f"&attempts=6] (or {REPOSITORY_VARIABLE}). Credentials, and endpoint and region if not "
        "given here, come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL, "
        "AWS_DEFAULT_REGION, ~/.aws or the machine's role",
    )
    secret = group.add_mutually_exclusive_group()
    secret.add_argument(
        "--key-file", metavar="FILE", help=f"made by nodedb backup keygen (or {KEY_FILE_VARIABLE})"
    )
    secret.add_argument(
        "--passphrase-file",
        metavar="FILE",
        help=f"its first line is the passphrase; - asks for it (or {PASSPHRASE_FILE_VARIABLE})",
    )


def location_of(arguments: argparse.Namespace) -> str | None:
    """Return the location that was given, if one was."""
    return arguments.repository or os.environ.get(REPOSITORY_VARIABLE) or None


def require_location(arguments: argparse.Namespace) -> str:
    """Return the location. Raises CommandFailed."""
    location = location_of(arguments)
    if location is None:
        raise CommandFailed(f"say which repository: --repository LOCATION or {REPOSITORY_VARIABLE}")
    return location


def secret_of(arguments: argparse.Namespace, *, is_new: bool = False) -> BackupSecret | None:
    """Read the key or passphrase that was given; a flag goes before both variables."""
    files = arguments.key_file, arguments.passphrase_file
    if files == (None, None):
        names = KEY_FILE_VARIABLE, PASSPHRASE_FILE_VARIABLE
        files = os.environ.get(names[0]) or None, os.environ.get(names[1]) or None
        if all(files):
            raise CommandFailed(f"{' and '.join(names)} are both set: a repository has one of them")
    return read_secret(*files, is_new=is_new)


def read_secret(
    key_file: str | None, passphrase_file: str | None, *, is_new: bool = False
) -> BackupSecret | None:
    """Read the one of them that is given. A passphrase that may be new is asked for twice."""
    from nodedb.backup import keys  # noqa: PLC0415  only these commands

    if key_file is not None:
        return keys.read_key_file(Path(key_file))
    if passphrase_file == _ASK:
        return keys.passphrase(_ask(is_new=is_new))
    return None if passphrase_file is None else keys.read_passphrase_file(Path(passphrase_file))


def _ask(*, is_new: bool) -> str:
    if not sys.stdin.isatty():
        return sys.stdin.readline().rstrip("\r\n")
    text = getpass.getpass("Passphrase: ")
    if is_new and getpass.getpass("Again: ") != text:
        raise CommandFailed("the passphrases differ")
    return text


def open_repository(arguments: argparse.Namespace) -> Repository:
    """Open the repository that the flags name. Raises CommandFailed, BackupFailed."""
    from nodedb.backup.repository import Repository  # noqa: PLC0415  only these commands

    return Repository.open(require_location(arguments), secret_of(arguments))
