"""Forwarded writes whose upstream is lost: each takes effect once, whatever happens."""

from __future__ import annotations

import pytest
from forwarding_world import SYNC, Client, World, bind, execute, message, parse, query

from nodedb.kv.keys import HOME_REQUEST_STORAGE_ID, storage_prefix
from nodedb.runtime.errors import DamagedValue, StoreCorrupted
from nodedb.txn import home_requests
from nodedb.txn.home_requests import HomeRequests
from tests.lib.memory_engine import MemorySpace

APPEND = "UPDATE t SET b = b || '!' WHERE a = 1"
UNKNOWN = "could not determine whether the transaction was committed"


def run_unanswered(world: World, client: Client, *messages: bytes) -> None:
    """Have the first node run a batch to its end, and then lose that node with its answer."""
    world.upstream.mute()
    assert client.send(*messages) == []
    world.wait_for(lambda: not client.upstream_session.is_in_batch)
    world.lose(1)


def lose_behind(world: World, client: Client, *messages: bytes, next_leader: int = 3) -> list[str]:
    """Lose the answer to a batch with its upstream, and return what the next leader makes of it."""
    run_unanswered(world, client, *messages)
    world.elect(next_leader)
    return client.answers()


@pytest.mark.parametrize("next_leader", [2, 3])
def test_answered_from_the_record(world: World, client: Client, next_leader: int) -> None:
    answers = lose_behind(
        world, client, query("INSERT INTO t VALUES (3, 'z')"), next_leader=next_leader
    )
    assert answers == ["C INSERT 0 1", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["3"]


@pytest.mark.parametrize("next_leader", [2, 3])
def test_rows_are_recorded_too(world: World, client: Client, next_leader: int) -> None:
    world.client(1).run("CREATE TABLE s (id serial PRIMARY KEY, v text)")
    assert client.rows("INSERT INTO s (v) VALUES ('0') RETURNING id") == ["1"]
    batch = query("INSERT INTO s (v) VALUES ('a'), ('b') RETURNING id, v")
    answers = lose_behind(world, client, batch, next_leader=next_leader)
    assert answers == ["T", "D 2,a", "D 3,b", "C INSERT 0 2", "Z I"]
    assert client.rows("SELECT lastval(), currval('s_id_seq')") == ["3,3"]
    assert int(client.rows("INSERT INTO s (v) VALUES ('c') RETURNING id")[0]) > 3
    assert client.rows("SELECT count(*) FROM s") == ["4"]


@pytest.mark.quick_sample(3)
@pytest.mark.parametrize("next_leader", [2, 3])
@pytest.mark.parametrize("warm_up", [0, 1, 5])
def test_prepared_statements(world: World, client: Client, next_leader: int, warm_up: int) -> None:
    def batch(value: int) -> bytes:
        describe = message("D", b"P\0")
        return bind(str(value), "v", statement="p") + describe + execute() + SYNC

    client.send(parse("INSERT INTO t VALUES ($1, $2) RETURNING a", "p"), SYNC)
    for number in range(warm_up):
        assert client.send(batch(10 + number)) == [
            "2",
            "T",
            f"D {10 + number}",
            "C INSERT 0 1",
            "Z I",
        ]
    answers = lose_behind(world, client, batch(3), next_leader=next_leader)
    assert answers == ["2", "T", "D 3", "C INSERT 0 1", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == [str(3 + warm_up)]
    assert client.send(batch(4)) == ["2", "T", "D 4", "C INSERT 0 1", "Z I"]


@pytest.mark.parametrize("next_leader", [2, 3])
def test_a_statement_prepared_in_the_batch_is_kept(
    world: World, client: Client, next_leader: int
) -> None:
    batch = parse("UPDATE t SET b = $1 WHERE a = 1", "u") + bind("new", statement="u")
    answers = lose_behind(world, client, batch + execute() + SYNC, next_leader=next_leader)
    assert answers == ["1", "2", "C UPDATE 1", "Z I"]
    answers = client.send(bind("newer", statement="u") + execute() + SYNC)
    assert answers == ["2", "C UPDATE 1", "Z I"]
    assert client.rows("SELECT b FROM t WHERE a = 1") == ["newer"]


def test_a_pipeline_is_one_request(world: World, client: Client) -> None:
    batch = parse("INSERT INTO t VALUES ($1, 'p')", "i")
    for value in ("3", "4", "5"):
        batch += bind(value, statement="i") + execute()
    answers = lose_behind(world, client, batch + SYNC)
    assert answers == ["1", *["2", "C INSERT 0 1"] * 3, "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["5"]


def test_several_statements_of_a_query(world: World, client: Client) -> None:
    batch = query("INSERT INTO t VALUES (3, 'z'); UPDATE t SET b = 'q' WHERE a = 3")
    assert lose_behind(world, client, batch) == ["C INSERT 0 1", "C UPDATE 1", "Z I"]
    assert client.rows("SELECT b FROM t WHERE a = 3") == ["q"]


@pytest.mark.thorough
def test_many_rows(world: World, client: Client) -> None:
    client.connection.receive(
        query("INSERT INTO t SELECT n, 'many' FROM generate_series(3, 20000) n")
    )
    assert client.answers() == ["C INSERT 0 19998", "Z I"]
    batch = query("UPDATE t SET b = b || '!' WHERE a > 2")
    assert lose_behind(world, client, batch) == ["C UPDATE 19998", "Z I"]
    assert client.rows("SELECT count(*) FROM t WHERE b = 'many!'") == ["19998"]


@pytest.mark.quick_sample(2)
@pytest.mark.parametrize(
    ("text", "probe", "row"),
    [
        ("CREATE TABLE made (v int PRIMARY KEY)", "SELECT count(*) FROM made", "0"),
        ("CREATE TABLE made AS SELECT * FROM t", "SELECT count(*) FROM made", "2"),
        ("ALTER TABLE t ADD COLUMN c int", "SELECT count(c) FROM t", "0"),
        ("TRUNCATE t", "SELECT count(*) FROM t", "0"),
        ("DROP TABLE t", "SELECT to_regclass('t')", "NULL"),
    ],
)
def test_definitions(world: World, client: Client, text: str, probe: str, row: str) -> None:
    client.forward("BEGIN; SELECT * FROM t")
    assert client.forward(text)[-1] == "Z T"
    assert lose_behind(world, client, query("COMMIT")) == ["C COMMIT", "Z I"]
    assert client.rows(probe) == [row]


def test_not_committed_is_executed(world: World, client: Client) -> None:
    world.client(1).run("BEGIN; UPDATE t SET b = 'held' WHERE a = 1")
    client.begin_there(APPEND)
    world.lose(1)
    world.elect(3)
    assert client.answers() == ["C UPDATE 1", "Z I"]
    assert client.rows("SELECT b FROM t WHERE a = 1") == ["x!"]


def test_an_error_is_found_again(world: World, client: Client) -> None:
    text = "ALTER TABLE t ADD CONSTRAINT once UNIQUE (b) DEFERRABLE INITIALLY DEFERRED"
    client.connection.receive(query(text))
    assert client.answers() == ["C ALTER TABLE", "Z I"]
    answers = client.forward("INSERT INTO t VALUES (3, 'x')")
    assert [answer[:13] for answer in answers] == ["E ERROR 23505", "Z I"]
    answers = lose_behind(world, client, query("INSERT INTO t VALUES (3, 'x')"))
    assert [answer[:13] for answer in answers] == ["E ERROR 23505", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["2"]


def test_an_earlier_run_that_wakes_up_late_does_nothing(world: World, client: Client) -> None:
    world.client(1).run("CREATE TABLE log (v text)")
    client.begin_there("INSERT INTO log SELECT pg_sleep(1)::text")
    world.upstream.freeze()
    world.elect(3)
    assert client.answers() == ["C INSERT 0 1", "Z I"]
    world.upstream.thaw()
    world.advance(3)
    assert client.rows("SELECT count(*) FROM log") == ["1"]


def test_a_silent_leader_is_left_when_another_one_leads(world: World, client: Client) -> None:
    client.begin_there("INSERT INTO t SELECT 3, pg_sleep(0.2)::text")
    world.upstream.freeze()
    world.elect(3)
    assert client.answers(1.5) == ["C INSERT 0 1", "Z I"]


def rows_after_two_runs(world: World) -> int:
    """The gateway takes its upstream for lost, which leads all the time and hears nothing of it."""
    client = world.client()
    client.run("CREATE TABLE log (v text)")
    client.begin_there("INSERT INTO log SELECT pg_sleep(6)::text")
    client.upstream_session.connection.lost = lambda: None
    world.upstream.mute()
    assert client.answers() == ["C INSERT 0 1", "Z I"]
    return len(world.client(1).rows("TABLE log"))


def test_the_first_run_goes_on_while_the_gateway_runs_the_request(world: World) -> None:
    assert rows_after_two_runs(world) == 1


def test_the_first_run_would_commit_without_its_slot(world: World, monkeypatch) -> None:
    monkeypatch.setattr(HomeRequests, "_is_open", lambda *_: True)
    assert rows_after_two_runs(world) == 2


def test_what_is_recorded_does_not_reach_back(
    world: World, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Once the gateway's epoch is over for long, a slot without a record may have been swept."""
    monkeypatch.setattr(home_requests, "KEPT_MS", 1000)
    client.begin_there("INSERT INTO t SELECT 3, pg_sleep(60)::text")
    world.gateway.lose_lease()
    world.gateway.end_epoch()
    world.advance(3)
    world.gateway.regain_lease()
    assert client.answers() == [f"E ERROR 40003 {UNKNOWN}", "Z I"]


def test_a_refused_request_runs_at_its_gateway(world: World, client: Client) -> None:
    world.upstream.manager.is_draining = True
    assert client.run(APPEND) == ["C UPDATE 1", "Z I"]
    assert (world.gateway.forwarded_count, client.session.context.forwarding.homes.lost_count) == (
        0,
        1,
    )
    assert client.rows("SELECT b FROM t WHERE a = 1") == ["x!"]


def test_a_refused_request_is_not_in_doubt(world: World, client: Client) -> None:
    world.upstream.lose_lease()
    client.begin_there(APPEND)
    world.gateway.lose_lease()
    assert client.answers() == [
        "E ERROR 57P03 the database system is not accepting connections", "Z I",
    ]  # fmt: skip


def test_the_budget_is_spent_behind_a_commit(world: World, client: Client) -> None:
    run_unanswered(world, client, query(APPEND))
    world.advance(9.5)
    assert client.take() == []
    assert client.answers(3) == [f"E ERROR 40003 {UNKNOWN}", "Z I"]


@pytest.mark.parametrize("next_leader", [2, 3])
@pytest.mark.parametrize("has_committed", [True, False])
def test_a_commit_that_ends_a_batch_is_a_request(
    world: World, client: Client, next_leader: int, has_committed: bool
) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    if has_committed:
        run_unanswered(world, client, query(f"{APPEND}; COMMIT"))
    else:
        world.upstream.freeze()
        assert client.run(f"{APPEND}; COMMIT") == []
        world.lose(1)
    world.elect(next_leader)
    assert client.answers() == ["C UPDATE 1", "C COMMIT", "Z I"]
    assert client.rows("SELECT b FROM t ORDER BY a") == ["x!", "y", "z"]


def test_it_is_one_in_a_block_without_a_journal(world: World, client: Client) -> None:
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.have_effect()
    answers = lose_behind(world, client, query(f"{APPEND}; COMMIT"))
    assert answers == ["C UPDATE 1", "C COMMIT", "Z I"]
    assert client.rows("SELECT b FROM t ORDER BY a") == ["x!", "y", "z"]


def test_a_request_notifies_once(world: World, client: Client) -> None:
    listener = world.client(3)
    listener.run("LISTEN c")
    batch = query("INSERT INTO t SELECT 3, pg_notify('c', 'once')::text")
    assert lose_behind(world, client, batch) == ["C INSERT 0 1", "Z I"]
    world.advance(1)
    assert listener.take() == ["A c once"]


def test_a_long_answer_is_not_recorded(world: World, client: Client) -> None:
    text = "INSERT INTO t SELECT n, repeat('w', 700) FROM generate_series(3, 99) n RETURNING b"
    answers = lose_behind(world, client, query(text))
    assert answers[-2:] == [f"E ERROR 40003 {UNKNOWN}", "Z I"]
    assert client.rows("SELECT count(*) FROM t") == ["99"]


@pytest.mark.parametrize("next_leader", [2, 3])
def test_the_record_has_the_state_that_a_request_leaves(world, client, next_leader):
    body = "SET app.n = 2; PREPARE p AS SELECT 5; INSERT INTO t VALUES (3) RETURNING a"
    client.run(f"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS '{body}'")
    assert "D 3" in lose_behind(world, client, query("SELECT f()"), next_leader=next_leader)
    assert client.rows("SHOW app.n") + client.rows("EXECUTE p") == ["2", "5"]


@pytest.mark.parametrize("next_leader", [2, 3])
def test_no_record_tells_a_client_that_it_has_a_lost_lock(world, client, next_leader):
    body = "INSERT INTO t SELECT 3, pg_try_advisory_lock(1)"
    client.run(f"CREATE FUNCTION f() RETURNS void LANGUAGE sql AS '{body}'")
    (answer,) = lose_behind(world, client, query("SELECT f()"), next_leader=next_leader)
    assert answer.startswith("E FATAL 40003")


def test_a_seed_comes_back_from_the_upstream(client):
    client.forward("BEGIN; DELETE FROM t")
    client.forward("SELECT setseed(0)")
    drawn = client.rows("SELECT random()")
    client.forward("ROLLBACK")
    drawn += client.rows("SELECT random() FROM t") + client.rows("SELECT random()")
    client.run("SELECT setseed(0)")
    assert client.rows("SELECT random() FROM generate_series(1, 4)") == drawn


@pytest.mark.parametrize("next_leader", [2, 3])
def test_a_damaged_record_leaves_the_outcome_unknown(world, client, monkeypatch, next_leader):
    get, slots = MemorySpace.get, storage_prefix(HOME_REQUEST_STORAGE_ID)

    def damaged(space, key):
        if key.startswith(slots) and get(space, key) is not None:
            raise DamagedValue(space.name, key)
        return get(space, key)

    run_unanswered(world, client, query(APPEND))
    monkeypatch.setattr(MemorySpace, "get", damaged)
    world.elect(next_leader)
    assert client.answers() == [f"E ERROR 40003 {UNKNOWN}", "Z I"]
    assert client.rows("SELECT b FROM t WHERE a = 1") == ["x!"]


def test_a_failing_store_leaves_the_outcome_unknown(world, client, monkeypatch):
    async def failing(*_arguments):
        raise StoreCorrupted("a page is damaged")

    monkeypatch.setattr(HomeRequests, "_read_or_void", failing)
    assert lose_behind(world, client, query(APPEND)) == [f"E ERROR 40003 {UNKNOWN}", "Z I"]
