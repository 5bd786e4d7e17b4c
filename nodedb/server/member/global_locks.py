"""The book at a member, and what else DDL needs where every process coordinates."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, assert_never

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import decode_command
from cluster.transport.api import RemoteError
from cluster.transport.methods import BOOK, CATALOG
from nodedb.derived.index_build.lockers import writers_here
from nodedb.server.member.temporary_schemas import TemporarySchemas
from nodedb.txn.global_locks import ddl_requests as q
from nodedb.txn.global_locks.client import BookClient
from nodedb.txn.global_locks.message import Letter, decode_letter, encode_letter
from nodedb.txn.global_locks.server import BookKeeper
from sql.errors import DiskFull, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.manager import SessionManager
    from sql.catalog.snapshot import CatalogSnapshot

TICK_SECONDS: Final = 0.25


class Booking:
    """Has a client for each life of this process, and a keeper for each term that it leads in."""

    def __init__(self, member: ClusterMember, sessions: SessionManager) -> None:
        self._member = member
        self._lives = member.lives
        self._sessions = sessions
        self._metadata = sessions.metadata
        self._schedule = sessions.schedule
        self._transactions = sessions.transactions
        self._locks = sessions.transactions.table_locks
        self._temporary = TemporarySchemas(sessions)
        self._early: tuple[int, Letter] | None = None
        """A keeper's first letter to a life that this process had not heard of yet."""
        self._lives_version = 0
        self._fence = (0, 0)

    def attach(self) -> None:
        """Follow lives and leaders from now on."""
        lives, leadership = self._lives, self._member.leadership
        self._locks.lives = lives
        lives.before_serving.append(self._read_book)
        lives.on_begin.append(self._sessions.schema_changes.resume)
        lives.on_end.insert(0, self._end_life)
        lives.on_barred.append(self._on_barred)
        lives.on_call(CATALOG, self._on_question)
        leadership.on_begin.append(self._begin_keeping)
        leadership.on_end.append(self._end_keeping)
        self._metadata.on_catalog_change.append(self._on_catalog_change)
        self._metadata.on_cluster_change.append(lambda _: self._on_cluster_change())
        self._member.transport.on_message(BOOK, self._on_message)
        self._transactions.lock_waits.tables.append(
            lambda: [self._locks.keeper.locks] if self._locks.keeper else []
        )
        self._member.supervisor.repeat("book", TICK_SECONDS, self._tick)
        self._temporary.run()

    # This process's life

    async def _read_book(self, life: int) -> None:
        if self._locks.book is None:
            self._locks.book = BookClient(
                life,
                self._transactions.locks,
                self._schedule,
                self._send,
                self._catalog_index,
                self._transactions.lock_waits.releasing,
            )
            self._sessions.allocate_id.use_range(0, 0)
            if self._early is not None:
                self._locks.book.on_letter(*self._early)
        await self._locks.book.read

    def _end_life(self) -> None:
        book, self._locks.book = self._locks.book, None
        self._sessions.schema_changes.stop()
        if book is not None:
            book.close()

    def _on_barred(self, node_id: int, _life: int) -> None:
        self._temporary.on_barred(node_id)
        if self._locks.keeper is not None:
            self._sessions.schema_changes.resume()

    # As the leader

    def _begin_keeping(self) -> None:
        if self._lives.is_on:
            keeper = self._locks.keeper = BookKeeper(
                self._metadata.cluster.applied_index,  # Each leader begins with an entry.
                self._schedule,
                self._send_to_life,
                self._catalog_index,
                lambda: self._metadata.catalog.next_id,
            )
            keeper.locks.on_wait = self._transactions.lock_waits.note_wait
            keeper.locks.names = self._transactions.locks.names
            self._fence = self._metadata.cluster.fence
            self._follow_lives()
        self._sessions.schema_changes.resume()

    def _end_keeping(self) -> None:
        keeper, self._locks.keeper = self._locks.keeper, None
        if keeper is None:
            self._sessions.schema_changes.stop()
        else:
            keeper.close()

    def _on_cluster_change(self) -> None:
        if self._lives_version != self._metadata.cluster.lives_version:
            self._lives_version = self._metadata.cluster.lives_version
            self._schedule.soon(self._follow_lives)

    def _follow_lives(self) -> None:
        # A life that began under a later leader must not read this one's book.
        if self._locks.keeper is not None and self._metadata.cluster.fence == self._fence:
            self._locks.keeper.follow_lives(self._lives.living().values())

    def _tick(self) -> None:
        if self._locks.book is not None:
            self._locks.book.tick()
        if self._locks.book is not None and self._locks.book.is_awaited:
            # Asking renews the lease, by which a silent leader of sleeping groups is found out.
            _ = self._lives.may_serve
        if self._locks.keeper is not None:
            for life in sorted(self._locks.keeper.take_awaited_lives()):
                self._lives.suspect(life)

    # Letters

    def _catalog_index(self) -> int:
        return self._metadata.catalog.schema_version

    def _on_catalog_change(self, _catalog: CatalogSnapshot) -> None:
        if self._locks.book is not None:
            self._schedule.soon(self._locks.book.hear)

    def _send_to_life(self, letter: Letter) -> None:
        record = self._metadata.cluster.living.get(letter.life)
        if record is not None:
            self._send(record.node_id, letter)

    def _send(self, node_id: int, letter: Letter) -> None:
        if node_id == self._lives.node_id:
            self._on_letter(node_id, letter)
        elif (address := self._member.address_of(node_id)) is not None:
            self._member.transport.send(address, BOOK, encode_letter(letter))

    def _on_message(self, peer: Peer, payload: bytes) -> None:
        self._on_letter(peer.node_id, decode_letter(payload))

    def _on_letter(self, node_id: int, letter: Letter) -> None:
        if letter.is_for_keeper:
            if self._locks.keeper is not None:
                self._locks.keeper.on_letter(letter)
        elif self._locks.book is not None:
            self._locks.book.on_letter(node_id, letter)
        elif not letter.offset:
            self._early = node_id, letter

    # Questions

    async def _on_question(self, _node_id: int, _life: int, payload: bytes) -> bytes:
        return msgspec.msgpack.encode(await self._answer(q.questions.decode(payload)))

    async def _answer(self, question: q.CatalogQuestion) -> object:
        match question:
            case q.ProposeCommand():
                return await self._propose(question.command)
            case q.IsDeciding():
                router = self._transactions.router
                return router is not None and router.decisions.is_deciding(question.transaction_id)
            case q.WhoWrites():
                await self._lives.applied(question.index)
                return writers_here(self._transactions.locks, question.table_id)
            case q.CountSessions():
                return dict(Counter(each.database_id for each in self._sessions.all_sessions()))
            case q.ListBuilds():
                return self._sessions.schema_changes.rows()
            case _ as unreachable:
                assert_never(unreachable)

    async def _propose(self, command: bytes) -> int:
        replicator = self._transactions.replicator
        try:
            return await replicator.propose(METADATA_GROUP, command, decode_command(command))
        except (DiskFull, StatementCompletionUnknown):
            raise
        except SqlError as error:
            raise RemoteError("", error.message) from error
