"""Maps wall-clock times to the commit timestamps of an archived log.

After a restart or a change of leader, timestamps run ahead of the clock for some seconds
(``cluster.metadata.oracle_starts``). ``log/starts/CLOCK`` has the starts that the cluster knew when
the newest was that of the millisecond CLOCK (hexadecimal). It is written before the first segment
that needs it. In a repository without such objects a timestamp is taken for its time.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.oracle import OracleStart, pack_timestamp, physical_ms
from cluster.metadata.oracle_starts import OracleStarts, read_oracle_starts
from nodedb.backup.errors import ObjectDamaged, ObjectMissing

if TYPE_CHECKING:
    from nodedb.backup.object_store import StoredObject
    from nodedb.backup.repository import Repository

STARTS: Final = "log/starts/"
_MATTERS_MS: Final = 60_000
"""The clock has caught up with a start long before so much time has passed."""


class ArchivedStarts(msgspec.Struct, frozen=True):
    """The value of the cluster's setting ``oracle_starts``."""

    text: str


def write_starts(repository: Repository, starts: OracleStarts) -> None:
    """Make what a server has told durable; there is at least one start."""
    repository.put_record(
        f"{STARTS}{starts.starts[-1].clock_ms:012x}", ArchivedStarts(starts.text())
    )


def archived_starts(repository: Repository, faults: list[str] | None = None) -> OracleStarts:
    """Return all that are known. Raises ObjectDamaged, unless there is a list for ``faults``."""
    found: set[OracleStart] = set()
    for each in repository.list(STARTS):
        try:
            text = repository.get_record(each.name, ArchivedStarts).text
        except ObjectMissing:
            continue  # It was pruned just now.
        except ObjectDamaged as error:
            if faults is None:
                raise
            faults.append(str(error))
        else:
            found.update(read_oracle_starts(text).starts)
    kept: list[OracleStart] = []
    for start in sorted(found, key=lambda each: (each.first_ms, each.clock_ms)):
        while kept and kept[-1].clock_ms >= start.clock_ms:
            kept.pop()  # As in the cluster: a later leader's clock is behind.
        kept.append(start)
    return OracleStarts(tuple(kept))


def needless_starts(repository: Repository, oldest_backup: int) -> list[StoredObject]:
    """Return the objects that tell only of times before a backup's timestamp."""
    return [
        each
        for each in repository.list(STARTS)
        if (match := re.fullmatch(rf"{STARTS}([0-9a-f]+)", each.name))
        and int(match[1], 16) + _MATTERS_MS < physical_ms(oldest_backup)
    ]


def last_timestamp(starts: OracleStarts, time: int) -> int:
    """Return the last timestamp that was given within the millisecond of a packed time."""
    return starts.timestamp(pack_timestamp(physical_ms(time) + 1)) - 1


def on_clock(starts: OracleStarts, timestamp: int) -> int:
    """Return the first millisecond, packed, whose ``last_timestamp`` reaches a timestamp."""
    return pack_timestamp(
        bisect_left(
            range(physical_ms(timestamp)),
            timestamp,
            key=lambda clock_ms: last_timestamp(starts, pack_timestamp(clock_ms)),
        )
    )
