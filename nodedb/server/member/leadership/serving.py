"""When a member may run statements: under its own epoch lease."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.waiter import Waiter
from nodedb.txn.liveness.calls import EpochCalls
from nodedb.txn.liveness.process import Liveness

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Transport
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.server.member.leadership.leadership import DataLeadership
    from nodedb.txn.manager import TransactionManager


def make_liveness(
    transactions: TransactionManager,
    metadata: MetadataState,
    leadership: DataLeadership,
    transport: Transport,
    address_of: Callable[[int], str | None],
    incarnation: int,
) -> Liveness:
    """Create a member's ``Liveness``, and tie its transactions to its epochs."""
    replicator = transactions.replicator
    liveness = Liveness(
        node_id=replicator.node_id,
        incarnation=incarnation,
        host=leadership,
        calls=EpochCalls(replicator.node_id, transport, address_of, transactions.timers),
        now=replicator.now,
        oldest_snapshot=transactions.oldest_snapshot,
    )
    liveness.on_begin.append(lambda: transactions.begin_epoch(liveness.epoch))
    liveness.on_end.append(transactions.end_epoch)
    metadata.on_cluster_change.insert(0, lambda _: liveness.on_applied())
    return liveness


class Serving:
    """Tells sessions whether they may run here. Implements ``nodedb.txn.leadership.Leadership``.

    The epoch lease decides. A member asks for none until it knows a cluster that it can serve.
    """

    def __init__(
        self, leadership: DataLeadership, liveness: Liveness, transactions: TransactionManager
    ) -> None:
        self._leadership = leadership
        self._waiting: list[Waiter[None]] = []
        self._liveness = liveness
        self._transactions = transactions
        self._is_started = False
        liveness.when_started(self._start)
        liveness.on_lease.append(self._notify)
        liveness.on_end.append(self._notify)

    @property
    def may_serve(self) -> bool:
        """Tell whether this process may begin a strong statement right now."""
        return self._is_started and self._liveness.may_serve

    @property
    def has_lease(self) -> bool:
        """Tell the same as ``may_serve``, without renewing a lease."""
        return self._liveness.has_lease

    @property
    def leader_term(self) -> int:
        """The epoch in which this process coordinates, or 0 if it does not."""
        return self._transactions.epoch if self._is_started else 0

    @property
    def may_serve_stale(self) -> bool:
        """Tell whether this process may answer from its applied state."""
        return self._leadership.may_serve_stale

    def changed(self) -> Waiter[None]:
        """Return a waiter that is done, in a later iteration, once something may have changed."""
        waiter: Waiter[None] = Waiter()
        self._waiting = [each for each in self._waiting if not each.done]
        self._waiting.append(waiter)
        return waiter

    def _start(self) -> None:
        self._is_started = True

    def _notify(self) -> None:
        waiting, self._waiting = self._waiting, []
        for waiter in waiting:
            waiter.set_result(None)
