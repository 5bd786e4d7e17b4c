"""Sessions at three nodes, each of which leads a group, wait for each other as on one node."""

import contextlib
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.isolation.runner import Runner
from tests.isolation.script import Script, all_scripts
from tests.isolation.session import Answer, Session
from tests.isolation.transcripts import check_script
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for

pytestmark = pytest.mark.timeout(240)
CASES_FAST_MAX = 4
SECONDS = 30


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "3", "--set", "autovacuum=off"
    with running_cluster(tmp_path_factory.mktemp("between"), 3, *flags) as cluster:
        wait_for(cluster.leads_everywhere, SECONDS, "leader on each node")
        yield cluster


def _runs() -> Iterator[Any]:
    for script in all_scripts():
        is_long = len(list(script.cases())) > CASES_FAST_MAX
        yield pytest.param(script, id=script.name, marks=[pytest.mark.slow] if is_long else [])


@pytest.mark.sample(16)
@pytest.mark.parametrize("script", list(_runs()))
def test_transcript_is_postgresqls(script: Script, cluster: ClusterProcess) -> None:
    first, *others = (node.dsn() for node in cluster.nodes)
    check_script(Runner(first, "extended", others), script)


@pytest.fixture
def sessions(cluster: ClusterProcess) -> Iterator[list[Session]]:
    """One at each node, the metadata leader's first, and a table of thirty rows."""
    leader = cluster.leader()
    query(leader, "DROP TABLE IF EXISTS r; CREATE TABLE r (id int PRIMARY KEY, v text)")
    query(leader, "INSERT INTO r SELECT i, '' FROM generate_series(1, 30) i")
    nodes = sorted(cluster.nodes, key=lambda node: node is not leader)
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Session("", n.dsn()))) for n in nodes]


def answer_of(session: Session) -> Answer:
    return wait_for(session.take_answer, SECONDS, "answer")


def run(session: Session, text: str) -> Answer:
    session.send(text)
    answer = answer_of(session)
    assert not answer.sqlstate, answer.lines
    return answer


def begin_to_wait(cluster: ClusterProcess, session: Session, text: str) -> None:
    session.send(text)
    waits = f"SELECT 1 FROM pg_locks WHERE NOT granted AND pid = {session.process_id}"
    wait_for(lambda: query(cluster.nodes[0], waits), SECONDS, "wait")


def test_waits_look_alike_everywhere(cluster: ClusterProcess, sessions: list[Session]) -> None:
    a, b, c = sessions
    run(a, "BEGIN; UPDATE r SET v = 'a' WHERE id = 1")
    xid = run(a, "SELECT txid_current() % 4294967296").rows  # An xid has no epoch.
    begin_to_wait(cluster, b, "UPDATE r SET v = v || 'b' WHERE id = 1")
    begin_to_wait(cluster, c, "UPDATE r SET v = v || 'c' WHERE id = 1")
    waits = (
        "SELECT pid, locktype, wait_event, pg_blocking_pids(pid), transactionid::text"
        " FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE NOT granted ORDER BY waitstart"
    )
    writers = "SELECT pid FROM pg_locks WHERE relation = 'r'::regclass AND locktype = 'relation'"
    for node in cluster.nodes:
        assert query(node, waits) == [
            (b.process_id, "transactionid", "transactionid", [a.process_id], xid[0][0]),
            (c.process_id, "tuple", "tuple", [b.process_id], None),
        ]
        assert sorted(query(node, writers)) == sorted((each.process_id,) for each in sessions)
    run(a, "COMMIT")
    assert answer_of(b).tags == answer_of(c).tags == ["UPDATE 1"]
    assert run(a, "SELECT v FROM r WHERE id = 1").rows == [["abc"]]


def test_cancelled_waiter_leaves_the_lock_queue(
    cluster: ClusterProcess, sessions: list[Session]
) -> None:
    a, b, c = sessions
    run(a, "BEGIN; SELECT FROM r WHERE id = 2 FOR SHARE")
    run(a, "SAVEPOINT s; SELECT FROM r WHERE id = 2 FOR UPDATE")
    begin_to_wait(cluster, b, "BEGIN; SAVEPOINT s; DELETE FROM r WHERE id = 2")
    begin_to_wait(cluster, c, "SELECT FROM r WHERE id = 2 FOR SHARE")
    run(a, "ROLLBACK TO s")
    assert run(a, f"SELECT pg_blocking_pids({c.process_id})").rows == [[f"{{{b.process_id}}}"]]
    run(a, f"SELECT pg_cancel_backend({b.process_id})")
    assert answer_of(b).sqlstate == "57014"
    assert answer_of(c).tags == ["SELECT 1"]
    run(b, "ROLLBACK TO s; UPDATE r SET v = 'b' WHERE id <> 2; COMMIT")


@pytest.mark.usefixtures("sessions")
def test_locking_in_one_order_is_no_deadlock(cluster: ClusterProcess) -> None:
    def work(node: Any) -> None:
        with node.connect() as connection:
            for _ in range(8):
                connection.execute("UPDATE r SET v = v || 'x'")

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(work, cluster.nodes * 2))
    assert query(cluster.nodes[0], "SELECT DISTINCT length(v) FROM r") == [(48,)]


def test_a_silent_process_loses_its_rows(cluster: ClusterProcess, sessions: list[Session]) -> None:
    a, _, c = sessions
    leader = cluster.leader()
    silent = [node for node in cluster.nodes if node is not leader][-1]
    run(c, "BEGIN; UPDATE r SET v = 'c'")
    silent.signal(signal.SIGSTOP)
    try:
        run(a, "UPDATE r SET v = v || 'a'")
    finally:
        silent.signal(signal.SIGCONT)
    c.send("COMMIT")
    assert answer_of(c).sqlstate == "40001"
    assert run(a, "SELECT DISTINCT v FROM r").rows == [["a"]]
