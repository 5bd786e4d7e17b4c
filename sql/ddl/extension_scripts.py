"""Running the script of an extension's module.

It runs with a superuser's rights in a schema where others may have put objects before. It must
neither take one of those for its own nor come to call one, so what it has made is looked through.

Source: PostgreSQL docs, "Security Considerations for Extensions".
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from sql.catalog.base import SUPERUSER_ID, InSchema
from sql.catalog.modules import load_module
from sql.catalog.routines import Routine, UserCast
from sql.catalog.user_types import BaseType
from sql.ddl.enums import require_free_type
from sql.ddl.objects import describe
from sql.errors import ObjectNotInPrerequisiteState
from sql.parser import parse_statements

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from sql.ast.ddl import DdlStatement
    from sql.catalog.base import Descriptor
    from sql.catalog.extensions import Extension
    from sql.catalog.modules import Module
    from sql.ddl.environment import DdlEnvironment

    Execute = Callable[[DdlStatement, DdlEnvironment], Awaitable[str]]


async def run_script(env: DdlEnvironment, script: str, execute: Execute) -> None:
    """Run statements of DDL."""
    for statement in _statements(script):
        await execute(statement, env)


@cache
def _statements(script: str) -> tuple[DdlStatement, ...]:
    return tuple(cast("DdlStatement", each.statement) for each in parse_statements(script))


async def install_module(
    env: DdlEnvironment, name: str, schema_id: int, required: Sequence[Extension], execute: Execute
) -> None:
    """Make a module's objects; 55000 if one that was there before has got among them."""
    module, catalog = load_module(name), env.catalog
    before, mark = env.overlay.snapshot, env.overlay.mark()
    path = map(catalog.schema_name, (schema_id, *(each.home_id for each in required)))
    role_id = catalog.user_id if catalog.is_superuser else SUPERUSER_ID
    with env.running_script(role_id, (*path, "pg_temp")):
        types = [_create_type(env, module, symbol, schema_id) for symbol in module.types]
        await run_script(env, ";".join(module.script), execute)
    changed = [new for _, new in env.overlay.changed_since(mark) if new is not None]
    trusted = {member for each in required for member in each.member_ids}
    for each in changed:
        for number in {each.id, *(need.on for need in each.needed)} - trusted:
            _refuse_stranger(env, name, before.get(number))
    for each in changed:
        if isinstance(each, UserCast):  # It comes and goes with its types.
            env.overlay.put(replace(each, needs_pin=False))
    symbols = {each.source: each.id for each in changed if isinstance(each, Routine)}
    for each in types:
        ids = tuple(symbols.get(symbol, 0) for symbol in module.type_functions[each.symbol])
        env.overlay.put(replace(env.overlay.snapshot.get(each.id) or each, function_ids=ids))


def _create_type(env: DdlEnvironment, module: Module, name: str, schema_id: int) -> BaseType:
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


def _refuse_stranger(env: DdlEnvironment, name: str, found: Descriptor | None) -> None:
    if isinstance(found, InSchema):
        raise ObjectNotInPrerequisiteState(
            f'{describe(env, found)} is not a member of extension "{name}"',
            detail="An extension is not allowed to use or replace an object that it does not own.",
        )
