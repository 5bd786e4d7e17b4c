"""Cancelling and ending sessions of other nodes, with PostgreSQL's privileges and answers."""

from typing import Any

import msgspec
import pytest
from forwarding_world import Calls, Client, World

from cluster.transport.api import Peer, RemoteError
from cluster.transport.methods import CANCEL
from nodedb.session.peers.signals import REQUESTS_MAX
from nodedb.session.plans.process_ids import node_of
from tests.unit.nodedb.txn.simulation import Task

_PEER = Peer(1, "c", "node1", 1, 1)
FUNCTIONS = ("pg_cancel_backend", "pg_terminate_backend")


@pytest.fixture
def calls(world: World) -> Calls:
    return Calls(world)


def test_a_cancel_request_that_reaches_another_node(
    world: World, client: Client, calls: Calls
) -> None:
    client.begin_there("SELECT pg_sleep(60), * FROM t")
    other = world.servers[2].manager
    other.cancel(client.process_id, client.session.secret_key ^ 1)
    world.run()
    assert client.take() == []
    other.cancel(client.process_id, client.session.secret_key)
    world.run()
    assert client.take()[0].startswith("E ERROR 57014")
    assert calls.answers == ["done", "done"], "a stranger does not learn whether the key fits"


def test_cancel_requests_do_not_pile_up(world: World, client: Client) -> None:
    world.gateway.transport.ignored.add(CANCEL)
    other = world.servers[2].manager
    for _ in range(REQUESTS_MAX + 50):
        other.cancel(client.process_id, 1)
    world.run()
    world.gateway.transport.ignored.clear()
    client.run("SELECT pg_sleep(60)")
    other.cancel(client.process_id, client.session.secret_key)
    world.run()
    assert client.take() == []
    world.advance(6)
    other.cancel(client.process_id, client.session.secret_key)
    world.run()
    assert client.take()[0].startswith("E ERROR 57014")


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize("function", FUNCTIONS)
@pytest.mark.parametrize("text", ["SELECT pg_sleep(60)", "SELECT pg_sleep(60), * FROM t"])
@pytest.mark.parametrize("at", [1, 3])
def test_functions_reach_sessions_of_any_node(
    world: World, calls: Calls, function: str, text: str, at: int
) -> None:
    """Run by its own node or by the leader; asked at the leader or elsewhere."""
    asking, asked = world.client(at), world.client(2)
    asked.forward("SELECT * FROM t")  # So that it has a forwarded session, busy or not.
    asked.run(text)
    assert node_of(asked.process_id) == 2
    assert asking.rows(f"SELECT {function}({asked.process_id})") == ["t"]
    world.run()
    (answer, *_) = asked.take()
    assert answer.split()[2] == ("57014" if "cancel" in function else "57P01")
    assert calls.answers == ["done"]


def test_terminating_can_wait_for_the_end(world: World) -> None:
    asking, asked = world.client(3), world.client(2)
    terminate = asked.server.terminate
    asked.server.terminate = lambda *_: True  # type: ignore[method-assign]  # hears nothing
    assert asking.run(f"SELECT pg_terminate_backend({asked.process_id}, 200)") == []
    world.advance(0.3)
    answers = asking.take()
    warning = f"backend with PID {asked.process_id} did not terminate within 200 milliseconds"
    assert f"N WARNING 01000 {warning}" in answers
    assert "D f" in answers
    asked.server.terminate = terminate  # type: ignore[method-assign]
    assert asking.rows(f"SELECT pg_terminate_backend({asked.process_id}, 200)") == ["t"]
    assert asked.is_closed


def test_oneself(world: World, calls: Calls) -> None:
    """Also amid a block that is open at the leader."""
    client = world.client(2)
    assert client.run("SELECT pg_cancel_backend(pg_backend_pid())")[-2].startswith("E ERROR 57014")
    client.run("BEGIN")
    client.forward("INSERT INTO t VALUES (7, 'z')")
    assert client.run("SELECT pg_cancel_backend(pg_backend_pid())")[-2].startswith("E ERROR 57014")
    assert calls.answers == []


@pytest.mark.parametrize("function", FUNCTIONS)
def test_the_node_of_the_session_checks_who_asks(world: World, function: str) -> None:
    world.client(1).run("CREATE ROLE nobody LOGIN; CREATE ROLE friend LOGIN")
    asked, asking = world.client(2), world.client(3, user="nobody", database="nodedb")
    friend = world.client(2, user="friend", database="nodedb")
    verb, what, doing = (
        ("cancel", "query", "canceled")
        if function == "pg_cancel_backend"
        else ("terminate", "process", "terminated")
    )
    refused = asking.run(f"SELECT {function}({asked.process_id})")
    assert f"E ERROR 42501 must be a superuser to {verb} superuser {what}" in refused
    refused = asking.run(f"SELECT {function}({friend.process_id})")
    assert (
        f"E ERROR 42501 must be a member of the role whose {what} is being {doing} "
        "or member of pg_signal_backend"
    ) in refused
    assert not asked.is_closed
    assert not friend.is_closed
    world.client(1).run("GRANT pg_signal_backend TO nobody")
    assert asking.rows(f"SELECT {function}({friend.process_id})") == ["t"]


def test_nobody_there(world: World, calls: Calls) -> None:
    client = world.client(3)
    for process_id in (7 << 22, (1 << 22) + 999, -5):
        answers = client.run(f"SELECT pg_cancel_backend({process_id})")
        assert "D f" in answers
        warning = f"N WARNING 01000 PID {process_id} is not a PostgreSQL backend process"
        assert warning in answers
    assert calls.answers == ["nobody"]
    world.lose(2)
    process_id = (1 << 22) + 1000
    answers = client.run(f"SELECT pg_cancel_backend({process_id})")
    assert "D f" in answers
    what = f"could not send signal to process {process_id}: node 2 does not answer"
    assert f"N WARNING 01000 {what}" in answers


def test_a_signal_that_is_none(world: World) -> None:
    handler: Any = world.gateway.transport.calls[CANCEL]
    for payload in (b"", b"\xc1", msgspec.msgpack.encode([1, "rm", 0, 0])):
        with pytest.raises(RemoteError):
            Task(handler(_PEER, payload)).result()
    assert world.client(2).run("SELECT 1")[-1] == "Z I"
