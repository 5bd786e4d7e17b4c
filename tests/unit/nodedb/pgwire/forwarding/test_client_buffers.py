"""What forwarded sessions have their nodes hold: unread answers, and messages that are too long."""

import struct

import pytest
from forwarding_world import COPY_DONE, SYNC, bind, copy_data, execute, message, parse, query

from nodedb.pgwire.messages import codec
from sql.errors import AdminShutdown

LIMIT_BYTES = 5_000_000
VALUE_BYTES = 4_000_000
OWN_BYTES = 1_000_000
"""What the socket's buffer may have for a connection beyond the limit."""
LONG = f"SELECT repeat('x', {VALUE_BYTES}) FROM t WHERE a < 2"
LONG_ROW = "D long"
REFUSED = "E ERROR 53200 out of memory"
BLOCK = "BEGIN; INSERT INTO t VALUES (3, 'z')"
PACKET_BYTES = 200_000


@pytest.fixture(autouse=True)
def _small_buffers(world):
    for server in world.servers:
        server.settings.buffers.bytes_max = LIMIT_BYTES


def held_bytes(world):
    return [server.settings.buffers.held_bytes for server in world.servers[:2]]


def short(answers):
    return [each.replace("x" * VALUE_BYTES, "long") for each in answers]


def away(world, way):
    client = world.client()
    if way == "pinned":
        return client.pin()
    client.forward("BEGIN; SELECT FROM t FOR KEY SHARE")
    return client


# Answers


@pytest.mark.parametrize("way", ["pinned", "block"])
def test_unread_answers_fill_neither_node(world, way):
    clients = [away(world, way) for _ in range(6)]
    for client in clients:
        client.stop_reading()
        client.run(LONG)
    assert sum(len(client.unread) for client in clients) < LIMIT_BYTES + OWN_BYTES
    assert max(held_bytes(world)) < LIMIT_BYTES + OWN_BYTES
    for client in clients:
        client.read_on()
    served, failed = ("Z I", "Z I") if way == "pinned" else ("Z T", "Z E")
    answers = [short(client.answers()) for client in clients]
    assert answers[:2] == [["T", LONG_ROW, "C SELECT 1", served]] * 2  # Each node has room for one.
    assert answers[2:] == [["T", REFUSED, failed]] * 4
    assert held_bytes(world) == [0, 0]


def test_a_write_gets_its_answer_although_the_gateway_has_no_room(world, client):
    world.gateway.settings.buffers.bytes_max = 1000
    answers = client.forward(f"INSERT INTO t VALUES (3, 'z') RETURNING repeat('x', {VALUE_BYTES})")
    assert short(answers) == ["T", LONG_ROW, "C INSERT 0 1", "Z I"]


def test_so_does_the_first_read_of_a_block(world, client):
    world.gateway.settings.buffers.bytes_max = 1000
    client.run("BEGIN")
    assert short(client.forward(LONG)) == ["T", LONG_ROW, "C SELECT 1", "Z T"]


def test_a_read_outside_a_block_is_refused_by_the_gateway(world, client):
    world.gateway.settings.buffers.bytes_max = 1000
    assert client.forward(LONG) == [REFUSED, "Z I"]


@pytest.mark.parametrize("is_pinned", [False, True])
def test_a_pipeline_waits_while_its_answers_are_unread(world, client, is_pinned):
    if is_pinned:
        client.pin()
    client.stop_reading()
    client.send(query("SELECT repeat('x', 50000) FROM t WHERE a < 2") * 60)
    world.advance(1)
    assert len(client.unread) < OWN_BYTES
    client.read_on()
    world.advance(1)
    assert client.take().count("Z I") == 60


@pytest.mark.parametrize("event", ["upstream lost", "terminated"])
def test_no_error_is_written_into_a_row(world, event):
    client = away(world, "block")
    world.gateway.settings.buffers.bytes_max = 1000
    client.stop_reading()
    client.run(LONG)
    assert 0 < len(client.unread) < OWN_BYTES
    if event == "terminated":
        world.gateway.terminate(client.process_id, AdminShutdown("terminated"))
    else:
        world.lose(1)
        for _ in range(10):
            client.connection.wire.backpressure.socket_drained()
            world.run()
    world.wait_for(lambda: client.is_closed)
    assert not client.unread[1000:].strip(b"x")


def test_an_answer_counts_until_it_has_left_an_ended_session(world):
    client = away(world, "block")
    world.gateway.settings.buffers.bytes_max = 1000
    client.stop_reading()
    client.run(LONG)
    before = held_bytes(world)[0]
    client.upstream_session.terminate(client.process_id, AdminShutdown("terminated"))
    world.advance(1)
    assert held_bytes(world)[0] >= before > OWN_BYTES
    client.read_on()
    assert short(client.answers())[:2] == ["T", LONG_ROW]
    assert held_bytes(world) == [0, 0]


# Messages


def send_in_packets(client, *messages):
    data, answers = b"".join(messages), []
    for start in range(0, len(data), PACKET_BYTES):
        answers += client.send(data[start : start + PACKET_BYTES])
    return answers


TEXT = "x" * 1_500_000
CALL = struct.pack("!ihhi", 1257, 0, 1, len(TEXT)) + TEXT.encode() + b"\0\0"
ROWS = [copy_data("4\tw\n"), copy_data(f"5\t{TEXT}\n"), copy_data("6\tw\n"), COPY_DONE]
COPY = "COPY t FROM STDIN"
BATCHES = {
    "query": ([], [query(f"SELECT '{TEXT}'")]),
    "parse": ([], [parse(f"SELECT '{TEXT}'"), bind(), execute(), SYNC]),
    "bind": (["1"], [parse("SELECT length($1)"), bind(TEXT), execute(), SYNC]),
    "function call": ([], [message("F", CALL)]),
    "copy": (["G"], [query(COPY), *ROWS]),
    "prepared copy": (["1", "2", "G"], [parse(COPY), bind(), execute(), SYNC, *ROWS, SYNC]),
}


@pytest.mark.parametrize("kind", BATCHES)
@pytest.mark.parametrize("way", ["at the gateway", "forwarded", "refused by the upstream"])
def test_a_refused_message_fails_its_block(world, client, way, kind):
    if way == "at the gateway":
        client.run("SET nodedb.forwarding = off")
        client.run(BLOCK)
    else:
        client.forward(BLOCK)
    client.run("SAVEPOINT s")
    refuser = world.upstream if way == "refused by the upstream" else world.gateway
    refuser.settings.buffers.bytes_max = 1000
    before, messages = BATCHES[kind]
    assert send_in_packets(client, *messages) == [*before, REFUSED, "Z E"]
    assert client.run("SELECT 1")[0].startswith("E ERROR 25P02")
    assert client.run("ROLLBACK TO s; COMMIT") == ["C ROLLBACK", "C COMMIT", "Z I"]
    assert client.rows("SELECT a FROM t ORDER BY a") == ["1", "2", "3"]
    assert held_bytes(world) == [0, 0]


def test_a_refused_message_rolls_back_the_batch_of_a_pinned_session(world, pinned):
    world.gateway.settings.buffers.bytes_max = 1000
    batch = parse("INSERT INTO t VALUES (3, $1)"), bind("z"), execute(), bind(TEXT), execute(), SYNC
    assert send_in_packets(pinned, *batch) == ["1", "2", "C INSERT 0 1", REFUSED, "Z I"]
    assert pinned.rows("SELECT count(*) FROM t") == ["2"]


@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])
def test_an_earlier_error_hides_the_refusal(world, node):
    client = world.client(node)
    client.run(BLOCK)
    client.server.settings.buffers.bytes_max = 1000
    answers = send_in_packets(client, parse("SELECT FROM missing"), bind(TEXT), execute(), SYNC)
    assert [each[:13] for each in answers] == ["E ERROR 42P01", "Z E"]


@pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "forwarded"])
def test_the_rest_of_a_failed_copy_gets_no_second_error(world, node):
    client = world.client(node)
    client.run(BLOCK)
    client.server.settings.buffers.bytes_max = 1000
    assert send_in_packets(client, query(COPY), *ROWS[:-1]) == ["G", REFUSED, "Z E"]
    assert send_in_packets(client, *ROWS, query("ROLLBACK")) == ["C ROLLBACK", "Z I"]


def test_an_upstream_of_the_last_release_fails_the_block_too(world, client, monkeypatch):
    monkeypatch.setattr(codec, "refusal_in", lambda _body: None)
    client.forward(BLOCK)
    world.gateway.settings.buffers.bytes_max = 1000
    answers = send_in_packets(client, *BATCHES["bind"][1])
    assert [each[:13] for each in answers] == ["1", "E ERROR 08P01", "Z E"]


def test_a_refusal_waits_for_the_lease_with_the_start_of_its_batch(world, client):
    world.gateway.settings.buffers.bytes_max = 1000
    world.gateway.lose_lease()
    answers = send_in_packets(client, *BATCHES["bind"][1])
    world.gateway.regain_lease()
    world.advance(1)
    assert answers + client.take() == ["1", REFUSED, "Z I"]


def test_a_message_above_the_length_limit_fails_a_forwarded_block(client):
    client.forward(BLOCK)
    length = codec.MESSAGE_BYTES_MAX + PACKET_BYTES
    client.send(parse("SELECT length($1)") + b"B" + struct.pack("!i", length + 4))
    for _ in range(length // PACKET_BYTES):
        client.connection.receive(bytes(PACKET_BYTES))
    answers = client.send(bytes(length % PACKET_BYTES), execute(), SYNC)
    assert [each[:13] for each in answers if each != "1"] == ["E ERROR 54000", "Z E"]


def test_a_refusal_outlasts_the_upstream_of_a_block_that_has_only_read(world, client):
    client.run("BEGIN")
    client.forward("SELECT * FROM t")
    world.gateway.settings.buffers.bytes_max = 1000
    data = b"".join(BATCHES["bind"][1])
    world.upstream.mute()
    assert send_in_packets(client, data[:-1000]) == []
    world.lose(1)
    world.elect(3)
    client.connection.receive(data[-1000:])
    assert client.answers() == ["1", REFUSED, "Z E"]
