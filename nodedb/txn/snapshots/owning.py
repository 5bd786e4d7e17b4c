"""An owner's answers to the readers of its groups (PROTOCOL rules 199, 200).

A reader's question names its position in a group's tail. The answer has the records that follow,
and a snapshot grant if the reader wants one. An owner that leads the group makes that grant. One
that follows gets it from its leader, and applies the log up to it first.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.changes.write_tail import WriteTail
from nodedb.kv.requests import request as r
from nodedb.kv.requests.snapshot_requests import AskSnapshot, SnapshotGrant
from nodedb.kv.requests.tail_requests import AskTail, CommitMark, TailPart
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts, Waiter

if TYPE_CHECKING:
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.runtime.timers import Timers
    from nodedb.storage.sharing.shared_file import SharedFile
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from nodedb.txn.snapshots.granting import Granting
    from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots

WATCH_SECONDS: Final = 1.0
UNASKED_SECONDS: Final = 60.0
"""A group's tail ends when no reader has asked for so long."""
_NOT_SHARED: Final = r.Refused(r.NOT_SERVED, detail="its rows cannot be read from the file now")


class Owning:
    """Answers ``AskTail`` for the groups that this process stores."""

    def __init__(
        self,
        file: SharedFile,
        coordinator: Coordinator,
        local: LocalGroups,
        granting: Granting,
        snapshots: ReplicaSnapshots,
        timers: Timers,
    ) -> None:
        self._file = file
        self._now, self._newest = coordinator.now, coordinator.newest
        self._replicas = local.leaders
        self._granting = granting
        self._snapshots = snapshots
        self._watch = SupervisedTask(timers, "readers of the data file", self._look)
        self._asked_at: dict[int, float] = {}
        self._folder = ""
        """The folder that the marks in the tails name."""
        file.on_commit = self._mark_commit

    def answer(self, request: AskTail, epoch: int) -> r.Answer | Waiter[r.Answer]:
        """Answer at once, unless the grant has to be waited for."""
        group_id = request.group_id
        replica = self._replicas[group_id]
        if not self._keep_tail(replica):
            return _NOT_SHARED
        if not request.floor:
            return self._part(request, replica, None)
        reply: Waiter[r.Answer] = Waiter()
        if replica.state.core.is_leader:
            grant = self._granting.answer(AskSnapshot(group_id, request.floor), epoch)
            if not isinstance(grant, Waiter):
                return self._part(request, replica, grant)
            grant.on_done(partial(self._reply_later, request, replica, grant, reply))
        elif self._snapshots.follows(group_id):
            self._newest.observe(request.floor)
            granted = self._snapshots.ask(group_id, Interrupts())
            granted.on_done(partial(self._pass_on, request, replica, granted, reply))
        else:
            return self._part(request, replica, None)
        return reply

    def _reply_later(
        self,
        request: AskTail,
        replica: GroupLeader,
        grant: Waiter[r.Answer],
        reply: Waiter[r.Answer],
    ) -> None:
        reply.set_result(self._part(request, replica, grant.value))

    def _pass_on(
        self,
        request: AskTail,
        replica: GroupLeader,
        granted: Waiter[GrantedSnapshot | None],
        reply: Waiter[r.Answer],
    ) -> None:
        found = granted.value
        grant = found.grant if found is not None and found.is_serving() else None
        reply.set_result(self._part(request, replica, grant))

    def _is_readable(self, replica: GroupLeader) -> bool:
        own = replica.state.replica
        is_here = self._replicas.get(own.group_id) is replica
        return is_here and own.is_readable and not own.is_torn

    def _keep_tail(self, replica: GroupLeader) -> bool:
        """Have a group record its tail, if readers may come."""
        if not (self._is_readable(replica) and self._file.admit()):
            return False
        group = replica.group
        if self._folder != self._file.folder:
            self._end_tails(list(self._asked_at))
            self._folder = self._file.folder
        self._asked_at[group.group_id] = self._now()
        if group.tail is None:
            group.tail = WriteTail()
            replica.state.replicator.applier.commit_soon()  # A reader begins at a mark.
            self._watch.schedule(WATCH_SECONDS)
        return True

    def _part(self, request: AskTail, replica: GroupLeader, grant: r.Answer | None) -> r.Answer:
        """Describe the group in this step, in which it has applied all that the grant needs."""
        group, state = replica.group, replica.state
        if not isinstance(grant, SnapshotGrant):
            grant = None
        tail = group.tail if self._is_readable(replica) and self._file.folder else None
        found = None if tail is None else tail.after(request.tail_id, request.position)
        if tail is None or found is None:
            return _NOT_SHARED
        return TailPart(
            tail.id,
            found[0],
            found[1],
            group.last_timestamp,
            group.unseen_timestamp,
            group.watermark,
            replica.fences.last_cutover,
            grant,
            grant is not None
            and grant.index == state.replica.applied_index
            and not state.replicator.is_amid_entry(group.group_id),
        )

    def _mark_commit(self) -> None:
        engine = self._file.engine
        for replica in self._replicas.values():
            if (tail := replica.group.tail) is not None:
                spaces: dict[str, tuple[str, bool]] = {
                    name: engine.stored_space(name) for name in replica.group.space_names
                }
                tail.note_commit(CommitMark(self._folder, engine.commit_number, spaces))

    def _look(self) -> None:
        now, file = self._now(), self._file
        limit = now - UNASKED_SECONDS if file.folder else now + 1
        self._end_tails([group_id for group_id, at in self._asked_at.items() if at < limit])
        if not self._asked_at:
            file.bar()
        file.watch(now)
        if file.is_read:
            self._watch.schedule(WATCH_SECONDS)

    def _end_tails(self, group_ids: list[int]) -> None:
        for group_id in group_ids:
            del self._asked_at[group_id]
            if (replica := self._replicas.get(group_id)) is not None:
                replica.group.tail = None
