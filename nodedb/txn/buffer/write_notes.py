"""What a transaction notes about positions of its undo log, for its change record."""

from __future__ import annotations

from bisect import bisect_left
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.spill.spilling_list import SpillingList

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.storage.spill.space import SpillSpace

    Notes = list[tuple[int, Any]] | SpillingList[tuple[int, Any]]
    """Ascending positions, each with what ``marshal`` can store."""

PAGE_KEY_CHANGES: Final = 1024
PAGE_MESSAGES: Final = 16
_END: Final = 1 << 62, None


def with_note(
    notes: Notes | None, note: tuple[int, Any], space: SpillSpace, page_items: int
) -> Notes:
    """Append a note. More than a page of them go into a list that spills."""
    if notes is None:
        return [note]
    if isinstance(notes, list) and len(notes) >= page_items:
        few, notes = notes, SpillingList(space, page_items)
        notes.extend(few)
    notes.append(note)
    return notes


def cut_notes(notes: Notes, position: int) -> None:
    """Drop the notes from a position on. This reads no early page to drop a few."""
    reach = 1
    while reach <= len(notes) and notes[-reach][0] >= position:
        reach *= 2
    count = bisect_left(notes, position, max(len(notes) - reach, 0), key=itemgetter(0))
    if isinstance(notes, list):
        del notes[count:]
    else:
        notes.cut(count)


class NoteReader:
    """Finds the notes of ascending positions."""

    __slots__ = ("_next", "_rest")

    def __init__(self, notes: Notes) -> None:
        self._rest: Iterator[tuple[int, Any]] = iter(notes)
        self._next = next(self._rest, _END)

    def at(self, position: int) -> Any:
        """Return the note of a position, or None."""
        while self._next[0] < position:
            self._next = next(self._rest, _END)
        return self._next[1] if self._next[0] == position else None
