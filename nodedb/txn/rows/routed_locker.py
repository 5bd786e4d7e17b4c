"""How one statement locks keys in the data groups of a cluster.

The logic of a write is written as synchronous calls on one data group and one lock table
(``nodedb.txn.rows.row_locker``). Here ``Participants`` and ``LeaderLocks`` stand in for them. A key
is locked directly if this process leads the key's group. Other keys must have been fetched
beforehand: before a batch of rows is written, all the keys that it needs are locked at their
leaders, with one request for each group. The answers carry the newest versions, which stay final
until the transaction ends.

If the batch turns out to need one more key, it stops as it would at a key that another transaction
has locked, and that key is requested separately.
"""

from __future__ import annotations

from collections import deque
from inspect import CO_COROUTINE, currentframe
from itertools import compress, groupby, islice, repeat
from operator import gt, itemgetter, ne
from typing import TYPE_CHECKING, Any, Final, TypeVar

from nodedb.kv.keys import PREFIX, TIMESTAMP_MAX, vshard_of
from nodedb.kv.leader.lock_grants import BATCH_KEYS_MIN
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.fibers import own_fiber
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.buffer.moves import OTHER_TABLE, follow, keys_on_way, lost_track
from nodedb.txn.buffer.write_buffer import COMMAND_MAX
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.liveness.calls import started
from nodedb.txn.rows.checked_keys import keeps_values, unique_places
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from nodedb.txn.rows.row_batches import RoutedBatchWriter
from nodedb.txn.rows.row_locker import RowLocker
from nodedb.txn.transaction import Transaction
from sql.functions.long_calls import FALLING_BACK, TakesLong

if TYPE_CHECKING:
    from collections.abc import Awaitable, Coroutine, Iterable, Sequence, Sized

    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.participants import RowWait
    from nodedb.txn.rows.cursors.routed_keys import RoutedKeys, ShardedKey
    from sql.executor.store import WaitPolicy
    from sql.types.base import Row

AHEAD_KEYS: Final = 64
"""After a wait only this many further keys are tried, because the next may be taken too."""
SETTLED_KEYS: Final = 16_384
"""So many settled keys are remembered at least, which is more than a batch of rows looks at."""
_ROWID_TRIES: Final = 16
_Result = TypeVar("_Result")


class RoutedLocker(RowLocker):
    """Locks keys at the leaders of their groups. ``RowLocker`` documents what it overrides."""

    __slots__ = ("_ahead", "_found", "participants", "routed", "settled")
    locks: LeaderLocks

    def __init__(self, routed: RoutedKeys) -> None:
        router, transaction = routed.router, routed.transaction
        RowLocker.__init__(
            self, router.running, transaction, routed.timestamp, routed.before_command
        )
        self.routed = routed
        self.participants = self.latest = participants = routed.participants
        self.locks = LeaderLocks(router, transaction, participants)
        self.settled: dict[bytes, None] = {}
        """Keys that no transaction was changing when they were inspected, since the last wait."""
        self._found = -1
        """``Granted.found`` of the last wait."""
        self._ahead: tuple[deque[ShardedKey], int] | None = None
        """The keys that a batch has still to lock, and the mode."""

    # Keys

    def row_key(self, codec: TableCodec, clustering: Values) -> bytes:
        """Also remember the row's vshard, if its key does not tell it."""
        if codec.home or codec.vshard_positions:
            return self.routed.row_place(codec, clustering)[0]
        return codec.rows.key(clustering)

    def note_place(self, codec: TableCodec, row: Row) -> None:
        """Remember the row's vshard, if its key does not tell it."""
        if codec.home or codec.rows.prefix in codec.distributions:
            self.routed.note_home(codec)
        elif codec.vshard_positions:
            self.routed.row_place(codec, codec.clustering_of(row))

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return the read set that the key's group will validate."""
        routing, participants = self.routed.router.routing, self.participants
        return participants.reads_in(
            routing.group_of(key, participants.vshard_of(key), TIMESTAMP_MAX)
        )

    def rowid_nearby(self, codec: TableCodec) -> int:
        """Try a few ids for one whose group has locks of the transaction."""
        router, groups = self.routed.router, self.participants.lock_leases
        if not groups or codec.home or len(codec.table.clustering_key) > 1:
            return router.take_rowids(1)
        first = router.take_rowids(_ROWID_TRIES)
        for rowid in range(first, first + _ROWID_TRIES):
            if router.routing.group_at(vshard_of(codec.rows.key((rowid,))[6:])) in groups:
                return rowid
        return first

    def early_rowid(self, codec: TableCodec) -> int | None:
        """Take it from the early locks, while they are held."""
        early = self.participants.early
        ids = None if early is None else early.rowids.get(codec.table.storage_id)
        return ids.popleft() if ids else None

    def places_to_write(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> list[ShardedKey]:
        """Return the row keys and unique entries that change if ``come`` replaces ``gone``."""
        if (
            gone
            and come
            and not codec.vshard_positions
            and codec.keys_of(gone) == codec.keys_of(come)
        ):
            rows = []
        else:
            rows = _differing(
                self.routed.row_places(codec, gone), self.routed.row_places(codec, come)
            )
        entries: list[ShardedKey] = []
        for index in codec.indexes if gone else codec.filled_indexes:
            if len(gone) >= BATCH_KEYS_MIN and keeps_values(index, gone, come):
                continue
            entries += _differing(
                *(unique_places(codec, index, makers, each) for each in (gone, come))
            )
        return rows + entries

    # Taking and releasing locks

    def try_lock_all(self, codec: TableCodec, keys: Sequence[bytes], mode: int) -> bool:
        """Lock keys in vshards that this process leads."""
        if len(keys) == 1:
            return self.locks.try_acquire(self.transaction, keys[0], mode)
        leaders = self.locks
        if codec.home:
            return leaders.try_at_home(keys, codec.home, mode)
        for vshard, some in groupby(keys, self.participants.vshard_of):
            if not leaders.try_at_home(list(some), vshard, mode):
                return False
        return True

    async def acquire(self, key: bytes, mode: int, purpose: str = "locking") -> None:
        """Lock a key at its leader."""
        vshard = self.participants.vshard_of(key)
        self.settled, self._found = {}, -1
        if self.participants.modes.get(key, 0) < mode:
            wait = self.locks.ask_for(key, vshard, mode, purpose)
            if wait is not None:
                self._found = (await self.locks.wait_for(wait)).found
        if self._ahead is not None and self._ahead[1] == mode:
            ahead, modes = self._ahead[0], self.participants.modes
            while ahead and modes.get(ahead[0][0], 0) >= mode:
                ahead.popleft()
            wanted = {k: v for k, v in islice(ahead, AHEAD_KEYS) if modes.get(k, 0) < mode}
            await self.locks.try_all(wanted, mode, in_order=True)

    async def request(self, key: bytes, mode: int, wait: WaitPolicy) -> None:
        """Try the key at its leader."""
        await self.lock_keys([(key, self.participants.vshard_of(key))], mode, wait)

    async def lock_free(self, places: Sequence[ShardedKey], mode: int) -> int:
        """Try the keys with one request for each group."""
        return len(places) - len(await self.lock_keys(places, mode))

    async def lock_keys(
        self, places: Iterable[ShardedKey], mode: int, wait: WaitPolicy = "wait"
    ) -> list[ShardedKey]:
        """Lock keys without waiting for other transactions; return those not locked.

        With the policy "wait" it stops at the first key that is taken, because the caller waits for
        rows one after the other. With the other policies it tries all keys.
        """
        places = list(places)
        await self.locks.try_all(dict(self._lacking(places, mode)), mode, in_order=wait == "wait")
        left = self._lacking(places, mode)
        self._ahead = None
        if left and wait == "wait":
            self._ahead = deque(left), mode
            return places[places.index(left[0]) :]
        return left

    def _lacking(self, places: list[ShardedKey], mode: int) -> list[ShardedKey]:
        """Return the keys that are not yet locked in ``mode``."""
        modes = self.participants.modes
        if len(places) < BATCH_KEYS_MIN:
            return [place for place in places if modes.get(place[0], 0) < mode]
        held = self.participants.modes_of(list(map(itemgetter(0), places)))
        return list(compress(places, map(gt, repeat(mode), held)))

    def begin_free(self, places: Sequence[ShardedKey], mode: int) -> Waiter[None] | None:
        """Start locking keys, up to the first that is taken; None if all are locked now."""
        locks, participants = self.locks, self.participants
        wanted: dict[bytes, int] = {}
        for key, vshard in places:
            if participants.modes.get(key, 0) < mode and (
                wanted or not locks.try_plainly(key, vshard, mode)
            ):
                wanted[key] = vshard
        return started(locks.try_all(wanted, mode, in_order=True)) if wanted else None

    async def lock_ahead(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Lock the keys of ``places_to_write``, and inspect those that are taken."""
        places = self.places_to_write(codec, makers, gone, come)
        if places and come and len(gone) > 1:
            places = list(dict.fromkeys(places + _repointed(codec, makers, gone, come)))
        if left := await self.lock_keys(places, ROW_UPDATE):
            await self.look(left)
        if not gone and codec.filled_indexes:
            # An entry in use is worth waiting for if another transaction is changing its row.
            entries = [key for key, _ in places if not key.startswith(codec.rows.prefix)]
            pointers = filter(None, map(self.participants.newest, entries))
            await self.look(
                [self.routed.row_place(codec, codec.decode_clustering(p)) for p in pointers]
            )

    def lock_ahead_now(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> bool:
        """Lock the keys in a home that this process leads."""
        places = self.places_to_write(codec, makers, gone, come)
        return self.try_lock_all(codec, [key for key, _ in places], ROW_UPDATE)

    def release_keys(self, keys: Sequence[bytes]) -> None:
        """Unlock keys whenever they were locked, with one request for each group."""
        if keys:
            self.participants.give_back(keys)

    def release_entry(self, key: bytes) -> None:
        """Unlock the entry at its leader."""
        self.release_keys((key,))

    def release_vacant(self, keys: Sequence[bytes], mark: int) -> None:
        """Unlock the keys at their leaders, which leaves ``held`` as it is."""
        del mark
        self.release_keys(keys)

    def batch_writer(self, codec: TableCodec, makers: dict[int, Any]) -> RoutedBatchWriter:
        """Return a writer that relies on the leaders' locks."""
        return RoutedBatchWriter(self.routed, codec, makers)

    # A statement's only row, which is locked and read together

    def lock_unread(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int
    ) -> bytes | None:
        """Do so under READ COMMITTED, beside the transaction's last lock at a local leader."""
        routed, transaction = self.routed, self.transaction
        if transaction.is_snapshot or key in self.participants.modes or key in self.buffer.writes:
            return None
        if vshard := codec.home:
            self.participants.homes[codec.storage_prefix] = vshard
        else:
            if codec.rows.prefix not in codec.distributions:
                self.row_key(codec, clustering)
            routed.note_home(codec)
            vshard = codec.vshard(key, clustering)
        if not self.locks.try_another(key, vshard, mode, if_present=True):
            return None
        return self.participants.known[key][1]

    async def lock_unseen(
        self, codec: TableCodec, clustering: Values, mode: int, *, is_alone: bool = False
    ) -> Row | None:
        """Lock a row without reading it first, and return it as this statement sees it.

        Return None if the row is absent, or if another transaction holds or has changed it. The
        caller must then read it in the usual way. ``is_alone`` says that the statement reads
        nothing else, so that under READ COMMITTED it may as well have begun after such a change.
        """
        place = self.routed.row_place(codec, clustering)
        key, transaction = place[0], self.transaction
        if key in self.buffer.writes:
            return None
        mark = len(transaction.held)
        if self.participants.modes.get(key, 0) < mode:
            await self._lock_if_present(place, mode)
        if self.participants.modes.get(key, 0) < mode:
            return None
        timestamp, payload = self.participants.known[key]
        if payload is None:
            self.locks.release_since(transaction, mark)
            return None
        if timestamp > self.timestamp and (transaction.is_snapshot or not is_alone):
            return None
        reads = self.participants.reads_in(self.participants.places[key])
        if reads is not None:
            reads.add_key(key)  # The lock may go with a savepoint.
        try:
            return codec.decode(payload)
        except HasLongValues:
            return None

    def _lock_if_present(self, place: ShardedKey, mode: int) -> Awaitable[object]:
        wanted = dict([place])
        return self.locks.try_all(wanted, mode, in_order=True, present_at=self.timestamp)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock and fetch a remote row with one request; False if that was not enough."""
        purpose = "deleting" if mode == ROW_UPDATE else "updating"
        key, _ = self.routed.row_place(codec, clustering)
        if (wait := self.ask_for_row(codec, key, clustering, mode, purpose)) is not None:
            await self.wait_for_present(wait)
        participants = self.participants
        return not self.transaction.is_snapshot or (
            participants.modes.get(key, 0) >= mode and participants.known[key][0] <= self.timestamp
        )

    def ask_for_row(
        self, codec: TableCodec, key: bytes, clustering: Values, mode: int, purpose: str
    ) -> RowWait | None:
        """Request the lock on the row of an UPDATE or DELETE, provided that the row exists.

        Return None if the row is locked already. Otherwise the caller waits for the request and
        then calls ``take_row``. After that ``read_now`` returns the row.
        """
        if self.participants.modes.get(key, 0) >= mode:
            return None
        vshard = codec.vshard(key, clustering)
        present_at = self.timestamp if self.transaction.is_snapshot else TIMESTAMP_MAX
        return self.locks.ask_for(key, vshard, mode, purpose, present_at)

    def take_row(self, wait: RowWait) -> Waiter[None] | None:
        """Accept the answer to ``ask_for_row``; return a waiter if it is no simple grant."""
        return None if self.locks.take_if_free(wait) else started(self.wait_for_present(wait))

    async def wait_for_present(self, wait: RowWait) -> None:
        """Wait for a statement's only row, and release the lock if the row is gone."""
        transaction, (key,) = self.transaction, wait.request.keys
        mark = len(transaction.held)
        granted = await self.locks.wait_for(wait)
        self._found = granted.found
        if not transaction.is_snapshot and (
            not granted.lock_lease
            or self.participants.known[key][1] is None
            or self._has_left_meanwhile(key)
        ):
            self.locks.release_since(transaction, mark)
            self.participants.absent = key, self.buffer.command

    # The newest versions

    def _newest_payloads(self, keys: Sequence[bytes]) -> list[bytes | None]:
        return [payload for _, payload in self.participants.versions_of(keys)]

    def peek(self, codec: TableCodec, key: bytes) -> bytes | None:
        """Read the key from a group that this process leads."""
        if key in self.buffer.writes:
            return self.newest_payload(key)
        return self.routed.router.newest(key, codec.home or self.participants.vshard_of(key))

    async def inspect(self, key: bytes, *, to_insert: bool = False) -> None:
        """Fetch the key's newest version from its leader."""
        await self.look([(key, self.participants.vshard_of(key))], to_insert=to_insert)

    async def look(self, places: Sequence[ShardedKey], *, to_insert: bool = True) -> None:
        """Fetch the newest versions of unlocked keys, whose presence decides what happens next."""
        known = self.participants.known
        unknown = [(k, v) for k, v in places if k not in known]
        early = self.participants.early
        if early is not None and (early.knows_writers or not to_insert):
            self._settle({key for key, _ in unknown if to_insert and early.inspected.get(key)})
            unknown = [place for place in unknown if place[0] not in early.inspected]
        if unknown:
            await self._inspect(unknown, to_insert=to_insert)

    async def _inspect(self, places: list[ShardedKey], *, to_insert: bool) -> None:
        lockers = await self.locks.inspect(dict(places))
        if to_insert:
            await self._note_settled({key for key, _ in places}, lockers)

    async def _note_settled(self, keys: set[bytes], lockers: list[tuple[bytes, int, int]]) -> None:
        """Ask the coordinators of the lock holders whether they have also written the rows."""
        self._settle(keys)
        if lockers := [each for each in lockers if self.participants.newest(each[0]) is not None]:
            waits, settled = self.manager.lock_waits.cluster, self.settled
            assert waits is not None
            self.settled = {}
            written = await interruptible(waits.written(lockers), self.transaction.interrupts)
            for key in written:
                settled.pop(key, None)
            self.settled = settled

    def _settle(self, keys: set[bytes]) -> None:
        if len(self.settled) > 2 * SETTLED_KEYS:
            self.settled = dict.fromkeys(list(self.settled)[-SETTLED_KEYS:])
        for key in keys:
            self.settled[key] = self.settled.pop(key, None)  # The newest come last.

    def require_checked_keys(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        """Do nothing: a leader grants no lock at once whose version is cold."""

    def is_vacant_now(self, keys: Sequence[bytes]) -> bool:
        """Return False, because it would take requests."""
        del keys
        return False

    async def is_vacant(self, keys: Sequence[bytes]) -> bool:
        """Scan the range at a fresh timestamp."""
        await self.routed.catch_up(())
        router, interrupts = self.routed.router, self.transaction.interrupts
        timestamp = max(self.timestamp, router.batches.recent)
        span = min(keys), max(keys) + b"\0"
        groups = router.routing.groups_of(span[0])
        answers = await self.participants.scan_at(
            groups, span, timestamp, 1, reverse=False, pushdown=None, interrupts=interrupts
        )
        return not any(answer.items or answer.bound for answer in answers)

    def has_holders(self, key: bytes) -> bool | None:
        """Return None, because it would take a request."""
        del key
        return None

    # What other transactions have done since the statement read a row

    def is_newest(self) -> bool:
        """Return False, because no single log has all commits."""
        return False

    def are_unchanged(self, keys: Sequence[bytes]) -> bool:
        """Return False, because versions come with each key's lock."""
        del keys
        return False

    def has_read(self, timestamp: int) -> bool:
        """Deny it for a foreign key's check, which has read the row through an earlier view."""
        return timestamp <= self.timestamp and self.before_command != COMMAND_MAX

    def may_have_changed(self, key: bytes) -> bool:
        """Tell whether the row that was just waited for has got a new version meanwhile."""
        return 0 <= self._found < self.participants.newest_version(key)[0]

    def has_no_writer(self, key: bytes) -> bool:
        """Tell whether no other transaction is changing a key that was locked or inspected."""
        return key in self.participants.known or key in self.settled

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether a transaction of this node is committing a write to a key."""
        return any(
            isinstance(each, Transaction) and not each.is_active and key in each.buffer.writes
            for each in self.manager.locks.holders(key, ROW_UPDATE)
        )

    # Rows that change their keys

    def has_left(self, key: bytes, purpose: str) -> bool:
        """Go by the leader's answer: under READ COMMITTED such a statement has no timestamp."""
        has_left = None if self.transaction.is_snapshot else self._has_left_meanwhile(key)
        return self.where_now(key, purpose) != key if has_left is None else has_left

    def _has_left_meanwhile(self, key: bytes) -> bool | None:
        """Tell whether the row that was just waited for has changed its key meanwhile.

        None means that the caller has to find out by ``where_now``.
        """
        left = self.participants.left
        return key in left and self._found >= 0 and left[key][-1][0] > self._found

    def changed_keys(self) -> Sized:
        """Return what is known of rows that have changed their keys; empty if there are none."""
        return self.participants.left

    def follow(self, key: bytes) -> bytes | None:
        """Return the current key of the row that was read under ``key``; None if deleted."""
        return follow(self.participants.left, key, self.timestamp, TIMESTAMP_MAX)

    def committed_key(self, key: bytes, since: int) -> bytes | None:
        """Follow the row from leader to leader."""
        return _on_own_fiber(self.successor(key, since))

    async def successor(self, key: bytes, since: int) -> bytes | None:
        """Ask the leaders for the present key of the row that had ``key`` at ``since``."""
        asked: set[bytes] = set()
        current: bytes | None = key
        while current is not None and current != OTHER_TABLE and current not in asked:
            asked.add(current)
            await self.locks.inspect({current: self.participants.vshard_of(current)})
            current = follow(self.participants.left, key, since, self.timestamp)
        if await self._completes_left({key: self.participants.seen[key]}, since):
            return await self.successor(key, since)
        return current

    async def must_follow_again(self, places: Iterable[ShardedKey]) -> bool:
        """Tell whether rows read and then locked have changed keys before their vshard moved.

        Raises 40001 if they may have changed keys without a record.
        """
        participants = self.participants
        if max(participants.left_since, self.routed.router.routing.last_cutover) <= self.timestamp:
            return False
        known, writes = participants.known, self.buffer.writes
        # A key that its row has left is unlocked by now.
        keys = (key for key, _ in places if key in known or key in participants.left)
        newest = {key: self.participants.newest_version(key) for key in keys if key not in writes}
        return await self._completes_left(newest, self.timestamp)

    async def _completes_left(
        self, newest: dict[bytes, tuple[int, bytes | None]], since: int
    ) -> bool:
        """Learn of the key changes in one table that the present leaders lack; True if any."""
        participants = self.participants
        until = max(participants.left_since, self.routed.router.routing.last_cutover)
        changed = [key for key, (at, payload) in newest.items() if payload is None or at > since]
        if until <= since or not changed:
            return False
        table = changed[0][: PREFIX.size]
        if participants.vouched == (table, since, until):
            return False
        asked = started(self.routed.router.may_keys_have_changed(table, since))
        if not await self.transaction.interrupts.wait(asked):
            participants.vouched = table, since, until
            return False
        keys = [each for key in changed for each in keys_on_way(participants.left, key, since)]
        has_news = await self.locks.recall_left(keys, since)
        if participants.left_since > since:
            raise lost_track()
        return has_news


def _repointed(
    codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
) -> list[ShardedKey]:
    """Return the unique entries of the rows that change their keys. All of them are rewritten."""
    moved = list(compress(gone, map(ne, codec.keys_of(gone), codec.keys_of(come))))
    return [each for index in codec.indexes for each in unique_places(codec, index, makers, moved)]


def _differing(gone: list[ShardedKey], come: list[ShardedKey]) -> list[ShardedKey]:
    """Return the keys that are in only one of the two lists, in order."""
    if not gone or not come:
        return gone or come
    both = set(gone).intersection(come)
    return [place for place in gone + come if place not in both]


def _on_own_fiber(work: Coroutine[Any, None, _Result]) -> _Result:
    """Await a coroutine from a synchronous function, by suspending the statement's fiber.

    Point statements get TakesLong instead and fall back, because they have no timestamp and may
    have no fiber.
    """
    fiber, frame = own_fiber(), currentframe()
    while frame and frame.f_code not in FALLING_BACK and not frame.f_code.co_flags & CO_COROUTINE:
        frame = frame.f_back
    if fiber is None or frame is None or frame.f_code in FALLING_BACK:
        work.close()
        raise TakesLong
    return fiber.wait(work)
