"""Where one statement finds keys in the data groups of a cluster, and how it reads them.

It reads a key directly if this process leads the key's group, and otherwise asks the leader.

A key's vshard is its table's home, or the hash of its distribution key. The routing table gives the
vshard's group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import vshards_of_keys
from nodedb.kv.leader.lock_grants import BATCH_KEYS_MIN
from nodedb.kv.locks.table import ROW_KEY_SHARE
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.groups.confinement import UNCONFINED
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.cursors.home_reads import HomeRows, RowSource, TenantRows
from nodedb.txn.rows.cursors.read_batch import ReadBatch
from nodedb.txn.rows.read_scope import ReadScope

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.types.base import Row

ShardedKey = tuple[bytes, int]
"""A key and its vshard."""


class RoutedKeys(ReadScope):
    """One statement's keys, as of ``timestamp`` and the commands before ``before_command``."""

    __slots__ = (
        "_batch",
        "_home",
        "before_command",
        "granted",
        "is_led_here",
        "is_partial",
        "participants",
        "router",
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
        self.participants = transaction.participants or router.participants_of(transaction)
        self.timestamp = timestamp
        self.before_command = before_command
        self.is_led_here = False
        """A hint: this process led all tables of the statement's plan when that began."""
        self.is_partial = False
        self.within = UNCONFINED
        self.granted = None
        self._home: HomeRows | None = None
        self._batch: ReadBatch | None = None
        self.xmins: dict[bytes, bytes | None] | None = None
        """The answers to ``ReadXmins`` that were fetched ahead from the leaders."""

    @property
    def batch(self) -> ReadBatch:
        """What sends many reads at once."""
        if self._batch is None:
            self._batch = ReadBatch(self.participants, self.transaction.interrupts)
        return self._batch

    # The scope

    def note_snapshot(self, tables: Sequence[Table] | None, *, is_partial: bool) -> None:
        """Also find out whether this process leads all those tables."""
        self.is_partial = is_partial
        if tables:
            self.is_led_here = self.leads(tables)

    def note_led_here(self, *, is_partial: bool) -> None:
        """Expect all reads to be local."""
        self.is_partial, self.is_led_here = is_partial, True

    def read_by(self, granted: GrantedSnapshot) -> None:
        """Also keep garbage collection from passing the snapshot."""
        self.granted, transaction = granted, self.transaction
        transaction.snapshot = transaction.snapshot or self.timestamp

    def confine(self, confinement: Confinement) -> None:
        """Have the keys routed by it."""
        self.within = confinement

    @property
    def is_tenant_elsewhere(self) -> bool:
        """Look for its leader in this process."""
        tenant = self.within.tenant
        return tenant is None or self.led_rows(tenant.vshard) is None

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
            await router.batches.catch_up(interrupts)
            timestamp = router.batches.recent
        self.participants.checked_at = max(self.participants.checked_at, timestamp)

    # Reads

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
            if participants.absent == (key, transaction.buffer.command):
                participants.absent = None
                return None
            return self.router.newest(key, vshard)
        group_id = self.router.routing.group_at(vshard, self.timestamp)
        if (reads := participants.reads_in(group_id)) is not None:
            reads.add_key(key)
        if version is not None and version[0] <= self.timestamp:
            return version[1]
        group = self.router.local.showing(group_id, (key,), self.timestamp)
        snapshots = None if group is not None else self.router.replica_snapshots
        if snapshots and (granted := snapshots.held_by(participants, group_id, self.timestamp)):
            return granted.read(key, vshard, self.timestamp)
        if group is None or (
            group.cold.pages.may_miss and group.cold.lacks_keys((key,), self.timestamp)
        ):
            raise NotLocal
        return group.read(key, self.timestamp)

    async def read_keys(self, places: Sequence[ShardedKey]) -> list[bytes | None]:
        """Return payloads for this statement: own earlier writes, else as of its timestamp."""
        found: dict[bytes, bytes | None] = {}
        missing: list[ShardedKey] = []
        buffer, before = self.transaction.buffer, self.before_command
        known = self.participants.known
        modes = self.participants.modes
        for place in places:
            key = place[0]
            write = buffer.visible(key, before) if buffer.writes else None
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
        self, places: Sequence[ShardedKey], *, wants_xmins: bool = False, earlier: int = 0
    ) -> dict[bytes, bytes | None]:
        """Ask the groups that had the keys at this statement's timestamp, or an ``earlier`` one."""
        routing, timestamp = self.router.routing, earlier or self.timestamp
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
