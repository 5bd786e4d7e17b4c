"""Statements in the log: log_statement, log_duration, log_min_duration_statement, and errors.

As PostgreSQL words them, but each event on one line, and without passwords. A statement is logged
by the process that runs it, and an upstream passes the event on to the client's node. None of this
is called unless one of the variables asks for it.

Differs from PostgreSQL: the duration is that of parse, bind and execute together; of several
statements in one text each has its own. Errors are only logged when log_min_error_statement is set.

Source: PostgreSQL docs, "Error Reporting and Logging".
"""

from __future__ import annotations

import logging
import re
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.statement_text import in_value, without_passwords, without_values
from sql.ast import ddl as d
from sql.ast import query as q
from sql.ast import utility as u
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import ParsedSimple, Portal
    from sql.ast.indexes import StorageOption
    from sql.ast.utility import Statement
    from sql.errors import SqlError
    from sql.types.base import Datum, SqlType
    from sql.types.io import FormatContext

_LOGGER: Final = logging.getLogger("nodedb.statements")
_DDL, _MOD, _ALL = 1, 2, 3
_CHANGES: Final = (q.Insert, q.Update, q.Delete, q.Merge, d.Truncate)
_ADMINISTRATION: Final = (
    u.AlterSystem,
    u.AlterCluster,
    u.MoveNode,
    u.AlterVshards,
    u.ResizeGroup,
    u.CreateFromPrepared,
)
_PASSWORD_PARAMETER: Final = re.compile(
    r"\bpassw(?:or)?d\"?\s*(?:=|:=|=>)?\s*\$(\d+)", re.IGNORECASE
)


def level_of(session: SessionContext, statement: Statement | None) -> int:
    """Return the first value of log_statement, by its number, that logs a statement."""
    match statement:
        case u.PrepareStatement():
            return level_of(session, statement.statement)
        case u.ExecutePrepared():
            prepared = session.prepared.get(statement.name)
            return _ALL if prepared is None else level_of(session, prepared.statement)
        case u.Explain() if any(_is_analyze(option) for option in statement.options):
            inner: Any = statement.statement
            return level_of(session, inner)
        case u.Copy(is_from=True):
            return _MOD
        case _ if isinstance(statement, _CHANGES):
            return _MOD
        case _ if isinstance(statement, _ADMINISTRATION):
            return _DDL
        case d.Reindex():
            return _ALL
        case _:
            return _DDL if type(statement).__module__ == d.__name__ else _ALL


def _is_analyze(option: StorageOption) -> bool:
    return option.name == "analyze" and str(option.value).lower() not in ("false", "off", "0")


class StatementLog:
    """The lines about one session's statements."""

    __slots__ = ("_is_logged", "_session", "_words")

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._is_logged = False
        """Whether the log has the running statement already."""
        self._words: tuple[str, str] | None = None
        """What the log calls the running statement, and its details."""

    def note_simple(self, text: str, statements: Sequence[ParsedSimple]) -> None:
        """Log a simple query before it runs, once for all its statements."""
        session = self._session
        level = session.settings.log_statement
        self._words = None
        self._is_logged = False
        if level and any(level_of(session, each.statement) <= level for each in statements):
            details = [self._preparation(each.statement) for each in statements]
            self._log(f"statement: {without_passwords(text)}", next(filter(None, details), ""))
            self._is_logged = True

    def _preparation(self, statement: Statement) -> str:
        """Return how what EXECUTE runs was made."""
        if not isinstance(statement, u.ExecutePrepared):
            return ""
        prepared = self._session.prepared.get(statement.name)
        return "" if prepared is None else f"prepare: {without_passwords(prepared.text)}"

    def note_execute(self, portal: Portal) -> None:
        """Log the execution of a portal before it runs, and keep its words for its duration."""
        session = self._session
        name = portal.prepared.name or "<unnamed>"
        fetch = " fetch from" if portal.execution is not None else ""
        own = f"/{portal.name}" if portal.name else ""
        text = without_passwords(portal.prepared.text)
        self._words = f"execute{fetch} {name}{own}: {text}", self._parameters(portal)
        level = session.settings.log_statement
        self._is_logged = bool(level) and level_of(session, portal.prepared.statement) <= level
        if self._is_logged:
            self._log(*self._words)

    def _parameters(self, portal: Portal) -> str:
        """Return the values that a portal was bound with, as long as the session wants them."""
        settings = self._session.settings
        length_max = int(settings.get("log_parameter_max_length"))
        if not portal.parameters or length_max == 0:
            return ""
        prepared = portal.prepared
        values = prepared.parameter_types, portal.parameters
        return f"parameters: {parameters_text(settings.format, prepared.text, *values, length_max)}"

    def note_duration(self, milliseconds: float, text: str) -> None:
        """Log how long a statement took, with its words unless they have been logged."""
        settings = self._session.settings
        words, detail = self._words or ("", "")
        duration = f"duration: {milliseconds:.3f} ms"
        if 0 <= settings.log_min_duration_ms <= milliseconds and not self._is_logged:
            words = words or f"statement: {without_passwords(text)}"
            self._log(f"{duration}  {words}", detail)
        elif settings.log_duration or 0 <= settings.log_min_duration_ms <= milliseconds:
            self._log(duration)

    def note_error(self, error: SqlError) -> None:
        """Log what a statement has failed with."""
        session = self._session
        text = without_passwords(session.query_text)
        # A syntax error names the word where it is.
        message = error.message if text == session.query_text else without_values(error.message)
        _LOGGER.error(
            "%s: %s  STATEMENT: %s",
            *(error.sqlstate, message, text),
            extra={"session": session.process_id},
        )

    def _log(self, words: str, detail: str = "") -> None:
        end = f"  DETAIL: {detail}" if detail else ""
        _LOGGER.info("%s%s", words, end, extra={"session": self._session.process_id})


def parameters_text(
    context: FormatContext,
    text: str,
    types: Sequence[SqlType],
    values: Sequence[Datum],
    length_max: int,
) -> str:
    """Return a statement's parameters, of each ``length_max`` bytes (-1: all), no passwords."""
    hidden = {int(found[1]) for found in _PASSWORD_PARAMETER.finditer(text)}
    parts = []
    for number, (value, its_type) in enumerate(zip(values, types, strict=False), 1):
        if value is None:
            parts.append(f"${number} = NULL")
            continue
        shown = text_output(its_type, context)(value)
        if 0 < length_max < len(shown.encode()):
            shown = shown.encode()[:length_max].decode(errors="ignore") + "..."
        shown = in_value(shown, is_password=number in hidden).replace("'", "''")
        parts.append(f"${number} = '{shown}'")
    return ", ".join(parts)
