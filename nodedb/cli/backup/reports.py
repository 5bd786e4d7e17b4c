"""``nodedb backup list`` and ``plan``: what a repository has, and what a restore would need."""

from __future__ import annotations

import json
import sys
from typing import TYPE_CHECKING, Any

import msgspec

from nodedb.backup.backups import StoredBackup, find_backup, list_backups
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.log.moments import spans_of
from nodedb.backup.log.segments import log_runs
from nodedb.backup.log.starts import archived_starts
from nodedb.backup.manifest import BackupManifest, moment_of
from nodedb.cli.backup.command import describe_stored
from nodedb.cli.backup.options import open_repository
from nodedb.cli.backup.progress import progress_of, size_in_words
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
    timestamps = [each.timestamp for each in backups]
    spans = spans_of(timestamps, log_runs(repository, min(timestamps, default=0)))
    starts = archived_starts(repository, [])
    spans = [each.on_clock(starts) for each in spans]
    if arguments.json:
        listed = {
            "location": repository.location,
            "encryption": repository.encryption,
            "cluster": repository.cluster,
            "stored_bytes": total_bytes,
            "backups": [_plain(each) for each in backups],
            "damaged": sorted(damaged),
            "restorable": [
                {"from": moment_of(start), "to": moment_of(end)} for start, end in spans
            ],
        }
        print(json.dumps(listed, indent=1))
    else:
        print(f"{repository.location}: {size_in_words(total_bytes)}, {repository.encryption}")
        print(_table(backups).rstrip())
        stretches = [each for each in spans if each.start != each.end]
        for stretch in stretches:
            print(f"restorable: any moment from {stretch}")
        if len(stretches) < len(spans):
            print(f"restorable: the moment of each {'other ' if stretches else ''}backup")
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
    if arguments.at is None:
        backup = StoredBackup(repository, find_backup(repository, arguments.backup))
        plan = _plan(backup, backup.manifest, arguments.database, None)
    else:
        with ClusterAsOf(repository, arguments.at, progress_of(arguments)) as moment:
            backup = StoredBackup(repository, moment.base)
            plan = _plan(backup, moment.outline.manifest, arguments.database, moment)
    print(json.dumps(plan, indent=1) if arguments.json else _in_lines(plan, backup.summary))
    return 1 if plan["faults"] else 0


def _plan(
    backup: StoredBackup,
    restored: BackupManifest,
    chosen: list[str] | None,
    moment: ClusterAsOf | None,
) -> dict[str, Any]:
    """Return the plan as it is printed in JSON. Rows are counted as they are in the backup."""
    databases = chosen or restored.databases
    for name in databases:
        if name not in restored.databases:
            known = ", ".join(restored.databases)
            raise CommandFailed(f'the backup has no database "{name}", only {known}')
    table_ids = [table.id for table in restored.tables if table.database in databases]
    read_ids = set(table_ids if moment is None else moment.backup_table_ids(table_ids))
    tables = [table for table in backup.manifest.tables if table.id in read_ids]
    objects = backup.stored.objects(read_ids)
    segment_count, log_bytes = (0, 0) if moment is None else moment.log_size()
    return {
        "as_of": restored.taken_at,
        "backup": _plain(backup.summary),
        "databases": databases,
        "table_count": len(table_ids),
        "row_count": sum(table.rows for table in tables),
        "load_bytes": sum(table.bytes for table in tables),
        "object_count": len(objects),
        "fetch_bytes": sum(objects.values()),
        "log_segment_count": segment_count,
        "log_bytes": log_bytes,
        "encryption": backup.repository.encryption,
        "settings": backup.stored.settings,
        "faults": backup.faults(read_ids),
    }


def _in_lines(plan: dict[str, Any], summary: BackupSummary) -> str:
    log = f"{plan['log_segment_count']:,} segments, {size_in_words(plan['log_bytes'])} at most"
    has_log = bool(plan["log_segment_count"])
    lines = [
        ("as of", plan["as_of"]),
        ("from", describe_stored(summary)),
        ("fetch", f"{size_in_words(plan['fetch_bytes'])} in {plan['object_count']:,} objects"),
        ("log", f"{log}, whose changes come on top of these rows" if has_log else "none"),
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
