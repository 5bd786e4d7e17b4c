"""A cluster scene in which the vshard of the hashed key ``X`` is about to leave group 2."""

from tests.lib.small_cluster import Task
from tests.simulation.canaries.cluster_scene import B, ClusterScene
from tests.simulation.scene import X

NEW = X + b"new"
"""A key of the same vshard."""


class HashedScene(ClusterScene):
    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.move(X, 2)

    def move_until(self, kind, group_id=None, key=X):
        hold = self.hold(kind, group_id)
        self.want(key, 3)
        self.until(lambda: hold.held)
        return hold

    def start_stray_write(self, *, is_long=False, decided_in=None) -> Task:
        """Write ``NEW`` to group 2 without a lock, as a process does that knows of no move."""
        transaction = self.begin(self.far)
        if decided_in:
            transaction.put_in(decided_in, B, b"s")
        transaction.put_in(2, NEW, b"s")
        transaction.participants.is_long = is_long
        return Task(transaction.commit())

    def end_move(self, hold, write: Task) -> None:
        self.pass_time(0.2)
        if hold is not None:
            hold.release()
        self.await_move(X, 3)
        self.expect(NEW, b"s" if self.outcome(write) == "ok" else None)
