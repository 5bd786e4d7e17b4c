"""Reads a slot through its output plugin, and checks the privilege to do so."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.derived.feed.events import FeedBegin, FeedCommit, FeedDefinitions, FeedMessage
from nodedb.session.context.replication_progress import ReplicationProgress
from nodedb.session.context.transaction_id import has_transaction_id
from nodedb.session.statements.replication.pgoutput import PgOutput
from nodedb.session.statements.replication.readable import ReadableOutput
from sql.errors import (
    ActiveSqlTransaction,
    FeatureNotSupported,
    InsufficientPrivilege,
    SqlError,
    UndefinedFile,
    UndefinedObject,
)

if TYPE_CHECKING:
    from cluster.metadata.command import ReplicationSlot
    from nodedb.derived.feed.events import Event
    from nodedb.derived.feed.reading import ChangeFeed
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.replication.commands import Options
    from nodedb.session.statements.replication.plugin import OutputPlugin

_PLUGINS: Final[dict[str, type[PgOutput | ReadableOutput]]] = {
    "pgoutput": PgOutput,
    "test_decoding": ReadableOutput,
}


class Decoded(NamedTuple):
    """What a plugin has made of one event; ``begin`` is None outside a transaction."""

    begin: FeedBegin | None
    lsn: int
    is_last: bool
    """It is a commit or a message on its own, so a consumer can resume behind it."""
    messages: list[bytes]


def require_replication(session: SessionContext, role_id: int = 0) -> None:
    """Raise 42501 unless a role, by default the current one, may use slots."""
    role = session.node.metadata.catalog.role_by_id(role_id or session.user_id)
    if role is None or not (role.superuser or role.replication):
        raise InsufficientPrivilege(
            "must be superuser or replication role to use replication slots"
        )


def require_no_writes(session: SessionContext) -> None:
    """Raise 25001 in a transaction that has written, as PostgreSQL does."""
    if has_transaction_id(session):
        raise ActiveSqlTransaction(
            "cannot create logical replication slot in transaction that has performed writes"
        )


def require_plugin(name: str) -> None:
    """Raise 58P01 for a plugin that there is not."""
    if name not in _PLUGINS:
        raise UndefinedFile(
            f'could not access file "{name}": No such file or directory',
            hint=f"The output plugins are {' and '.join(_PLUGINS)}.",
        )


def refuse_two_phase() -> FeatureNotSupported:
    """Return the error for a slot that is to have prepared transactions."""
    return FeatureNotSupported("two-phase decoding is not supported")


def slot_named(session: SessionContext, name: str) -> ReplicationSlot:
    """Find a slot; UndefinedObject (42704)."""
    slot = session.node.slots.find(name)
    if slot is None:
        raise UndefinedObject(f'replication slot "{name}" does not exist')
    return slot


class SlotReader:
    """An open slot. Its creator closes its ``feed``."""

    def __init__(
        self, session: SessionContext, slot: ReplicationSlot, plugin: OutputPlugin, feed: ChangeFeed
    ) -> None:
        self.feed = feed
        self._session = session
        self._plugin = plugin
        self._begin: FeedBegin | None = None
        self._change_lsn = 0
        self._counts = session.node.attached.ensure(ReplicationProgress).decoded_from(slot)

    async def read(self, seconds_max: float = math.inf) -> list[Decoded]:
        """Return the next batch; none when all was read, or nothing was wanted for so long."""
        session, found = self._session, []
        for event in await self.feed.read(seconds_max):
            if type(event) is FeedBegin:
                self._begin = event
                self._counts.transactions += 1
            messages = [] if self._is_filtered(event) else self._plugin.messages(event)
            self._counts.byte_count += sum(map(len, messages))
            begin, lsn = self._begin, self._lsn_of(event, is_sent=bool(messages))
            if type(event) is FeedCommit:
                self._begin = None
            found.append(Decoded(begin, lsn, self._begin is None, messages))
            if session.time_slice.is_over:
                await session.time_slice.give_way()
        return found

    def _is_filtered(self, event: Event) -> bool:
        source = event if isinstance(event, FeedMessage) else self._begin
        return self._plugin.is_only_local and source is not None and source.origin is not None

    def _lsn_of(self, event: Event, *, is_sent: bool) -> int:
        if isinstance(event, FeedBegin):
            return event.first_lsn
        if isinstance(event, FeedCommit):
            return event.begin.end_lsn
        if is_sent and not isinstance(event, FeedDefinitions):
            # The changes of a commit without a record take turns with two LSNs, so that a
            # consumer that resumes behind the last one that it saw misses nothing.
            self._change_lsn = event.lsn + (event.lsn == self._change_lsn)
        return self._change_lsn


async def open_slot(
    session: SessionContext,
    name: str,
    options: Options,
    *,
    start_lsn: int = 0,
    is_for_text: bool = False,
) -> SlotReader:
    """Take a slot for the session; ``is_for_text``: it cannot take what is no text."""
    node = session.node
    await node.slots.catch_up(session.interrupts)
    slot = slot_named(session, name)
    try:
        plugin = _PLUGINS[slot.plugin](session, options)
    except SqlError as error:
        error.add_context(f'slot "{name}", output plugin "{slot.plugin}", in the startup callback')
        raise
    if is_for_text and not plugin.IS_TEXTUAL:
        raise FeatureNotSupported(
            f'logical decoding output plugin "{slot.plugin}" produces binary output, but the'
            " function expects textual data",
            hint="Use pg_logical_slot_get_binary_changes or pg_logical_slot_peek_binary_changes.",
        )
    node.attached.ensure(ReplicationProgress).keep_only(node.slots.all())
    feed = await node.slots.open(
        name, session.database_id, session.process_id, session.interrupts, plugin.wants, start_lsn
    )
    return SlotReader(session, slot, plugin, feed)
