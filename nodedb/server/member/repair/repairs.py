"""Repairs this process's damaged replicas from their peers (docs/design/repair.md).

A damaged replica *withdraws*: it serves nothing, sends no snapshot and hands the lead over, but it
still appends to its log and votes. It resumes in one of four ways:

* *Mended*: a peer has sent each damaged value (``value_calls``).
* *Replaced*: the Raft core has asked the leader for a snapshot, and that is installed.
* *Postponed*: a peer is healthy, but no snapshot has begun. The next read withdraws it again.
* *Failed*: no peer can help. The damaged keys are *lost*, and reading them raises DamagedValue,
  which clients see as XX001. A replica that is in doubt as a whole never resumes in this way.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final, Literal

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from nodedb.kv.replication.withdrawal import Withdrawal
from nodedb.runtime.errors import ReplicaWithdrawn
from nodedb.server.member.repair.repair_reports import RepairOutcome, RepairReports
from nodedb.server.member.repair.value_calls import Place, ValueCalls
from nodedb.storage.snapshot_format import group_of_space

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.errors import DamagedValue
    from nodedb.runtime.tasks import BackgroundTasks
    from nodedb.server.member.raft.snapshots import SnapshotTransfers
    from nodedb.storage.engine import Engine
    from nodedb.txn.liveness.process import Liveness

_LOGGER: Final = logging.getLogger("nodedb.repairs")
PATIENCE_SECONDS: Final = 5.0
"""How long a replica with damaged values waits for a snapshot to begin."""
LOST_SECONDS: Final = 600.0
UNANSWERED_SECONDS: Final = 10.0
"""The two above: when a lost key is tried again, if all peers have answered and if not."""
MENDED_KEYS_MAX: Final = 64
"""More damage than this in one replica is repaired by a snapshot."""
_Finding = Literal["mended", "healthy elsewhere", "lost", "unanswered"]


class _Repair:
    """One replica's withdrawal, and the damaged keys that are not mended yet."""

    def __init__(self, now: float) -> None:
        self.places: list[Place] = []
        self.is_mending = False
        self.has_lost = False
        self.hopeful_at = now
        """When a snapshot was last seen arriving, or the repair began."""


class Repairs:
    """Carries out the repairs of one process."""

    def __init__(
        self,
        *,
        replicator: Replicator,
        metadata: MetadataState,
        engine: Engine,
        snapshots: SnapshotTransfers,
        liveness: Liveness,
        transport: Transport,
        tasks: BackgroundTasks,
        address_of: Callable[[int], str | None],
    ) -> None:
        self.reports = RepairReports(replicator.node_id)
        self.on_suspicion: Callable[[], None] = lambda: None
        """Called for damage that may lie in the pages of the data file."""
        self.on_damage_outside: Callable[[DamagedValue], None] = lambda _damage: None
        """Called for damage in the process's own records, or in a replica that is being opened."""
        self.on_all_repaired: Callable[[], None] = lambda: None
        """Called after the start and after a repair, once no replica is withdrawn."""
        self._replicator = replicator
        self._metadata = metadata
        self._engine = engine
        self._snapshots = snapshots
        self._liveness = liveness
        self._tasks = tasks
        self._now = replicator.now
        self._calls = ValueCalls(replicator, engine, transport, address_of, self._was_damaged)
        self._repairs: dict[int, _Repair] = {}
        self._lost_until: dict[Place, float] = {}
        self._was_whole = False
        replicator.can_replace, replicator.on_torn = self.can_replace, self._on_torn
        snapshots.is_lost = self._is_lost
        snapshots.on_offer = self._report_withdrawn  # A small one may be installed before a step.
        engine.damage.judge = self._judge

    @property
    def withdrawn_count(self) -> int:
        """How many replicas of this process have withdrawn."""
        return sum(each.core.is_withdrawn for each in self._replicator.replicas.values())

    def can_replace(self, group_id: int) -> bool:
        """Tell whether a group has another voter."""
        replica = self._replicator.replicas.get(group_id)
        if replica is None:
            return False
        return any(voter != self._replicator.node_id for voter in replica.core.configuration.voters)

    def replace(self, group_id: int, reason: str) -> None:
        """Withdraw a replica at once, until a snapshot has replaced its state.

        Repeating it is harmless. Unless ``can_replace``, it only logs the reason.
        """
        if not self.can_replace(group_id):
            _LOGGER.error("group %d: no peer can replace the replica here: %s", group_id, reason)
            return
        self._want_snapshot(group_id, Withdrawal(reason))

    def _want_snapshot(self, group_id: int, withdrawal: Withdrawal) -> None:
        self._replicator.withdraw(group_id, withdrawal)
        self._begin(group_id, withdrawal.reason)
        self.on_suspicion()
        if group_id == METADATA_GROUP and not withdrawal.is_usable:
            self._liveness.give_up()  # Its statements were planned by a catalog in doubt.

    def _on_torn(self, group_id: int, reason: str) -> None:
        self._begin(group_id, reason)
        self.on_suspicion()

    def _begin(self, group_id: int, reason: str) -> _Repair:
        self.reports.begin(group_id, reason)
        return self._repairs.setdefault(group_id, _Repair(self._now()))

    # Damaged values

    def _judge(self, damage: DamagedValue) -> DamagedValue:
        """Withdraw the replica in which a read has met damage, and return the read's error."""
        group_id, place = group_of_space(damage.space), (damage.space, damage.key)
        if group_id is None or group_id not in self._replicator.replicas:
            self.on_damage_outside(damage)
            return damage
        replica = self._replicator.replicas[group_id]
        if self._is_lost(damage):
            return ReplicaWithdrawn(damage) if replica.core.is_withdrawn else damage
        if not replica.core.is_withdrawn:
            self._settle(group_id)
            self._replicator.withdraw(group_id)
        repair = self._begin(group_id, f"a read met a {damage}")
        if place not in repair.places and len(repair.places) <= MENDED_KEYS_MAX:
            repair.places.append(place)
        if not repair.is_mending and replica.withdrawal is None:
            repair.is_mending = True
            self._tasks.start("mending", self._mend_all(replica, repair))
        return ReplicaWithdrawn(damage)

    def _is_lost(self, damage: DamagedValue) -> bool:
        """Tell whether no peer can give a value, as far as is known."""
        group_id = group_of_space(damage.space)
        if group_id is None:
            return True
        replica = self._replicator.replicas.get(group_id)
        is_alone = not self.can_replace(group_id) and not (replica and replica.core.is_withdrawn)
        return is_alone or self._lost_until.get((damage.space, damage.key), 0.0) > self._now()

    def _was_damaged(self, place: Place) -> bool:
        is_open = any(place in repair.places for repair in self._repairs.values())
        return is_open or self._lost_until.get(place, 0.0) > self._now()

    async def _mend_all(self, replica: Replica, repair: _Repair) -> None:
        """Fetch a replica's damaged values. Then resume, or ask for a snapshot."""
        group_id = replica.group_id
        try:
            while repair.places:
                place = repair.places[0]
                is_much = len(repair.places) > MENDED_KEYS_MAX
                finding = "healthy elsewhere" if is_much else await self._mend(replica, place)
                if not self._is_open(replica, repair) or replica.withdrawal is not None:
                    return
                if finding == "healthy elsewhere":
                    reason = f'values in space "{place[0]}" are damaged'
                    repair.hopeful_at = self._now()
                    self._want_snapshot(group_id, Withdrawal(reason, is_usable=True))
                    return
                self._close(repair, place, finding)
            self._resume(group_id)
        finally:
            repair.is_mending = False

    def _is_open(self, replica: Replica, repair: _Repair) -> bool:
        group_id = replica.group_id
        is_here = self._replicator.replicas.get(group_id) is replica
        return is_here and self._repairs.get(group_id) is repair and replica.core.is_withdrawn

    async def _mend(self, replica: Replica, place: Place) -> _Finding:
        space, key = place
        answers = await self._calls.ask_peers(replica, place)
        values = [value for answer in answers if answer for value in answer.values]
        if self._engine.space(space).mend(key, values):
            self._replicator.note_local_change(sum(map(len, values)) + 1)
            self._snapshots.forget(replica.group_id)  # An open one still shows the damage.
            return "mended"
        if any(answer and answer.is_sound for answer in answers):
            return "healthy elsewhere"
        return "unanswered" if None in answers else "lost"

    def _close(self, repair: _Repair, place: Place, finding: _Finding) -> None:
        """Take a key off a repair, as mended or as lost."""
        repair.places.remove(place)
        if finding == "mended":
            return
        seconds = LOST_SECONDS if finding == "lost" else UNANSWERED_SECONDS
        now = self._now()
        self._lost_until = {each: at for each, at in self._lost_until.items() if at > now}
        self._lost_until[place] = now + seconds
        repair.has_lost = True

    def _resume(self, group_id: int, outcome: RepairOutcome = "mended") -> None:
        self._replicator.resume(group_id)
        self.reports.end(group_id, "failed" if self._repairs.pop(group_id).has_lost else outcome)

    # Periodic work

    def step(self) -> None:
        """Follow the replicas that wait for a snapshot."""
        replicas = self._replicator.replicas
        for group_id in list(self._repairs):
            self._settle(group_id)
        self._report_withdrawn()
        for group_id, replica in replicas.items():
            if replica.withdrawal is not None and replica.withdrawal.is_usable:
                self._limit_wait(replica, self._repairs[group_id])
        meta, data = replicas[METADATA_GROUP].core, replicas[FIRST_DATA_GROUP].core
        if meta.wants_snapshot and data.is_leader and meta.leader_id:
            self._replicator.transfer_leadership(FIRST_DATA_GROUP, meta.leader_id)
        if not self._repairs and not self._was_whole:
            self.on_all_repaired()
        self._was_whole = not self._repairs

    def _report_withdrawn(self) -> None:
        """Begin the repairs of replicas that were opened as withdrawn."""
        for group_id, replica in self._replicator.replicas.items():
            if replica.withdrawal is not None:
                self._begin(group_id, replica.withdrawal.reason)

    def _settle(self, group_id: int) -> None:
        """End a repair if a snapshot has replaced the replica, or the replica is removed."""
        replica = self._replicator.replicas.get(group_id)
        if group_id in self._repairs and (replica is None or not replica.core.is_withdrawn):
            del self._repairs[group_id]
            self.reports.end(group_id, "replaced")

    def _limit_wait(self, replica: Replica, repair: _Repair) -> None:
        """Resume with damaged values if no snapshot comes: all peers may be waiting for one too."""
        if self._snapshots.receiving[replica.group_id]:
            repair.hopeful_at = self._now()
        elif self._now() > repair.hopeful_at + PATIENCE_SECONDS and not repair.is_mending:
            repair.is_mending = True
            self._tasks.start("mending", self._stop_waiting(replica, repair))

    async def _stop_waiting(self, replica: Replica, repair: _Repair) -> None:
        """Ask the peers once more, and resume. A late snapshot proves no value lost."""
        places = list(repair.places)
        try:
            findings = await asyncio.gather(*(self._mend(replica, place) for place in places))
        finally:
            repair.is_mending = False
        is_usable = replica.withdrawal is not None and replica.withdrawal.is_usable
        is_arriving = self._snapshots.receiving[replica.group_id]
        if not self._is_open(replica, repair) or not is_usable or is_arriving:
            return
        for place, finding in zip(places, findings, strict=True):
            if finding != "healthy elsewhere":
                self._close(repair, place, finding)
        self._resume(replica.group_id, "postponed")
