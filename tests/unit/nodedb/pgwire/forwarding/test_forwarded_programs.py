"""Programs whose leader is lost: none runs twice, and no handler hides the loss."""

import pytest
from forwarding_world import Client, World

PAUSING = "INSERT INTO t VALUES (3); {}; PERFORM pg_sleep(1); INSERT INTO t VALUES (4);"


def change_leader(world: World) -> None:
    world.elect(3)
    world.node.transactions.end_leader_term()
    world.advance(3)


def test_a_block_that_has_committed_is_not_run_again(world: World, client: Client) -> None:
    assert client.run(f"DO 'BEGIN {PAUSING.format('COMMIT')} END'") == []
    change_leader(world)
    assert client.take()[0].startswith("E ERROR 40001")
    assert client.rows("SELECT a FROM t WHERE a > 2") == ["3"]


def test_nobody_knows_how_far_a_lost_block_came(world: World, client: Client) -> None:
    assert client.run(f"DO 'BEGIN {PAUSING.format('COMMIT')} END'") == []
    world.lose(1)
    change_leader(world)
    assert client.take()[0].startswith("E ERROR 40003")
    assert client.rows("SELECT a FROM t WHERE a > 2") == ["3"]


def test_a_handler_does_not_catch_a_change_of_leader(world: World, client: Client) -> None:
    handler = "EXCEPTION WHEN OTHERS THEN INSERT INTO t VALUES (5);"
    assert client.run(f"DO 'BEGIN {PAUSING.format('NULL')} {handler} END'") == []
    change_leader(world)
    assert client.take() == ["C DO", "Z I"]
    assert client.rows("SELECT a FROM t WHERE a > 2 ORDER BY a") == ["3", "4"]


def test_notices_are_relayed_while_the_program_waits(world: World, client: Client) -> None:
    (notice,) = client.run("DO $$ BEGIN RAISE NOTICE 'begun'; PERFORM pg_sleep(1); END $$")
    assert notice.endswith("begun")
    world.advance(1.1)
    assert client.take() == ["C DO", "Z I"]


def test_a_deferred_trigger_fails_before_the_command_is_complete(client: Client) -> None:
    client.run(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql"
        " AS $$ BEGIN RAISE NOTICE 'looking'; PERFORM pg_sleep(0); RAISE 'refused'; END $$;"
        "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED"
        " FOR EACH ROW EXECUTE FUNCTION refuse()"
    )
    answers = client.run("INSERT INTO t VALUES (3)")
    client.world.advance(0.1)
    assert [answer[0] for answer in answers + client.take()] == ["N", "E", "Z"]


def test_a_fault_in_planning_is_reported_once(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patched:
        patched.setattr("nodedb.session.plans.plan_cache.plan_statement", None)
        assert client.run("SELECT max(a) FROM t") == ["E ERROR XX000 internal error", "Z I"]
    assert client.rows("SELECT max(a) FROM t") == ["2"]
