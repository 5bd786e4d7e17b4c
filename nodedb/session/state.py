"""The session state that moves between nodes, and the state that pins a session to one.

A session's state belongs to its gateway, the node that the client is connected to. A forwarded
session works on a copy: it is primed with the state, and gives back what a batch has changed. Each
side remembers what the other has seen (``StateSync``), so that little travels when little changes.
A gateway may have several copies, of which it uses one at a time.

``nodedb.session.state_parts`` declares what is copied, and what ties a session to a process. A
session with a tie is not forwarded (``may_leave``), and what it acquires at its upstream either
returns to the gateway or keeps the session there (``tied_state``).
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.follower_read import Strong
from nodedb.runtime.waiter import Interrupts
from nodedb.session import prepared_state
from nodedb.session.context import roles
from nodedb.session.context.prepared import (
    PreparedNames,
)
from nodedb.session.peers.message import (
    AcquiredState,
    BlockSnapshot,
    BlockState,
    GatewayFacts,
    Recorded,
    SessionState,
    SettingsState,
)
from nodedb.session.state_parts import HOLDS_LOCKS, LISTENS, TIES, WHOLE_COPIES
from nodedb.session.variables.client_socket import TCP_OPTIONS
from nodedb.session.variables.newer_variables import known_everywhere, known_here
from sql.catalog.derived import derived
from sql.catalog.descriptors.foreign import ForeignServer
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, Routine
from sql.catalog.groups import written_in
from sql.errors import SqlError
from sql.parser.rules import STANDARD

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from nodedb.session.prepared_state import ParsedTexts
    from sql.catalog.snapshot import CatalogSnapshot

BLOCK_HOLDS_LOCKS: Final = "its transaction holds advisory locks"
_STAYING_TIES: Final = tuple(tie for tie in TIES if not tie.returns)
_versions_of: Final = attrgetter(*(copy.version for copy in WHOLE_COPIES))


class StateSync:
    """What the other side knows of a session's state.

    One per session and stream, on either side. A new one knows nothing.
    """

    def __init__(self, session: SessionContext) -> None:
        assert isinstance(session.prepared, PreparedNames)
        self._session = session
        self._prepared = session.prepared
        self._settings_version = -1
        self._committed_version = -1
        self._versions: tuple[object, ...] = (None,) * len(WHOLE_COPIES)
        self._missed: dict[str, bool] = {}
        """The names of statements that have changed while the session used other streams."""

    def close(self) -> None:
        """Stop collecting changes for the other side."""
        self._prepared.missed.pop(self, None)

    def export_all(self) -> SessionState:
        """Return the whole state, for a new forwarded session."""
        session = self._session
        settings = session.settings.export()
        defaults = known_everywhere(settings.defaults, session.node.metadata.cluster)
        state = SessionState(
            msgspec.structs.replace(settings, defaults=defaults),
            roles=(session.session_user_id, session.user_id),
            gateway=_gateway_facts(session),
            **self._statements(session.prepared, with_texts=True),
            **{copy.field: copy.export(session) for copy in WHOLE_COPIES},
        )
        self._note_settings()
        self._note_rest(_versions_of(session))
        self._prepared.missed[self] = self._missed
        return state

    def export_defaults(self) -> SessionState:
        """Return the defaults that have changed here, for an upstream that has the session."""
        settings = self._session.settings
        defaults = known_everywhere(settings.new_defaults, self._session.node.metadata.cluster)
        settings.new_defaults.clear()
        return SessionState(defaults=defaults)

    def export_changes(
        self, *, is_in_block: bool = False, with_texts: bool = True
    ) -> SessionState | None:
        """Return what changed since the other side saw it, None for nothing.

        In a block the variables are those that a rollback would leave: the others are not settled.
        """
        session, versions = self._session, _versions_of(self._session)
        settings = self._changed_settings(is_in_block=is_in_block)
        changed, missed = self._prepared.changed, self._missed
        if settings is None and not (changed or missed) and versions == self._versions:
            return None
        fields = self._changed_copies(versions)
        if changed or missed:
            fields |= self._statements(missed | changed, with_texts=with_texts)
            missed.clear()
        if settings is not None and not is_in_block:
            fields["roles"] = session.session_user_id, session.user_id
        self._note_rest(versions)
        return SessionState(settings, **fields)

    def record(self, data: bytes, sent_bytes: int, *, has_effects: bool) -> Recorded:
        """Return a request's record: the rest of its answer, and the state after its commit.

        Without ``has_effects`` only Parse messages have made statements, and the gateway has those.
        """
        session, versions = self._session, _versions_of(self._session)
        settings, fields = session.settings, self._changed_copies(versions)
        if has_effects and self._prepared.changed:
            fields |= self._statements(self._prepared.changed, with_texts=True)
        if (sequences := fields.pop("sequences", None)) is not None and sequences.cached:
            sequences = msgspec.structs.replace(sequences, cached={})  # More may be drawn.
        # A procedure may have committed LISTEN or SET earlier in the batch.
        pinned = LISTENS if fields.get("channels") else ""
        for tie in TIES:
            if (tie.after_commit or tie.holds)(session):
                pinned = tie.reason
                break
        has_set = settings.mark() or settings.committed_version != self._committed_version
        variables = settings.export().session if has_set else None
        rest = SessionState(**fields) if fields else None
        return Recorded(data, sequences, sent_bytes, variables, pinned, rest)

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
        _take_rest(session, state, parsed)
        if state.settings is not None:
            self._note_settings()
        self._note_rest(_versions_of(session))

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

    def _changed_copies(self, versions: tuple[object, ...]) -> dict[str, Any]:
        if versions == self._versions:
            return {}
        pairs = zip(WHOLE_COPIES, versions, self._versions, strict=True)
        return {copy.field: copy.export(self._session) for copy, now, seen in pairs if now != seen}

    def _statements(self, names: Collection[str], *, with_texts: bool) -> dict[str, Any]:
        prepared, described, dropped = self._prepared, [], []
        sources: dict[str, int] = {}
        for name in names:
            if (found := prepared.get(name)) is None:
                dropped.append(name)
            else:
                with_text = with_texts or not prepared.changed[name]
                described.append(prepared_state.describe(found, sources, with_text=with_text))
        return {"prepared": tuple(described), "dropped": tuple(dropped), "sources": tuple(sources)}

    def _note_settings(self) -> None:
        settings = self._session.settings
        self._settings_version = settings.version
        self._committed_version = settings.committed_version
        settings.new_defaults.clear()

    def _note_rest(self, versions: tuple[object, ...]) -> None:
        if self._prepared.changed:
            self._prepared.note_told(self)
        self._versions = versions


def _take_rest(session: SessionContext, state: SessionState, parsed: ParsedTexts) -> None:
    """Take over all parts but the variables and roles."""
    for name in state.dropped:
        session.prepared.pop(name, None)
    for each in state.prepared:
        prepared_state.restore(session, each, state.sources, parsed)
    for copy in WHOLE_COPIES:
        if (value := getattr(state, copy.field)) is not None:
            copy.take(session, value)


def _gateway_facts(session: SessionContext) -> GatewayFacts:
    node, settings = session.node, session.settings
    options = {name: (settings.get(name), settings.show(name)) for name in TCP_OPTIONS}
    return GatewayFacts(node.node_id, node.started_us, tuple(settings.given_at_start), options)


def block_state(session: SessionContext) -> BlockState | None:
    """Return an open transaction block that may leave, None outside a block."""
    block = session.block
    if block.state != "open":
        return None
    transaction, snapshot = block.transaction, None
    if transaction is not None and transaction.is_snapshot and transaction.snapshot:
        read_sets = {} if transaction.participants is None else transaction.participants.reads
        reads = [(group_id, list(each.keys), each.ranges) for group_id, each in read_sets.items()]
        snapshot = BlockSnapshot(transaction.snapshot, block.first_catalog.schema_version, reads)
    savepoints = block.export_savepoints() if block.in_subtransaction else None
    return BlockState(
        block.started_at, block.has_snapshot, block.carried_reads(), savepoints, snapshot
    )


def may_leave(session: SessionContext) -> bool:
    """Tell whether an upstream may run the session's next batch (PROTOCOL rule 95)."""
    settings, block = session.settings, session.block
    if block.state != "idle" and (settings.is_read_only or not block.may_leave):
        return False
    if (
        not settings.may_forward
        or type(settings.read_level) is not Strong
        or settings.as_of
        or settings.injects_errors
        or settings.rules is not STANDARD
        or (session.portals and any(session.portals))  # The batch replaces the unnamed one.
    ):
        return False
    for tie in TIES:
        if tie.holds(session):
            return False
    snapshot = session.catalog().snapshot
    return not derived(snapshot, "keeps state in processes", _keeps_state_in_processes)


def _keeps_state_in_processes(snapshot: CatalogSnapshot) -> bool:
    """Tell whether a database's sessions may have Python interpreters, or foreign connections.

    A foreign server's files and addresses are those of the client's node too.
    """
    return any(True for _ in snapshot.all(ForeignServer)) or any(
        snapshot.members(written_in(PYTHON_LANGUAGE), Routine)
    )


def tied_state(session: SessionContext) -> tuple[str, AcquiredState | None]:
    """Return why a session needs its upstream after a batch, or else what its gateway must take."""
    for tie in _STAYING_TIES:
        if tie.holds(session):
            return tie.reason, None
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

    The upstream still has the advisory locks, and a session never conflicts with itself.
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


def take_recorded(session: SessionContext, record: Recorded, *, is_told: bool = True) -> None:
    """Give a session the state that its request has committed, which its client may not know."""
    settings = session.settings
    if record.sequences is not None:
        session.sequence_values.restore(record.sequences)
    if record.rest is not None:
        _take_rest(session, record.rest, {})
    settings.end_transaction(committed=True)
    if record.variables is not None:
        variables = msgspec.structs.replace(settings.export(), session=record.variables)
        settings.restore(variables, is_told=is_told)
