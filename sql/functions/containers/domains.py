"""Checking values against domains, by the constraints that the running statement's catalog has.

Plans hold only the domain, so none is out of date after ALTER DOMAIN.

Source: PostgreSQL docs, "CREATE DOMAIN".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.lookup.row_types import types_within
from sql.errors import CheckViolation, NotNullViolation
from sql.functions.registry import Cast, Function
from sql.types.domains import DomainType

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.functions.context import ExecutionContext
    from sql.span import Span
    from sql.types.base import Datum, SqlType


class CheckedParameters(tuple["Datum", ...]):
    """The values of parameters whose domains Bind has checked."""

    __slots__ = ()


class CheckingCast(Cast):
    """A cast that only checks domains: its result is its argument, or else an error."""

    __slots__ = ()


def has_domains(catalog: Catalog, sql_type: SqlType) -> bool:
    """Tell whether a type is a domain or holds one at any depth."""
    return bool(sql_type.descriptor_id) and any(
        each.kind == "d" for each in types_within(catalog, sql_type)
    )


def check_value(context: ExecutionContext, sql_type: SqlType, value: Datum) -> Datum:
    """Return a value that was read from outside, if all domains in its type allow it.

    Raises NotNullViolation (23502), CheckViolation (23514).
    """
    base = sql_type.base
    if value is not None and base.descriptor_id:
        if base.element is not None:
            for element in value.elements:
                check_value(context, base.element, element)
        elif base.subtype is not None:
            for bound in value[:2]:
                if bound is not None:
                    check_value(context, base.subtype, bound)
        elif base.member is not None:
            for member in value:
                check_value(context, base.member, member)
        elif base.kind == "c":
            for field_type, field in zip(value.types, value, strict=True):
                check_value(context, field_type, field)
    if isinstance(sql_type, DomainType):
        context.catalog.domain_check(sql_type)(context, value)
    return value


def domain_cast(domain: DomainType) -> Cast:
    """Return the cast from a domain's base type to it. It looks at NULL too."""

    def check(context: ExecutionContext, value: Datum) -> Datum:
        context.catalog.domain_check(domain)(context, value)
        return value

    function = Function(
        0, domain.name, (domain.base,), domain, check, strict=False, needs_context=True
    )
    return CheckingCast(domain.base, domain, "implicit", function)


def input_cast(sql_type: SqlType, literal: Span | None, *, is_parameter: bool = False) -> Cast:
    """Return ``check_value`` as a cast; errors have the place of the ``literal`` that was read."""

    def check(context: ExecutionContext, value: Datum) -> Datum:
        if is_parameter and type(context.parameters) is CheckedParameters:
            return value
        try:
            return check_value(context, sql_type, value)
        except (CheckViolation, NotNullViolation) as error:
            raise (error if literal is None else error.of_literal(literal)) from None

    function = Function(
        0, sql_type.name, (sql_type,), sql_type, check, strict=False, needs_context=True
    )
    return CheckingCast(sql_type, sql_type, "implicit", function)
