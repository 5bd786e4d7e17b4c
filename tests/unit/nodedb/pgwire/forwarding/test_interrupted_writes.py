"""A forwarded write that is interrupted at its gateway is never called a failure if it commits."""

import pytest
from forwarding_world import Client, World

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
    client.begin_there("COMMIT; SELECT pg_sleep(60)")
    assert world.client(1).rows("SELECT count(*) FROM t") == ["3"]
    terminate(client)
    assert outcome_of(client) == ["E FATAL 40003"]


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
