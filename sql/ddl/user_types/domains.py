"""CREATE DOMAIN and ALTER DOMAIN, which holds the stored values to a new constraint.

Source: PostgreSQL docs, "CREATE DOMAIN", "ALTER DOMAIN".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import (
    CheckConstraint,
    DefaultConstraint,
    ForeignKeyConstraint,
    NotNullConstraint,
    NullConstraint,
    UniqueConstraint,
)
from sql.ast.query import NullLiteral, TypeName
from sql.ast.user_types import AlterDomain, CreateDomain
from sql.catalog.base import NotNull
from sql.catalog.descriptor import Check, Column
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.listed.made_up_names import choose_name
from sql.catalog.listed.not_nulls import (
    listed_not_nulls,
    not_nulls_of,
    position_named,
    with_changed_not_null,
)
from sql.catalog.lookup.standard_domains import domain_of
from sql.ddl.clauses.places import placed_in_18, without_position
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import storable
from sql.ddl.expressions.type_use import columns_holding, is_stored_in, lock_type
from sql.ddl.naming.objects import creation_schema, initial_acl, require_owner, skip_missing
from sql.ddl.naming.routine_names import named_type, shown_types, written_name, written_type
from sql.ddl.naming.types import check_collation, resolve_type
from sql.ddl.tables.not_nulls import declared_not_null
from sql.ddl.user_types.enums import require_free_type
from sql.errors import (
    CheckViolation,
    DatatypeMismatch,
    DuplicateObject,
    FeatureNotSupported,
    InvalidObjectDefinition,
    NotNullViolation,
    SqlError,
    SqlSyntaxError,
    UndefinedObject,
    WrongObjectType,
)
from sql.planner.compiler.domains import compile_check
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.ddl import ColumnConstraint
    from sql.ast.query import Expression
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row


async def create_domain(env: DdlCatalog, statement: CreateDomain) -> None:
    """CREATE DOMAIN. One over another begins with a copy of that one's default."""
    name = statement.name.name
    schema_id = creation_schema(env, statement.name)
    require_free_type(env, schema_id, name)
    with placed_in_18():
        base, typmod = resolve_type(env.catalog, statement.type_name)
    if (base.element or base).kind == "p":
        shown = written_type(statement.type_name)
        raise DatatypeMismatch(f'"{shown}" is not a valid base type for a domain').in_18(
            statement.type_name.span
        )
    try:
        collation = check_collation(env, statement.collation, base)
    except DatatypeMismatch as error:
        raise error.in_18(statement.type_name.span) from None
    parent = domain_of(env.overlay.snapshot, base.oid)
    domain = Domain(
        array_id=env.overlay.allocate_id(),
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        acl=initial_acl(env, "T", schema_id),
        schema_id=schema_id,
        base_oid=base.oid,
        typmod=typmod,
        collation=collation,
        default=None if parent is None else parent.default,
    )
    env.overlay.put(_constrained(env, domain, statement.constraints))


def _constrained(
    env: DdlCatalog, domain: Domain, constraints: tuple[ColumnConstraint, ...]
) -> Domain:
    kinds: list[type] = []
    for constraint in constraints:
        kinds.append(type(constraint))
        if kinds.count(DefaultConstraint) > 1:
            raise SqlSyntaxError("multiple default expressions").in_18(constraint.span)
        if NullConstraint in kinds and NotNullConstraint in kinds:
            raise SqlSyntaxError("conflicting NULL/NOT NULL constraints").in_18(constraint.span)
        match constraint:
            case DefaultConstraint():
                with placed_in_18():
                    domain = _with_default(env, domain, constraint.expression)
            case NullConstraint():
                pass
            case NotNullConstraint():
                _require_first_not_null(env, domain, constraint)
                domain = _with_not_null(env, domain, declared_not_null(env.settings, constraint))
            case CheckConstraint(no_inherit=True):
                raise InvalidObjectDefinition(
                    "check constraints for domains cannot be marked NO INHERIT"
                ).in_18(constraint.span)
            case CheckConstraint():
                domain = _with_check(env, domain, constraint)
            case _:
                raise _impossible(constraint).in_18(constraint.span)
    return domain


def _require_first_not_null(env: DdlCatalog, domain: Domain, given: NotNullConstraint) -> None:
    if domain.not_null and Change.NOT_NULL_CONSTRAINTS in env.catalog.postgres.changes:
        raise InvalidObjectDefinition("redundant NOT NULL constraint definition", span=given.span)
    if given.no_inherit:
        raise InvalidObjectDefinition(
            "not-null constraints for domains cannot be marked NO INHERIT", span=given.span
        )


def _with_not_null(env: DdlCatalog, domain: Domain, wanted: NotNull) -> Domain:
    if wanted.is_explicit or Change.NOT_NULL_CONSTRAINTS in env.catalog.postgres.changes:
        _require_free(env, domain, wanted.name)
    return replace(domain, not_null=True, not_null_constraint=wanted if wanted.name else None)


async def _made_not_null(env: DdlEnvironment, domain: Domain, name: str) -> Domain:
    if domain.not_null:
        return domain
    changed = _with_not_null(env, domain, NotNull(name, is_explicit=True))
    await _validate(env, domain, _is_not_null, NotNullViolation, "null values")
    return changed


def _constraint_names(env: DdlCatalog, domain: Domain) -> set[str]:
    not_nulls = listed_not_nulls(domain, env.catalog.postgres).values()
    return {check.name for check in domain.checks} | {each.name for each in not_nulls}


def _require_free(env: DdlCatalog, domain: Domain, name: str) -> None:
    if name in _constraint_names(env, domain):
        raise DuplicateObject(f'constraint "{name}" for domain "{domain.name}" already exists')


def _as_column(domain: Domain, name: str) -> Column:
    return Column(name=name, type_oid=domain.base_oid, position=0, number=1, typmod=domain.typmod)


def _with_default(env: DdlCatalog, domain: Domain, expression: Expression | None) -> Domain:
    if expression is None or isinstance(expression, NullLiteral):
        return replace(domain, default=None)
    target = _as_column(domain, domain.name)
    bound = bind_over(env, expression, (), relation="", purpose="default", target=target)
    return replace(domain, default=storable(env, expression, bound))


def _with_check(env: DdlCatalog, domain: Domain, constraint: CheckConstraint) -> Domain:
    _require_free(env, domain, constraint.name)
    taken = _constraint_names(env, domain)
    name = constraint.name or choose_name(
        domain.name,
        "",
        "check",
        lambda name: name in taken or env.overlay.snapshot.has_constraint(domain.schema_id, name),
    )
    columns = (_as_column(domain, Domain.VALUE),)
    with without_position():
        bound = bind_over(env, constraint.expression, columns, relation="", purpose="check")
    check = Check(
        id=env.overlay.allocate_id(),
        name=name,
        expression=storable(env, constraint.expression, bound),
        validated=not constraint.not_valid,
    )
    compile_check(env.catalog, domain, check.expression)  # Refuses what could never run.
    return replace(domain, checks=(*domain.checks, check))


def _impossible(constraint: object) -> SqlError:
    match constraint:
        case UniqueConstraint():
            kind = "primary key" if constraint.primary else "unique"
            return SqlSyntaxError(f"{kind} constraints not possible for domains")
        case ForeignKeyConstraint():
            return SqlSyntaxError("foreign key constraints not possible for domains")
        case _:
            return FeatureNotSupported("specifying GENERATED not supported for domains")


async def alter_domain(env: DdlEnvironment, statement: AlterDomain) -> None:
    """ALTER DOMAIN, but for its name, schema and owner."""
    sql_type = named_type(env, TypeName(statement.name.name, statement.name.schema))
    shown = shown_types(env, sql_type.oid)
    domain = env.overlay.snapshot.get(sql_type.oid)
    if not isinstance(domain, Domain):
        raise WrongObjectType(f"{shown} is not a domain")
    require_owner(env, domain, "type", shown)
    match statement.action:
        case "default":
            with without_position():
                domain = _with_default(env, domain, statement.default)
        case "set not null":
            domain = await _made_not_null(env, domain, "")
        case "drop not null":
            domain = replace(domain, not_null=False, not_null_constraint=None)
        case "add" if isinstance(statement.constraint, NotNullConstraint):
            domain = await _made_not_null(env, domain, statement.constraint.name)
        case "add":
            assert isinstance(statement.constraint, CheckConstraint), statement
            domain = _with_check(env, domain, statement.constraint)
            if domain.checks[-1].validated:
                await _validate_check(env, domain, domain.checks[-1])
        case "rename":
            domain = _with_renamed_constraint(env, domain, statement, shown)
        case "drop" | "validate":
            domain = await _with_changed_constraint(env, domain, statement)
    env.overlay.put(domain)


def _with_renamed_constraint(
    env: DdlCatalog, domain: Domain, statement: AlterDomain, shown: str
) -> Domain:
    checks = {check.name: check for check in domain.checks}
    old, new = statement.constraint_name, statement.new_name
    position = position_named(not_nulls_of(domain), old)
    if old not in checks and position is None:
        raise UndefinedObject(f'constraint "{old}" for domain {shown} does not exist')
    if new in _constraint_names(env, domain):
        raise DuplicateObject(f'constraint "{new}" for domain {shown} already exists')
    if position is not None:
        return with_changed_not_null(domain, position, name=new)
    checks[old] = replace(checks[old], name=new)
    return replace(domain, checks=tuple(checks.values()))


async def _with_changed_constraint(
    env: DdlEnvironment, domain: Domain, statement: AlterDomain
) -> Domain:
    checks = {check.name: check for check in domain.checks}
    name = statement.constraint_name
    what = f'constraint "{name}" of domain "{written_name(statement.name)}"'
    is_hidden = statement.if_exists and name not in _constraint_names(env, domain)
    if not is_hidden and position_named(not_nulls_of(domain), name) is not None:
        if statement.action == "validate":
            raise WrongObjectType(f"{what} is not a check constraint")
        return replace(domain, not_null=False, not_null_constraint=None)
    if name not in checks:
        if not statement.if_exists:
            raise UndefinedObject(f"{what} does not exist")
        skip_missing(env, what)
    elif statement.action == "drop":
        del checks[name]
    else:
        await _validate_check(env, domain, checks[name])
        checks[name] = replace(checks[name], validated=True)
    return replace(domain, checks=tuple(checks.values()))


def _is_not_null(value: Datum, _context: ExecutionContext) -> bool:
    return value is not None


async def _validate_check(env: DdlEnvironment, domain: Domain, check: Check) -> None:
    test = compile_check(env.catalog, domain, check.expression)
    await _validate(env, domain, test, CheckViolation, "values that violate the new constraint")


async def _validate(
    env: DdlEnvironment,
    domain: Domain,
    test: Callable[[Datum, ExecutionContext], bool | None],
    violation: type[SqlError],
    what: str,
) -> None:
    """Raise ``violation`` if a test is false for a stored value; writers wait from here on.

    Values inside arrays, rows and ranges are not looked for: 0A000 if there may be any.
    """
    await lock_type(env, domain.type)
    columns = columns_holding(env, domain.type)
    for table, column in columns:
        if column.type.base is not domain.type.base:
            raise is_stored_in(domain.name, table, column)
        await env.locks.lock_table(table.id, "share")
    for table, column in columns:

        def fails(row: Row, context: ExecutionContext, position: int = column.position) -> bool:
            return test(row[position], context) is False

        if await env.rows.any_row(table, fails):
            raise violation(
                f'column "{column.name}" of table "{table.name}" contains {what}',
                schema=env.catalog.schema_name(table.schema_id),
                table=table.name,
                column=column.name,
            )


HANDLERS: Final[Handlers] = {CreateDomain: create_domain, AlterDomain: alter_domain}
