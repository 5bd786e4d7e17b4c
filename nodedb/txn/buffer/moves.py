"""The new keys of rows whose primary key was updated, for statements that read them before.

A row is found by its key. So to the group, an UPDATE of the key is a DELETE and an INSERT, and a
DELETE and an INSERT of one key by one transaction are an UPDATE. To PostgreSQL they are what the
client said: a statement that waits for a row goes on with its newest version, whatever its key is
by then, and a new row under the old key is another row (PostgreSQL docs, "Read Committed Isolation
Level"). This module remembers what the keys do not tell. Memory is enough, because only statements
that began before the commit ask, and cursors for their current row; neither outlives the process.

Under distributed coordination the leader of the old key remembers (``nodedb.kv.left_keys``).

Limits: ``TRANSACTION_MOVES_MAX`` in one transaction, ``MOVES_MAX`` in all. Of the moves beyond them
only the table is remembered. An older statement that finds a row of that table changed cannot tell
where the row is, and gets 40001 (under distributed coordination, see
``nodedb.txn.groups.key_changes``).
"""

from __future__ import annotations

from collections import OrderedDict, deque
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import PREFIX, TIMESTAMP_MAX
from nodedb.runtime.errors import SurelyNotCommitted

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

TRANSACTION_MOVES_MAX: Final = 16384
MOVES_MAX: Final = 65536
TABLES_MAX: Final = 1024
"""Beyond this many tables, the oldest forgotten move counts for every table."""
OTHER_TABLE: Final = b"\xff" * 8
"""Stands for the new key of a row that has left its table. Following it fails with 40001."""


class RowMove(NamedTuple):
    """A row left its key: for another one, or (None) for good, though the key has a row again.

    ``undo`` is the length of the transaction's undo list before: a rollback to there takes it back.
    After the first ``TRANSACTION_MOVES_MAX`` of a transaction, ``key`` is the prefix of a table's
    rows, and stands for all further moves in that table.
    """

    undo: int
    key: bytes
    new_key: bytes | None


def note_move(moves: list[RowMove], undo: int, key: bytes, new_key: bytes | None) -> None:
    """Add to a transaction's moves."""
    if len(moves) < TRANSACTION_MOVES_MAX:
        moves.append(RowMove(undo, key, new_key))
    elif unnoted_from(moves, key) is None:
        moves.append(RowMove(undo, key[: PREFIX.size], None))


def unnoted_from(moves: Sequence[RowMove], key: bytes) -> int | None:
    """Return the length of the undo list from which on the moves in a key's table are not noted."""
    for at in range(len(moves) - 1, TRANSACTION_MOVES_MAX - 1, -1):
        if key.startswith(moves[at].key):
            return moves[at].undo
    return None


def lost_track() -> SurelyNotCommitted:
    """Return the error (40001) of a statement that cannot tell where a row is."""
    return SurelyNotCommitted(
        "could not serialize access due to concurrent update",
        detail="A row may have got another key, which is not remembered.",
        hint="The transaction might succeed if retried.",
    )


def follow_own(moves: Sequence[RowMove], key: bytes, undo: int) -> bytes | None:
    """Return where a transaction's own row is that had this key when its undo list was so long.

    None: it was deleted, and the key has a row again. A row that is deleted has its old key.
    """
    current = key
    for move in moves:
        if move.undo >= undo and move.key == current:
            if move.new_key is None:
                return None
            current = move.new_key
    return current


def follow(
    by_key: Mapping[bytes, Sequence[tuple[int, bytes | None]]], key: bytes, since: int, until: int
) -> bytes | None:
    """Follow a row over the (timestamp, new key) of those that have left each key."""
    current: bytes | None = key
    while current is not None and (known := by_key.get(current)) is not None:
        later = [move for move in known if since < move[0] <= until]
        if not later:
            break
        since, current = later[0]
    return current


def keys_on_way(
    by_key: Mapping[bytes, Sequence[tuple[int, bytes | None]]], key: bytes, since: int
) -> list[bytes]:
    """Return each key that a row is known to have had from a timestamp on."""
    keys: list[bytes] = []
    current: bytes | None = key
    while current is not None and current != OTHER_TABLE:
        keys.append(current)
        later = [move for move in by_key.get(current, ()) if since < move[0]]
        since, current = later[0] if later else (since, None)
    return keys


class Moves:
    """The moves of committed transactions."""

    def __init__(self) -> None:
        self._by_key: dict[bytes, list[tuple[int, bytes | None]]] = {}
        self._order: deque[tuple[int, bytes]] = deque()
        self._unknown_until: OrderedDict[bytes, int] = OrderedDict()
        """By table: at or below this timestamp rows may have left their keys unnoted."""
        self._all_unknown_until = 0

    def record(self, moves: Sequence[RowMove], timestamp: int, oldest: int) -> None:
        """Take note of a transaction committed at ``timestamp``.

        What was committed up to ``oldest`` is forgotten: all who may ask began later.
        """
        self._forget(oldest)
        for move in moves[TRANSACTION_MOVES_MAX:]:
            self._doubt(move.key, timestamp)
        for key, new_key in net_moves(moves).items():
            self._by_key.setdefault(key, []).append((timestamp, new_key))
            self._order.append((timestamp, key))

    def follow(self, key: bytes, timestamp: int, until: int = TIMESTAMP_MAX) -> bytes | None:
        """Return the key at ``until`` of the row that had this key at a timestamp.

        None: it was deleted.
        """
        return follow(self._by_key, key, timestamp, until)

    def is_complete(self, key: bytes, timestamp: int) -> bool:
        """Tell whether all moves above a timestamp in a key's table are remembered."""
        until = self._unknown_until.get(key[: PREFIX.size], 0)
        return max(until, self._all_unknown_until) <= timestamp

    def __bool__(self) -> bool:
        """Tell whether a row may have left its key."""
        return bool(self._order or self._unknown_until)

    def __len__(self) -> int:
        """Return how many are remembered."""
        return len(self._order)

    def _forget(self, oldest: int) -> None:
        order = self._order
        while order and (order[0][0] <= oldest or len(order) > MOVES_MAX):
            timestamp, key = order.popleft()
            self._doubt(key, timestamp)  # ``oldest`` leaves out transactions that are very old.
            known = self._by_key[key]
            del known[0]
            if not known:
                del self._by_key[key]

    def _doubt(self, key: bytes, timestamp: int) -> None:
        tables, table = self._unknown_until, key[: PREFIX.size]
        if tables.get(table, 0) < timestamp:
            tables[table] = timestamp
            tables.move_to_end(table)
            if len(tables) > TABLES_MAX:
                _, until = tables.popitem(last=False)
                self._all_unknown_until = max(self._all_unknown_until, until)


def net_moves(moves: Sequence[RowMove]) -> dict[bytes, bytes | None]:
    """Return where each row ended that had its key before the transaction, if not there."""
    origins: dict[bytes, bytes] = {}
    ends: dict[bytes, bytes | None] = {}
    for _, key, new_key in moves[:TRANSACTION_MOVES_MAX]:
        if key not in origins and key in ends:
            continue  # Its row has left before: this one was born in the transaction.
        origin = origins.pop(key, key)
        ends[origin] = new_key
        if new_key is not None:
            origins[new_key] = origin
    return {key: end for key, end in ends.items() if end != key}
