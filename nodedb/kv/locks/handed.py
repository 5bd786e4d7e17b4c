"""The row locks that a replica has got from its leader's parcels, in case it is the next leader.

They are no part of the group's state: they lie in memory, or spill like any other locks. A replica
that has missed a parcel, through a restart or a Raft snapshot, has none. If it is elected all the
same, the locks are lost as after any failure.
"""

from __future__ import annotations

import logging
from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, assert_never

from nodedb.kv.left_keys import LeftKeys
from nodedb.kv.lock_parcels import HandedHolder, HandedLeftKeys, HandedRows, LockParcel, LockSeal
from nodedb.kv.locks.modes import ROW_MODES
from nodedb.kv.locks.spilled import SpilledLocks
from nodedb.storage.spill.space import IN_MEMORY
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_LOGGER: Final = logging.getLogger("nodedb.placing")


@dataclass(slots=True)
class LeaseRows:
    """The rows of one lock lease."""

    modes: dict[bytes, int] = field(default_factory=dict)
    numbers: dict[tuple[bytes, int], int] = field(default_factory=dict)
    spilled: SpilledLocks | None = None


class HandedLocks:
    """What the parcels of the last hand-over have brought. ``term`` is its sender's, or 0."""

    def __init__(self) -> None:
        self.space = IN_MEMORY
        self.run_later: Callable[[Iterator[None]], object] = list
        """Receives the steps that free spilled locks."""
        self.term = 0
        self.rows: defaultdict[int, LeaseRows] = defaultdict(LeaseRows)
        self.holders: list[HandedHolder] = []
        self.left_keys = LeftKeys()
        self.seal: LockSeal | None = None
        self._number = 0

    def apply(self, parcel: LockParcel) -> None:
        """Apply an entry. After a gap in the numbers, nothing is kept until the next number 0."""
        if not parcel.number:
            self.clear()
        elif (parcel.term, parcel.number) != (self.term, self._number + 1):
            self.clear()
            return
        self.term, self._number = parcel.term, parcel.number
        try:
            self._add_items(parcel)
        except (SqlError, MemoryError) as error:  # An entry that fails would stop the node.
            self.clear()
            _LOGGER.warning(
                "this node cannot keep the row locks that a leader hands over: %r", error
            )

    def _add_items(self, parcel: LockParcel) -> None:
        for item in parcel.items:
            match item:
                case HandedRows():
                    self._add_rows(item)
                case HandedHolder():
                    self.holders.append(item)
                case HandedLeftKeys():
                    for left in item.keys:
                        self.left_keys.record(left, watermark=0)
                case LockSeal():
                    self.left_keys.doubt(item.left_since)
                    self.seal = item
                case _ as unreachable:
                    assert_never(unreachable)

    def _add_rows(self, item: HandedRows) -> None:
        rows = self.rows[item.lock_lease]
        if item.is_spilled:
            rows.spilled = rows.spilled or SpilledLocks(self.space)
            rows.spilled.set_states(item.keys, item.states)
            if (refusal := rows.spilled.refusal) is not None:
                raise refusal
            return
        for key, (held, *numbers) in zip(item.keys, item.states, strict=True):
            if held:
                rows.modes[key] = held
            for mode, number in zip(ROW_MODES, numbers, strict=True):
                if number:
                    rows.numbers[key, mode] = number

    def clear(self) -> None:
        """Forget everything, and give the disk space back."""
        for rows in self.rows.values():
            if rows.spilled is not None:
                self.run_later(rows.spilled.emptying())
        self.rows.clear()
        self.term, self.holders, self.left_keys, self.seal = 0, [], LeftKeys(), None
