"""Queries that fail where the row operators would, though the engine's optimizer avoids the rows.

The engine tests conditions in any order, answers them from a column's extremes, and skips rows that
a join or a limit would discard. So a computation that can fail is also made in a *check*: a query
whose one aggregate needs it for each row on which the row operators make it. If a check fails, the
row operators run. A check may therefore look at too many rows, but must not look at too few.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.planner.columnar.values import may_fail

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

_USED: Final = re.compile(r"\b(t\d+)\.")
_DEFINED: Final = re.compile(r"\bAS (t\d+)\b")


def _free_aliases(sql: str) -> set[str]:
    return set(_USED.findall(sql)) - set(_DEFINED.findall(sql))


class FailureChecks:
    """Those of one query."""

    def __init__(self) -> None:
        self.texts: list[str] = []
        self.tables: dict[str, str] = {}
        """The items of FROM that are tables, by their aliases."""

    def of_condition(self, sql: str, before: Sequence[str]) -> None:
        """Check a condition on one table, where those ``before`` it on that table are true."""
        aliases = _free_aliases(sql)
        if len(aliases) == 1 and aliases <= self.tables.keys():
            own = [each for each in before if _free_aliases(each) <= aliases]
            self.of_values([sql], self.tables[aliases.pop()], own)

    def of_values(self, values: Iterable[str], source: str, conditions: Sequence[str]) -> None:
        """Check expressions for all rows of a FROM and a WHERE, unless these are correlated."""
        self.of_all(filter(may_fail, values), source, conditions)

    def of_all(self, values: Iterable[str], source: str, conditions: Sequence[str]) -> None:
        """Do as ``of_values``, also for columns that a sub-select in the FROM computes."""
        if items := [f"max({each})" for each in dict.fromkeys(values)]:
            where = " AND ".join(conditions) or "true"
            text = f"SELECT {', '.join(items)} FROM {source} WHERE {where}"
            if not _free_aliases(text) and text not in self.texts:
                self.texts.append(text)
