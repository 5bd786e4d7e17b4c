"""The session state that moves between nodes, and the state that pins a session to one.

A session's state belongs to its gateway, the node that the client is connected to. A forwarded
session works on a copy: it is primed with the state, and gives back what a batch has changed. Each
side remembers what the other has seen (``StateSync``), so that little travels when little changes.

Moves: variables with role and session authorization, prepared statements, channels listened to,
what currval returns, a transaction block that has touched no rows.

Does not move, and pins the session to the node of its forwarded session: session-level advisory
locks, cursors WITH HOLD, temporary tables.

Not done here, and what that costs: the seed of random() stays where setseed was run.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from zlib import crc32

import msgspec

from nodedb.session.context.prepared import PreparedNames, PreparedStatement, declared_type
from nodedb.session.execution.preparing import PARAMETRIZED
from nodedb.session.peers.message import (
    BlockState,
    PreparedState,
    SessionState,
    SettingsState,
)
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.variables.newer_variables import known_everywhere
from sql.ast import utility as u
from sql.errors import SqlError
from sql.parser import parse_statements

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from sql.ast.query import DmlStatement
    from sql.ast.utility import Statement
    from sql.parser.rules import Rules

ParsedTexts = dict[int, tuple[str, tuple[int, ...]]]
"""Texts of Parse messages and the type OIDs of their parameters, by ``checksum_of``."""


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
        )
        self._note_all()
        return state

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
        return SessionState(settings, states, dropped, channels, sequences)

    def take(self, state: SessionState, parsed: ParsedTexts) -> None:
        """Take over what the other side has changed; ``parsed``: the batch's Parse messages."""
        session = self._session
        if state.settings is not None:
            session.settings.restore(state.settings)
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

    def _note_rest(self) -> None:
        session = self._session
        if isinstance(session.prepared, PreparedNames):
            session.prepared.changed.clear()
        self._channels_version = session.channels_version
        self._sequences_version = session.sequence_values.version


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
        )
        for each in state.prepared
    )
    return SessionState(state.settings, prepared, state.dropped, state.channels, state.sequences)


def checksum_of(text: str, oids: Sequence[int]) -> int:
    """Return what tells the Parse messages of a batch apart; never 0."""
    return crc32(text.encode(), crc32(b"".join(oid.to_bytes(4, "big") for oid in oids))) | 1 << 32


def _prepared_state(prepared: PreparedStatement) -> PreparedState:
    oids = tuple(0 if each is None else each.oid for each in prepared.declared_types)
    return PreparedState(
        prepared.name, prepared.text, oids, prepared.from_sql, prepared.prepared_at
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
    prepared.from_sql = state.is_sql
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
        return "it holds session-level advisory locks"
    if any(portal.was_committed for portal in session.portals.values()):
        return "it has open cursors declared WITH HOLD"
    if session.catalog().temp_schema_id:
        return "it uses temporary tables"
    return ""
