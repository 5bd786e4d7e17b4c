"""A block's COMMIT takes effect at the upstream, among other statements, and its answer is lost."""

import pytest
from forwarding_world import COPY_DONE, SYNC, bind, copy_data, execute, parse, query

ROWS = "SELECT b FROM t ORDER BY a"


def unnamed(*texts):
    return b"".join(parse(text) + bind() + execute() for text in texts)


def errors(answers):
    return [" ".join(each.split()[1:3]) for each in answers if each.startswith("E")]


def fail_once(subject, name):
    method = getattr(subject, name)

    def fail(*_arguments):
        setattr(subject, name, method)
        raise MemoryError

    setattr(subject, name, fail)


ENDINGS = {
    "read": unnamed("COMMIT", "SELECT 1") + SYNC,
    "rollback": unnamed("COMMIT", "ROLLBACK") + SYNC,
    "query": unnamed("COMMIT") + query("SELECT 1"),
    "commit by query": unnamed("SELECT 1") + query("COMMIT"),
}


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("has_written", [False, True])
def test_a_pipeline_that_has_committed_ran_once(world, client, has_written, ending):
    client.run("BEGIN")
    client.forward("UPDATE t SET b = b WHERE a = 2" if has_written else "SELECT count(*) FROM t")
    world.upstream.mute()
    answers = client.send(unnamed("UPDATE t SET b = b || '+' WHERE a = 1") + ENDINGS[ending])
    told = ["ERROR 40003"] if ending == "commit by query" else []
    assert errors(answers + client.answers(40)) == told
    assert world.client(1).rows(ROWS) == ["x+", "y"]


def test_a_commit_behind_the_rows_of_a_copy_is_in_doubt(world, client):
    client.forward("BEGIN; UPDATE t SET b = b")
    client.send(unnamed("/* app */ COPY t FROM STDIN") + SYNC)
    world.upstream.mute()
    answers = client.send(copy_data("3\tz\n") + COPY_DONE + unnamed("COMMIT") + SYNC)
    assert errors(answers + client.answers(40)) == ["ERROR 40003"]
    assert world.client(1).rows(ROWS) == ["x", "y", "z"]


def test_a_pinned_routine_that_commits_before_a_begin_is_in_doubt(world, pinned):
    world.upstream.mute()
    routine = "DO $$BEGIN INSERT INTO t VALUES (3, 'z'); COMMIT; END$$"
    answers = pinned.send(unnamed(routine, "BEGIN") + SYNC)
    assert errors(answers + pinned.answers(40)) == ["FATAL 40003"]
    assert world.client(1).rows(ROWS) == ["x", "y", "z"]


@pytest.mark.parametrize("text", ["EXECUTE ending", "EXPLAIN EXECUTE ending"])
def test_no_commit_hides_behind_execute(client, text):
    client.send(parse("COMMIT", "ending"), SYNC)
    client.forward("BEGIN; UPDATE t SET b = b")
    assert errors(client.run(text)) == ["ERROR 0A000"]


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize(
    "last", [query("COMMIT AND CHAIN"), ENDINGS["read"]], ids=["chain", "read"]
)
def test_a_gateway_without_its_lease_leaves_it_in_doubt(world, client, last, is_lost):
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward("SELECT pg_advisory_xact_lock(1)")
    world.gateway.lose_lease()
    if is_lost:
        world.upstream.mute()
    assert errors(client.send(last) + client.answers(40)) == ["FATAL 40003"]
    assert world.client(1).rows(ROWS) == ["x", "y", "z"]


@pytest.mark.parametrize(
    ("first", "last"),
    [
        ("BEGIN; INSERT INTO t VALUES (3, 'z')", "COMMIT"),
        ("BEGIN; INSERT INTO t VALUES (3, 'z')", "SELECT 1; COMMIT"),
        ("BEGIN; INSERT INTO t VALUES (3, 'z')", "COMMIT; SELECT 1"),
        ("UPDATE t SET b = b", "INSERT INTO t SELECT 3, 'z'"),
    ],
)
def test_an_upstream_that_fails_to_send_reports_no_failure(world, client, first, last):
    client.forward(first)
    fail_once(client.upstream_session, "_send")
    answers = client.run(last) or client.answers(40)
    assert errors(answers) == []
    assert answers[-1] == "Z I"
    assert world.client(1).rows(ROWS) == ["x", "y", "z"]


def test_nor_does_it_on_the_fast_path(world, client):
    client.send(parse("UPDATE t SET b = b || $1 WHERE a = 1", "write"), SYNC)
    write = bind("+", statement="write") + execute() + SYNC
    for _ in range(4):
        client.forward(write)
    fail_once(client.upstream_session, "_send")
    assert (client.send(write) or client.answers(40))[-2:] == ["C UPDATE 1", "Z I"]
    assert world.client(1).rows(ROWS) == ["x+++++", "y"]


def test_a_gateway_that_fails_to_take_an_answer_frees_the_slot(world, client):
    client.send(parse("UPDATE t SET b = $1 WHERE a = 1", "write"), SYNC)
    write = bind("q", statement="write") + execute() + SYNC
    for _ in range(4):
        client.forward(write)
    free = world.gateway.manager.forwarding.homes.requests._free_slots
    before = sum(map(len, free.values()))
    fail_once(client.connection._gate._homeward._link, "take_state")
    client.send(write)
    assert client.is_closed
    assert sum(map(len, free.values())) == before > 0
