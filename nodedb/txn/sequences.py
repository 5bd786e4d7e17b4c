"""Running values of sequences: outside transactions, durable before they are shown.

A sequence's value is one key of the data group, written ``PREALLOCATED`` values ahead, so most
calls touch memory only; a crash skips what was reserved and not used, as in PostgreSQL ("Sequence
Manipulation Functions": gaps may occur). A clean stop or hand-over writes the exact values back.

CREATE SEQUENCE, ALTER SEQUENCE and TRUNCATE RESTART IDENTITY give a sequence a new storage id, as
PostgreSQL gives it a new file. Until their transaction commits its value lives in memory only
(``begin``), whatever is drawn from it; it is written with the transaction's rows (``write``), or
forgotten without a trace.

Under distributed coordination, the metadata leader is the *home* of all committed sequences.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from nodedb.kv.keys import SEQUENCE_STORAGE_ID, index_prefix, vshard_of
from nodedb.kv.log_commands import RowWrites, encode_log_command
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.storage.key_codec import prefix_end
from sql.errors import NumericValueOutOfRange, SequenceGeneratorLimitExceeded, SqlError

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.manager import TransactionManager
    from sql.catalog.descriptor import Sequence

PREALLOCATED: Final = 32
PREALLOCATED_MAX: Final = 1024
BUSY_SECONDS: Final = 0.5
"""At the home, a reservation that is used up within this time is followed by one twice as long."""
_PREFIX: Final = index_prefix(SEQUENCE_STORAGE_ID, 1)
_decoder: Final = msgspec.msgpack.Decoder(tuple[int, bool])


class _Running:
    """One sequence in memory: the exact state, and the value up to which the log has reserved."""

    __slots__ = (
        "ahead",
        "generation",
        "is_called",
        "is_forgotten",
        "is_private",
        "last",
        "remaining",
        "reserved_at",
        "reserving",
        "steps",
    )

    def __init__(self, last: int, *, is_called: bool) -> None:
        self.last = last
        self.is_called = is_called
        self.is_private = False
        """Its transaction has not committed: nothing is written, and no other draws from it."""
        self.is_forgotten = False
        self.ahead, self.reserved_at = PREALLOCATED, float("-inf")
        self.remaining = 0
        self.steps: tuple[int, int, int] | None = None
        """Increment and bounds that the reservation was made with: changed ones void it."""
        self.generation = 0
        """Grows when the value is set from outside.

        A reservation under way then counts for nothing.
        """
        self.reserving: _Gate | None = None


class SequenceHome(Protocol):
    """The way to the process that has the running values (``server.member.sequence_calls``)."""

    async def draw(
        self, sequence: Sequence, wanted: int, interrupts: Interrupts
    ) -> tuple[int, int]:
        """Return the first of the values given, and how many they are."""

    async def set_value(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set the value."""

    async def read_all(self, sequences: list[Sequence]) -> list[tuple[int, bool]]:
        """Return (last_value, is_called) of each."""

    def forget(self, storage_id: int) -> None:
        """Forget a storage that was dropped."""


class Sequences:
    """All sequences of a node. The methods named ``here`` are for the home."""

    home: SequenceHome
    """Set in a member of a cluster, and asked where sequences are shared."""

    def __init__(self, manager: TransactionManager) -> None:
        self._manager = manager
        self._running: dict[int, _Running] = {}

    def is_shared(self, sequence: Sequence) -> bool:
        """Tell whether the home has to be asked."""
        running = self._running.get(sequence.storage_id)
        return self._manager.coordination.shares_sequences and (
            running is None or not running.is_private
        )

    def _find(self, sequence: Sequence) -> _Running:
        storage_id = sequence.storage_id or sequence.id
        running = self._running.get(storage_id)
        if running is None:
            stored = self._manager.group.newest(sequence_key(storage_id))
            last, is_called = (sequence.start, False) if stored is None else _decoder.decode(stored)
            running = self._running[storage_id] = _Running(last, is_called=is_called)
        return running

    async def _load(self, sequence: Sequence) -> None:
        """Wait for the value that another process has committed with the definition."""
        storage_id = sequence.storage_id or sequence.id
        if self._manager.coordination.shares_sequences and storage_id not in self._running:
            key = sequence_key(storage_id)
            await self._manager.settle(key, prefix_end(key))

    async def next_value(self, sequence: Sequence) -> int:
        """Advance an unshared sequence. Raises SequenceGeneratorLimitExceeded (2200H)."""
        running = self._find(sequence)
        steps = sequence.increment, sequence.min_value, sequence.max_value
        if running.remaining <= 0 or running.steps != steps:
            await self._ensure_reserved(sequence, running, 1)
        running.last = _following(sequence, running)
        running.is_called = True
        running.remaining = max(running.remaining - 1, 0)
        return running.last

    def draw_reserved(self, sequence: Sequence, wanted: int) -> tuple[int, int] | None:
        """Do as ``draw_here`` if that takes no waiting; a storage's steps never change."""
        running = self._running.get(sequence.storage_id or sequence.id)
        if running is None or running.remaining < wanted:
            return None
        return _take(sequence, running, wanted)

    async def draw_here(self, sequence: Sequence, wanted: int) -> tuple[int, int]:
        """Return the first of the values given, and how many they are. 2200H at the end."""
        await self._load(sequence)
        running = self._find(sequence)
        await self._ensure_reserved(sequence, running, wanted)
        return _take(sequence, running, wanted)

    async def _ensure_reserved(self, sequence: Sequence, running: _Running, wanted: int) -> None:
        if running.steps != (sequence.increment, sequence.min_value, sequence.max_value):
            running.steps = (sequence.increment, sequence.min_value, sequence.max_value)
            self._set(running, running.last, is_called=running.is_called)
        while not running.is_private:
            if running.is_forgotten:
                raise LeaderChanged  # What was read anew since may give the same values.
            if running.remaining > 0:
                return
            if running.reserving is not None:
                await running.reserving.follow()
            else:
                await self._reserve(sequence, running, wanted)

    async def _reserve(self, sequence: Sequence, running: _Running, wanted: int) -> None:
        """Write a value some steps ahead; the steps in between may then be handed out."""
        manager = self._manager
        if manager.coordination.shares_sequences:
            if not manager.leader_term:
                raise LeaderChanged
            # The entry goes to every process, and every session that draws waits for it.
            now = manager.replicator.now()
            is_busy, running.reserved_at = now < running.reserved_at + BUSY_SECONDS, now
            running.ahead = min(2 * running.ahead, PREALLOCATED_MAX) if is_busy else PREALLOCATED
        first, count = _stretch(sequence, running, wanted * -(-running.ahead // wanted))
        ahead = _Running(first + (count - 1) * sequence.increment, is_called=True)
        gate = running.reserving = _Gate()
        generation = running.generation
        try:
            await self._write(sequence, ahead)
            if running.generation == generation:
                running.remaining = count
        finally:
            running.reserving = None
            gate.set_result(None)

    async def set_value(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set the value. Raises NumericValueOutOfRange (22003) outside the sequence's bounds."""
        if not sequence.min_value <= value <= sequence.max_value:
            raise NumericValueOutOfRange(
                f'setval: value {value} is out of bounds for sequence "{sequence.name}" '
                f"({sequence.min_value}..{sequence.max_value})"
            )
        if self.is_shared(sequence):
            await self.home.set_value(sequence, value, is_called=is_called)
        else:
            await self.set_here(sequence, value, is_called=is_called)

    async def set_here(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Set a value within the bounds."""
        await self._load(sequence)
        running = self._find(sequence)
        before = running.last, running.is_called
        self._set(running, value, is_called=is_called)
        if running.is_private:
            return
        generation = running.generation
        try:
            await self._write(sequence, running)
        except BaseException:
            if running.generation == generation:
                self._set(running, before[0], is_called=before[1])
            raise

    @staticmethod
    def _set(running: _Running, last: int, *, is_called: bool) -> None:
        running.last, running.is_called, running.remaining = last, is_called, 0
        running.generation += 1

    def state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called) of one that is not shared."""
        running = self._find(sequence)
        return running.last, running.is_called

    async def read(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        return (await self.read_all([sequence]))[0]

    async def read_all(self, sequences: list[Sequence]) -> list[tuple[int, bool]]:
        """Return (last_value, is_called) of each."""
        shared = {each.id: each for each in sequences if self.is_shared(each)}
        states = await self.home.read_all(list(shared.values())) if shared else []
        asked = dict(zip(shared, states, strict=True))
        return [asked.get(each.id) or self.state(each) for each in sequences]

    async def read_here(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        await self._load(sequence)
        return self.state(sequence)

    async def _write(self, sequence: Sequence, running: _Running) -> None:
        await self._propose(
            sequence.storage_id or sequence.id, running.last, is_called=running.is_called
        )

    def _propose(self, storage_id: int, last: int, *, is_called: bool) -> Waiter[int]:
        key = sequence_key(storage_id)
        payload = msgspec.msgpack.encode((last, is_called))
        manager = self._manager
        command = RowWrites(manager.allocate_timestamp(), 0, [(vshard_of(key[6:]), key, payload)])
        return manager.replicator.propose(
            manager.group.group_id, encode_log_command(command), command
        )

    def begin(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Begin a new storage, known to one transaction."""
        running = _Running(value, is_called=is_called)
        running.is_private = True
        self._running[sequence.storage_id] = running

    def write(self, storage_id: int) -> tuple[bytes, bytes, int]:
        """Return (key, payload, vshard) of a value begun, to be written with its transaction."""
        running = self._running[storage_id]
        assert running.is_private, storage_id
        if self._manager.coordination.shares_sequences:
            del self._running[storage_id]  # Others may see the commit before ``publish``.
        key = sequence_key(storage_id)
        payload = msgspec.msgpack.encode((running.last, running.is_called))
        return key, payload, vshard_of(key[6:])

    def publish(self, storage_id: int) -> None:
        """Let all sessions draw from a storage, because its transaction has committed."""
        running = self._running.get(storage_id)
        if running is not None:
            running.is_private = False

    def forget(self, storage_id: int) -> None:
        """Forget a storage that was begun in vain, or dropped."""
        self.forget_here(storage_id)
        if self._manager.coordination.shares_sequences:
            self.home.forget(storage_id)

    def forget_here(self, storage_id: int) -> None:
        """Drop a storage's value from memory, so that the next use reads it again."""
        running = self._running.pop(storage_id, None)
        if running is not None:
            running.is_forgotten = True

    def forget_all(self) -> None:
        """Forget everything: another node has led meanwhile, and drawn from them."""
        for storage_id, running in list(self._running.items()):
            if not (
                running.is_private and self._manager.coordination.shares_sequences
            ):  # Such a transaction goes on.
                self.forget_here(storage_id)

    def write_back(self) -> bool:
        """Propose the exact values before a clean stop or a hand-over; False if all are stored.

        The next leader then goes on without a gap. A session that draws before that makes a new
        reservation.
        """
        reserved = [pair for pair in sorted(self._running.items()) if pair[1].remaining]
        if not self._manager.leader_term:
            return False
        with suppress(SqlError):  # Without a timestamp or disk space, values are skipped.
            for storage_id, running in reserved:
                running.remaining = 0
                self._propose(storage_id, running.last, is_called=running.is_called)
        return bool(reserved)


class _Gate(Waiter[None]):
    """A waiter that several tasks can follow. They are woken in order."""

    __slots__ = ("followers",)

    def __init__(self) -> None:
        super().__init__()
        self.followers: list[Waiter[None]] = []

    async def follow(self) -> None:
        """Wait for the owner's result."""
        follower: Waiter[None] = Waiter()
        self.followers.append(follower)
        await follower

    def set_result(self, value: None) -> bool:
        """Wake all followers."""
        followers, self.followers = self.followers, []
        result = super().set_result(value)
        for follower in followers:
            follower.set_result(None)
        return result


def _stretch(sequence: Sequence, running: _Running, wanted: int) -> tuple[int, int]:
    """Return the next value, and how many of those wanted there are before a bound."""
    first = _following(sequence, running)
    bound = sequence.max_value if sequence.increment > 0 else sequence.min_value
    return first, max(min(wanted, (bound - first) // sequence.increment + 1), 1)


def _take(sequence: Sequence, running: _Running, wanted: int) -> tuple[int, int]:
    first, count = _stretch(sequence, running, min(wanted, running.remaining))
    running.last, running.is_called = first + (count - 1) * sequence.increment, True
    running.remaining -= count
    return first, count


def _following(sequence: Sequence, running: _Running) -> int:
    """Return the value after the present one."""
    if not running.is_called:
        return running.last
    value = running.last + sequence.increment
    if sequence.min_value <= value <= sequence.max_value:
        return value
    kind, bound = (
        ("maximum", sequence.max_value)
        if sequence.increment > 0
        else ("minimum", sequence.min_value)
    )
    if not sequence.cycle:
        raise SequenceGeneratorLimitExceeded(
            f'nextval: reached {kind} value of sequence "{sequence.name}" ({bound})'
        )
    return sequence.min_value if sequence.increment > 0 else sequence.max_value


def sequence_key(storage_id: int) -> bytes:
    """Return where a sequence's running value is stored."""
    return _PREFIX + storage_id.to_bytes(8, "big")
