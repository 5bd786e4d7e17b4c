"""pg_stat_statements: what all nodes have counted of statements, with PostgreSQL's columns.

The counting is the node's. Writes of blocks, the log and compilation are not counted by statement,
and are zero. As in the other views, a row that is taken from the store counts as a hit.

Source: PostgreSQL docs, "pg_stat_statements".
"""

from __future__ import annotations

from decimal import Decimal
from typing import TYPE_CHECKING, Final

from sql.catalog.packaging.modules import Module
from sql.executor.explaining.buffers import blocks
from sql.types.catalog import INT8, TIMESTAMPTZ
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

MODULE: Final = Module("pg_stat_statements")
_VOLATILE: Final = "VOLATILE STRICT PARALLEL SAFE"
_MEASURES: Final = ("total", "min", "max", "mean", "stddev")
_COUNTED: Final = (
    "userid oid",
    "dbid oid",
    "toplevel bool",
    "queryid int8",
    "query text",
    "plans int8",
    *(f"{measure}_plan_time float8" for measure in _MEASURES),
    "calls int8",
    *(f"{measure}_exec_time float8" for measure in _MEASURES),
    "rows int8",
)
_BLOCKS: Final = (
    *(
        f"{place}_blks_{event} int8"
        for place in ("shared", "local")
        for event in ("hit", "read", "dirtied", "written")
    ),
    "temp_blks_read int8",
    "temp_blks_written int8",
)
_LOG: Final = ("wal_records int8", "wal_fpi int8", "wal_bytes numeric")
_JIT: Final = (
    "jit_functions int8",
    "jit_generation_time float8",
    *(
        f"jit_{step}_{measure}"
        for step in ("inlining", "optimization", "emission")
        for measure in ("count int8", "time float8")
    ),
)
_DEFORMING: Final = ("jit_deform_count int8", "jit_deform_time float8")
_WORKERS: Final = ("parallel_workers_to_launch int8", "parallel_workers_launched int8")
_SINCE: Final = ("stats_since timestamptz", "minmax_stats_since timestamptz")
_ZEROS: Final = {"int8": 0, "float8": 0.0, "numeric": Decimal(0)}


def _blocks(*timed: str) -> tuple[str, ...]:
    times = (f"{place}blk_{event}_time float8" for place in timed for event in ("read", "write"))
    return *_BLOCKS, *times


def _declare_statements(others: tuple[str, ...], since: tuple[str, ...] = ()) -> None:
    """Declare the function and its view with the columns of one version."""
    outputs = ", ".join(f"OUT {column}" for column in (*_COUNTED, *others, *since))
    zeros = {name: _ZEROS[kind] for name, kind in map(str.split, others)}
    read_time = next(name for name in zeros if name.endswith("blk_read_time"))

    def figures(rows_read: int, disk_bytes: int, wait_ms: float) -> Iterable[object]:
        counted = {"shared_blks_hit": rows_read, "shared_blks_read": blocks(disk_bytes)}
        return (zeros | counted | {read_time: wait_ms}).values()

    @MODULE.function(
        f"pg_stat_statements(showtext bool, {outputs}) RETURNS SETOF record",
        options=_VOLATILE,
        context=True,
    )
    async def statements(context: ExecutionContext, shows_text: bool) -> list[Row]:  # noqa: FBT001  SQL's
        return [
            (
                *row[:4],
                row[4] if shows_text else None,
                *row[5:],
                *figures(*reads),
                *(times if since else ()),
            )
            for *row, reads, times in await context.session.cluster_rows("statements")
        ]

    MODULE.script += (
        "CREATE VIEW pg_stat_statements AS SELECT * FROM pg_stat_statements(true)",
        "GRANT SELECT ON pg_stat_statements TO PUBLIC",
    )


_declare_statements((*_blocks("", "temp_"), *_LOG, *_JIT))


@MODULE.function(
    "pg_stat_statements_info(OUT dealloc int8, OUT stats_reset timestamptz) RETURNS record",
    options=_VOLATILE,
    context=True,
)
async def _information(context: ExecutionContext) -> Row:
    (row,) = await context.session.cluster_rows("statements' history")
    return RecordValue(row, (INT8, TIMESTAMPTZ), ("dealloc", "stats_reset"))


@MODULE.function(
    "pg_stat_statements_reset(userid oid DEFAULT 0, dbid oid DEFAULT 0, queryid int8 DEFAULT 0)"
    " RETURNS void",
    options=_VOLATILE,
    context=True,
)
async def _reset(context: ExecutionContext, user_id: int, database_id: int, query_id: int) -> str:
    await context.session.reset_statements(user_id, database_id, query_id)
    return ""


MODULE.script += (
    "CREATE VIEW pg_stat_statements_info AS SELECT * FROM pg_stat_statements_info()",
    "GRANT SELECT ON pg_stat_statements_info TO PUBLIC",
    "REVOKE ALL ON FUNCTION pg_stat_statements_reset(oid, oid, int8) FROM PUBLIC",
)

_DROPS: Final = ("DROP VIEW pg_stat_statements", "DROP FUNCTION pg_stat_statements(bool)")
_ALL_BLOCKS: Final = _blocks("shared_", "local_", "temp_")

with MODULE.update("1.11"):
    MODULE.script += (*_DROPS, "DROP FUNCTION pg_stat_statements_reset(oid, oid, int8)")
    _declare_statements((*_ALL_BLOCKS, *_LOG, *_JIT, *_DEFORMING), _SINCE)

    @MODULE.function(
        "pg_stat_statements_reset(userid oid DEFAULT 0, dbid oid DEFAULT 0, queryid int8 DEFAULT 0,"
        " minmax_only bool DEFAULT false) RETURNS timestamptz",
        options=_VOLATILE,
        context=True,
    )
    async def _dated_reset(
        context: ExecutionContext,
        user_id: int,
        database_id: int,
        query_id: int,
        minmax_only: bool,  # noqa: FBT001  SQL's
    ) -> int:
        now = context.clock()
        await context.session.reset_statements(
            user_id, database_id, query_id, now if minmax_only else 0
        )
        return now

    MODULE.script.append(
        "REVOKE ALL ON FUNCTION pg_stat_statements_reset(oid, oid, int8, bool) FROM PUBLIC"
    )

with MODULE.update("1.12"):
    MODULE.script += _DROPS
    _declare_statements(
        (*_ALL_BLOCKS, *_LOG, "wal_buffers_full int8", *_JIT, *_DEFORMING, *_WORKERS), _SINCE
    )
