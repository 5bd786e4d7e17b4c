"""A transaction's writes, which stay here until COMMIT.

Each key has the newest buffered write first and the older ones of the same transaction behind it,
tagged with the command that made them, so that a statement sees what earlier statements wrote and
not its own (PostgreSQL's command ids). The undo log gives savepoints and statement atomicity:
cutting it back to a position restores, key by key, what stood there.

Shape of a buffered write: the plain tuple ``(command, payload, vshard, older)``. ``payload`` b""
deletes; ``older`` is the same key's previous buffered write, or None. A large transaction has a
``nodedb.txn.buffer.large_buffer``, which spills to disk and does not link its writes. So other
modules find older writes by ``WriteBuffer.writes_of``.
"""

from itertools import repeat
from operator import itemgetter
from typing import TYPE_CHECKING, Final, Protocol
from weakref import WeakKeyDictionary

from msgspec.structs import astuple

from nodedb.kv.disposal import emptying
from nodedb.kv.keys import prefix_range
from nodedb.storage.spill.space import SpillSpace
from nodedb.txn.buffer.command_bounds import BoundWithGaps
from nodedb.txn.buffer.encoded_writes import NOT_ENCODED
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
from nodedb.txn.buffer.write_budget import ask_for_copies, ask_for_step, check_limit, end_of_step
from nodedb.txn.buffer.write_notes import PAGE_KEY_CHANGES, PAGE_MESSAGES, cut_notes, with_note

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.runtime.memory import NodeMemory
    from nodedb.storage.spill.spilling_list import SpillingList
    from nodedb.txn.buffer.change_record import MessageStep
    from nodedb.txn.buffer.sorted_writes import SortedKeys
    from nodedb.txn.buffer.write_notes import Notes

PREFIX_BYTES: Final = 6
COMMAND_STEP: Final = 1 << 12
"""From one command to the next. The remainder says how deeply its statement is nested: one that
goes on after a program's statements has a higher number, and still knows its own writes."""
COMMAND_MAX: Final = 1 << 62
"""Above all commands: what sees everything that the transaction has written."""
LARGE_KEYS: Final = 8192
"""A buffer of this many keys becomes a ``LargeBuffer``."""
LARGE_WRITES: Final = 32_768
LARGE_BYTES: Final = 8 << 20
"""So does one with fewer keys, but this many writes or bytes."""
SORTED_AT_ONCE: Final = 4096
"""How many entries of the undo log a scan sorts before it lets other tasks run."""
_SEARCHED_KEYS_MAX: Final = 64
"""Comparing so many keys with a prefix takes less than a scan that merges them does."""


class WriteWatcher(Protocol):
    """Follows a transaction's undo log."""

    def written(self, buffer: "WriteBuffer") -> None:
        """Note that the log has grown; an error fails the statement."""

    def undone_to(self, position: int) -> None:
        """Note that the log was cut to this length."""


class WriteBuffer:
    """The writes of one transaction. It knows nothing of locks, snapshots or the commit."""

    __slots__ = (
        "_granted", "_memory", "_next_check", "_sorted", "_watcher", "byte_count", "bytes_max",
        "cleared", "command", "encoded_writes", "has_chunks", "key_changes", "messages", "moves",
        "spill", "undo", "writes",
    )  # fmt: skip

    def __init__(self, bytes_max: int, memory: "NodeMemory", spill: SpillSpace) -> None:
        self.bytes_max = bytes_max
        self._memory = memory
        free = memory.free_bytes
        self._granted = self._next_check = free if free < bytes_max else bytes_max
        """Up to ``_granted`` bytes may be written without asking for memory, and up to
        ``_next_check`` without ``check_size``. That is 0 while a watcher must see every write."""
        self.spill = spill
        self.command = 1
        """The number of the running command, which its writes carry."""
        self.writes: dict[bytes, BufferedWrite] | LargeBuffer = {}
        self.undo: list[bytes] | SpillingList[bytes] = []
        """The undo log: the key of each write, in the order of the writes."""
        self.byte_count = 0
        self.cleared: list[bytes] = []
        """The prefixes of the storages and indexes whose keys the commit drops."""
        self.has_chunks = False
        """Long values have been written outside their rows."""
        self.moves: list[RowMove] = []
        """The rows whose keys have changed, for the transactions that wait for them."""
        self.key_changes: Notes | None = None
        """The positions in ``undo`` at which an update deletes a row's old key."""
        self.messages: Notes | None = None
        """The positions that stand for messages, each with the fields of a ``MessageStep``."""
        self.encoded_writes = NOT_ENCODED
        self._sorted: SortedWrites | None = None
        self._watcher: WriteWatcher | None = None

    # Writing

    def put(self, key: bytes, payload: bytes, vshard: int) -> None:
        """Buffer a write by the current command; b"" deletes."""
        writes = self.writes
        older = writes.get(key) if type(writes) is dict else UNLINKED
        writes[key] = (self.command, payload, vshard, older)
        self.undo.append(key)
        self.byte_count += len(key) + len(payload)
        if self.byte_count > self._next_check:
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

    def check_size(self) -> None:
        """Refuse (53200) a transaction above its limit, or (53100) one that no disk will hold.

        Callers that append to the buffer themselves call this.
        """
        count = self.byte_count
        if count <= self._next_check:
            return
        check_limit(count, self.bytes_max)
        if self._watcher is not None:
            self._watcher.written(self)
        if count <= self._granted:
            return
        refusal = None
        if len(self.undo) >= LARGE_WRITES or count >= LARGE_BYTES or len(self.writes) >= LARGE_KEYS:
            refusal = self._enlarge().refusal
        self._grant(ask_for_step(self._memory, count, min(count, LARGE_BYTES), refusal))

    def limit(self, bytes_max: int) -> None:
        """Limit the size of the writes from now on."""
        self.bytes_max = bytes_max
        self._grant(self._granted)

    def _grant(self, count: int) -> None:
        self._granted = min(count, self.bytes_max)
        self._next_check = self._granted if self._watcher is None else 0

    def _enlarge(self) -> LargeBuffer:
        if isinstance(self.writes, dict):
            self.writes = LargeBuffer(self.spill, self.writes, list(self.undo))
            self.undo = self.writes.undo
            if self._sorted is not None:
                self._sorted.indexes.clear()
        return self.writes

    def watch_writes(self, watcher: WriteWatcher | None) -> None:
        """Report every write from now on."""
        self._watcher = watcher
        self._grant(self._granted)

    # Commands

    def enter_nested(self) -> None:
        """Begin a command that sees what the running statement has written so far."""
        self.command += COMMAND_STEP + 1

    def leave_nested(self) -> None:
        """Go on with the statement that ``enter_nested`` has interrupted."""
        self.command += COMMAND_STEP - 1

    # What the writes do not tell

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
        ask_for_copies(self._memory, len(message.content))
        self.messages = with_note(self.messages, note, self.spill, PAGE_MESSAGES)

    # Reading by key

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

    def writes_of(self, key: bytes) -> "Iterator[BufferedWrite]":
        """Yield a key's writes, the newest first. Nothing may use the buffer meanwhile."""
        if isinstance(self.writes, LargeBuffer):
            yield from map(itemgetter(1), self.writes.versions(key))
            return
        write = self.writes.get(key)
        while write is not None:
            yield write
            write = write[OLDER]

    def written_since(self, position: int) -> "Iterable[bytes]":
        """Return the keys of the undo log from a position on."""
        undo = self.undo
        return undo[position:] if isinstance(undo, list) else undo.between(position, len(undo))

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

    def has_emptied(self, key: bytes, undo: int) -> bool:
        """Tell whether a row has been taken from a key since the undo log was so long."""
        if isinstance(self.writes, LargeBuffer):
            return any(at >= undo and not each[PAYLOAD] for at, each in self.writes.versions(key))
        write, depth = self.writes.get(key), 0
        while write is not None and write[PAYLOAD]:
            write, depth = write[OLDER], depth + 1
        return write is not None and depth < self.undo[undo:].count(key)

    # Reading in the order of the keys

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

    # Taking writes back

    def undo_to(self, position: int) -> None:
        """Take back the writes since the undo log was so long. ``cleared`` stays as it is."""
        while self.moves and self.moves[-1].undo >= position:
            self.moves.pop()
        if self.key_changes:
            cut_notes(self.key_changes, position)
        if self.messages:
            cut_notes(self.messages, position)
        if isinstance(self.writes, LargeBuffer):
            before = self.writes.byte_count
            self.writes.cut(position)
            self.byte_count -= before - self.writes.byte_count
        else:
            self._undo_small(self.writes, position)
        if self._sorted is not None:
            self._sorted.undo_to(len(self.undo))
        self._grant(min(self._granted, end_of_step(self.byte_count)))
        if self._watcher is not None:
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

    def forget_writes(self) -> None:
        """Give the memory of the buffer back."""
        self.writes = {}
        self.undo = []
        self._sorted = self.key_changes = self.messages = None
        self.byte_count = 0
        if (encoded := self.encoded_writes).counts:
            encoded.slices, encoded.counts = [], []  # A commit in flight keeps the old lists.
        if self.moves:
            self.moves.clear()

    def free_in_steps(self) -> "Iterator[None]":
        """Go on with an empty buffer, and return the short steps that free the old one."""
        writes, self.writes, self.undo, self._sorted = self.writes, {}, [], None
        return emptying(writes) if isinstance(writes, dict) else writes.emptying()
