"""One transaction: its write buffer, its locks, its savepoints.

Writes stay here until COMMIT. Each key has the newest buffered write first and the older ones of
the same transaction behind it, tagged with the command that made them, so that a statement sees
what earlier statements wrote and not its own (PostgreSQL's command ids). The undo log gives
savepoints and statement atomicity: rolling back to a mark restores, key by key, what stood there.

Shape of a buffered write: the plain tuple ``(command, payload, vshard, older)``. ``payload`` b""
deletes; ``older`` is the same key's previous buffered write, or None. A large transaction has a
``nodedb.txn.buffer.large_buffer``, which spills to disk and does not link its writes. So other
modules find older writes by ``Transaction.writes_of``.
"""

from itertools import repeat
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol
from weakref import WeakKeyDictionary, WeakSet

from msgspec.structs import astuple

from nodedb.kv.disposal import emptying
from nodedb.kv.keys import prefix_range
from nodedb.runtime.memory import STEP_BYTES, UNLIMITED, NodeMemory
from nodedb.runtime.waiter import Interrupts
from nodedb.storage.spill.space import IN_MEMORY, SpillSpace
from nodedb.storage.spill.spilling_map import SpillingMap
from nodedb.txn.buffer.command_bounds import BoundWithGaps
from nodedb.txn.buffer.large_buffer import (
    COMMAND,
    OLDER,
    PAYLOAD,
    UNLINKED,
    BufferedWrite,
    KeyBatch,
    LargeBuffer,
)
from nodedb.txn.buffer.moves import RowMove, note_move
from nodedb.txn.buffer.sorted_writes import IndexWrites, SortedWrites
from nodedb.txn.buffer.write_notes import PAGE_KEY_CHANGES, PAGE_MESSAGES, cut_notes, with_note
from sql.errors import OutOfMemory, QueryCanceled

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence

    from nodedb.kv.locks.held import Held
    from nodedb.kv.locks.table import LockRequest
    from nodedb.kv.log_commands import CompletionRecord
    from nodedb.kv.recent_writes import Range, ReadSet
    from nodedb.storage.spill.spilling_list import SpillingList
    from nodedb.txn.buffer.change_record import ChangeRecord, MessageStep
    from nodedb.txn.buffer.preconditions import Preconditions
    from nodedb.txn.buffer.sorted_writes import SortedKeys
    from nodedb.txn.buffer.write_notes import Notes
    from nodedb.txn.participants import Participants
    from nodedb.txn.statistics.counts import CountKey
    from sql.catalog.descriptor import Index
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.errors import UniqueViolation

PREFIX_BYTES: Final = 6
XID_MASK: Final = 0xFFFF_FFFF
COMMAND_STEP: Final = 1 << 12
"""From one command to the next. The remainder says how deeply its statement is nested: one that
goes on after a program's statements has a higher number, and still knows its own writes."""
COMMAND_MAX: Final = 1 << 62
"""Above all commands: what sees everything that the transaction has written."""
GROWTH: Final = 8
"""How many times the size of small rows their buffered writes and locks take."""
COMMIT_COPIES: Final = 3
"""How many copies a commit makes: the slices, the log entry, and that entry's batch."""
LARGE_KEYS: Final = 8192
"""A buffer of this many keys becomes a ``LargeBuffer``."""
LARGE_WRITES: Final = 32_768
LARGE_BYTES: Final = 8 << 20
"""So does one with fewer keys, but this many writes or bytes."""
SORTED_AT_ONCE: Final = 4096
"""How many entries of the undo log a scan sorts before it lets other tasks run."""
_SEARCHED_KEYS_MAX: Final = 64
"""Comparing so many keys with a prefix takes less than a scan that merges them does."""
_NO_PREFIXES: Final[frozenset[bytes]] = frozenset()


class UniqueCheck(NamedTuple):
    """A key that may have several rows; ``violation`` makes the error from its ``values``."""

    table_id: int
    constraint: "Index"
    violation: "Callable[[tuple[Any, ...]], UniqueViolation]"
    refuse_overlooked: "Callable[[Any, bytes], Awaitable[None]]"
    """Given a statement's store and the key, raises 40001 if that comes before the violation."""
    values: "tuple[Any, ...]"
    is_optimistic: bool = False
    """No second row was seen, because the key's group was not asked."""
    spilled: "SpillingList[tuple[bytes, bytes]] | None" = None
    """If set, it stands for all these keys of its index, each with its pickled values."""


class UndoMark(NamedTuple):
    """A point to roll back to."""

    undo: int
    locks: int
    cleared: int
    unchecked: "dict[bytes, UniqueCheck] | None" = None
    deferred: "dict[bytes, UniqueCheck] | None" = None
    """What waited to be checked there, None for nothing."""


class WriteWatcher(Protocol):
    """Follows a transaction's undo log."""

    def written(self, transaction: "Transaction") -> None:
        """Note that the log has grown; an error fails the statement."""

    def undone_to(self, position: int) -> None:
        """Note that the log was cut to this length."""


def _is_initially_deferred(index: "Index") -> bool:
    return index.initially_deferred


class Transaction:
    """A transaction in progress. ``started`` orders transactions by age for deadlock victims.

    ``is_snapshot``: all statements read at one timestamp (REPEATABLE READ), not each at its own.
    ``snapshot`` is the oldest timestamp that one of its statements reads at, 0 before the first;
    ``began`` is monotonic seconds. ``is_validated``: what it reads must still hold when it commits
    (SERIALIZABLE, and not READ ONLY); ``reads`` is that, None before its first statement.
    ``is_gateway``: it is a gateway transaction, which writes at a node that does not coordinate.
    ``has_lost_locks``: it had locks when its epoch ended, and what it has concluded from them may
    be wrong by now (PROTOCOL rule 27).
    ``has_other_effects``: it did what a rollback does not undo, such as drawing from a sequence.
    ``completion`` is recorded with its commit, if it carries out a forwarded request;
    ``is_unknown``: the outcome of its commit is unknown.

    ``unchecked`` are the keys of deferrable unique constraints that may have several rows since the
    present statement, by the key; ``deferred`` those of earlier ones, whose check is deferred.
    ``defers`` tells whether a constraint is deferred just now.
    """

    __slots__ = (
        "_bytes_asked",
        "_bytes_granted",
        "_maps",
        "_memory",
        "_sorted",
        "_watcher",
        "began",
        "byte_count",
        "bytes_max",
        "catalog",
        "cleared",
        "command",
        "commit_timestamp",
        "completion",
        "counts",
        "deadlock_name",
        "deferred",
        "defers",
        "encoded",
        "encoded_counts",
        "encoded_spans",
        "epoch",
        "has_chunks",
        "has_ddl",
        "has_lost_locks",
        "has_other_effects",
        "has_unchecked_reads",
        "held",
        "id",
        "interrupts",
        "is_active",
        "is_ddl_private",
        "is_expendable",
        "is_gateway",
        "is_snapshot",
        "is_unknown",
        "is_unrecorded",
        "is_validated",
        "key_changes",
        "lock_timeout_ms",
        "log_waits_ms",
        "logs_lock_failures",
        "messages",
        "moves",
        "number",
        "participants",
        "preconditions",
        "process_id",
        "reads",
        "record",
        "snapshot",
        "spill",
        "stamped",
        "started",
        "unchecked",
        "undo",
        "unlocked_tables",
        "waiting",
        "writes",
    )

    def __init__(
        self,
        transaction_id: int,
        process_id: int,
        interrupts: Interrupts,
        bytes_max: int,
        began: float = 0.0,
        memory: NodeMemory = UNLIMITED,
        spill: SpillSpace = IN_MEMORY,
    ) -> None:
        self.completion: CompletionRecord | None = None
        self.is_unknown = self.is_ddl_private = False
        """Its DDL is private if it has changed only the session's temporary relations."""
        self.commit_timestamp = 0
        """Set by ``TransactionManager.commit``; with one log, not always for DDL."""
        self.interrupts = interrupts
        self.lock_timeout_ms = 0
        self.logs_lock_failures = False
        self.log_waits_ms = 0
        """Waits for locks of so many milliseconds are logged; 0: none is."""
        self.id = transaction_id
        self.epoch = 0
        """The epoch in which it began. Its locks and reads hold only in that epoch."""
        self.number = 0
        """Its id in SQL, or 0 until it needs one (``nodedb.txn.ids.transaction_ids``)."""
        self.started = transaction_id
        self.process_id = process_id
        self.deadlock_name = str(process_id)
        self.held: Held = []
        self.waiting: LockRequest | None = None
        self.writes: dict[bytes, BufferedWrite] | LargeBuffer = {}
        self.undo: list[bytes] | SpillingList[bytes] = []
        self.byte_count = 0
        self.counts: dict[CountKey, int] = {}
        """What it has read, written and called, for the statistics views."""
        self.moves: list[RowMove] = []
        """The rows whose keys it has changed, for the transactions that wait for them."""
        self.key_changes: Notes | None = None
        """The positions in ``undo`` at which an update deletes a row's old key."""
        self.messages: Notes | None = None
        """The positions that stand for messages, each with the fields of a ``MessageStep``."""
        self.record: ChangeRecord | None = None
        """What its commit tells replication slots (``nodedb.txn.commit.recording``)."""
        self.is_unrecorded = False
        """Its commit began while no slot asked for a record."""
        self.encoded: list[bytes] = []
        """What ``TransactionManager.prepare_commit`` made of the first writes, in slices."""
        self.encoded_counts: list[int] = []
        self.encoded_spans: dict[bytes, Range] = {}
        """The first and last key of each index that is in ``encoded``, by the index's prefix."""
        self.participants: Participants | None = None
        """Its locks and reads in the data groups, where there are several."""
        self.preconditions: Preconditions | None = None
        """Replaces ``participants`` in an optimistic write, which takes no row locks."""
        self.cleared: list[bytes] = []
        self.unchecked: dict[bytes, UniqueCheck] = {}
        self.deferred: dict[bytes, UniqueCheck] = {}
        self.defers: Callable[[Index], bool] = _is_initially_deferred
        self.command = 1
        self.is_active = True
        self.is_expendable = False
        self.is_gateway = False
        self.is_snapshot = False
        self.is_validated = False
        self.has_other_effects = False
        self.has_lost_locks = False
        self.has_unchecked_reads = False
        """It is validated, but has read a former storage, where no later write shows."""
        self.unlocked_tables: dict[int, set[tuple[int, int]]] | None = None
        """What it may have read under locks that a savepoint has released (``unlocked_reads``)."""
        self.has_ddl = False
        """Its commit changes the catalog. This is set when the commit begins."""
        self.has_chunks = False
        """It has written long values outside their rows."""
        self.stamped = _NO_PREFIXES
        """Prefixes of the tables whose rows get its xid (``nodedb.txn.rows.row_versions``)."""
        self.catalog: CatalogSnapshot | None = None
        """The definitions when a transaction with one snapshot took it."""
        self.reads: ReadSet | None = None
        self.snapshot = 0
        self.began = began
        self._sorted: SortedWrites | None = None
        self.bytes_max = bytes_max
        self._memory = memory
        self.spill = spill
        self._maps: WeakSet[SpillingMap[Any]] | None = None
        free = memory.free_bytes
        self._bytes_asked = free if free < bytes_max else bytes_max
        """How many bytes it may write before it checks the available memory again."""
        self._watcher: WriteWatcher | None = None

    @property
    def xid(self) -> int:
        """The low 32 bits of its id. Without one, a provisional value for the monitoring views."""
        return (self.number or self.id) & XID_MASK

    @property
    def has_rows(self) -> bool:
        """Tell whether its commit changes something in a data group."""
        return bool(self.writes or self.encoded or self.cleared or self.record)

    @property
    def has_changes(self) -> bool:
        """Tell whether its commit changes rows or the catalog, and so has to be validated."""
        return self.has_ddl or self.has_rows

    def put(self, key: bytes, payload: bytes, vshard: int) -> None:
        """Buffer a write by the current command; b"" deletes."""
        writes = self.writes
        older = writes.get(key) if type(writes) is dict else UNLINKED
        writes[key] = (self.command, payload, vshard, older)
        self.undo.append(key)
        self.byte_count += len(key) + len(payload)
        if self.byte_count > self._bytes_asked:
            self.check_size()

    def put_all(
        self,
        keys: "Sequence[bytes]",
        payloads: "Sequence[bytes]",
        vshards: "Sequence[int]",
        *,
        are_new: bool = False,
    ) -> None:
        """Do as ``put`` for many; ``are_new``: they differ, and none was written before."""
        writes = self.writes
        if isinstance(writes, dict) and len(writes) + len(keys) < LARGE_KEYS:
            older = repeat(None) if are_new else map(writes.get, keys)
            made = zip(repeat(self.command), payloads, vshards, older, strict=False)
            writes.update(zip(keys, made, strict=True))
            self.byte_count += sum(map(len, keys)) + sum(map(len, payloads))
        else:
            writes = self._enlarge()
            before = writes.byte_count
            writes.add_all(self.command, KeyBatch(keys, payloads, vshards))
            self.byte_count += writes.byte_count - before
        self.undo.extend(keys)
        self.check_size()

    def has_written(self, keys: "Sequence[bytes]") -> bool:
        """Tell whether one of some keys is in the buffer."""
        writes = self.writes
        if isinstance(writes, dict):
            return not writes.keys().isdisjoint(keys)
        return bool(keys) and writes.has_any(keys)

    def may_have_written_under(self, prefix: bytes) -> bool:
        """Tell whether a buffered key may have a prefix. Only a small buffer is searched."""
        writes = self.writes
        if not isinstance(writes, dict) or len(writes) > _SEARCHED_KEYS_MAX:
            return True
        return any(map(bytes.startswith, writes, repeat(prefix)))

    def has_written_under(self, prefix: bytes) -> bool:
        """Tell whether a buffered key has a prefix."""
        writes = self.writes
        keys = writes if isinstance(writes, dict) else writes.keys_in(*prefix_range(prefix))
        return any(map(bytes.startswith, keys, repeat(prefix)))

    def _enlarge(self) -> LargeBuffer:
        if isinstance(self.writes, dict):
            self.writes = LargeBuffer(self.spill, self.writes, list(self.undo))
            self.undo = self.writes.undo
            if self._sorted is not None:
                self._sorted.indexes.clear()
        return self.writes

    def written_since(self, position: int) -> "Iterable[bytes]":
        """Return the keys of the undo log from a position on."""
        undo = self.undo
        return undo[position:] if isinstance(undo, list) else undo.between(position, len(undo))

    def writes_of(self, key: bytes) -> "Iterator[BufferedWrite]":
        """Yield a key's writes, the newest first. Nothing may use the buffer meanwhile."""
        if isinstance(self.writes, LargeBuffer):
            yield from map(itemgetter(1), self.writes.versions(key))
            return
        write = self.writes.get(key)
        while write is not None:
            yield write
            write = write[OLDER]

    def check_cancel(self) -> None:
        """Raise 57014 if its statement is cancelled: for a long commit that is not decided yet.

        A client that has gone, or a node that stops, ends no commit.
        """
        if isinstance(pending := self.interrupts.pending, QueryCanceled):
            raise QueryCanceled(pending.message)

    def enter_nested(self) -> None:
        """Begin a command that sees what the running statement has written so far."""
        self.command += COMMAND_STEP + 1

    def leave_nested(self) -> None:
        """Go on with the statement that ``enter_nested`` has interrupted."""
        self.command += COMMAND_STEP - 1

    def note_move(self, undo: int, key: bytes, new_key: bytes | None) -> None:
        """Note that a row left its key; ``undo`` is the length of ``undo`` before that."""
        note_move(self.moves, undo, key, new_key)

    def note_key_change(self) -> None:
        """Note that the next write deletes the old key of an updated row."""
        note = len(self.undo), True
        self.key_changes = with_note(self.key_changes, note, self.spill, PAGE_KEY_CHANGES)

    def note_message(self, message: "MessageStep") -> None:
        """Note that the next write stands for a message."""
        note = len(self.undo), astuple(message)
        self._memory.ensure(COMMIT_COPIES * len(message.content))
        self.messages = with_note(self.messages, note, self.spill, PAGE_MESSAGES)

    def has_emptied(self, key: bytes, undo: int) -> bool:
        """Tell whether it has taken a row from a key since its undo list was so long."""
        if isinstance(self.writes, LargeBuffer):
            return any(at >= undo and not each[PAYLOAD] for at, each in self.writes.versions(key))
        write, depth = self.writes.get(key), 0
        while write is not None and write[PAYLOAD]:
            write, depth = write[OLDER], depth + 1
        return write is not None and depth < self.undo[undo:].count(key)

    def limit(self, bytes_max: int) -> None:
        """Limit the size of its writes from now on."""
        self.bytes_max = bytes_max
        self._bytes_asked = min(self._bytes_asked, bytes_max)

    def watch_writes(self, watcher: WriteWatcher | None) -> None:
        """Report every write from now on.

        ``_bytes_asked`` then stays 0, so that writers need no test of their own for a watcher, and
        ``_bytes_granted`` takes its place.
        """
        self._watcher = watcher
        self._bytes_granted, self._bytes_asked = self._bytes_asked, 0

    def check_size(self) -> None:
        """Refuse (53200) a transaction above its limit, or (53100) one that no disk will hold.

        Callers that append to the buffer themselves call this.
        """
        count = self.byte_count
        if count <= self._bytes_asked:
            return
        if count > self.bytes_max:
            raise OutOfMemory(
                "out of memory",
                detail=f"The writes of one transaction are limited to {self.bytes_max} bytes.",
                hint='Commit in smaller pieces, or have a superuser raise "max_transaction_bytes".',
            )
        if self._watcher is None:
            self._bytes_asked = self._ask_for_memory(count)
            return
        self._watcher.written(self)
        if count > self._bytes_granted:
            self._bytes_granted = self._ask_for_memory(count)

    def _ask_for_memory(self, count: int) -> int:
        """Return how many bytes it may write before it asks again."""
        if len(self.undo) >= LARGE_WRITES or count >= LARGE_BYTES or len(self.writes) >= LARGE_KEYS:
            refusal = self._enlarge().refusal
            # A DELETE has to work on a full disk, so the writes stay in memory if they fit.
            if refusal is not None and (
                count > self._memory.transaction_bytes
                or not self._memory.has_room(2 * GROWTH * STEP_BYTES + count)
            ):
                raise type(refusal)(refusal.message, detail=refusal.detail)
        self._memory.ensure(GROWTH * STEP_BYTES + COMMIT_COPIES * min(count, LARGE_BYTES))
        return min(count + STEP_BYTES, self.bytes_max)

    def visible(self, key: bytes, before_command: int) -> BufferedWrite | None:
        """Return the newest buffered write of a key by a command below ``before_command``."""
        write = self.writes.get(key)
        while write is not None and write[COMMAND] >= before_command:
            if write[OLDER] is UNLINKED:
                return self._visible_among_all(key, before_command)
            write = write[OLDER]
        return write

    def _visible_among_all(self, key: bytes, before_command: int) -> BufferedWrite | None:
        return next((each for each in self.writes_of(key) if each[COMMAND] < before_command), None)

    def keys_between(self, start: bytes, before_command: int = COMMAND_MAX) -> "SortedKeys | None":
        """Return the sorted buffered keys of ``start``'s index, None when there are none.

        They may hold keys that were undone. Those that only ``before_command`` and later ones have
        written may be missing.
        """
        written = self.index_writes(start, before_command)
        return None if written is None else written.keys

    def index_writes(self, start: bytes, before_command: int) -> IndexWrites | None:
        """Return what has the keys of ``keys_between``."""
        return self._sort(start, before_command, 0) if self.writes else None

    def marks_of(self, reader: object) -> list[int]:
        """Return the lengths of the undo log at which a reader has seen the whole buffer.

        The reader appends to them, and a rollback removes those that it passes.
        """
        if self._sorted is None:
            self._sorted = SortedWrites()
        if self._sorted.marks is None:
            self._sorted.marks = WeakKeyDictionary()
        return self._sorted.marks.setdefault(reader, [0])

    def is_unsorted(self, start: bytes, before_command: int) -> bool:
        """Tell whether ``keys_between`` would take long, unless ``sort_some`` is called first."""
        if len(self.undo) <= SORTED_AT_ONCE:
            return False
        if isinstance(self.writes, LargeBuffer) and not (
            self._sorted and self._sorted.has_stretches
        ):
            return False
        taken = 0
        if self._sorted is not None:
            taken, written = self._sorted.taken, self._sorted.indexes.get(start[:PREFIX_BYTES])
            if written is not None and len(written.unsorted) > SORTED_AT_ONCE:
                return True
        # A later entry may only seem old, because an earlier command has written its key too.
        return self._is_seen(taken, before_command) and self._is_seen(
            taken + SORTED_AT_ONCE, before_command
        )

    def sort_some(self, start: bytes, before_command: int) -> None:
        """Do a few milliseconds of the work of ``keys_between``."""
        self._sort(start, before_command, SORTED_AT_ONCE)

    def _sort(self, start: bytes, before_command: int, count: int) -> IndexWrites | None:
        """Sort ``count`` more keys of an index, or with 0 all of them."""
        if self._sorted is None:
            self._sorted = SortedWrites()
        if isinstance(self.writes, LargeBuffer):
            if not self._sorted.has_stretches or self._is_seen(self._sorted.taken, before_command):
                self._sorted.follow(self.writes, count or len(self.undo))
            return self._sorted.in_large(self.writes, start[:PREFIX_BYTES], before_command)
        if self._is_seen(self._sorted.taken, before_command):
            self._sorted.take(self.undo, count or len(self.undo))
        written = self._sorted.indexes.get(start[:PREFIX_BYTES])
        if written is not None and written.unsorted:
            written.sort(count or len(written.unsorted), self.writes, len(self.undo))
        return written

    def _is_seen(self, at: int, before_command: int) -> bool:
        """Tell whether an entry of the undo log, or a later one, may be of an earlier command.

        Commands only grow along it. So a statement that scans while it writes sorts nothing.
        """
        if type(before_command) is BoundWithGaps:
            return at < len(self.undo)
        return at < len(self.undo) and self.visible(self.undo[at], before_command) is not None

    def count(self, key: "CountKey", count: int) -> None:
        """Add to one of its ``counts``."""
        counts = self.counts
        counts[key] = counts.get(key, 0) + count

    def mark(self) -> UndoMark:
        """Return a mark to which the transaction can be rolled back."""
        unchecked = self.unchecked.copy() if self.unchecked else None
        deferred = self.deferred.copy() if self.deferred else None
        return UndoMark(len(self.undo), len(self.held), len(self.cleared), unchecked, deferred)

    def undo_to(self, mark: UndoMark) -> None:
        """Restore the write buffer as it was at the mark; locks are the caller's."""
        del self.cleared[mark.cleared :]
        self.unchecked = {} if mark.unchecked is None else mark.unchecked.copy()
        self.deferred = {} if mark.deferred is None else mark.deferred.copy()
        while self.moves and self.moves[-1].undo >= mark.undo:
            self.moves.pop()
        if self.key_changes:
            cut_notes(self.key_changes, mark.undo)
        if self.messages:
            cut_notes(self.messages, mark.undo)
        if isinstance(self.writes, LargeBuffer):
            before = self.writes.byte_count
            self.writes.cut(mark.undo)
            self.byte_count -= before - self.writes.byte_count
        else:
            self._undo_small(self.writes, mark.undo)
        if self._sorted is not None:
            self._sorted.undo_to(len(self.undo))
        if self._watcher is None:
            self._bytes_asked = min(self._bytes_asked, self.byte_count + STEP_BYTES)
        else:
            self._bytes_granted = min(self._bytes_granted, self.byte_count + STEP_BYTES)
            self._watcher.undone_to(len(self.undo))

    def _undo_small(self, writes: dict[bytes, BufferedWrite], count: int) -> None:
        undo = self.undo
        assert isinstance(undo, list)
        while len(undo) > count:
            key = undo.pop()
            write = writes[key]
            self.byte_count -= len(key) + len(write[PAYLOAD])
            older = write[OLDER]
            if older is None:
                del writes[key]
            else:
                writes[key] = older

    def forget_cleared(self) -> None:
        """Drop the writes to cleared storage, which holds nothing of earlier transactions."""
        prefixes = tuple(self.cleared)
        self.cleared.clear()
        if isinstance(self.writes, LargeBuffer):
            self.writes.forget(prefixes)
        else:
            self.undo = [key for key in self.undo if not key.startswith(prefixes)]
            self.writes = {key: self.writes[key] for key in self.undo}
        self._sorted = None
        if not self.writes:
            self.byte_count = 0
            self.moves.clear()

    def new_map(self) -> SpillingMap[Any]:
        """Return a map for a statement. Its file is closed at the transaction's end, or earlier."""
        made: SpillingMap[Any] = SpillingMap(self.spill)
        self._maps = self._maps or WeakSet()
        self._maps.add(made)
        return made

    def forget_writes(self) -> None:
        """Give the memory of the buffer back."""
        self.writes = {}
        self.undo = []
        self._sorted = self.key_changes = self.messages = None
        self.byte_count = 0
        if self.encoded_counts:
            self.encoded = []
            self.encoded_counts = []
        self.moves.clear()
        self.unchecked.clear()
        self.deferred.clear()
        if self._maps is not None:
            for each in self._maps:
                each.close()

    def free_buffer(self) -> "Iterator[None]":
        """Go on with an empty buffer, and return the short steps that free the old one."""
        writes, self.writes, self.undo, self._sorted = self.writes, {}, [], None
        return emptying(writes) if isinstance(writes, dict) else writes.emptying()
