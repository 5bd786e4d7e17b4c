"""A forwarded write that is interrupted at its gateway is never called a failure if it commits."""

import pytest
from forwarding_world import SYNC, Client, World, bind, execute, parse, query

from sql.errors import AdminShutdown

WRITE = "INSERT INTO t VALUES (3, 'z')"


def terminate(client: Client) -> None:
    client.server.terminate(client.process_id, AdminShutdown("terminated"))


def cancel(client: Client) -> None:
    client.server.manager.cancel(client.process_id, client.session.secret_key)


def outcome_of(client: Client) -> list[str]:
    """Return the command tags and the errors' codes."""
    return [each[:13] for each in client.answers() if each[0] in "CE"]


@pytest.mark.parametrize(
    ("before", "text", "state"),
    [
        ("DELETE FROM t", WRITE, "40003"),
        (f"BEGIN; {WRITE}", "COMMIT", "40003"),
        ("BEGIN; DELETE FROM t", f"{WRITE}; COMMIT", "40003"),
        ("DELETE FROM t", f"BEGIN; {WRITE}", "57P01"),
        ("BEGIN; DELETE FROM t", WRITE, "57P01"),
        ("DELETE FROM t", "SELECT * FROM t", "57P01"),
    ],
)
def test_termination_before_the_leader_answers(
    world: World, client: Client, before: str, text: str, state: str
) -> None:
    client.forward(before)
    world.upstream.freeze()
    assert client.run(text) == []
    terminate(client)
    assert outcome_of(client) == [f"E FATAL {state}"]


def test_termination_after_the_commit(world: World, client: Client) -> None:
    client.forward(f"BEGIN; {WRITE}")
    assert client.run("COMMIT; SELECT pg_sleep(60)") == ["C COMMIT"]
    assert world.client(1).rows("SELECT count(*) FROM t") == ["3"]
    terminate(client)
    assert outcome_of(client) == ["E FATAL 57P01"]


@pytest.mark.parametrize(
    ("interrupt", "fate", "outcome"),
    [
        (terminate, "never sent", ["E FATAL 57P01"]),
        (cancel, "never sent", ["E ERROR 57014"]),
        (terminate, "unknown", ["E ERROR 40003", "E FATAL 57P01"]),
        (cancel, "unknown", ["E ERROR 40003"]),
        (terminate, "voided", ["E FATAL 57P01"]),
        (cancel, "voided", ["E ERROR 57014"]),
        (terminate, "committed", ["C INSERT 0 1", "E FATAL 57P01"]),
        (cancel, "committed", ["C INSERT 0 1"]),
    ],
)
def test_a_write_that_waits_for_the_next_leader(world, client, interrupt, fate, outcome) -> None:
    client.forward("DELETE FROM t")
    if fate == "never sent":
        world.go_without_leader()
    elif fate == "voided":
        world.upstream.freeze()
    else:
        world.upstream.mute()
    assert client.run(WRITE) == []
    if fate != "never sent":
        world.lose(1)
    interrupt(client)
    if fate in ("voided", "committed"):
        world.elect(3)
    assert outcome_of(client) == outcome
    world.elect(3)
    has_committed = fate in ("unknown", "committed")
    assert world.client(3).rows("SELECT a FROM t") == ["3"] * has_committed


def unanswered(world: World, client: Client, fate: str, *messages: bytes) -> None:
    """Send a request, and lose the upstream before or after its commit."""
    if fate == "voided":
        world.upstream.freeze()
    else:
        world.upstream.mute()
    assert client.send(*messages) == []
    world.lose(1)


@pytest.mark.parametrize("next_leader", [2, 3])
@pytest.mark.parametrize(
    ("interrupt", "fate", "outcome"),
    [
        (terminate, "voided", ["E FATAL 57P01"]),
        (cancel, "voided", ["E ERROR 57014"]),
        (terminate, "committed", ["C COMMIT", "E FATAL 57P01"]),
        (cancel, "committed", ["C COMMIT"]),
    ],
)
def test_a_commit_that_waits_for_the_next_leader(
    world, client, interrupt, fate, outcome, next_leader
) -> None:
    client.forward(f"BEGIN; {WRITE}")
    unanswered(world, client, fate, query("COMMIT"))
    interrupt(client)
    world.elect(next_leader)
    assert outcome_of(client) == outcome
    assert world.client(3).rows("SELECT a FROM t WHERE a = 3") == ["3"] * (fate == "committed")


@pytest.mark.parametrize(
    ("interrupt", "outcome"),
    [(terminate, ["E ERROR 40001", "E FATAL 57P01"]), (cancel, ["E ERROR 57014"])],
)
def test_a_voided_commit_of_a_block_that_cannot_run_again(world, client, interrupt, outcome):
    client.forward(f"BEGIN; {WRITE}")
    client.have_effect()
    unanswered(world, client, "voided", query("COMMIT"))
    interrupt(client)
    world.elect(3)
    assert outcome_of(client) == outcome
    assert world.client(3).rows("SELECT a FROM t WHERE a = 3") == []


@pytest.mark.parametrize("is_sent_before", [True, False])
@pytest.mark.parametrize(
    ("interrupt", "outcome"),
    [(terminate, "E FATAL 57P01"), (cancel, "E ERROR 57014"), (None, "E ERROR 57014")],
    ids=["terminate", "cancel", "time limit"],
)
def test_a_write_that_waits_for_its_block_to_run_again(
    world, client, interrupt, outcome, is_sent_before
) -> None:
    client.run(f"SET statement_timeout = {0 if interrupt else 1100}")
    client.forward("BEGIN; DELETE FROM t")
    if is_sent_before:
        unanswered(world, client, "voided", query(WRITE))
    else:
        world.lose(1)
        assert client.run(WRITE) == []
    world.advance(1)
    assert client.take() == []
    if interrupt:
        interrupt(client)
    world.advance(0.01 if interrupt else 0.1)
    assert [each[:13] for each in client.take() if each[0] in "CE"] == [outcome]
    world.elect(3)
    assert world.client(3).rows("SELECT a FROM t ORDER BY a") == ["1", "2"]


@pytest.mark.parametrize("next_leader", [2, 3])
@pytest.mark.parametrize("interrupt", [terminate, Client.leave])
def test_a_warm_write_does_not_run_again_for_an_ended_session(
    world, client, interrupt, next_leader
) -> None:
    client.send(parse("UPDATE t SET b = $1 WHERE a = 1", "w"), SYNC)
    for _ in range(4):
        client.forward(bind("warm", statement="w"), execute(), SYNC)
    unanswered(world, client, "voided", bind("late", statement="w"), execute(), SYNC)
    interrupt(client)
    world.elect(next_leader)
    world.wait_for(lambda: client.is_closed)
    assert world.client(3).rows("SELECT b FROM t WHERE a = 1") == ["warm"]


def test_a_cancellation_does_not_hide_a_termination(world, client) -> None:
    client.forward("DELETE FROM t")
    unanswered(world, client, "voided", query(WRITE), query(f"BEGIN; {WRITE}"))
    cancel(client)
    terminate(client)
    world.elect(3)
    assert outcome_of(client) == ["E FATAL 57P01"]


@pytest.mark.parametrize("before", ["", "BEGIN"])
def test_a_cancellation_that_meets_the_loss_of_the_upstream(world, client, before) -> None:
    """It comes while the gateway waits for the client's socket, and so watches for nothing."""
    client.run(before)
    client.stop_reading()
    client.run("SELECT repeat('x', 1000) FROM t, generate_series(1, 1500)")
    assert client.upstream_session.is_in_batch
    cancel(client)
    world.lose(1)
    world.elect(3)
    client.read_on()
    assert outcome_of(client) == ["E ERROR 57014"]


def test_a_write_whose_time_has_run_out_does_not_run_again(world, client) -> None:
    client.forward("DELETE FROM t")
    client.run("SET statement_timeout = 200")
    unanswered(world, client, "voided", query(WRITE))
    world.advance(1)
    world.elect(2)
    assert outcome_of(client) == ["E ERROR 57014"]
    assert world.client(3).rows("SELECT a FROM t") == []
