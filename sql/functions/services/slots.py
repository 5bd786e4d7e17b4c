"""SQL functions of replication slots, and of positions in the stream of changes.

Source: PostgreSQL docs, "Replication Management Functions", "Backup Control Functions".
"""

from __future__ import annotations

import re
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from sql.errors import (
    FeatureNotSupported,
    InvalidParameterValue,
    NullValueNotAllowed,
    ObjectNotInPrerequisiteState,
)
from sql.functions.implementation import implements, register
from sql.functions.slot_services import ChangesWanted
from sql.types.array import ArrayValue
from sql.types.catalog import BYTEA, INT4, NAME, PG_LSN, TEXT, XID
from sql.types.record import row_maker
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_SEGMENT_BYTES: Final = 16 * 1024 * 1024
_NO_OPTIONS: Final = ArrayValue(())
_placed_slot = row_maker((("slot_name", NAME, -1), ("lsn", PG_LSN, -1)))
_advanced_slot = row_maker((("slot_name", NAME, -1), ("end_lsn", PG_LSN, -1)))
_place_in_file = row_maker((("file_name", TEXT, -1), ("file_offset", INT4, -1)))


@implements(
    "pg_current_wal_lsn()",
    "pg_current_wal_insert_lsn()",
    "pg_current_wal_flush_lsn()",
    "pg_log_standby_snapshot()",  # No replica waits for such a record.
    context=True,
)
async def _current_lsn(context: ExecutionContext) -> int:
    return await context.session.slots.current_lsn()


@implements("pg_walfile_name(pg_lsn)", context=True)
def _file_name(context: ExecutionContext, lsn: int) -> str:
    """Return what PostgreSQL would call the file with a position; there is no such file."""
    if Change.LOG_FILE_BOUNDARY not in context.format.postgres.changes:
        lsn -= 1
    high, low = divmod(lsn % 2**64 // _SEGMENT_BYTES, 2**32 // _SEGMENT_BYTES)
    return f"{1:08X}{high:08X}{low:08X}"


@implements("pg_walfile_name_offset(pg_lsn)", context=True)
def _file_place(context: ExecutionContext, lsn: int) -> Row:
    return _place_in_file((_file_name(context, lsn), lsn % _SEGMENT_BYTES))


@implements("pg_split_walfile_name(text)")
def _split_file_name(name: str) -> Row:
    if not re.fullmatch("[0-9A-Fa-f]{24}", name):
        raise InvalidParameterValue(f'invalid WAL file name "{name}"')
    timeline, high, low = (int(name[at : at + 8], 16) for at in (0, 8, 16))
    return Decimal(high * (2**32 // _SEGMENT_BYTES) + low), timeline


def check_failover(*, is_temporary: bool) -> None:
    """Check a slot that is to outlive its node. All but temporary ones do that unasked."""
    if is_temporary:
        raise FeatureNotSupported("cannot enable failover for a temporary replication slot")


@implements(
    "pg_create_logical_replication_slot(name,name,bool,bool)",
    "pg_create_logical_replication_slot(name,name,bool,bool,bool)",
    context=True,
)
async def _create(context: ExecutionContext, name: str, plugin: str, *flags: bool) -> Row:
    is_temporary, two_phase, failover, *_ = *flags, False, False, False
    if failover:
        check_failover(is_temporary=is_temporary)
    slots = context.session.slots
    lsn = await slots.create(
        name, plugin, is_temporary=is_temporary, two_phase=two_phase, failover=failover
    )
    return _placed_slot((name, lsn))


@implements(
    "pg_copy_logical_replication_slot(name,name)",
    "pg_copy_logical_replication_slot(name,name,bool)",
    "pg_copy_logical_replication_slot(name,name,bool,name)",
    context=True,
)
async def _copy(context: ExecutionContext, source: str, name: str, *rest: Any) -> Row:
    is_temporary, plugin, *_ = *rest, None, None
    lsn = await context.session.slots.copy(source, name, plugin, is_temporary=is_temporary)
    return _placed_slot((name, lsn))


@implements(
    "pg_create_physical_replication_slot(name,bool,bool)",
    "pg_copy_physical_replication_slot(name,name)",
    "pg_copy_physical_replication_slot(name,name,bool)",
)
def _physical(*_arguments: object) -> None:
    raise FeatureNotSupported("physical replication is not supported")


@implements(
    "pg_logical_emit_message(bool,text,text)",
    "pg_logical_emit_message(bool,text,bytea)",
    "pg_logical_emit_message(bool,text,text,bool)",
    "pg_logical_emit_message(bool,text,bytea,bool)",
    context=True,
)
async def _emit(context: ExecutionContext, *arguments: Any) -> int:
    is_transactional, prefix, content, *_flush = arguments
    data = content.encode() if isinstance(content, str) else bytes(content)
    return await context.session.slots.emit(prefix, data, is_transactional=is_transactional)


@implements("pg_sync_replication_slots()")
def _synchronize() -> None:
    raise ObjectNotInPrerequisiteState(
        "replication slots can only be synchronized to a standby server"
    )


@implements("pg_drop_replication_slot(name)", context=True)
async def _drop(context: ExecutionContext, name: str) -> str:
    await context.session.slots.drop(name)
    return ""


@implements("pg_replication_slot_advance(name,pg_lsn)", context=True)
async def _advance(context: ExecutionContext, name: str, lsn: int) -> Row:
    if not lsn:
        raise InvalidParameterValue("invalid target WAL LSN")
    return _advanced_slot((name, await context.session.slots.advance(name, lsn)))


@implements("pg_stat_reset_replication_slot(text)", context=True)
async def _reset_statistics(context: ExecutionContext, name: str | None) -> str:
    await context.session.slots.reset_statistics(name)
    return ""


@implements("pg_stat_reset_subscription_stats(oid)", context=True)
async def _reset_subscription_statistics(context: ExecutionContext, oid: int | None) -> str:
    if oid == 0:
        raise InvalidParameterValue("invalid subscription OID 0")
    await context.session.slots.reset_subscription_statistics(oid)
    return ""


@implements("pg_get_replication_slots()@18", context=True)
async def _slots(context: ExecutionContext) -> Sequence[Row]:
    """Return the rows of pg_replication_slots without the name of the database."""
    return [(*row[:4], *row[5:]) for row in await context.cluster_rows("pg_replication_slots")]


@implements("pg_get_replication_slots()", context=True)
async def _slots_up_to_two_phase(context: ExecutionContext) -> Sequence[Row]:
    return [row[:14] for row in await _slots(context)]


def _options(array: ArrayValue | None) -> tuple[tuple[str, str | None], ...]:
    if array is None:
        raise NullValueNotAllowed("options array must not be null")
    if len(array.dims) > 1:
        raise FeatureNotSupported("array must be one-dimensional")
    if None in array.elements:
        raise FeatureNotSupported("array must not contain nulls")
    if len(array.elements) % 2:
        raise FeatureNotSupported("array must have even number of elements")
    return tuple(zip(array.elements[::2], array.elements[1::2], strict=True))


def _as_text(data: bytes) -> str:
    """Return a plugin's line. A message of type bytea may have what no text can."""
    return data.decode(errors="backslashreplace").replace("\0", "\\x00")


def _changes(*, is_text: bool, consumes: bool) -> Callable[..., Any]:
    make = row_maker(
        (("lsn", PG_LSN, -1), ("xid", XID, -1), ("data", TEXT if is_text else BYTEA, -1))
    )

    async def changes(
        context: ExecutionContext,
        name: str | None,
        last_lsn: int | None,
        count: int | None,
        options: ArrayValue | None = _NO_OPTIONS,
    ) -> Iterator[Row]:
        if name is None:
            raise NullValueNotAllowed("slot name must not be null")
        wanted = ChangesWanted(
            name, last_lsn or 0, count or 0, _options(options), is_text, consumes
        )
        rows = await context.session.slots.changes(wanted, context.memory)
        return (make((lsn, xid, _as_text(data) if is_text else data)) for lsn, xid, data in rows)

    return changes


for _verb in ("get", "peek"):
    for _form in ("", "binary_"):
        register(
            f"pg_logical_slot_{_verb}_{_form}changes(name,pg_lsn,int4,_text)",
            _changes(is_text=not _form, consumes=_verb == "get"),
            context=True,
        )
