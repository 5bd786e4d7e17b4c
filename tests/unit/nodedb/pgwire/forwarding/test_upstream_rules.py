"""What an upstream owes its gateway (PROTOCOL rules 91 to 96): schedules and canaries.

The test plays the gateway where the rule is the upstream's. ``tests/cluster`` has both ends.
"""

from __future__ import annotations

import pytest
from forwarding_world import World, message, query
from msgspec.structs import replace

from nodedb.pgwire.forwarded_session import ForwardedSession
from nodedb.pgwire.forwarding.batch import ClientBatch
from nodedb.pgwire.forwarding.link import ForwardingLink
from nodedb.pgwire.home_sessions import HomeSessions
from nodedb.runtime.errors import LeaderChanged
from nodedb.session import state
from nodedb.session.context import roles
from nodedb.session.peers import message as f
from nodedb.txn.home_requests import HomeRequests

COUNTER = """
CREATE SEQUENCE s;
CREATE FUNCTION count_up() RETURNS bigint LANGUAGE plpgsql
AS $$ BEGIN RETURN setval('s', (SELECT last_value + 1 FROM s)); END $$
"""
COUNT_UP = "UPDATE t SET b = count_up() WHERE a = 1"
"""The function hides ``setval`` from the gateway, which would keep the statement."""


class Gateway:
    """Sends the batches of a client of node 2 to an upstream at node 1."""

    def __init__(self, world, *statements):
        self.world, self.local = world, world.client(1)
        client = world.client()
        for statement in statements:
            client.run(statement)
        self.session = session = client.session.context
        buffers, epoch = world.gateway.settings.buffers, world.gateway.liveness.epoch
        self.link = ForwardingLink(
            self, session.forwarding, session, world.upstream.address, buffers, epoch, bool
        )
        self.link.start()

    def on_link(self, link):
        """Leave the frames in the inbox."""

    def send(self, text, request=0):
        """Return the last frame of the answer. A batch that may commit needs a request's number."""
        self.link.batch_number += 1
        home = self.session.forwarding.homes.home_of(self.session.database_id)
        name = (home, 1, request) if request else None
        self.link.send(f.BATCH, f.BatchBegin(self.link.batch_number, at_home=name), query(text))
        self.world.advance(0.1)
        return self.link.inbox[-1]


def test_a_write_that_runs_again_at_its_upstream_is_recorded_again(monkeypatch, world):
    gateway, write = Gateway(world), "UPDATE t SET b = b || '!' WHERE a = 1"
    for number in (1, 2):  # The next one takes the fast path.
        gateway.send(write, number)

    failed, recorded, record = [], [], HomeRequests.record

    def noting(requests, transaction, *arguments):
        recorded.append(transaction)
        record(requests, transaction, *arguments)

    def fail_once(_manager, _transaction):
        monkeypatch.setattr(manager_type, "commit_rows", commit_rows)
        failed.append(True)
        raise LeaderChanged

    manager_type = type(world.upstream.transactions)
    commit_rows = manager_type.commit_rows
    monkeypatch.setattr(manager_type, "commit_rows", fail_once)
    monkeypatch.setattr(HomeRequests, "record", noting)
    assert gateway.send(write, 3).kind == f.END
    assert gateway.local.rows("SELECT b FROM t WHERE a = 1") == ["x!!!"]
    assert failed
    assert len(set(map(id, recorded))) == 2


@pytest.mark.parametrize("count", [1, 4])
def test_a_request_that_comes_twice_commits_once(world, count):
    gateway, write = Gateway(world), "UPDATE t SET b = b || '!' WHERE a = 1"
    for number in range(1, count + 1):
        assert gateway.send(write, number).kind == f.END
    assert gateway.send(write, count).kind == f.REFUSED
    assert gateway.local.rows("SELECT b FROM t WHERE a = 1") == ["x" + "!" * count]


@pytest.mark.parametrize("step", ["validate", "commit"])
@pytest.mark.parametrize(("value", "runs_again"), [("DEFAULT", True), ("setval('s', 5)", False)])
def test_a_serial_key_lets_a_write_outlive_its_leader(monkeypatch, world, step, value, runs_again):
    gateway = Gateway(world, "CREATE TABLE u (id serial PRIMARY KEY)", "CREATE SEQUENCE s")

    def fail(*_, **__):
        raise LeaderChanged

    monkeypatch.setattr(type(gateway.session.block), step, fail)
    answer = gateway.send(f"INSERT INTO u VALUES ({value})", request=1)
    monkeypatch.undo()
    assert (answer.kind, gateway.link.has_effects) == (f.REFUSED, not runs_again)


def test_an_upstream_that_lacks_the_database_refuses_the_session(monkeypatch, world):
    decode = f.decode_prime
    monkeypatch.setattr(f, "decode_prime", lambda sent: replace(decode(sent), database_id=99_999))
    gateway = Gateway(world)
    world.run()
    assert "the executor does not know the session's database" in gateway.link.broken_by
    assert not world.upstream.manager.sessions.forwarded


def test_a_session_whose_state_is_refused_leaves_nothing_at_the_upstream(monkeypatch, world):
    def refuse(*_):
        raise LeaderChanged

    monkeypatch.setattr(state.StateSync, "take", refuse)
    gateway = Gateway(world)
    world.run()
    assert gateway.link.broken_by
    assert not world.upstream.manager.sessions.forwarded


def what_was_taken_for_a_read_commits_nothing(world):
    gateway = Gateway(world)
    answer = gateway.send("WITH gone AS (DELETE FROM t RETURNING a) SELECT count(*) FROM gone")
    return answer.kind == f.REFUSED and gateway.local.rows("SELECT count(*) FROM t") == ["2"]


def a_batch_that_leaves_a_failed_block_is_not_repeated(world):
    client = world.client()
    assert client.forward("BEGIN; UPDATE t SET b = 'z'; SELECT a / 0 FROM t")[-1] == "Z E"
    # Behind another message, the gateway does not cut the query.
    text = "ROLLBACK; UPDATE t SET b = b || '!'; COMMIT; SELECT pg_sleep(0.1)"
    client.begin_there(message("C", b"Sabsent\0"), text)
    world.lose(1)
    world.elect(2)
    client.answers()
    return world.client(2).rows("SELECT b FROM t WHERE a = 1") == ["x!"]


def a_batch_with_an_outside_effect_is_not_repeated(world):
    client = world.client()
    client.run(COUNTER)
    client.begin_there(f"{COUNT_UP}; SELECT pg_sleep(1)")
    world.lose(1)
    world.elect(3)
    has_failed = client.answers()[0].startswith("E ERROR 40001")
    return has_failed and client.rows("SELECT last_value FROM s") == ["2"]


def each_batch_announces_its_own_outside_effect(world):
    client = world.client()
    client.run(COUNTER)
    client.forward(COUNT_UP)
    client.begin_there(f"{COUNT_UP}; SELECT pg_sleep(1)")
    world.lose(1)
    world.elect(3)
    has_failed = client.answers()[0].startswith("E ERROR 40001")
    return has_failed and client.rows("SELECT last_value FROM s") == ["3"]


def a_block_ends_with_the_epoch_of_its_gateway(world):
    gateway = Gateway(world)
    assert gateway.send("BEGIN; UPDATE t SET b = 'z'").header.status == "T"
    for server in (world.servers[2], world.gateway):
        assert gateway.local.rows("SELECT a FROM t FOR UPDATE SKIP LOCKED") == []
        server.end_epoch()
        world.advance(0.5)
    return gateway.local.rows("SELECT b FROM t ORDER BY a FOR UPDATE SKIP LOCKED") == ["x", "y"]


def advisory_locks_pin_a_block_and_then_return(world):
    gateway = Gateway(world)
    within = gateway.send("BEGIN; SELECT pg_advisory_lock(1, 5)").header
    after = gateway.send("COMMIT").header
    return (
        bool(within.pinned)
        and after.acquired is not None
        and after.acquired.advisory_locks == (((1, 5), False, 1),)
    )


def a_renamed_role_is_still_the_current_one(world):
    world.client(1).run("CREATE ROLE clerk")
    gateway = Gateway(world, "SET ROLE clerk")
    gateway.local.run("ALTER ROLE clerk RENAME TO cashier")
    session, link = gateway.session, gateway.link
    session.settings.set("application_name", "till", local=False)
    link.send(f.BATCH, f.BatchBegin(1, link.sync.export_changes()), query("SELECT * FROM t"))
    world.run()
    return b"permission denied" in b"".join(frame.data for frame in link.inbox)


async def _allow_effects(_session, _transaction):
    pass


@pytest.mark.parametrize(
    ("schedule", "owner", "name", "broken"),
    [
        (
            what_was_taken_for_a_read_commits_nothing,
            ForwardedSession,
            "_forbid_effects",
            _allow_effects,
        ),
        (
            a_batch_that_leaves_a_failed_block_is_not_repeated,
            ClientBatch,
            "may_commit_after_failure",
            False,
        ),
        (
            a_block_ends_with_the_epoch_of_its_gateway,
            HomeSessions,
            "_end_with_gateway",
            lambda *_: None,
        ),
        (a_batch_with_an_outside_effect_is_not_repeated, ForwardingLink, "has_effects", False),
        (each_batch_announces_its_own_outside_effect, ForwardingLink, "has_effects", False),
        (advisory_locks_pin_a_block_and_then_return, state, "tied_state", lambda _: ("", None)),
        (a_renamed_role_is_still_the_current_one, roles, "continue_as", lambda *_: None),
    ],
)
def test_a_schedule_holds_and_catches_its_canary(monkeypatch, world, schedule, owner, name, broken):
    assert schedule(world)
    monkeypatch.setattr(owner, name, broken)
    again = World()
    again.client(1).run("CREATE TABLE t (a int PRIMARY KEY, b text)")
    again.client(1).run("INSERT INTO t VALUES (1, 'x'), (2, 'y')")
    assert not schedule(again)
