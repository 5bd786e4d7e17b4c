"""The AFTER ROW triggers of a compiled write, fired as operators fire them.

Their functions run within the attempt. They may compute, and run statements that have compiled
plans themselves, since all of that is taken back with the attempt. Anything else makes it give up.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.executor.writes.table_events import FOREIGN_KEYS_NAME
from sql.planner.compiled_plans.writer import NotCompilable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.writes.modify import ModifyNode
    from sql.executor.writes.triggers import TriggerCode
    from sql.functions.context import ExecutionContext
    from sql.planner.compiled_plans.foreign_keys import ShortKeys
    from sql.types.base import Row

    RowEvent = tuple[Row | None, Row | None]
    """OLD and NEW."""


class ShortTriggers:
    """What follows each row that a statement has written: its triggers and its foreign keys."""

    def __init__(self, codes: dict[str, Sequence[TriggerCode]], keys: ShortKeys | None) -> None:
        self._codes = codes
        self._keys = keys

    @classmethod
    def of(cls, node: ModifyNode, keys: ShortKeys | None) -> ShortTriggers | None:
        """Return those of a node, None if it has none. Raises NotCompilable for other triggers."""
        triggers = node.target.triggers
        if triggers is None:
            return None
        codes = {}
        for operation, assigned in node.operations.items():
            codes[operation] = triggers.of("AFTER", "ROW", operation, assigned)
            if any(triggers.of(at, "STATEMENT", operation, assigned) for at in ("BEFORE", "AFTER")):
                raise NotCompilable
            before = triggers.of("BEFORE", "ROW", operation, assigned)
            if not all(code.is_condition_pure for code in (*before, *codes[operation])):
                raise NotCompilable  # Its WHEN would be evaluated late here, and maybe twice.
        found = [code for each in codes.values() for code in each]
        if any(c.trigger.deferrable or c.call.old_table or c.call.new_table for c in found):
            raise NotCompilable
        if found and "DELETE" in codes and keys is not None and keys.incoming:
            raise NotCompilable  # A cascade's further levels would have to follow all triggers.
        return cls(codes, keys) if found else None

    def fire(self, events: Sequence[RowEvent], context: ExecutionContext) -> None:
        """Fire the triggers row by row. Foreign keys take their place among the triggers' names."""
        for old, new in events:
            operation = "INSERT" if old is None else "DELETE" if new is None else "UPDATE"
            is_checked = False
            for code in self._codes[operation]:
                if not is_checked and code.trigger.name > FOREIGN_KEYS_NAME:
                    is_checked = True
                    self._check(old, new, context)
                if code.holds(old, new, context):
                    code.fire(old, new, context)
            if not is_checked:
                self._check(old, new, context)

    def _check(self, old: Row | None, new: Row | None, context: ExecutionContext) -> None:
        if self._keys is None or new is None:
            return
        if old is None:
            self._keys.inserted((new,), context)
        else:
            self._keys.updated((old,), (new,), context)
