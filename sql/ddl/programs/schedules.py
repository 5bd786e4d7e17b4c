"""CREATE, ALTER and DROP SCHEDULE. They change the catalog; ``nodedb.server.cron`` follows that."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.schedules import AlterSchedule, CreateSchedule, DropSchedule
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.options.cron_times import checked_expression, checked_zone
from sql.catalog.packaging.extensions import Extension
from sql.ddl.naming.objects import require_owner, skip_missing
from sql.ddl.privileges.owner import change_owner, require_create_schema
from sql.errors import (
    DuplicateObject,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidParameterValue,
    SqlError,
    SqlSyntaxError,
    UndefinedObject,
)
from sql.parser import parse_statements
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BOOL, INT4, INTERVAL
from sql.types.io import text_input

if TYPE_CHECKING:
    from sql.ast.indexes import StorageOption
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

HISTORY_MAX: Final = 10_000
TIMEOUT_MS_MAX: Final = 2**31 - 1
_CHOICES: Final = {"missed": ("catch_up", "once", "skip"), "overlap": ("queue", "skip", "allow")}
_BLOCK: Final = re.compile(r"begin\b(?:\s+atomic\b)?(.*)end", re.IGNORECASE | re.DOTALL)


async def create_schedule(env: DdlEnvironment, statement: CreateSchedule) -> None:
    """CREATE SCHEDULE, for roles that may create in the database or use pg_cron."""
    catalog = env.catalog
    schema_id = catalog.schema_id("cron")
    if not (_pg_cron_id(env) and schema_id and catalog.may_use_schema(schema_id)):
        require_create_schema(env)
    if _is_taken(env, statement.name, is_allowed=statement.if_not_exists):
        return
    schedule = CronSchedule(
        id=env.overlay.allocate_id(),
        name=statement.name,
        owner=catalog.user_id,
        database_id=catalog.database_id,
        cron="",
        command="",
    )
    env.overlay.put(_with_options(env, schedule, statement.options))


async def alter_schedule(env: DdlEnvironment, statement: AlterSchedule) -> None:
    """ALTER SCHEDULE."""
    schedule = _owned(env, statement.name, if_exists=statement.if_exists)
    if schedule is None:
        return
    if statement.owner is not None:
        await change_owner(env, schedule, statement.owner)
    elif statement.deleted_run is not None:
        env.storage.delete_run(schedule.id, statement.deleted_run)
    elif statement.new_name:
        _is_taken(env, statement.new_name, is_allowed=False)
        env.overlay.put(replace(schedule, name=statement.new_name))
    else:
        env.overlay.put(_with_options(env, schedule, statement.options))


async def drop_schedule(env: DdlCatalog, statement: DropSchedule) -> None:
    """DROP SCHEDULE."""
    for name in dict.fromkeys(statement.names):
        schedule = _owned(env, name, if_exists=statement.if_exists)
        if schedule is not None:
            env.overlay.delete(schedule.id)


def _owned(env: DdlCatalog, name: str, *, if_exists: bool) -> CronSchedule | None:
    schedule = env.overlay.snapshot.find(CronSchedule, env.catalog.database_id, name)
    if schedule is not None:
        require_owner(env, schedule, "schedule")
    elif if_exists:
        skip_missing(env, f'schedule "{name}"')
    else:
        raise UndefinedObject(f'schedule "{name}" does not exist')
    return schedule


def _is_taken(env: DdlCatalog, name: str, *, is_allowed: bool) -> bool:
    if env.overlay.snapshot.find(CronSchedule, env.catalog.database_id, name) is None:
        return False
    error = DuplicateObject(f'schedule "{name}" already exists')
    if not is_allowed:
        raise error
    env.notice("NOTICE", error.sqlstate, f"{error.message}, skipping")
    return True


def _pg_cron_id(env: DdlCatalog) -> int:
    extension = env.overlay.snapshot.find(Extension, env.catalog.database_id, "pg_cron")
    return 0 if extension is None else extension.id


def _with_options(
    env: DdlEnvironment, schedule: CronSchedule, options: tuple[StorageOption, ...]
) -> CronSchedule:
    changes: dict[str, object] = {}
    for option in options:
        fields = _fields(env, option.name, "true" if option.value is None else str(option.value))
        if fields.keys() & changes.keys():
            raise SqlSyntaxError("conflicting or redundant options", span=option.span)
        changes |= fields
    return replace(schedule, **changes)


def _fields(env: DdlEnvironment, name: str, text: str) -> dict[str, object]:
    """Return the descriptor's fields that an option sets."""
    match name:
        case "cron":
            return {"cron": checked_expression(text)}
        case "time_zone":
            return {"time_zone": checked_zone(text)}
        case "command":
            return {"command": _checked_command(text)}
        case "block" if block := _BLOCK.fullmatch(text):
            return {"command": _command_of_block(env, block[1].strip())}
        case "enabled":
            return {"is_enabled": text_input(BOOL)(text, NO_TYPMOD)}
        case "missed" | "overlap":
            if text.lower() not in _CHOICES[name]:
                raise _invalid(name, text, ", ".join(_CHOICES[name]))
            return {name: text.lower()}
        case "timeout":
            months, days, microseconds = text_input(INTERVAL)(text, NO_TYPMOD)
            milliseconds = (months * 30 + days) * 86_400_000 + (microseconds + 999) // 1000
            if not 0 <= milliseconds <= TIMEOUT_MS_MAX:
                raise _invalid(name, text, "between 0 and 24 days")
            return {"timeout_ms": milliseconds}
        case "history":
            count = text_input(INT4)(text, NO_TYPMOD)
            if not 1 <= count <= HISTORY_MAX:
                raise _invalid(name, text, f"between 1 and {HISTORY_MAX}")
            return {"history_max": count}
        case "database":
            return {"target": _checked_target(env, text)}
        case "job_name" if extension_id := _pg_cron_id(env):
            return {"job_name": text, "extension_id": extension_id}
        case _:
            raise InvalidParameterValue(f'unrecognized parameter "{name}"')


def _invalid(name: str, text: str, valid: str) -> InvalidParameterValue:
    message = f'invalid value for option "{name}": {text}'
    return InvalidParameterValue(message, detail=f"Valid values are {valid}.")


def _checked_target(env: DdlCatalog, name: str) -> str:
    database = env.overlay.snapshot.database(name)
    if database is None:
        raise InvalidCatalogName(f'database "{name}" does not exist')
    if "c" not in env.catalog.privileges_on(database):
        raise InsufficientPrivilege(f"permission denied for database {name}")
    return "" if database.id == env.catalog.database_id else name


def _checked_command(text: str) -> str:
    """Check the syntax; names are looked up by each run."""
    try:
        parse_statements(text)
    except SqlError as error:
        raise error.within(text) from None
    return text


def _command_of_block(env: DdlEnvironment, statements: str) -> str:
    """Return what stands between BEGIN and END if that is SQL, else as a block of PL/pgSQL."""
    try:
        return _checked_command(statements)
    except SqlSyntaxError:
        block = f"BEGIN {statements}\nEND"
    env.check_block(block)
    tag = "$body$"
    while tag in block:
        tag = f"{tag[:-1]}_$"
    return f"DO {tag}{block}{tag}"


HANDLERS: Final[Handlers] = {
    CreateSchedule: create_schedule,
    AlterSchedule: alter_schedule,
    DropSchedule: drop_schedule,
}
