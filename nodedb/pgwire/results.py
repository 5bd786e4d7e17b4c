"""Writes a statement's result to a connection: rows, COPY in both directions, the command tag.

Rows are sent in portions of about ``output_bytes_flush``. A client that does not read them holds
back the execution instead of filling memory.

Source: PostgreSQL docs, "Message Flow" (COPY Operations).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.asynchronous_messages import append_notices
from nodedb.pgwire.buffers import SMALL_BYTES
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError, error_fields, framing_lost
from nodedb.pgwire.messages.stand_ins import refusal_in
from sql.errors import ProtocolViolation, SqlError
from sql.functions.long_calls import answering

if TYPE_CHECKING:
    from collections.abc import Awaitable, Sequence

    from nodedb.pgwire.messages.rows import RowEncoder
    from nodedb.pgwire.wire import ClientWire
    from nodedb.session.context.api import CopyIn, CopyOut, FrontEndSession, Result
    from sql.types.base import Row

# Rows encoded at once: few until their width is known, then about a flush's worth.
_ROWS_FIRST: Final = 32
_ROWS_MAX: Final = 1024
_COPY_STEP_BYTES: Final = 48 * 1024
"""COPY data is processed in steps of this size, which take about five milliseconds."""


def check_size(wire: ClientWire, start: int) -> None:
    """Discard the output since ``start`` and raise 53200 if the client buffers are full."""
    if len(wire.out) > SMALL_BYTES:
        try:
            wire.settings.buffers.check(len(wire.out))
        except SqlError:
            del wire.out[start:]
            raise


def write_simple_result(
    wire: ClientWire, session: FrontEndSession, result: Result
) -> Awaitable[None]:
    """Write the result of one statement of a simple query, with its RowDescription."""
    if result.earlier_sets:
        return _write_result_sets(wire, session, result)
    formats: tuple[int, ...] = ()
    if result.columns is not None:
        formats = (int(result.is_binary),) * len(result.columns)
        wire.out += wire.shapes.find(session.format, result.columns, formats).row_description
    return write_result(wire, session, result, formats)


async def _write_result_sets(wire: ClientWire, session: FrontEndSession, result: Result) -> None:
    """Write each set of rows behind its own description, and one tag for all."""
    sets, result.earlier_sets = result.earlier_sets, ()
    for columns, count in sets:
        shape = wire.shapes.find(session.format, columns, (0,) * len(columns))
        wire.out += shape.row_description
        left = count
        while left:
            if not result.rows:
                assert result.more is not None
                result.rows = await result.more()
            rows, result.rows = result.rows[:left], result.rows[left:]
            await _write_rows(wire, rows, shape.encode)
            left -= len(rows)
    await write_simple_result(wire, session, result)


@answering
async def write_result(
    wire: ClientWire, session: FrontEndSession, result: Result, formats: Sequence[int]
) -> None:
    """Write the result of an executed statement, except for its RowDescription."""
    out = wire.out
    columns = result.columns
    if result.copy_in is not None:
        result.tag = await _copy_in(wire, result.copy_in)
    elif result.copy_out is not None:
        await _copy_out(wire, result.copy_out)
    elif columns is not None:
        rows = result.rows
        if rows or result.more is not None:
            encode = wire.shapes.find(session.format, columns, formats).encode
            if result.more is None and len(rows) <= _ROWS_FIRST:
                start = encode(rows, out)
                if len(out) > SMALL_BYTES:
                    # Encoded they are needed no more, while the client may take its time.
                    del rows
                    result.rows = ()
                    check_size(wire, start)
            else:
                await _stream(wire, result, encode)
    if result.finish is not None:
        finish, result.finish = result.finish, None
        await finish()
    append_notices(out, session, wire.encoding)
    if result.suspended:
        out += backend.PORTAL_SUSPENDED
    elif result.empty:
        out += backend.EMPTY_QUERY_RESPONSE
    else:
        out += backend.command_complete(result.tag)
    if len(out) >= wire.settings.output_bytes_flush:
        await wire.give_way()


async def _stream(wire: ClientWire, result: Result, encode: RowEncoder) -> None:
    """Write rows batch by batch, keeping the buffer near its flush size."""
    try:
        rows = result.rows
        while True:
            await _write_rows(wire, rows, encode)
            if result.more is None:
                return
            rows = await result.more()
            if not rows:
                return
    except BaseException:
        # Its functions know the result: a cycle, which would keep the rows of a statement that
        # ends here until the collector finds them.
        result.finish = None
        raise
    finally:
        result.more = None
        result.rows = ()


@answering
async def _write_rows(wire: ClientWire, rows: Sequence[Row], encode: RowEncoder) -> None:
    limit = wire.settings.output_bytes_flush
    out = wire.out
    step = _ROWS_FIRST
    start = 0
    while start < len(rows):
        before = encode(rows[start : start + step], out)
        start += step
        # Wide rows must not pile up to a multiple of the flush size, nor narrow ones cost a
        # call each.
        step = min(max(step * limit // (len(out) - before + 1), 1), 2 * step, _ROWS_MAX)
        if len(out) >= limit:
            check_size(wire, before)
            await wire.give_way()


async def _copy_in(wire: ClientWire, copy: CopyIn) -> str:
    backend.copy_in_response(wire.out, binary=copy.format_binary, column_count=copy.column_count)
    if wire.on_copy_in is not None:
        wire.on_copy_in()
    tag = wire.decoder.last_tag
    wire.is_copying = True
    try:
        while True:
            bodies = wire.decoder.take_copy_data()
            if bodies:
                data = bodies[0] if len(bodies) == 1 else b"".join(bodies)
                # Other sessions run between the steps.
                for start in range(0, len(data), _COPY_STEP_BYTES):
                    await copy.data(data[start : start + _COPY_STEP_BYTES])
                continue
            message = wire.decoder.next_message()
            if message is None:
                # Then all that has come by then is one step again.
                await wire.wait_input()
                continue
            kind = type(message)
            if kind is m.CopyData:
                await copy.data(message.data)  # type: ignore[union-attr]  # kind narrows it
            elif kind is m.CopyDone:
                return await copy.done()
            elif type(message) is m.CopyFail:
                if (refusal := refusal_in(message.reason.encode())) is not None:
                    raise refusal
                copy.fail(message.reason)
            elif kind is m.Terminate:
                raise ConnectionLost("terminated")
            elif kind is not m.Flush and kind is not m.Sync:
                # libpq sends a Sync with its Execute, before it knows of the COPY: ignored.
                raise _out_of_step(wire)
    finally:
        # An error is answered as one of the message that began the COPY.
        wire.decoder.last_tag = tag
        wire.is_copying = False


def _out_of_step(wire: ClientWire) -> FatalError:
    """Report a message that is not allowed during COPY, and return the fatal error."""
    text = f"unexpected message type 0x{wire.decoder.last_tag:02X} during COPY from stdin"
    backend.error_response(wire.out, error_fields(ProtocolViolation(text)))
    return framing_lost("terminating connection because protocol synchronization was lost")


async def _copy_out(wire: ClientWire, copy: CopyOut) -> None:
    backend.copy_out_response(wire.out, binary=copy.format_binary, column_count=copy.column_count)
    while chunks := await copy.next_chunk():
        start = len(wire.out)
        for chunk in chunks:
            backend.copy_data(wire.out, chunk)
        if len(wire.out) >= wire.settings.output_bytes_flush:
            check_size(wire, start)
            await wire.give_way()
    wire.out += backend.COPY_DONE
