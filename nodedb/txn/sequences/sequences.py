"""Running values of sequences: outside transactions, durable before they are shown.

A sequence's value is one key of the data group, written some values ahead, so most calls touch
memory only. This *reservation* grows while the sequence is busy (``RunningSequence.pace``). A crash
skips what was reserved and not used, as in PostgreSQL ("Sequence Manipulation Functions": gaps may
occur). A clean stop or hand-over writes the exact values back. Compiled plans cannot wait for a
write, so they have the reservation filled up in the background.

CREATE SEQUENCE, ALTER SEQUENCE and TRUNCATE RESTART IDENTITY give a sequence a new storage id, as
PostgreSQL gives it a new file. Until their transaction commits its value lives in memory only
(``begin``), whatever is drawn from it; it is written with the transaction's rows (``write``), or
forgotten without a trace. A sequence without a stored value stands at its start.

Under distributed coordination one process, its *keeper*, hands out a committed sequence's values.
That is the leader of the sequence's home if it has one (``nodedb.txn.sequences.home_sequences``),
and otherwise the metadata leader. A keeper reserves values in the background, before they are
needed. The metadata leader writes the stored values of both kinds.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from nodedb.kv.keys import SEQUENCE_STORAGE_ID, index_prefix, vshard_of
from nodedb.kv.log_commands import RowWrites, encode_log_command
from nodedb.runtime.errors import LeaderChanged
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.sequences.running_sequence import PREALLOCATED_MAX, RunningSequence
from sql.errors import NumericValueOutOfRange, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.txn.manager import TransactionManager
    from sql.catalog.descriptor import Sequence

_PREFIX: Final = index_prefix(SEQUENCE_STORAGE_ID, 1)
_decoder: Final = msgspec.msgpack.Decoder(tuple[int, bool])


StoredValue = tuple[int, int, bool]
"""The timestamp of a stored value's version, then its last_value and is_called."""


class SequenceKeeper(Protocol):
    """The way to the process that has some sequences' running values (``nodedb.server.member``)."""

    async def draw(
        self, sequence: Sequence, wanted: int, interrupts: Interrupts
    ) -> tuple[int, int]:
        """Return the first of the values given, and how many they are."""

    async def set_value(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set the value."""

    async def read_all(self, sequences: list[Sequence]) -> list[tuple[int, bool]]:
        """Return (last_value, is_called) of each."""


class LeaderKeeper(SequenceKeeper, Protocol):
    """The way to the metadata leader."""

    def forget(self, storage_id: int) -> None:
        """Forget a storage that was dropped."""


class HomeKeeper(SequenceKeeper, Protocol):
    """The way to the leaders of homes."""

    def running_here(self, sequence: Sequence) -> RunningSequence | None:
        """Return a sequence's running value, if this process has one."""

    def draw_reserved(self, sequence: Sequence, epoch: int) -> tuple[int, int] | None:
        """Draw one value from that; None if it takes waiting, or another process leads the home."""

    async def give_back_all(self) -> None:
        """Store the exact values that this process keeps, before it stops."""


class Sequences:
    """All sequences of a node. The methods named ``here`` are for the metadata leader."""

    at_leader: LeaderKeeper
    at_homes: HomeKeeper
    """Both are set in a member of a cluster, and asked where sequences are shared."""

    def __init__(self, manager: TransactionManager) -> None:
        self._manager = manager
        self._running: dict[int, RunningSequence] = {}
        self._replacing: set[int] = set()
        """The storages for which a write of ``replace_here`` is in flight."""
        self._loaded: set[int] = set()
        """The storages of homes' sequences for which ``_load`` has waited."""
        self.home_value_count = 0
        """The values that this process has drawn from the leaders of homes."""

    def is_shared(self, sequence: Sequence) -> bool:
        """Tell whether the keeper has to be asked."""
        running = self._running.get(sequence.storage_id)
        return self._manager.coordination.is_distributed and (
            running is None or not running.is_private
        )

    def keeper_of(self, sequence: Sequence) -> SequenceKeeper:
        """Return the way to a shared sequence's keeper."""
        return self.at_homes if sequence.home else self.at_leader

    def stored(self, sequence: Sequence) -> StoredValue:
        """Return what this process's replica of the first data group has of a sequence."""
        key = sequence_key(sequence.storage_id or sequence.id)
        version, payload = self._manager.group.newest_version(key)
        return version, *((sequence.start, False) if payload is None else _decoder.decode(payload))

    def _find(self, sequence: Sequence) -> RunningSequence:
        storage_id = sequence.storage_id or sequence.id
        running = self._running.get(storage_id)
        if running is None:
            _, last, is_called = self.stored(sequence)
            running = self._running[storage_id] = RunningSequence(last, is_called=is_called)
        return running

    async def _load(self, sequence: Sequence) -> None:
        """Wait for the value that another process has committed with the definition."""
        storage_id = sequence.storage_id or sequence.id
        if sequence.home:
            is_known = storage_id in self._loaded or self.stored(sequence)[0] > 0
        else:
            is_known = storage_id in self._running
        if self._manager.coordination.is_distributed and not is_known:
            key = sequence_key(storage_id)
            await self._manager.settle(key, prefix_end(key))
            if sequence.home:
                self._loaded.add(storage_id)

    async def next_value(self, sequence: Sequence) -> int:
        """Advance an unshared sequence. Raises SequenceGeneratorLimitExceeded (2200H)."""
        running = self._find(sequence)
        steps = sequence.increment, sequence.min_value, sequence.max_value
        if running.remaining <= 0 or running.steps != steps:
            await self._ensure_reserved(sequence, running, 1)
        running.last = running.following(sequence)
        running.is_called = True
        running.remaining = max(running.remaining - 1, 0)
        return running.last

    def draw_reserved(self, sequence: Sequence, wanted: int) -> tuple[int, int] | None:
        """Do as ``draw_here`` if that takes no waiting; a storage's steps never change."""
        running = self._running.get(sequence.storage_id or sequence.id)
        if running is None or running.remaining < wanted:
            return None
        return self._take(sequence, running, wanted)

    def draw_now(self, sequence: Sequence) -> tuple[int, Callable[[], None]] | None:
        """Draw a value unless that takes waiting or a request, and return what puts it back.

        Values can be put back only in the step that has drawn them, the last one first. A caller
        that keeps them calls ``refill``.
        """
        is_shared = self.is_shared(sequence)
        if not is_shared:
            running = self._running.get(sequence.storage_id or sequence.id)
        elif sequence.home and sequence.cache == 1:
            running = self.at_homes.running_here(sequence)
        else:
            return None
        if running is None:
            return None
        put_back = running.undoing()
        if running.is_private:
            running.last, running.is_called = running.following(sequence), True
            return running.last, put_back
        if is_shared:
            drawn = self.at_homes.draw_reserved(sequence, self._manager.epoch)
            self.home_value_count += drawn is not None
        else:
            drawn = running.take(sequence, 1) if running.remaining > 0 else None
        return None if drawn is None else (drawn[0], put_back)

    def refill(self, sequence: Sequence) -> None:
        """Fill up an unshared sequence's reservation in the background, if it runs low.

        Amid a statement that would count from a value that the statement then passes, and the next
        one would find too few.
        """
        running = self._running.get(sequence.storage_id or sequence.id)
        if running is None or running.is_private or not running.needs_more(1):
            return
        if not self.is_shared(sequence):
            in_background(
                self._manager.timers, "sequences", self._reserve_ahead(sequence, running, 1)
            )

    async def draw_here(self, sequence: Sequence, wanted: int) -> tuple[int, int]:
        """Return the first of the values given, and how many they are. 2200H at the end."""
        await self._load(sequence)
        running = self._find(sequence)
        await self._ensure_reserved(sequence, running, wanted)
        return self._take(sequence, running, wanted)

    def _take(self, sequence: Sequence, running: RunningSequence, wanted: int) -> tuple[int, int]:
        """Hand values out, and reserve the next ones in the background."""
        drawn = running.take(sequence, wanted)
        if running.needs_more(wanted) and not running.is_private:
            in_background(
                self._manager.timers, "sequences", self._reserve_ahead(sequence, running, wanted)
            )
        return drawn

    async def _reserve_ahead(
        self, sequence: Sequence, running: RunningSequence, wanted: int
    ) -> None:
        if not running.is_at_bound(sequence):
            await self._reserve(sequence, running, min(wanted, PREALLOCATED_MAX))

    async def _ensure_reserved(
        self, sequence: Sequence, running: RunningSequence, wanted: int
    ) -> None:
        if running.steps != (sequence.increment, sequence.min_value, sequence.max_value):
            running.steps = (sequence.increment, sequence.min_value, sequence.max_value)
            running.set(running.last, is_called=running.is_called)
        while not running.is_private:
            if running.is_forgotten:
                raise LeaderChanged  # What was read anew since may give the same values.
            if running.can_give(sequence, wanted):
                return
            if running.reserving is not None:
                await running.reserving.follow()
            else:
                await self._reserve(sequence, running, wanted)

    async def _reserve(self, sequence: Sequence, running: RunningSequence, wanted: int) -> None:
        """Write a value some steps ahead; the steps in between may then be handed out."""
        manager = self._manager
        if manager.coordination.is_distributed and not manager.leader_term:
            raise LeaderChanged
        running.pace(sequence, manager.clock.monotonic())
        before, count = running.remaining, wanted * -(-running.ahead // wanted)
        # A standalone node only fills its reservation up, so that a crash skips no more than that.
        total = before + count if manager.coordination.is_distributed else count
        last, count = running.reach(sequence, total)
        generation = running.generation
        with running.writing():
            await self._write(sequence, RunningSequence(last, is_called=True))
            if running.generation == generation:
                running.remaining += count - before

    async def set_value(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set the value. Raises NumericValueOutOfRange (22003) outside the sequence's bounds."""
        if not sequence.min_value <= value <= sequence.max_value:
            raise NumericValueOutOfRange(
                f'setval: value {value} is out of bounds for sequence "{sequence.name}" '
                f"({sequence.min_value}..{sequence.max_value})"
            )
        if self.is_shared(sequence):
            await self.keeper_of(sequence).set_value(sequence, value, is_called=is_called)
        else:
            await self.set_here(sequence, value, is_called=is_called)

    async def set_here(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set a value within the bounds."""
        await self._load(sequence)
        running = self._find(sequence)
        before = running.last, running.is_called
        running.set(value, is_called=is_called)
        if running.is_private:
            return
        generation = running.generation
        try:
            await self._write(sequence, running)
        except BaseException:
            if running.generation == generation:
                running.set(before[0], is_called=before[1])
            raise

    def state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called) of one that is not shared."""
        running = self._find(sequence)
        return running.last, running.is_called

    async def read(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        return (await self.read_all([sequence]))[0]

    async def read_all(self, sequences: list[Sequence]) -> list[tuple[int, bool]]:
        """Return (last_value, is_called) of each."""
        by_keeper: dict[SequenceKeeper, list[Sequence]] = {}
        for each in filter(self.is_shared, sequences):
            by_keeper.setdefault(self.keeper_of(each), []).append(each)
        asked: dict[int, tuple[int, bool]] = {}
        for keeper, kept in by_keeper.items():
            asked.update(zip([s.id for s in kept], await keeper.read_all(kept), strict=True))
        return [asked.get(each.id) or self.state(each) for each in sequences]

    async def read_here(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called); of a sequence with a home, as they are stored."""
        await self._load(sequence)
        return self.stored(sequence)[1:] if sequence.home else self.state(sequence)

    async def replace_here(
        self, sequence: Sequence, value: StoredValue
    ) -> tuple[bool, StoredValue]:
        """Store a value for a home's leader, if the stored one has the version given (rule 105).

        Returns True and the value as it was written, or False and the value that is stored instead.
        """
        await self._load(sequence)
        storage_id, (version, last, is_called) = sequence.storage_id, value
        if not self._manager.leader_term or storage_id in self._replacing:
            raise LeaderChanged
        if (stored := self.stored(sequence))[0] != version:
            return False, stored
        written = self._manager.allocate_timestamp(), last, is_called
        self._replacing.add(storage_id)
        try:
            await self._propose(storage_id, written)
        finally:
            self._replacing.remove(storage_id)
        # Not what is stored now: a deposed leader may have applied its successor's write as well.
        return True, written

    async def _write(self, sequence: Sequence, running: RunningSequence) -> None:
        await self._propose(sequence.storage_id or sequence.id, self._versioned(running))

    def _versioned(self, running: RunningSequence) -> StoredValue:
        return self._manager.allocate_timestamp(), running.last, running.is_called

    def _propose(self, storage_id: int, value: StoredValue) -> Waiter[int]:
        key = sequence_key(storage_id)
        payload = msgspec.msgpack.encode(value[1:])
        manager = self._manager
        command = RowWrites(value[0], 0, [(vshard_of(key[6:]), key, payload)])
        return manager.replicator.propose(
            manager.group.group_id, encode_log_command(command), command
        )

    def begin(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Begin a new storage, known to one transaction."""
        running = RunningSequence(value, is_called=is_called)
        running.is_private = True
        self._running[sequence.storage_id] = running

    def write(self, storage_id: int) -> tuple[bytes, bytes, int]:
        """Return (key, payload, vshard) of a value begun, to be written with its transaction."""
        running = self._running[storage_id]
        assert running.is_private, storage_id
        if self._manager.coordination.is_distributed:
            del self._running[storage_id]  # Others may see the commit before ``publish``.
        key = sequence_key(storage_id)
        payload = msgspec.msgpack.encode((running.last, running.is_called))
        return key, payload, vshard_of(key[6:])

    def leave_unwritten(self, sequence: Sequence) -> bool:
        """Spare a new sequence its ``write`` if it stands at its start; tell whether it does.

        DDL without rows commits in one round of Raft instead of two. A standalone node writes the
        row in the same flush anyway.
        """
        is_unused = self.state(sequence) == (sequence.start, False)
        if not (is_unused and self._manager.coordination.is_distributed):
            return False
        del self._running[sequence.storage_id]
        return True

    def publish(self, storage_id: int) -> None:
        """Let all sessions draw from a storage, because its transaction has committed."""
        running = self._running.get(storage_id)
        if running is not None:
            running.is_private = False

    def forget(self, storage_id: int) -> None:
        """Forget a storage that was begun in vain, or dropped."""
        self.forget_here(storage_id)
        if self._manager.coordination.is_distributed:
            self.at_leader.forget(storage_id)

    def forget_here(self, storage_id: int) -> None:
        """Drop a storage's value from memory, so that the next use reads it again."""
        self._loaded.discard(storage_id)
        running = self._running.pop(storage_id, None)
        if running is not None:
            running.is_forgotten = True

    def forget_all(self) -> None:
        """Forget everything: another node has led meanwhile, and drawn from them."""
        self._loaded.clear()
        for storage_id, running in list(self._running.items()):
            if not (
                running.is_private and self._manager.coordination.is_distributed
            ):  # Such a transaction goes on.
                self.forget_here(storage_id)

    def write_back(self) -> bool:
        """Propose the exact values before a clean stop or a hand-over; False if all are stored.

        The next leader then goes on without a gap. A session that draws before that makes a new
        reservation.
        """
        reserved = [
            (storage_id, running)
            for storage_id, running in sorted(self._running.items())
            if running.remaining or running.reserving is not None
        ]
        if not self._manager.leader_term:
            return False
        with suppress(SqlError):  # Without a timestamp or disk space, values are skipped.
            for storage_id, running in reserved:
                running.set(running.last, is_called=running.is_called)
                self._propose(storage_id, self._versioned(running))
        return bool(reserved)

    async def stop(self) -> None:
        """Store the exact values of all sequences that this process keeps."""
        self.write_back()
        if self._manager.coordination.is_distributed:
            await self.at_homes.give_back_all()


def sequence_key(storage_id: int) -> bytes:
    """Return where a sequence's running value is stored."""
    return _PREFIX + storage_id.to_bytes(8, "big")
