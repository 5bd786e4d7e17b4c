"""``nodedb backup list`` and ``plan``: what a repository has, and what a restore would need."""

from __future__ import annotations

import json
import sys
from typing import TYPE_CHECKING, Any

import msgspec

from nodedb.backup.backups import StoredBackup, find_backup, list_backups
from nodedb.cli.backup import describe_stored
from nodedb.cli.backup_options import open_repository
from nodedb.cli.backup_progress import size_in_words
from nodedb.cli.failure import CommandFailed
from nodedb.cli.table import aligned
from nodedb.cli.visible import visible

if TYPE_CHECKING:
    import argparse

    from nodedb.backup.backups import BackupSummary


def run_list(arguments: argparse.Namespace) -> int:
    """Print the backups; status 1 if the summary of one is damaged."""
    repository = open_repository(arguments)
    backups, damaged = list_backups(repository)
    total_bytes = sum(each.size for each in repository.list(""))
    spans = [(each.taken_at, each.taken_at) for each in backups]
    if arguments.json:
        listed = {
            "location": repository.location,
            "encryption": repository.encryption,
            "cluster": repository.cluster,
            "stored_bytes": total_bytes,
            "backups": [_plain(each) for each in backups],
            "damaged": sorted(damaged),
            "restorable": [{"from": start, "to": end} for start, end in spans],
        }
        print(json.dumps(listed, indent=1))
    else:
        print(f"{repository.location}: {size_in_words(total_bytes)}, {repository.encryption}")
        print(_table(backups).rstrip())
        stretches = [(start, end) for start, end in spans if start != end]
        for start, end in stretches:
            print(f"restorable: any moment from {start} to {end}")
        if len(stretches) < len(spans):
            print(f"restorable: the moment of each backup{'' if stretches else '; no log is here'}")
    for sentence in damaged.values():
        print(f"nodedb: {sentence}", file=sys.stderr)
    return 1 if damaged else 0


def _plain(summary: BackupSummary) -> dict[str, Any]:
    return msgspec.structs.asdict(summary) | {"taken_at": summary.taken_at}


def _table(backups: list[BackupSummary]) -> str:
    names = ("backup", "kind", "as of", "tables", "rows", "size", "stored", "added")
    rows = [
        (
            each.id,
            each.kind,
            each.taken_at,
            f"{each.table_count:,}",
            f"{each.row_count:,}",
            *map(size_in_words, (each.byte_count, each.stored_bytes, each.uploaded_bytes)),
        )
        for each in backups
    ]
    return aligned(names, rows, [number > 2 for number in range(len(names))])


def run_plan(arguments: argparse.Namespace) -> int:
    """Print what a restore would fetch and load; status 1 if something of it is missing."""
    if arguments.backup is not None and arguments.at is not None:
        raise CommandFailed("say --backup ID or --at TIME, not both")
    repository = open_repository(arguments)
    summary = find_backup(repository, arguments.backup)
    backup = StoredBackup(repository, summary)
    manifest = backup.manifest
    databases = arguments.database or manifest.databases
    for name in databases:
        if name not in manifest.databases:
            known = ", ".join(manifest.databases)
            raise CommandFailed(f'the backup has no database "{name}", only {known}')
    tables = [table for table in manifest.tables if table.database in databases]
    table_ids = [table.id for table in tables]
    objects = backup.stored.objects(table_ids)
    plan: dict[str, Any] = {
        "backup": _plain(summary),
        "databases": databases,
        "table_count": len(tables),
        "row_count": sum(table.rows for table in tables),
        "load_bytes": sum(table.bytes for table in tables),
        "object_count": len(objects),
        "fetch_bytes": sum(objects.values()),
        "encryption": repository.encryption,
        "settings": backup.stored.settings,
        "faults": backup.faults(table_ids),
    }
    print(json.dumps(plan, indent=1) if arguments.json else _in_lines(plan, summary))
    return 1 if plan["faults"] else 0


def _in_lines(plan: dict[str, Any], summary: BackupSummary) -> str:
    lines = [
        ("from", describe_stored(summary)),
        ("fetch", f"{size_in_words(plan['fetch_bytes'])} in {plan['object_count']:,} objects"),
        (
            "load",
            f"{plan['row_count']:,} rows, {size_in_words(plan['load_bytes'])} without indexes, "
            f"into {plan['table_count']:,} tables of {', '.join(plan['databases'])}",
        ),
        ("key", plan["encryption"]),
        ("release", f"{summary.release} or later (format {summary.format})"),
        *(("by hand", each) for each in plan["settings"]),
        *(("fault", each) for each in plan["faults"]),
    ]
    return "\n".join(f"{word:8} {visible(text)}" for word, text in lines)
