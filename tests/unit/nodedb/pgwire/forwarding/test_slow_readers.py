"""What happens while a forwarded answer waits for its client, perhaps in the middle of a row."""

import pytest
from forwarding_world import FLUSH, SYNC, bind, execute, parse, query

from nodedb.pgwire.forwarding.link import ForwardingLink


def begin_long_row(world, client, length):
    """Have the gateway pass a row on in parts, since it has no room for all of it."""
    world.gateway.settings.buffers.bytes_max = 1000
    client.stop_reading()
    client.run(f"SELECT repeat('x', {length}) FROM t WHERE a < 2")


def drain(world, client):
    """Let the client take what has been written, without decoding it."""
    client._is_full = False
    client.connection.wire.backpressure.socket_drained()
    world.run()


def fail_next_write(client):
    write = client.write

    def fail_once(_data):
        client.write = write
        raise MemoryError

    client.write = fail_once


def test_a_guard_that_drops_the_end_of_a_row_says_no_last_words(world, client):
    client.forward("BEGIN; SELECT FROM t FOR KEY SHARE")
    client.forward("SELECT pg_advisory_xact_lock(1)")
    begin_long_row(world, client, 600_000)
    world.gateway.lose_lease()
    drain(world, client)
    world.wait_for(lambda: client.is_closed, 30)
    assert 0 < client.unread.count(b"x") < 600_000
    assert client.unread.endswith(b"x")


def test_a_guard_that_the_statement_arms_lets_its_row_end(world, client):
    client.forward("BEGIN; SELECT FROM t FOR KEY SHARE")
    world.gateway.settings.buffers.bytes_max = 1000
    client.stop_reading()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ForwardingLink, "pause", lambda _link: None)  # All frames are under way.
        client.run("SELECT pg_advisory_lock(1), repeat('x', 530000) FROM t WHERE a < 2")
        world.gateway.lose_lease()
        for _ in range(3):
            drain(world, client)
    world.wait_for(lambda: client.is_closed, 30)
    client.read_on()
    assert [answer[0] for answer in client.take()] == ["T", "D", "C", "E"]


def test_a_gateway_that_fails_to_pass_a_commit_on_leaves_it_in_doubt(world, client):
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    fail_next_write(client)
    answers = client.run("COMMIT; SELECT repeat('x', 1000) FROM generate_series(1, 200)")
    assert answers[-1:] == ["E FATAL 40003 the answer could not be passed on"]
    assert client.is_closed
    assert world.client().rows("SELECT b FROM t WHERE a = 3") == ["z"]


def test_a_short_answer_that_cannot_be_written_closes_the_connection(world, client):
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward("SELECT 1")
    fail_next_write(client)
    answers = client.run("SELECT 1; SELECT 'x'")  # It is sent at once.
    assert not [each for each in answers if each.startswith("E")]
    assert client.is_closed


def test_that_of_a_request_is_not_called_a_failure(world, client):
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    fail_next_write(client)
    answers = client.run("SELECT 1; COMMIT")
    errors = [each for each in answers if each.startswith("E")]
    assert errors == ["E FATAL 40003 the answer could not be passed on"]
    assert client.is_closed
    assert world.client().rows("SELECT b FROM t WHERE a = 3") == ["z"]


@pytest.mark.parametrize("last", ["COMMIT", "INSERT INTO t VALUES (4, 'z'); COMMIT"])
def test_a_commit_whose_answer_the_guard_drops_is_in_doubt(world, client, last):
    client.forward("BEGIN; INSERT INTO t VALUES (3, 'z')")
    client.forward("SELECT pg_advisory_xact_lock(1)")
    world.gateway.lose_lease()
    assert client.run(last) == []
    assert client.answers(30)[0].startswith("E FATAL 40003")
    assert world.client(1).rows("SELECT b FROM t WHERE a = 3") == ["z"]


def test_an_error_amid_a_row_closes_the_connection(world, client):
    client.forward("BEGIN; SELECT FROM t FOR KEY SHARE")
    begin_long_row(world, client, 2_000_000)
    fail_next_write(client)
    drain(world, client)
    world.advance(1)
    assert client.is_closed
    assert client.unread.endswith(b"x")


def test_a_session_ends_whose_client_leaves_during_a_commit_with_a_long_answer(world, client):
    client.send(parse("UPDATE t SET b = $1 WHERE a = 1 RETURNING repeat(b, 3000000)", "w"), SYNC)
    for _ in range(4):
        client.forward(bind("", statement="w"), execute(), SYNC)
    upstream = client.upstream_session
    begin_commit = upstream.begin_commit

    def leave_meanwhile():
        world.gateway.timers.soon(client.connection.lost)
        return begin_commit()

    upstream.begin_commit = leave_meanwhile
    world.gateway.settings.buffers.bytes_max = 1000
    client.stop_reading()
    world.servers[2].freeze()
    client.send(bind("x", statement="w"), execute(), SYNC)
    world.servers[2].thaw()
    world.wait_for(lambda: upstream.context.is_closed, 15)
    assert [each.settings.buffers.held_bytes for each in world.servers] == [0, 0, 0]


def test_a_pipeline_that_is_read_slowly_is_not_idle(world, client):
    client.run("SET idle_session_timeout = 1000")
    client.stop_reading()
    reads = query("SELECT repeat('x', 50000) FROM t WHERE a < 2") * 20
    client.send(reads + query("INSERT INTO t VALUES (3, 'z')"))
    world.advance(2)
    client.read_on()
    world.advance(0.1)
    assert "C INSERT 0 1" in client.take()


@pytest.mark.parametrize("count", [5, 6, 7])
def test_a_slow_reader_is_idle_again_after_its_last_answer(world, client, count):
    """The sixth answer fills the socket."""
    client.run("SET idle_session_timeout = 1000")
    client.stop_reading()
    client.send(query("SELECT repeat('x', 50000) FROM t WHERE a < 2") * count + FLUSH)
    client.read_on()
    assert not client.is_closed
    world.advance(2)
    assert client.is_closed


def test_a_block_whose_client_stops_reading_is_idle(world):
    client = world.client(1)
    client.run("SET idle_in_transaction_session_timeout = 1000; BEGIN; DELETE FROM t WHERE a = 1")
    client.stop_reading()
    for _ in range(7):
        client.send(query("SELECT repeat('x', 50000)") + FLUSH)
    world.advance(2)
    assert client.is_closed
    assert world.client().run("DELETE FROM t WHERE a = 1")[0] == "C DELETE 1"
