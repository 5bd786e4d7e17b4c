"""Answers requests without a portal, by the fast path if their statement has one.

The first time, the connection's coroutine decodes a request and offers it here. A prepared
execution that came as one packet leaves a template (``nodedb.pgwire.messages.templates``).

A client in a steady state then sends one known statement in one packet. That is answered
*directly*: in the call that received it, while the coroutine goes on waiting for input. Anything
unexpected is left to the coroutine, which tries the fast path once more on the decoded messages.
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.buffers import SMALL_BYTES
from nodedb.pgwire.cycle import SYNC_TAG
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages.parameters import is_long
from nodedb.pgwire.messages.rows import FORMAT_CODES
from nodedb.pgwire.messages.shapes import ResultShape, spread_formats
from nodedb.pgwire.messages.templates import (
    DESCRIBE_EXECUTE_SYNC,
    EXECUTE_SYNC,
    Template,
    head_of,
    is_unnamed_parse,
    query_text,
    recognise,
)
from nodedb.pgwire.results import check_size
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.pgwire.cycle import QueryCycle
    from nodedb.pgwire.gate import Gate
    from nodedb.pgwire.messages.message import Bind
    from nodedb.session.context.api import AnswerAtOnce, FastPath, FastPathOutcome, FrontEndSession

_READ_TAG: Final = "SELECT"
"""Only a read's answer can be refused for its size. A write may be committed by then."""
_TEMPLATES_MAX: Final = 256


class FastAnswers:
    """One session's templates, and the statement that it is answering directly."""

    __slots__ = ("_cycle", "_repeatable", "_session", "_unfinished", "_wire", "gate", "templates")

    def __init__(self, cycle: QueryCycle, session: FrontEndSession) -> None:
        self._cycle = cycle
        self._wire = cycle.wire
        self._session = session
        self.gate: Gate | None = None
        """The connection's gate, which may claim a statement for another node."""
        self.templates: dict[bytes, Template] = {}
        self._unfinished: tuple[FastPath, Template | None, Waiter[None], bytes] | None = None
        """A statement that waits for its commit or for a row, its template (None for a simple
        query), the coroutine's waiter for input, and the client's packet."""
        self._repeatable: bytes | None = None
        """The client's packet, if another node may run it should this one lose its leadership."""

    # Packets, without the coroutine

    def answer_directly(self, data: bytes) -> bool:
        """Answer a packet that is one known statement; return False if nothing was done.

        The caller makes sure that no other input is waiting.
        """
        wire, session = self._wire, self._session
        if wire.waiter is None or wire.backpressure.is_on or wire.farewell is not None:
            return False
        if (gate := self.gate) is not None:
            self._repeatable = data if session.transaction_status == b"I" else None
        fast_path = None
        try:
            template: Template | None
            if (known := recognise(self.templates, data)) is not None:
                template, fast_path, values, formats = known
                if gate is not None and gate.takes(fast_path, values, formats):
                    return self._send_at_once(data)
                if template.repeat_parse is not None:
                    template.repeat_parse()
                outcome = fast_path.run(values, formats)
            else:
                template = None
                text = query_text(data)
                found = None if text is None else session.query_fast_path(text)
                if found is None or (gate is not None and gate.takes(found[0], found[1], None)):
                    return self._send_at_once(data)
                fast_path = found[0]
                outcome = fast_path.run_with(found[1])
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self.fail(error, fast_path)
            return True
        if outcome is None:
            self._cycle.has_fallen_back = template is None or not fast_path.is_outdated()
            return False
        if outcome is True:
            self._send_answer(fast_path, template)
        else:
            self._unfinished = fast_path, template, wire.waiter, data
            wire.waiter = None
            outcome.on_done(self.go_on)
        return True

    def _send_at_once(self, data: bytes) -> bool:
        gate = self.gate
        return gate is not None and not self._cycle.is_amid_batch and gate.send_at_once(data)

    def go_on(self) -> None:
        """Continue a fast-path statement after the commit or the row that it waited for."""
        assert self._unfinished is not None
        wire = self._wire
        (fast_path, template, waiter, data), self._unfinished = self._unfinished, None
        wire.waiter = waiter
        try:
            outcome = fast_path.finish()
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self.fail(error, fast_path)
            return
        if outcome is True:
            self._send_answer(fast_path, template)
            self._cycle.take_what_came(waiter)
            return
        wire.waiter = None
        if outcome is None:
            self._cycle.begin_again(data)
            self._cycle.has_fallen_back = True
            waiter.set_result(None)
            return
        self._unfinished = fast_path, template, waiter, data
        outcome.on_done(self.go_on)

    def _send_answer(self, fast_path: FastPath, template: Template | None) -> None:
        wire, session = self._wire, self._session
        wire.steps += 1
        out = wire.out
        status = session.quiet_status()
        if status != b"I" and template is not None:
            session.note_spared_portal(template.statement, template.result_formats)
        if (columns := fast_path.columns) is None:
            head = b"" if template is None else template.head
            if status and not out:
                wire.io.write(_ended(head, fast_path.tag, status))
                return
            out += head
        elif template is not None and (encode := template.encode) is not None:
            out += template.head
            encode(fast_path.rows, out)
        else:
            formats = () if template is None else template.result_formats
            shape = wire.shapes.find(session.format, columns, spread_formats(formats, len(columns)))
            out += shape.row_description if template is None else template.head
            shape.encode(fast_path.rows, out)
        if status:
            out += _ended(b"", fast_path.tag, status)
        else:
            out += backend.command_complete(fast_path.tag)
            self._cycle.append_asynchronous(session)
            out += backend.READY_FOR_QUERY[session.transaction_status]
        if len(out) > SMALL_BYTES and self._is_refused(fast_path):
            return
        wire.io.write(bytes(out))
        out.clear()

    def _is_refused(self, fast_path: FastPath) -> bool:
        """Fail a read whose long answer exceeds the client buffers; tell whether it did."""
        if fast_path.tag.startswith(_READ_TAG):
            try:
                check_size(self._wire, 0)
            except SqlError as error:
                self.fail(error)
                return True
        return False

    def fail(self, error: Exception, fast_path: FastPath | None = None) -> None:
        """Hand an error to the coroutine, as one of a statement that was complete."""
        wire = self._wire
        waiter = wire.waiter
        assert waiter is not None
        wire.waiter = None
        is_lost = isinstance(error, SurelyNotCommitted)
        if is_lost and self._repeatable is not None and (not fast_path or fast_path.is_repeatable):
            self._cycle.begin_again(self._repeatable)
            waiter.set_result(None)
            return
        wire.decoder.last_tag = SYNC_TAG
        waiter.set_error(error)

    # Decoded messages, in the coroutine

    async def answer_bind(self, bind: Bind) -> bool:
        """Answer Bind and what usually follows, up to the Sync. False: nothing was done."""
        cycle, session = self._cycle, self._session
        decoder, formats = self._wire.decoder, bind.result_formats
        is_described = decoder.follows(DESCRIBE_EXECUTE_SYNC)
        if not (is_described or decoder.follows(EXECUTE_SYNC)):
            return False
        if len(formats) > 1 or (formats and formats[0] not in FORMAT_CODES) or is_long(bind):
            return False
        following = DESCRIBE_EXECUTE_SYNC if is_described else EXECUTE_SYNC
        fast_path = None if cycle.has_fallen_back else session.fast_path(bind.statement)
        cycle.has_fallen_back = False
        if self._wire.encoding is not None and _may_fail_after_commit(fast_path):
            return False
        given = bind.parameters, bind.parameter_formats
        answer: AnswerAtOnce | None = fast_path
        sole = None
        if fast_path is None or not await _complete(fast_path, fast_path.run(*given)):
            answer = await session.execute_without_portal(bind.statement, *given)
        elif self._wire.encoding is None:
            sole = decoder.sole_execution(following)
        if answer is None:
            return False
        decoder.skip(following)
        session.note_spared_portal(bind.statement, formats)
        shape = self._shape_of(answer, formats)
        head = head_of(None if shape is None else shape.row_description, is_described=is_described)
        if sole is not None and fast_path is not None:
            encode = shape.encode if shape is not None and shape.settings is None else None
            parse, data = sole
            if data and not (parse and (bind.statement or not is_unnamed_parse(parse))):
                template = Template(data, bind, following, fast_path, head, encode)
                self._keep(template, parse)
        self._append(head, shape, answer)
        if session.is_recorded:
            await cycle.end_recorded(session, is_simple=False)
            if fast_path is not None:
                fast_path.note_round_trips()
        return True

    async def answer_query(self, text: str) -> bool:
        """Answer a simple query. False: nothing was done."""
        cycle, session = self._cycle, self._session
        found = None if cycle.has_fallen_back else session.query_fast_path(text)
        cycle.has_fallen_back = False
        if found is None or (self._wire.encoding is not None and _may_fail_after_commit(found[0])):
            return False
        fast_path, parameters = found
        if not await _complete(fast_path, fast_path.run_with(parameters)):
            return False
        shape = self._shape_of(fast_path, ())
        self._append(b"" if shape is None else shape.row_description, shape, fast_path)
        if session.is_recorded:
            await cycle.end_recorded(session, is_simple=True)
            fast_path.note_round_trips()
        return True

    def _shape_of(self, answer: AnswerAtOnce, formats: Sequence[int]) -> ResultShape | None:
        if (columns := answer.columns) is None:
            return None
        spread = spread_formats(formats, len(columns))
        return self._wire.shapes.find(self._session.format, columns, spread)

    def _append(self, head: bytes, shape: ResultShape | None, answer: AnswerAtOnce) -> None:
        out = self._wire.out
        out += head
        if shape is not None:
            start = len(out)
            shape.encode(answer.rows, out)
            if len(out) > SMALL_BYTES and answer.tag.startswith(_READ_TAG):
                check_size(self._wire, start)
        out += backend.command_complete(answer.tag)

    def _keep(self, template: Template, parse: bytes) -> None:
        """Have the next such packet recognised whole; ``parse`` is a Parse in front of it."""
        if len(self.templates) >= _TEMPLATES_MAX:
            self.templates.clear()
        if parse:
            template.head = backend.PARSE_COMPLETE + template.head
            template.repeat_parse = self._session.parse_repeater()
        self.templates[parse or template.statement.encode()] = template


def _may_fail_after_commit(fast_path: FastPath | None) -> bool:
    """Tell whether a client with an encoding of its own needs the general path for a statement.

    A character that it lacks fails a write with RETURNING, which must not have committed by then.
    """
    return fast_path is None or fast_path.returns_written_rows


async def _complete(fast_path: FastPath, outcome: FastPathOutcome) -> bool:
    """Wait until a fast-path statement has finished; return False if it fell back."""
    while isinstance(outcome, Waiter):
        failure: BaseException | None = None
        try:
            await outcome
        except Exception as error:  # noqa: BLE001  raised again by finish, which tidies up first
            failure = error
        outcome = fast_path.finish(failure)
    return outcome is not None


@lru_cache(maxsize=256)
def _ended(head: bytes, tag: str, status: bytes) -> bytes:
    return head + backend.command_complete(tag) + backend.READY_FOR_QUERY[status]
