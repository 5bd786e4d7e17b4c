"""A batch that ends its forwarded block is answered as by one server (PROTOCOL rule 207)."""

import pytest
from forwarding_world import FLUSH, SYNC, World, bind, copy_data, execute, message, parse, query

CHANGE = "UPDATE t SET n = n + 10 WHERE id = 2"
AFTER = "UPDATE t SET n = n + 100 WHERE id = 3"
BROKEN = "INSERT INTO t VALUES (4, 1), (5, 1)"
"""The COMMIT after it fails."""
COPY, COPY_DONE = "COPY t FROM STDIN", message("c")


def step(text):
    return parse(text) + bind() + execute()


def steps(*texts):
    return b"".join(map(step, texts))


# Each is a list of packets.
SETTLED = {
    "a query behind it": [query(f"{CHANGE}; COMMIT; SELECT current_query(), n FROM t ORDER BY id")],
    "a write behind it": [query(f"COMMIT; {AFTER}")],
    "a block behind it": [query(f"{CHANGE};END;BEGIN;{AFTER};COMMIT")],
    "an open block behind it": [query(f"{CHANGE}; /* now */ COMMIT; BEGIN")],
    "an error behind it": [query(f"{CHANGE}; COMMIT; {AFTER}; SELECT nothing")],
    "a lone statement behind it": [query("COMMIT; VACUUM")],
    "a rollback": [query(f"ROLLBACK; {AFTER}")],
    "a pipeline": [steps(CHANGE, "COMMIT", AFTER) + SYNC],
    "a pipeline with blocks": [steps("COMMIT", "BEGIN", AFTER, "COMMIT", "BEGIN") + SYNC],
    "a pipeline with a Close": [steps(CHANGE, "COMMIT") + message("C", b"Sold\0") + SYNC],
    "a pipeline with a rollback": [steps("ROLLBACK", AFTER) + SYNC],
    "a Close before it": [
        message("C", b"Sold\0") + steps("COMMIT", AFTER) + parse("", "old") + SYNC
    ],
    "a long comment": [steps(f"/* {'x' * 3000} */ COMMIT", "BEGIN", AFTER, "COMMIT") + SYNC],
    "a stream": [step(CHANGE), step("COMMIT") + SYNC],
    "a stream with a late Sync": [step(CHANGE), step("COMMIT") + FLUSH, step(AFTER), SYNC],
    "a prepared COMMIT": [
        step(CHANGE) + bind(statement="end") + execute(),
        step(AFTER) + SYNC,
    ],
}
FAILING = {
    "an error before it": [query(f"SELECT 1 / 0; COMMIT; {AFTER}")],
    "a commit that fails": [query(f"{BROKEN}; COMMIT; {AFTER}")],
    "a pipeline with an error": [steps("SELECT 1 / 0", "COMMIT", AFTER) + SYNC],
    "a pipeline that fails to commit": [steps(BROKEN, "COMMIT", AFTER) + SYNC],
}
CHAINED = {
    "alone": [query("COMMIT AND CHAIN")],
    "extended": [steps(CHANGE, "COMMIT AND CHAIN") + SYNC],
}
OTHERS = {
    "another syntax of strings": [
        query("SET LOCAL standard_conforming_strings = off; SET LOCAL escape_string_warning = off"),
        query(r"COMMIT; SELECT length('a\'); DELETE FROM t; --')"),
    ],
    "another encoding": [
        query("SET client_encoding = LATIN1; COMMIT AND CHAIN; SELECT length('é')")
    ],
    "two COPYs": [
        query(f"{COPY}; COMMIT AND CHAIN; {COPY}; COMMIT"),
        copy_data("7\t7\n") + COPY_DONE,
        copy_data("8\t8\n") + COPY_DONE,
    ],
    "rows ahead of their COPY": [
        steps(BROKEN, COPY) + copy_data("7\t7\n") + COPY_DONE + steps("COMMIT", AFTER) + SYNC
    ],
    "a syntax error": [query(f"{CHANGE}; COMMIT; SELEKT")],
    "chains": [query(f"COMMIT AND CHAIN; {AFTER}; COMMIT AND CHAIN; {CHANGE}; COMMIT; SELECT 1")],
    "a chain in a pipeline": [steps("COMMIT AND CHAIN", AFTER) + SYNC],
    "a held cursor": [query("DECLARE c CURSOR WITH HOLD FOR SELECT 1; COMMIT; FETCH c; CLOSE c")],
}
BATCHES = SETTLED | FAILING | CHAINED | OTHERS


def _in_block(*, is_forwarded=True):
    world = World()
    world.client(1).run(
        "CREATE TABLE t (id int PRIMARY KEY, n int, UNIQUE (n) DEFERRABLE INITIALLY DEFERRED);"
        "INSERT INTO t VALUES (1, 1000), (2, 2000), (3, 3000)"
    )
    client = world.client(2 if is_forwarded else 1)
    client.send(parse("SELECT 2", "old"), parse("COMMIT", "end"), SYNC)
    client.run("BEGIN")
    first = "UPDATE t SET n = n + 1 WHERE id = 1"
    client.forward(first) if is_forwarded else client.run(first)
    return world, client


def _send(client, packets):
    return [answer for packet in packets for answer in client.send(packet)]


def _outcome(world, client, answers):
    if not answers or answers[-1][0] != "Z":
        answers += client.answers(60)
    return answers, world.client(3).rows("SELECT n FROM t ORDER BY id")


def _at_one_server(packets):
    world, client = _in_block(is_forwarded=False)
    return _outcome(world, client, _send(client, packets))


@pytest.mark.parametrize("name", BATCHES)
def test_it_is_answered_as_by_one_server(name):
    packets = BATCHES[name]
    world, client = _in_block()
    assert _outcome(world, client, _send(client, packets)) == _at_one_server(packets)


@pytest.mark.parametrize(
    ("name", "has_arrived"),
    [(name, True) for name in SETTLED | CHAINED]
    + [(name, False) for name in SETTLED | CHAINED | FAILING],
)
def test_the_loss_of_its_answer_goes_unnoticed(name, has_arrived):
    packets = BATCHES[name]
    world, client = _in_block()
    world.upstream.mute() if has_arrived else world.upstream.freeze()
    answers = _send(client, packets)
    world.lose(1)
    world.elect(3)
    assert _outcome(world, client, answers + client.take()) == _at_one_server(packets)


def test_the_block_that_is_chained_to_a_settled_commit_is_lost():
    world, client = _in_block()
    world.upstream.mute()
    client.send(query(f"COMMIT AND CHAIN; {AFTER}"))
    world.lose(1)
    world.elect(3)
    answers, stored = _outcome(world, client, client.take())
    assert [each[:13] for each in answers] == ["C COMMIT", "E ERROR 40001", "Z E"]
    assert stored == ["1001", "2000", "3000"]


def test_a_block_that_begins_behind_a_commit_outlives_its_upstream():
    world, client = _in_block()
    client.run("COMMIT; BEGIN")
    client.forward(AFTER)
    world.lose(1)
    world.elect(3)
    assert _outcome(world, client, client.send(query("COMMIT")))[1] == ["1001", "2000", "3100"]


def _lose_answer(world, client, *packets):
    world.upstream.mute()
    client.send(*packets)
    world.lose(1)
    world.elect(3)
    return _outcome(world, client, client.take())[0]


def test_a_commit_behind_an_overlooked_one_is_in_doubt():
    world, client = _in_block()
    client.send(bind(statement="end", portal="p"), SYNC)
    client.send(step(CHANGE))
    answers = _lose_answer(world, client, execute("p") + steps("BEGIN", AFTER, "COMMIT") + SYNC)
    assert answers[0].startswith("E ERROR 40003")


def test_a_recorded_setting_is_reported():
    world, client = _in_block()
    answers = _lose_answer(world, client, query("SET application_name = x; COMMIT"))
    assert answers == ["C SET", "C COMMIT", "S application_name=x", "Z I"]


def test_a_cancel_during_the_commit_stops_the_rest():
    world, client = _in_block()
    world.upstream.mute()
    client.send(query(f"COMMIT; {AFTER}"))
    client.session.context.cancel("canceling statement due to user request")
    answers = _lose_answer(world, client)
    assert [each[:13] for each in answers] == ["C COMMIT", "E ERROR 57014", "Z I"]


def test_an_error_that_was_never_told_skips_nothing(monkeypatch):
    world, client = _in_block()
    world.client(1).run("BEGIN; SELECT FROM t WHERE id = 2 FOR UPDATE")
    client.run("SAVEPOINT s")
    upstream = client.upstream_session
    monkeypatch.setattr(upstream, "end_batch", world.upstream.mute)
    client.send(steps("SELECT FROM t WHERE id = 2 FOR UPDATE NOWAIT", "COMMIT", AFTER) + SYNC)
    assert _lose_answer(world, client)[-2:] == ["C UPDATE 1", "Z I"]
