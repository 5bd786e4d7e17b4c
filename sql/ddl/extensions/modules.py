"""Running the script of an extension's module.

It runs with a superuser's rights in a schema where others may have put objects before. It must
neither take one of those for its own nor come to call one, so what it has made is looked through.

Source: PostgreSQL docs, "Security Considerations for Extensions".
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import cache
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from sql.access import acl
from sql.ast.deparse_names import quote_identifier
from sql.ast.routines import CreateRoutine
from sql.catalog.base import SUPERUSER_ID, InSchema
from sql.catalog.descriptor import View
from sql.catalog.descriptors.routines import Routine, UserCast
from sql.catalog.descriptors.user_types import BaseType
from sql.catalog.packaging.extensions import EXTENSIONS
from sql.catalog.packaging.modules import load_module
from sql.ddl.environment import ExtensionScript
from sql.ddl.extensions import pg_cron
from sql.ddl.extensions.members import follow_statement
from sql.ddl.naming.objects import describe
from sql.ddl.user_types.enums import require_free_type
from sql.errors import DuplicateSchema, ObjectNotInPrerequisiteState
from sql.parser import parse_statements

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from sql.ast.ddl import DdlStatement
    from sql.catalog.base import Descriptor
    from sql.catalog.changes import OverlayMark
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.packaging.extensions import Extension
    from sql.catalog.packaging.modules import Module
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

    Execute = Callable[[DdlStatement, DdlEnvironment], Awaitable[str]]


async def run_script(env: DdlEnvironment, script: str, execute: Execute) -> None:
    """Run statements of DDL."""
    for statement in _statements(script):
        await execute(statement, env)


@cache
def _statements(script: str) -> tuple[DdlStatement, ...]:
    return tuple(cast("DdlStatement", each.statement) for each in parse_statements(script))


async def install_bundled(
    env: DdlEnvironment,
    name: str,
    version: str,
    schema_id: int,
    required: Sequence[Extension],
    *,
    execute: Execute,
) -> tuple[int, ...]:
    """Make the objects of a version of a bundled extension, and return their ids."""
    known, mark = EXTENSIONS[name], env.overlay.mark()
    if known.has_module:
        module, reached = load_module(name), known.versions[: known.versions.index(version) + 1]
        if module.check_installable is not None:
            module.check_installable()
        with _guarded(env, name, schema_id, required):
            types = [_create_type(env, module, symbol, schema_id) for symbol in module.types]
            await run_script(env, ";".join(module.script), execute)
            for later, update in module.updates.items():
                if later in reached:
                    await run_script(env, update.script, execute)
                elif update.only_adds:
                    await _add_early(env, update.script, schema_id, execute, mark)
        _complete_types(env, module, types, mark)
    elif name == "pg_cron":
        schema = "" if _has_cron_schema(env) else "CREATE SCHEMA cron;"
        await run_script(env, schema + pg_cron.SCRIPT, execute)
        # The views stand for tables, which take rows under any session_replication_role.
        for view in [each for each in _changed(env, mark) if isinstance(each, View)]:
            triggers = tuple(replace(each, firing="A") for each in view.triggers)
            env.overlay.put(replace(view, triggers=triggers))
    return tuple(each.id for each in _changed(env, mark) if mark.snapshot.get(each.id) is None)


async def _add_early(
    env: DdlEnvironment, script: str, schema_id: int, execute: Execute, start: OverlayMark
) -> None:
    """Add a later version's objects, but for functions whose names a user has taken."""
    for each in _statements(script):
        name = each.name.name if isinstance(each, CreateRoutine) else ""
        if not start.snapshot.named(Routine, schema_id, name):
            await execute(each, env)


async def fill_tables(env: DdlEnvironment, extension: Extension, start: OverlayMark) -> None:
    """Give the tables of the open extension, which is new, their first rows."""
    name = extension.name
    if EXTENSIONS[name].has_module and (text := load_module(name).filling):
        path = f"{quote_identifier(env.catalog.schema_name(extension.home_id))}, pg_temp"
        script = ExtensionScript(
            extension=name, file_name=name, text=text, role_id=_script_role(env), search_path=path
        )
        await env.run_extension_script(script, start)


def _script_role(env: DdlCatalog) -> int:
    return env.catalog.user_id if env.catalog.is_superuser else SUPERUSER_ID


async def update_module(
    env: DdlEnvironment, extension: Extension, required: Sequence[Extension], execute: Execute
) -> None:
    """Give the open extension the objects of the version that it has just got."""
    update = load_module(extension.name).updates.get(extension.installed_version)
    with _guarded(env, extension.name, extension.home_id, (*required, extension)):
        for statement in _statements(update.script) if update else ():
            mark = env.overlay.mark()
            await execute(statement, env)
            follow_statement(env, statement, mark)


@contextmanager
def _guarded(
    env: DdlCatalog, name: str, schema_id: int, usable: Sequence[Extension]
) -> Iterator[None]:
    """Act as a superuser; 55000 if that touches an older object that ``usable`` does not have."""
    catalog, mark = env.catalog, env.overlay.mark()
    path = map(catalog.schema_name, (schema_id, *(each.home_id for each in usable)))
    with env.running_script(_script_role(env), (*path, "pg_temp")):
        yield
    trusted = {member for each in usable for member in each.member_ids}
    for each in _changed(env, mark):
        for number in {each.id, *(need.on for need in each.needed)} - trusted:
            _refuse_stranger(env, name, mark.snapshot.get(number))


def _changed(env: DdlCatalog, mark: OverlayMark) -> list[AnyDescriptor]:
    return [new for _, new in env.overlay.changed_since(mark) if new is not None]


def _has_cron_schema(env: DdlCatalog) -> bool:
    """Raise 42P06 for an ordinary role's, who could put functions there that superusers call."""
    snapshot = env.overlay.snapshot
    schema = snapshot.schema(env.catalog.database_id, "cron")
    if schema is not None and not acl.is_superuser(snapshot, schema.owner):
        raise DuplicateSchema(
            'schema "cron" already exists', hint="Rename it, or give it to a superuser."
        )
    return schema is not None


def _complete_types(
    env: DdlCatalog, module: Module, types: Sequence[BaseType], mark: OverlayMark
) -> None:
    """Tie a module's types to the casts and functions that its script has made since a mark."""
    changed = _changed(env, mark)
    for each in changed:
        if isinstance(each, UserCast):  # It comes and goes with its types.
            env.overlay.put(replace(each, needs_pin=False))
    symbols = {each.source: each.id for each in changed if isinstance(each, Routine)}
    for each in types:
        ids = tuple(symbols.get(symbol, 0) for symbol in module.type_functions[each.symbol])
        env.overlay.put(replace(env.overlay.snapshot.get(each.id) or each, function_ids=ids))


def _create_type(env: DdlCatalog, module: Module, name: str, schema_id: int) -> BaseType:
    require_free_type(env, schema_id, name)
    made = BaseType(
        array_id=env.overlay.allocate_id(),
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        schema_id=schema_id,
        library=module.name,
        symbol=name,
    )
    env.overlay.put(made)
    return made


def _refuse_stranger(env: DdlCatalog, name: str, found: Descriptor | None) -> None:
    if isinstance(found, InSchema):
        raise ObjectNotInPrerequisiteState(
            f'{describe(env, found)} is not a member of extension "{name}"',
            detail="An extension is not allowed to use or replace an object that it does not own.",
        )
