"""Triggers and rules as they are stored: parts of the descriptor of their table or view.

Source: PostgreSQL docs, "pg_trigger", "pg_rewrite".
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec

from sql.ast.query import DmlStatement, Expression
from sql.ast.triggers import Firing, RuleNotify, TriggerEvent, TriggerTiming

_TYPE_BITS: Final = {
    "before": 2,
    "after": 0,
    "instead of": 64,
    "insert": 4,
    "delete": 8,
    "update": 16,
    "truncate": 32,
}


class Trigger(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """A trigger. A relation keeps its triggers sorted by name, the order in which they fire.

    ``function_id`` is a routine's id, or the OID of a built-in function. ``columns`` are the row
    positions of UPDATE OF. ``condition`` is WHEN, over ``old.column`` and ``new.column``.
    ``old_table`` and ``new_table`` name its transition tables.
    """

    id: int
    name: str
    function_id: int
    timing: TriggerTiming
    events: tuple[TriggerEvent, ...]
    for_each_row: bool
    columns: tuple[int, ...] = ()
    condition: Expression | None = None
    arguments: tuple[str, ...] = ()
    old_table: str = ""
    new_table: str = ""
    firing: Firing = "O"
    constraint_id: int = 0
    """Of a constraint trigger: its OID in pg_constraint."""
    deferrable: bool = False
    initially_deferred: bool = False
    referenced_table_id: int = 0
    """What the FROM of a constraint trigger names."""
    comment: str = ""
    constraint_comment: str = ""
    parent_id: int = 0
    """Of a partition's: the trigger of its parent that it is a copy of."""

    @property
    def type_bits(self) -> int:
        """pg_trigger.tgtype."""
        return self.for_each_row + sum(_TYPE_BITS[word] for word in (self.timing, *self.events))


class RewriteRule(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """A rule. A relation keeps its rules sorted by name, the order in which they apply.

    ``condition`` and ``actions`` are qualified like the query of a view, and ``depends_on`` is as
    in ``View``. No actions: DO NOTHING. A view's own rule ON SELECT is its ``query``.
    """

    id: int
    name: str
    event: Literal["insert", "update", "delete"]
    is_instead: bool
    condition: Expression | None = None
    actions: tuple[DmlStatement | RuleNotify, ...] = ()
    depends_on: tuple[tuple[int, int], ...] = ()
    firing: Firing = "O"
    comment: str = ""


def is_active(part: Trigger | RewriteRule, *, is_replica: bool) -> bool:
    """Tell whether a trigger fires, or a rule applies, under a session_replication_role."""
    return part.firing in ("A", "R" if is_replica else "O")
