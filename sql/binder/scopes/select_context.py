"""What a SELECT collects while it is bound: aggregates, windows and set-returning calls.

Each call is replaced by a reference to a column; ``query`` adds the plan nodes that compute them.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from sql.ast.query import WindowDefinition, WindowFrame
from sql.binder.bound import AggregateCall, BoundExpr, CallExpr, OutputColumn, SortItem, WindowCall
from sql.binder.tree import expression_key
from sql.span import NO_SPAN, Span


@dataclass(slots=True)
class SetCall:
    """A set-returning call of a select list; ``level`` counts from 0.

    Above the calls it contains.
    """

    column: OutputColumn
    call: CallExpr
    level: int
    span: Span


class SelectContext:
    """What one SELECT computes besides its plain expressions."""

    __slots__ = (
        "aggregate_keys",
        "aggregates",
        "first_aggregate",
        "groupings",
        "set_spans",
        "sets",
        "windows",
    )

    def __init__(self) -> None:
        self.aggregates: list[tuple[OutputColumn, AggregateCall]] = []
        self.aggregate_keys: dict[Any, OutputColumn] = {}
        self.first_aggregate = NO_SPAN
        self.windows: list[WindowSpec] = []
        self.sets: list[SetCall] = []
        self.set_spans: list[Span] = []
        self.groupings: list[tuple[OutputColumn, tuple[BoundExpr, ...], Span]] = []


@dataclass(slots=True)
class WindowSpec:
    """One window of a SELECT with the calls over it. It is bound after all other clauses."""

    definition: WindowDefinition
    partition_by: tuple[BoundExpr, ...] = ()
    order_by: tuple[SortItem, ...] = ()
    start_offset: BoundExpr | None = None
    end_offset: BoundExpr | None = None
    calls: list[tuple[OutputColumn, WindowCall]] = field(default_factory=list)

    @property
    def name(self) -> str:
        """Return its name in the WINDOW clause, "" if it stands behind OVER."""
        return self.definition.name

    @property
    def frame(self) -> WindowFrame | None:
        """Return its frame as written."""
        return self.definition.frame

    def key(self) -> Any:
        """Return a value that is equal for windows that mean the same."""
        return (
            tuple(expression_key(p) for p in self.partition_by),
            tuple(expression_key(o) for o in self.order_by),
            self.frame,
            None if self.start_offset is None else expression_key(self.start_offset),
            None if self.end_offset is None else expression_key(self.end_offset),
        )
