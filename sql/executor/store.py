"""What the executor needs of storage: rows of tables and indexes at one statement's snapshot.

The consumer owns this seam. ``nodedb.txn`` implements it over locks, the write buffer and MVCC;
tests implement it over dictionaries. Rows are tuples in the order of ``table.columns``. Awaiting
may suspend (a lock, a remote group); nothing else does. The statement sees its transaction's
earlier statements' writes, never its own, except through the calls that say so.

Errors: UniqueViolation (23505), DeadlockDetected (40P01), LockNotAvailable (55P03), QueryCanceled
(57014), SerializationFailure (40001), SnapshotTooOld (72000), DiskFull (53100).
"""

from __future__ import annotations

from collections.abc import Callable
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol, Self, TypeVar

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.catalog.tokens import TokenQuery, TokenRange
    from sql.executor.at_once import Allowance, ScanSite
    from sql.executor.lanes import LaneState
    from sql.executor.scan_counts import Scanned
    from sql.types.base import Datum, Row, SqlType

    KeysOf = Callable[[Sequence[Datum]], set[str] | None]

LockStrength = Literal["key share", "share", "no key update", "update"]
WaitPolicy = Literal["wait", "nowait", "skip"]


class PushdownMessage(NamedTuple):
    """What storage on other nodes may do with a scan's rows (``sql.planner.compiler.portable``).

    With ``first`` only so many rows are wanted, in the order that the form says.
    """

    form: bytes
    values: bytes
    first: int = 0


Pushdown = Callable[[], PushdownMessage | None]
"""Called only by stores whose rows are elsewhere."""


class NotPushedDown(Exception):
    """Storage cannot group the rows after all; nobody else can tell why."""


class OverBudget(Exception):
    """The rows of some keys take more memory than was allowed for them."""


class KeySpan(NamedTuple):
    """A range of an index's keys, in the index's own order: prefixes of its key columns' values.

    ``start`` () means from the beginning, ``end`` () to the end. An inclusive end takes every key
    that starts with the prefix; an exclusive start skips every key that starts with it. A None
    value in a prefix is the key NULL.
    """

    start: tuple[Datum, ...]
    end: tuple[Datum, ...]
    start_inclusive: bool = True
    end_inclusive: bool = True


class OrderedSpans(list[KeySpan]):
    """Spans in the index's order that have no key in common: they may be read some at a time."""

    __slots__ = ()


class ColumnUse(frozenset[int]):
    """The ``columns`` of a scan, of some of which less is needed than their values.

    A store may make use of that for long values, or ignore it.
    """

    handed_on: frozenset[int] = frozenset()
    """Only tested for NULL, quoted in errors, and given back in place to be written."""
    members: Mapping[int, KeysOf] = MappingProxyType({})
    """Of these ``jsonb`` columns only some members are looked at."""
    parameters: Sequence[Datum] | None = None

    def given(self, parameters: Sequence[Datum]) -> ColumnUse:
        """Return it for one execution."""
        use = ColumnUse(self)
        use.handed_on, use.members, use.parameters = self.handed_on, self.members, parameters
        return use

    def keys_in(self, position: int) -> set[str] | None:
        """Return the keys of the members of a column that are looked at; None: maybe any."""
        keys_of = self.members.get(position)
        return None if keys_of is None or self.parameters is None else keys_of(self.parameters)


class Cursor(Protocol):
    """A scan in progress."""

    async def next_batch(self) -> list[Row]:
        """Return the next rows (1 to 1,024), [] at the end."""


class GroupCursor(Protocol):
    """An aggregation in progress where the rows are."""

    async def next_batch(self) -> list[list[Any]]:
        """Return groups: their values, then one state per aggregate; [] at the end.

        A group may come again, with other rows. Raises NotPushedDown.
        """


class Searcher(Protocol):
    """One table's inverted indexes. Tokens are tagged (``sql.indexes.classes``).

    A *pointer* stands for a row of this statement's snapshot.
    """

    def encoder(self, sql_type: SqlType, /) -> Callable[[Datum], bytes]:
        """Return what makes bytes that compare as the type's values do."""

    async def find(
        self, query: TokenQuery, *, most: float = ..., is_exact: bool = True
    ) -> set[bytes] | None:
        """Return the pointers of a query's rows; without ``is_exact`` maybe others too.

        None where that needs all rows, or reading more than ``most`` entries of one part.
        """

    async def extent(self, query: TokenRange) -> tuple[bytes, bytes]:
        """Return the least and the greatest token of a stretch that has some."""

    def rows(
        self, pointers: set[bytes], columns: frozenset[int] | None, limit: int | None = None
    ) -> AsyncGenerator[list[Row], None]:
        """Yield the rows of pointers in the order of their keys; see ``ReadStore.scan``."""

    def other_rows(
        self, pointers: set[bytes], columns: frozenset[int] | None
    ) -> AsyncGenerator[list[Row], None]:
        """Yield all rows of the table but those of some pointers, in the same way."""


class IndexEntryMaker(NamedTuple):
    """How one index's key is made of a row, compiled by the planner.

    None: the row has no entry (predicate).
    """

    index_id: int
    make: Callable[[Row], tuple[Datum, ...] | None]


class TableAccess(NamedTuple):
    """A table with the compiled makers of those of its indexes that have expressions or predicates.

    Indexes over plain columns need no maker: storage takes the columns itself. Makers run in the
    statement's context.
    """

    table: Table
    makers: tuple[IndexEntryMaker, ...] = ()
    definitions: object = None
    """If an outdated index runs users' programs: an object that changes when those may have."""


class LockedRow(NamedTuple):
    """Outcome of locking one row.

    ``row`` is the newest version; None: gone, or skipped. ``changed``: differs from what was
    read.
    """

    row: Row | None
    changed: bool


class ConflictRule(NamedTuple):
    """ON CONFLICT as ``Store.insert_or_conflict`` is told of it, and the columns that it sets."""

    arbiters: tuple[int, ...]
    strength: LockStrength | None
    changed: frozenset[int]


class EarlyLocks(Protocol):
    """Requests the row locks of several steps together, where each request is a round trip.

    The wishes are hints. They change no result and no error, and the steps still ask the store for
    their locks. A lock that no step has asked for is released before any wait for a row.
    """

    @property
    def are_held(self) -> bool:
        """Whether the last ``take`` still counts: nothing has released its locks since."""

    def is_remote(self, table: Table) -> bool:
        """Tell whether locking a table's rows may take requests at all."""

    def want_rows(
        self, table: Table, keys: Iterable[tuple[Datum, ...]], strength: LockStrength
    ) -> None:
        """Expect the rows with these clustering keys to be locked."""

    def want_writes(self, access: TableAccess, gone: Sequence[Row], come: Sequence[Row]) -> None:
        """Expect the rows ``come`` to take the place of ``gone``; either may be empty."""

    def want_conflicts(self, access: TableAccess, rows: Sequence[Row], rule: ConflictRule) -> None:
        """Expect ``insert_or_conflict`` to be called for each of these rows, in this order."""

    async def take(self) -> None:
        """Try all that was wished for. The caller has to ``release``, also after an error."""

    async def lock_present(
        self, table: Table, keys: Sequence[tuple[Datum, ...]], *, at_snapshot: bool
    ) -> int:
        """Lock rows FOR KEY SHARE without reading them first, and return how many of them.

        It stops at the first that is absent or in use, or with ``at_snapshot`` newer than the
        transaction's snapshot. The caller has to ``release``.
        """

    def release(self) -> None:
        """Release the locks that no step has asked for."""


class ReadStore(Protocol):
    """The rows that one statement sees. Code that only reads takes this."""

    @property
    def lanes(self) -> LaneState | None:
        """Set where reads cost round trips, and those of several lanes can share one."""

    async def get(self, table: Table, key: tuple[Datum, ...]) -> Row | None:
        """Return the row with this clustering key."""

    async def get_many(
        self,
        table: Table,
        keys: Sequence[tuple[Datum, ...]],
        columns: frozenset[int] | None = None,
    ) -> list[Row | None]:
        """Return rows by clustering key, in order, ``columns`` as ``scan``."""

    async def get_by_index(
        self,
        access: TableAccess,
        index_id: int,
        keys: Sequence[tuple[Datum, ...]],
        columns: frozenset[int] | None = None,
        bytes_max: float = ...,
    ) -> list[list[Row]]:
        """For each full or prefix key, return the matching rows, ``columns`` as ``scan``.

        PRIMARY_INDEX_ID is the clustering key. A store with ``lanes`` raises OverBudget beyond
        ``bytes_max``.
        """

    def scan(
        self,
        table: Table,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Pushdown | None = None,
        lock: LockStrength | None = None,
    ) -> Cursor:
        """Scan the clustered rows in key order; None: all.

        ``limit`` is a hint for the first batch. ``columns`` are the positions that will be read
        (None: any): what stands at others is undefined. ``pushdown``: rows that it drops may be
        missing, or not. ``lock``: every row that is found will be locked so next, by
        ``Store.lock``, and may be already.
        """

    def scan_index(
        self,
        access: TableAccess,
        index_id: int,
        spans: Sequence[KeySpan] | None = None,
        *,
        reverse: bool = False,
        limit: int | None = None,
        columns: frozenset[int] | None = None,
        pushdown: Pushdown | None = None,
    ) -> Cursor:
        """Scan a secondary index in its order; yields the table's rows. The rest as ``scan``."""

    def first_rows(
        self,
        table: Table,
        index_id: int,
        spans: Sequence[KeySpan],
        count: int,
        *,
        reverse: bool = False,
        columns: frozenset[int] | None = None,
    ) -> list[Row] | None:
        """Return the first ``count`` rows of a scan in one synchronous call; None: it has to wait.

        ``columns`` as ``scan``. PRIMARY_INDEX_ID is the clustering key.
        """

    def aggregate(
        self, table: Table, spans: Sequence[KeySpan] | None, pushdown: Pushdown
    ) -> GroupCursor | None:
        """Group the clustered rows where they are; None: better read them."""

    def searcher(self, table: Table) -> Searcher:
        """Return what answers token queries from a table's inverted indexes."""

    def count_scan(self, scanned: Scanned, scans: int, rows: int) -> None:
        """Count scans that have begun, and rows that they have read, for the statistics views."""

    def count_rows_elsewhere(self, rows: int) -> None:
        """Count rows that another process has read for the statement, and has not sent."""


class Store(ReadStore, Protocol):
    """Also locks and writes rows, and gives the other views that constraints need."""

    @property
    def early_locks(self) -> EarlyLocks | None:
        """None where a lock never takes a request."""

    async def lock(
        self,
        table: Table,
        rows: Sequence[Row],
        strength: LockStrength,
        wait: WaitPolicy,
        purpose: str = "locking",
    ) -> list[LockedRow]:
        """Lock rows by their clustering key; results are parallel to ``rows``.

        ``purpose`` is what for, as errors say it: "locking", "updating" or "deleting".
        """

    async def lock_values(
        self, table: Table, index_id: int, values: Sequence[tuple[SqlType, Datum]]
    ) -> None:
        """Lock values in the name of an index: a request for equal ones waits."""

    def refuse_overlooked(self, table: Table, row: Row) -> None:
        """Raise 40001 if a SERIALIZABLE transaction has sought a locked row, and not seen it."""

    async def insert(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Insert rows with their index entries; UniqueViolation (23505).

        Locks the primary and unique keys first.

        The hidden rowid is filled in when None: read it back from nothing, it is not visible.
        """

    async def insert_or_conflict(
        self,
        access: TableAccess,
        row: Row,
        arbiters: tuple[int, ...],
        strength: LockStrength | None = "update",
    ) -> Row | None:
        """Insert one row, or return the row that conflicts on an arbiter, locked, as it is now.

        Without ``strength`` it is not locked (DO NOTHING), and no transaction that only locks it is
        waited for.

        ``arbiters`` () means every unique index; a deferrable one raises
        ObjectNotInPrerequisiteState (55000). A conflict on another unique index raises
        UniqueViolation. A conflicting row that this very command inserted or updated comes back
        too: the executor tells by ``written_by_command`` and raises CardinalityViolation (21000).
        """

    def written_by_command(self, table: Table, row: Row) -> bool:
        """Tell whether this command has written the row with this clustering key."""

    def written_by_nested(self, table: Table, row: Row) -> bool:
        """Tell whether the row was last written by a program that this command has called."""

    def following(self) -> Self:
        """End the command, and return the rows as a next one sees them."""

    async def update(
        self, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
    ) -> None:
        """Replace rows already locked; checks unique keys.

        The lock is UPDATE, or NO KEY UPDATE when no key column changes.

        All old index entries of the batch go before the new ones come, so that keys may move
        among the rows. Uniqueness is checked row by row as PostgreSQL does, for deferrable
        constraints at the end of the statement.
        """

    async def delete(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete rows already locked."""

    async def move_out(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete locked rows that go to another partition; earlier readers cannot lock them."""

    def parents(self) -> Self:
        """Return a view for finding the parents of this statement's rows, and locking children.

        As ``current``, but in a transaction with one snapshot for all statements the rows
        committed since are not there.
        """

    async def catch_up(self, *tables: Table) -> None:
        """Have ``current``, ``parents`` and ``following`` show all that is committed by now.

        With ``tables``, which must not be partitioned, that holds only for those, and not for
        ``following``. Naming them can save a round trip.
        """

    def of_tenant(self, table: Table, values: tuple[Datum, ...]) -> Self:
        """Return a store whose ``catch_up`` and views need to show only one tenant of a table."""

    def likely_tenant(self, table: Table) -> tuple[Datum, ...] | None:
        """Return the tenant in which parents are best sought first, if that can save requests."""

    def current(self) -> Self:
        """Return a view for constraint checks.

        It also sees this statement's own writes and the newest committed rows.
        """


SomeStore = TypeVar("SomeStore", bound=Store)


class ImmediateStore(Protocol):
    """What a compiled plan calls besides. Each method raises where it would have to wait."""

    def scan_now(
        self,
        site: ScanSite,
        spans: Sequence[KeySpan] | None,
        limit: int | None,
        allowance: Allowance,
    ) -> Iterator[list[Row]]:
        """Yield and count the batches of a scan."""

    def scan_each_now(
        self, site: ScanSite, each: Sequence[Sequence[KeySpan]], allowance: Allowance
    ) -> list[Iterator[list[Row]]]:
        """Return such a scan for each of some lists of spans. It may read them ahead, together."""

    def find_now(
        self, site: ScanSite, keys: Sequence[tuple[Datum, ...]], allowance: Allowance
    ) -> dict[tuple[Datum, ...], list[Row]]:
        """Return and count the rows of each full or prefix key that has any."""

    def catch_up_now(self, table: Table) -> None:
        """Do as ``Store.catch_up``."""

    def lock_now(self, table: Table, rows: Sequence[Row], strength: LockStrength) -> None:
        """Lock rows that are unchanged since they were read."""

    def keep_now(self, table: Table, clusterings: Sequence[tuple[Datum, ...]]) -> None:
        """Lock the parents of new rows FOR KEY SHARE, by their clustering keys; all must exist."""

    def insert_now(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Do as ``Store.insert``."""

    def conflict_now(
        self,
        access: TableAccess,
        row: Row,
        arbiters: tuple[int, ...],
        strength: LockStrength | None,
    ) -> Row | None:
        """Do as ``Store.insert_or_conflict``, but leave the insert to the caller."""

    def update_now(self, access: TableAccess, olds: Sequence[Row], news: Sequence[Row]) -> None:
        """Do as ``Store.update``."""

    def delete_now(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Do as ``Store.delete``."""
