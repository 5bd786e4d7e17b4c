"""Runs a block again at another upstream, after its own was lost (PROTOCOL rule 205).

The lost run has had no effect, so the new run *is* the transaction. It may go on only if each batch
gets the answer that the client has seen. Nothing of it reaches the client or the gateway's session,
so a run that differs is simply closed.

A run needs the lost run's row locks. It reads at the old snapshots if those have surely had no gap.
Otherwise, or if that run differs, another one reads at new snapshots.
"""

from __future__ import annotations

import logging
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.structs import replace

from nodedb.pgwire.messages.templates import SYNC
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers import message as f
from nodedb.txn.groups.coordinator import REQUEST_SECONDS, next_pause
from nodedb.txn.locking import read_locks
from sql.errors import CannotConnectNow

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.journal import BlockJournal, JournalEntry
    from nodedb.pgwire.forwarding.link import ForwardingLink
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders

_LOGGER: Final = logging.getLogger("nodedb.gateway")
RUNS_MAX: Final = 4
"""Runs that were lost or refused count too, but not upstreams that could not be reached."""
BATCH_SECONDS_MAX: Final = 30.0
"""A batch may wait for a lock that another transaction has taken in a gap."""
_FAILING: Final = b"P\0\0\0\x0a!\0!\0\0\0" + SYNC
"""A named Parse with a syntax error, which stands in for an error that need not come again."""

REASONS: Final = {
    "differs": "It gave other answers when it ran again.",
    "locks": "Its row locks could not be kept.",
    "definitions": "A table that it has read was altered, or is about to be.",
    "unreachable": "No other process could run it again in time.",
    "size": "It is too large for its journal.",
    "effects": "It has had an effect outside its transaction.",
    "advisory": "Its advisory locks could not be kept.",
    "batch": "Its last statement could not be sent again.",
    "unjournaled": "It has no journal.",
}
"""Why a block did not go on, by the label of the metric."""


class NotRecovered(Exception):
    """The block is lost. The argument is a key of ``REASONS``."""


class ReplayHost(Protocol):
    """The owner of the session's links."""

    def open_for_replay(self, node_id: int) -> ForwardingLink | None:
        """Return a new link to a process, which becomes the session's upstream."""

    def give_up(self, link: ForwardingLink) -> None:
        """Close a link."""

    async def wait_for_replay(self, seconds: float) -> None:
        """Wait for news of the link, or so long. Raises if the client cannot wait any longer."""


class BlockReplay:
    """The recovery of one block from one loss."""

    def __init__(
        self, host: ReplayHost, session: SessionContext, homes: HomeLeaders, journal: BlockJournal
    ) -> None:
        self._host = host
        self._session = session
        self._homes = homes
        self._journal = journal
        self._now = session.node.clock.monotonic
        self._has_read_past = self._is_unavailable = False

    async def run(self, vshard: int, *, was_amid_batch: bool, may_have_unlocked: bool) -> None:
        """Have the block open at a new upstream. Raises NotRecovered."""
        journal, pause, tries, runs = self._journal, 0.0, 0, 0
        last = journal.entries[-1].note
        may_read_past = not any(each.note.has_other_locks for each in journal.entries)
        # The lost batch may have released locks, by an error behind a savepoint or by itself.
        if not last.is_snapshot and (may_have_unlocked or (was_amid_batch and last.has_savepoints)):
            may_read_past = False
        self._session.sequence_values.drop_all_cached()  # A run that fails may draw them.
        deadline = self._now() + REQUEST_SECONDS
        while runs < RUNS_MAX and self._now() < deadline:
            link = self._host.open_for_replay(self._homes.stand_in_for(vshard, tries))
            tries += 1
            if link is not None:
                holder, self._is_unavailable = journal.holder, False
                self._has_read_past = may_read_past  # Until a note says otherwise.
                try:
                    if await self._run_at(link, may_read_past=may_read_past):
                        return
                except NotRecovered:
                    if not self._has_read_past:
                        raise
                    may_read_past = False
                may_read_past &= self._has_read_past  # That run may have found a gap.
                link.broken_by = link.broken_by or "the block runs once more"  # Its locks stay.
                self._host.give_up(link)
                if journal.holder is holder and link.has_opened and not self._is_unavailable:
                    may_read_past &= last.is_snapshot  # That run may have inherited the locks.
                if link.has_served:
                    runs, deadline = runs + 1, self._now() + REQUEST_SECONDS
                else:
                    self._homes.avoid(link.node_id)
            pause = next_pause(pause)
            await self._host.wait_for_replay(pause)
        raise NotRecovered("unreachable")

    async def _run_at(self, link: ForwardingLink, *, may_read_past: bool) -> bool:
        """Run all batches. False: this upstream was lost too, or has refused."""
        journal, entries = self._journal, self._journal.entries
        last = entries[-1].note
        run = f.LostRun(
            last.started_at,
            journal.holder,
            journal.rows(),
            may_read_past,
            not last.is_snapshot,
            journal.base,
            journal.reads,
            journal.earlier_state(),
        )
        link.is_repeating, link.may_refuse_answer = True, False
        repeated, sequences = [], run.state.sequences
        for entry in entries:
            is_first, note = entry is entries[0], entry.note
            number = note.number if journal.may_inherit(note.number) else 0
            step = f.ReplayStep(note.snapshot, note.drawn, number, entry is entries[-1], None)
            link.batch_number += 1
            begin = f.BatchBegin(link.batch_number, entry.left, is_journaled=True, replay=step)
            if is_first:
                begin = replace(begin, replay=replace(step, run=run))
            link.begin_watch()
            link.send(f.BATCH, begin, _FAILING if note.is_void else entry.raw)
            if is_first:
                link.start()
            if (answer := await self._answer_from(link)) is None:
                return False
            repeated.append(self._compared(entry, *answer))
            for state in (entry.left, answer[0].state):
                sequences = (state and state.sequences) or sequences
        link.end_watch()
        await self._check_meanwhile()
        link.is_repeating = False
        journal.take_run(repeated, sequences)
        where = "the old snapshots" if self._has_read_past else "new snapshots"
        words = "a block has lost its upstream, and has run again at node %d: %d batches, at %s"
        extra = {"session": self._session.process_id}
        _LOGGER.info(words, link.node_id, len(repeated), where, extra=extra)
        return True

    async def _answer_from(self, link: ForwardingLink) -> tuple[f.BatchEnd, bytes] | None:
        """Return a batch's end and the digest of its answer; None if there is no end."""
        digest, deadline = blake2b(), self._now() + BATCH_SECONDS_MAX
        while True:
            while link.inbox:
                _, header, data = link.inbox.popleft()
                digest.update(data)
                if type(header) is f.BatchEnd:
                    link.has_served = True
                    return header, digest.digest()
                if type(header) is f.RefusalHeader:
                    if header.reason == f.LOCKS_LOST:
                        self._has_read_past = False
                        raise NotRecovered("locks")
                    link.has_served |= not header.is_unavailable
                    self._is_unavailable = header.is_unavailable and not header.is_open
                    return None
            if link.is_over:
                return None
            if self._now() >= deadline:
                self._has_read_past = False  # Another run would wait as long.
                raise NotRecovered("unreachable")
            await self._host.wait_for_replay(deadline - self._now())

    def _compared(self, entry: JournalEntry, end: f.BatchEnd, digest: bytes) -> JournalEntry:
        """Return the entry with the new run's note. Raises NotRecovered if the runs differ."""
        note = end.note
        if note is None:
            raise NotRecovered("differs")
        self._has_read_past = note.has_read_past
        self._journal.holder = note.holder  # It has all the locks, for the next run.
        if note.has_read_past and _other_locks(note) != _other_locks(entry.note):
            raise NotRecovered("differs")  # Old snapshots are right only under the old locks.
        if end.status != entry.status or not (entry.note.is_void or digest == entry.digest):
            raise NotRecovered("differs")
        return entry._replace(note=replace(note, is_void=entry.note.is_void))

    async def _check_meanwhile(self) -> None:
        """Raise NotRecovered if the cluster has changed in a way that no lock has prevented."""
        session, journal = self._session, self._journal
        try:
            await session.node.transactions.catch_up(session.interrupts)
        except (CannotConnectNow, LeaderChanged) as error:
            raise NotRecovered("unreachable") from error
        before, now = journal.catalog, session.node.metadata.catalog
        if not read_locks.are_unchanged(
            journal.base.relations if journal.base else (), before, now
        ):
            self._has_read_past = False
            raise NotRecovered("definitions")
        if not self._has_read_past:
            return
        relations = {each for entry in journal.entries for each in entry.note.relations}
        if not read_locks.have_same_indexes(relations, before, now):
            raise NotRecovered("definitions")
        if not journal.entries[-1].note.is_snapshot and journal.may_have_gap(relations):
            raise NotRecovered("differs")


def _other_locks(note: f.BlockNote) -> tuple[bool, set[object]]:
    return note.has_other_locks, set(note.advisory[1] if note.advisory else ())
