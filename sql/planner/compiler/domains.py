"""The constraints of a domain, compiled: what ``Catalog.domain_check`` answers with.

Source: PostgreSQL docs, "CREATE DOMAIN".
"""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import TYPE_CHECKING

from sql.ast.pins import as_stored_expression
from sql.binder.bound import OutputColumn
from sql.binder.statement import bind_expression
from sql.catalog.descriptors.user_types import Domain
from sql.catalog.lookup.standard_domains import domain_of
from sql.errors import CheckViolation, FeatureNotSupported, NotNullViolation, UndefinedObject
from sql.executor.at_once import GivesUp
from sql.functions.context import ExecutionContext
from sql.functions.foresight import refuse_if_sealed
from sql.functions.naming.reg import RegResolver
from sql.planner.analysis.effects import needs_transaction
from sql.planner.compiler.codegen import row_function
from sql.planner.walk import called_functions, is_volatile
from sql.types.base import Datum, SqlType
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.catalog import Catalog

ValueCheck = Callable[[ExecutionContext, Datum], None]


def compile_domain(catalog: Catalog, sql_type: SqlType) -> ValueCheck:
    """Return what raises 23502 or 23514 for a value that a domain does not allow.

    The constraints of the domains below it come first, each one's in the order of their names.
    """
    chain: list[Domain] = []
    found = domain_of(catalog.snapshot, sql_type.oid)
    while found is not None:
        chain.append(found)
        found = domain_of(catalog.snapshot, found.base_oid)
    if not chain:
        raise UndefinedObject(f"type {sql_type.display_name} does not exist")
    not_null = any(domain.not_null for domain in chain)
    tests = [
        (check.name, compile_check(catalog, domain, check.expression))
        for domain in reversed(chain)
        for check in sorted(domain.checks, key=attrgetter("name"))
    ]
    shown = RegResolver(catalog).type_name(sql_type.oid)
    schema, name = catalog.schema_name(chain[0].schema_id), chain[0].name

    def check(context: ExecutionContext, value: Datum) -> None:
        if value is None and not_null:
            raise NotNullViolation(
                f"domain {shown} does not allow null values", schema=schema, data_type=name
            )
        for constraint, test in tests:
            if test(value, context) is False:
                raise CheckViolation(
                    f'value for domain {shown} violates check constraint "{constraint}"',
                    schema=schema,
                    data_type=name,
                    constraint=constraint,
                )

    return check


def compile_check(
    catalog: Catalog, domain: Domain, expression: Expression
) -> Callable[[Datum, ExecutionContext], bool | None]:
    """Compile one check of a domain to a function of the value."""
    value = OutputColumn(0, Domain.VALUE, known_type(domain.base_oid), domain.typmod)
    stored = as_stored_expression(expression)
    bound = bind_expression(stored, (value,), catalog, purpose="check", is_stored=True)
    compiled = row_function([bound], {value.id: "row"}, None, single=True)
    if any(each.is_async and each.volatility == "volatile" for each in called_functions(bound)):
        raise FeatureNotSupported(
            "functions that wait are not supported in the check constraint of a domain",
            hint="Call it from a function of your own.",
        )
    if not (compiled.is_async or is_volatile(bound)):
        return compiled.call
    suits_point_plan = not any(map(needs_transaction, called_functions(bound)))

    def check_once(value: Datum, context: ExecutionContext) -> bool | None:
        refuse_if_sealed(context)
        if context.allowance is not None or not (context.may_wait or suits_point_plan):
            raise GivesUp  # Point plans and compiled plans do not know of domains' checks.
        result = compiled.call(value, context)
        holds: bool | None = context.session.programs.wait(result) if compiled.is_async else result
        return holds

    return check_once
