"""The pieces of which the engine's SELECTs are written."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence


class OrderTerm(NamedTuple):
    """An expression that rows are ordered by, and how."""

    sql: str
    direction: str = "ASC NULLS LAST"


class SelectParts(NamedTuple):
    """Rows in the making: FROM, WHERE, and their order if that was asked for."""

    source: str
    conditions: tuple[str, ...] = ()
    order: tuple[OrderTerm, ...] = ()

    def select(self, items: Sequence[str]) -> str:
        """Return the text that selects expressions of the rows."""
        where = f" WHERE {' AND '.join(self.conditions)}" if self.conditions else ""
        return f"SELECT {', '.join(items) or '1'} FROM {self.source}{where}"


def order_by(keys: Sequence[OrderTerm]) -> str:
    """Return the clause, if there are keys."""
    return f" ORDER BY {', '.join(' '.join(key) for key in keys)}" if keys else ""


class SelectList:
    """The expressions that a sub-select puts out."""

    def __init__(self, alias: str) -> None:
        self.alias = alias
        self._names: dict[str, str] = {}

    def add(self, sql: str) -> str:
        """Return what an expression is called outside."""
        return f"{self.alias}.{self._names.setdefault(sql, f'x{len(self._names)}')}"

    def source(self, rows: SelectParts, tail: str = "") -> str:
        """Return the sub-select as an item of FROM."""
        return f"({self.select(rows)}{tail}) AS {self.alias}"

    def select(self, rows: SelectParts) -> str:
        """Return the sub-select's own text."""
        return rows.select([f"{sql} AS {name}" for sql, name in self._names.items()])


def aggregate_call(
    condition: str, name: str, sql: str, *, is_distinct: bool = False, over: str = ""
) -> str:
    """Return a call of one of the engine's aggregates; ``condition`` is its FILTER, if any."""
    where = condition and f" FILTER (WHERE {condition})"
    return f"{name}({'DISTINCT ' * is_distinct}{sql}){where}{over}"


class Folding:
    """How an aggregation gets from its inputs to its groups: here, in one step."""

    def group(self, sql: str) -> str:
        """Return what to group by for one of the inputs."""
        return sql

    def call(self, condition: str, name: str, sql: str, *, is_distinct: bool = False) -> str:
        """Return the value of an aggregate over inputs."""
        return aggregate_call(condition, name, sql, is_distinct=is_distinct)

    def source(self, inputs: SelectList, rows: SelectParts) -> str:
        """Return the item of FROM that is grouped, once all groups and calls are known."""
        return inputs.source(rows)
