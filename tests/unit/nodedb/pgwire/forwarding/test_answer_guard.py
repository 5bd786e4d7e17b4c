"""A session with advisory locks or channels is answered only under the lease that protects them."""

from collections.abc import Callable

import pytest
from forwarding_world import FLUSH, SYNC, Client, World, bind, execute, parse, query

from nodedb.pgwire.answer_guard import LAPSE_SECONDS_MAX, AnswerGuard

OUT_OF_REACH = "E FATAL 57P01 terminating connection because its node was out of reach"
LEADER_LOST = "E FATAL 57P01 terminating connection because its leader was lost"
HOLDINGS = [
    "SELECT pg_advisory_lock(1)",
    "SELECT pg_try_advisory_lock_shared(1, 2)",
    "BEGIN; SELECT pg_advisory_xact_lock(1)",
    "LISTEN c",
]
PINGS = {
    "query": [query("SELECT 1")],
    "empty": [query("")],
    "error": [query("SELEC")],
    "sync": [SYNC],
    "flush": [parse("SELECT 1"), FLUSH],
    "prepared": [bind(statement="p"), execute(), SYNC],
    "pipeline": [query("SELECT 1"), query("SHOW search_path"), SYNC],
}
at_both = pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])


def set_lease(world: World, *, is_valid: bool) -> None:
    """Have the first node's lease lapse or return, which ends no epoch."""
    if is_valid:
        world.upstream.regain_lease()
        world.advance(0.1)
    else:
        world.upstream.lose_lease()


def holder(world: World, node: int, text: str) -> Client:
    client = world.client(node)
    client.send(parse("SELECT 1", "p"), SYNC)
    if node == 2 and text.startswith("BEGIN"):
        client.forward("BEGIN; SELECT FROM t FOR KEY SHARE")
        text = text.removeprefix("BEGIN; ")
    elif node == 2:
        client.pin()  # Or the gateway would hold it.
    client.run(text)
    for _ in range(3):  # The fast path learns the packet.
        client.send(*PINGS["prepared"])
    return client


@pytest.mark.quick_sample(7)
@at_both
@pytest.mark.parametrize("ping", PINGS)
@pytest.mark.parametrize("text", HOLDINGS)
def test_answers_wait_for_the_lease(world: World, node: int, text: str, ping: str) -> None:
    twin = holder(world, node, text.replace("(1", "(9"))
    expected = twin.send(*PINGS[ping])
    assert expected
    client = holder(world, node, text)
    set_lease(world, is_valid=False)
    assert client.send(*PINGS[ping]) == []
    world.advance(1)
    assert client.take() == []
    set_lease(world, is_valid=True)
    assert client.take() == expected


def test_the_test_fails_without_the_guard(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(AnswerGuard, "_is_sure", lambda _: True)
    with pytest.raises(AssertionError):
        test_answers_wait_for_the_lease(world, 1, HOLDINGS[0], "sync")


@at_both
def test_a_statement_that_ends_after_the_lease_is_not_answered(world: World, node: int) -> None:
    client = holder(world, node, HOLDINGS[0])
    assert client.run("SELECT pg_sleep(1), pg_advisory_unlock_all()") == []
    set_lease(world, is_valid=False)
    world.advance(2)
    assert client.take() == []
    set_lease(world, is_valid=True)
    assert client.take()[-1] == "Z I"


def end_epoch(world: World, _client: Client) -> None:
    world.upstream.end_epoch()
    world.run()


def wait_in_vain(world: World, client: Client) -> None:
    world.advance(LAPSE_SECONDS_MAX - 1)
    assert not client.is_closed
    world.advance(2)


@pytest.mark.quick_sample(7)
@at_both
@pytest.mark.parametrize("lose", [end_epoch, wait_in_vain])
@pytest.mark.parametrize("is_idle", [True, False])
@pytest.mark.parametrize("text", HOLDINGS[::2])
def test_a_session_that_may_have_lost_its_locks_is_ended(
    world: World, node: int, text: str, is_idle: bool, lose: Callable[[World, Client], None]
) -> None:
    client = holder(world, node, text)
    if node == 2 and "xact" in text:
        client.have_effect()  # Or the gateway would hold the lock too.
    set_lease(world, is_valid=False)
    if not is_idle:
        assert client.run("SELECT 1") == []
    lose(world, client)
    answers = client.take()
    if node == 2 and "xact" in text and not is_idle:
        assert [each[:13] for each in answers] == ["E ERROR 40001", "Z E"]
    elif node == 2 and not is_idle:  # The gateway does not know that the query only reads.
        assert answers == [LEADER_LOST.replace("57P01", "40003")]
        assert client.is_closed
    else:
        assert answers in ([OUT_OF_REACH], [LEADER_LOST])
        assert client.is_closed


@pytest.mark.parametrize("lose", [end_epoch, wait_in_vain])
@pytest.mark.parametrize("is_idle", [True, False])
def test_a_block_whose_gateway_has_held_its_lock_goes_on(
    world: World, is_idle: bool, lose: Callable[[World, Client], None]
) -> None:
    client, rival = holder(world, 2, HOLDINGS[2]), world.client(3)
    client.forward("INSERT INTO t VALUES (3, 'z')")
    assert rival.run("SELECT pg_advisory_lock(1)") == []
    set_lease(world, is_valid=False)
    if not is_idle:
        assert client.run("SELECT 1") == []
    lose(world, client)
    assert client.take() == ([] if is_idle else ["T", "D 1", "C SELECT 1", "Z T"])
    set_lease(world, is_valid=True)
    world.advance(3)
    assert rival.take() == []
    assert client.run("COMMIT") == ["C COMMIT", "Z I"]
    assert rival.answers(1) == ["T", "D ", "C SELECT 1", "Z I"]
    assert rival.rows("SELECT a FROM t ORDER BY a") == ["1", "2", "3"]


@at_both
def test_a_commit_whose_answer_is_withheld_is_not_called_a_failure(world: World, node: int) -> None:
    client = holder(world, node, HOLDINGS[0])
    client.run("CREATE TABLE w (a text)")
    assert client.run("INSERT INTO w SELECT pg_sleep(1)::text") == []
    set_lease(world, is_valid=False)
    world.advance(LAPSE_SECONDS_MAX + 1)
    assert [each[:13] for each in client.take()] == ["E FATAL 40003"]


@pytest.mark.parametrize(
    "text",
    [
        "SELECT pg_advisory_lock(1); SELECT pg_advisory_unlock(1)",
        "SELECT pg_advisory_xact_lock(1)",
        "BEGIN; SAVEPOINT s; SELECT pg_advisory_xact_lock(1); ROLLBACK TO s",
        "LISTEN c; UNLISTEN c",
    ],
)
def test_a_session_that_holds_nothing_is_not_guarded(world: World, text: str) -> None:
    client = holder(world, 1, text)
    assert client.connection.wire.io is client
    set_lease(world, is_valid=False)
    world.advance(LAPSE_SECONDS_MAX + 1)
    assert client.rows("SELECT 1") == ["1"]


def test_a_gateway_ends_an_idle_holder_whose_leader_is_silent(world: World) -> None:
    client = holder(world, 2, HOLDINGS[0])
    world.upstream.freeze()
    world.advance(6)
    assert client.take() == [LEADER_LOST]


def test_a_transactions_lock_outlasts_the_sessions_lock_on_the_same_key(world: World) -> None:
    client = holder(world, 1, HOLDINGS[0])
    client.run("BEGIN; SELECT pg_advisory_xact_lock(1); SELECT pg_advisory_unlock(1)")
    assert world.client(3).rows("SELECT pg_try_advisory_lock(1)") == ["f"]


def test_a_guarded_session_reads_a_long_pipeline_no_faster_than_it_runs(world: World) -> None:
    client, steps = holder(world, 1, HOLDINGS[0]), []
    client.pause_input = lambda: steps.append("paused")
    client.resume_input = lambda: steps.append("resumed")
    padding = " " * client.server.settings.input_bytes_pause
    assert client.run("SELECT pg_sleep(1)") == []
    assert client.run(f"SELECT 7{padding}") == []
    assert steps == ["paused"]
    world.advance(2)
    assert steps == ["paused", "resumed"]
    assert client.take()[-3:] == ["D 7", "C SELECT 1", "Z I"]
