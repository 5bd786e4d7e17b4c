"""Programs whose leader is lost: none runs twice, and no handler hides the loss."""

import pytest
from forwarding_world import Client, World

PAUSING = "INSERT INTO t VALUES (1, 3); {}; PERFORM pg_sleep(1); INSERT INTO t VALUES (1, 4);"
WRITTEN = "SELECT a FROM t ORDER BY a"


@pytest.fixture
def world() -> World:
    """A world whose table has tenants, so that procedures which commit midway are forwarded."""
    world = World()
    columns = "tenant int, a int, PRIMARY KEY (tenant, a)"
    answers = world.client(1).run(f"CREATE TABLE t ({columns}) WITH (distribute_by = tenant)")
    assert answers == ["C CREATE TABLE", "Z I"]
    return world


def call(client: Client, body: str) -> list[str]:
    """Begin a procedure at the first node."""
    client.run(f"CREATE PROCEDURE p() LANGUAGE plpgsql AS $$ BEGIN {body} END $$")
    answers = client.run("CALL p()")
    assert client.upstream_session.is_in_batch
    return answers


def test_a_block_that_has_committed_is_not_run_again(world: World, client: Client) -> None:
    assert client.run(f"DO 'BEGIN {PAUSING.format('COMMIT')} END'") == []
    world.gateway.end_epoch()
    assert client.answers()[0].startswith("E ERROR 40001")
    world.advance(2)
    assert client.rows(WRITTEN) == ["3"]


@pytest.mark.parametrize("is_killed", [True, False])
def test_a_procedure_that_is_lost_after_a_commit_is_in_doubt(
    world: World, client: Client, *, is_killed: bool
) -> None:
    assert call(client, PAUSING.format("COMMIT")) == []
    if is_killed:
        world.lose(1)
        world.elect(3)
    else:
        world.upstream.end_epoch()
    assert client.answers()[0].startswith("E ERROR 40003")
    world.advance(2)
    assert client.rows(WRITTEN) == ["3"]


@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])
def test_a_handler_does_not_catch_the_end_of_an_epoch(world: World, node: int) -> None:
    client = world.client(node)
    body = f"{PAUSING.format('NULL')} EXCEPTION WHEN OTHERS THEN INSERT INTO t VALUES (1, 5);"
    if node == 1:
        assert client.run(f"DO 'BEGIN {body} END'") == []
    else:
        assert call(client, body) == []
    world.upstream.end_epoch()
    assert client.answers() == ["C DO" if node == 1 else "C CALL", "Z I"]
    assert client.rows(WRITTEN) == ["3", "4"]


def test_notices_are_relayed_while_the_program_waits(world: World, client: Client) -> None:
    (notice,) = call(client, PAUSING.format("RAISE NOTICE 'begun'"))
    assert notice.endswith("begun")
    world.advance(1.1)
    assert client.take() == ["C CALL", "Z I"]


def test_a_deferred_trigger_fails_before_the_command_is_complete(client: Client) -> None:
    client.run(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql"
        " AS $$ BEGIN RAISE NOTICE 'looking'; PERFORM pg_sleep(0); RAISE 'refused'; END $$;"
        "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED"
        " FOR EACH ROW EXECUTE FUNCTION refuse()"
    )
    answers = client.forward("INSERT INTO t VALUES (1, 3)")
    assert [answer[0] for answer in answers] == ["N", "E", "Z"]


def test_a_fault_in_planning_is_reported_once(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    client.forward("INSERT INTO t VALUES (1, 2)")
    with monkeypatch.context() as patched:
        patched.setattr("nodedb.session.plans.plan_cache.plan_statement", None)
        assert client.run("SELECT max(a) FROM t") == ["E ERROR XX000 internal error", "Z I"]
    assert client.rows("SELECT max(a) FROM t") == ["2"]
