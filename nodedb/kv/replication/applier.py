"""Applies committed entries in log order, and makes the result durable in the engine.

The engine commits every ``COMMIT_INTERVAL_SECONDS`` or ``COMMIT_BYTES``, and sooner if the changed
pages have reached their budget (``disk_pace``). The log below the previous engine commit is then
compacted and recycled (PROTOCOL rules 57, 61), unless another replica is likely to need it.

An entry that failed halfway is never committed: the engine is abandoned, and the next start applies
the entry again from the log. Long entries are the exception (``_begin_slices``). The engine may
commit between their slices, and records their index only with the last one.

Engine commits and recycling wait for the disk in background jobs
(``nodedb.storage.files.disk_jobs``). The log, and with it Raft, never waits for the engine (rule
173). Other work does, in stages:

* The next commit is due before the last is durable: the applier *is behind*. Background work waits,
  and so do slices, for the moment that a sound disk needs.
* The commit is slow: the disk is *overloaded*. Heavy writers pause (``write_throttle``), and
  background work gets half of each commit. Slices go on, because light writers wait behind them.
* The changes have reached their bound all the same: the engine *is full*. Entries wait to be
  applied, except those of a cluster's metadata group.

Entries and slices also wait for pages that are not in memory (``entry_pages``).
"""

from __future__ import annotations

from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import astuple

from cluster.ids import METADATA_GROUP
from nodedb.kv.fault_points import PassPlace, Place
from nodedb.kv.replication.disk_pace import DiskPace
from nodedb.kv.replication.engine_commits import EngineCommits
from nodedb.kv.replication.entry_pages import EntryPages, awaited_by_slices
from nodedb.kv.replication.proposal_outcomes import leave_unknown, surely_not_applied
from nodedb.kv.replication.replay import REPLAY_BYTES
from nodedb.kv.replication.replica import (
    CONF_CHANGE,
    CONFIGURATION_KEY,
    Replica,
)
from nodedb.kv.replication.write_throttle import WriteLimit, WriteThrottle
from nodedb.runtime.errors import DamagedValue, StorageError
from nodedb.storage.files.writeback import Writeback

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.kv.replication.log_retention import LogRetention
    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Waiter
    from nodedb.storage.engine import Engine
    from nodedb.storage.wal.log import Wal

COMMIT_INTERVAL_SECONDS: Final = 2.0
"""Rarer commits cost less, for hot pages are written once each, but take longer."""
BUSY_INTERVAL_SECONDS: Final = 0.5
"""The interval once ``LogRetention.busy_bytes`` are applied, if peers await heartbeats."""
WRITEBACK_SHARE: Final = 0.5
"""With peers a commit's pages are written over this part of the time in which they changed."""
WRITEBACK_BYTES: Final = 16 * 1024
"""Fewer changes are too few pages to be in a flush's way."""
DISK_RETRY_SECONDS: Final = 0.2
FILL_STEPS: Final = 4
FILL_SECONDS: Final = 0.1
BULK_BYTES: Final = 16 * 1024
"""An entry of this size counts as bulk work."""
BULK_SHARE: Final = 4
"""During bulk work the engine commits this many times as often; a page is still written once."""
ITERATION_BYTES_MAX: Final = 8 << 20
"""A follower that catches up on bulk work applies so much before others run."""
HELD_SECONDS_MAX: Final = 0.3
HELD_FLUSHES_MAX: Final = 4
"""A disk that is known to be slow also gets the time of so many flushes to end a job."""
SLOW_FLUSH_SECONDS_MAX: Final = 1.0
BEHIND_FACTOR: Final = 4
"""At this multiple of a commit's bytes the engine is full, which also bounds the replay."""
RATIONED_ENTRIES: Final = 512
"""Of the entries that a full engine has held up, so many are applied in one iteration."""
PACE_SECONDS: Final = 0.1
"""How often the writers' rate is renewed during a large commit."""
ROOM_SECONDS: Final = 0.01
"""How often work that waits for ``has_room`` or ``may_stand_still`` asks again."""


class _Sliced:
    """A long entry being applied, its waiter, and the index up to which its group is committed."""

    def __init__(
        self, slices: Iterator[int], replica: Replica, index: int, waiter: Waiter[int] | None
    ) -> None:
        self.slices = slices
        self.replica = replica
        self.index = index
        self.waiter = waiter
        self.upto = index


def _tell_nobody(_limit: WriteLimit) -> None:
    """Announce a limit to no peer."""


def _upto(item: tuple[Replica, int]) -> int:
    return item[1]


def _is_bulk(payload: bytes) -> bool:
    return len(payload) >= BULK_BYTES and payload[0] != CONF_CHANGE


def _applied_later(replica: Replica, index: int, payload: bytes) -> Iterator[int]:
    """Apply an entry after an empty slice. It stays whole, unless it has slices of its own."""
    yield len(payload)
    slices = replica.machine.apply(replica.machine.decode(payload), index)
    if slices is not None:
        yield from slices


class Applier:
    """Applies the committed entries of all groups of a node, and wakes their proposers."""

    def __init__(
        self,
        wal: Wal,
        engine: Engine,
        timers: Timers,
        *,
        node_id: int,
        now: Callable[[], float],
        replicas: dict[int, Replica],
        retention: LogRetention,
        has_peers: bool,
        pass_place: PassPlace,
        on_failure: Callable[[StorageError, Sequence[Waiter[int]]], None],
        on_slices_end: Callable[[], None],
        on_damage: Callable[[DamagedValue], bool],
    ) -> None:
        """``on_failure`` stops the node, and gets the waiters whose outcome that leaves unknown.

        ``on_slices_end`` is called when a long entry is applied, which happens outside of a flush.
        ``on_damage`` tears the replica whose work a damaged value has cut short, and returns False
        if no peer could replace it.
        """
        self._wal = wal
        self._engine = engine
        self._timers = timers
        self._node_id = node_id
        self._now = now
        self._replicas = replicas
        self._retention = retention
        self._has_peers = has_peers
        self._pass = pass_place
        self._fail = on_failure
        self._on_slices_end = on_slices_end
        self._on_damage = on_damage
        self.committed: deque[tuple[Replica, int]] = deque()
        """What is to be applied, up to which index."""
        self._sliced: dict[int, _Sliced] = {}
        """The entries being applied in slices, by group. Only the first one makes progress."""
        self.are_groups_independent = False
        """Whether a long entry holds up its own group only."""
        self._uncommitted_bytes = 0
        self._bulk_bytes = 0
        """The part of them that has not come in short entries."""
        self._local_bytes = 0
        """All that was ever changed without an entry."""
        self._commit_is_scheduled = False
        self.is_behind = False
        self._is_full = False
        self._is_rationing = False
        """Whether the engine is full, or entries that it has held up are left."""
        self._is_rest_due = False
        self._fill_steps = 0
        self._are_slices_held = False
        self._held_since: float | None = None
        self.is_stopped = False
        self._is_saved = True
        self.commit_count = 0
        self.commits = EngineCommits()
        self.pace = DiskPace()
        self.throttle = WriteThrottle(timers, now)
        self.announce: Callable[[WriteLimit], None] = _tell_nobody
        """Tells the peers of this process's limit."""
        self._pace_timer: Timer | None = None
        self._pages = engine.pages
        self._entry_pages = EntryPages(wal, timers, self._apply_rest)
        self._writeback: Writeback | None = None

    def note_unsaved(self, byte_count: int = 0) -> None:
        """Note what the start of a replica has changed in the engine, for the next commit."""
        self._is_saved = False
        self._uncommitted_bytes += byte_count

    def is_amid_entry(self, group_id: int) -> bool:
        """Tell whether one of the group's entries is being applied in slices."""
        return group_id in self._sliced

    def forget(self, replica: Replica) -> None:
        """Apply nothing of what waits for a replica."""
        self.committed = deque(item for item in self.committed if item[0] is not replica)
        self._entry_pages.forget(replica.group_id)

    def finish_slices(self) -> None:
        """Apply the rest of long entries and what was held up, as far as disk space allows."""
        self._entry_pages.is_stopped = True
        while self._sliced or self.committed:
            if self.is_stopped or not self._retention.can_apply():
                return
            if self._sliced:
                self._go_on()
            else:
                self.apply_committed([])

    def stop(self) -> list[Waiter[int]]:
        """Stop applying and committing, and return the waiters of half-applied long entries."""
        self.is_stopped = True
        return [each.waiter for each in self._sliced.values() if each.waiter is not None]

    # Applying

    def fetch_ahead(self) -> None:
        """Begin to fetch the pages that the appended entries of all groups will change."""
        for replica in self._replicas.values():
            self._entry_pages.look_ahead(replica)

    def apply_committed(self, done: list[tuple[Waiter[int], int]]) -> None:
        """Apply the committed entries that no long entry holds up, then wake their waiters.

        ``done`` has the waiters of entries that were applied just before this call.
        """
        self._is_saved = False
        self._pass(Place.APPLY_BEGIN)
        overwritten: list[Waiter[int]] = []
        held = self._ration() if self._is_rationing else None
        queue, sliced, before = self.committed, self._sliced, self._uncommitted_bytes
        cold: dict[int, tuple[Replica, int]] | None = {} if self._pages.may_miss else None
        try:
            while queue and (not sliced or self.are_groups_independent):
                replica, upto = queue.popleft()
                if replica.group_id not in sliced and not replica.is_torn:
                    ready = upto if cold is None else self._entry_pages.ready_upto(replica, upto)
                    try:
                        if ready == upto or ready > replica.applied_index:
                            apply = self._apply_with_stops if replica.stops else self._apply_replica
                            apply(replica, ready, done, overwritten)
                    except DamagedValue as damage:
                        if not self._on_damage(damage):
                            raise
                    if ready < upto and cold is not None and replica.group_id not in sliced:
                        before_upto = cold.get(replica.group_id, (replica, 0))[1]
                        cold[replica.group_id] = replica, max(upto, before_upto)
                        if not self.are_groups_independent:
                            break
                if sliced and (long := sliced.get(replica.group_id)) is not None:
                    long.upto = max(long.upto, upto)
        except Exception as error:
            if self._fail_apply(error, [*(waiter for waiter, _ in done), *overwritten]):
                return
            raise
        self._pass(Place.APPLY_END)
        if cold:
            self.committed.extendleft(reversed(cold.values()))
        if held is not None:
            self._keep(held)
            if not cold:  # Otherwise the end of a fetch goes on.
                self._apply_rest_soon()
        is_bulk = self._uncommitted_bytes - before >= BULK_BYTES * (len(done) or 1)
        if is_bulk:
            self._bulk_bytes += self._uncommitted_bytes - before
        self._commit_soon(is_bulk=is_bulk)
        for waiter, index in done:
            waiter.set_result(index)
        surely_not_applied(overwritten)

    def is_due(self) -> bool:
        """Tell whether ``apply_committed`` has something to do."""
        return bool(self.committed) and (not self._sliced or self.are_groups_independent)

    def _ration(self) -> deque[tuple[Replica, int]]:
        """Leave in the queue what may be applied now, and return the rest (rule 175)."""
        queue, left = self.committed, 0 if self._is_full else RATIONED_ENTRIES
        if not self.are_groups_independent:
            return self._cut_queue(left)
        newest = {replica.group_id: (replica, upto) for replica, upto in sorted(queue, key=_upto)}
        held: deque[tuple[Replica, int]] = deque()
        queue.clear()
        for group_id in sorted(newest, reverse=True):  # Rows before the catalog, as ever.
            replica, upto = newest[group_id]
            is_free = group_id == METADATA_GROUP or group_id in self._sliced
            allowed = upto if is_free else min(upto, replica.applied_index + left)
            queue.append((replica, allowed))
            if allowed < upto:
                held.append((replica, upto))
        return held

    def _cut_queue(self, entry_count: int) -> deque[tuple[Replica, int]]:
        """Do the same where the groups' entries must keep their order."""
        held, self.committed = self.committed, deque()
        reached: dict[int, int] = {}
        while held and entry_count > 0:
            replica, upto = held[0]
            start = reached.get(replica.group_id, replica.applied_index)
            end = reached[replica.group_id] = min(upto, start + entry_count)
            self.committed.append((replica, end))
            entry_count -= max(end - start, 1)
            if end == upto:
                held.popleft()
        return held

    def _keep(self, held: deque[tuple[Replica, int]]) -> None:
        """Put what ``_ration`` has held behind the rest of the queue."""
        held.extendleft(reversed(self.committed))
        self.committed = held
        self._is_rationing = self._is_full or bool(held) or bool(self._sliced)

    def _apply_rest_soon(self) -> None:
        if self._is_rationing and not (self._is_full or self._is_rest_due) and self.is_due():
            self._is_rest_due = True
            self._timers.soon(self._apply_rest)

    def _apply_rest(self) -> None:
        self._is_rest_due = False
        if self.is_due() and not self.is_stopped:
            self.apply_committed([])
            self._on_slices_end()

    def _apply_with_stops(
        self,
        replica: Replica,
        upto: int,
        done: list[tuple[Waiter[int], int]],
        overwritten: list[Waiter[int]],
    ) -> None:
        """Do as ``_apply_replica``, and make the calls of the replica's ``stops`` on the way."""
        for index in sorted({upto, *(stop for stop in replica.stops if stop < upto)}):
            self._apply_replica(replica, index, done, overwritten)
            if replica.group_id in self._sliced:
                return
            for call in replica.stops.pop(index, ()):
                call()

    def _apply_replica(
        self,
        replica: Replica,
        upto: int,
        done: list[tuple[Waiter[int], int]],
        overwritten: list[Waiter[int]],
    ) -> None:
        """Apply one group's entries up to an index, or to the first that comes in slices."""
        group_id, machine, proposed = replica.group_id, replica.machine, replica.proposed
        term_at = self._wal.term_at
        core = replica.core
        own_term = core.term if core.is_leader else 0  # A leader replaces none of its entries.
        term: int | None = 0
        index, pause_at = replica.applied_index, self._uncommitted_bytes + ITERATION_BYTES_MAX
        while index < upto:
            index += 1
            if proposed and proposed[0].at == index:
                _, proposed_term, value, waiter, byte_count = astuple(proposed[0])
                if proposed_term == own_term or proposed_term == term_at(group_id, index):
                    slices = machine.apply(value, index)
                    if slices is not None:
                        self._begin_slices(slices, replica, index)
                        return
                    proposed.popleft()
                    replica.applied_index = index
                    self._uncommitted_bytes += byte_count
                    done.append((waiter, index))
                    self._pass(Place.APPLY_ENTRY)
                    term = proposed_term
                    continue
                # Rule 23: another leader's committed entry has replaced ours.
                overwritten.append(proposed.popleft().waiter)
            limit = min(upto, proposed[0].at - 1) if proposed else upto
            for at, _, payload in self._wal.entries(group_id, index, limit + 1, REPLAY_BYTES):
                if self._uncommitted_bytes >= pause_at and _is_bulk(payload):
                    self._begin_slices(_applied_later(replica, at, payload), replica, at)
                    return
                if self._apply_foreign(replica, at, payload):
                    return
            index, term = replica.applied_index, 0
        applied = replica.applied_index
        term = term or term_at(group_id, applied)
        assert term is not None, (group_id, applied)
        self._engine.set_applied(group_id, applied, term)
        core.on_applied(applied)
        if replica.aside:
            self.settle_aside(replica, done, overwritten)

    def settle_aside(
        self,
        replica: Replica,
        done: list[tuple[Waiter[int], int]],
        overwritten: list[Waiter[int]],
    ) -> None:
        """Find the outcomes of proposals from this replica's earlier terms as leader (rule 23)."""
        applied, term_at = replica.applied_index, self._wal.term_at
        for entry in replica.aside:
            if entry.at <= applied:
                if term_at(replica.group_id, entry.at) == entry.term:
                    done.append((entry.waiter, entry.at))
                else:
                    overwritten.append(entry.waiter)
        replica.aside = [entry for entry in replica.aside if entry.at > applied]

    def _apply_foreign(self, replica: Replica, index: int, payload: bytes) -> bool:
        """Apply an entry from its log encoding. Returns True if it continues in slices."""
        if payload and payload[0] != CONF_CHANGE:
            slices = replica.machine.apply(replica.machine.decode(payload), index)
            if slices is not None:
                self._begin_slices(slices, replica, index)
                return True
        replica.applied_index = index
        self._uncommitted_bytes += len(payload) + 1
        if payload and payload[0] == CONF_CHANGE:
            replica.core.on_applied(index)
            encoded = msgspec.msgpack.encode(replica.core.applied_configuration)
            replica.meta.put(CONFIGURATION_KEY, encoded)
        elif payload:
            self._pass(Place.APPLY_ENTRY)
        return False

    def _fail_apply(self, error: Exception, lost: list[Waiter[int]]) -> bool:
        """Stop after an entry was applied in part; True for a failure of the engine.

        Nothing may be served or committed on top of such a state. ``lost`` has the waiters whose
        entries were settled in the same cycle and have not been told.
        """
        self._engine.abandon()
        if isinstance(error, StorageError):
            self._fail(error, lost)
            return True
        self._fail(StorageError(f"an entry of the log could not be applied: {error!r}"), lost)
        return False

    # Long entries: one slice per loop iteration. Whatever is committed meanwhile waits behind
    # them, because entries take effect in the log's order; with ``are_groups_independent`` only
    # that of their own group. The engine may commit between slices: after a crash the entry is
    # applied once more, over what is there of it.

    def _begin_slices(self, slices: Iterator[int], replica: Replica, index: int) -> None:
        """Schedule an entry's slices for the coming event-loop iterations."""
        before = self._wal.term_at(replica.group_id, index - 1)
        if index > 1 and before is not None:
            self._engine.set_applied(replica.group_id, index - 1, before)
        waiter = None
        if replica.proposed and replica.proposed[0].at == index:
            # Its value goes slice by slice, and is no longer in flight for other callers.
            waiter = replica.proposed.popleft().waiter
        if not self._sliced:
            self._timers.soon(self._go_on)
        self._sliced[replica.group_id] = _Sliced(slices, replica, index, waiter)

    def _go_on(self) -> None:
        """Apply one more slice; after the last one all that waited behind it."""
        if not self._sliced or self.is_stopped:
            return
        if self._must_slices_wait():
            self._are_slices_held = True
            return
        sliced = next(iter(self._sliced.values()))
        if not self._retention.can_apply():
            self._timers.later(DISK_RETRY_SECONDS, self._go_on)
            return
        self._is_saved = False
        try:
            byte_count = next(sliced.slices, None)
        except Exception as error:
            if isinstance(error, DamagedValue) and self._on_damage(error):
                self._give_up_slices(sliced)
                return
            if self._fail_apply(error, [] if sliced.waiter is None else [sliced.waiter]):
                return
            raise
        if byte_count is not None:
            self._uncommitted_bytes += byte_count
            self._bulk_bytes += byte_count
            self._pass(Place.APPLY_ENTRY)
            self._commit_soon(is_bulk=True)
            fetch = awaited_by_slices(sliced.replica.machine)
            if fetch is None:
                self._timers.soon(self._go_on)
            else:
                fetch.then(self._go_on)
            return
        replica, index, waiter = sliced.replica, sliced.index, sliced.waiter
        del self._sliced[replica.group_id]
        if self._sliced:
            self._timers.soon(self._go_on)
        self.committed.appendleft((replica, sliced.upto))
        replica.applied_index = index
        term = self._wal.term_at(replica.group_id, index)
        assert term is not None, (replica.group_id, index)
        self._engine.set_applied(replica.group_id, index, term)
        replica.core.on_applied(index)
        self.apply_committed([] if waiter is None else [(waiter, index)])
        self._on_slices_end()

    def _must_slices_wait(self) -> bool:
        return self.is_behind and (self._is_full or not self.pace.writer_rate)

    def _release_slices(self) -> None:
        if self._are_slices_held and not self._must_slices_wait():
            self._are_slices_held = False
            self._timers.soon(self._go_on)

    def _give_up_slices(self, sliced: _Sliced) -> None:
        """Go on without the long entry of a replica that is torn."""
        del self._sliced[sliced.replica.group_id]
        if self._sliced:
            self._timers.soon(self._go_on)
        self.apply_committed([])
        if sliced.waiter is not None:
            leave_unknown([sliced.waiter], "this node's replica is damaged")

    @property
    def has_room(self) -> bool:
        """Tell whether work that can wait may change the engine, since the disk keeps up."""
        if self.pace.writer_rate:
            return self._uncommitted_bytes < self.pace.room_bytes
        return not self.is_behind

    @property
    def has_free_space(self) -> bool:
        """Tell whether the engine can take a slice of such work now."""
        return self.has_room and self._retention.can_apply()

    def change_locally(self, steps: Iterator[int]) -> bool:
        """Take a step of work on rows that no entry asks for; False when there is none left."""
        try:
            byte_count = next(steps, None)
        except Exception as error:
            if isinstance(error, DamagedValue) and self._on_damage(error):
                return False
            if self._fail_apply(error, []):
                return False
            raise
        self.note_local_change(byte_count or 0)
        self._pass(Place.APPLY_ENTRY)
        return byte_count is not None

    # The engine's commits

    def _commit_soon(self, *, is_bulk: bool) -> None:
        count, retention, pace = self._uncommitted_bytes, self._retention, self.pace
        weight = count * BULK_SHARE if is_bulk else count
        if (
            count >= pace.due_bytes
            or count - self._bulk_bytes >= pace.short_bytes_max
            or (weight >= retention.commit_bytes and retention.is_commit_due(weight))
        ):
            self._commit_early(weight)
        elif not self._commit_is_scheduled:
            self._commit_is_scheduled = True
            self._wait_for_commit(COMMIT_INTERVAL_SECONDS)

    def _commit_early(self, weight: int) -> None:
        count, limit = self._uncommitted_bytes, BEHIND_FACTOR * self._retention.commit_bytes
        if count >= 2 * limit:
            # Space is scarce, so the limit is 0 and pages must not gather; or some work goes on
            # without asking for room.
            self._finish_jobs()
        self._commit_when_idle()
        if (
            self.is_behind
            and not self._is_full
            and (weight >= limit or count >= self.pace.full_bytes)
        ):
            self._is_full = self._is_rationing = True
            self.commits.full_count += 1

    def _wait_for_commit(self, seconds_left: float) -> None:
        seconds = BUSY_INTERVAL_SECONDS if self._has_peers else seconds_left
        self._timers.later(seconds, partial(self._on_commit_timer, seconds_left - seconds))

    def note_local_change(self, byte_count: int) -> None:
        """Note that the engine was changed without an entry (garbage collected).

        Have it committed like the rest.
        """
        self._is_saved = False
        self._uncommitted_bytes += byte_count
        self._bulk_bytes += byte_count
        self._local_bytes += byte_count
        self._commit_soon(is_bulk=True)

    def _on_commit_timer(self, seconds_left: float) -> None:
        count = self._uncommitted_bytes
        seconds = WRITEBACK_SHARE * (COMMIT_INTERVAL_SECONDS - seconds_left)
        # A disk that could not write the pages in that time gets the whole interval.
        is_busy = count >= self._retention.busy_bytes and self.pace.seconds_for(count) <= seconds
        if seconds_left > 0 and not is_busy and not self.is_stopped:
            self._wait_for_commit(seconds_left)
            return
        self._commit_is_scheduled = False
        if self._uncommitted_bytes and not self.is_stopped:
            self.commits.timed_count += 1
            is_paced = self._has_peers and self._uncommitted_bytes >= WRITEBACK_BYTES
            self._commit_when_idle(Writeback(seconds) if is_paced else None)
            self._fill_log(FILL_STEPS)

    def _fill_log(self, step_count: int) -> None:
        """Prepare a new log segment for short flushes, in separate event-loop iterations."""
        if not step_count or self.is_stopped or self._sliced:
            return
        self._fill_steps = step_count
        if self._engine.jobs.is_waiting:
            return  # ``on_job_end`` goes on.
        try:
            self._wal.jobs.enqueue(self._fill_some)
        except StorageError as error:
            self._fail(error, ())

    def _fill_some(self) -> None:
        step_count, self._fill_steps = self._fill_steps, 0
        if step_count and self._wal.fill_spare():
            self._timers.later(FILL_SECONDS, partial(self._fill_log, step_count - 1))

    def _finish_jobs(self) -> None:
        self._wal.jobs.finish()
        self._engine.jobs.finish()

    def commit_soon(self) -> None:
        """Have the engine commit after this step, or once its last commit is durable."""
        self._timers.soon(self._commit_when_idle)

    def _commit_when_idle(self, writeback: Writeback | None = None) -> None:
        if self._engine.jobs.is_waiting:
            self.is_behind = True
            self._engine.jobs.hurry()
        else:
            self._commit(writeback, in_jobs=True)

    def watch_jobs(self, now: float, flush_seconds: float) -> None:
        """Block the loop if the disk seems to have stopped, so that peers take over."""
        if not (self._wal.jobs.is_waiting or self.is_behind):
            return
        grace_seconds = HELD_FLUSHES_MAX * min(flush_seconds, SLOW_FLUSH_SECONDS_MAX)
        if self.is_behind and self.pace.is_stalled(now, grace_seconds):
            self._engine.jobs.finish()
        elif not self._wal.jobs.is_waiting:
            return
        elif self._held_since is None:
            self._held_since = now
        elif now - self._held_since > HELD_SECONDS_MAX + grace_seconds:
            self._wal.jobs.finish()

    def on_job_end(self) -> None:
        """Go on with what has waited for the disk."""
        self._held_since = None
        if not self._engine.jobs.is_waiting:
            self._end_commit()
        if self.is_behind:
            self._commit_when_idle()
        self._release_slices()
        self._fill_log(self._fill_steps)

    def may_stand_still(self) -> bool:
        """Tell whether the loop would stand only briefly for a commit now (rule 176).

        If not, writers are slowed until it would, for as long as the caller keeps asking.
        """
        count = self._uncommitted_bytes
        if self.is_stopped or self.pace.ask_for_quiet(self._now(), self._pause_seconds(), count):
            return True
        if self._pace_timer is None:
            self._step_pace()
        return False

    def commit(self) -> None:
        """Commit the engine with each group's applied index, then release the obsolete log."""
        self._finish_jobs()
        self._commit(None, in_jobs=False)

    def _commit(self, writeback: Writeback | None, *, in_jobs: bool) -> None:
        if self.is_stopped:
            return
        self._end_commit()
        self.is_behind = self._is_full = False
        try:
            self._pass(Place.COMMIT_BEGIN)
            self.commits.begin(self._uncommitted_bytes, self._replicas.values(), writeback)
            if in_jobs:
                self._engine.begin_commit(writeback)
            else:
                self._engine.commit()
            self._note_commit(writeback)
            self._pass(Place.COMMIT_END)
            self._retention.compact(self._replicas.values())
            self._pass(Place.RECYCLE_BEGIN)
            self._recycle()
            self._retention.limit_flushes()
        except StorageError as error:
            self._fail(error, ())
        except Exception as error:
            self._engine.abandon()
            self._fail(StorageError(f"the engine could not be committed: {error!r}"), ())
            raise
        self._release_slices()
        self._apply_rest_soon()
        if self.pace.needs_steps:
            self._step_pace()

    def _recycle(self) -> None:
        """Recycle the log in a job, but never if space is short: the log may borrow then."""
        jobs, retention = self._wal.jobs, self._retention
        if not self._engine.jobs.is_waiting:
            self._end_commit()
            if not (jobs.is_waiting and retention.commit_bytes):
                jobs.finish()
                retention.recycle()
                return
        jobs.enqueue(retention.recycle)

    def _note_commit(self, writeback: Writeback | None) -> None:
        count, writes = self._uncommitted_bytes, self._engine.last_writes
        self.pace.on_begin(
            writes, self._now(), change_bytes=count, short_bytes=count - self._bulk_bytes
        )
        self.commits.count_writes(writes)
        self._writeback = writeback
        self._uncommitted_bytes = self._bulk_bytes = 0
        self.commit_count += 1

    def _end_commit(self) -> None:
        """Note that the last commit is durable; harmless when repeated."""
        if self.commits.is_under_way:
            self.commits.end()
            self.pace.on_confirm(self._engine.confirm_seconds, self._pause_seconds())

    def _pause_seconds(self) -> float:
        """Return for how long the last commit has paused, or still may, by its own choice."""
        writeback = self._writeback
        if writeback is None:
            return 0.0
        if writeback.is_over:
            return min(writeback.taken_seconds, writeback.seconds)
        return writeback.seconds

    def _step_pace(self) -> None:
        """Renew the writers' rate and announce it, now and for as long as it may change."""
        if self._pace_timer is not None:
            self._pace_timer.cancel()
            self._pace_timer = None
        if self.is_stopped:
            return
        pace, count, now = self.pace, self._uncommitted_bytes, self._now()
        was_overloaded = pace.writer_rate > 0
        entry_bytes = self.commits.byte_count + count - self._local_bytes
        pace.step(now, self._pause_seconds(), change_bytes=count, entry_bytes=entry_bytes)
        if was_overloaded or pace.writer_rate:
            limit = WriteLimit(int(pace.writer_rate), self.has_room, self._voting_groups())
            self.throttle.take(self._node_id, limit)
            self.announce(limit)
        self._release_slices()
        if pace.needs_steps:
            self._pace_timer = self._timers.later(PACE_SECONDS, self._on_pace_timer)

    def _on_pace_timer(self) -> None:
        self._pace_timer = None
        self._step_pace()
        if self._uncommitted_bytes and self.pace.is_quiet_wanted(self._now()):
            self._commit_when_idle()

    def _voting_groups(self) -> tuple[int, ...]:
        """Leave out learners: that one is catching up is no reason to slow the writers."""
        return tuple(
            group_id
            for group_id, replica in self._replicas.items()
            if self._node_id in replica.core.configuration.voters
        )

    def save(self) -> None:
        """Save the state machines' counters. The engine calls this before each commit."""
        if not self._is_saved:
            for replica in self._replicas.values():
                if not replica.is_torn:
                    replica.machine.save()
            self._is_saved = True
            self._pass(Place.COMMIT_SAVED)
