"""A commit waits a few turns for those of its siblings, unless somebody waits for a lock."""

from nodedb.kv.locks import ROW_UPDATE
from nodedb.kv.replicator import LOG_TURNS
from nodedb.txn.running import SIBLINGS_MIN
from nodedb.waiter import Waiter
from tests.unit.nodedb.txn.simulation import SimulatedNode
from tests.unit.nodedb.txn.test_store import PLAIN, Session


def writers(count: int) -> tuple[SimulatedNode, list[Session]]:
    node = SimulatedNode()
    first = Session(node, PLAIN)
    node.finish(first.insert((-1, 0, "raises the window of timestamps")))
    node.finish(first.commit())
    sessions = [first, *(Session(node, PLAIN) for _ in range(count - 1))]
    for number, session in enumerate(sessions):
        node.finish(session.insert((number, number, "x")))
    return node, sessions


def commit(session: Session) -> Waiter[int]:
    waiter = session.node.transactions.commit_rows(session.transaction)
    assert waiter is not None
    return waiter


def test_commits_of_several_turns_share_a_flush_that_waits_for_no_straggler() -> None:
    node, sessions = writers(SIBLINGS_MIN + LOG_TURNS)
    before, waiters = node.replicator.flush_count, []
    for session in sessions[: LOG_TURNS + 1]:
        assert not any(waiter.done for waiter in waiters)
        waiters.append(commit(session))
        node.schedule.turn()
    assert all(waiter.done and waiter.error is None for waiter in waiters)
    assert node.replicator.flush_count == before + 1


def test_among_few_a_commit_waits_for_nobody() -> None:
    node, sessions = writers(SIBLINGS_MIN - 1)
    waiter = commit(sessions[0])
    node.schedule.turn()
    assert waiter.done


def test_a_commit_keeps_nobody_waiting_for_its_locks() -> None:
    node, (holder, other, *_) = writers(SIBLINGS_MIN)
    assert node.transactions.locks.try_acquire(holder.transaction, b"a row", ROW_UPDATE)
    assert node.transactions.lock_waits.queue(other.transaction, b"a row", ROW_UPDATE, "updating")
    waiter = commit(holder)
    node.schedule.turn()
    assert waiter.done
