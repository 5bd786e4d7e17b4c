"""SQL functions of replication origins. Every commit is durable, so ``flush`` changes nothing.

Source: PostgreSQL docs, "Replication Management Functions", "Replication Progress Tracking".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import ObjectNotInPrerequisiteState, ProgramLimitExceeded, ReservedName
from sql.functions.implementation import implements
from sql.types.catalog import OID, PG_LSN, TEXT
from sql.types.record import row_maker

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_NAME_BYTES_MAX: Final = 512
_status_row = row_maker(
    (
        ("local_id", OID, -1),
        ("external_id", TEXT, -1),
        ("remote_lsn", PG_LSN, -1),
        ("local_lsn", PG_LSN, -1),
    )
)


@implements("pg_replication_origin_create(text)", context=True)
async def _create(context: ExecutionContext, name: str) -> int:
    reserved = f'replication origin name "{name}" is reserved'
    detail = 'Origin names "any", "none", and names starting with "pg_" are reserved.'
    if name.startswith("pg_"):
        older = 'Origin names starting with "pg_" are reserved.'
        raise ReservedName(reserved, detail=older).in_18(detail=detail)
    if name.lower() in ("any", "none"):
        raise ReservedName(reserved, detail=detail)
    if len(name.encode()) > _NAME_BYTES_MAX:
        raise ProgramLimitExceeded(
            "replication origin name is too long",
            detail=f"Replication origin names must be no longer than {_NAME_BYTES_MAX} bytes.",
        )
    return await context.session.origins.create(name)


@implements("pg_replication_origin_drop(text)", context=True)
async def _drop(context: ExecutionContext, name: str) -> str:
    await context.session.origins.drop(name)
    return ""


@implements("pg_replication_origin_oid(text)", context=True)
async def _oid(context: ExecutionContext, name: str) -> int | None:
    return await context.session.origins.id_of(name)


@implements("pg_replication_origin_progress(text,bool)", context=True)
async def _progress(context: ExecutionContext, name: str, _flush: object) -> int | None:
    return await context.session.origins.progress(name) or None


@implements("pg_replication_origin_advance(text,pg_lsn)", context=True)
async def _advance(context: ExecutionContext, name: str, lsn: int) -> str:
    await context.session.origins.advance(name, lsn)
    return ""


@implements("pg_show_replication_origin_status()", context=True)
async def _status(context: ExecutionContext) -> Sequence[Row]:
    return list(map(_status_row, await context.cluster_rows("pg_replication_origin_status")))


@implements("pg_replication_origin_session_setup(text)", context=True)
async def _set_up_session(context: ExecutionContext, name: str) -> str:
    await context.session.origins.select(name)
    return ""


@implements("pg_replication_origin_session_is_setup()", context=True)
def _is_set_up(context: ExecutionContext) -> bool:
    return context.session.origins.selected is not None


@implements("pg_replication_origin_session_reset()", context=True)
def _reset_session(context: ExecutionContext) -> str:
    _require_selected(context)
    context.session.origins.deselect()
    return ""


@implements("pg_replication_origin_session_progress(bool)", context=True)
async def _session_progress(context: ExecutionContext, _flush: object) -> int | None:
    return await context.session.origins.progress(_require_selected(context)) or None


@implements("pg_replication_origin_xact_setup(pg_lsn,timestamptz)", context=True)
def _set_up_transaction(context: ExecutionContext, lsn: int, commit_time: int) -> str:
    _require_selected(context)
    context.session.origins.replay_at(lsn, commit_time)
    return ""


@implements("pg_replication_origin_xact_reset()", context=True)
def _reset_transaction(context: ExecutionContext) -> str:
    if context.session.origins.selected is not None:
        context.session.origins.replay_at(0, 0)
    return ""


def _require_selected(context: ExecutionContext) -> str:
    if (name := context.session.origins.selected) is None:
        raise ObjectNotInPrerequisiteState("no replication origin is configured")
    return name
