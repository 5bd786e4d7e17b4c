"""How one statement reads and locks keys in the data groups of a cluster.

The logic of a statement is written as synchronous calls on one data group and one lock table
(``nodedb.txn.rows.row_view``). ``RoutedKeys`` stands in for both. It reads a key directly if this
process leads the key's group. Other keys must have been fetched beforehand: before a batch of rows
is written, all the keys that it needs are locked at their leaders, with one request for each group.
The answers carry the newest versions, which stay final until the transaction ends.

If the batch turns out to need one more key, it stops as it would at a key that another transaction
has locked, and that key is requested separately.

A key's vshard is its table's home, or the hash of its distribution key. The routing table gives the
vshard's group.
"""

from __future__ import annotations

from collections import deque
from itertools import compress, islice, repeat
from operator import eq, gt, itemgetter, ne
from typing import TYPE_CHECKING, Any, Final

from cluster.ids import VSHARD_COUNT
from cluster.metadata.data import HOMES_VERSION
from nodedb.kv.keys import PREFIX, TIMESTAMP_MAX, vshards_of_keys
from nodedb.kv.leader.lock_grants import BATCH_KEYS_MIN
from nodedb.kv.locks.table import ROW_KEY_SHARE, ROW_UPDATE, LockOwner
from nodedb.storage.long_values import HasLongValues
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.buffer.moves import OTHER_TABLE, follow, keys_on_way, lost_track
from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec, Values, former_values
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.confinement import UNCONFINED
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.liveness.calls import started
from nodedb.txn.rows.home_reads import HomeRows, RowSource, TenantRows
from nodedb.txn.rows.leader_locks import LeaderLocks
from nodedb.txn.rows.read_batch import ReadBatch
from nodedb.txn.transaction import Transaction

if TYPE_CHECKING:
    from collections.abc import Awaitable, Iterable, Sequence, Sized

    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Waiter
    from nodedb.txn.groups.places import Version
    from nodedb.txn.participants import RowWait
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from sql.catalog.descriptor import Table
    from sql.executor.store import WaitPolicy
    from sql.types.base import Row

ShardedKey = tuple[bytes, int]
"""A key and its vshard."""
AHEAD_KEYS: Final = 64
"""After a wait only this many further keys are tried, because the next may be taken too."""
SETTLED_KEYS: Final = 16_384
"""So many settled keys are remembered at least, which is more than a batch of rows looks at."""


class RoutedKeys:
    """One statement's keys, as of ``timestamp`` and the commands before ``before_command``."""

    __slots__ = (
        "_ahead",
        "_batch",
        "_found",
        "_home",
        "at_leaders",
        "before_command",
        "granted",
        "is_led_here",
        "is_partial",
        "participants",
        "router",
        "settled",
        "timestamp",
        "transaction",
        "within",
        "xmins",
    )

    def __init__(
        self, router: Router, transaction: Transaction, timestamp: int, before_command: int
    ) -> None:
        self.router = router
        self.transaction = transaction
        self.participants = transaction.participants or router.coordination.participants_of(
            transaction
        )
        self.timestamp = timestamp
        self.before_command = before_command
        self.is_led_here = False
        """A hint: this process led all tables of the statement's plan when that began."""
        self.is_partial = False
        """The timestamp is recent only for the tables of the statement's plan (rule 100)."""
        self.within = UNCONFINED
        self.granted: GrantedSnapshot | None = None
        """A follower's replica that shows its group at this timestamp."""
        self._home: HomeRows | None = None
        self.at_leaders = LeaderLocks(router, transaction, self.participants)
        self.settled: dict[bytes, None] = {}
        """Keys that no transaction was changing when they were inspected, since the last wait."""
        self._found = -1
        """``Granted.found`` of the last wait."""
        self._ahead: tuple[deque[ShardedKey], int] | None = None
        """The keys that a batch has still to lock, and the mode."""
        self._batch: ReadBatch | None = None
        self.xmins: dict[bytes, int | None] | None = None
        """The ``xmin`` values that were fetched ahead from the leaders."""

    @property
    def batch(self) -> ReadBatch | None:
        """What sends many reads at once; None until every member understands that."""
        if self._batch is None and self.router.routing.cluster_version >= HOMES_VERSION:
            self._batch = ReadBatch(self.participants, self.transaction.interrupts)
        return self._batch

    # Places

    def note_home(self, codec: TableCodec) -> None:
        """Remember a storage's home, or 0 if it is hashed, because its keys do not tell it."""
        self.participants.homes[codec.storage_prefix] = codec.home
        if codec.vshard_positions:
            self.participants.distributions.update(codec.distributions)

    def home_rows(self, key: bytes) -> HomeRows | None:
        """Return the one vshard to read in a key's index, if this process may do that directly."""
        home, found = self.participants.homes.get(key[:4]), self._home
        if not home:
            tenant = None if self.within is UNCONFINED else self.within.tenant_under(key)
            return None if tenant is None else self.led_rows(tenant.vshard)
        return found if found is not None and found.home == home else self.led_rows(home)

    def led_rows(self, vshard: int) -> HomeRows | None:
        """Return a vshard's rows, if this process leads its group or has a grant for that."""
        if (found := self._home) is not None and found.home == vshard:
            return found
        router, participants, timestamp = self.router, self.participants, self.timestamp
        leader: RowSource | None = self.granted
        if self.granted is None or not self.granted.serves(vshard):
            leader = router.local.home_leader(vshard)
        if leader is None or router.routing.group_at(vshard, timestamp) != leader.group.group_id:
            return None
        router.coordinator.newest.observe(timestamp)
        is_snapshot = timestamp == participants.snapshot
        reads = participants.reads_in(leader.group.group_id) if is_snapshot else None
        if vshard >= VSHARD_COUNT:
            found = HomeRows(leader, vshard, timestamp, reads)
        else:
            rows = router.local.vshard_rows(leader.group, vshard)
            found = TenantRows(
                leader,
                vshard,
                timestamp,
                reads,
                rows=rows,
                within=self.within,
                vshard_of=participants.vshard_of,
            )
        self._home = found
        return found

    def check_recent(self, key: bytes) -> None:
        """Raise NotLocal before a request for rows that a local snapshot was not taken for."""
        if self.is_partial and self.within.is_open(key):
            raise NotLocal

    def leads(self, tables: Iterable[Table]) -> bool:
        """Tell whether this process serves all rows of some tables that matter."""
        vshards = set()
        for table in tables:
            if table.is_replicated and self.router.mirrors.current(table):
                continue
            if table.home:
                vshards.add(table.home)
            elif (tenant := self.within.tenants.get(table.storage_id)) is not None:
                vshards.add(tenant.vshard)
            else:
                return False
        granted = self.granted
        return all(map(granted.serves if granted else self.router.local.home_leader, vshards))

    def row_place(self, codec: TableCodec, clustering: Values) -> ShardedKey:
        """Return a row's key and vshard; remember the vshard if the whole key does not give it."""
        key = codec.rows.key(clustering)
        vshard = codec.vshard(key, clustering)
        if codec.home:
            self.note_home(codec)
        elif codec.vshard_positions:
            self.participants.distributions.update(codec.distributions)
            if codec.rows.prefix not in codec.distributions:
                self.participants.note_vshard(key, vshard)
        return key, vshard

    def row_places(self, codec: TableCodec, rows: Sequence[Row]) -> list[ShardedKey]:
        """Like ``row_place``, for many rows."""
        if len(rows) < BATCH_KEYS_MIN or codec.vshard_positions:
            return [self.row_place(codec, codec.clustering_of(row)) for row in rows]
        if codec.home:
            self.note_home(codec)
        keys = codec.keys_of(rows)
        return list(zip(keys, vshards_of_keys(keys, codec.home), strict=True))

    def _group_of(self, key: bytes, timestamp: int = TIMESTAMP_MAX) -> int:
        return self.router.routing.group_of(key, self.participants.vshard_of(key), timestamp)

    def reads_beside(self, key: bytes) -> ReadSet | None:
        """Return the read set for a key's group; None unless SERIALIZABLE."""
        return self.participants.reads_in(self._group_of(key))

    # The timestamp at which constraints are checked (PROTOCOL rule 81)

    def checking_timestamp(self) -> int:
        """Return a timestamp that shows all that was committed before the last ``catch_up``."""
        return max(self.timestamp, self.participants.checked_at)

    async def catch_up(self, tables: Sequence[Table]) -> None:
        """Renew that timestamp; without the oracle if this process leads the tables (rule 98)."""
        router, interrupts = self.router, self.transaction.interrupts
        within = self.within if self.within.is_of_check else UNCONFINED
        timestamp = await router.snapshots.take(tables, interrupts, within) if tables else 0
        if not timestamp:
            await router.coordination.catch_up(interrupts)
            timestamp = router.coordination.fresh_timestamp()
        self.participants.checked_at = max(self.participants.checked_at, timestamp)

    # Synchronous calls

    def newest_version(self, key: bytes) -> tuple[int, bytes | None]:
        """Return (commit timestamp, payload) of a key that was locked or inspected."""
        return self.participants.known.get(key) or self.participants.seen.get(key, (0, None))

    def newest(self, key: bytes) -> bytes | None:
        """Return the payload of such a key; None if it is absent or unknown."""
        return self.newest_version(key)[1]

    def read_now(self, key: bytes, vshard: int) -> bytes | None:
        """Return a row as of the snapshot, or the newest under READ COMMITTED. Raises NotLocal."""
        participants, transaction = self.participants, self.transaction
        # Under KEY SHARE others may change the row.
        version = (
            participants.known[key] if participants.modes.get(key, 0) > ROW_KEY_SHARE else None
        )
        if not transaction.is_snapshot:
            if version is not None:
                return version[1]
            if participants.absent == (key, transaction.command):
                participants.absent = None
                return None
            return self.router.newest(key, vshard)
        group_id = self.router.routing.group_at(vshard, self.timestamp)
        if (reads := participants.reads_in(group_id)) is not None:
            reads.add_key(key)
        if version is not None and version[0] <= self.timestamp:
            return version[1]
        group = self.router.local.showing(group_id, (key,), self.timestamp)
        snapshots = None if group is not None else self.router.coordination.replica_snapshots()
        if snapshots and (granted := snapshots.held_by(participants, group_id, self.timestamp)):
            return granted.read(key, vshard, self.timestamp)
        if group is None or (
            group.cold.pages.may_miss and group.cold.lacks_keys((key,), self.timestamp)
        ):
            raise NotLocal
        return group.read(key, self.timestamp)

    def is_being_committed(self, key: bytes) -> bool:
        """Tell whether a transaction of this node is committing a write to a key."""
        return any(
            isinstance(each, Transaction) and not each.is_active and key in each.writes
            for each in self.router.running.locks.holders(key, ROW_UPDATE)
        )

    def try_acquire(self, owner: LockOwner, key: bytes, mode: int) -> bool:
        """Lock a key if that needs neither a wait nor a request."""
        del owner
        return self.participants.modes.get(key, 0) >= mode or self.at_leaders.try_plainly(
            key, self.participants.vshard_of(key), mode
        )

    def claim(self, owner: LockOwner, key: bytes) -> bool:
        """Like ``try_acquire``, for an exclusive lock."""
        return self.try_acquire(owner, key, ROW_UPDATE)

    def release_since(self, owner: LockOwner, mark: int) -> None:
        """Release the locks taken since ``owner.held`` had ``mark`` entries."""
        released = owner.held[mark:]
        self.router.running.locks.release_since(owner, mark)
        self.router.coordination.unlock_rows(self.transaction, released)

    def has_left(self, key: bytes) -> bool | None:
        """Tell whether the row that was just waited for has changed its key meanwhile.

        None means that the caller has to find out by ``where_now``.
        """
        left = self.participants.left
        return key in left and self._found >= 0 and left[key][-1][0] > self._found

    def changed_keys(self) -> Sized:
        """Return what is known of rows that have changed their keys; empty if there are none."""
        return self.participants.left

    def where_now(self, key: bytes) -> bytes | None:
        """Return the current key of the row that was read under ``key``; None if deleted."""
        return follow(self.participants.left, key, self.timestamp, TIMESTAMP_MAX)

    def is_settled(self, key: bytes) -> bool:
        """Tell whether no other transaction is changing a key that was locked or inspected."""
        return key in self.participants.known or key in self.settled

    def release_keys(self, keys: Sequence[bytes]) -> None:
        """Unlock keys whenever they were locked, with one request for each group."""
        if keys:
            self.participants.give_back(keys)

    def has_changed(self, key: bytes) -> bool:
        """Tell whether the row that was just waited for has got a new version meanwhile."""
        return 0 <= self._found < self.newest_version(key)[0]

    # Requests

    async def acquire(self, key: bytes, mode: int, purpose: str) -> None:
        """Lock a key at its leader."""
        vshard = self.participants.vshard_of(key)
        self.settled, self._found = {}, -1
        if self.participants.modes.get(key, 0) < mode:
            wait = self.at_leaders.ask_for(key, vshard, mode, purpose)
            if wait is not None:
                self._found = (await self.at_leaders.wait_for(wait)).found
        if self._ahead is not None and self._ahead[1] == mode:
            ahead, modes = self._ahead[0], self.participants.modes
            while ahead and modes.get(ahead[0][0], 0) >= mode:
                ahead.popleft()
            wanted = {k: v for k, v in islice(ahead, AHEAD_KEYS) if modes.get(k, 0) < mode}
            await self.at_leaders.try_all(wanted, mode, in_order=True)

    def begin_free(self, places: Sequence[ShardedKey], mode: int) -> Waiter[None] | None:
        """Start locking keys, up to the first that is taken; None if all are locked now."""
        locks, participants = self.at_leaders, self.participants
        wanted: dict[bytes, int] = {}
        for key, vshard in places:
            if participants.modes.get(key, 0) < mode and (
                wanted or not locks.try_plainly(key, vshard, mode)
            ):
                wanted[key] = vshard
        return started(locks.try_all(wanted, mode, in_order=True)) if wanted else None

    async def wait_for_present(self, wait: RowWait) -> None:
        """Wait for a statement's only row, and release the lock if the row is gone."""
        transaction, (key,) = self.transaction, wait.request.keys
        mark = len(transaction.held)
        granted = await self.at_leaders.wait_for(wait)
        self._found = granted.found
        if not transaction.is_snapshot and (
            not granted.lock_lease or self.participants.known[key][1] is None or self.has_left(key)
        ):
            self.release_since(transaction, mark)
            self.participants.absent = key, transaction.command

    async def successor(self, key: bytes, since: int) -> bytes | None:
        """Ask the leaders for the present key of the row that had ``key`` at ``since``."""
        asked: set[bytes] = set()
        current: bytes | None = key
        while current is not None and current != OTHER_TABLE and current not in asked:
            asked.add(current)
            await self.at_leaders.inspect({current: self.participants.vshard_of(current)})
            current = follow(self.participants.left, key, since, self.timestamp)
        if await self._completes_left({key: self.participants.seen[key]}, since):
            return await self.successor(key, since)
        return current

    async def must_follow_again(self, places: Iterable[ShardedKey]) -> bool:
        """Tell whether rows read and then locked have changed keys before their vshard moved.

        Raises 40001 if they may have changed keys without a record.
        """
        participants = self.participants
        if max(participants.left_since, self.router.routing.last_cutover) <= self.timestamp:
            return False
        known, writes = participants.known, self.transaction.writes
        # A key that its row has left is unlocked by now.
        keys = (key for key, _ in places if key in known or key in participants.left)
        newest = {key: self.newest_version(key) for key in keys if key not in writes}
        return await self._completes_left(newest, self.timestamp)

    async def _completes_left(
        self, newest: dict[bytes, tuple[int, bytes | None]], since: int
    ) -> bool:
        """Learn of the key changes in one table that the present leaders lack; True if any."""
        participants = self.participants
        until = max(participants.left_since, self.router.routing.last_cutover)
        changed = [key for key, (at, payload) in newest.items() if payload is None or at > since]
        if until <= since or not changed:
            return False
        table = changed[0][: PREFIX.size]
        if participants.vouched == (table, since, until):
            return False
        asked = started(self.router.may_keys_have_changed(table, since))
        if not await self.transaction.interrupts.wait(asked):
            participants.vouched = table, since, until
            return False
        keys = [each for key in changed for each in keys_on_way(participants.left, key, since)]
        has_news = await self.at_leaders.recall_left(keys, since)
        if participants.left_since > since:
            raise lost_track()
        return has_news

    async def read_keys(self, places: Sequence[ShardedKey]) -> list[bytes | None]:
        """Return payloads for this statement: own earlier writes, else as of its timestamp."""
        found: dict[bytes, bytes | None] = {}
        missing: list[ShardedKey] = []
        transaction, before, known = self.transaction, self.before_command, self.participants.known
        modes = self.participants.modes
        for place in places:
            key = place[0]
            write = transaction.visible(key, before) if transaction.writes else None
            if write is not None:
                found[key] = write[PAYLOAD] or None
            elif (
                (version := known.get(key)) is not None
                and version[0] <= self.timestamp
                and modes[key] > ROW_KEY_SHARE  # KEY SHARE lets others change the row.
            ):
                found[key] = version[1]
                if (
                    reads := self.participants.reads_in(self.participants.places[key])
                ) is not None and self.timestamp == self.participants.snapshot:
                    reads.add_key(key)  # The lock may go with a savepoint.
            else:
                missing.append(place)
        if missing:
            found.update(await self.read_at_leaders(missing))
        return [found[key] for key, _ in places]

    async def read_at_leaders(
        self, places: Sequence[ShardedKey], *, wants_xmins: bool = False
    ) -> dict[bytes, bytes | None]:
        """Ask the groups that had the keys at this statement's timestamp."""
        routing, timestamp = self.router.routing, self.timestamp
        batch = None if wants_xmins else self._batch
        if places and self.within.is_tentative:
            self.check_recent(places[0][0])
        while True:
            version = routing.version
            payloads = await self.participants.read_at(
                [(routing.group_of(key, vshard, timestamp), key) for key, vshard in places],
                timestamp,
                self.transaction.interrupts,
                wants_xmins=wants_xmins,
                ask=batch.ask if batch else None,
            )
            if version == routing.version:
                return dict(zip([key for key, _ in places], payloads, strict=True))

    async def lock_unseen(
        self, codec: TableCodec, clustering: Values, mode: int, *, is_alone: bool = False
    ) -> Row | None:
        """Lock a row without reading it first, and return it as this statement sees it.

        Return None if the row is absent, or if another transaction holds or has changed it. The
        caller must then read it in the usual way. ``is_alone`` says that the statement reads
        nothing else, so that under READ COMMITTED it may as well have begun after such a change.
        """
        place = self.row_place(codec, clustering)
        key, transaction = place[0], self.transaction
        if key in transaction.writes:
            return None
        mark = len(transaction.held)
        if self.participants.modes.get(key, 0) < mode:
            await self._lock_if_present(place, mode)
        if self.participants.modes.get(key, 0) < mode:
            return None
        timestamp, payload = self.participants.known[key]
        if payload is None:
            self.release_since(transaction, mark)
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
        return self.at_leaders.try_all(wanted, mode, in_order=True, present_at=self.timestamp)

    async def fetch_locked(self, codec: TableCodec, clustering: Values, mode: int) -> bool:
        """Lock and fetch a remote row with one request; False if that was not enough."""
        purpose = "deleting" if mode == ROW_UPDATE else "updating"
        key, _ = self.row_place(codec, clustering)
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
        return self.at_leaders.ask_for(key, vshard, mode, purpose, present_at)

    def take_row(self, wait: RowWait) -> Waiter[None] | None:
        """Accept the answer to ``ask_for_row``; return a waiter if it is no simple grant."""
        return None if self.at_leaders.take_if_free(wait) else started(self.wait_for_present(wait))

    async def lock_keys(
        self, places: Iterable[ShardedKey], mode: int, wait: WaitPolicy = "wait"
    ) -> list[ShardedKey]:
        """Lock keys without waiting for other transactions; return those not locked.

        With the policy "wait" it stops at the first key that is taken, because the caller waits for
        rows one after the other. With the other policies it tries all keys.
        """
        places = list(places)
        await self.at_leaders.try_all(
            dict(self._lacking(places, mode)), mode, in_order=wait == "wait"
        )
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

    def holds_all(self, keys: Sequence[bytes], mode: int) -> bool:
        """Tell whether many keys are locked at their leaders."""
        return min(self.participants.modes_of(keys)) >= mode

    def versions_of(self, keys: Sequence[bytes]) -> list[Version]:
        """Return the newest versions of many keys that are locked."""
        return self.participants.versions_of(keys)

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
        lockers = await self.at_leaders.inspect(dict(places))
        if to_insert:
            await self._note_settled({key for key, _ in places}, lockers)

    async def _note_settled(self, keys: set[bytes], lockers: list[tuple[bytes, int, int]]) -> None:
        """Ask the coordinators of the lock holders whether they have also written the rows."""
        self._settle(keys)
        if lockers := [each for each in lockers if self.newest(each[0]) is not None]:
            waits, settled = self.router.running.lock_waits.cluster, self.settled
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

    async def has_rows(self, start: bytes, end: bytes, timestamp: int) -> bool:
        """Tell whether a range may have committed rows at a timestamp."""
        groups, interrupts = self.router.routing.groups_of(start), self.transaction.interrupts
        answers = await self.participants.scan_at(
            groups, (start, end), timestamp, 1, reverse=False, pushdown=None, interrupts=interrupts
        )
        return any(answer.items or answer.bound for answer in answers)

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
            rows = _differing(self.row_places(codec, gone), self.row_places(codec, come))
        entries: list[ShardedKey] = []
        for index in codec.indexes if gone else codec.filled_indexes:
            if len(gone) >= BATCH_KEYS_MIN and keeps_values(index, gone, come):
                continue
            entries += _differing(
                *(unique_places(codec, index, makers, each) for each in (gone, come))
            )
        return rows + entries

    async def lock_to_write(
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
            pointers = filter(None, map(self.newest, entries))
            await self.look([self.row_place(codec, codec.decode_clustering(p)) for p in pointers])


def keeps_values(index: IndexCodec, gone: Sequence[Row], come: Sequence[Row]) -> bool:
    """Tell whether an update leaves a plain unique index's columns alone."""
    if (columns := index.columns) is None or not index.is_unique or len(gone) != len(come):
        return False
    return all(map(eq, map(columns, gone), map(columns, come)))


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


def unique_places(
    codec: TableCodec, index: IndexCodec, makers: dict[int, Any], rows: Sequence[Row]
) -> list[ShardedKey]:
    """Return the keys of an index that must be unique for these rows."""
    if not (index.is_unique or index.is_deferrable):
        return []
    is_plain = len(rows) >= BATCH_KEYS_MIN and index.is_unique and index.columns is not None
    if is_plain and (keys := index.keys_of(rows)) is not None:
        return list(zip(keys, index.vshards_of(keys), strict=True))
    places = []
    for row in rows:
        values = former_values(index, makers, row)
        if values is None:
            continue
        key, is_alone = index.entry_key(values, codec.clustering_of(row))
        locked = key if is_alone else index.shared_key(values) if index.is_deferrable else None
        if locked is not None:
            places.append((locked, index.vshard_of(locked)))
    return places
