"""Connects a member to the global lock manager, and answers the requests of others' DDL."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, assert_never

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import decode_command
from cluster.transport.api import RemoteError
from cluster.transport.methods import CATALOG, GLOBAL_LOCKS
from nodedb.derived.fill.lockers import oldest_here, writers_here
from nodedb.server.member.maintenance.temporary_schemas import TemporarySchemas
from nodedb.txn.global_locks import ddl_requests as q
from nodedb.txn.global_locks.client import GlobalLockClient
from nodedb.txn.global_locks.message import LockEnvelope, decode_envelope, encode_envelope
from nodedb.txn.global_locks.server import GlobalLockServer
from nodedb.txn.rows.writes import parent_locks
from sql.errors import DiskFull, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.manager import SessionManager
    from sql.catalog.snapshot import CatalogSnapshot

TICK_SECONDS: Final = 0.25


class GlobalLockWiring:
    """Runs a lock client for each epoch of this process, and a server for each leader term."""

    def __init__(self, member: ClusterMember, sessions: SessionManager) -> None:
        self._member = member
        self._liveness = member.liveness
        self._sessions = sessions
        self._metadata = sessions.metadata
        self._timers = sessions.timers
        self._transactions = sessions.transactions
        self._locks = sessions.transactions.table_locks
        self._temporary = TemporarySchemas(sessions)
        self._early: tuple[int, LockEnvelope] | None = None
        """A server's first envelope for an epoch that this process did not know of yet."""
        self._epochs_version = 0
        self._catalog_fence = (0, 0)

    def attach(self) -> None:
        """Start following changes of epoch and of leader."""
        liveness, leadership = self._liveness, self._member.leadership
        self._locks.liveness = liveness
        liveness.before_serving.append(self._join_global_locks)
        liveness.on_begin.append(self._sessions.schema_changes.resume)
        liveness.on_end.insert(0, self._end_epoch)
        liveness.on_fenced.append(self._on_fenced)
        liveness.on_call(CATALOG, self._on_question)
        liveness.when_started(lambda: leadership.on_begin.insert(0, self._start_server))
        leadership.on_end.append(self._stop_server)
        self._metadata.on_catalog_change.append(self._on_catalog_change)
        self._metadata.on_cluster_change.append(lambda _: self._on_cluster_change())
        self._member.transport.on_message(GLOBAL_LOCKS, self._on_message)
        self._transactions.lock_waits.tables.append(
            lambda: [self._locks.global_server.locks] if self._locks.global_server else []
        )
        self._member.tasks.repeat("global locks", TICK_SECONDS, self._tick)
        self._temporary.run()

    # This process's epoch

    async def _join_global_locks(self, epoch: int) -> None:
        if self._locks.global_client is None:
            self._locks.global_client = GlobalLockClient(
                epoch,
                self._transactions.locks,
                self._timers,
                self._send,
                self._catalog_index,
                self._transactions.lock_waits.releasing,
            )
            assert self._transactions.router is not None
            mirrors = self._transactions.router.mirrors
            self._locks.global_client.on_cached_lock = mirrors.on_cached_lock
            self._sessions.allocate_id.use_range(0, 0)
            if self._early is not None:
                self._locks.global_client.on_envelope(*self._early)
        await self._locks.global_client.read

    def _end_epoch(self) -> None:
        global_client, self._locks.global_client = self._locks.global_client, None
        self._sessions.schema_changes.stop()
        if global_client is not None:
            global_client.close()

    def _on_fenced(self, node_id: int, _epoch: int) -> None:
        self._temporary.on_fenced(node_id)
        if self._locks.global_server is not None:
            self._sessions.schema_changes.resume()

    # As the metadata leader

    def _start_server(self) -> None:
        global_server = self._locks.global_server = GlobalLockServer(
            self._metadata.cluster.applied_index,  # Each leader starts with a new entry.
            self._timers,
            self._send_to_epoch,
            self._catalog_index,
            lambda: self._metadata.catalog.next_id,
        )
        global_server.locks.on_wait = self._transactions.lock_waits.note_wait
        global_server.locks.names = self._transactions.locks.names
        self._catalog_fence = self._metadata.cluster.fence
        self._follow_epochs()
        self._sessions.schema_changes.resume()

    def _stop_server(self) -> None:
        global_server, self._locks.global_server = self._locks.global_server, None
        if global_server is not None:
            global_server.close()

    def _on_cluster_change(self) -> None:
        if self._epochs_version != self._metadata.cluster.epochs_version:
            self._epochs_version = self._metadata.cluster.epochs_version
            self._timers.soon(self._follow_epochs)

    def _follow_epochs(self) -> None:
        # An epoch that began under a later leader must not become a client of this server.
        if (
            self._locks.global_server is not None
            and self._metadata.cluster.fence == self._catalog_fence
        ):
            self._locks.global_server.follow_epochs(self._liveness.live_epochs().values())

    def _tick(self) -> None:
        if self._locks.global_client is not None:
            self._locks.global_client.tick()
        if self._locks.global_client is not None and self._locks.global_client.is_awaited:
            # This renews the epoch lease, which exposes a silent leader of quiescent groups.
            _ = self._liveness.may_serve
        if self._locks.global_server is not None:
            for epoch in sorted(self._locks.global_server.take_awaited_epochs()):
                self._liveness.suspect(epoch)

    # Envelopes

    def _catalog_index(self) -> int:
        return self._metadata.catalog.schema_version

    def _on_catalog_change(self, _catalog: CatalogSnapshot) -> None:
        if self._locks.global_client is not None:
            self._timers.soon(self._locks.global_client.hear)

    def _send_to_epoch(self, envelope: LockEnvelope) -> None:
        record = self._metadata.cluster.live_epochs.get(envelope.epoch)
        if record is not None:
            self._send(record.node_id, envelope)

    def _send(self, node_id: int, envelope: LockEnvelope) -> None:
        if node_id == self._liveness.node_id:
            self._on_envelope(node_id, envelope)
        elif (address := self._member.address_of(node_id)) is not None:
            self._member.transport.send(address, GLOBAL_LOCKS, encode_envelope(envelope))

    def _on_message(self, peer: Peer, payload: bytes) -> None:
        self._on_envelope(peer.node_id, decode_envelope(payload))

    def _on_envelope(self, node_id: int, envelope: LockEnvelope) -> None:
        if envelope.is_for_server:
            if self._locks.global_server is not None:
                self._locks.global_server.on_envelope(envelope)
        elif self._locks.global_client is not None:
            self._locks.global_client.on_envelope(node_id, envelope)
        elif not envelope.offset:
            self._early = node_id, envelope

    # Requests of DDL

    async def _on_question(self, _node_id: int, _epoch: int, payload: bytes) -> bytes:
        return msgspec.msgpack.encode(await self._answer(q.questions.decode(payload)))

    async def _answer(self, question: q.CatalogQuestion) -> object:
        match question:
            case q.ProposeCommand():
                return await self._propose(question.command)
            case q.IsDeciding():
                router = self._transactions.router
                return router is not None and router.is_deciding(question.transaction_id)
            case q.WhoWrites():
                await self._liveness.applied(question.index)
                return writers_here(self._transactions.locks, question.table_id)
            case q.OldestLocker():
                return oldest_here(self._transactions, question)
            case q.ListParentLocks():
                return self._parent_locks(question.table_id)
            case q.CountSessions():
                clients = self._sessions.sessions.local.values()  # Not their copies at upstreams.
                staying = (
                    c for c in clients if c.process_id not in self._sessions.sessions.own_work_ids
                )
                return dict(Counter(each.database_id for each in staying))
            case q.ListRunningIds():
                return await self._transactions.ids.running()
            case q.ListBuilds():
                return self._sessions.schema_changes.rows()
            case _ as unreachable:
                assert_never(unreachable)

    def _parent_locks(self, table_id: int) -> list[str]:
        if self._locks.global_client is None:  # A commit of its last epoch may still be in flight.
            raise RemoteError("", "it has no epoch")
        return parent_locks.held_here(self._transactions.locks, table_id)

    async def _propose(self, command: bytes) -> int:
        replicator = self._transactions.replicator
        try:
            return await replicator.propose(METADATA_GROUP, command, decode_command(command))
        except (DiskFull, StatementCompletionUnknown):
            raise
        except SqlError as error:
            raise RemoteError("", error.message) from error
