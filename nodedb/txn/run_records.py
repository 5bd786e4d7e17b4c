"""The durable state of schedules, apart from their definitions: rows of the first data group.

They follow the records of schema changes, under the same storage id:

    3:2                              the last run's id
    4:2 | schedule id:4              SchedulePosition
    5:2 | schedule id:4 | run id:8   CronRun of a run that is claimed, and has not ended
    6:2 | schedule id:4 | run id:8   CronRun of one that has: the history

They take no locks: a claim is written by its run while that lasts, all else by the one scheduler.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, Literal

import msgspec

from nodedb.kv.keys import PREFIX, SCHEMA_CHANGE_STORAGE_ID, index_prefix, prefix_range, vshard_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.group import DataGroup
    from nodedb.txn.transaction import Transaction

_COUNTER, _POSITIONS, _CLAIMS, _HISTORY, _END = (
    index_prefix(SCHEMA_CHANGE_STORAGE_ID, number) for number in range(3, 8)
)
RUN_RECORDS: Final = (_COUNTER, _END)
"""The range of their keys."""
_SCHEDULE: Final = struct.Struct(">I")
_RUN: Final = struct.Struct(">IQ")
_SCAN_ROWS: Final = 64
RunStatus = Literal["running", "succeeded", "failed", "skipped"]


class SchedulePosition(msgspec.Struct, frozen=True, array_like=True):
    """All times of a schedule up to ``through`` have been claimed or skipped."""

    through: int
    timing: tuple[str, str, bool]
    """Expression, zone and whether it is enabled: with others it begins anew."""


class CronRun(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """One run. Times are SQL timestamps."""

    schedule_id: int
    run_id: int
    scheduled_at: int
    status: RunStatus = "running"
    attempts: int = 0
    has_committed: bool = False
    """It has ended a transaction of its own, so it must not be begun again."""
    started_at: int | None = None
    ended_at: int | None = None
    node_id: int | None = None
    process_id: int | None = None
    database: str = ""
    user: str = ""
    command: str = ""
    message: str | None = None


def last_run_id(group: DataGroup) -> int:
    """Return the highest id that a run has had."""
    payload = group.newest(_COUNTER)
    return 0 if payload is None else msgspec.msgpack.decode(payload, type=int)


def positions(group: DataGroup) -> dict[int, SchedulePosition]:
    """Return the position of each schedule."""
    return {
        _SCHEDULE.unpack_from(key, PREFIX.size)[0]: msgspec.msgpack.decode(
            payload, type=SchedulePosition
        )
        for key, payload in _scan(group, _POSITIONS)
    }


def claims(group: DataGroup) -> list[CronRun]:
    """Return the runs of all schedules that have not ended."""
    return [msgspec.msgpack.decode(found, type=CronRun) for _, found in _scan(group, _CLAIMS)]


def history(
    group: DataGroup, schedule_id: int, reader: Transaction | None = None
) -> Iterator[CronRun]:
    """Give the runs that have ended, the newest first, except those that the reader deleted."""
    for key, payload in _scan(group, _HISTORY + _SCHEDULE.pack(schedule_id)):
        if reader is None or key not in reader.buffer.writes:
            yield msgspec.msgpack.decode(payload, type=CronRun)


def write_last_run_id(transaction: Transaction, run_id: int) -> None:
    """Write the highest id that a run has had."""
    _put(transaction, _COUNTER, run_id)


def write_position(
    transaction: Transaction, schedule_id: int, position: SchedulePosition | None
) -> None:
    """Write how far a schedule is; None forgets it."""
    _put(transaction, _POSITIONS + _SCHEDULE.pack(schedule_id), position)


def write_run(transaction: Transaction, record: CronRun) -> None:
    """Write a claim or, for a run that has ended, turn that into history."""
    key = _RUN.pack(record.schedule_id, record.run_id)
    if record.status == "running":
        _put(transaction, _CLAIMS + key, record)
    else:
        _put(transaction, _CLAIMS + key, None)
        _put(transaction, _HISTORY + key, record)


def delete_run(transaction: Transaction, schedule_id: int, run_id: int) -> None:
    """Take a run out of the history."""
    _put(transaction, _HISTORY + _RUN.pack(schedule_id, run_id), None)


def _put(transaction: Transaction, key: bytes, value: object) -> None:
    payload = b"" if value is None else msgspec.msgpack.encode(value)
    transaction.buffer.put(key, payload, vshard_of(key[PREFIX.size :]))


def _scan(group: DataGroup, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Give what is under a prefix, from the last key down."""
    end: bytes | None
    start, end = prefix_range(prefix)
    while end is not None:
        items, end = group.scan(start, end, group.last_timestamp, _SCAN_ROWS, reverse=True)
        yield from items
