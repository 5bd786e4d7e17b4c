"""``nodedb backup archive`` and ``changes``: the archived log (``nodedb.backup.log``)."""

from __future__ import annotations

import contextlib
import json
import signal
import sys
import threading
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.backup.log.archiver import INTERVAL_SECONDS, Archiver, slot_name, stop_archiving
from nodedb.backup.log.deletions import deletions
from nodedb.backup.log.history import catalog_events
from nodedb.backup.log.moments import parse_moment
from nodedb.backup.log.segments import SEGMENTS
from nodedb.backup.log.starts import archived_starts, last_timestamp, on_clock
from nodedb.backup.manifest import moment_of
from nodedb.backup.parallel import in_background
from nodedb.backup.repository import Repository
from nodedb.backup.taking import cluster_of, take_backup
from nodedb.cli.address import SQL_URL_DEFAULT, url_of
from nodedb.cli.backup.command import connect, describe_stored
from nodedb.cli.backup.options import open_repository, require_location, secret_of
from nodedb.cli.backup.progress import size_in_words
from nodedb.cli.failure import CommandFailed
from nodedb.cli.table import aligned
from nodedb.cli.visible import visible
from nodedb.runtime.clock import boot_seconds

if TYPE_CHECKING:
    import argparse
    from concurrent.futures import Future

    from cluster.metadata.oracle_starts import OracleStarts
    from nodedb.backup.log.archiver import ArchiveStatus
    from nodedb.backup.log.history import CatalogEvent

INTERVAL_SECONDS_MIN: Final = 0.05
INTERVAL_SECONDS_MAX: Final = 3600.0
BACKUP_RETRY_SECONDS: Final = 60.0


def run_archive(arguments: argparse.Namespace) -> int:
    """Archive until SIGTERM or SIGINT, or once; or have the cluster keep nothing any more."""
    url, interval = url_of(arguments, SQL_URL_DEFAULT), arguments.interval
    interval = INTERVAL_SECONDS if interval is None else interval
    if not INTERVAL_SECONDS_MIN <= interval <= INTERVAL_SECONDS_MAX:
        raise CommandFailed(
            f"--interval is between {INTERVAL_SECONDS_MIN} and {INTERVAL_SECONDS_MAX:.0f} seconds"
        )
    if arguments.stop:
        repository = open_repository(arguments)
        was_there = stop_archiving(repository, partial(connect, url))
        print(f"{'dropped' if was_there else 'there is no'} slot {slot_name(repository)}")
        return 0
    location, secret = require_location(arguments), secret_of(arguments, is_new=True)
    with contextlib.closing(connect(url)) as client:
        repository = Repository.open_or_create(location, secret, cluster_of(client))
    with contextlib.closing(Archiver(repository, partial(connect, url), interval)) as archiver:
        watch = _ArchiveWatch(repository, url)
        status = archiver.step()
        if arguments.once:
            watch.tell(status)
            if status.needs_backup:
                watch.back_up()
                archiver.step()
        else:
            _follow(archiver, watch, status)
    status = archiver.status
    written = size_in_words(status.byte_count)
    print(f"archived up to {moment_of(status.until_time)}, {written} written")
    return 0


def _follow(archiver: Archiver, watch: _ArchiveWatch, status: ArchiveStatus) -> None:
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    since = moment_of(status.until_time)
    print(f"archiving to {watch.repository.location} from {since}", flush=True)
    watch.report(status)

    def follow() -> None:
        archiver.run(watch.report, stop)
        if not watch.error:
            archiver.step()

    # In a thread, so that a store or server that does not answer cannot keep it from ending.
    following = in_background(follow)
    stop.wait()
    with contextlib.suppress(TimeoutError):
        following.result(2 * INTERVAL_SECONDS)


class _ArchiveWatch:
    """Says what has changed, and takes the backup without which the log restores nothing."""

    def __init__(self, repository: Repository, url: str) -> None:
        self.repository = repository
        self.error = ""
        self._url = url
        self._backup: Future[None] | None = None
        self._backup_at = float("-inf")

    def tell(self, status: ArchiveStatus) -> None:
        if status.gap:
            _warn(f"{status.gap}: no moment from then to the next backup can be restored")
        if status.error and status.error != self.error:
            _warn(f"{status.error}; trying again (archived up to {moment_of(status.until_time)})")
        elif self.error and not status.error:
            print(f"archiving again, up to {moment_of(status.until_time)}", flush=True)
        self.error = status.error

    def report(self, status: ArchiveStatus) -> None:
        self.tell(status)
        if self._backup is not None and self._backup.done():
            if (error := self._backup.exception()) is not None:
                _warn(f"the backup has failed: {error}; trying again")
            self._backup = None  # The next status knows of it.
            self._backup_at = boot_seconds() + (BACKUP_RETRY_SECONDS if error else 0)
        elif self._backup is None and status.needs_backup and boot_seconds() >= self._backup_at:
            self._backup = in_background(self.back_up)

    def back_up(self) -> None:
        with contextlib.closing(connect(self._url)) as client:
            print(describe_stored(take_backup(self.repository, client)), flush=True)


def _warn(sentence: str) -> None:
    print(f"nodedb: {visible(sentence)}", file=sys.stderr, flush=True)


def run_changes(arguments: argparse.Namespace) -> int:
    """Print the changes of the catalog and the deletions, and the moment before each."""
    repository = open_repository(arguments)
    since = parse_moment(arguments.since) if arguments.since else 0
    if since is None:
        raise CommandFailed("--since is a time")
    if next(repository.list(SEGMENTS), None) is None:
        raise CommandFailed(f"{repository.location} has no log: see nodedb backup archive")
    starts = archived_starts(repository)
    since = last_timestamp(starts, since)
    deleted = list(deletions(repository, since))
    if arguments.name is None:  # An application may delete rows all day.
        by_size = sorted(deleted, key=lambda each: each[1])
        deleted = list({(e.changed.database, e.changed.name): (e, n) for e, n in by_size}.values())
    found = [*catalog_events(repository, since), *(event for event, _ in deleted)]
    events = [
        _plain(event, starts)
        for event in sorted(found, key=lambda each: each.appeared)
        if arguments.name is None or event.concerns(arguments.name)
    ]
    if arguments.json:
        print(json.dumps(events, indent=1))
        return 0
    names = ("before", "user", "action", "kind", "database", "name")
    rows = [[visible(str(event[name])) for name in names] for event in events]
    print(aligned(names, rows, [False] * len(names)).rstrip())
    return 0


def _plain(event: CatalogEvent, starts: OracleStarts) -> dict[str, object]:
    changed = event.changed
    return {
        "before": moment_of(on_clock(starts, event.timestamp) - 1),
        "at": moment_of(on_clock(starts, event.appeared)),
        "user": event.user,
        "action": changed.action,
        "kind": changed.kind,
        "database": changed.database,
        "name": changed.name,
        "statements": event.statements,
    }
