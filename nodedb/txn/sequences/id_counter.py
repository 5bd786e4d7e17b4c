"""The hidden sequence from which all processes draw transaction ids (ADR 0126)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.oracle import physical_ms
from cluster.metadata.settings import FIRST_TRANSACTION_ID
from nodedb.kv.keys import TRANSACTION_STORAGE_ID
from nodedb.txn.ids.numbering import xid_epoch_at
from nodedb.txn.snapshots.timestamps import leader_has_changed
from nodedb.txn.transaction import XID_MASK
from sql.catalog.descriptor import Sequence
from sql.functions.columns.system_columns import FIRST_XID
from sql.types.catalog import INT8

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sequences.sequences import Sequences

ID_SEQUENCE: Final = Sequence(
    id=TRANSACTION_STORAGE_ID,
    storage_id=TRANSACTION_STORAGE_ID,
    name="transaction ids",
    schema_id=0,
    type_oid=INT8.oid,
    start=FIRST_XID,
    increment=1,
    min_value=FIRST_XID,
    max_value=(1 << 63) - 1,
)
"""Its steps. Only ``IdCounter`` knows where it starts in this cluster."""
_CLOCK_MARGIN_SECONDS: Final = 86_400
"""How far ahead the clock may have been from which an earlier release derived its ids."""
_SKIPPED_IDS: Final = 1_000_000
"""More ids than the cluster can draw between a read of the counter and a write."""


class IdCounter:
    """One process's access to the sequence."""

    def __init__(
        self, manager: RunningTransactions, sequences: Sequences, metadata: MetadataState
    ) -> None:
        self._manager = manager
        self._sequences = sequences
        self._metadata = metadata

    def _sequence(self) -> Sequence:
        first = self._metadata.cluster.setting(FIRST_TRANSACTION_ID)
        start = int(first) if first else self._above_earlier_releases() + FIRST_XID
        return msgspec.structs.replace(ID_SEQUENCE, start=start)

    def _above_earlier_releases(self) -> int:
        manager = self._manager
        now_ms = max(manager.clock.wall_us() // 1000, physical_ms(manager.group.last_timestamp))
        return xid_epoch_at(now_ms // 1000 + _CLOCK_MARGIN_SECONDS)

    async def next_value(self, interrupts: Interrupts) -> int:
        """Draw a value, wherever the sequence is kept."""
        sequences, sequence = self._sequences, self._sequence()
        if sequences.is_shared(sequence):
            return (await sequences.at_leader.draw(sequence, 1, interrupts))[0]
        if not self._manager.leader_term:
            raise leader_has_changed()
        return (await sequences.draw_here(sequence, 1))[0]

    async def last_value(self) -> int:
        """Return the highest value that any process has drawn."""
        last, is_called = await self._sequences.read(self._sequence())
        return last if is_called else last - 1

    async def value_past(self, saved: int | None) -> int | None:
        """Return a value above all ids in a backup, or None if the counter is there already.

        ``saved`` is the backup's last value. A backup of an earlier release has none.
        """
        last = await self.last_value()
        if saved is None:
            saved = self._above_earlier_releases() + (last & XID_MASK)
        return saved + _SKIPPED_IDS if saved > last else None

    async def continue_at(self, value: int) -> None:
        """Make a result of ``value_past`` the next value."""
        await self._sequences.set_value(self._sequence(), value, is_called=False)
