"""How many rows of each table were written here since the node started, and when it was analysed.

Rows of transactions that rolled back count too, as in PostgreSQL's statistics.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

_KINDS: Final = ("insert", "update", "delete")


class Written(NamedTuple):
    """Rows of one table, by what was done to them."""

    inserted: int
    updated: int
    deleted: int


_NOTHING: Final = Written(0, 0, 0)


class Analyses(NamedTuple):
    """How often ANALYZE ran here on a table, and when last (SQL timestamps, 0: never).

    ``written`` is what had been written to the table when it ran last, of either kind.
    """

    written: Written = _NOTHING
    by_hand: int = 0
    by_hand_at: int = 0
    automatic: int = 0
    automatic_at: int = 0


_NO_ANALYSES: Final = Analyses()


class WrittenRows:
    """The counts of all tables, and what they were when ANALYZE last ran."""

    __slots__ = ("_absent", "_analyses", "_counts", "_others", "_others_analyses")

    def __init__(self) -> None:
        self._counts: dict[int, dict[str, int]] = {}
        self._analyses: dict[int, Analyses] = {}
        self._absent: set[int] = set()
        self._others: dict[int, dict[int, Written]] = {}
        self._others_analyses: dict[int, dict[int, Analyses]] = {}
        """By table and node."""

    def of(self, table_id: int) -> dict[str, int]:
        """Return a table's counts, which writers increment: "insert", "update", "delete"."""
        found = self._counts.get(table_id)
        if found is None:
            found = self._counts[table_id] = dict.fromkeys(_KINDS, 0)
        return found

    def own(self) -> dict[int, Written]:
        """Return what was written here, by table."""
        return {table_id: Written(*found.values()) for table_id, found in self._counts.items()}

    def own_inserts(self, table_id: int) -> int:
        """Return how many rows were inserted into a table here."""
        found = self._counts.get(table_id)
        return 0 if found is None else found["insert"]

    def note_others(self, node_id: int, written: dict[int, Written]) -> None:
        """Count what another node says that it has written."""
        self._others[node_id] = written

    def report(self) -> dict[int, tuple[Written, Analyses]]:
        """Return what was written and analysed here, by table."""
        own, analyses = self.own(), self._analyses
        return {
            table_id: (own.get(table_id, _NOTHING), analyses.get(table_id, _NO_ANALYSES))
            for table_id in (*own, *analyses)
        }

    def note_report(self, node_id: int, report: dict[int, tuple[Written, Analyses]]) -> None:
        """Count what another process says of some tables."""
        for table_id, (written, analyses) in report.items():
            self._others.setdefault(node_id, {})[table_id] = written
            self._others_analyses.setdefault(table_id, {})[node_id] = analyses

    def total(self, table_id: int) -> Written:
        """Return what was written since the start, by other nodes too as far as they have said."""
        found = self._counts.get(table_id)
        total = _NOTHING if found is None else Written(*found.values())
        for other in self._others.values():
            if table_id in other:
                total = Written(*[a + b for a, b in zip(total, other[table_id], strict=True)])
        return total

    def since_analyze(self, table_id: int) -> Written:
        """Return what was written since the table was analysed."""
        before = self.analyses(table_id).written
        now = self.total(table_id)
        # Less than before: another node has started anew.
        return Written(*[max(0, a - b) for a, b in zip(now, before, strict=True)])

    def analyses(self, table_id: int) -> Analyses:
        """Return how often a table was analysed since the start."""
        own = self._analyses.get(table_id, _NO_ANALYSES)
        if table_id not in self._others_analyses:
            return own
        everybody = [own, *self._others_analyses[table_id].values()]
        return Analyses(
            max(everybody, key=lambda each: max(each.by_hand_at, each.automatic_at)).written,
            sum(each.by_hand for each in everybody),
            max(each.by_hand_at for each in everybody),
            sum(each.automatic for each in everybody),
            max(each.automatic_at for each in everybody),
        )

    def note_analyzed(
        self, table_id: int, written: Written, now: int, *, is_automatic: bool = False
    ) -> None:
        """Note that the table's statistics are as of when so much had been written."""
        before = self._analyses.get(table_id, _NO_ANALYSES)._replace(written=written)
        if is_automatic:
            after = before._replace(automatic=before.automatic + 1, automatic_at=now)
        else:
            after = before._replace(by_hand=before.by_hand + 1, by_hand_at=now)
        self._analyses[table_id] = after

    def tables(self) -> list[int]:
        """Return the ids of the tables written to, or analysed."""
        return list(dict.fromkeys((*self._counts, *self._analyses, *chain(*self._others.values()))))

    def forget_dropped(self, is_there: Callable[[int], bool]) -> None:
        """Forget the tables that were gone the last time already, and still are.

        Twice, for a new table is written to before the transaction that makes it has committed.
        """
        absent = {table_id for table_id in self.tables() if not is_there(table_id)}
        for table_id in absent & self._absent:
            self._counts.pop(table_id, None)
            self._analyses.pop(table_id, None)
            self._others_analyses.pop(table_id, None)
            for other in self._others.values():
                other.pop(table_id, None)
        self._absent = absent - self._absent
