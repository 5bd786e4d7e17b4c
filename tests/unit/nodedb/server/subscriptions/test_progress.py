"""Two workers of one subscription overlap, and only the later one's commits count."""

import pytest

from nodedb.server.subscriptions.local_session import LocalSession
from nodedb.server.subscriptions.progress import SubscriptionProgress, Superseded
from sql.catalog.descriptors.subscriptions import Subscription
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.txn.simulation import Task


@pytest.fixture
def user():
    user = Sessions().user()
    user.run("CREATE TABLE t (lsn int)")
    user.run("CREATE SUBSCRIPTION s CONNECTION 'host=unused' PUBLICATION p WITH (connect = false)")
    return user


class Worker:
    def __init__(self, user):
        manager = user.sessions.manager
        (subscription,) = manager.metadata.catalog.all(Subscription)
        self._timers = user.sessions.node.timers
        self._local = LocalSession(manager, subscription)
        self.progress = SubscriptionProgress(self._local)

    def run(self, coroutine):
        task = Task(coroutine)
        self._timers.run()
        return task.result()

    def claim(self):
        self.run(self.progress.claim())
        return self

    async def apply(self, lsn, *, has_changes=True):
        await self._local.begin()
        try:
            if has_changes:
                await self._local.run(f"INSERT INTO public.t VALUES ({lsn})")
            await self.progress.commit_position(lsn, has_changes=has_changes)
        finally:
            await self._local.roll_back()


@pytest.mark.parametrize("has_changes", [True, False])
def test_a_superseded_worker_neither_commits_nor_advances(user, has_changes):
    old = Worker(user).claim()
    old.run(old.apply(10))
    new = Worker(user).claim()
    with pytest.raises(Superseded):
        old.run(old.apply(20, has_changes=has_changes))
    assert (old.progress.position, new.progress.position) == (10, 10)
    new.run(new.apply(20))
    assert user.run("TABLE t ORDER BY 1") == [(10,), (20,)]


def test_a_claim_waits_for_a_commit_that_is_under_way(user):
    old, new = Worker(user).claim(), Worker(user)
    Task(old.apply(10))
    assert old.progress.position == 0
    assert new.claim().progress.position == 10


def test_alter_shuts_out_the_workers_of_the_old_definition(user):
    running, late = Worker(user).claim(), Worker(user)
    user.run("ALTER SUBSCRIPTION s SET (binary)")
    with pytest.raises(Superseded):
        running.run(running.apply(10))
    with pytest.raises(Superseded):
        late.claim()
    assert user.run("TABLE t") == []
