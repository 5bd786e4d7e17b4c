"""An orderly change of a data group's leader, in which the row locks travel through the log.

The old leader takes these steps (PROTOCOL rules 142 to 146, ADR 0145):

1. It logs the rows of large transactions, at its successor's pace. Only those transactions wait.
2. It *closes*: it stops granting, staging and validating, and lets its unprepared commits finish.
3. It *seals*: it logs all remaining state in one step, and from then on ends no lock on request.
4. It starts Raft's leadership transfer.
5. If it still leads afterwards, it logs a cancellation, and only then serves again.

Whoever leads the next term adopts the sealed locks under their old lock leases, so a coordinator
notices only that it had to repeat a request.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.lock_packing import in_parcels, packed_rest, packed_row, packed_rows, unpack
from nodedb.kv.leader.state import LeaderState, Refusal
from nodedb.kv.lock_parcels import LockParcel
from nodedb.kv.log_commands import encode_log_command
from nodedb.kv.requests import request as r
from nodedb.runtime.supervised import run_once
from sql.errors import DiskFull, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator

    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.lock_grants import LockGrants
    from nodedb.kv.lock_parcels import ParcelItem

_LOGGER: Final = logging.getLogger("nodedb.placing")
AHEAD_KEYS: Final = 512
"""A transaction with more locks has them logged while the others still work."""
LATE_KEYS_MAX: Final = 16_384
"""The leader closes once the transactions that have grown meanwhile have no more locks together."""
STEP_SECONDS_MAX: Final = 2.0
"""An attempt is given up if the successor, or the commits in flight, take longer than this."""
OTHER_GROUPS_SECONDS: Final = 0.25
"""How long a closed group waits for timestamps and for the stored values of its sequences."""
REST_SECONDS: Final = 0.5
"""How long the group stays open after an attempt that has failed."""
POLL_SECONDS: Final = 0.002


class LockHandOver:
    """Sends the locks of one group when its lead leaves, and adopts them when it arrives."""

    def __init__(self, state: LeaderState, grants: LockGrants) -> None:
        self._state = state
        self._grants = grants
        self._handed = state.group.handed
        self._attempt: HandOverAttempt | None = None
        state.adopt_locks = self._adopt

    def begin(
        self,
        successor: int,
        transfer: Callable[[], None],
        write_back: Callable[[], object],
        is_writing: Callable[[], bool],
        may_take: Callable[[], bool],
    ) -> None:
        """Try to hand over, unless that is under way or pointless.

        ``transfer`` starts Raft's transfer, and may do nothing. ``write_back`` begins to store
        other state of the leader's memory, and ``is_writing`` tells whether that still goes on.
        The attempt is given up if ``may_take`` turns false, as when the successor begins to drain.
        """
        state, core, last = self._state, self._state.core, self._attempt
        if last is not None and last.term == core.term and not last.may_be_repeated:
            last.way_out = transfer
            return
        progress = core.progress.get(successor) if core.is_leader else None
        if progress is None or state.now() < progress.withdrawn_until:
            return
        if successor in core.configuration.voters and not core.transferring_to:
            self._attempt = HandOverAttempt(state, successor, transfer, may_take)
            run_once(state.timers, "handing locks over", self._attempt.run(write_back, is_writing))

    def tick(self) -> None:
        """Drop the locks that another replica has adopted."""
        core = self._state.core
        if 0 < self._handed.term < core.term and core.leader_id and not core.is_leader:
            self._handed.clear()

    def _adopt(self) -> bool:
        """Fill the holders of a term that is just beginning; False if the locks are lost."""
        holders = self._state.holders
        is_adopted = self._handed.seal is not None and self._is_next_term()
        if is_adopted:
            holders.locks.on_wait = self._state.on_wait
            try:
                unpack(self._handed, holders)
                _free_ended(self._state)
            except Exception:  # A term must not serve with a part of the locks.
                words = "group %d: the row locks of the last leader could not be adopted"
                _LOGGER.exception(words, self._state.group.group_id)
                self._state.begin_holders()
                for rows in holders.locks.spilled.values():
                    holders.locks.run_later(rows.emptying())
                is_adopted = False
        self._handed.clear()
        return is_adopted

    def _is_next_term(self) -> bool:
        """Tell whether no term has served since the seal (rule 145)."""
        return self._handed.term == self._state.core.previous_term


def _free_ended(state: LeaderState) -> None:
    """Free the holders that were refused, have ended, or move vshards; not the prepared ones."""
    records = state.records
    # Waiters go first, or each would be granted the lock that the previous one releases.
    for holder in sorted(state.holders, key=lambda each: each.waiting is None):
        name = holder.started
        if name in records.intents:
            continue
        outcome, has_ended = records.outcome(name), holder.epoch and state.has_ended(holder.epoch)
        if outcome == 0 and holder.epoch and not has_ended and name not in records.decisions:
            state.holders.revoke(holder)  # Its refusal is only in memory (rule 204).
        elif outcome is not None or name in state.fences.standing or has_ended:
            state.holders.free(name)


class HandOverAttempt:
    """One attempt of the leader of ``term``. A step that fails raises Refusal or SqlError."""

    def __init__(
        self,
        state: LeaderState,
        successor: int,
        transfer: Callable[[], None],
        may_take: Callable[[], bool],
    ) -> None:
        self.term = state.core.term
        self._state = state
        self._core = state.core
        self._successor = successor
        self._transfer = transfer
        self.way_out = transfer
        """The transfer that was asked for last, in case the cancellation cannot be logged."""
        self._may_take = may_take
        self._is_last_resort = not may_take()
        self._parcel_count = 0
        self._sent: dict[Holder, Hashable] = {}
        """The holders whose rows were logged ahead, and the key that each waited for, or None."""
        self._closed_at: float | None = None
        self._ended_at: float | None = None

    @property
    def may_be_repeated(self) -> bool:
        """Tell whether it has failed long enough ago."""
        return self._ended_at is not None and self._state.now() > self._ended_at + REST_SECONDS

    @property
    def _leads(self) -> bool:
        return self._core.is_leader and self._core.term == self.term

    async def run(self, write_back: Callable[[], object], is_writing: Callable[[], bool]) -> None:
        """Take all steps. In the end this term is over, or the group is open again."""
        state, group_id = self._state, self._state.group.group_id
        try:
            await state.enter()
            await self._send([])  # A successor that does not answer holds up nobody.
            self._parcel_count = 0  # It may have caught up by a Raft snapshot, without that parcel.
            await self._send_large()
            while sum(len(holder.held) for holder in self._large()) > LATE_KEYS_MAX:
                await self._send_large()
            self._close()
            write_back()
            await self._send_large()
            await self._finish_commits(is_writing)
            await self._seal()
            self._check_successor()
            await self._transfer_lead()
        except DiskFull:
            words = "group %d: the disk is full, so the lead moves without its row locks"
            _LOGGER.warning(words, group_id, extra={"group": group_id})
            await self._transfer_lead()
        except Exception as error:  # noqa: BLE001  the group must open again in any case
            state.timers.supervisor.note_end("handing locks over", error, (Refusal, SqlError))
            if self._leads:
                reason = error.answer.detail if isinstance(error, Refusal) else str(error)
                words = "group %d: the hand-over to node %d is put off: %s"
                _LOGGER.info(words, group_id, self._successor, reason, extra={"group": group_id})
        if self._leads and state.is_leading:
            await self._cancel()
        if not self._leads and state.term == self.term:
            state.retire()
        self._sent, self._ended_at = {}, state.now()

    # The steps

    def _large(self) -> list[Holder]:
        holders = self._state.holders
        return [
            holder
            for holder in holders
            if len(holder.held) > AHEAD_KEYS or holder in holders.locks.spilled
            if holder not in self._sent
        ]

    async def _send_large(self) -> None:
        for items in in_parcels(self._large_rows()):
            await self._send(items)

    def _large_rows(self) -> Iterator[ParcelItem]:
        """Take the largest first. Each of the others works on until its turn comes."""
        holders = self._state.holders
        for holder in sorted(self._large(), key=lambda each: -len(each.held)):
            if holders.get(holder.started) is holder:
                holder.is_travelling, wait = True, holder.waiting
                self._sent[holder] = None if wait is None else wait.lock.resource
                yield from packed_rows(holders, holder)

    def _close(self) -> None:
        self._state.is_handing_over = True
        self._closed_at = self._state.now()

    async def _finish_commits(self, is_writing: Callable[[], bool]) -> None:
        """Wait until the log has all that was validated or is being staged (rule 142)."""
        state = self._state

        def is_quiet() -> bool:
            return all(each.is_prepared for each in state.pending.all()) and not any(
                holder.is_busy for holder in state.holders
            )

        if await self._until(lambda: is_quiet() and not is_writing(), OTHER_GROUPS_SECONDS):
            return
        # The oracle may itself be waiting for this hand-over. These commits are sent again.
        for pending in state.pending:
            if pending.asking is not None and not pending.is_numbered:
                state.pending.remove(pending.transaction_id)
        if not await self._until(is_quiet, STEP_SECONDS_MAX):
            raise Refusal(r.NOT_SERVED, detail="commits are still in flight")

    async def _seal(self) -> None:
        state = self._state
        state.is_sealed = True
        _free_ended(state)  # The next leader would not know of the refusals (rule 143).
        try:
            await self._log(in_parcels(self._remainder()))
        except DiskFull:
            if self._leads:
                state.is_sealed = False  # None of these parcels is in the log.
            raise

    def _remainder(self) -> Iterator[ParcelItem]:
        holders = self._state.holders
        for holder in holders:
            if holder not in self._sent or holder.former_lease:  # It has a new lock lease.
                yield from packed_rows(holders, holder)
            elif isinstance(key := self._sent[holder], bytes):
                yield packed_row(holders, holder, key)
        yield from packed_rest(holders)

    async def _transfer_lead(self) -> None:
        if self._leads:
            self._transfer()
        while self._leads and self._core.transferring_to:
            await self._state.pause(POLL_SECONDS)

    async def _cancel(self) -> None:
        """Open the group again; after a seal, only once the log says so (rule 144)."""
        if not self._state.is_sealed:
            self._reopen()
            if self._sent:
                await self._log_cancellation()  # This only frees the replicas' memory.
            return
        while self._leads:
            if await self._log_cancellation():
                self._reopen()
                return
            await self._state.pause(REST_SECONDS)
            self._transfer = self.way_out
            await self._transfer_lead()  # With a full disk this is the only way on.

    async def _log_cancellation(self) -> bool:
        self._parcel_count = 0
        with suppress(Refusal, SqlError):
            await self._log([[]])
            return True
        return False

    def _reopen(self) -> None:
        state, now = self._state, self._state.now()
        state.is_handing_over = state.is_sealed = False
        for holder in state.holders:
            holder.is_travelling = False
            if self._closed_at is not None:  # Refused requests have not counted as signs of life.
                holder.seen_at = min(holder.seen_at + now - self._closed_at, now)

    # Waiting. These return only while the term lasts.

    async def _send(self, items: list[ParcelItem]) -> None:
        """Log a parcel, and wait until the successor has it too."""
        index = await self._log([items])

        def has_arrived() -> bool:
            progress = self._core.progress.get(self._successor)
            return progress is not None and progress.match_index >= index

        if not await self._until(has_arrived, STEP_SECONDS_MAX):
            raise Refusal(r.NOT_SERVED, detail="its log is behind")
        self._check_successor()

    def _check_successor(self) -> None:
        if not (self._is_last_resort or self._may_take()):
            raise Refusal(r.NOT_SERVED, detail="it should not lead any more")

    async def _log(self, parcels: Iterable[list[ParcelItem]]) -> int:
        """Append all parcels or none, and return the last one's index once it is applied."""
        self._check_term()
        entries = []
        for items in parcels:
            parcel = LockParcel(self.term, self._parcel_count, items)
            entries.append((self._state.group.group_id, encode_log_command(parcel), parcel))
            self._parcel_count += 1
        index = await self._state.replicator.propose_together(entries)[-1]
        await self._state.pause(0.0)  # Let the other entries of this cycle be answered.
        self._check_term()
        return index

    async def _until(self, is_done: Callable[[], bool], seconds: float) -> bool:
        deadline = self._state.now() + seconds
        while not is_done() and self._state.now() < deadline:
            await self._state.pause(POLL_SECONDS)
            self._check_term()
        return is_done()

    def _check_term(self) -> None:
        if not self._leads:
            raise Refusal(r.NOT_SERVED)
