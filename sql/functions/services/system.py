"""System information, settings, sequences, locks and other session services.

Source: PostgreSQL docs, "System Information Functions and Operators", "System Administration
Functions",
"Sequence Manipulation Functions".
"""

import re
from collections.abc import Awaitable, Callable, Coroutine
from decimal import ROUND_HALF_UP, Decimal
from typing import Any, Final

from sql.ast.deparse_names import quote_identifier
from sql.ast.keywords import (
    BARE_LABELS,
    COL_NAME,
    KEYWORDS,
    NEWER_COL_NAME,
    NEWER_KEYWORDS,
    NEWER_RESERVED,
    REMOVED_KEYWORDS,
    RESERVED,
    TYPE_FUNC_NAME,
)
from sql.catalog.catalog import Catalog
from sql.catalog.descriptor import Schema, Sequence, Table, View
from sql.catalog.temporary import refuse_other_sessions
from sql.errors import (
    DatatypeMismatch,
    InternalError,
    InvalidParameterValue,
    NullValueNotAllowed,
    NumericValueOutOfRange,
    SqlError,
    UndefinedColumn,
    UndefinedObject,
    UndefinedTable,
)
from sql.functions.context import ExecutionContext
from sql.functions.definitions.as_listed import listed_context
from sql.functions.implementation import implements, register
from sql.functions.naming.object_names import type_place, type_text
from sql.functions.naming.reg import RegResolver, split_name
from sql.functions.numbers.casts import numeric_to_int
from sql.functions.services.input_checks import is_input_fault
from sql.functions.services.trigger_functions import called_directly
from sql.functions.texts.collated import collatable
from sql.rewording import cannot_open
from sql.types.array import ArrayValue
from sql.types.base import Datum, SqlType
from sql.types.catalog import (
    REGCLASS,
    REGCOLLATION,
    REGNAMESPACE,
    REGOPER,
    REGOPERATOR,
    REGPROC,
    REGPROCEDURE,
    REGROLE,
    REGTYPE,
)
from sql.types.encodings.encoding_numbers import ENCODINGS, encoding_number
from sql.types.io import binary_output
from sql.types.numbers import numeric
from sql.types.numbers.long_integers import decimal_of, integer_of
from sql.types.numbers.numeric import numeric_out
from sql.types.scalars.network import socket_inet
from sql.types.times.calendar import USECS_PER_SECOND
from sql.types.times.interval import toward_zero
from sql.types.times.timezone import find_zone, zone_names
from sql.versions import Change

Types = tuple[SqlType, ...]


@implements("version()", context=True)
def _version(context: ExecutionContext) -> str:
    return f"PostgreSQL {context.format.postgres.server_version}"


@implements("current_database()", context=True)
def _current_database(context: ExecutionContext) -> str:
    return context.catalog.database_name


@implements("current_schema()", context=True)
def _current_schema(context: ExecutionContext) -> str | None:
    return next(iter(_schema_names(context.catalog, implicit=False)), None)


@implements("current_schemas(bool)", context=True)
def _current_schemas(context: ExecutionContext, implicit: bool) -> ArrayValue:  # noqa: FBT001
    return ArrayValue(_schema_names(context.catalog, implicit=implicit))


def _schema_names(catalog: Catalog, *, implicit: bool) -> tuple[str, ...]:
    path = catalog.search_path_ids() if implicit else catalog.explicit_path
    names = [*dict.fromkeys(map(catalog.schema_name, path))]  # The annex repeats a name.
    if catalog.awaits_temporary_schema:
        names.insert(len(names) - len(catalog.explicit_path), f"pg_temp_{catalog.session_id}")
    return tuple(names)


@implements("current_user()", "getpgusername()", context=True)
def _current_user(context: ExecutionContext) -> str:
    return context.session.user_name


@implements("system_user()", context=True)
def _system_user(context: ExecutionContext) -> str | None:
    return context.session.system_user() or None


@implements("session_user()", context=True)
def _session_user(context: ExecutionContext) -> str:
    return context.session.session_user_name


@implements("current_setting(text)", "current_setting(text,bool)", context=True)
def _current_setting(context: ExecutionContext, name: str, missing_ok: bool = False) -> str | None:  # noqa: FBT001, FBT002
    value = context.session.get_setting(name)
    if value is None and not missing_ok:
        raise UndefinedObject(f'unrecognized configuration parameter "{name}"')
    return value


@implements("pg_client_encoding()", context=True)
def _client_encoding(context: ExecutionContext) -> str:
    return context.session.get_setting("client_encoding") or "UTF8"


@implements("set_config(text,text,bool)", context=True)
def _set_config(
    context: ExecutionContext,
    name: str | None,
    value: str | None,
    is_local: bool | None,  # noqa: FBT001
) -> str:
    if name is None:
        raise InvalidParameterValue("SET requires parameter name")
    return context.session.set_setting(name, value, local=bool(is_local))


@implements("pg_backend_pid()", context=True)
def _backend_pid(context: ExecutionContext) -> int:
    return context.session.process_id


@implements("current_query()", context=True)
def _current_query(context: ExecutionContext) -> str:
    return context.session.query_text


@implements("inet_client_addr()", context=True)
def _client_address(context: ExecutionContext) -> bytes | None:
    return socket_inet(context.session.client_address)


@implements("inet_server_addr()", context=True)
def _server_address(context: ExecutionContext) -> bytes | None:
    return socket_inet(context.session.server_address)


@implements("inet_client_port()", context=True)
def _client_port(context: ExecutionContext) -> int | None:
    return context.session.client_port if context.session.client_address else None


@implements("inet_server_port()", context=True)
def _server_port(context: ExecutionContext) -> int | None:
    port = context.session.get_setting("port")
    return int(port) if port is not None and context.session.client_address else None


@implements("pg_typeof(any)", types=True)
def _typeof(_value: Datum, *, types: Types) -> int:
    return types[0].oid


@implements("format_type(oid,int4)", context=True)
def _format_type(context: ExecutionContext, oid: int | None, typmod: int | None) -> str | None:
    if oid is None:
        return None
    listed = listed_context(context).catalog
    is_listed = listed is not context.catalog and type_place(listed, oid) is not None
    return type_text(listed if is_listed else context.catalog, oid, typmod)


@implements("pg_column_size(any)", context=True, types=True)
def _column_size(context: ExecutionContext, value: Datum, *, types: Types) -> int | None:
    if value is None:
        return None
    if types[0].length > 0:
        return types[0].length
    try:
        size = len(binary_output(types[0], context.format)(value))
    except SqlError:
        size = len(str(value).encode())
    return size + 4


@implements("pg_collation_for(any)", types=True)
def _collation_for(_value: Datum, *, types: Types) -> str | None:
    """Refuse what has no collation; the binder answers the rest itself."""
    if not collatable(types[0]):
        raise DatatypeMismatch(f"collations are not supported by type {types[0].display_name}")
    return None


@implements("pg_get_userbyid(oid)", context=True)
def _user_by_id(context: ExecutionContext, oid: int) -> str:
    role = context.catalog.snapshot.role_by_id(oid)
    role = role or listed_context(context).catalog.snapshot.role_by_id(oid)
    return f"unknown (OID={oid})" if role is None else role.name


@implements("pg_table_is_visible(oid)", context=True)
def _table_is_visible(context: ExecutionContext, oid: int) -> bool | None:
    # Clients ask this of all of pg_class, in which the system tables often outnumber their own.
    catalog = context.catalog
    known = catalog.system_visibility.get(oid)
    if known is not None:
        return known
    return catalog.is_plainly_visible(oid) or RegResolver(catalog).is_visible(oid)


@implements("pg_type_is_visible(oid)", context=True)
def _type_is_visible(context: ExecutionContext, oid: int) -> bool | None:
    return RegResolver(context.catalog).is_type_visible(oid)


register("pg_char_to_encoding(name)", encoding_number)


@implements("pg_encoding_to_char(int4)")
def _encoding_to_char(code: int) -> str:
    return ENCODINGS[code].name if code in ENCODINGS else ""


@implements("pg_encoding_max_length(int4)")
def _encoding_max_length(code: int) -> int | None:
    return ENCODINGS[code].bytes_max if code in ENCODINGS else None


_SIZE_UNITS: Final = (
    ("bytes", 10 * 1024, 1),
    ("kB", 20 * 1024 - 1, 1 << 10),
    ("MB", 20 * 1024 - 1, 1 << 20),
    ("GB", 20 * 1024 - 1, 1 << 30),
    ("TB", 20 * 1024 - 1, 1 << 40),
    ("PB", 20 * 1024 - 1, 1 << 50),
)


@implements("pg_size_pretty(int8)")
def _size_pretty(size: int) -> str:
    if abs(size) < 10 * 1024:
        return f"{size} bytes"
    halves = _halve(size, 9)
    for name, _limit, _unit in _SIZE_UNITS[1:]:
        if name == "PB" or abs(halves) < 20 * 1024 - 1:
            rounded = halves + 1 if halves >= 0 else halves - 1
            return f"{decimal_of(toward_zero(rounded, 2))} {name}"
        halves = _halve(halves, 10)
    raise AssertionError(size)


def _halve(size: int, bits: int) -> int:
    return toward_zero(size, 1 << bits)


@implements("pg_size_pretty(numeric)")
def _size_pretty_numeric(size: Decimal) -> str:
    if not size.is_finite():
        return f"{numeric_out(size)} PB"
    if abs(size) < 10 * 1024:
        return f"{size:f} bytes"
    return _size_pretty(integer_of(size.to_integral_value(rounding=ROUND_HALF_UP)))


_SIZE: Final = re.compile(r"\s*([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)\s*(\S.*?)?\s*")


@implements("pg_size_bytes(text)")
def _size_bytes(text: str) -> int:
    match = _SIZE.fullmatch(text)
    if match is None:
        raise InvalidParameterValue(f'invalid size: "{text}"')
    factor = 1
    if match[2]:
        units = {name.lower(): unit for name, _, unit in _SIZE_UNITS}
        found = units.get(match[2].lower(), 1 if match[2].lower() == "b" else None)
        if found is None:
            raise InvalidParameterValue(
                f'invalid size: "{text}"',
                detail=f'Invalid size unit: "{match[2]}".',
                hint='Valid units are "bytes", "kB", "MB", "GB", "TB", and "PB".',
            )
        factor = found
    return numeric_to_int(numeric.multiply(numeric.numeric_in(match[1]), Decimal(factor)), 8)


@implements("pg_my_temp_schema()", context=True)
def _my_temp_schema(context: ExecutionContext) -> int:
    catalog = context.catalog
    found = catalog.snapshot.schema(catalog.database_id, f"pg_temp_{context.session.process_id}")
    return 0 if found is None else found.id


@implements("pg_is_other_temp_schema(oid)", context=True)
def _is_other_temp_schema(context: ExecutionContext, oid: int) -> bool:
    found = context.catalog.snapshot.get(oid)
    is_temporary = isinstance(found, Schema) and found.name.startswith("pg_temp_")
    return is_temporary and oid != _my_temp_schema(context)


register("pg_is_wal_replay_paused()", lambda: False)
register("pg_jit_available()", lambda: False)
register("pg_trigger_depth()", lambda context: context.session.programs.trigger_depth, context=True)
register("suppress_redundant_updates_trigger()", called_directly)


def _nullable(sql_type: SqlType) -> Callable[[ExecutionContext, str], int | None]:
    def resolve(context: ExecutionContext, name: str) -> int | None:
        try:
            return RegResolver(context.catalog).input(sql_type, name)
        except SqlError as error:
            if not is_input_fault(error, sql_type):
                raise
            return None

    return resolve


for _type in (
    REGCLASS,
    REGTYPE,
    REGROLE,
    REGNAMESPACE,
    REGCOLLATION,
    REGPROC,
    REGPROCEDURE,
    REGOPER,
    REGOPERATOR,
):
    register(f"to_{_type.name}(text)", _nullable(_type), context=True)


@implements("regclass(text)", context=True)
def _text_to_regclass(context: ExecutionContext, name: str) -> int:
    return RegResolver(context.catalog).relation_id(name)


def _sequence(context: ExecutionContext, oid: int) -> Sequence:
    relation = context.catalog.relation_by_id(oid)
    if isinstance(relation, Sequence):
        return relation
    if relation is None:
        raise InternalError(f"could not open relation with OID {oid}")
    kinds = "views" if isinstance(relation, View) else "tables"
    raise cannot_open(relation.name, kinds, "is not a sequence")


def _writable_sequence(context: ExecutionContext, oid: int, privileges: str) -> Sequence:
    sequence = _sequence(context, oid)
    context.catalog.check_privilege(sequence, privileges)
    refuse_other_sessions(sequence, context.catalog.session_id, "access")
    return sequence


@implements("nextval(regclass)", context=True)
async def _nextval(context: ExecutionContext, oid: int) -> int:
    key = "nextval", oid, context.catalog.user_id
    sequence = context.cache.get(key)
    if sequence is None:
        sequence = _writable_sequence(context, oid, "Uw")
        if context.allowance is not None:  # No definition changes while a compiled plan runs.
            context.cache[key] = sequence
    return await context.session.nextval(sequence)


async def next_identity(context: ExecutionContext, oid: int) -> int:
    """Advance the sequence of an identity column, in the name of its table."""
    return await context.session.nextval(_sequence(context, oid))


@implements("currval(regclass)", context=True)
def _currval(context: ExecutionContext, oid: int) -> int:
    sequence = _sequence(context, oid)
    context.catalog.check_privilege(sequence, "Ur")
    return context.session.currval(sequence)


@implements("lastval()", context=True)
def _lastval(context: ExecutionContext) -> int:
    return context.session.lastval()


@implements("setval(regclass,int8)", "setval(regclass,int8,bool)", context=True)
async def _setval(
    context: ExecutionContext,
    oid: int,
    value: int,
    is_called: bool = True,  # noqa: FBT001, FBT002
) -> int:
    sequence = _writable_sequence(context, oid, "w")
    return await context.session.setval(sequence, value, is_called=is_called)


@implements("pg_sequence_last_value(regclass)", context=True)
async def _sequence_last_value(context: ExecutionContext, oid: int) -> int | None:
    sequence = _sequence(context, oid)
    context.catalog.check_privilege(sequence, "rU")
    last_value, is_called = await context.session.sequence_state(sequence)
    return last_value if is_called else None


@implements("pg_get_sequence_data(regclass)", context=True)
async def _sequence_data(context: ExecutionContext, oid: int) -> tuple[Datum, ...]:
    """Return NULLs for what cannot be read, since pg_dump asks about all sequences at once."""
    catalog = context.catalog
    sequence = catalog.relation_by_id(oid)
    if (
        isinstance(sequence, Sequence)
        and sequence.temporary_session in (0, catalog.session_id)
        and "r" in catalog.privileges_of(catalog.user_id, sequence)
    ):
        return await context.session.sequence_state(sequence)
    return None, None


@implements("pg_sequence_parameters(oid)", context=True)
def _sequence_parameters(context: ExecutionContext, oid: int) -> tuple[Datum, ...]:
    s = context.catalog.relation_by_id(oid)
    if not isinstance(s, Sequence):
        raise UndefinedTable(f"relation with OID {oid} does not exist")
    context.catalog.check_privilege(s, "rwU")
    return s.start, s.min_value, s.max_value, s.increment, s.cycle, s.cache, s.type_oid


@implements("pg_get_serial_sequence(text,text)", context=True)
def _serial_sequence(context: ExecutionContext, table_name: str, column_name: str) -> str | None:
    catalog = context.catalog
    table = catalog.relation_by_id(RegResolver(catalog).relation_id(table_name))
    if not isinstance(table, Table):
        return None
    column = table.column_by_name.get(column_name)
    if column is None:
        raise UndefinedColumn(
            f'column "{column_name}" of relation "{split_name(table_name)[-1]}" does not exist'
        )
    sequence = catalog.snapshot.get(column.sequence_id) if column.sequence_id else None
    if not isinstance(sequence, Sequence):
        return None
    schema = catalog.schema_name(sequence.schema_id)
    return f"{quote_identifier(schema)}.{quote_identifier(sequence.name)}"


@implements("pg_sleep(float8)", context=True)
async def _sleep(context: ExecutionContext, seconds: float) -> str:
    await context.session.sleep(seconds if seconds > 0 else 0.0)  # NaN is no time either.
    return ""


@implements("pg_sleep_for(interval)", context=True)
async def _sleep_for(context: ExecutionContext, span: tuple[int, int, int]) -> str:
    seconds = (span[0] * 30 + span[1]) * 86_400 + span[2] / USECS_PER_SECOND
    return await _sleep(context, seconds)


@implements("pg_sleep_until(timestamptz)", context=True)
async def _sleep_until(context: ExecutionContext, instant: int) -> str:
    return await _sleep(context, (instant - context.clock()) / USECS_PER_SECOND)


AsyncFunction = Callable[..., Coroutine[Any, Any, Any]]


def _advisory_lock(*, shared: bool, transaction: bool, wait: bool) -> AsyncFunction:
    async def lock(context: ExecutionContext, *key: int) -> Any:
        taken = await context.session.advisory_lock(
            key, shared=shared, transaction=transaction, wait=wait
        )
        return "" if wait else taken

    return lock


def _advisory_unlock(*, shared: bool) -> Callable[..., bool]:
    return lambda context, *key: context.session.advisory_unlock(key, shared=shared)


def _register_advisory_locks() -> None:
    for arguments in ("(int8)", "(int4,int4)"):
        for suffix, shared in (("", False), ("_shared", True)):
            register(
                f"pg_advisory_unlock{suffix}{arguments}",
                _advisory_unlock(shared=shared),
                context=True,
            )
            for scope, transaction in (("", False), ("_xact", True)):
                for prefix, wait in (("pg_advisory", True), ("pg_try_advisory", False)):
                    register(
                        f"{prefix}{scope}_lock{suffix}{arguments}",
                        _advisory_lock(shared=shared, transaction=transaction, wait=wait),
                        context=True,
                    )


@implements("pg_advisory_unlock_all()", context=True)
def _advisory_unlock_all(context: ExecutionContext) -> str:
    context.session.advisory_unlock_all()
    return ""


@implements("pg_cancel_backend(int4)", context=True)
async def _cancel_backend(context: ExecutionContext, process_id: int) -> bool:
    return await context.session.cancel_backend(process_id)


@implements("pg_terminate_backend(int4,int8)", context=True)
async def _terminate_backend(
    context: ExecutionContext, process_id: int, timeout_ms: int = 0
) -> bool:
    if timeout_ms < 0:
        raise NumericValueOutOfRange('"timeout" must not be negative')
    return await context.session.terminate_backend(process_id, timeout_ms)


@implements("pg_reload_conf()", context=True)
async def _reload_conf(context: ExecutionContext) -> bool:
    return await context.session.reload_conf()


async def _blockers(context: ExecutionContext, process_id: int) -> list[int]:
    rows = await context.cluster_rows("blockers")
    return next((blockers() for waiting, blockers in rows if waiting == process_id), [])


@implements("pg_blocking_pids(int4)", context=True)
async def _blocking_pids(context: ExecutionContext, process_id: int) -> ArrayValue:
    return ArrayValue(tuple(await _blockers(context, process_id)))


@implements("pg_isolation_test_session_is_blocked(int4,_int4)", context=True)
async def _is_blocked(context: ExecutionContext, process_id: int, by: ArrayValue) -> bool:
    return not set(by.elements).isdisjoint(await _blockers(context, process_id))


# Live session views, by the functions below them.


@implements("pg_stat_get_backend_idset()", context=True)
async def _backend_ids(context: ExecutionContext) -> list[Datum]:
    return [row[2] for row in await context.cluster_rows("pg_stat_activity")]


def _backend_fact(fact: str) -> Callable[[ExecutionContext, int], Awaitable[Datum]]:
    async def find(context: ExecutionContext, backend_id: int) -> Datum:
        rows = await context.cluster_rows("pg_stat_activity")
        return context.session.backend_fact(rows, backend_id, fact)

    return find


for _fact in (
    "pid",
    "dbid",
    "userid",
    "activity",
    "activity_start",
    "client_addr",
    "client_port",
    "start",
    "wait_event",
    "wait_event_type",
    "xact_start",
):
    register(f"pg_stat_get_backend_{_fact}(int4)", _backend_fact(_fact), context=True)


@implements("pg_lock_status()", context=True)
async def _lock_status(context: ExecutionContext) -> list[tuple[Datum, ...]]:
    return list(await context.cluster_rows("pg_locks"))


@implements("pg_notify(text,text)", context=True)
def _notify(context: ExecutionContext, channel: str | None, payload: str | None) -> str:
    context.session.notify(channel or "", payload or "")
    return ""


@implements("pg_notification_queue_usage()", context=True)
async def _notification_usage(context: ExecutionContext) -> Datum:
    [(share,)] = await context.session.cluster_rows("notification usage")
    return share


@implements("num_nulls(any)")
def _num_nulls(*values: Datum) -> int:
    return sum(value is None for value in values)


@implements("num_nonnulls(any)")
def _num_nonnulls(*values: Datum) -> int:
    return sum(value is not None for value in values)


_CATEGORIES: Final = (
    (RESERVED | NEWER_RESERVED, "R", "reserved"),
    (COL_NAME | NEWER_COL_NAME, "C", "unreserved (cannot be function or type name)"),
    (TYPE_FUNC_NAME, "T", "reserved (can be function or type name)"),
)


@implements("pg_get_keywords()", context=True)
def _keywords(context: ExecutionContext) -> list[tuple[Datum, ...]]:
    rows: list[tuple[Datum, ...]] = []
    is_newer = Change.KEY_WORDS in context.format.postgres.changes
    for word in sorted(KEYWORDS - (REMOVED_KEYWORDS if is_newer else NEWER_KEYWORDS)):
        code, text = next(
            ((code, text) for words, code, text in _CATEGORIES if word in words),
            ("U", "unreserved"),
        )
        bare = word in BARE_LABELS
        rows.append((word, code, bare, text, "can be bare label" if bare else "requires AS"))
    return rows


@implements("pg_timezone_names()", context=True)
def _timezone_names(context: ExecutionContext) -> list[tuple[Datum, ...]]:
    now = context.transaction_timestamp
    rows: list[tuple[Datum, ...]] = []
    for name in zone_names():
        zone = find_zone(name)
        assert zone is not None
        offset = (0, 0, zone.offset_at_utc(now) * USECS_PER_SECOND)
        rows.append(
            (name, zone.abbreviation_at_utc(now), offset, zone.is_daylight_saving_at_utc(now))
        )
    return rows


@implements("pg_options_to_table(_text)")
def _options_to_table(options: ArrayValue) -> list[tuple[str, str | None]]:
    rows: list[tuple[str, str | None]] = []
    for option in options.elements:
        if option is None:
            raise NullValueNotAllowed("null array element not allowed in this context")
        name, equals, value = option.partition("=")
        rows.append((name, value if equals else None))
    return rows


register(
    "oidvectortypes(oidvector)",
    lambda context, oids: ", ".join(
        _format_type(context, oid, None) or "" for oid in oids.elements
    ),
    context=True,
)
_register_advisory_locks()
