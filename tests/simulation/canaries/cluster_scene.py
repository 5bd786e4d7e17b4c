"""Three processes of a new cluster, whose requests, answers and log entries a scenario can hold."""

from contextlib import contextmanager
from functools import partial

import pytest

from cluster.metadata.command import WantVshards
from cluster.raft.message import AppendRequest
from nodedb.kv.leader.group_leader import GroupLeader
from nodedb.txn.participants import Level
from nodedb.txn.sharding import lock_claims
from tests.lib.raft_checks import Violation
from tests.lib.small_cluster import Task
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import comes_true, nothing, require
from tests.simulation.distributed_member import DistributedMember
from tests.simulation.keyed_transactions import KeyedTransaction, Statements
from tests.simulation.keyed_workloads import HOME_LISTS, LIST_HOMES, place_of
from tests.simulation.led_homes import CREATE_HOMES
from tests.simulation.scene import append
from tests.simulation.transactions import DATA_GROUPS

A, A2, B, B2 = (prefix + bytes((0, 0, 0, n)) for prefix in HOME_LISTS for n in (1, 2))
LOST, HALF, LEFT = "a write is lost", "half a transaction", "left behind"
MISSED = "a read misses a commit"


class Hold:
    """Keeps the messages that it applies to on their way."""

    def __init__(self, applies) -> None:
        self._applies = applies
        self.held = []

    def takes(self, deliver, *message) -> bool:
        is_taken = self._applies is not None and self._applies(*message)
        if is_taken:
            self.held.append(deliver)
        return is_taken

    def close(self) -> None:
        """Let later messages pass."""
        self._applies = None

    def release(self) -> None:
        self.close()
        while self.held:
            self.held.pop(0)()


def _pass(holds, deliver, *message) -> None:
    if not any(hold.takes(deliver, *message) for hold in holds):
        deliver()


class SceneTransaction(KeyedTransaction):
    def __init__(self, node, level: Level) -> None:
        super().__init__(node, level)
        self._transaction.process_id += 1000 * node.node_id  # Unique in the cluster.
        self.participants.homes.update(LIST_HOMES)


class SceneMember(DistributedMember):
    """Leaves the data groups where the scenario puts them, and shows the scene its messages."""

    def start(self) -> None:
        super().start()
        self.coordinator = Statements(self, SceneTransaction)
        self.placing._follow_plan = self.placing._step_group = nothing
        self.manager.table_locks._has_global_locks = lambda: False  # Those need sessions.
        requests = self.groups.calls.requests
        requests._answer = partial(self._on_request, requests._answer)

    def _on_request(
        self, answer, group_id, request, epoch, last_cutover, reply, *rest, **how
    ) -> None:
        scene, message = self.world, (group_id, request, epoch)

        def on_answer(given) -> None:
            if group_id in DATA_GROUPS:
                scene.watch(scene.check_answer, self, group_id, request, given)
            _pass(scene.answer_holds, self.run(partial(reply, given)), *message)

        def deliver() -> None:
            answer(group_id, request, epoch, last_cutover, on_answer, *rest, **how)
            if leader := self.groups.leaseholders.get(group_id):
                scene.watch(scene.check_holds, group_id, leader)

        _pass(scene.request_holds, self.run(deliver), *message)

    def send(self, node_id: int, messages) -> None:
        for message in messages:
            _pass(
                self.world.raft_holds, self.run(partial(super().send, node_id, [message])), message
            )


class ClusterScene(Calm):
    """``leader`` has the oracle and group 1, ``near`` leads group 2, and ``far`` leads group 3.

    ``A`` and ``A2`` are at home in group 2, ``B`` and ``B2`` in group 3. Hashed keys are in group 1.
    Transactions begin at ``leader``, unless a scenario names another process.
    """

    member_type = SceneMember

    def __init__(self, seed: int) -> None:
        self.request_holds, self.answer_holds, self.raft_holds = [], [], []
        super().__init__(seed)
        self.near, self.far = self.other, self.third
        assert self._order(CREATE_HOMES)
        self.lead(2, self.near)
        self.lead(3, self.far)

    def watch(self, check, *arguments) -> None:
        """Run a check of the random worlds, where the product would swallow its exception."""
        try:
            check(*arguments)
        except Violation as violation:
            self.errors.texts.append(str(violation))

    # Time

    def until(self, condition, violation: str = "") -> None:
        """Wait for a condition. If it is a rule that it comes true, name the violation."""
        if not comes_true(self, condition):
            require(not violation, violation)
            raise AssertionError("the scenario is stuck")

    def outcome(self, task: Task) -> str:
        """Wait for a task, and return "ok" or its SQLSTATE."""
        self.until(lambda: task.done)
        if task.error is not None and not hasattr(task.error, "sqlstate"):
            raise task.error
        return task.outcome

    def result(self, task: Task):
        assert self.outcome(task) == "ok", task.error
        return task.value

    def do(self, work):
        return self.result(Task(work))

    # Messages

    def hold(self, kind, group_id=None, *, sender=None, answers: bool = False) -> Hold:
        """Hold the requests of a kind when they reach their leader, or else their answers."""
        epoch = sender and sender.manager.epoch
        hold = Hold(
            lambda to, request, its_epoch: (
                isinstance(request, kind) and group_id in (None, to) and epoch in (None, its_epoch)
            )
        )
        (self.answer_holds if answers else self.request_holds).append(hold)
        return hold

    def hold_raft(self, applies) -> Hold:
        self.raft_holds.append(Hold(applies))
        return self.raft_holds[-1]

    def hold_entries(self, group_id: int) -> Hold:
        """Let a group commit nothing. Its leader keeps its lease."""
        return self.hold_raft(lambda m: isinstance(m, AppendRequest) and m.group_id == group_id)

    def start_until(self, hold: Hold, work) -> Task:
        task = Task(work)
        self.until(lambda: hold.held)
        return task

    # Leaders and moves

    def leader_of(self, group_id: int) -> GroupLeader:
        return self.newest_leader(group_id).groups.leaseholders[group_id]

    def lead(self, group_id: int, successor) -> None:
        """Change a group's leader as a failure would: its locks are claimed, not handed over."""
        self.until(lambda: self.newest_leader(group_id))
        if not successor.leads(group_id):
            self.newest_leader(group_id).replicator.transfer_leadership(group_id, successor.node_id)
        state = successor.groups.leaseholders[group_id].state
        self.until(lambda: state.is_serving() and state.began)

    def lose_locks(self, group_id: int, successor) -> None:
        """Do the same while every transaction has too many locks to claim them."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(lock_claims, "CLAIMED_BYTES_MAX", 0)
            self.lead(group_id, successor)

    def want(self, key: bytes, group_id: int) -> None:
        assert self._order(WantVshards(group_id, (place_of(key),)))

    def await_move(self, key: bytes, group_id: int) -> None:
        self.until(lambda: self.cluster.group_of_vshard(place_of(key)) == group_id)
        self.until(lambda: not self._is_undecided())

    def move(self, key: bytes, group_id: int) -> None:
        self.want(key, group_id)
        self.await_move(key, group_id)

    # Transactions

    def begin(self, node=None, level: Level = Level.READ_COMMITTED) -> SceneTransaction:
        return super().begin(node or self.leader, level)

    def snapshot(self, node=None) -> SceneTransaction:
        return self.begin(node, Level.REPEATABLE_READ)

    def appending(self, letter: bytes, *keys: bytes, at=None) -> SceneTransaction:
        """Return a transaction that has appended to rows. The last one's group will decide it."""
        transaction = self.begin(at)
        for key in keys:
            self.do(append(transaction, key, letter))
        return transaction

    def append(self, letter: bytes, *keys: bytes, at=None) -> int:
        return self.do(self.appending(letter, *keys, at=at).commit())

    @contextmanager
    def long_commits(self):
        """Have the commits that begin in a block staged, a row in each chunk, and prepared."""
        coordinator = self.leader.router.coordinator
        coordinator.long_keys, coordinator.chunk_keys_max = 0, 1
        yield
        del coordinator.long_keys

    def start_commit(self, transaction: SceneTransaction, *, is_long: bool = False) -> Task:
        if not is_long:
            return Task(transaction.commit())
        with self.long_commits():
            commit = Task(transaction.commit())
            self.until(lambda: transaction.participants.is_long)
        return commit

    def read(self, *keys: bytes, at=None) -> list[bytes | None]:
        return self.do(read(self.snapshot(at), *keys))

    def expect(self, key: bytes, payload: bytes | None, at=None) -> None:
        (found,) = self.read(key, at=at)
        require(found == payload, f"{LOST}: {found!r} instead of {payload!r}")

    def expect_equal(self, *keys: bytes, at=None) -> None:
        found = self.read(*keys, at=at)
        require(len(set(found)) == 1, f"{HALF}: {found}")

    def expect_nothing_left(self) -> None:
        self.until(lambda: not self._is_undecided(), LEFT)


def read(transaction: SceneTransaction, *keys: bytes):
    return transaction.read([(0, key) for key in keys])


def part(wrong: type) -> tuple:
    """Return the mistake by which all leaders have a subclass in place of one of their parts."""
    (name,) = (name for name, kind in vars(GroupLeader).items() if kind is wrong.__base__)
    return GroupLeader, name, wrong
