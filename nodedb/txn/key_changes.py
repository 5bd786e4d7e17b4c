"""When this process last changed keys of each table's rows, for who cannot learn it from a leader.

A leader knows where rows have gone only since its term began or their vshard came
(``nodedb.kv.left_keys``). A statement from before that which finds a row changed cannot tell an
update or a deletion from a change of its key. It goes on if all processes say that they have
changed no key of the table since, and no life has ended that might have; else it gets 40001.
"""

from __future__ import annotations

from collections import Counter, OrderedDict
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.txn.leader_requests import LeaderRequests

TABLES_MAX: Final = 1024
"""Changes of tables beyond so many count for all."""
ANY_TABLE: Final = b""


class KeyChanges:
    """One process's. Tables are named by the prefix of their rows."""

    def __init__(self, leaders: LeaderRequests) -> None:
        self._leaders = leaders
        self._committing: Counter[bytes] = Counter()
        self._last: OrderedDict[bytes, int] = OrderedDict()
        self._last_of_any = 0

    def begin(self, tables: Collection[bytes]) -> None:
        """Note a commit that changes keys."""
        self._committing.update(tables)

    def end(self, tables: Collection[bytes]) -> None:
        """Note that it has no timestamp above the newest known here, and will get none."""
        self._committing -= Counter(tables)
        for table in tables:
            self._last[table] = self._leaders.newest.value
            self._last.move_to_end(table)
        while len(self._last) > TABLES_MAX:
            _, self._last_of_any = self._last.popitem(last=False)

    def note_unknown(self, until: int = 0) -> None:
        """Note commits that nobody can be asked about: up to now, or to a later timestamp."""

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
