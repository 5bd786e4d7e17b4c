"""For each table, when this process last updated a primary key.

A leader knows the new keys of rows only since its term began or their vshard arrived
(``nodedb.kv.left_keys``). If an older statement finds a row changed, it cannot tell an update or a
deletion from a change of the key. It then asks the processes. It goes on if none has changed a key
of the table since its snapshot, and no epoch has ended that might have. Otherwise it asks the
groups that had the vshard, and gets 40001 if any leader's record is incomplete.

Before its first such commit, an epoch says so in the metadata log. The others are not asked, and
their end leaves no doubt. So a statement that waits across a crash usually goes on at once.
"""

from __future__ import annotations

from collections import Counter, OrderedDict
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from nodedb.txn.groups.coordinator import Coordinator

TABLES_MAX: Final = 1024
"""Beyond this many tables, the oldest change counts as a change of every table."""
ANY_TABLE: Final = b""


class KeyChanges:
    """The key changes of one process. A table is named by the prefix of its rows."""

    def __init__(self, leaders: Coordinator, announce: Callable[[int], Awaitable[None]]) -> None:
        self.announce = announce
        """Has to be awaited with a transaction's epoch before it commits a change."""
        self._leaders = leaders
        self._committing: Counter[bytes] = Counter()
        self._last: OrderedDict[bytes, int] = OrderedDict()
        self._last_of_any = 0

    def begin(self, tables: Collection[bytes]) -> None:
        """Note a commit that changes keys."""
        self._committing.update(tables)

    def end(self, tables: Collection[bytes]) -> None:
        """Note that the commit has no timestamp above the newest known here, and will get none."""
        self._committing -= Counter(tables)
        for table in tables:
            self._last[table] = self._leaders.newest.value
            self._last.move_to_end(table)
        while len(self._last) > TABLES_MAX:
            _, self._last_of_any = self._last.popitem(last=False)

    def note_unknown(self, until: int = 0) -> None:
        """Note commits of unknown outcome, which may have timestamps up to now or ``until``."""

        async def doubt() -> None:
            self.begin([ANY_TABLE])
            await self._leaders.until_past(until)
            self.end([ANY_TABLE])

        self._leaders.later(doubt())

    def may_have_changed(self, table: bytes, since: int) -> bool:
        """Tell whether a row of a table may have left its key above a timestamp."""
        return self._last_of_any > since or any(
            each in self._committing or self._last.get(each, 0) > since
            for each in (table, ANY_TABLE)
        )
