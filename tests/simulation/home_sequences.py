"""A simulated process that hands out and draws the values of sequences at home."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING

from cluster.ids import VSHARD_COUNT
from nodedb.runtime.waiter import Interrupts
from nodedb.server.member.transactions.home_sequence_calls import HomeSequenceCalls
from nodedb.server.member.transactions.sequence_calls import SequenceCalls
from nodedb.txn.sequences.sequences import Sequences
from sql.catalog.descriptor import Sequence
from tests.simulation.distributed_member import DistributedMember

if TYPE_CHECKING:
    from collections.abc import Awaitable


def serial_in(home: int) -> Sequence:
    """Return a sequence that counts from 1, and whose values a home's leader hands out."""
    return Sequence(
        id=200,
        name="s",
        schema_id=2200,
        type_oid=20,
        start=1,
        increment=1,
        min_value=1,
        max_value=1 << 60,
        storage_id=200,
        home=home,
    )


class KeepingMember(DistributedMember):
    defined: tuple[Sequence, ...] = ()
    """Stands for the catalog."""

    def start(self) -> None:
        super().start()
        sequences = self.sequences = Sequences(self.manager)
        metadata = SimpleNamespace(catalog=SimpleNamespace(get=self._find))
        requests = self.groups.calls.requests
        calls = SequenceCalls(sequences, metadata, self.leadership, self.liveness, requests)
        calls.attach()
        self.homes = HomeSequenceCalls(
            self.router, metadata, requests, calls, self.liveness.has_ended
        )
        self.homes.attach(sequences)

    def _find(self, sequence_id: int) -> Sequence | None:
        """A catalog knows a sequence only after its home, which is earlier in the same log."""
        count = VSHARD_COUNT + len(self.metadata.cluster.homes)
        return next((s for s in self.defined if s.id == sequence_id and s.home < count), None)

    def draw(self, sequence: Sequence | None = None, wanted: int = 1) -> Awaitable[tuple[int, int]]:
        return self.homes.draw(sequence or self.defined[0], wanted, Interrupts())
