"""``nodedb backup DIR`` and ``nodedb backup verify DIR``.

The server sends everything as of one timestamp in one statement (``nodedb.copy.backup``); here
it is written down and checked on the way (``nodedb.cli.backup_files``).
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import SQL_URL_DEFAULT, add_url, parse_sql_url, url_of
from nodedb.cli.failure import CommandFailed
from nodedb.cli.visible import visible

if TYPE_CHECKING:
    import argparse

    from nodedb.backup.manifest import BackupManifest
    from nodedb.cli.sql_client import SqlClient

_SETTINGS: Final = (
    "SET default_transaction_isolation = 'read committed'",
    "SET default_transaction_read_only = off",
    "SET statement_timeout = 0",
    "SET lock_timeout = 0",
)
"""What a role or database may have set otherwise, and what would stop a long statement."""

TRANSIENT: Final = ("08", "40", "57P")
"""Classes of errors that another attempt may not meet: the leader has changed, a node stops."""
ATTEMPTS_MAX: Final = 3


def add_parser(commands: Any) -> None:
    """Add ``backup``."""
    backup = commands.add_parser(
        "backup",
        help="copy the whole cluster as of one moment to a directory, or check such a copy",
        usage="nodedb backup [--url URL] DIR | nodedb backup verify DIR",
    )
    add_url(backup)
    backup.add_argument("words", nargs="+", metavar="DIR", help="directory to make; verify DIR")


def run(arguments: argparse.Namespace) -> int:
    """Write or check a backup; says in one line what is in it."""
    words = arguments.words
    if len(words) == 2 and words[0] == "verify":
        return _verify(Path(words[1]))
    if len(words) != 1 or words == ["verify"]:
        raise CommandFailed("say where to: nodedb backup DIR, or nodedb backup verify DIR")
    manifest = _back_up(arguments, Path(words[0]))
    print(f"{words[0]}: {describe(manifest)}")
    return 0


def describe(manifest: BackupManifest) -> str:
    """Return a backup's contents in a few words."""
    return (
        f"{len(manifest.databases)} databases, {len(manifest.tables)} tables, "
        f"{manifest.row_count:,} rows, {manifest.byte_count:,} bytes, as of {manifest.taken_at}"
    )


def connect(url: str) -> SqlClient:
    """Connect with settings under which a statement may take hours."""
    from nodedb.cli.sql_client import SqlClient  # noqa: PLC0415  needs pg8000

    client = SqlClient(parse_sql_url(url), may_ask=True)
    for setting in _SETTINGS:
        client.run(setting)
    return client


def _back_up(arguments: argparse.Namespace, directory: Path) -> BackupManifest:
    """Write a backup; from its beginning again when the cluster's leader was lost on the way."""
    from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415  needs pg8000

    url = url_of(arguments, SQL_URL_DEFAULT)
    for _ in range(ATTEMPTS_MAX - 1):
        try:
            return _attempt(url, directory)
        except SqlFailed as error:
            if not error.sqlstate.startswith(TRANSIENT):
                raise
            print(f"nodedb: {visible(str(error))}; beginning again", file=sys.stderr)
    return _attempt(url, directory)


def _attempt(url: str, directory: Path) -> BackupManifest:
    from nodedb.cli.backup_files import BackupWriter  # noqa: PLC0415  only this command
    from nodedb.copy.backup_message import decode_backup  # noqa: PLC0415

    client = connect(url)
    try:
        writer = BackupWriter(directory)
        try:
            client.receive(
                "COPY nodedb_internal.backup TO STDOUT",
                lambda data: writer.take(decode_backup(data)),
            )
            return writer.finish()
        except BaseException:
            writer.give_up()
            raise
    finally:
        client.close()


def _verify(directory: Path) -> int:
    from nodedb.cli.backup_files import BackupReader  # noqa: PLC0415  only this command

    reader = BackupReader(directory)
    require_whole(reader)
    print(f"{directory}: {describe(reader.manifest)}: whole")
    return 0


def require_whole(reader: Any) -> None:
    """Read all of a backup; CommandFailed with every fault that is found."""
    faults = reader.faults()
    if faults:
        raise CommandFailed(f"{reader.directory} is damaged: " + "; ".join(faults))
