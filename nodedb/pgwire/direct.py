"""Answers by the fast path: the part of a connection for what a client in a steady state sends.

A packet that is one known statement is answered where it is read, while the coroutine goes on
waiting for input. Whatever is not as expected is left to the coroutine, which tries the fast path
once more on the decoded messages.
"""

from __future__ import annotations

from abc import abstractmethod
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from nodedb.pgwire import backend
from nodedb.pgwire.buffers import SMALL_BYTES
from nodedb.pgwire.parameters import is_long
from nodedb.pgwire.results import ResultWriter
from nodedb.pgwire.rows import FORMAT_CODES
from nodedb.pgwire.shapes import spread_formats
from nodedb.pgwire.templates import (
    DESCRIBE_EXECUTE_SYNC,
    EXECUTE_SYNC,
    Template,
    head_of,
    query_text,
    recognise,
)
from nodedb.runtime.errors import SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire import message as m
    from nodedb.pgwire.errors import FatalError
    from nodedb.pgwire.gate import Gate
    from nodedb.pgwire.io import ConnectionIo
    from nodedb.session.context.api import AnswerAtOnce, FastPath, FastPathOutcome, FrontEndSession
    from sql.types.encoding import Encoding

SYNC_TAG: Final = ord("S")
READ_TAG: Final = "SELECT"
"""Other statements may be committed when they are answered: it is too late to refuse that."""
_TEMPLATES_MAX: Final = 256


@lru_cache(maxsize=256)
def _ended(head: bytes, tag: str, status: bytes) -> bytes:
    return head + backend.command_complete(tag) + backend.READY_FOR_QUERY[status]


class DirectAnswers(ResultWriter):
    """What ``Connection`` does at once."""

    __slots__ = (
        "_farewell", "_gate", "_has_fallen_back", "_input", "_repeatable", "_templates",
        "_unfinished", "encoding", "io", "is_eof", "is_write_paused", "session", "steps",
    )  # fmt: skip

    encoding: Encoding | None
    """The client's, None for UTF-8."""
    io: ConnectionIo
    session: FrontEndSession | None
    steps: int
    is_eof: bool
    is_write_paused: bool
    _input: Waiter[None] | None
    _gate: Gate | None
    # Raised as soon as the connection is idle outside a block.
    _farewell: FatalError | None
    _templates: dict[bytes, Template]
    # The fast path has just declined what the coroutine now gets to see.
    _has_fallen_back: bool
    # A statement that commits or waits for a row, its template (None: a simple query), the waiter
    # for input, and what it came as.
    _unfinished: tuple[FastPath, Template | None, Waiter[None], bytes] | None
    # What it came as, if that may be run by another node instead.
    _repeatable: bytes | None

    @abstractmethod
    def begin_again(self, messages: bytes) -> None:
        """Take messages of an unanswered batch back into the input, to begin it again."""

    @abstractmethod
    def _append_asynchronous(self, session: FrontEndSession) -> None:
        """Write notices, notifications and changed settings."""

    def _answer_directly(self, data: bytes) -> bool:
        """Answer a packet that is one known statement; False when nothing has been done.

        No other input may wait.
        """
        session = self.session
        if (
            self._input is None
            or session is None
            or self.is_write_paused
            or self._farewell is not None
        ):
            return False
        if self._gate is not None:
            self._repeatable = data if session.transaction_status == b"I" else None
        try:
            template: Template | None
            if (known := recognise(self._templates, data)) is not None:
                template, fast_path, values, formats = known
                outcome = fast_path.run(values, formats)
            else:
                template = None
                text = query_text(data)
                found = None if text is None else session.query_fast_path(text)
                if found is None:
                    return False
                fast_path = found[0]
                outcome = fast_path.run_with(found[1])
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_directly(error)
            return True
        if outcome is None:
            self._has_fallen_back = template is None or not fast_path.is_outdated()
            return False
        if outcome is True:
            self._send_answer(session, fast_path, template)
        else:
            self._unfinished = fast_path, template, self._input, data
            self._input = None
            outcome.on_done(self._go_on)
        return True

    async def _answer_at_once(self, session: FrontEndSession, bind: m.Bind) -> bool:
        """Answer Bind and what usually follows, up to the Sync; False when nothing is done."""
        decoder = self.decoder
        if decoder.follows(DESCRIBE_EXECUTE_SYNC):
            messages = DESCRIBE_EXECUTE_SYNC
        elif decoder.follows(EXECUTE_SYNC):
            messages = EXECUTE_SYNC
        else:
            return False
        formats = bind.result_formats
        if len(formats) > 1 or (formats and formats[0] not in FORMAT_CODES) or is_long(bind):
            return False
        answer: AnswerAtOnce | None = None
        fast_path = None if self._has_fallen_back else session.fast_path(bind.statement)
        self._has_fallen_back = False
        if fast_path is not None and await complete(
            fast_path, fast_path.run(bind.parameters, bind.parameter_formats)
        ):
            answer = fast_path
            if self.encoding is None:
                self._keep_template(session, bind, messages, fast_path)
        else:
            answer = await session.execute_without_portal(
                bind.statement, bind.parameters, bind.parameter_formats
            )
        if answer is None:
            return False
        decoder.skip(messages)
        columns = answer.columns
        shape = None
        if columns is not None:
            shape = self._shapes.find(
                session.format, columns, spread_formats(formats, len(columns))
            )
        description = None if shape is None else shape.row_description
        self.out += head_of(description, is_described=messages is DESCRIBE_EXECUTE_SYNC)
        if shape is not None:
            start = len(self.out)
            shape.encode(answer.rows, self.out)
            if len(self.out) > SMALL_BYTES and answer.tag.startswith(READ_TAG):
                self._check_size(start)
        self.out += backend.command_complete(answer.tag)
        return True

    async def _answer_query_at_once(self, session: FrontEndSession, text: str) -> bool:
        """Answer a simple query by the fast path; False when nothing is done."""
        found = None if self._has_fallen_back else session.query_fast_path(text)
        self._has_fallen_back = False
        if found is None:
            return False
        fast_path, parameters = found
        if not await complete(fast_path, fast_path.run_with(parameters)):
            return False
        if fast_path.columns is not None:
            as_text = spread_formats((), len(fast_path.columns))
            shape = self._shapes.find(session.format, fast_path.columns, as_text)
            self.out += shape.row_description
            start = len(self.out)
            shape.encode(fast_path.rows, self.out)
            if len(self.out) > SMALL_BYTES and fast_path.tag.startswith(READ_TAG):
                self._check_size(start)
        self.out += backend.command_complete(fast_path.tag)
        return True

    def _keep_template(
        self, session: FrontEndSession, bind: m.Bind, following: bytes, fast_path: FastPath
    ) -> None:
        """Have the next execution of a statement that came as one packet recognised whole."""
        data = self.decoder.sole_execution(following)
        if data is None:
            return
        encode = description = None
        if fast_path.columns is not None:
            formats = spread_formats(bind.result_formats, len(fast_path.columns))
            shape = self._shapes.find(session.format, fast_path.columns, formats)
            description = shape.row_description
            encode = shape.encode if shape.settings is None else None
        head = head_of(description, is_described=following is DESCRIBE_EXECUTE_SYNC)
        if len(self._templates) >= _TEMPLATES_MAX:
            self._templates.clear()
        self._templates[bind.statement.encode()] = Template(
            data, bind, following, fast_path, head, encode
        )

    def _go_on(self) -> None:
        """Go on after the commit, or with the row, that the fast path has waited for."""
        assert self._unfinished is not None
        assert self.session is not None
        (fast_path, template, waiter, data), self._unfinished = self._unfinished, None
        self._input = waiter
        try:
            outcome = fast_path.finish()
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_directly(error)
            return
        if outcome is True:
            self._send_answer(self.session, fast_path, template)
            self._take_what_came(waiter)
            return
        self._input = None
        if outcome is None:
            self.begin_again(data)
            self._has_fallen_back = True
            waiter.set_result(None)
            return
        self._unfinished = fast_path, template, waiter, data
        outcome.on_done(self._go_on)

    def _take_what_came(self, waiter: Waiter[None]) -> None:
        """Leave to the coroutine what came while the fast path waited."""
        if self.is_eof or self._farewell is not None or not self.decoder.is_empty():
            self._input = None
            waiter.set_result(None)

    def _send_answer(
        self, session: FrontEndSession, fast_path: FastPath, template: Template | None
    ) -> None:
        self.steps += 1
        out = self.out
        status = session.quiet_status()
        if (columns := fast_path.columns) is None:
            head = b"" if template is None else template.head
            if status and not out:
                self.io.write(_ended(head, fast_path.tag, status))
                return
            out += head
        elif template is not None and (encode := template.encode) is not None:
            out += template.head
            encode(fast_path.rows, out)
        else:
            formats = () if template is None else template.result_formats
            shape = self._shapes.find(
                session.format, columns, spread_formats(formats, len(columns))
            )
            out += shape.row_description if template is None else template.head
            shape.encode(fast_path.rows, out)
        if status:
            out += _ended(b"", fast_path.tag, status)
        else:
            out += backend.command_complete(fast_path.tag)
            self._append_asynchronous(session)
            out += backend.READY_FOR_QUERY[session.transaction_status]
        if len(out) > SMALL_BYTES and self._is_refused(fast_path):
            return
        self.io.write(bytes(out))
        out.clear()

    def _is_refused(self, fast_path: FastPath) -> bool:
        """Tell whether a long answer was one too much for what clients may have us hold."""
        if fast_path.tag.startswith(READ_TAG):
            try:
                self._check_size(0)
            except SqlError as error:
                self._fail_directly(error)
                return True
        return False

    def _fail_directly(self, error: Exception) -> None:
        """Hand an error to the coroutine, as one of a statement that was complete."""
        waiter = self._input
        assert waiter is not None
        self._input = None
        if self._repeatable is not None and isinstance(error, SurelyNotCommitted):
            self.begin_again(self._repeatable)
            waiter.set_result(None)
            return
        self.decoder.last_tag = SYNC_TAG
        waiter.set_error(error)


async def complete(fast_path: FastPath, outcome: FastPathOutcome) -> bool:
    """Wait for what a fast path's run has begun; False when it declined."""
    while isinstance(outcome, Waiter):
        failure: BaseException | None = None
        try:
            await outcome
        except Exception as error:  # noqa: BLE001  raised again by finish, which tidies up first
            failure = error
        outcome = fast_path.finish(failure)
    return outcome is not None
