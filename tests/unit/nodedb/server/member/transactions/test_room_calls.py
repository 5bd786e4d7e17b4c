"""A long commit is refused only by a process that knows that its disk is too small."""

from types import SimpleNamespace

import pytest

from nodedb.kv.replication.log_retention import StoreUse
from nodedb.server.member.transactions.room_calls import RoomCalls
from sql.errors import DiskFull
from tests.unit.nodedb.txn.simulation import SimulatedNode


@pytest.mark.parametrize(
    ("use", "is_refused"),
    [(StoreUse(), False), (StoreUse(10, 100), False), (StoreUse(10, 0), True)],
    ids=["just started", "enough", "full"],
)
def test_who_refuses(use, is_refused):
    async def pause(_seconds, answered):
        await answered

    node, handlers = SimulatedNode(), {}
    node.replicator.retention.store_use = use
    liveness = SimpleNamespace(
        live_epochs=lambda: {1: 1},
        on_call=handlers.__setitem__,
        ask=lambda node_id, method, question: handlers[method](node_id, 1, question),
    )
    cluster = SimpleNamespace(machine_of=int)
    calls = RoomCalls(
        liveness, SimpleNamespace(cluster=cluster), node.replicator, SimpleNamespace(pause=pause)
    )
    calls.attach()
    asking = calls.require({1: 50}, is_deletion=False)
    if is_refused:
        with pytest.raises(DiskFull):
            node.finish(asking)
    else:
        assert node.finish(asking) is None
