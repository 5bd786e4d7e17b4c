"""Surveys a whole batch before it runs: where its rows are, and whether it may be forwarded.

Only plain batches leave the client's process: queries and DML, also under EXPLAIN ANALYZE, and
CALL. A BEGIN may come first, and SET may choose a tenant. They are planned here through the plan
cache, so a statement that recurs costs a few lookups.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from nodedb.pgwire.forwarding.destinations import (
    NO_VSHARD,
    ForeseenSession,
    decoded,
    route_of,
    tenant_vshard,
)
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.codec import FrontendDecoder
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError, log_unless_expected
from nodedb.pgwire.messages.templates import (
    BIND_TAG,
    DESCRIBE_EXECUTE_SYNC,
    EXECUTE_SYNC,
    NAME_OFFSET,
)
from nodedb.session.context.prepared import PreparedStatement, declared_type
from nodedb.session.execution import as_of, preparing
from nodedb.session.execution.tenants import take_hint, tenant_by_key
from nodedb.session.plans.execution_site import ExecutionSite, is_analyzed
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import join_values
from sql.ast.utility import (
    Begin,
    CallProcedure,
    CommitStatement,
    Explain,
    ReleaseSavepoint,
    Rollback,
    RollbackToSavepoint,
    Savepoint,
    SetVariable,
)
from sql.errors import QueryCanceled, SqlError
from sql.functions.long_calls import suspendable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.plans.home_route import HomeRoute
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.session.session import Session
    from sql.ast.utility import Statement
    from sql.types.base import Row

_PASSIVE: Final = (m.Sync, m.DescribePortal, m.DescribeStatement)
_ON_PORTALS: Final = (m.Bind, m.Execute, m.DescribePortal)
_AROUND_STATEMENTS: Final = (Savepoint, ReleaseSavepoint)
"""Drivers send these in one batch with a block's first write."""
_UNLOCKING: Final = (CommitStatement, Rollback, RollbackToSavepoint)
_AFTER_BIND: Final = (DESCRIBE_EXECUTE_SYNC, EXECUTE_SYNC)
_LONG_READ: Final = re.compile(r"\s*(?:declare\b|copy\b.*\bstdout\b)", re.IGNORECASE | re.DOTALL)


class BatchSurvey:
    """What a batch executes."""

    __slots__ = (
        "_foreseen",
        "_homes",
        "_is_decided",
        "_session",
        "has_effects",
        "has_tenant",
        "hint",
        "is_by_key",
        "is_plain",
        "is_unknown",
        "keyed",
        "lean",
        "may_move",
        "plans",
        "sole_plan",
        "statements",
        "vshard",
    )

    def __init__(self, session: SessionContext, homes: HomeLeaders) -> None:
        self._session = session
        self._homes = homes
        self._foreseen: ForeseenSession | None = None
        self._is_decided = False
        self.statements: list[Statement | None] = []
        self.vshard = NO_VSHARD
        """That of the first write with a home or tenant, or else the first tenant or home."""
        self.has_tenant = False
        """The vshard is a tenant's."""
        self.keyed: tuple[PreparedPlan, Row] | None = None
        """The first execution whose tenant an index can tell."""
        self.hint = b""
        """What that index has told, for the process that runs the batch."""
        self.lean = 0
        """How many more of its statements use homes than hashed tables."""
        self.may_move = True
        self.has_effects = False
        self.is_unknown = False
        """Its routines may use tables that are not known."""
        self.is_by_key = True
        """Each of its queries and DML statements uses one row by its key."""
        self.is_plain = True
        """It calls no procedure."""
        self.plans: list[PreparedPlan] = []
        self.sole_plan: PreparedPlan | None = None
        """The plan of its statement, if it has only one."""

    @property
    def is_in_block(self) -> bool:
        """Tell whether its statements run in a block, which the first of them may begin."""
        return self._session.block.state == "open" or isinstance(self.statements[0], Begin)

    @suspendable
    def add(
        self,
        prepared: PreparedStatement,
        values: Sequence[Any] = (),
        formats: Sequence[int] | None = None,
    ) -> None:
        """Take an execution into account; see ``decoded``. Raises what planning it raises."""
        session, homes, statement = self._session, self._homes, prepared.statement
        self.statements.append(statement)
        self.sole_plan = None
        if isinstance(statement, Begin):
            modes = statement.modes
            is_read_only = session.settings.is_read_only or modes.read_only or modes.as_of
            self.may_move &= len(self.statements) == 1 and not is_read_only
            return
        if session.settings.reads_at_replicas and isinstance(statement, _AROUND_STATEMENTS):
            self.may_move &= self.is_in_block
            return
        if isinstance(statement, Explain) and is_analyzed(statement):
            # It has to run where its statement would, or it would show other requests.
            statement = statement.statement
            prepared = prepared.carrying(statement)
        procedure = None
        if statement is not None and is_dml(statement) and not as_of.text_of(session, statement):
            plan = current_plan(session, prepared) or preparing.plan(session, prepared)
        elif isinstance(statement, CallProcedure):
            call = preparing.plan_call(session, prepared)
            plan, procedure = call.arguments, call.bound.call
        else:
            self.may_move &= isinstance(statement, SetVariable) and self._follow_set(statement)
            return
        self.is_by_key &= plan.is_by_key
        self.is_plain &= procedure is None
        self.plans.append(plan)
        if len(self.statements) == 1:
            self.sole_plan = plan
        route = plan.route or route_of(session, homes, plan, procedure)
        has_effects = procedure is not None or plan.site is ExecutionSite.EFFECTS
        self.lean += route.lean
        self.may_move &= route.may_move
        self.has_effects |= has_effects
        self.is_unknown |= route.is_unknown
        if not self._is_decided:
            parameters: Row = ()
            if route.parameters:
                parameters = decoded(session, plan, route.parameters, values, formats)
            self._follow_route(plan, route, parameters, has_effects=has_effects)

    async def ask_index(self) -> None:
        """Find the tenant of ``keyed`` with one request. Only a cancellation is raised."""
        assert self.keyed is not None
        try:
            found = await tenant_by_key(self._session, *self.keyed)
        except QueryCanceled:
            raise
        except SqlError:
            return
        if found is not None:
            (self.vshard, self.hint), self.has_tenant = found, True
            take_hint(self._session, self.hint)

    def _follow_route(
        self, plan: PreparedPlan, route: HomeRoute, parameters: Row, *, has_effects: bool
    ) -> None:
        vshard = route.home or NO_VSHARD
        if not route.home:
            vshard = tenant_vshard(self._foreseen or self._session, route, parameters)
            if route.asks_index and self.keyed is None:
                self.keyed = plan, parameters
        if route.settings:
            self._foresee().follow(route, parameters)
        is_first = self.vshard == NO_VSHARD if route.home else not self.has_tenant
        if vshard != NO_VSHARD and (has_effects or is_first):
            self.vshard, self.has_tenant, self._is_decided = vshard, not route.home, has_effects

    def _follow_set(self, statement: SetVariable) -> bool:
        """Note the SET of an application's variable, which may choose a tenant; False: another."""
        name = statement.name.lower()
        is_applications = "." in name and name not in BY_NAME
        if not (is_applications and self._homes.has_tenants(self._session.database_id)):
            return False
        values = statement.values
        self._foresee().variables[name] = None if values is None else join_values(name, values)
        return True

    def _foresee(self) -> ForeseenSession:
        self._foreseen = self._foreseen or ForeseenSession(self._session)
        return self._foreseen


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


def bind_in(data: bytes) -> m.Bind | None:
    """Return the Bind with which a packet begins; None if it is malformed."""
    decoder = FrontendDecoder()
    decoder.feed(data)
    try:
        message = decoder.next_message()
    except (SqlError, FatalError):
        return None
    return message if isinstance(message, m.Bind) else None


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


def may_unlock_midway(statements: Sequence[Statement | None] | None) -> bool:
    """Tell whether other statements of a batch follow one that releases locks of its block."""
    return any(isinstance(each, _UNLOCKING) for each in (statements or ())[:-1])


def names_savepoints(statements: Sequence[Statement | None] | None) -> bool:
    """Tell whether a batch sets or releases a savepoint."""
    return any(isinstance(each, _AROUND_STATEMENTS) for each in statements or ())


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
def survey_batch(
    session: Session, homes: HomeLeaders, messages: Sequence[m.FrontendMessage]
) -> BatchSurvey | None:
    """Survey a whole batch. Returns None if it is unusual or has an error, which running it shows.

    Others run meanwhile if that takes long, and a cancellation is raised.
    """
    first, survey = messages[0], BatchSurvey(session.context, homes)
    try:
        if type(first) is m.Query:
            return _survey_query(session, survey, first.text)
        return _survey_messages(session.context, survey, messages)
    except (QueryCanceled, ConnectionLost, FatalError):
        raise
    except Exception as error:  # noqa: BLE001  the messages are not taken yet: it would come again
        if not isinstance(error, SqlError):
            log_unless_expected(error)
        return None


@suspendable
def _survey_query(session: Session, survey: BatchSurvey, text: str) -> BatchSurvey:
    for parsed in session.parse_simple(text):
        if not survey.may_move:  # After DDL or SET, the rest cannot be planned ahead.
            survey.statements.append(parsed.statement)
        elif portal := session.portal_of(parsed):
            survey.add(portal.prepared, portal.parameters)
        else:
            prepared = PreparedStatement("", parsed.text, parsed.statement, ())
            prepared.fixed_parameters = True
            survey.add(prepared)
    return survey


@suspendable
def _survey_messages(
    session: SessionContext, survey: BatchSurvey, messages: Sequence[m.FrontendMessage]
) -> BatchSurvey | None:
    parsed: dict[str, PreparedStatement] = {}
    portals: dict[str, tuple[PreparedStatement, m.Bind]] = {}
    if (unnamed := session.portals.get("")) is not None and unnamed.execution is not None:
        first = next((each for each in messages if isinstance(each, _ON_PORTALS)), None)
        survey.may_move = type(first) is m.Bind and not first.portal
    for message in messages:
        if type(message) is m.Bind:
            name = message.statement
            portals[message.portal] = parsed.get(name) or preparing.find(session, name), message
        elif type(message) is m.Execute:
            if message.portal not in portals:
                return None
            prepared, bind = portals[message.portal]
            survey.add(prepared, bind.parameters, bind.parameter_formats)
            if message.portal and message.row_limit and not survey.has_effects:
                survey.may_move = False  # A reader's cursor would end with its upstream.
        elif type(message) is m.Parse:
            statement = session.node.plans.parse_one(message.text, session.settings.rules)
            types = tuple(map(declared_type, message.parameter_oids))
            parsed[message.statement] = PreparedStatement("", message.text, statement, types)
        elif not isinstance(message, _PASSIVE):
            return None
    return survey
