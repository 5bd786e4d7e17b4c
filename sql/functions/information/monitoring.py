"""What monitors call: the functions below the statistics views, resets, the server's files.

PostgreSQL makes its views of these functions; here the functions look into the views, whose rows
are gathered once in a statement.

Source: PostgreSQL docs, "Statistics Functions", "Control Data Functions", "Generic File Access
Functions", "Recovery Information Functions".
"""

from collections.abc import Awaitable, Callable
from typing import Final

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.errors import InvalidParameterValue, ObjectNotInPrerequisiteState, UndefinedFile
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements, register
from sql.types.base import Datum, Row
from sql.versions import POSTGRES_15, Change

_Fact = Callable[..., Awaitable[Datum]]
_READS: Final = [
    "oid",
    "numscans",
    "tuples_returned",
    "tuples_fetched",
    "blocks_fetched",
    "blocks_hit",
    "lastscan",
]
"""The columns of the rows about tables and indexes alike, which no view shows."""
_FIRST_XID: Final = 3
_SHARED: Final = ("archiver", "bgwriter", "checkpointer", "io", "recovery_prefetch", "wal")


def _names(context: ExecutionContext, view: str) -> list[str]:
    if view.endswith("reads"):
        return _READS
    catalog = context.catalog
    table = catalog.relation_in(PG_CATALOG_ID, view) or catalog.unlisted_table(view)
    assert isinstance(table, VirtualTable), view
    widest = catalog.system_table(table.oid, POSTGRES_15)
    return [name for name, _ in (*widest.columns, *widest.unlisted)]


async def _record(context: ExecutionContext, view: str, oid: int) -> dict[str, Datum] | None:
    """Return a view's row about an object, by column."""
    found: tuple[list[str], dict[Datum, Row]] | None = context.cache.get((_record, view))
    if found is None:
        rows = await context.cluster_rows(view)
        found = context.cache[_record, view] = _names(context, view), {row[0]: row for row in rows}
    row = found[1].get(oid)
    return None if row is None else dict(zip(found[0], row, strict=True))


def _register(name: str, place: tuple[str, str], otherwise: Datum = 0) -> None:
    """Register the function that gives an object's value in a place: a view and a column."""
    view, column = place

    async def fact(context: ExecutionContext, oid: int) -> Datum:
        record = await _record(context, view, oid)
        return otherwise if record is None else record[column]

    register(f"pg_stat_get_{name}(oid)", fact, context=True)


def _register_relation_facts() -> None:
    _register("lastscan", ("reads", "lastscan"), otherwise=None)
    for name in _READS[1:-1]:
        _register(name, ("reads", name))
        _register(f"xact_{name}", ("transaction's reads", name))
    for own in ("", "xact_"):
        tables = f"pg_stat_{own}all_tables"
        for name in ("inserted", "updated", "deleted", "hot_updated"):
            column = "n_tup_hot_upd" if name == "hot_updated" else f"n_tup_{name[:3]}"
            _register(f"{own}tuples_{name}", (tables, column))
        _register(f"{own}tuples_newpage_updated", (tables, "n_tup_newpage_upd"))
        for name in ("calls", "total_time", "self_time"):
            place = f"pg_stat_{own}user_functions", name
            _register(f"{own}function_{name}", place, otherwise=None)
    for name, column in (
        ("live_tuples", "n_live_tup"),
        ("dead_tuples", "n_dead_tup"),
        ("mod_since_analyze", "n_mod_since_analyze"),
        ("ins_since_vacuum", "n_ins_since_vacuum"),
    ):
        _register(name, ("pg_stat_all_tables", column))
    for work in ("vacuum", "autovacuum", "analyze", "autoanalyze"):
        _register(f"{work}_count", ("pg_stat_all_tables", f"{work}_count"))
        _register(f"total_{work}_time", ("pg_stat_all_tables", f"total_{work}_time"), otherwise=0.0)
        _register(f"last_{work}_time", ("pg_stat_all_tables", f"last_{work}"), otherwise=None)


def _register_database_facts() -> None:
    view = "pg_stat_database"
    for name in (
        *("numbackends", "xact_commit", "xact_rollback", "deadlocks", "temp_files", "temp_bytes"),
        *("sessions", "sessions_abandoned", "sessions_fatal", "sessions_killed"),
        *("parallel_workers_to_launch", "parallel_workers_launched"),
    ):
        _register(f"db_{name}", (view, name))
    for name in ("session", "active", "idle_in_transaction", "blk_read", "blk_write"):
        _register(f"db_{name}_time", (view, f"{name}_time"), otherwise=0.0)
    for name in ("returned", "fetched", "inserted", "updated", "deleted"):
        _register(f"db_tuples_{name}", (view, f"tup_{name}"))
    for name in ("checksum_failures", "checksum_last_failure"):
        _register(f"db_{name}", (view, name), otherwise=None)
    for name in ("all", "tablespace", "lock", "snapshot", "bufferpin", "startup_deadlock"):
        _register(f"db_conflict_{name}", (view, "conflicts"))
    _register("db_conflict_logicalslot", (view, "conflicts"))
    _register("db_blocks_hit", (view, "blks_hit"))
    _register("db_stat_reset_time", (view, "stats_reset"), otherwise=None)


@implements("pg_stat_get_db_blocks_fetched(oid)", context=True)
async def _blocks_fetched(context: ExecutionContext, oid: int) -> Datum:
    record = await _record(context, "pg_stat_database", oid)
    return 0 if record is None else record["blks_hit"] + record["blks_read"]


def _shared_fact(view: str, column: str = "") -> _Fact:
    """Return what gives a view's only row, or a value of it."""

    async def fact(context: ExecutionContext) -> Datum:
        [row] = await context.cluster_rows(view)
        return row[_names(context, view).index(column)] if column else row

    return fact


def _register_shared_facts() -> None:
    for name in ("archiver", "wal"):
        register(f"pg_stat_get_{name}()", _shared_fact(f"pg_stat_{name}"), context=True)
    for name, column in (
        ("bgwriter_timed_checkpoints", "checkpoints_timed"),
        ("bgwriter_requested_checkpoints", "checkpoints_req"),
        ("bgwriter_buf_written_checkpoints", "buffers_checkpoint"),
        ("bgwriter_buf_written_clean", "buffers_clean"),
        ("bgwriter_maxwritten_clean", "maxwritten_clean"),
        ("bgwriter_stat_reset_time", "stats_reset"),
        ("checkpoint_write_time", "checkpoint_write_time"),
        ("checkpoint_sync_time", "checkpoint_sync_time"),
        ("buf_written_backend", "buffers_backend"),
        ("buf_fsync_backend", "buffers_backend_fsync"),
        ("buf_alloc", "buffers_alloc"),
    ):
        register(f"pg_stat_get_{name}()", _shared_fact("pg_stat_bgwriter", column), context=True)
    for name, column in (
        *((each, each) for each in ("num_timed", "num_requested", "restartpoints_timed")),
        *((each, each) for each in ("write_time", "sync_time", "buffers_written", "slru_written")),
        ("num_performed", "num_done"),
        ("restartpoints_requested", "restartpoints_req"),
        ("restartpoints_performed", "restartpoints_done"),
        ("stat_reset_time", "stats_reset"),
    ):
        fact = _shared_fact("pg_stat_checkpointer", column)
        register(f"pg_stat_get_checkpointer_{name}()", fact, context=True)


@implements("pg_stat_get_wal()@18", context=True)
async def _log_without_writes(context: ExecutionContext) -> Row:
    [row] = await context.cluster_rows("pg_stat_wal")
    return *row[:4], row[-1]


@implements("pg_stat_get_io()", context=True)
async def _io(context: ExecutionContext) -> Datum:
    return await context.cluster_rows("pg_stat_io")


_register_relation_facts()
_register_database_facts()
_register_shared_facts()

# Each statement gathers the counts anew, and a transaction's are there as soon as it has ended.
register("pg_stat_clear_snapshot()", lambda: "")
register("pg_stat_force_next_flush()", lambda: "")
register("pg_stat_get_snapshot_timestamp()", lambda: None)


@implements("pg_stat_get_activity(int4)", context=True)
async def _activity(context: ExecutionContext, process_id: int | None) -> list[Row]:
    """Return the rows of pg_stat_activity and pg_stat_ssl, in this function's order."""
    names = _names(context, "pg_stat_activity")
    tls = {row[0]: row[1:] for row in await context.cluster_rows("pg_stat_ssl")}
    shown = (
        *("datid", "pid", "usesysid", "application_name", "state", "query", "wait_event_type"),
        *("wait_event", "xact_start", "query_start", "backend_start", "state_change"),
        *("client_addr", "client_hostname", "client_port", "backend_xid", "backend_xmin"),
        "backend_type",
    )
    rows: list[Row] = []
    for row in await context.cluster_rows("pg_stat_activity"):
        record = dict(zip(names, row, strict=True))
        if process_id in (None, record["pid"]):
            gss = (None, None, None) if record["backend_type"] is None else (False, None, False)
            own_tls = tls.get(record["pid"], (None,) * 7)
            last = record["leader_pid"], record["query_id"]
            rows.append((*(record[name] for name in shown), *own_tls, *gss, *last))
    return rows


@implements("pg_stat_get_activity(int4)@18", context=True)
async def _activity_with_delegation(context: ExecutionContext, process_id: int | None) -> list[Row]:
    """Add ``gss_delegation``, which is false or hidden like the ``gss_enc`` before it."""
    return [(*row[:-2], *row[-3:]) for row in await _activity(context, process_id)]


@implements("pg_stat_get_backend_subxact(int4)", context=True)
async def _subtransactions(context: ExecutionContext, backend_id: int) -> Row:
    """Count the ids of a backend's subtransactions, of which a savepoint takes none."""
    return (0, False) if await _activity(context, backend_id) else (None, None)


# The sessions of a process share its log and its store, so no I/O is counted for one of them.
register("pg_stat_get_backend_io(int4)", lambda _process_id: [])
register("pg_stat_get_backend_wal(int4)", lambda _process_id: None)
register("pg_stat_reset_backend_stats(int4)", lambda _process_id: "")

WAIT_EVENTS: Final = (
    ("Client", "ClientRead", "Waiting for the client to send something"),
    ("Client", "ClientWrite", "Waiting for the client to take what was sent"),
    ("IO", "DataFileRead", "Waiting for rows to be read from disk"),
    ("IO", "WalSync", "Waiting for a commit to become durable"),
    ("Lock", "advisory", "Waiting for an advisory lock"),
    ("Lock", "object", "Waiting for a lock on an object of the catalog"),
    ("Lock", "relation", "Waiting for a lock on a relation"),
    ("Lock", "transactionid", "Waiting for another transaction to end"),
    ("Lock", "tuple", "Waiting behind others for a lock on a row"),
    ("Timeout", "CheckpointWriteDelay", "Pausing after a commit, for an overloaded disk"),
    ("Timeout", "PgSleep", "Waiting in pg_sleep"),
)
"""Type, name and description of all that pg_stat_activity can show."""
register("pg_get_wait_events()", lambda: WAIT_EVENTS)


# Resets


@implements(
    "pg_stat_reset_single_table_counters(oid)",
    "pg_stat_reset_single_function_counters(oid)",
    context=True,
)
async def _reset_object(context: ExecutionContext, oid: int) -> str:
    if oid:
        await context.session.reset_statistics(oid)
    return ""


@implements("pg_stat_reset()", context=True)
async def _reset_database(context: ExecutionContext) -> str:
    await context.session.reset_statistics(0)
    return ""


@implements("pg_stat_reset_shared(text)", "pg_stat_reset_shared(text)@18", context=True)
async def _reset_shared(context: ExecutionContext, target: str | None = None) -> str:
    if target not in (*_SHARED, "slru", None):
        targets = '"archiver", "bgwriter", "recovery_prefetch"'
        if Change.CATALOG_SHAPES in context.catalog.postgres.changes:
            targets = '"archiver", "bgwriter", "checkpointer", "io", "recovery_prefetch", "slru"'
        raise InvalidParameterValue(
            f'unrecognized reset target: "{target}"', hint=f'Target must be {targets}, or "wal".'
        )
    for name in _SHARED:
        if target in (None, name):
            await context.session.reset_statistics(name)
    return ""


register("pg_stat_reset_slru(text)", lambda _name=None: "")  # pg_stat_slru has no rows.


# Ages. Versions are ordered by 64-bit timestamps, so nothing wraps around or has to be frozen.


@implements("age(xid)", context=True)
def _age(context: ExecutionContext, xid: int) -> int:
    """Return 0 for the ``relfrozenxid`` of everything, where PostgreSQL's would be 2**31 - 1."""
    if xid < _FIRST_XID:
        return 0
    distances: list[int] = [
        (newest - xid + (1 << 31)) % (1 << 32) - (1 << 31)
        for (newest,) in context.session.system_rows("transaction id")
    ]
    return min(distances, key=abs)


register("mxid_age(xid)", lambda _xid: 0)


# Recovery. Every node takes writes, so none is a standby.

register("pg_is_in_recovery()", lambda: False)


@implements("pg_get_wal_replay_pause_state()", "pg_wal_replay_pause()", "pg_wal_replay_resume()")
def _not_in_recovery() -> str:
    raise ObjectNotInPrerequisiteState(
        "recovery is not in progress",
        hint="Recovery control functions can only be executed during recovery.",
    )


# Files and control data, of the client's process.


def _server_rows(name: str, *, is_one: bool) -> _Fact:
    async def rows(context: ExecutionContext) -> Datum:
        found = await context.session.cluster_rows(name)
        return found[0] if is_one else found

    return rows


register("pg_ls_waldir()", _server_rows("log files", is_one=False), context=True)
for _name in ("checkpoint", "init", "system"):
    register(f"pg_control_{_name}()", _server_rows(f"control {_name}", is_one=True), context=True)


@implements("pg_control_init()@18", context=True)
async def _control_init_with_signedness(context: ExecutionContext) -> Row:
    [row] = await context.session.cluster_rows("control init")
    return *row, True


register("pg_control_recovery()", lambda: (0, 0, 0, 0, False))
register("pg_current_logfile()", lambda: None)  # The log goes to stderr.
register("pg_current_logfile(text)", lambda _format: None)
register(
    "pg_show_all_settings()",
    lambda context: context.session.system_rows("pg_settings"),
    context=True,
)
# Nothing is archived, and temporary files have no names.
register("pg_ls_archive_statusdir()", list)
register("pg_ls_tmpdir()", list)
# The log is not summarized, no I/O is asynchronous, and no C library is loaded.
register("pg_ls_summariesdir()", list)
register("pg_available_wal_summaries()", list)
register("pg_get_wal_summarizer_state()", lambda: (0, 0, 0, None))
register("pg_get_aios()", list)
register("pg_get_loaded_modules()", list)
register("pg_numa_available()", lambda: False)


@implements("pg_wal_summary_contents(int8,pg_lsn,pg_lsn)")
def _summary_contents(timeline: int, start: int, end: int) -> list[Row]:
    if not 0 < timeline < 1 << 31:
        raise InvalidParameterValue(f"invalid timeline {timeline}")
    path = f"pg_wal/summaries/{timeline:08X}{start:016X}{end:016X}.summary"
    raise UndefinedFile(f'could not open file "{path}": No such file or directory')
