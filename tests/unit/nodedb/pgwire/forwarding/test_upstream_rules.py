"""What an upstream owes its gateway (PROTOCOL rules 91 to 96): schedules and canaries.

The test plays the gateway where the rule is the upstream's. ``tests/cluster`` has both ends.
"""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from forwarding_world import World, query
from msgspec.structs import replace

from nodedb.pgwire.forwarding.batch import ClientBatch
from nodedb.pgwire.forwarding.link import ForwardingLink
from nodedb.pgwire.home_sessions import HomeSession, HomeSessions
from nodedb.runtime.errors import LeaderChanged
from nodedb.session import state
from nodedb.session.context import roles
from nodedb.session.peers import message as f

EPOCH = 7


class Gateway:
    """Sends the batches of a client of node 2 to an upstream at node 1."""

    def __init__(self, world, *statements):
        self.world, self.local = world, world.client(1)
        self.liveness = SimpleNamespace(on_fenced=[], on_end=[], has_ended=lambda _epoch: False)
        upstream = world.servers[0]
        self.recorded = []
        homes = SimpleNamespace(requests=self, slot_beside=lambda *_: None)
        executed = HomeSessions(upstream.manager, upstream.settings, homes, self.liveness)
        world.network.serve("upstream", executed.serve)
        client = world.client()
        for statement in statements:
            client.run(statement)
        self.session = session = client.session.context
        buffers = world.gateway.settings.buffers
        self.link = ForwardingLink(
            self, session.forwarding, session, "upstream", buffers, EPOCH, bool
        )
        self.link.start()

    def on_link(self, link):
        """Leave the frames in the inbox."""

    def send(self, text, request=None):
        """Return the last frame of the answer."""
        self.link.batch_number += 1
        self.link.send(f.BATCH, f.BatchBegin(self.link.batch_number, at_home=request), query(text))
        self.world.run()
        return self.link.inbox[-1]

    # In place of ``HomeRequests``, which needs several groups.

    def named(self, *name):
        return name

    def try_claim(self, _transaction, _request):
        return True

    async def claim(self, _transaction, _request):
        pass

    def record(self, transaction, _request, _answer):
        self.recorded.append(transaction)


def test_a_write_that_runs_again_at_its_upstream_is_recorded_again(monkeypatch, world):
    gateway, write = Gateway(world), "UPDATE t SET b = b || '!' WHERE a = 1"
    for number in (1, 2):  # The next one takes the fast path.
        gateway.send(write, (1024, 1, number))

    failed = []

    def fail_once(_manager, _transaction):
        monkeypatch.undo()
        failed.append(True)
        raise LeaderChanged

    monkeypatch.setattr(type(world.node.transactions), "commit_rows", fail_once)
    assert gateway.send(write, (1024, 1, 3)).kind == f.END
    assert gateway.local.rows("SELECT b FROM t WHERE a = 1") == ["x!!!"]
    assert failed
    assert len(set(map(id, gateway.recorded))) == 4


@pytest.mark.parametrize("step", ["validate", "commit"])
@pytest.mark.parametrize(("value", "runs_again"), [("DEFAULT", True), ("setval('s', 5)", False)])
def test_a_serial_key_lets_a_write_outlive_its_leader(monkeypatch, world, step, value, runs_again):
    gateway = Gateway(world, "CREATE TABLE u (id serial PRIMARY KEY)", "CREATE SEQUENCE s")

    def fail(*_, **__):
        raise LeaderChanged

    monkeypatch.setattr(type(gateway.session.block), step, fail)
    answer = gateway.send(f"INSERT INTO u VALUES ({value})", (1024, 1, 1))
    monkeypatch.undo()
    assert (answer.kind, gateway.link.has_effects) == (f.REFUSED, not runs_again)


def test_an_upstream_that_lacks_the_database_refuses_the_session(monkeypatch, world):
    decode = f.decode_prime
    monkeypatch.setattr(f, "decode_prime", lambda sent: replace(decode(sent), database_id=99_999))
    gateway = Gateway(world)
    world.run()
    assert "the executor does not know the session's database" in gateway.link.broken_by
    assert not world.servers[0].manager.sessions.forwarded


def test_a_session_whose_state_is_refused_leaves_nothing_at_the_upstream(monkeypatch, world):
    def refuse(*_):
        raise LeaderChanged

    monkeypatch.setattr(state.StateSync, "take", refuse)
    gateway = Gateway(world)
    world.run()
    assert gateway.link.broken_by
    assert not world.servers[0].manager.sessions.forwarded


def what_was_taken_for_a_read_commits_nothing(world):
    gateway = Gateway(world)
    answer = gateway.send("WITH gone AS (DELETE FROM t RETURNING a) SELECT count(*) FROM gone")
    return answer.kind == f.REFUSED and gateway.local.rows("SELECT count(*) FROM t") == ["2"]


def a_batch_that_leaves_a_failed_block_is_not_repeated(world):
    client = world.client()
    client.run("BEGIN; UPDATE t SET b = 'z'; SELECT 1 / 0")
    client.send(query("ROLLBACK; UPDATE t SET b = b || '!'; COMMIT; SELECT pg_sleep(0.1)"))
    world.gateway.leadership.change(None, may_serve=True)
    world.lose(1)
    world.advance(0.5)
    return world.client(2).rows("SELECT b FROM t WHERE a = 1") == ["x!"]


def a_batch_with_an_outside_effect_is_not_repeated(world):
    client = world.client()
    client.run("CREATE SEQUENCE s")
    client.run("SELECT setval('s', last_value + 1), pg_sleep(1) FROM s")
    world.lose(1)
    world.elect(3)
    world.advance(3)
    has_failed = client.take()[0].startswith("E ERROR 40003")
    return has_failed and client.rows("SELECT last_value FROM s") == ["2"]


def each_batch_announces_its_own_outside_effect(world):
    client = world.client()
    client.run("CREATE SEQUENCE s")
    client.run("SELECT setval('s', last_value + 1) FROM s")
    client.run("SELECT setval('s', last_value + 1), pg_sleep(1) FROM s")
    world.lose(1)
    world.elect(3)
    world.advance(3)
    has_failed = client.take()[0].startswith("E ERROR 40003")
    return has_failed and client.rows("SELECT last_value FROM s") == ["3"]


def a_block_ends_with_the_epoch_of_its_gateway(world):
    gateway = Gateway(world)
    assert gateway.send("BEGIN; UPDATE t SET b = 'z'").header.status == "T"
    for epoch in (EPOCH + 1, EPOCH):
        assert gateway.local.rows("SELECT a FROM t FOR UPDATE SKIP LOCKED") == []
        for callback in gateway.liveness.on_fenced:
            callback(2, epoch)
        world.run()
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
        (what_was_taken_for_a_read_commits_nothing, HomeSession, "_forbid_effects", _allow_effects),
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
