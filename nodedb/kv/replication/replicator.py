"""The path of every write: appended to the log, flushed, committed, applied and acknowledged.

All groups of a process share one log, and one flush per replication cycle. ``propose`` queues an
entry. The cycle flushes the proposals together with what the peers' messages have appended. Then
the Raft cores (``cluster.multiraft``) say what may be sent and what is committed, so that it can be
applied and acknowledged (PROTOCOL rules 21, 62). For a group's only voter, durable means committed,
so all of this happens in one event-loop iteration.

During bulk work and on a slow disk (``flush_policy``), the flush is a background job. Cycles then
go on without a flush of their own: a leader sends the entries that are being written, heartbeats
are answered, reads are confirmed, and whatever is durable and committed is applied. Peers' entries
join the log in memory. New proposals stay in the queue, where a full disk can still refuse them.

A waiter belongs to one (term, index), and yields the index once that very entry is applied here. It
fails with 40001 if another entry was applied in its place, with 40003 if the outcome is unknown
(rule 23), and with 53100 if the disk was full and certainly nothing was written. Any other failure
of the log or the engine stops the node through ``on_fatal``.

``nodedb.kv.replication.applier`` applies the committed entries.
"""

from __future__ import annotations

import logging
from random import Random
from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.errors import NotLeader, TransferInProgress
from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.multiraft.core import MultiRaft
from cluster.raft.amnesia import NOTHING_FORGOTTEN, Bound, Standing
from cluster.raft.config import RaftConfig
from cluster.raft.core import RaftCore
from cluster.raft.message import Configuration
from cluster.raft.state import LEADER
from nodedb.kv.fault_points import PassPlace, pass_none
from nodedb.kv.replication.applier import DISK_RETRY_SECONDS, Applier
from nodedb.kv.replication.batching import Batcher
from nodedb.kv.replication.flush_policy import FlushPolicy
from nodedb.kv.replication.log_retention import LONG_ENTRY_BYTES, LogRetention
from nodedb.kv.replication.outside import Nobody, Outside
from nodedb.kv.replication.proposal import Proposal, Proposed
from nodedb.kv.replication.proposal_outcomes import (
    leave_unknown,
    refuse,
    surely_not_applied,
    too_long,
)
from nodedb.kv.replication.regrouping import Regrouping
from nodedb.kv.replication.removal import remove_replica, settle_removal
from nodedb.kv.replication.replay import replay
from nodedb.kv.replication.replica import (
    CONFIGURATION_KEY,
    Replica,
    ReplicaLog,
    StateMachine,
    meta_space,
    stored_configuration,
)
from nodedb.kv.replication.withdrawal import Withdrawal, store_withdrawal, stored_withdrawal
from nodedb.runtime.errors import DamagedValue, StorageError, StorageFull
from nodedb.runtime.waiter import Waiter
from nodedb.storage.files.wal_format import ENTRY_BYTES_MAX
from nodedb.storage.snapshot_format import group_of_space
from nodedb.storage.snapshot_install import settle_log

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cluster.multiraft.message import Beat
    from cluster.raft.message import ConfChange, EntryId, Message
    from nodedb.kv.replication.engine_commits import EngineCommits
    from nodedb.runtime.timers import Timers
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

_LOGGER: Final = logging.getLogger("nodedb.replicator")
LOG_DELAY_ITERATIONS: Final = 4
"""The iterations that a batched entry waits: more than a frame does, so peers work meanwhile."""
REPLICATED_ENTRY_BYTES_MAX: Final = 48 * 1024 * 1024
"""An entry that goes to peers must fit into a frame of the transport, with room to spare."""
COMMIT_NEWS_SECONDS: Final = 0.05
"""A group that is written more often than this sends no messages only to tell of its commits."""


def _never(_group_id: int) -> bool:
    """Say that no peer can replace a replica."""
    return False


def _no_time() -> float:
    """Return the time of a node without peers, to which it means nothing."""
    return 0.0


def _nothing_forgotten(_group_id: int) -> Bound | None:
    """Say that a replica remembers all its promises."""
    return NOTHING_FORGOTTEN


def _spans_groups(bundle: list[Proposal]) -> bool:
    """Tell whether peers could commit a part of a bundle whose rest a crash here has lost."""
    return len({proposal.group_id for proposal in bundle}) > 1


class Replicator:
    """Orders, persists, replicates and applies the entries of all groups of a node."""

    core_type: type[RaftCore] = RaftCore

    def __init__(
        self,
        wal: Wal,
        engine: Engine,
        timers: Timers,
        on_fatal: Callable[[StorageError], None],
        pass_place: PassPlace = pass_none,
        *,
        node_id: int = 1,
        config: RaftConfig | None = None,
        now: Callable[[], float] = _no_time,
        seed: int = 0,
        outside: Outside | None = None,
    ) -> None:
        """``now`` is a fresh boot-time clock in seconds (PROTOCOL rule 37).

        ``seed`` chooses the election timeouts: all groups of a node draw the same ones, so that one
        node tends to win them all after its predecessor. ``pass_place`` is for crash tests: called
        at places of ``nodedb.kv.fault_points``.
        """
        self.node_id = node_id
        self.config = config or RaftConfig()
        self.now = now
        self._seed = seed
        self._outside: Outside = outside or Nobody()
        self._has_peers = outside is not None
        self._pass = pass_place
        self._wal = wal
        self._engine = engine
        self._timers = timers
        self._on_fatal = on_fatal
        self.bound_of: Callable[[int], Bound | None] = _nothing_forgotten
        """What a group's replica may have promised and forgotten; None makes it abstain."""
        self.raft = MultiRaft(node_id, self.config, now())
        self.replicas: dict[int, Replica] = {}
        self._pending: list[Proposal] = []
        self._bundles: list[list[Proposal]] = []
        """The pending proposals that must be appended together or not at all."""
        self._batcher = Batcher(timers, now, self._flush_batch, LOG_DELAY_ITERATIONS)
        self._has_several_groups = False
        self._closers: list[Callable[[], None]] = []
        self._is_cycle_due = False
        self._is_retry_due = False
        self.flush_policy = FlushPolicy()
        self._regrouping = Regrouping(timers, self.flush)
        self._writer_count = 0
        """The proposals of the flush under way, if their writers are to be waited for after it."""
        self.flush_seconds: Callable[[], float] = _no_time
        """Tells how long the last flush took, if anybody measures that."""
        self._after_flush: list[tuple[int, Callable[[], None]]] = []
        """What is to be called once the log has got past a batch, or has no job any more."""
        self._stopped = False
        self._reads: dict[int, Waiter[bool]] = {}
        self._read_number = 0
        self.can_replace: Callable[[int], bool] = _never
        """Tells whether peers can replace a group's replica. If not, a torn one stops the node."""
        self.on_torn: Callable[[int, str], None] = lambda _group_id, _reason: None
        self.retention = LogRetention(wal, engine)
        self.applier = Applier(
            wal,
            engine,
            timers,
            node_id=node_id,
            now=lambda: self.now(),  # noqa: PLW0108  tests replace it
            replicas=self.replicas,
            retention=self.retention,
            has_peers=self._has_peers,
            pass_place=pass_place,
            on_failure=self._fail,
            on_slices_end=self._tell_peers_side,
            on_damage=self._tear,
        )
        self.flush_count = 0
        self.entry_count = 0
        self.flushed_bytes = 0
        engine.before_commit(self.save)
        wal.jobs.on_end = engine.jobs.on_end = self._on_job_end

    # Groups

    def start_group(
        self,
        group_id: int,
        machine: StateMachine,
        configuration: Configuration | None = None,
    ) -> None:
        """Start this node's replica of a group from what the engine and the log have of it.

        ``configuration`` is that of a replica that is new here; the default is this node alone. A
        group's only voter applies its whole log at once, another what it knows to be committed.
        """
        floor = settle_removal(self._wal, self._engine, group_id)
        settle_log(self._wal, self._engine, group_id)
        stored = stored_configuration(self._engine, group_id)
        withdrawal = stored_withdrawal(self._engine, group_id)
        if stored is None and withdrawal is not None:
            stored = Configuration((), ())  # The state is lost; the log may name the members.
        elif stored is None:
            stored = configuration or Configuration((self.node_id,), ())
            encoded = msgspec.msgpack.encode(stored)
            meta_space(self._engine, group_id).put(CONFIGURATION_KEY, encoded)
            self.applier.note_unsaved()
        applied_index, _ = self._engine.applied(group_id)
        if withdrawal is not None:
            applied_index = max(applied_index, self._wal.first_index(group_id) - 1)
        elif stored.voters == (self.node_id,):
            try:
                applied_index, byte_count = replay(
                    self._wal, self._engine, group_id, machine, self._pass
                )
            except BaseException:
                self._engine.abandon()
                raise
            self.applier.note_unsaved(byte_count)
        log = ReplicaLog(self._wal, group_id)
        core = self.core_type(
            config=self.config,
            group_id=group_id,
            node_id=self.node_id,
            log=log,
            configuration=stored_configuration(self._engine, group_id) or stored,
            applied_index=applied_index,
            random=Random(self._seed),
            now=self.now(),
            bound=self.bound_of(group_id),
            floor=floor,
            wants_snapshot=withdrawal is not None,
        )
        meta = meta_space(self._engine, group_id)
        started = self.replicas[group_id] = Replica(group_id, machine, core, log, meta)
        started.withdrawal = withdrawal
        started.is_torn = withdrawal is not None and not withdrawal.is_usable
        self.raft.add(core)
        if group_id > FIRST_DATA_GROUP:
            self._has_several_groups = True
            self.decouple_groups()
            # Statements do wait for their own replica of the first group, which has system rows.
            core.commit_news_seconds = COMMIT_NEWS_SECONDS
        self.applier.note_unsaved()

    def decouple_groups(self) -> None:
        """Let a follower apply rows a little later, because strong reads ask the leaders now.

        Peers learn of the groups' commits in any order, so nothing relies on one. Timestamps and
        leases must not wait for the rows of a long transaction.
        """
        self.applier.are_groups_independent = self._has_peers
        for replica in self.replicas.values():
            replica.core.tells_commit_sparingly = replica.group_id != METADATA_GROUP

    def remove_group(self, group_id: int, floor: EntryId) -> bool:
        """Remove a replica that is no member as of a committed entry; False: not just now."""
        replica = self.replicas[group_id]
        assert replica.core.last_promised() <= floor, (group_id, floor)
        is_busy = replica.core.is_leader or replica.is_installing or self.is_amid_entry(group_id)
        if is_busy or self._stopped or self._bundles or replica.core.has_output:
            return False
        del self.replicas[group_id]
        self.raft.remove(group_id)
        self.applier.forget(replica)
        try:
            store_withdrawal(self._engine, group_id, None)
            remove_replica(self._wal, self._engine, group_id, floor)
        except StorageError as error:
            self._fail(error)
        self._run_cycle()
        leave_unknown(replica.take_proposed(), "this node has left its group meanwhile")
        for _, waiter in replica.reads:
            waiter.set_result(False)
        return True

    def withdraw(self, group_id: int, withdrawal: Withdrawal | None = None) -> None:
        """Stop serving from a replica; with a ``withdrawal``, until a snapshot has replaced it.

        It calls nobody back. Without a ``withdrawal`` it leaves the engine alone, as a read needs.
        """
        replica = self.replicas[group_id]
        if withdrawal is not None and (replica.withdrawal is None or replica.withdrawal.is_usable):
            replica.withdrawal = withdrawal
            store_withdrawal(self._engine, group_id, withdrawal)
            self._timers.soon(self._commit_between_entries)
        self.raft.touch(group_id).withdraw(self.now(), wants_snapshot=withdrawal is not None)
        self._run_cycle()

    def _commit_between_entries(self) -> None:
        if not self.applier.may_stand_still():
            self._timers.later(DISK_RETRY_SECONDS, self._commit_between_entries)
        elif not self._stopped:
            self.commit()

    def resume(self, group_id: int) -> None:
        """Serve from a withdrawn replica again, with the state that it has."""
        replica = self.replicas[group_id]
        assert not replica.is_torn, group_id
        if replica.withdrawal is not None:
            replica.withdrawal = None
            store_withdrawal(self._engine, group_id, None)
            self._timers.soon(self._commit_between_entries)
        self.raft.touch(group_id).resume(self.now())
        self._run_cycle()

    def _tear(self, damage: DamagedValue) -> bool:
        """Withdraw the replica that could not finish an entry; False if nobody can replace it."""
        group_id = group_of_space(damage.space)
        if group_id is None or not self.can_replace(group_id):
            return False
        replica = self.replicas[group_id]
        replica.is_torn = True
        replica.core.on_applied(replica.applied_index)
        reason = f"an entry met a {damage}"
        self.withdraw(group_id, Withdrawal(reason))
        self.on_torn(group_id, reason)
        return True

    def reconfigure(self, config: RaftConfig) -> None:
        """Go on with other timeouts: each replica's next deadline is made of them."""
        self.config = config
        self.raft.reconfigure(config)

    def applied_index(self, group_id: int) -> int:
        """Return the index of the last applied entry."""
        return self.replicas[group_id].applied_index

    def term(self, group_id: int) -> int:
        """Return the group's current term."""
        return self.replicas[group_id].core.term

    # Proposals

    def ensure_free_space(self, byte_count: int) -> int:
        """Refuse (53100) a statement for which there is no space; return how much is left."""
        return self.retention.ensure(byte_count, self.node_id)

    def propose(self, group_id: int, payload: bytes, value: Any) -> Waiter[int]:
        """Queue an entry for the next flush; the waiter gives its index once it is applied.

        ``value`` is what ``payload`` encodes. The waiter fails as the module says. Raises
        ConfigurationLimitExceeded (53400) for what does not fit into one entry of the log.
        """
        self.check_size(payload)
        waiter: Waiter[int] = Waiter()
        if not self._is_cycle_due:
            self._is_cycle_due = True
            self._timers.soon(self.flush)
        self._pending.append(Proposal(group_id, payload, value, waiter))
        return waiter

    def propose_batched(self, group_id: int, payload: bytes, value: Any) -> Waiter[int]:
        """Propose an entry, but delay the flush by a few iterations so that others can share it."""
        self.check_size(payload)
        waiter: Waiter[int] = Waiter()
        self._pending.append(Proposal(group_id, payload, value, waiter))
        self._batcher.join()
        return waiter

    def propose_together(self, entries: Sequence[tuple[int, bytes, Any]]) -> list[Waiter[int]]:
        """Queue entries of several groups for one batch of the log: all get in, or none does."""
        for _, payload, _ in entries:
            self.check_size(payload)
        waiters = [self.propose(*entry) for entry in entries]
        if len(entries) > 1:
            self._bundles.append(self._pending[-len(entries) :])
        return waiters

    def batch_backlog(self, has_backlog: Callable[[], bool]) -> None:
        """Also delay a flush while requests that have arrived wait for their iteration."""
        self._batcher.has_backlog = has_backlog

    def before_flush(self, close: Callable[[], None]) -> None:
        """Have something called once, at the last moment at which it can propose for a flush."""
        self._closers.append(close)
        self._batcher.begin()

    def check_size(self, payload: bytes) -> None:
        """Raise ConfigurationLimitExceeded (53400) for what does not fit into one entry.

        Raise DiskFull (53100) if there is no disk space to apply it.
        """
        limit = REPLICATED_ENTRY_BYTES_MAX if self._has_peers else ENTRY_BYTES_MAX
        if len(payload) > limit:
            raise too_long(len(payload), limit)
        if len(payload) > LONG_ENTRY_BYTES:
            self.retention.check_entry(payload)

    def in_flight(self, group_id: int) -> list[Any]:
        """Return the unapplied proposals in order, except one being applied in slices."""
        replica = self.replicas[group_id]
        values = [proposed.value for proposed in replica.proposed]
        values += [p.value for p in self._pending if p.group_id == group_id]
        return values

    # Peers. Nothing of this is called on a standalone node.

    def receive(self, messages: list[Message]) -> None:
        """Process a peer's messages. What they append is flushed in the next cycle."""
        if self._stopped:
            return
        now = self.now()
        try:
            for message in messages:
                self.raft.step(message, now)
        except Exception as error:  # noqa: BLE001  the end of the node, not of the peer's connection
            self._stop_for(error, "a message could not be taken")
        if self._has_several_groups and self._wal.needs_flush:
            self._batcher.begin()  # Other leaders' entries may be about to come.
        else:
            self._run_cycle()

    def receive_beat(self, beat: Beat) -> None:
        """Process a peer's beat."""
        if self._stopped:
            return
        self.raft.on_beat(beat, self.now())
        if self.raft.has_work:
            self._run_cycle()

    def tick(self) -> None:
        """Let time pass for the groups' cores."""
        if self._stopped:
            return
        self.applier.watch_jobs(self.now(), self.flush_seconds())
        raft = self.raft
        try:
            beats = raft.tick(self.now())
        except Exception as error:  # noqa: BLE001  the end of the node
            self._stop_for(error, "time could not pass")
            return
        for node_id, beat in beats:
            self._outside.send_beat(node_id, beat)
        if raft.has_work or self._wal.needs_flush:
            self.flush()
        else:
            if raft.has_awake:
                self._note_roles()
            self._outside.on_cycle()

    def read_index(self, group_id: int) -> Waiter[bool]:
        """Have a quorum confirm that this node leads; False if it does not.

        Done once everything that was acknowledged before is applied here.
        """
        waiter: Waiter[bool] = Waiter()
        core = self.raft.touch(group_id) if group_id in self.replicas else None
        if core is None or not core.is_leader or core.is_withdrawn or self._stopped:
            waiter.set_result(False)
            return waiter
        self._read_number += 1
        self._reads[self._read_number] = waiter
        core.read_index(self._read_number, self.now())
        self._run_cycle()
        return waiter

    def follow_commit(self, group_id: int, term: int, index: int) -> Waiter[bool]:
        """Apply up to an entry that a term's leader has applied, without awaiting its heartbeat.

        The result is False if the replica is removed first.
        """
        waiter: Waiter[bool] = Waiter()
        self.replicas[group_id].reads.append((index, waiter))
        if not self._stopped:
            self.raft.touch(group_id).learn_commit(term, index)
            self._run_cycle()
        return waiter

    def propose_conf_change(self, group_id: int, change: ConfChange) -> None:
        """Begin a change of a group's members. Raises NotLeader, ConfChangeInFlight."""
        self.raft.touch(group_id).propose_conf_change(change)
        self._run_cycle()

    def transfer_leadership(self, group_id: int, target: int) -> None:
        """Ask a peer to take over a group that this node leads."""
        self.raft.touch(group_id).transfer_leadership(target, self.now())
        self._run_cycle()

    def probe_disk(self) -> None:
        """Have the log flushed, so that ``flush_seconds`` is fresh. It repeats what the log has."""
        if not (self._stopped or self._wal.jobs.is_waiting or self._wal.needs_flush):
            log = self.replicas[METADATA_GROUP].log
            log.set_hard_state(log.hard_state())
            self.applier.note_local_change(1)  # The log is recycled after the engine's commits.
            self._run_cycle()

    def standings(self) -> Waiter[dict[int, Standing]]:
        """Find where the replicas stand, once all that they have sent so far is durable."""
        waiter: Waiter[dict[int, Standing]] = Waiter()

        def answer() -> None:
            waiter.set_result({key: each.core.standing() for key, each in self.replicas.items()})

        if self._wal.jobs.is_waiting:
            self._after_flush.append((self._wal.sequence, answer))
        else:
            answer()
        return waiter

    def on_peer_unreachable(self, node_id: int) -> None:
        """Note that messages to a peer were lost."""
        for group_id, replica in self.replicas.items():
            if replica.core.is_leader:
                self.raft.touch(group_id).on_peer_unreachable(node_id)
        self._run_cycle()

    def on_node_suspected(self, node_id: int) -> None:
        """Wake the quiescent groups that a node leads which is said to be gone."""
        self.raft.on_node_lost(node_id, self.now())
        if self.raft.has_work:
            self._run_cycle()

    def on_connection_closed(self, node_id: int) -> None:
        """Have the groups that a node leads elect as soon as its leases allow."""
        self.raft.on_connection_closed(node_id, self.now())
        if self.raft.has_work:
            self._run_cycle()

    def wake_all(self) -> None:
        """Wake every quiescent group."""
        self.raft.wake_all(self.now())
        if self.raft.has_work:
            self._run_cycle()

    def end_abstention(self, group_id: int, bound: Bound) -> None:
        """Let a group's replica, if there is one, take part within a bound."""
        if group_id in self.replicas and not self._stopped:
            self.raft.touch(group_id).end_abstention(bound)
            self._run_cycle()

    def on_snapshot_result(self, group_id: int, node_id: int, index: int, *, ok: bool) -> None:
        """Note the end of ``Outside.send_snapshot``."""
        self.raft.touch(group_id).on_snapshot_result(node_id, index, ok=ok)
        self._run_cycle()

    def is_amid_entry(self, group_id: int) -> bool:
        """Tell whether one of the group's entries is being applied in slices."""
        return self.applier.is_amid_entry(group_id)

    def begin_install(self, group_id: int) -> None:
        """Stop applying to a group whose state is about to be replaced by a snapshot.

        Not amid an entry, nor while another snapshot is being installed.
        """
        assert not self.is_amid_entry(group_id)
        replica = self.replicas[group_id]
        assert not replica.is_installing
        replica.is_installing = True
        self.applier.forget(replica)

    def cancel_install(self, group_id: int) -> None:
        """Go on with the state there is: the snapshot could not be loaded."""
        replica = self.replicas[group_id]
        replica.is_installing = False
        self.raft.touch(group_id)
        self._run_cycle()

    def finish_install(self, group_id: int, index: int, term: int) -> None:
        """Go on with a group whose state the engine has replaced, durably, by a snapshot's.

        A log that holds the snapshot's last entry stays: what is behind it may have been
        acknowledged while the snapshot was on its way (Raft paper, figure 13, step 6). Any other is
        reset, and what this node had proposed to the group and not seen applied has an unknown
        outcome.
        """
        replica = self.replicas[group_id]
        replica.is_installing = False
        replica.applied_index = index
        core = self.raft.touch(group_id)
        lost: list[Waiter[int]] = []
        done: list[tuple[Waiter[int], int]] = []
        overwritten: list[Waiter[int]] = []
        try:
            configuration = stored_configuration(self._engine, group_id)
            assert configuration is not None, "a snapshot carries the configuration"
            if self._wal.term_at(group_id, index) == term:
                core.on_snapshot_matched(index, self.now())
                if replica.withdrawal is not None:
                    core.on_state_replaced(configuration)
                replica.set_aside(0, index)
                self.applier.settle_aside(replica, done, overwritten)
            else:
                self._wal.reset(group_id, index, term)
                lost = replica.take_proposed()
                core.on_snapshot_installed(index, term, configuration, self.now())
            if core.is_withdrawn:
                replica.is_torn = False
                self.resume(group_id)
        except Exception as error:  # noqa: BLE001  the end of the node
            self._stop_for(error, "the log could not follow a snapshot")
        self._run_cycle()
        for waiter, applied_index in done:
            waiter.set_result(applied_index)
        surely_not_applied(overwritten)
        leave_unknown(lost, "a snapshot has replaced the log that it was in")

    def _run_cycle(self) -> None:
        if not self._is_cycle_due:
            self._is_cycle_due = True
            self._timers.soon(self.flush)

    # The replication cycle

    def _flush_batch(self) -> None:
        if not self._wal.jobs.is_waiting:
            self._close_entries()
        self.flush()

    def _close_entries(self) -> None:
        self._is_cycle_due = True  # It is this one.
        while self._closers:
            try:
                self._closers.pop()()
            except Exception as error:  # noqa: BLE001  the end of the node
                self._stop_for(error, "the entries of a replication cycle could not be built")

    def flush(self) -> None:
        """Make everything appended durable, send, apply in order, and wake the proposers.

        While the log cannot be written, do only what needs no write; ``_on_job_end`` has the rest.
        """
        if self._wal.jobs.is_waiting or (
            self._regrouping.awaited_count and self._regrouping.holds(len(self._pending))
        ):
            self._is_cycle_due = False
            if self.raft.has_work and not self._stopped:
                self._finish_cycle()
            return
        # A cycle that only applies goes first: what follows from that shares the next flush.
        if self._closers and (self._pending or self._wal.needs_flush):
            self._close_entries()
        self._is_cycle_due = False
        proposals = self._pending
        if self._stopped or not (proposals or self.raft.has_work or self._wal.needs_flush):
            return
        if proposals:
            self._pending = []
        self._write(proposals)

    def _write(self, proposals: list[Proposal]) -> None:
        wal = self._wal
        full: StorageFull | None = None
        refused: list[Waiter[int]] = []
        try:
            mark = wal.mark()
            try:
                bundles = self._bundles
                refused = self._append(proposals)
                byte_count = wal.pending_bytes
                if wal.needs_flush and self.flush_policy.is_job(
                    byte_count, self.flush_seconds(), is_disk_busy=self._engine.jobs.is_pressing
                ):
                    self._begin_flush(len(proposals), bundles)
                else:
                    wal.flush()
            except StorageFull as error:
                wal.discard(mark)
                full = error
                byte_count = 0
        except StorageError as error:
            self._fail(error, [p.waiter for p in proposals])
            return
        except Exception as error:
            # What became of the entries is unknown, so nothing may follow them.
            failure = StorageError(f"the log could not be written: {error!r}")
            self._fail(failure, [p.waiter for p in proposals])
            raise
        if full is not None:
            self._take_back(proposals, full)
            return
        if byte_count:
            self.flushed_bytes += byte_count
            self.flush_count += 1
            self.entry_count += len(proposals)
        self._finish_cycle()
        if refused:
            surely_not_applied(refused)

    def _begin_flush(self, proposal_count: int, bundles: list[list[Proposal]]) -> None:
        self._wal.begin_flush(is_sendable=not any(_spans_groups(bundle) for bundle in bundles))
        # With peers an entry stands for many commits, and a flush's end wakes nobody yet.
        if self.flush_policy.is_slow and self._wal.jobs.is_waiting and not self._has_peers:
            self._writer_count = proposal_count - sum([len(bundle) - 1 for bundle in bundles])

    def _on_job_end(self, error: Exception | None) -> None:
        if self._stopped:
            return
        if error is not None:
            self._stop_for(error, "the disk could not be written")
            return
        wal, due = self._wal, self._after_flush
        while due and (due[0][0] < wal.sequence or not wal.jobs.is_waiting):
            due.pop(0)[1]()
        if self._writer_count and not wal.jobs.is_waiting:
            self._regrouping.begin(self._writer_count + len(self._pending), self.flush_seconds())
            self._writer_count = 0
        if wal.needs_flush:
            self.flush()  # The disk takes the peers' next entries while these are being applied.
        elif self.raft.has_work:
            self._finish_cycle()
        self.applier.on_job_end()
        if self._closers:
            self._batcher.begin()
        self._run_cycle()

    def _append(self, proposals: list[Proposal]) -> list[Waiter[int]]:
        """Append proposals to the log; returns the waiters of those that their group refused."""
        refused: list[Waiter[int]] = []
        if self._bundles:
            bundles, self._bundles = self._bundles, []
            for bundle in bundles:
                for proposal in bundle:
                    core = self.replicas[proposal.group_id].core
                    if not core.is_leader or core.transferring_to:
                        refused += [each.waiter for each in bundle]
                        break
            if refused:
                proposals = [each for each in proposals if each.waiter not in refused]
        propose = self.raft.propose
        for proposal in proposals:
            group_id, payload, waiter = proposal.group_id, proposal.payload, proposal.waiter
            try:
                term, index = propose(group_id, payload)
            except (NotLeader, TransferInProgress):
                refused.append(waiter)
                continue
            replica = self.replicas[group_id]
            if replica.proposed and replica.proposed[-1].at >= index:
                # From an earlier time as the leader; others have truncated the log since.
                replica.set_aside(index)
            replica.proposed.append(Proposed(index, term, proposal.value, waiter, len(payload)))
        return refused

    def _take_back(self, proposals: list[Proposal], error: StorageFull) -> None:
        """Refuse proposals that the disk has no space for; nothing of them is in the log.

        What peers' messages appended stays pending, unanswered, until there is space.
        """
        refused = {id(proposal.waiter) for proposal in proposals}
        for replica in self.replicas.values():
            proposed = replica.proposed
            if proposed and id(proposed[-1].waiter) in refused:
                while proposed and id(proposed[-1].waiter) in refused:
                    proposed.pop()
                replica.core.on_proposals_discarded()
        if not self._wal.needs_flush:
            self._finish_cycle()
        else:
            if not self._is_retry_due:
                self._is_retry_due = True
                self._timers.later(DISK_RETRY_SECONDS, self._retry)
            self._tell_peers_side()
        refuse([proposal.waiter for proposal in proposals], error)

    def _retry(self) -> None:
        self._is_retry_due = False
        self._run_cycle()

    def _finish_cycle(self) -> None:
        """Send messages, confirm reads and apply entries, as far as the log's state allows."""
        replicas, applier, wal = self.replicas, self.applier, self._wal
        try:
            if wal.jobs.is_waiting or wal.needs_flush:
                output = self.raft.amid_flush(self.now())
            else:
                output = self.raft.after_flush(self.now())
        except Exception as error:  # noqa: BLE001  the end of the node
            self._stop_for(error, "the groups could not go on")
            return
        for node_id, messages in output.outbox.items():
            self._outside.send(node_id, messages)
        for group_id, node_id in output.snapshots:
            self._outside.send_snapshot(group_id, node_id)
        for group_id, context, index in output.read_states:
            waiter = self._reads.pop(context)
            if index < 0:
                waiter.set_result(False)
            else:
                replicas[group_id].reads.append((index, waiter))
        if output.committed:
            # Rows before the catalog: a definition never shows before rows that came with it.
            output.committed.sort(reverse=True)  # The metadata group's id is 0.
            for group_id, index in output.committed:
                if replicas[group_id].may_apply:
                    applier.committed.append((replicas[group_id], index))
        if self._engine.pages.may_miss:
            applier.fetch_ahead()
        if applier.is_due():
            applier.apply_committed([])
        self._tell_peers_side()

    def _tell_peers_side(self) -> None:
        if self._has_peers and not self._stopped:
            self._note_roles()
            self._outside.on_cycle()

    def _note_roles(self) -> None:
        for replica in self.replicas.values():
            if replica.reads or replica.was_leader is not (replica.core.role is LEADER):
                replica.note_role(self._timers)

    # The engine's commits

    @property
    def engine(self) -> Engine:
        """The engine that holds the replicas."""
        return self._engine

    @property
    def commit_count(self) -> int:
        """How often the engine was committed."""
        return self.applier.commit_count

    @property
    def engine_commits(self) -> EngineCommits:
        """Further statistics of the engine's commits."""
        return self.applier.commits

    @property
    def log_sequence(self) -> int:
        """The number of the log's last durable batch."""
        return self._wal.sequence

    @property
    def log_files(self) -> tuple[str, int]:
        """The log's folder, and the size of a segment."""
        return self._wal.files

    @property
    def blocked_by(self) -> object:
        """The disk job for which the event loop stands still, or None. Any thread may read it."""
        return self._wal.jobs.blocked_by or self._engine.jobs.blocked_by

    def note_local_change(self, byte_count: int) -> None:
        """Have a change of the engine without an entry (garbage collected) committed too."""
        self.applier.note_local_change(byte_count)

    def commit(self) -> None:
        """Commit the engine with each group's applied index, then release the obsolete log."""
        self.applier.commit()

    def save(self) -> None:
        """Save the state machines' counters. The engine calls this before each commit."""
        self.applier.save()

    # The end

    def _stop_for(self, error: Exception, trouble: str) -> None:
        """Stop the node: the cores or the log behind them have failed, their state is in doubt."""
        if isinstance(error, StorageError):
            self._fail(error)
        else:
            _LOGGER.error("%s", trouble, exc_info=error)
            self._fail(StorageError(f"{trouble}: {error!r}"))

    def _fail(self, error: StorageError, more: Sequence[Waiter[int]] = ()) -> None:
        if self._stopped:
            return
        amid_slices = self._stop()
        self._on_fatal(error)
        lost = [waiter for replica in self.replicas.values() for waiter in replica.take_proposed()]
        reads = list(self._reads.values())
        self._reads.clear()
        for replica in self.replicas.values():
            reads += [waiter for _, waiter in replica.reads]
            replica.reads.clear()
        # Completed twice is ignored: some are in both.
        leave_unknown([*lost, *amid_slices, *more], f"it may be in the write-ahead log: {error}")
        for read in reads:
            read.set_result(False)

    def close(self) -> None:
        """Flush, apply and commit what is pending; the log and engine are closed by their owner.

        After a failure of the log nothing more is flushed, but closing the engine still commits
        what it has applied.
        """
        if not self._stopped:
            self._wal.jobs.stop_waiting()
            self._engine.jobs.stop_waiting()
            self._on_job_end(None)
            self._regrouping.end()
            self._flush_batch()
            self.applier.finish_slices()
            self.commit()
        self._stop()

    def _stop(self) -> list[Waiter[int]]:
        """Stop for good, and return the waiters of the entries that are partly applied.

        The leases end here, so a request that is still waiting is refused when it resumes.
        """
        self._stopped = True
        for replica in self.replicas.values():
            replica.core.give_lease_up()
        return self.applier.stop()
