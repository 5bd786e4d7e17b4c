"""Runs ``--follow``, ``--finish`` and ``--abandon``."""

from __future__ import annotations

import signal
import time
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.follow import checks
from nodedb.cli.importer.follow.connections import (
    announce,
    connected,
    parse_source,
    through_failures,
    warn,
)
from nodedb.cli.importer.follow.first_copy import CopyBroken, FirstCopy
from nodedb.cli.importer.follow.lag import LagWatch
from nodedb.cli.importer.follow.move import DatabaseMove
from nodedb.cli.importer.follow.switch import finish_move
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from nodedb.cli.address import SqlTarget

COPY_ATTEMPTS_MAX: Final = 6
_INCOMPLETE: Final = 3


def run_step(
    arguments: argparse.Namespace,
    cluster: SqlTarget,
    database: str,
    copy: Callable[[FirstCopy | None], int],
) -> int:
    """Run the step that was asked for and return the exit status. ``copy`` runs the import."""
    handler = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        move = DatabaseMove(parse_source(arguments.sources[0]), cluster, database)
        if arguments.step == "follow":
            return _follow(move, arguments, copy)
        return _finish(move, arguments.compare) if arguments.step == "finish" else _abandon(move)
    except ImportStopped as error:
        warn(str(error))
    except SqlFailed as error:
        warn(error.whole_message)
    finally:
        signal.signal(signal.SIGTERM, handler)
    return 1


def _follow(
    move: DatabaseMove, arguments: argparse.Namespace, copy: Callable[[FirstCopy | None], int]
) -> int:
    status = 0
    with move.claimed():
        if arguments.dry_run or move.subscribed_database() != move.database:
            status = _begin(move, arguments, copy)
            if arguments.dry_run or status not in (0, _INCOMPLETE):
                return status
        with connected(move.source) as source:
            record = move.read_record(source)
        if record and record.switched_at:
            raise ImportStopped(f'"{move.database}" was switched already: run --finish')
        through_failures(move.resume)
    try:
        announce(f'"{move.database}" follows the source through the slot {move.name}.')
        LagWatch(move, is_quiet=arguments.quiet).run()
    except KeyboardInterrupt:
        warn(
            f'"{move.database}" goes on following. --follow shows the lag again. The source keeps '
            "WAL for the slot until you run --finish or --abandon"
        )
        raise
    announce(f'"{move.database}" no longer follows the source.')
    return status


def _begin(
    move: DatabaseMove, arguments: argparse.Namespace, copy: Callable[[FirstCopy | None], int]
) -> int:
    """Check both servers and copy; from the start again if a server is lost meanwhile."""
    for_nodes = move.source
    if arguments.source_for_nodes:
        for_nodes = parse_source(arguments.source_for_nodes)
        for_nodes = for_nodes._replace(password=for_nodes.password or move.source.password)
    checks.check_source(move, may_set_identity=arguments.identity_full)
    through_failures(lambda: checks.check_cluster(move, for_nodes))
    if arguments.dry_run:
        return copy(None)
    for attempt in range(COPY_ATTEMPTS_MAX):
        if attempt:
            warn(f"the copy starts again in {2**attempt} s")
            time.sleep(2**attempt)
        try:
            return copy(FirstCopy(move, for_nodes, arguments.identity_full))
        except CopyBroken as error:
            warn(str(error))
        if through_failures(move.subscribed_database) == move.database:
            return 0
    raise ImportStopped(f"nothing was imported in {COPY_ATTEMPTS_MAX} attempts")


def _finish(move: DatabaseMove, compare: str | None) -> int:
    with move.claimed():
        if through_failures(move.subscribed_database) != move.database:
            raise ImportStopped(
                f'"{move.database}" does not follow this source: give the SOURCE, --url and '
                "--database that --follow had. --abandon removes what a move has left behind"
            )
        try:
            return 0 if finish_move(move, compare) else _INCOMPLETE
        except (KeyboardInterrupt, ConnectionFailed, SqlFailed):
            warn("the move is not finished and keeps its slot: run --finish again, or --abandon")
            raise


def _abandon(move: DatabaseMove) -> int:
    try:
        with move.claimed():
            found = [through_failures(move.unsubscribe), move.clear_source()]
    except (ConnectionFailed, SqlFailed) as error:
        move.unsubscribe()  # The source may be gone for good.
        raise ImportStopped(
            f"the subscription is removed, but the source may still have the slot {move.name}; "
            f"run --abandon again when it answers: {error}"
        ) from None
    if not any(found):
        raise ImportStopped(f'there is no move from this source to "{move.database}"')
    announce("Removed the subscription, the slot and the publication. No database was dropped.")
    return 0
