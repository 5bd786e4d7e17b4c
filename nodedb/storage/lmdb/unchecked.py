"""Databases of store formats 1 to 4, whose values have no checksums, and how they gain them.

Such a database stays under its name, and one with checksums is made beside it (``lmdb.databases``).
Keys move from the first to the second in ascending order, each in one transaction, so that all
keys with a checksum lie before all keys without. The database that holds a value thus says which
form it has, after any crash too. Moving also keeps the file's size: the new pages are filled, and
the old ones are freed, whereas six more bytes in place would split every full page.

Meanwhile ``SplitTransaction`` shows the two as one database with checksums, so that no other code
knows the old form.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.checksums import VALUE, make_entry

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from nodedb.storage.engine import KeyValue

MOVED_BYTES_MAX: Final = 256 * 1024
"""A step ends soon after so many bytes: about a millisecond."""


class SplitTransaction:
    """A transaction of LMDB, for one database that is in two parts. It has what spaces use.

    Arguments that name a database are ignored. In a stopped store ``checked`` may be None.
    """

    def __init__(self, txn: Any, checked: Any, unchecked: Any) -> None:
        self.whole = txn
        """The transaction itself."""
        self._checked = checked
        self._unchecked = unchecked
        self._border = b""
        """Keys before it belong to the part with checksums."""
        if checked is not None:
            with txn.cursor(checked) as cursor:
                if cursor.last():
                    self._border = cursor.key() + b"\0"

    def move_some(self, limit: int, prepare: Callable[[bytes, bytes], tuple[bytes, int]]) -> int:
        """Give checksums to the next ``limit`` values at most; returns about their bytes.

        ``prepare`` returns the entry for a key and its old value, and the length of the value.
        """
        moved: list[KeyValue] = []
        byte_count = 0
        with self.whole.cursor(self._unchecked) as cursor:
            cursor.first()
            while len(moved) < limit and byte_count < MOVED_BYTES_MAX and cursor.key():
                key, value = cursor.item()
                entry, size = prepare(key, value)
                moved.append((key, entry))
                byte_count += len(key) + size
                cursor.delete()
        if moved:
            with self.whole.cursor(self._checked) as cursor:
                cursor.putmulti(moved)
            self._border = moved[-1][0] + b"\0"
        return byte_count

    def get(self, key: bytes, *_: object) -> bytes | None:
        """Return the entry, or None."""
        if key < self._border:
            entry: bytes | None = self.whole.get(key, None, self._checked)
            return entry
        return _entry(key, self.whole.get(key, None, self._unchecked))

    def put(self, key: bytes, entry: bytes, *options: Any) -> None:
        """Set or replace; ``options`` are LMDB's, of which the database is the last."""
        if key < self._border:
            self.whole.put(key, entry, *options)
        else:
            self.whole.put(key, entry[VALUE], *options[:-1], self._unchecked)

    def replace(self, key: bytes, entry: bytes, _: object) -> bytes | None:
        """Set, and return what was there."""
        if key < self._border:
            before: bytes | None = self.whole.replace(key, entry, self._checked)
            return before
        return _entry(key, self.whole.replace(key, entry[VALUE], self._unchecked))

    def pop(self, key: bytes, _: object) -> bytes | None:
        """Delete, and return what was there."""
        if key < self._border:
            before: bytes | None = self.whole.pop(key, self._checked)
            return before
        return _entry(key, self.whole.pop(key, self._unchecked))

    def delete(self, key: bytes, *_: object) -> bool:
        """Delete a key."""
        part = self._checked if key < self._border else self._unchecked
        return bool(self.whole.delete(key, b"", part))

    def stat(self, _: object) -> dict[str, int]:
        """Return the number of entries, as LMDB names it."""
        parts = [part for part in (self._checked, self._unchecked) if part is not None]
        return {"entries": sum(self.whole.stat(part)["entries"] for part in parts)}

    def cursor(self, _: object) -> SplitCursor:
        """Return a cursor over both parts."""
        low = None if self._checked is None else self.whole.cursor(self._checked)
        return SplitCursor(low, self.whole.cursor(self._unchecked), self._border)


def _entry(key: bytes, value: bytes | None) -> bytes | None:
    return None if value is None else make_entry(key, value)


class SplitCursor:
    """A cursor over the part with checksums (``low``) and then the part without (``high``)."""

    def __init__(self, low: Any, high: Any, border: bytes) -> None:
        self._low = low
        self._high = self._at = high
        self._border = border

    def __enter__(self) -> SplitCursor:
        """Begin a block."""
        return self

    def __exit__(self, *_: object) -> None:
        """Close it."""
        self.close()

    def close(self) -> None:
        """Close both cursors."""
        if self._low is not None:
            self._low.close()
        self._high.close()

    def key(self) -> bytes:
        """Return the key; it is empty where the cursor stands on none."""
        key: bytes = self._at.key()
        return key

    def value(self) -> bytes:
        """Return the entry."""
        return self.item()[1]

    def item(self) -> KeyValue:
        """Return the key and the entry."""
        key, stored = self._at.item()
        return key, stored if self._at is self._low else make_entry(key, stored)

    def set_range(self, key: bytes) -> bool:
        """Move to the first key at or behind ``key``."""
        if key < self._border:
            self._at = self._low
            return self._low.set_range(key) or self._enter_high()
        self._at = self._high
        return bool(self._high.set_range(key))

    def first(self) -> bool:
        """Move to the first key."""
        return self.set_range(b"")

    def last(self) -> bool:
        """Move to the last key."""
        self._at = self._high
        return self._high.last() or self._enter_low()

    def prev(self) -> bool:
        """Move to the key before."""
        return self._at.prev() or (self._at is self._high and self._enter_low())

    def iternext(self) -> Iterator[KeyValue]:
        """Yield the keys and entries from here on."""
        if not self.key():
            return
        if self._at is self._low:
            yield from self._low.iternext()
            if not self._enter_high():
                return
        for key, value in self._high.iternext():
            yield key, make_entry(key, value)

    def iterprev(self) -> Iterator[KeyValue]:
        """Yield the keys and entries from here back."""
        if not self.key():
            return
        if self._at is self._high:
            for key, value in self._high.iterprev():
                yield key, make_entry(key, value)
            if not self._enter_low():
                return
        yield from self._low.iterprev()

    def delete(self) -> None:
        """Delete the key, and move to the next."""
        self._at.delete()
        if self._at is self._low and not self._low.key():
            self._enter_high()

    def putmulti(self, items: Iterable[KeyValue]) -> None:
        """Set or replace many."""
        items = list(items)
        self._low.putmulti([item for item in items if item[0] < self._border])
        self._high.putmulti([(key, entry[VALUE]) for key, entry in items if key >= self._border])

    def _enter_high(self) -> bool:
        self._at = self._high
        return bool(self._high.first())

    def _enter_low(self) -> bool:
        if self._low is None:
            return False
        self._at = self._low
        return bool(self._low.last())
