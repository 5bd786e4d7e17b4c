"""Checks the domains in a statement's parameters at Bind, also those that it never uses."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.context.prepared import parameter_place
from nodedb.session.execution import admission
from nodedb.session.plans.execution_site import checks_call_routines
from sql.errors import SqlError
from sql.functions.containers.domains import CheckedParameters, check_value, has_domains
from sql.functions.foresight import call_sealed

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.session.context.context import SessionContext
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType


def needs_checks(session: SessionContext, types: Sequence[SqlType]) -> bool:
    """Tell whether a domain is in any of the parameters' types."""
    for each in types:  # noqa: SIM110  every Bind comes here
        if each.descriptor_id and has_domains(session.catalog(), each):
            return True
    return False


async def checked(
    session: SessionContext,
    types: Sequence[SqlType],
    values: tuple[Datum, ...],
    formats: Sequence[int],
    portal: str,
) -> tuple[Datum, ...]:
    """Return the values, marked so that the plan does not check them again; 23502, 23514."""
    if checks_call_routines(session.catalog(), types):
        context = await admission.new_context(session, (), None)
    else:
        context = session.make_context((), None)
    for at, value in enumerate(values):
        try:
            check_value(context, types[at], value)
        except SqlError as error:
            is_text = value is not None and not (formats and formats[at % len(formats)])
            shown = " = ''" if value == "" else " = '...'"
            error.add_context(parameter_place(portal, at + 1) + shown * is_text)
            raise
    return CheckedParameters(values)


def checking(
    session: SessionContext, types: Sequence[SqlType], decode: Callable[..., tuple[Datum, ...]]
) -> Callable[..., tuple[Datum, ...]] | None:
    """Return a fast path's decoder with the checks; None if they may run routines."""
    if not needs_checks(session, types):
        return decode
    if checks_call_routines(session.catalog(), types):
        return None

    def check_all(context: ExecutionContext) -> None:
        for pair in zip(types, context.parameters, strict=True):
            check_value(context, *pair)

    def decode_and_check(values: Sequence[bytes | None]) -> tuple[Datum, ...]:
        context: ExecutionContext = session.make_context((), None)
        if session.block.state == "idle":
            context.transaction_timestamp = session.now()
        context.statement_timestamp = session.now()
        context.parameters = decode(values)
        call_sealed(check_all, context)  # The general path checks again if this one falls back.
        return CheckedParameters(context.parameters)

    return decode_and_check
