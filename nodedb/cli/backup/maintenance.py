"""``nodedb backup verify``, ``prune``, ``keygen`` and ``rekey``. None of them needs a server."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.backup.backups import backup_ids, list_backups
from nodedb.backup.keys import make_key_file
from nodedb.backup.lease import reading
from nodedb.backup.location import DESCRIPTION
from nodedb.backup.log.maintenance import log_faults
from nodedb.backup.log.segments import log_runs
from nodedb.backup.pruning import Retention, prune
from nodedb.backup.verifying import verify_backups
from nodedb.cli.backup.command import describe, require_whole
from nodedb.cli.backup.files import BackupReader
from nodedb.cli.backup.options import location_of, open_repository, read_secret
from nodedb.cli.backup.progress import progress_of, size_in_words
from nodedb.cli.failure import CommandFailed
from nodedb.cli.visible import visible

if TYPE_CHECKING:
    import argparse

FAULTS_SHOWN_MAX: Final = 10
_UNIT_SECONDS: Final = {"s": 1, "min": 60, "h": 3600, "d": 86_400, "w": 604_800}
_SPAN: Final = re.compile(rf"([0-9]{{1,9}}) ?({'|'.join(_UNIT_SECONDS)})")


def run_verify(arguments: argparse.Namespace) -> int:
    """Check a directory, or a repository: a line for each backup, status 1 if any is damaged."""
    location = location_of(arguments)
    if location is None:
        raise CommandFailed("say where to look: nodedb backup verify DIR, or --repository LOCATION")
    progress = progress_of(arguments)
    is_word = len(arguments.words) == 2
    if is_word and "://" not in location and not (Path(location) / DESCRIPTION).exists():
        reader = BackupReader(Path(location), progress)
        require_whole(reader)
        print(f"{reader.name}: {describe(reader.manifest)}: whole")
        return 0
    repository = open_repository(arguments)
    ids = [each for each in backup_ids(repository) if arguments.backup in {None, each}]
    if not ids:
        raise CommandFailed(f"{repository.location} has no backup {arguments.backup or 'yet'}")
    damaged = []
    with reading(repository, ids[-1], "verification", progress):
        for verdict in verify_backups(repository, ids, progress):
            _tell(f"backup {verdict.backup_id}", verdict.faults)
            if verdict.faults:
                damaged.append(f"backup {verdict.backup_id}")
        since = min((each.timestamp for each in list_backups(repository).backups), default=0)
        if arguments.backup is None and log_runs(repository, since):
            faults = log_faults(repository, since, progress)
            _tell("the log", faults)
            if faults:
                damaged.append("the log")
    if damaged:
        raise CommandFailed(
            f"damaged in {repository.location}: {', '.join(damaged)}; "
            "take a backup with --full, which needs nothing that is there"
        )
    return 0


def _tell(what: str, faults: list[str]) -> None:
    print(f"{what}: {'damaged' if faults else 'whole'}", flush=True)
    for fault in faults[:FAULTS_SHOWN_MAX]:
        print(f"  {visible(fault)}")
    if len(faults) > FAULTS_SHOWN_MAX:
        print(f"  and {len(faults) - FAULTS_SHOWN_MAX} more")


def run_prune(arguments: argparse.Namespace) -> int:
    """Remove what the flags do not keep."""
    retention = _retention(arguments)
    repository = open_repository(arguments)
    pruned = prune(
        repository, retention, is_dry_run=arguments.dry_run, progress=progress_of(arguments)
    )
    verb = "would remove" if arguments.dry_run else "removed"
    for backup_id in pruned.removed:
        print(f"{verb} backup {backup_id}")
    for backup_id in pruned.held:
        print(f"backup {backup_id} is being read, and stays for now")
    print(
        f"{verb} {len(pruned.removed)} backups, {pruned.object_count:,} objects, "
        f"{size_in_words(pruned.byte_count)}; {len(pruned.kept)} backups stay"
    )
    return 0


def _retention(arguments: argparse.Namespace) -> Retention:
    has_rule = arguments.keep is not None or arguments.keep_last is not None
    if has_rule == (arguments.backup is not None):
        raise CommandFailed(
            "say either what stays (--keep 14d, --keep-last 7) or what goes (--backup ID)"
        )
    if not has_rule:
        return Retention(remove_ids=(arguments.backup,))
    if arguments.keep_last is not None and arguments.keep_last < 1:
        raise CommandFailed("--keep-last is 1 at least")
    span = _SPAN.fullmatch("0s" if arguments.keep is None else arguments.keep)
    if span is None:
        raise CommandFailed(f"--keep is a number and one of {', '.join(_UNIT_SECONDS)}, as 14d")
    return Retention(int(span[1]) * _UNIT_SECONDS[span[2]], arguments.keep_last or 1)


def run_keygen(arguments: argparse.Namespace) -> int:
    """Make a key file."""
    if len(arguments.words) != 2:
        raise CommandFailed("say where to: nodedb backup keygen FILE")
    path = Path(arguments.words[1])
    print(f"{path}: key {make_key_file(path).key_id}")
    print(
        "Keep a copy apart from the cluster and its backups: without it nothing can be restored.",
        file=sys.stderr,
    )
    return 0


def run_rekey(arguments: argparse.Namespace) -> int:
    """Wrap the repository's key anew."""
    if arguments.new_key_file is None and arguments.new_passphrase_file is None:
        raise CommandFailed("say with what: --new-key-file FILE or --new-passphrase-file FILE")
    repository = open_repository(arguments)
    secret = read_secret(arguments.new_key_file, arguments.new_passphrase_file, is_new=True)
    assert secret is not None
    repository.change_secret(secret)
    print(f"{repository.location} is now {repository.encryption}")
    return 0
