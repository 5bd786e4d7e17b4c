"""``nodedb backup``, into a directory or a repository, and the parser of its subcommands.

The server sends everything as of one timestamp in one statement
(``nodedb.session.statements.copy.backup.backup``). It is checked on its way to a directory
(``nodedb.cli.backup.files``) or a repository (``nodedb.backup``).
"""

from __future__ import annotations

import argparse
import importlib
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from nodedb.cli.address import (
    NO_TRANSACTION_TIMEOUT,
    OWN_PATH,
    SQL_URL_DEFAULT,
    add_url,
    parse_sql_url,
    url_of,
)
from nodedb.cli.backup.options import add_repository, location_of, require_location, secret_of
from nodedb.cli.backup.progress import add_progress, progress_of, size_in_words
from nodedb.cli.failure import CommandFailed
from nodedb.cli.visible import visible

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.backup.backups import BackupSummary
    from nodedb.backup.manifest import BackupManifest
    from nodedb.cli.sql_client import SqlClient

_SETTINGS: Final = (
    "SET default_transaction_isolation = 'read committed'",
    "SET default_transaction_read_only = off",
    "SET statement_timeout = 0",
    "SET lock_timeout = 0",
    OWN_PATH,
    NO_TRANSACTION_TIMEOUT,
)
"""What a role or database may have set otherwise, and what would stop a long statement."""

TRANSIENT: Final = ("08", "40", "57P")
"""Classes of errors that another attempt may not meet: the leader has changed, a node stops."""
ATTEMPTS_MAX: Final = 3
_Taken = TypeVar("_Taken")


class _BackupAction(NamedTuple):
    """A word behind ``backup``: ``module:function`` in this package, its own flags, its help."""

    function: str
    flags: tuple[str, ...]
    help: str


_ACTIONS: Final = {
    "archive": _BackupAction(
        "log:run_archive",
        ("interval", "once", "stop"),
        "follow all commits into the repository, so that any moment can be restored",
    ),
    "changes": _BackupAction(
        "log:run_changes",
        ("name", "since", "json"),
        "when was it dropped? the log's DDL and DELETEs, each with the moment before it",
    ),
    "list": _BackupAction(
        "reports:run_list", ("json",), "the backups, and from when to when one can restore"
    ),
    "plan": _BackupAction(
        "reports:run_plan",
        ("backup", "at", "database", "json"),
        "what a restore would need",
    ),
    "verify": _BackupAction(
        "maintenance:run_verify", ("backup",), "read everything back and check it; also of a DIR"
    ),
    "prune": _BackupAction(
        "maintenance:run_prune",
        ("keep", "keep_last", "backup", "dry_run"),
        "remove old backups, and what only they need",
    ),
    "rekey": _BackupAction(
        "maintenance:run_rekey",
        ("new_key_file", "new_passphrase_file"),
        "have another key or passphrase open the repository",
    ),
    "keygen": _BackupAction("maintenance:run_keygen", (), "write a new key to FILE"),
}
_TAKING_FLAGS: Final = ("full",)
_FLAGS: Final = (*_TAKING_FLAGS, *(flag for each in _ACTIONS.values() for flag in each.flags))


def add_parser(commands: Any) -> None:
    """Add ``backup``."""
    backup = commands.add_parser(
        "backup",
        help="back up the whole cluster as of one moment; list, check and prune backups",
        usage="nodedb backup [--full] --repository LOCATION | nodedb backup DIR | "
        "nodedb backup ACTION [LOCATION]",
        description="Take a backup: into a repository, where only what has changed is stored,\n"
        "or into a new directory DIR of its own, neither compressed nor encrypted.\n\nactions:\n"
        + "\n".join(f"  {word:8} {action.help}" for word, action in _ACTIONS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add_url(backup)
    add_repository(backup)
    add_progress(backup)
    add = backup.add_argument
    add("words", nargs="*", metavar="ACTION | DIR", help="see above")
    add("--full", action="store_true", help="store everything anew, sharing nothing with others")
    add("--backup", metavar="ID", help="plan, verify, prune: this backup only")
    add("--at", metavar="TIME", help="plan: the moment to restore")
    add("--database", action="append", metavar="NAME", help="plan: only this one; may be repeated")
    add("--json", action="store_true", help="list, plan, changes: for programs")
    add("--interval", type=float, metavar="SECONDS", help="archive: between segments (default: 5)")
    ending = backup.add_mutually_exclusive_group().add_argument
    ending("--once", action="store_true", help="archive: end when all up to now is stored")
    ending("--stop", action="store_true", help="archive: drop the slot that keeps what it lacks")
    add("--name", metavar="[[DB.]SCHEMA.]NAME", help="changes: of this object only")
    add("--since", metavar="TIME", help="changes: from then on")
    add("--keep", metavar="SPAN", help="prune: keep what restores the last 36h, 14d, ...")
    add("--keep-last", type=int, metavar="COUNT", help="prune: keep so many of the newest")
    add("--dry-run", action="store_true", help="prune: only tell what would go")
    new = backup.add_mutually_exclusive_group()
    new.add_argument("--new-key-file", metavar="FILE", help="rekey: the key from now on")
    new.add_argument("--new-passphrase-file", metavar="FILE", help="rekey: or the passphrase")


def run(arguments: argparse.Namespace) -> int:
    """Do what the first word says, or take a backup; says in one line what is in it."""
    words = arguments.words
    action = _ACTIONS.get(words[0]) if words else None
    if action is not None and _is_a_directory(arguments):
        print(f"nodedb: no repository is given, so {words[0]} is a directory", file=sys.stderr)
        return _into_directory(arguments, words[0])
    _refuse_other_flags(arguments, action)
    places = words[1:] if action else words
    if len(places) > 1 or not (words or location_of(arguments)):
        raise CommandFailed(
            "say where to: nodedb backup DIR, nodedb backup verify DIR, or --repository LOCATION"
        )
    if places and arguments.repository:
        raise CommandFailed(
            f"{places[0]} is no action ({', '.join(_ACTIONS)}), or one place too many"
        )
    if action is None and places and "://" not in places[0]:
        return _into_directory(arguments, places[0])
    if places:
        arguments.repository = places[0]
    if action is None:
        return _into_repository(arguments)
    module, _, function = action.function.partition(":")
    run_action = getattr(importlib.import_module(f"nodedb.cli.backup.{module}"), function)
    status: int = run_action(arguments)
    return status


def _is_a_directory(arguments: argparse.Namespace) -> bool:
    """Tell whether this is a script's ``nodedb backup DIR`` with an action's word for DIR.

    Release 0.1.0 knows only ``verify``. At a terminal it is rather a forgotten repository.
    """
    given = [getattr(arguments, flag) for flag in (*_FLAGS, "key_file", "passphrase_file")]
    return (
        len(arguments.words) == 1
        and arguments.words[0] != "verify"
        and location_of(arguments) is None
        and all(value is None or value is False for value in given)
        and not sys.stderr.isatty()
    )


def _refuse_other_flags(arguments: argparse.Namespace, action: _BackupAction | None) -> None:
    """Refuse the flag of another action: a ``--dry-run`` must not be passed over."""
    own = _TAKING_FLAGS if action is None else action.flags
    for flag in _FLAGS:
        value = getattr(arguments, flag)
        if flag not in own and value is not None and value is not False:
            what = "taking a backup" if action is None else arguments.words[0]
            raise CommandFailed(f"--{flag.replace('_', '-')} is not for {what}")


def describe(manifest: BackupManifest) -> str:
    """Return a backup's contents in a few words."""
    return (
        f"{len(manifest.databases)} databases, {len(manifest.tables)} tables, "
        f"{manifest.row_count:,} rows, {manifest.byte_count:,} bytes, as of {manifest.taken_at}"
    )


def connect(url: str) -> SqlClient:
    """Connect with settings under which a statement may take hours."""
    from nodedb.cli.sql_client import SqlClient  # noqa: PLC0415  needs pg8000

    return with_patience(SqlClient(parse_sql_url(url), may_ask=True))


def with_patience(client: SqlClient) -> SqlClient:
    """Give a connection those settings."""
    for setting in _SETTINGS:
        client.run(setting)
    return client


def describe_stored(summary: BackupSummary) -> str:
    """Return a repository's backup in a few words."""
    return (
        f"{summary.kind} backup {summary.id}: {summary.database_count} databases, "
        f"{summary.table_count} tables, {summary.row_count:,} rows, "
        f"{size_in_words(summary.byte_count)}, as of {summary.taken_at}"
    )


def _into_repository(arguments: argparse.Namespace) -> int:
    from nodedb.backup.repository import Repository  # noqa: PLC0415  only this command
    from nodedb.backup.taking import cluster_of, take_backup  # noqa: PLC0415

    location, secret = require_location(arguments), secret_of(arguments, is_new=True)

    def attempt(client: SqlClient) -> str:
        repository = Repository.open_or_create(location, secret, cluster_of(client))
        summary = take_backup(
            repository, client, is_full=arguments.full, progress=progress_of(arguments)
        )
        return (
            f"{describe_stored(summary)}\n{size_in_words(summary.uploaded_bytes)} written to "
            f"{repository.location}, {repository.encryption}"
        )

    print(_persist(arguments, attempt))
    return 0


def _into_directory(arguments: argparse.Namespace, directory: str) -> int:
    from nodedb.backup.receiving import BACKUP_STATEMENT  # noqa: PLC0415  only this command
    from nodedb.backup.stream import decode_backup  # noqa: PLC0415
    from nodedb.cli.backup.files import BackupWriter  # noqa: PLC0415

    if arguments.key_file or arguments.passphrase_file:
        raise CommandFailed(f"only a repository is encrypted: say --repository {directory}")
    if (Path(directory) / "repository.json").exists():
        raise CommandFailed(f"{directory} is a repository: say --repository {directory}")
    progress = progress_of(arguments)

    def attempt(client: SqlClient) -> BackupManifest:
        writer = BackupWriter(Path(directory), progress)
        progress.begin("backup", None)
        try:
            client.receive(BACKUP_STATEMENT, lambda data: writer.take(decode_backup(data)))
            return writer.finish()
        except BaseException:
            writer.give_up()
            raise
        finally:
            progress.end()

    print(f"{directory}: {describe(_persist(arguments, attempt))}")
    return 0


def _persist(arguments: argparse.Namespace, attempt: Callable[[SqlClient], _Taken]) -> _Taken:
    """Take a backup; from its beginning again when the cluster's leader was lost on the way."""
    from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415  needs pg8000

    def once() -> _Taken:
        client = connect(url_of(arguments, SQL_URL_DEFAULT))
        try:
            return attempt(client)
        finally:
            client.close()

    for _ in range(ATTEMPTS_MAX - 1):
        try:
            return once()
        except SqlFailed as error:
            if not error.sqlstate.startswith(TRANSIENT):
                raise
            print(f"nodedb: {visible(str(error))}; beginning again", file=sys.stderr)
    return once()


def require_whole(reader: Any) -> None:
    """Read all of a backup; CommandFailed with every fault that is found."""
    faults = reader.faults()
    if faults:
        raise CommandFailed(f"{reader.name} is damaged: " + "; ".join(faults))
