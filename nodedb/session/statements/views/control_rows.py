"""What ``pg_ls_waldir`` and ``pg_control_*`` say of the client's process.

What only PostgreSQL's files have is NULL.
"""

from __future__ import annotations

import contextlib
import os
from typing import TYPE_CHECKING, Final

from nodedb.derived.feed.lsn import lsn_of
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.system_identifier import system_identifier
from nodedb.session.statements.admin.asking import of_clients_node
from nodedb.session.statements.views.sizes import BLOCK_BYTES
from nodedb.storage.codecs.long_values import CHUNK_BYTES
from nodedb.storage.files.wal_format import BLOCK_BYTES as LOG_BLOCK_BYTES
from sql.versions import POSTGRES_15, POSTGRES_18

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from sql.types.base import Row

_VERSIONS: Final = {POSTGRES_15: (1300, 202209061), POSTGRES_18: (1800, 202506291)}
"""Those of the control file and of the catalog in PostgreSQL, whose catalogs are shown."""
_TIMELINE: Final = 1


@of_clients_node("log files")
def _log_files(session: SessionContext) -> list[Row]:
    """Return name, size and time of change of the log's segments, spare ones included.

    Monitors count only names of PostgreSQL's form: the timeline, and then the number.
    """
    rows: list[Row] = []
    for entry in os.scandir(session.node.transactions.replicator.log_files[0]):
        with contextlib.suppress(FileNotFoundError):
            facts = entry.stat()
            changed_at = sql_timestamp(int(facts.st_mtime) * 1_000_000)
            name = f"{_TIMELINE:08X}{entry.name.partition('.')[0].upper():0>16}"
            rows.append((name, facts.st_size, changed_at))
    return sorted(rows)


def _checkpoint_time(session: SessionContext) -> int:
    node = session.node
    microseconds = node.transactions.replicator.engine_commits.last_us or node.started_us
    return sql_timestamp(microseconds - microseconds % 1_000_000)


@of_clients_node("control checkpoint")
def _checkpoint(session: SessionContext) -> list[Row]:
    lsn = lsn_of(session.node.transactions.replicator.engine_commits.timestamp)
    place = lsn, lsn, None, _TIMELINE, _TIMELINE, False
    # No multixact was ever made, and nothing waits to be frozen: as in pg_database.
    numbers = None, None, 1, 0, 0, None, None, 1, None, None, None
    return [(*place, *numbers, _checkpoint_time(session))]


@of_clients_node("control system")
def _system(session: SessionContext) -> list[Row]:
    versions = _VERSIONS[session.settings.format.postgres]
    return [(*versions, system_identifier(session), _checkpoint_time(session))]


@of_clients_node("control init")
def _init(session: SessionContext) -> list[Row]:
    names = ("max_identifier_length", "max_index_keys")
    limits = [int(session.settings.get(name)) for name in names]
    _, segment_bytes = session.node.transactions.replicator.log_files
    blocks = BLOCK_BYTES, None, LOG_BLOCK_BYTES, segment_bytes
    return [(8, *blocks, limits[0] + 1, limits[1], CHUNK_BYTES, None, True, 0)]


CONTROL_VIEWS: Final[dict[str, Callable[[SessionContext], Awaitable[list[Row]]]]] = {
    "log files": _log_files,
    "control checkpoint": _checkpoint,
    "control system": _system,
    "control init": _init,
}
