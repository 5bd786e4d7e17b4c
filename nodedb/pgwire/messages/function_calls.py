"""FunctionCall and FunctionCallResponse.

Source: PostgreSQL docs, "Message Flow" (Function Call).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.parameters import check_text_parameters, converted
from nodedb.pgwire.messages.rows import FORMAT_CODES
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from nodedb.pgwire.messages.shapes import Shapes
    from nodedb.session.context.api import FrontEndSession
    from sql.types.encodings.encoding import Encoding

_BEFORE_VALUE: Final = 7
"""The bytes of a DataRow before its first value: tag, length and number of columns."""


async def answer_call(
    session: FrontEndSession, call: m.FunctionCallMessage, shapes: Shapes, encoding: Encoding | None
) -> bytes:
    """Run the function and return the response, encoding its value like a one-column row."""
    statement = session.prepare_call(call.oid, len(call.arguments))
    if call.result_format not in FORMAT_CODES:
        raise InvalidParameterValue(f"unsupported format code: {call.result_format}")
    given = m.EncodedBind("", "", call.formats, call.arguments, ())
    bind = given if encoding is None else converted(given, encoding, statement.parameter_types)
    check_text_parameters(bind)
    result = await session.execute_call(statement, bind.parameters, call.formats)
    assert result.columns is not None
    row = bytearray()
    shapes.find(session.format, result.columns, (call.result_format,)).encode(result.rows, row)
    value = memoryview(row)[_BEFORE_VALUE:]
    return b"".join((b"V", (len(value) + 4).to_bytes(4, "big"), value))
