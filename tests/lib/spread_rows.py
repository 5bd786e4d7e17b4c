"""Runs SQL text in one process, over the same rows on one node and spread over three data groups.

The groups' leaders, the requests and the statement's side of them are the product's own. Requests
travel in rounds: all that are waiting when the statement stands still make one round trip.
Writes run on the single node, whose write buffer the spread reads share until ``commit``.
"""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from cluster.ids import VSHARD_COUNT
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.log_commands import RowWrites
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Waiter
from nodedb.txn.buffer.large_buffer import PAYLOAD, VSHARD
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.groups.routing import Routing
from nodedb.txn.participants import Level, Participants
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_store import RoutedStore
from tests.lib.sql_runner import Runner
from tests.unit.nodedb.kv.leader.leader import Leader
from tests.unit.nodedb.txn.simulation import SimulatedNode, Task

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.descriptor import Table

GROUPS = (1, 2, 3)
HOME_GROUP = 2
"""It has the first home."""


class SpreadRows:
    def __init__(self, *tables: Table) -> None:
        self.runner = Runner(*tables)
        self.node = SimulatedNode()
        self.transaction = self.node.begin()
        self.leaders = {group_id: Leader() for group_id in GROUPS}
        self.owners = [GROUPS[vshard % len(GROUPS)] for vshard in range(VSHARD_COUNT)]
        self.owners.append(HOME_GROUP)
        self.cluster: Any = SimpleNamespace(
            routing_version=1,
            vshard_groups=self.owners.copy,
            groups={},
            moved=[],
            wanted={},
            is_distributed=True,
        )
        self.level = Level.READ_COMMITTED
        self.trip_count = 0
        self.requests: list[r.Request] = []
        self.row_count = 0
        """The rows that have come from the groups, if the statement has counted them."""
        self.on_trip: Callable[[], None] = lambda: None
        """Called before each round trip's requests arrive."""
        self._waiting: list[tuple[int, r.Request, Waiter[r.Answer]]] = []
        self._unanswered: list[tuple[list[Any], Waiter[r.Answer]]] = []

    # One node

    def alone(self, text: str) -> list[Any]:
        """Run a statement on the single node, in the open transaction."""
        manager = self.node.transactions
        rows = self.node.finish(self._rows(text, manager.statement_store(self.transaction)))
        manager.end_statement(self.transaction)
        return rows

    def commit(self) -> None:
        """Commit on the single node, and give each group its part of the writes."""
        writes = [(w[VSHARD], key, w[PAYLOAD]) for key, w in self.transaction.buffer.writes.items()]
        self.node.finish(self.node.transactions.commit(self.transaction))
        for group_id, leader in self.leaders.items():
            own = [write for write in writes if self.owners[write[0]] == group_id]
            for _ in leader.node.group.apply(RowWrites(self.timestamp, 1, own), 0) or ():
                pass
        self.transaction = self.node.begin()

    def rollback(self) -> None:
        self.node.transactions.rollback(self.transaction)
        self.transaction = self.node.begin()

    @property
    def timestamp(self) -> int:
        return self.node.group.last_timestamp

    async def _rows(self, text: str, store: Any) -> list[Any]:
        self.runner.store = store
        execution = self.runner.plan(text).open(self.runner.context())
        rows: list[Any] = []
        try:
            while batch := await execution.next_batch():
                rows += batch
        finally:
            execution.close()
        return rows

    # Three groups

    def spread(self, text: str) -> list[Any]:
        """Run a query over the groups, and count its round trips."""
        task = self.begin(text)
        self.run()
        self.row_count = sum(each.row_count for each in self.participants.traffic.values())
        return task.result()

    def begin(self, text: str) -> Task:
        """Run a query until it first waits."""
        self.trip_count, self.requests, self._waiting = 0, [], []
        timers, newest, manager = self.node.timers, NewestTimestamp(), self.node.transactions
        coordinator = Coordinator(self._ask, None, newest, timers, timers.monotonic)
        local = LocalGroups(newest, closed=lambda _: 0)
        self.participants: Any = Participants(coordinator, self.timestamp, self.level, local)
        self.participants.traffic = {}
        routing = Routing(self)
        local.route_by(routing)
        router: Any = SimpleNamespace(
            routing=routing,
            running=manager,
            local=local,
            participants_of=lambda _: self.participants,
        )
        view = self.transaction, self.timestamp, self.transaction.buffer.command
        store = RoutedStore(RoutedKeys(router, *view))
        return Task(self._rows(text, store))

    def run(self) -> None:
        """Deliver requests and answers until nothing more happens."""
        while True:
            self.node.timers.run()
            waiting, self._waiting = self._waiting, []
            if waiting:
                self.trip_count += 1
                self.on_trip()
            for group_id, request, reply in waiting:
                self._unanswered.append((self.leaders[group_id].send(request), reply))
            answered = [each for each in self._unanswered if each[0]]
            self._unanswered = [each for each in self._unanswered if not each[0]]
            for (answer,), reply in answered:
                reply.set_result(r.decode_answer(r.encode(answer)))
            if not answered:
                return

    def _ask(self, group_id: int, request: r.Request, _payer: object = None) -> Waiter[r.Answer]:
        reply: Waiter[r.Answer] = Waiter()
        self.requests.append(request)
        self._waiting.append((group_id, r.decode_request(r.encode(request)), reply))
        return reply
