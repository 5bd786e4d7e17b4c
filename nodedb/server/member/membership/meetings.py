"""Meets the peers (``cluster.membership.marks``), and admits only the Raft batches of those met.

A batch for a peer that was met begins with this store's run id and the number of its last durable
log batch. So a peer remembers a mark that covers every vote and acknowledgement it has received.
Other batches leave without a mark, and the receiver holds those back until the two have met.

Peers that exchange no Raft messages hear of this store's progress by a call each second.
"""

from __future__ import annotations

import contextlib
import struct
from collections import deque
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from cluster.ids import METADATA_GROUP
from cluster.membership.lineage import Amnesia
from cluster.membership.marks import MarkBook, MarkMessage, StoreFault
from cluster.membership.message import STATE_CODES
from cluster.raft.log import last_match_candidate
from cluster.raft.message import EntryId
from cluster.transport.api import TransportError
from cluster.transport.methods import MARKED_RAFT, MARKS, RAFT
from nodedb.runtime.errors import StorageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.catalog import Topology
    from cluster.transport.api import Peer, Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.server.member.membership.store_memory import StoreMemory

STEP_SECONDS: Final = 0.25
TELL_SECONDS: Final = 1.0
SAVE_SECONDS: Final = 1.0
CALL_SECONDS: Final = 2.0
CALLS_MAX: Final = 3
HELD_MAX: Final = 8
"""The newest batches that are kept of a peer not yet met. Raft repeats what is dropped."""
_DECOMMISSIONED: Final = STATE_CODES["decommissioned"]
_MARK: Final = struct.Struct(">QQ")
_decoder: Final = msgspec.msgpack.Decoder(MarkMessage)


class Meetings:
    """Implements ``nodedb.server.member.raft.links.BatchGate``.

    ``start_again`` ends this run of the process, and ``refuse`` ends the process with a sentence.
    """

    def __init__(
        self,
        *,
        memory: StoreMemory,
        replicator: Replicator,
        metadata: MetadataState,
        transport: Transport,
        tasks: BackgroundTasks,
        own_address: str,
        topology: Callable[[], Topology],
        address_of: Callable[[int], str | None],
        deliver: Callable[[Peer, bytes | memoryview], None],
        start_again: Callable[[], None],
        refuse: Callable[[str], None],
    ) -> None:
        self._memory = memory
        self._replicator = replicator
        self._topology = topology
        self._metadata = metadata
        self._transport = transport
        self._tasks = tasks
        self._address_of = address_of
        self._deliver = deliver
        self._start_again = start_again
        self._refuse = refuse
        self._book = MarkBook(memory.known, own_address)
        self._book.may_have_epoch = replicator.replicas[METADATA_GROUP].core.is_leader
        self._run_id = memory.lineage().runs[-1].run_id
        self._is_over = False
        self._held: dict[int, deque[tuple[Peer, bytes]]] = {}
        self._calling: set[str] = set()
        self._called_at: dict[int, float] = {}
        self._told: dict[int, tuple[int, bool]] = {}
        """By peer: the batch number of the last call, and whether the store had amnesia then."""
        self._first_terms = {each: replicator.term(each) for each in replicator.replicas}
        self._first_entries = self._last_entries()
        self._parted_with: dict[int, dict[int, EntryId]] = {}
        """By peer, this node's last entries when it lost that peer."""
        self.troubles: dict[int, str] = {}
        """Why peers abstain, as they have last said."""

    def attach(self) -> None:
        """Begin to meet the peers."""
        self._transport.on_call(MARKS, self._on_call)
        self._transport.on_message(RAFT, self._on_unmarked)
        self._transport.on_message(MARKED_RAFT, self._on_marked)
        self._transport.on_peer_lost(self._on_peer_lost)
        self._tasks.repeat("meetings", STEP_SECONDS, self._step)
        self._tasks.repeat("marks", SAVE_SECONDS, self.save)
        self._step()

    async def save(self) -> None:
        """Make the marks durable. On a full disk the older ones stay, which are still true."""
        with contextlib.suppress(StorageError):
            await self._memory.save_marks(self._book.remembered())

    def addresses(self) -> dict[int, str]:
        """Return the addresses of the peers that are met."""
        return {node_id: address for node_id, (_, address) in self._book.met.items()}

    def end_run(self, amnesia: Amnesia, seen_incarnation: int = 0) -> None:
        """Take no further part in this run, and start again with amnesia."""
        if self._is_over:
            return
        self._is_over = True
        try:
            self._memory.forget(amnesia, seen_incarnation)
        except StorageError as error:
            self._refuse(f'the store in "{self._memory.path}" {amnesia.reason}; {error}')
        else:
            self._start_again()

    # Raft batches

    def send(self, node_id: int, address: str, batch: bytes) -> bool:
        """Send a batch of Raft messages; False if it was dropped."""
        if self._is_over:
            return False
        if node_id not in self._book.met:
            return self._transport.send(address, RAFT, batch)
        mark = _MARK.pack(self._run_id, self._replicator.log_sequence)
        return self._transport.send(address, MARKED_RAFT, mark + batch)

    def _on_marked(self, peer: Peer, payload: bytes) -> None:
        if len(payload) < _MARK.size or self._is_over:
            return
        run_id, sequence = _MARK.unpack_from(payload)
        if self._book.admits(peer.node_id, run_id, sequence):
            self._deliver(peer, memoryview(payload)[_MARK.size :])
        else:
            self._hold(peer, payload[_MARK.size :])

    def _on_unmarked(self, peer: Peer, payload: bytes) -> None:
        if not self._is_over:
            self._hold(peer, payload)

    def _hold(self, peer: Peer, batch: bytes) -> None:
        self._held.setdefault(peer.node_id, deque(maxlen=HELD_MAX)).append((peer, batch))
        self._call(peer.node_id, peer.address)

    # Meeting

    def _step(self) -> None:
        """Call each member that is not met, and the one that has longest not heard the news."""
        self._note_elections()
        now = self._replicator.now()
        news = self._news()
        due: list[tuple[float, int, str]] = []
        for record in self._topology().nodes:
            node_id = record.node_id
            called_at = self._called_at.get(node_id, now - TELL_SECONDS)
            address = self._address_of(node_id)
            is_peer = node_id != self._replicator.node_id and record.state != _DECOMMISSIONED
            if not is_peer or address is None or now < called_at + TELL_SECONDS:
                continue
            if node_id in self._book.met:
                if self._told.get(node_id) != news:
                    due.append((called_at, node_id, address))
            else:
                self._call(node_id, address)
        if due:
            self._call(*min(due)[1:])

    def _news(self) -> tuple[int, bool]:
        return self._replicator.log_sequence, self._memory.amnesia is not None

    def _call(self, node_id: int, address: str) -> None:
        if node_id and address not in self._calling and not self._is_over:
            self._calling.add(address)
            self._called_at[node_id] = self._replicator.now()
            self._tasks.start("meeting", self._meet(node_id, address))

    async def _meet(self, node_id: int, address: str) -> None:
        """Call until each side has confirmed what the other remembers."""
        try:
            for _ in range(CALLS_MAX):
                news, request = self._news(), self._message_for(node_id)
                payload = await self._transport.call(address, MARKS, request, CALL_SECONDS)
                answer = _decoder.decode(payload) if payload else None
                if answer is None or not self._take(node_id, answer):
                    return
                if answer.remembered is not None and answer.remembered.run_id == self._run_id:
                    self._told[node_id] = news
                    if node_id in self._book.met:
                        return
        except TransportError:
            return
        finally:
            self._calling.discard(address)

    async def _on_call(self, peer: Peer, payload: bytes) -> bytes:
        """Answer a peer. The answer is empty if it has called another node's old address."""
        message = _decoder.decode(payload)
        if message.recipient != self._replicator.node_id or not peer.node_id:
            return b""
        self._take(peer.node_id, message)
        return self._message_for(peer.node_id)

    def _message_for(self, node_id: int) -> bytes:
        cluster = self._metadata.cluster
        record, epoch = cluster.nodes.get(node_id), cluster.epochs.get(node_id)
        message = replace(
            self._book.message_for(node_id, self._memory.lineage()),
            registered=0 if record is None else record.incarnation,
            leased=0 if epoch is None else epoch.incarnation,
        )
        return msgspec.msgpack.encode(message)

    def _take(self, node_id: int, message: MarkMessage) -> bool:
        """Take a peer's message, and tell whether this run goes on."""
        if self._is_over:
            return False
        self._note_elections()
        last_entries = self._parted_with.get(node_id, self._first_entries)
        fault = self._book.take(node_id, message, self._memory.lineage(), last_entries)
        if fault is not None:
            self._act_on(fault)
            return False
        if self._book.met.get(node_id) == (message.mark.run_id, message.address):
            self._book.may_have_epoch = True
            self.troubles[node_id] = message.trouble
            for peer, batch in self._held.pop(node_id, ()):
                if (peer.incarnation, peer.address) == (message.mark.incarnation, message.address):
                    self._deliver(peer, batch)
        return True

    def _act_on(self, fault: StoreFault) -> None:
        if fault.kind == "copied":
            self._is_over = True
            self._refuse(
                f'the store in "{self._memory.path}" {fault.reason}: stop one of the two, '
                "or move this store aside and join as a new node"
            )
        elif fault.kind == "diverged":
            self.end_run(Amnesia(fault.reason, "state"))
        else:
            self.end_run(Amnesia(fault.reason, forked=fault.forked), fault.seen_incarnation)

    def _on_peer_lost(self, address: str) -> None:
        """Meet it again, since it may come back on another store."""
        for node_id, met_at in self.addresses().items():
            if address in (met_at, self._address_of(node_id)):
                del self._book.met[node_id]
                self._parted_with[node_id] = self._last_entries()

    # What a fork is recognised by

    def _last_entries(self) -> dict[int, EntryId]:
        """Return each log's last entry. One that is being flushed may be acknowledged already."""
        found: dict[int, EntryId] = {}
        for group_id, replica in self._replicator.replicas.items():
            index = replica.log.sendable_index()
            found[group_id] = EntryId(replica.log.term_at(index) or 0, index)
        return found

    def _note_elections(self) -> None:
        """Record, once for each group, a leader that has had this run's vote."""
        elected = self._memory.lineage().runs[-1].elected
        found: dict[int, EntryId] = {}
        for group_id, replica in self._replicator.replicas.items():
            core, log = replica.core, replica.log
            if (
                group_id not in elected
                and core.term > self._first_terms.get(group_id, 0)
                and core.voted_for == core.leader_id != 0
                and log.term_at(log.last_index()) == core.term
            ):
                before, _ = last_match_candidate(log, log.last_index(), core.term - 1)
                found[group_id] = EntryId(core.term, before + 1)
        if found:
            self._memory.note_elections(found)
