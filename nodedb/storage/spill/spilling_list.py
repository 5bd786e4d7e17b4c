"""A list that grows and shrinks at its end, and keeps all but its last pages in a file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Generic, TypeVar, overload

from nodedb.storage.files.extent_file import ExtentFile
from nodedb.storage.spill.space import RETRY_BYTES, SHARE_BYTES_MIN, packed, unpacked
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.storage.spill.space import SpillSpace

PAGE_ITEMS: Final = 4096
_Item = TypeVar("_Item")


class SpillingList(Generic[_Item]):
    """Its items are what ``marshal`` can store. Large items need fewer ``page_items``.

    What the disk refuses stays in memory, and ``refusal`` then has the reason.
    """

    def __init__(self, space: SpillSpace, page_items: int = 0) -> None:
        self.refusal: SqlError | None = None
        self._file = ExtentFile(space.files)
        self._may_spill = space.files is not None
        self._page_items = page_items or PAGE_ITEMS
        self._stored: list[tuple[int, int]] = []
        self._unstored: list[bytes] = []
        """The full pages are first those in the file, and then these."""
        self._room_bytes = SHARE_BYTES_MIN
        self._tail: list[_Item] = []
        self._tail_start = 0
        self._last_read: tuple[int, list[_Item]] = -1, []

    def __len__(self) -> int:
        """Count the items."""
        return self._tail_start + len(self._tail)

    def append(self, item: _Item) -> None:
        """Add an item."""
        self._tail.append(item)
        if len(self._tail) >= 2 * self._page_items:
            self._turn_pages()

    def extend(self, items: Iterable[_Item]) -> None:
        """Add items."""
        self._tail += items
        self._turn_pages()

    def _turn_pages(self) -> None:
        """Encode all full pages but the last, which a short rollback may need."""
        size = self._page_items
        while len(self._tail) >= 2 * size:
            page, rest = packed(self._tail[:size]), self._tail[size:]
            self._unstored.append(page)
            self._tail, self._tail_start = rest, self._tail_start + size
            self._room_bytes -= len(page)
        if self._room_bytes < 0 and self._may_spill:
            try:
                while self._unstored:
                    self._stored.append(self._file.write(self._unstored[0]))
                    del self._unstored[0]
                self.refusal, self._room_bytes = None, SHARE_BYTES_MIN
            except SqlError as error:
                self.refusal, self._room_bytes = error.with_traceback(None), RETRY_BYTES

    def _page_at(self, position: int) -> tuple[int, list[_Item]]:
        """Return where the page of a position begins, and its items."""
        if position >= self._tail_start:
            return self._tail_start, self._tail
        number, stored = position // self._page_items, self._stored
        if self._last_read[0] != number * self._page_items:
            behind = number - len(stored)
            data = self._file.read(*stored[number]) if behind < 0 else self._unstored[behind]
            self._last_read = number * self._page_items, unpacked(data)
        return self._last_read

    @overload
    def __getitem__(self, at: int) -> _Item: ...

    @overload
    def __getitem__(self, at: slice) -> list[_Item]: ...

    def __getitem__(self, at: int | slice) -> _Item | list[_Item]:
        """Return an item, or consecutive ones."""
        chosen = range(len(self))[at]
        if isinstance(chosen, range):
            assert chosen.step == 1
            return list(self.between(chosen.start, chosen.stop))
        start, items = self._page_at(chosen)
        return items[chosen - start]

    def __iter__(self) -> Iterator[_Item]:
        """Yield the items that it has now."""
        return self.between(0, len(self))

    def between(self, start: int, end: int) -> Iterator[_Item]:
        """Yield the items at positions from ``start`` up to ``end``."""
        while start < min(end, len(self)):
            first, items = self._page_at(start)
            items = items[start - first : end - first]
            start += len(items)
            yield from items

    def cut(self, count: int) -> None:
        """Keep the first so many items."""
        if count < self._tail_start:
            number, rest = divmod(count, self._page_items)
            self._tail_start, self._tail = self._page_at(count) if rest else (count, [])
            self._last_read = -1, []
            del self._unstored[max(number - len(self._stored), 0) :]
            del self._stored[number:]
            self._file.keep_only(self._stored)
        del self._tail[count - self._tail_start :]

    def close(self) -> None:
        """Give memory and disk back."""
        self.cut(0)

    def emptying(self) -> Iterator[None]:
        """Do as ``close`` in short steps. Nothing may use the list meanwhile."""
        yield from self._file.shrinking()
        self.close()
