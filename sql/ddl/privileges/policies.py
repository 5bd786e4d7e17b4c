"""CREATE POLICY, ALTER POLICY, and ROW LEVEL SECURITY in ALTER TABLE.

Source: PostgreSQL docs, "CREATE POLICY", "ALTER POLICY", "DROP OWNED".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.policies import AlterPolicy, CreatePolicy
from sql.ast.query import ColumnRef, Select, Star
from sql.binder.bound import ColumnVar
from sql.binder.clauses.from_clause import scan_table
from sql.binder.clauses.policies import policy_item
from sql.binder.coerce import coerce_to_boolean
from sql.binder.dispatch import bind
from sql.binder.scopes.bound_items import BoundItems
from sql.binder.scopes.scope import SYSTEM_COLUMNS, Scope
from sql.binder.statement import new_state
from sql.binder.stored.stored_dml import qualify_statement
from sql.binder.tree import walk
from sql.catalog.base import WHOLE
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, is_plain_table
from sql.catalog.descriptors.policies import POLICY_ROW, PUBLIC_ROLE, Policy, PolicyCondition
from sql.ddl.address import ObjectAddress
from sql.ddl.expressions.analyzed import analyzed_in_statement
from sql.ddl.expressions.rewrite import pinned_regclass, transformed, with_stored_pins
from sql.ddl.naming.objects import find_any, require_owner, role_id, system_catalog, undefined
from sql.ddl.triggers.triggers import with_part
from sql.errors import DuplicateObject, SqlError, SqlSyntaxError, UndefinedObject, WrongObjectType
from sql.functions.builtin import REGISTRY

if TYPE_CHECKING:
    from sql.ast.ddl import RoleSpec, RowSecurity
    from sql.ast.node import Node
    from sql.ast.query import Expression, QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_SWITCHES: Final = {
    "enable": {"has_row_security": True},
    "disable": {"has_row_security": False},
    "force": {"forces_row_security": True},
    "no force": {"forces_row_security": False},
}
_FOR_INSERT: Final = "only WITH CHECK expression allowed for INSERT"


def with_row_security(table: Table, action: RowSecurity) -> Table:
    """Return a table after ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY."""
    return replace(table, **_SWITCHES[action.kind])


async def create_policy(env: DdlEnvironment, statement: CreatePolicy) -> None:
    """CREATE POLICY."""
    if statement.applies_to in ("select", "delete") and statement.check is not None:
        raise SqlSyntaxError("WITH CHECK cannot be applied to SELECT or DELETE")
    if statement.applies_to == "insert" and statement.using is not None:
        raise SqlSyntaxError(_FOR_INSERT)
    role_ids = _role_ids(env, statement.roles) or (PUBLIC_ROLE,)
    table = await _locked_table(env, statement.table)
    policy = Policy(
        id=env.overlay.allocate_id(),
        name=statement.name,
        command=statement.applies_to,
        is_permissive=statement.is_permissive,
        role_ids=role_ids,
        using=_stored(env, table, statement.using),
        check=_stored(env, table, statement.check),
    )
    if any(each.name == policy.name for each in table.policies):
        raise DuplicateObject(f'policy "{policy.name}" for table "{table.name}" already exists')
    env.overlay.put(replace(table, policies=with_part(table.policies, policy)))


async def alter_policy(env: DdlEnvironment, statement: AlterPolicy) -> None:
    """ALTER POLICY."""
    role_ids = _role_ids(env, statement.roles)
    table = await _locked_table(env, statement.table)
    using, check = _stored(env, table, statement.using), _stored(env, table, statement.check)
    old = next((each for each in table.policies if each.name == statement.name), None)
    if old is None:
        raise UndefinedObject(f'policy "{statement.name}" for table "{table.name}" does not exist')
    if old.command in ("select", "delete") and check is not None:
        raise SqlSyntaxError("only USING expression allowed for SELECT, DELETE")
    if old.command == "insert" and using is not None:
        raise SqlSyntaxError(_FOR_INSERT)
    new = replace(
        old, role_ids=role_ids or old.role_ids, using=using or old.using, check=check or old.check
    )
    env.overlay.put(replace(table, policies=with_part(table.policies, new)))


async def leave_policies(env: DdlEnvironment, role_ids: set[int]) -> list[ObjectAddress]:
    """Take roles out of the database's policies; returns those that are for nobody else."""
    found = []
    for table in env.overlay.snapshot.naming_roles(role_ids):
        if not isinstance(table, Table):
            continue
        policies = [each for each in table.policies if not role_ids.isdisjoint(each.role_ids)]
        if not policies or env.overlay.snapshot.database_of(table) != env.catalog.database_id:
            continue
        await env.locks.lock_table(table.id, "access exclusive")
        kept = table.policies
        for policy in policies:
            if others := tuple(each for each in policy.role_ids if each not in role_ids):
                kept = with_part(kept, replace(policy, role_ids=others))
            else:
                found.append(ObjectAddress("policy", table.id, policy.id))
        if kept != table.policies:
            env.overlay.put(replace(table, policies=kept))
    return found


async def _locked_table(env: DdlEnvironment, name: QualifiedName) -> Table:
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    if isinstance(found, VirtualTable):
        raise system_catalog(found)
    if not is_plain_table(found) or found.foreign is not None:
        raise WrongObjectType(f'"{name.name}" is not a table')
    require_owner(env, found)
    await env.locks.lock_table(found.id, "access exclusive")
    return found


def _role_ids(env: DdlCatalog, specs: tuple[RoleSpec, ...]) -> tuple[int, ...]:
    found = []
    for spec in specs:
        if spec.kind == "public":
            if len(specs) > 1:
                message = "ignoring specified roles other than PUBLIC"
                hint = "All roles are members of the PUBLIC role."
                env.notice("WARNING", "22023", message, hint=hint)
            return (PUBLIC_ROLE,)
        found.append(role_id(env, spec))
    return tuple(found)


def _stored(env: DdlCatalog, table: Table, node: Expression | None) -> PolicyCondition | None:
    if node is None:
        return None
    query = Select((), where=_about_policy_row(env, table, node))
    state = new_state(env.catalog, REGISTRY, ())
    scan, _ = scan_table(state, table, None, privilege="")
    row = BoundItems(scan, [policy_item(table, scan.columns, scan)])
    stored, _, depends_on = qualify_statement(
        state, query, analyzed_in_statement, env.settings.formats, row
    )
    assert isinstance(stored, Select)
    condition = transformed(stored, partial(pinned_regclass, env)).where
    assert condition is not None
    condition = with_stored_pins(condition, stored.pins)
    return PolicyCondition(condition, tuple(sorted(set(depends_on) - {(table.id, WHOLE)})))


def _about_policy_row(env: DdlCatalog, table: Table, condition: Expression) -> Expression:
    """Bind a condition as it is written; returns it with ``POLICY_ROW`` for the table's name."""
    state = new_state(env.catalog, REGISTRY, ())
    state.parameters.is_count_fixed = state.is_definition = True
    scan, item = scan_table(state, table, None, privilege="")
    scope = Scope(None, "policy")
    scope.items = scope.all_items = [item]
    try:
        bound = coerce_to_boolean(state, bind(state, condition, scope), "POLICY")
    except SqlError as error:
        error.position = 0  # PostgreSQL points to no place in a policy.
        raise
    own = {column.id for column in scan.columns}
    used = [node for node in walk(bound) if type(node) is ColumnVar]
    places = {node.span.start for node in used if node.id in own}
    others = {node.span.start for node in used if node.id not in own}

    def visit(node: Node) -> Node:
        if isinstance(node, Star) and node.qualifier and node.span.start in places:
            return replace(node, qualifier=(POLICY_ROW,))
        if not isinstance(node, ColumnRef):
            return node
        *qualifier, name = node.parts
        is_system = name in (*SYSTEM_COLUMNS, "tableoid")
        if is_system and qualifier[-1:] == [table.name] and node.span.start not in others:
            return replace(node, parts=(POLICY_ROW, name))
        if node.span.start not in places:
            return node
        is_column = bool(qualifier) or is_system or name in table.column_by_name
        return replace(node, parts=(POLICY_ROW, name) if is_column else (POLICY_ROW,))

    return transformed(condition, visit)


HANDLERS: Final[Handlers] = {CreatePolicy: create_policy, AlterPolicy: alter_policy}
