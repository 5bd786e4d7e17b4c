"""A cluster under central coordination, without faults and clients; ``calm`` has a new one."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.metadata.command import WantVshards
from nodedb.txn.participants import Level
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation.keyed_workloads import place_of
from tests.simulation.moves import KeyedTransaction, MovingMember, MovingWorld
from tests.simulation.workloads import LISTS
from tests.simulation.world import USUAL

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from nodedb.kv.requests import request as r

X, Y = (LISTS + number.to_bytes(4, "big") for number in (1, 2))


def wait_for(world: MovingWorld, condition: Callable[[], bool]) -> None:
    deadline = world.time.now + 30
    while not condition():
        assert world.time.now < deadline
        world.time.run_until(world.time.now + 0.01, world._check)


def serving_node(world: MovingWorld) -> MovingMember:
    """Start all nodes; nothing strikes them."""
    for node in world.nodes.values():
        node.start()
    world._bootstrap()
    wait_for(world, lambda: bool(world.clients.servers()))
    (server,) = world.clients.servers()
    return server  # type: ignore[no-any-return]


class Unplacing(MovingMember):
    """Leaves the leaders of all data groups but the first where they are put."""

    def _place(self) -> None:
        if successor := self.leadership.followed_leader():
            self.placing.transfer(0, successor)
        self.later(0.2, self._place)


class Scene(MovingWorld):
    """``node`` coordinates. ``X`` is in group 2, which ``other`` leads; ``Y`` is in group 1."""

    member_type = Unplacing
    node_count = 0
    stray_share = 0.0

    def __init__(self, cluster_version: int = MovingWorld.cluster_version, seed: int = 1) -> None:
        super().__init__(seed)
        self.cluster_version, self.config, self.is_staging = cluster_version, USUAL, False
        self.network.delay_max = 0.002
        self.held: set[type] = set()
        """Requests of these kinds stay on their way."""
        self._met: set[type] = set()
        self.node = serving_node(self)
        self.other, self.third = (
            self.nodes[n] for n in self.initial_voters if n != self.node.node_id
        )
        self.lead(2, self.other)
        self.move(X, 2)

    async def hold_up(self, node: MovingMember, request: r.Request) -> None:
        while type(request) in self.held:
            self._met.add(type(request))
            await node.coordinator.pause(0.01)

    def hold(self, kind: type, begin: Callable[[], Any]) -> Any:
        """Begin something, and let it get as far as its first request of a kind."""
        self.held.add(kind)
        self._met.discard(kind)
        begun = begin()
        wait_for(self, lambda: kind in self._met)
        return begun

    def pass_time(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, self._check)

    def end_of(self, task: Task) -> str:
        wait_for(self, lambda: task.done)
        if task.error is not None and not hasattr(task.error, "sqlstate"):
            raise task.error
        return task.outcome

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = Task(work)
        assert self.end_of(task) == "ok", task.error
        return task.value

    def lead(self, group_id: int, successor: MovingMember) -> None:
        wait_for(self, lambda: self.newest_leader(group_id) is not None)
        if not successor.leads(group_id):
            self.newest_leader(group_id).replicator.transfer_leadership(group_id, successor.node_id)
        wait_for(self, lambda: successor.leads(group_id))
        self.pass_time(0.4)

    def want(self, key: bytes, group_id: int) -> None:
        assert self._order(WantVshards(group_id, (place_of(key),)))

    def move(self, key: bytes, group_id: int) -> None:
        self.want(key, group_id)
        self.await_move(key, group_id)

    def await_move(self, key: bytes, group_id: int) -> None:
        wait_for(self, lambda: self.node.router.routing.group_at(place_of(key)) == group_id)
        self.pass_time(0.1)

    def begin(self, level: Level = Level.READ_COMMITTED) -> KeyedTransaction:
        wait_for(self, lambda: bool(self.clients.servers()))
        (self.node,) = self.clients.servers()
        return KeyedTransaction(self.node, level)

    def appending(self, letter: bytes, *keys: bytes) -> KeyedTransaction:
        """Return a transaction that has appended to rows, and is still to commit."""
        transaction = self.begin()
        for key in keys:
            self.do(append(transaction, key, letter))
        return transaction

    def append_at_gateway(self, key: bytes, letter: bytes) -> bytes:
        """Return the letter if it was committed."""

        async def run() -> None:
            await append(transaction, key, letter)
            await transaction.commit()

        transaction = self.do(self.third.coordinator.begin(Level.READ_COMMITTED))
        return letter if self.end_of(Task(run())) == "ok" else b""

    def read(self, *keys: bytes) -> list[bytes | None]:
        return self.do(self.begin(Level.REPEATABLE_READ).read([(0, key) for key in keys]))

    def expect(self, key: bytes, payload: bytes | None) -> None:
        if (found := self.read(key)) != [payload]:
            raise Violation(f"a write is lost: {found[0]!r} instead of {payload!r}")

    def expect_nothing_left(self) -> None:
        if left := self._is_undecided():
            raise Violation(f"left behind: {left}")


async def append(transaction: KeyedTransaction, key: bytes, letter: bytes) -> None:
    ((_, payload),) = await transaction.lock([(0, key)])
    transaction.put((0, key), (payload or b"") + letter, 0)
