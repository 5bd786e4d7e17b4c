"""Messages that are one call of the session each, and those that are refused or ignored."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, framing_lost
from nodedb.pgwire.messages.parameters import check_text_parameters
from sql.functions.long_calls import suspendable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.api import FrontEndSession


@suspendable
def statements_of(session: FrontEndSession, message: m.Query) -> list[Any]:
    """Parse a simple query; others run meanwhile if it is long."""
    return session.simple_statements(message.text)


async def _parse(session: FrontEndSession, message: m.Parse, out: bytearray) -> None:
    await session.parse(message.statement, message.text, message.parameter_oids)
    out += backend.PARSE_COMPLETE


async def _bind_long(session: FrontEndSession, message: m.LongBind, out: bytearray) -> None:
    check_text_parameters(message)
    # The message itself is kept until the next one comes; what it views is not.
    long, message.long = message.long, {}
    values = [long.get(index, short) for index, short in enumerate(message.parameters)]
    await session.bind(
        message.portal, message.statement, values, message.parameter_formats, message.result_formats
    )
    out += backend.BIND_COMPLETE


async def _describe(session: FrontEndSession, message: m.DescribeStatement, out: bytearray) -> None:
    description = await session.describe_statement(message.statement)
    backend.parameter_description(out, description.parameter_types)
    columns = description.columns
    if columns is None:
        out += backend.NO_DATA
    else:
        # Formats are not known before Bind; the protocol says 0 then.
        out += backend.row_description(columns, (0,) * len(columns))


async def _close_statement(
    session: FrontEndSession, message: m.CloseStatement, out: bytearray
) -> None:
    await session.close_statement(message.statement)
    out += backend.CLOSE_COMPLETE


async def _close_portal(session: FrontEndSession, message: m.ClosePortal, out: bytearray) -> None:
    await session.close_portal(message.portal)
    out += backend.CLOSE_COMPLETE


async def _leave(_session: FrontEndSession, _message: m.Terminate, _out: bytearray) -> None:
    raise ConnectionLost("terminated")


async def _refuse_password(
    _session: FrontEndSession, _message: m.PasswordMessage, _out: bytearray
) -> None:
    raise framing_lost(f"invalid frontend message type {ord('p')}")


async def _ignore(_session: FrontEndSession, _message: object, _out: bytearray) -> None:
    """Take the rest of a COPY that failed here while the client was still sending."""


HANDLERS: Final[dict[type, Callable[[FrontEndSession, Any, bytearray], Awaitable[None]]]] = {
    m.Parse: _parse,
    m.LongBind: _bind_long,
    m.DescribeStatement: _describe,
    m.CloseStatement: _close_statement,
    m.ClosePortal: _close_portal,
    m.Terminate: _leave,
    m.PasswordMessage: _refuse_password,
    m.CopyData: _ignore,
    m.CopyDone: _ignore,
    m.CopyFail: _ignore,
}
"""Each writes its answer into the buffer."""
