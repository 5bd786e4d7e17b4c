"""The session state that moves between nodes, and the state that pins a session to one.

A session's state belongs to its gateway, the node that the client is connected to. A forwarded
session works on a copy: it is primed with the state, and gives back what a batch has changed. Each
side remembers what the other has seen (``StateSync``), so that little travels when little changes.

Moves: variables with role and session authorization, prepared statements,
what currval returns, a transaction block that has touched no rows.

Where one node coordinates, these do not move, and pin the session to that node: session-level
advisory locks, cursors WITH HOLD, temporary tables, channels. The seed of random() stays where it
was set.

Under distributed coordination a session that has any of them is not forwarded (``may_leave``). What
it acquires at its executor returns to the gateway (``tied_state``), except for cursors and
temporary replication slots.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from zlib import crc32

import msgspec

from cluster.follower_read import Strong
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context import roles
from nodedb.session.context.prepared import (
    LiteralSettings,
    PreparedNames,
    PreparedStatement,
    declared_type,
)
from nodedb.session.execution.preparing import PARAMETRIZED
from nodedb.session.execution.result_shape import shape_of
from nodedb.session.peers.message import (
    AcquiredState,
    BlockState,
    GatewayFacts,
    PreparedState,
    Recorded,
    SessionState,
    SettingsState,
)
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.variables.client_socket import TCP_OPTIONS
from nodedb.session.variables.newer_variables import known_everywhere, known_here
from sql.ast import utility as u
from sql.binder.enum_literals import EnumLiterals
from sql.catalog.derived import derived
from sql.catalog.foreign import ForeignServer
from sql.catalog.groups import written_in
from sql.catalog.routines import PYTHON_LANGUAGE, Routine
from sql.errors import SqlError
from sql.parser import parse_statements
from sql.parser.rules import STANDARD

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from sql.ast.query import DmlStatement
    from sql.ast.utility import Statement
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.parser.rules import Rules

ParsedTexts = dict[int, tuple[str, tuple[int, ...]]]
"""Texts of Parse messages and the type OIDs of their parameters, by ``checksum_of``."""
HOLDS_LOCKS: Final = "it holds session-level advisory locks"
BLOCK_HOLDS_LOCKS: Final = "its transaction holds advisory locks"
LISTENS: Final = "it listens, and may have missed notifications"
_HOLDS_CURSORS: Final = "it has open cursors declared WITH HOLD"
_HOLDS_ORIGIN: Final = "it has set up a replication origin"
_HOLDS_SLOTS: Final = "it has a temporary replication slot"


class StateSync:
    """What the other side knows of a session's state.

    One per session and stream, on either side. A new one knows nothing.
    """

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._settings_version = -1
        self._committed_version = -1
        self._channels_version = -1
        self._sequences_version = -1

    def export_all(self) -> SessionState:
        """Return the whole state, for a new forwarded session."""
        session = self._session
        prepared = tuple(_prepared_state(each) for each in session.prepared.values())
        settings = session.settings.export()
        defaults = known_everywhere(settings.defaults, session.node.metadata.cluster)
        state = SessionState(
            msgspec.structs.replace(settings, defaults=defaults),
            prepared,
            (),
            tuple(session.channels),
            session.sequence_values.export(),
            (session.session_user_id, session.user_id),
            _gateway_facts(session),
        )
        self._note_all()
        return state

    def export_defaults(self) -> SessionState:
        """Return the defaults that have changed here, for an executor that has the session."""
        settings = self._session.settings
        defaults = known_everywhere(settings.new_defaults, self._session.node.metadata.cluster)
        settings.new_defaults.clear()
        return SessionState(defaults=defaults)

    def export_changes(self, *, is_in_block: bool = False) -> SessionState | None:
        """Return what changed since the other side saw it, None for nothing.

        In a block the variables are those that a rollback would leave: the others are not settled.
        """
        session = self._session
        settings = self._changed_settings(is_in_block=is_in_block)
        changed = session.prepared.changed if isinstance(session.prepared, PreparedNames) else {}
        if (
            settings is None
            and not changed
            and session.channels_version == self._channels_version
            and session.sequence_values.version == self._sequences_version
        ):
            return None
        prepared = [session.prepared[name] for name in changed if name in session.prepared]
        dropped = tuple(name for name in changed if name not in session.prepared)
        channels = sequences = None
        if session.channels_version != self._channels_version:
            channels = tuple(session.channels)
        if session.sequence_values.version != self._sequences_version:
            sequences = session.sequence_values.export()
        states = tuple(_prepared_state(each) for each in prepared)
        self._note_rest()
        ids = (
            None if settings is None or is_in_block else (session.session_user_id, session.user_id)
        )
        return SessionState(settings, states, dropped, channels, sequences, ids)

    def take(self, state: SessionState, parsed: ParsedTexts) -> None:
        """Take over what the other side has changed; ``parsed``: the batch's Parse messages."""
        session = self._session
        if state.settings is not None:
            session.settings.restore(state.settings)
        if state.defaults is not None:
            for name, value in known_here(state.defaults).items():
                session.settings.set_default(name, value)
            return  # What has changed here is still news to the other side.
        if state.roles is not None:
            roles.continue_as(session, *state.roles)
        for name in state.dropped:
            session.prepared.pop(name, None)
        for each in state.prepared:
            text, oids = each.text, each.parameter_oids
            if each.checksum:
                text, oids = parsed.get(each.checksum, ("", ()))
            prepared = _restored(session, each, text, oids)
            if prepared is not None:
                session.prepared[each.name] = prepared
        if state.channels is not None:
            session.channels = dict.fromkeys(state.channels)
            session.channels_version += 1
        if state.sequences is not None:
            session.sequence_values.restore(state.sequences)
        if state.settings is not None:
            self._note_settings()
        self._note_rest()

    def note_committed(self) -> None:
        """Note that the other side has this session's variables but for an open block's."""
        self._committed_version = self._session.settings.committed_version

    def _changed_settings(self, *, is_in_block: bool) -> SettingsState | None:
        settings = self._session.settings
        if is_in_block:
            if settings.committed_version == self._committed_version:
                return None
            self._committed_version = settings.committed_version
            return settings.export_committed()
        if settings.version == self._settings_version:
            return None
        self._note_settings()
        return settings.export()

    def _note_all(self) -> None:
        self._note_settings()
        self._note_rest()

    def _note_settings(self) -> None:
        settings = self._session.settings
        self._settings_version = settings.version
        self._committed_version = settings.committed_version
        settings.new_defaults.clear()

    def _note_rest(self) -> None:
        session = self._session
        if isinstance(session.prepared, PreparedNames):
            session.prepared.changed.clear()
        self._channels_version = session.channels_version
        self._sequences_version = session.sequence_values.version


def _gateway_facts(session: SessionContext) -> GatewayFacts | None:
    node, settings = session.node, session.settings
    if node.transactions.coordination.runs_sessions_at_leader:
        return None
    options = {name: (settings.get(name), settings.show(name)) for name in TCP_OPTIONS}
    return GatewayFacts(node.node_id, node.started_us, tuple(settings.given_at_start), options)


def without_texts(state: SessionState | None) -> SessionState | None:
    """Leave out the texts that came in Parse messages, which the gateway has."""
    if state is None or not state.prepared:
        return state
    prepared = tuple(
        each
        if each.is_sql
        else PreparedState(
            each.name,
            "",
            (),
            is_sql=False,
            prepared_at=each.prepared_at,
            checksum=checksum_of(each.text, each.parameter_oids),
            shape=each.shape,
            literal_settings=each.literal_settings,
            settled_oids=each.settled_oids,
            enum_literals=each.enum_literals,
        )
        for each in state.prepared
    )
    return msgspec.structs.replace(state, prepared=prepared)


def checksum_of(text: str, oids: Sequence[int]) -> int:
    """Return what tells the Parse messages of a batch apart; never 0."""
    return crc32(text.encode(), crc32(b"".join(oid.to_bytes(4, "big") for oid in oids))) | 1 << 32


def _prepared_state(prepared: PreparedStatement) -> PreparedState:
    oids = tuple(0 if each is None else each.oid for each in prepared.declared_types)
    shape = prepared.shape
    if prepared.name and prepared.plan is not None and prepared.columns is not None:
        shape = shape_of(prepared.columns)
    return PreparedState(
        *(prepared.name, prepared.text, oids, prepared.from_sql, prepared.prepared_at),
        shape=shape,
        literal_settings=prepared.literal_settings,
        settled_oids=prepared.settled_oids,
        enum_literals=prepared.enum_literals,
    )


def _restored(
    session: SessionContext, state: PreparedState, text: str, oids: Sequence[int]
) -> PreparedStatement | None:
    """Make a statement again; it is planned when it is first used."""
    statement: Statement | None
    try:
        if state.is_sql:
            statement = _sql_prepared(text, state.name, session.settings.rules)
        else:
            statement = session.node.plans.parse_one(text, session.settings.rules)
    except SqlError:
        return None
    types = tuple(declared_type(oid) for oid in oids)
    prepared = PreparedStatement(state.name, text, statement, types)
    prepared.from_sql, prepared.shape = state.is_sql, state.shape
    if state.literal_settings is not None:
        prepared.literal_settings = LiteralSettings(*state.literal_settings)
    prepared.settled_oids = state.settled_oids
    if state.enum_literals is not None:
        prepared.enum_literals = EnumLiterals(*state.enum_literals)
    prepared.prepared_at = state.prepared_at or session.query_start
    prepared.is_unplanned = statement is not None and (
        is_dml(statement) or isinstance(statement, PARAMETRIZED)
    )
    return prepared


def keep_parsed(session: SessionContext, name: str, text: str, oids: Sequence[int]) -> None:
    """Make a statement that a Parse message brought, without executing anything."""
    state = PreparedState(name, text, tuple(oids), is_sql=False, prepared_at=session.query_start)
    prepared = _restored(session, state, text, oids)
    if prepared is not None:
        session.prepared[name] = prepared


def _sql_prepared(text: str, name: str, rules: Rules) -> DmlStatement | None:
    """Return the statement that a PREPARE in the text gives a name."""
    for parsed in parse_statements(text, rules):
        if isinstance(parsed.statement, u.PrepareStatement) and parsed.statement.name == name:
            return parsed.statement.statement
    return None


def block_state(session: SessionContext) -> BlockState | None:
    """Return an open transaction block that has touched nothing, None outside a block."""
    block = session.block
    if block.state != "open":
        return None
    return BlockState(block.started_at, block.has_snapshot)


def pinned_by(session: SessionContext) -> str:
    """Return why a session cannot go to another node, half a sentence; "" if it can."""
    if session.advisory_locks.are_held:
        return HOLDS_LOCKS
    if any(portal.was_committed for portal in session.portals.values()):
        return _HOLDS_CURSORS
    if session.catalog().temp_schema_id:
        return "it uses temporary tables"
    return LISTENS if session.channels else ""


# Forwarding to a home's leader


def may_leave(session: SessionContext) -> bool:
    """Tell whether an executor may run the session's next batch (PROTOCOL rule 95)."""
    settings, block = session.settings, session.block
    if block.state != "idle" and (settings.is_read_only or not block.may_leave):
        return False
    if (
        not settings.may_forward
        or type(settings.read_level) is not Strong
        or settings.as_of
        or settings.injects_errors
        or settings.rules is not STANDARD
        or session.channels
        or session.advisory_locks.are_held
        or session.random.is_seeded
        or session.node.slots.are_held_by(session.process_id)
        or (session.portals and any(n or p.execution for n, p in session.portals.items()))
    ):
        return False
    catalog = session.catalog()
    return not catalog.temp_schema_id and not derived(
        catalog.snapshot, "keeps state in processes", _keeps_state_in_processes
    )


def _keeps_state_in_processes(snapshot: CatalogSnapshot) -> bool:
    """Tell whether a database's sessions may have Python interpreters, or foreign connections.

    A foreign server's files and addresses are those of the client's node too.
    """
    return any(True for _ in snapshot.all(ForeignServer)) or any(
        snapshot.members(written_in(PYTHON_LANGUAGE), Routine)
    )


def tied_state(session: SessionContext) -> tuple[str, AcquiredState | None]:
    """Return why a session needs its executor after a batch, or else what its gateway must take."""
    if session.portals and any(portal.was_committed for portal in session.portals.values()):
        return _HOLDS_CURSORS, None
    if session.node.slots.are_held_by(session.process_id):
        return _HOLDS_SLOTS, None
    if session.block.origin is not None:
        return _HOLDS_ORIGIN, None
    locks = session.advisory_locks
    if session.block.state != "idle":
        return HOLDS_LOCKS if locks.are_held else "", None
    if not (locks.are_held or session.has_on_commit_tables or session.random.is_seeded):
        return "", None
    epoch = session.node.transactions.epoch
    return "", AcquiredState(
        epoch, locks.export(), session.has_on_commit_tables, session.random.export()
    )


async def take_acquired(session: SessionContext, acquired: AcquiredState) -> bool:
    """Take over what ``tied_state`` gave. Returns False if a lock may have been free in between.

    The executor still has the advisory locks, and a session never conflicts with itself.
    """
    session.has_on_commit_tables |= acquired.has_on_commit_tables
    if acquired.random:
        session.random.restore(acquired.random)
    manager, liveness = session.node.transactions, session.node.liveness
    assert liveness is not None
    running = manager.begin(session.process_id, Interrupts())
    try:
        for key, shared, count in acquired.advisory_locks:
            for _ in range(count):
                if not await session.advisory_locks.take(
                    key, running, shared=shared, transaction=False, wait=False
                ):
                    return False
                session.note_hold(running.epoch)
    except SqlError:
        return False
    finally:
        running.is_active = False  # No client's transaction is rolled back.
        manager.rollback(running)
    return not (acquired.advisory_locks and liveness.has_ended(acquired.epoch))


def recorded(
    session: SessionContext, data: bytes, sent_bytes: int, sequences_version: int
) -> Recorded:
    """Return a request's record: the rest of its answer, and the state after its commit."""
    values, settings = session.sequence_values, session.settings
    pinned = ""
    if session.advisory_locks.are_held:
        pinned = HOLDS_LOCKS
    elif session.portals and any(portal.is_held for portal in session.portals.values()):
        pinned = _HOLDS_CURSORS
    elif session.node.slots.are_held_by(session.process_id):
        pinned = _HOLDS_SLOTS
    elif session.has_on_commit_tables or session.node.notifications.is_about_to_listen(session):
        pinned = "it has begun to listen, or to use temporary tables"
    return Recorded(
        data,
        values.export() if values.version != sequences_version else None,
        sent_bytes,
        settings.export().session if settings.mark() else None,
        pinned,
    )


def take_recorded(session: SessionContext, record: Recorded) -> None:
    """Give a session the state that the commit of its request has left."""
    settings = session.settings
    if record.sequences is not None:
        session.sequence_values.restore(record.sequences)
    settings.end_transaction(committed=True)
    if record.variables is not None:
        settings.restore(msgspec.structs.replace(settings.export(), session=record.variables))
