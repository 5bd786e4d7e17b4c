"""The upstream's side of a block that runs again (``nodedb.pgwire.forwarding.replay``).

The batches run as any others do, with four differences (PROTOCOL rule 205):

* The transaction first inherits the lost run's row locks, and gives none of them up before the end.
* Clocks, sequences and chance give the values of the lost run, and the transaction has its id.
* SKIP LOCKED skips the rows that the lost run does not hold.
* If the gateway allows it and the locks have had no gap, each batch reads at its old snapshot.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import InheritLocks
from nodedb.pgwire.forwarding.reading_blocks import adopt_reading
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers.message import LOCKS_LOST
from nodedb.session.statements.transaction_control.snapshots import read_as_of
from nodedb.session.variables.settings import follow_replay
from nodedb.txn.groups.concurrent import interruptible
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.peers.message import BlockNote, LostRun, ReplayStep
    from nodedb.txn.participants import Participants
    from sql.functions.draws import DrawTape


class RepeatedBlock:
    """One run of a journal."""

    def __init__(self, session: SessionContext, tape: DrawTape, run: LostRun) -> None:
        self._session = session
        self._tape = tape
        self._run = run
        self._step: ReplayStep
        self._participants: Participants | None = None
        self._reads_past = False
        self._lacks_snapshot = not (run.base and run.base.snapshot)

    @property
    def is_started(self) -> bool:
        """Tell whether ``start`` has ended."""
        return self._participants is not None

    async def start(self) -> None:
        """Begin the transaction as the journal's first batch has found it. Raises SqlError."""
        session, run, manager = self._session, self._run, self._session.node.transactions
        assert manager.router is not None
        await manager.catch_up(session.interrupts)
        if run.base is not None:
            if not all(manager.locks.is_free(each, ACCESS_SHARE) for each in run.base.relations):
                raise LeaderChanged
            adopt_reading(session, run.base, None)
        transaction = session.block.ensure_transaction(run.started_at)
        participants = manager.router.participants_of(transaction)
        for group_id, keys, ranges in run.reads:
            participants.reads[group_id] = ReadSet.of(keys, ranges)
        participants.inherited = run.rows
        await self._inherit(participants)
        self._reads_past = run.may_read_past
        follow_replay(session.settings, repeats_block=True)
        self._participants = participants
        self.begin_batch(self._step)

    async def _inherit(self, participants: Participants) -> None:
        """Take the locks over. Raises 40001 unless they have surely had no gap."""
        if self._run.holder is None:
            return
        name, epoch, _, leases = self._run.holder
        requests: list[tuple[int, r.Request]] = []
        for group_id, lease in leases.items():
            participants.lock_lease_for(group_id)
            heir = InheritLocks(name, lease, participants.id, participants.epoch)
            requests.append((group_id, heir))
        participants.is_journaled = True
        answers = await interruptible(participants.ask_each(requests), self._session.interrupts)
        for group_id, answer in zip(leases, answers, strict=True):
            if isinstance(answer, r.Locked):
                participants.lock_leases[group_id] = answer.lock_lease
        participants.inherited_in = tuple(participants.lock_leases)
        if any(group_id not in participants.lock_leases for group_id, _ in self._run.rows.values()):
            raise SerializationFailure(LOCKS_LOST)  # Others may have had them (rule 27).
        # A leader frees the locks of an ended epoch without a record, and the next one may lag.
        node = self._session.node
        await node.transactions.catch_up(self._session.interrupts)
        assert node.liveness is not None
        if self._run.rows and node.liveness.has_ended(epoch):
            raise SerializationFailure(LOCKS_LOST)

    def begin_batch(self, step: ReplayStep) -> None:
        """Prepare for the journal's next batch."""
        self._step = step
        self._tape.repeat(step.drawn)
        transaction = self._session.block.transaction
        if self._participants is None or transaction is None:
            return
        if self._reads_past:
            self._participants.replayed_at = step.snapshot
        if step.number and not transaction.number:
            self._session.node.transactions.ids.inherit(transaction, step.number)

    def end_batch(self, note: BlockNote | None) -> BlockNote | None:
        """Complete a batch's note; None if this run must not go on."""
        session, participants = self._session, self._participants
        if note is None or participants is None or participants is not session.block.participants:
            return None
        if self._reads_past and self._lacks_snapshot and note.is_snapshot and note.snapshot:
            self._lacks_snapshot = False
            read_as_of(session, note.snapshot, None)  # The definitions may be newer than that.
        if self._step.is_last and not self._end(participants):
            return None
        return replace(note, has_read_past=self._reads_past)

    def _end(self, participants: Participants) -> bool:
        """Become an ordinary block. False: it relies on a lock that the lost run did not have."""
        rows, modes = self._run.rows, participants.modes
        if any(key in rows and rows[key][0] != participants.places[key] for key in modes):
            return False  # A row has moved, and has left its lock behind.
        participants.inherited, participants.replayed_at = None, 0
        self._tape.repeat(())
        follow_replay(self._session.settings, repeats_block=False)
        participants.take_back(
            (group_id, key)
            for key, (group_id, mode) in rows.items()
            if modes.get(key, 0) < mode and group_id in participants.lock_leases
        )
        if not (self._reads_past and self._run.needs_locks):
            return True
        # A new row of a table without a primary key gets another hidden key in each run.
        return len(modes) == len(rows) and all(
            rows[key][1] >= mode if key in rows else participants.newest(key) is None
            for key, mode in modes.items()
        )
