"""Surveys a whole batch before it runs: which home it is about, and whether it may be forwarded.

Only plain batches leave the client's process: queries and DML, also under EXPLAIN ANALYZE, perhaps
after a BEGIN. They are planned here through the plan cache, so a statement that recurs costs a few
lookups.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.pgwire import message as m
from nodedb.pgwire.codec import FrontendDecoder
from nodedb.pgwire.errors import ConnectionLost, FatalError, log_unless_expected
from nodedb.pgwire.templates import BIND_TAG, DESCRIBE_EXECUTE_SYNC, EXECUTE_SYNC, NAME_OFFSET
from nodedb.session.context.prepared import PreparedStatement, declared_type
from nodedb.session.execution import as_of, preparing
from nodedb.session.plans.execution_site import ExecutionSite, is_analyzed
from nodedb.session.plans.plan_cache import is_dml
from sql.ast.utility import Begin, CommitStatement, Explain
from sql.errors import QueryCanceled, SqlError
from sql.functions.long_calls import suspendable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.session import Session
    from sql.ast.utility import Statement

_PASSIVE: Final = (m.Sync, m.DescribePortal, m.DescribeStatement)
_ON_PORTALS: Final = (m.Bind, m.Execute, m.DescribePortal)
_AFTER_BIND: Final = (DESCRIBE_EXECUTE_SYNC, EXECUTE_SYNC)
_COMMIT_OR_COMMENT: Final = re.compile(r"\s*(?:commit|end|/\*|--)", re.IGNORECASE)
_LONG_READ: Final = re.compile(r"\s*(?:declare\b|copy\b.*\bstdout\b)", re.IGNORECASE | re.DOTALL)


class BatchSurvey:
    """What a batch executes."""

    __slots__ = (
        "has_effects",
        "home",
        "is_by_key",
        "lean",
        "may_move",
        "runs_routines",
        "sole_plan",
        "statements",
    )

    def __init__(self) -> None:
        self.statements: list[Statement | None] = []
        self.home = 0
        """The home of its first statement that has one."""
        self.lean = 0
        """How many more of its statements use homes than hashed tables."""
        self.may_move = True
        self.has_effects = False
        self.runs_routines = False
        self.is_by_key = True
        """Each of its queries and DML statements uses one row by its key."""
        self.sole_plan: PreparedPlan | None = None
        """The plan of its statement, if it has only one."""

    def add(self, session: SessionContext, prepared: PreparedStatement) -> None:
        """Take the execution of a statement into account. Raises what planning it raises."""
        statement = prepared.statement
        self.statements.append(statement)
        self.sole_plan = None
        if isinstance(statement, Begin):
            modes = statement.modes
            is_read_only = session.settings.is_read_only or modes.read_only or modes.as_of
            self.may_move &= len(self.statements) == 1 and not is_read_only
            return
        if isinstance(statement, Explain) and is_analyzed(statement):
            # It has to run where its statement would, or it would show other requests.
            statement = statement.statement
            prepared = prepared.carrying(statement)
        if statement is None or not is_dml(statement) or as_of.text_of(session, statement):
            self.may_move = False
            return
        plan = current_plan(session, prepared) or preparing.plan(session, prepared)
        self.is_by_key &= plan.is_by_key
        if len(self.statements) == 1:
            self.sole_plan = plan
        route = plan.route(session.node.metadata.catalog)
        self.home = self.home or route.home
        self.lean += bool(route.home) - route.is_hashed
        self.may_move &= route.may_move
        self.has_effects |= plan.site is ExecutionSite.EFFECTS
        self.runs_routines |= plan.bound.runs_routines


def current_plan(session: SessionContext, prepared: PreparedStatement) -> PreparedPlan | None:
    """Return a statement's plan, unless it has to be planned first."""
    is_current = (
        prepared.plan_snapshot is session.node.metadata.catalog
        and prepared.plan_epoch == session.settings.search_path_version
    )
    return prepared.plan if is_current else None


def sole_execution(session: SessionContext, data: bytes) -> PreparedStatement | None:
    """Return the prepared statement if a packet binds it, executes it and syncs, and no more."""
    if data[0] != BIND_TAG or data[NAME_OFFSET - 1 : NAME_OFFSET] != b"\0":
        return None
    if data[1 + int.from_bytes(data[1 : NAME_OFFSET - 1], "big") :] not in _AFTER_BIND:
        return None
    name = data[NAME_OFFSET : data.find(0, NAME_OFFSET)]
    return session.prepared.get(name.decode(errors="replace"))


def may_be_commit(text: str) -> bool:
    """Tell by its first word whether a text is worth parsing to find a COMMIT."""
    return _COMMIT_OR_COMMENT.match(text) is not None


def begins_long_read(text: str, messages: Sequence[m.FrontendMessage] = ()) -> bool:
    """Tell, without parsing, whether a batch seems to open a cursor or to copy rows out."""
    if _LONG_READ.match(text):
        return True
    return bool(messages) and any(type(each) is m.Bind and each.portal for each in messages)


def needs_earlier_portal(raw: bytes) -> bool:
    """Tell whether a batch uses a portal before it binds one."""
    decoder = FrontendDecoder()
    decoder.feed(raw)
    uses = (each for each in decoder.peek()[0] if isinstance(each, _ON_PORTALS))
    return isinstance(next(uses, None), m.Execute | m.DescribePortal)


def only_commits(statements: Sequence[Statement | None] | None) -> bool:
    """Tell whether a batch is a COMMIT that begins no new block."""
    if statements is None or len(statements) != 1:
        return False
    return isinstance(statements[0], CommitStatement) and not statements[0].chain


def executes(messages: Sequence[m.FrontendMessage]) -> bool:
    """Tell whether a batch executes any statement."""
    return any(type(each) is m.Execute or type(each) is m.Query for each in messages)


def is_whole_batch(messages: Sequence[m.FrontendMessage]) -> bool:
    """Tell whether the messages that a decoder has peeked at are one complete batch."""
    return bool(messages) and (type(messages[-1]) is m.Sync or type(messages[0]) is m.Query)


def text_of(session: SessionContext, messages: Sequence[m.FrontendMessage]) -> str:
    """Return the text of a batch's last statement, for pg_stat_activity."""
    for message in reversed(messages):
        if type(message) is m.Query or type(message) is m.Parse:
            return message.text
    for message in reversed(messages):
        if type(message) is m.Bind and message.statement in session.prepared:
            return session.prepared[message.statement].text
    return ""


@suspendable
def survey_batch(session: Session, messages: Sequence[m.FrontendMessage]) -> BatchSurvey | None:
    """Survey a whole batch. Returns None if it is unusual or has an error, which running it shows.

    Others run meanwhile if that takes long, and a cancellation is raised.
    """
    first = messages[0]
    try:
        if type(first) is m.Query:
            return _survey_query(session, first.text)
        return _survey_messages(session.context, messages)
    except (QueryCanceled, ConnectionLost, FatalError):
        raise
    except Exception as error:  # noqa: BLE001  the messages are not taken yet: it would come again
        if not isinstance(error, SqlError):
            log_unless_expected(error)
        return None


@suspendable
def _survey_query(session: Session, text: str) -> BatchSurvey:
    survey = BatchSurvey()
    for parsed in session.parse_simple(text):
        if parsed.portal is not None:
            prepared = parsed.portal.prepared
        else:
            prepared = PreparedStatement("", parsed.text, parsed.statement, ())
            prepared.fixed_parameters = True
        if survey.may_move:  # After DDL or SET, the rest cannot be planned ahead.
            survey.add(session.context, prepared)
        else:
            survey.statements.append(parsed.statement)
    return survey


@suspendable
def _survey_messages(
    session: SessionContext, messages: Sequence[m.FrontendMessage]
) -> BatchSurvey | None:
    survey = BatchSurvey()
    parsed: dict[str, PreparedStatement] = {}
    portals: dict[str, PreparedStatement] = {}
    for message in messages:
        if type(message) is m.Bind:
            name = message.statement
            portals[message.portal] = parsed.get(name) or preparing.find(session, name)
        elif type(message) is m.Execute:
            if message.portal not in portals:
                return None
            survey.add(session, portals[message.portal])
            if message.portal and message.row_limit and not survey.has_effects:
                survey.may_move = False  # A reader's cursor would end with its executor.
        elif type(message) is m.Parse:
            statement = session.node.plans.parse_one(message.text, session.settings.rules)
            types = tuple(map(declared_type, message.parameter_oids))
            parsed[message.statement] = PreparedStatement("", message.text, statement, types)
        elif not isinstance(message, _PASSIVE):
            return None
    return survey
