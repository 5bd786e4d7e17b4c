"""What clients may have a node hold together: unread answers, unfinished messages."""

from __future__ import annotations

import socket
import struct
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import wait_for
from tests.lib.forwarding import FORWARDED
from tests.lib.raw_client import SYNC, RawClient, bind, execute, parse, query
from tests.lib.serving_nodes import WAYS, serving_node

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

LIMIT_BYTES = 24_500_000
VALUE_BYTES = 12_000_000
BLOCK = "BEGIN; SELECT id FROM long FOR KEY SHARE"
"""A gateway forwards this block, with all that follows in it."""


@pytest.fixture(scope="module", params=WAYS)
def way(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def small_node(way: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    """A node that serves its clients itself, or is their gateway."""
    setup = (
        "CREATE TABLE long (id int PRIMARY KEY, body text);"
        f"INSERT INTO long VALUES (1, repeat('x', {VALUE_BYTES}))"
    )
    limit = f"--client-buffer-bytes={LIMIT_BYTES}"
    with serving_node(way, tmp_path_factory.mktemp("buffers"), setup, limit) as node:
        yield node


@pytest.fixture
def clients(small_node: NodeProcess) -> Iterator[list[RawClient]]:
    """Some clients, which go after the test; the node holds nothing for them then."""
    made = [RawClient(small_node.host, small_node.port) for _ in range(5)]
    yield made
    for client in made:
        client.close()


def has_answered(node: NodeProcess, client: RawClient) -> bool:
    """Tell whether the answer to a client's only question waits for it to read."""
    process_id = int.from_bytes(client.key[:4], "big")
    with node.connect() as watcher:
        text = (
            "SELECT wait_event = 'ClientWrite' OR state = 'idle' AND query <> ''"
            " FROM pg_stat_activity WHERE pid = %s"
        )
        return watcher.execute(text, (process_id,)).fetchone() == (True,)


def is_all_read(client: RawClient) -> bool:
    """Tell whether the system holds nothing that a client has sent, at either end."""
    port = f":{client._socket.getsockname()[1]:04X}"
    sockets = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    unsent = [each[4][:8] for each in sockets if each[1].endswith(port)]
    unread = [each[4][-8:] for each in sockets if each[2].endswith(port)]
    return not any(int(count, 16) for count in unsent + unread)


LONG = {
    "computed": [query(f"SELECT repeat('x', {VALUE_BYTES})")],
    "stored": [query("SELECT body FROM long WHERE id = 1")],
    "prepared": [
        parse("SELECT body FROM long WHERE id = $1::int"),
        bind("1"),
        execute(),
        SYNC,
    ],
    "scanned": [query("SELECT body FROM long")],
    "scanned, prepared": [parse("SELECT body FROM long WHERE id > $1"), bind("0"), execute(), SYNC],
    "copied": [query("COPY long TO STDOUT")],
}
"""A gateway forwards the scans, and runs the others itself."""


@pytest.mark.sample(4)
@pytest.mark.parametrize("kind", LONG)
def test_unread_answers_have_a_limit(
    way: str, small_node: NodeProcess, clients: list[RawClient], kind: str
) -> None:
    messages, is_forwarded = LONG[kind], way == "forwarded" and "scanned" in kind
    before = small_node.metric(FORWARDED) if is_forwarded else 0
    for client in clients:
        # So that the system does not take most of an answer.
        client._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        client.send(*messages)
        wait_for(lambda c=client: has_answered(small_node, c), 20, "answer")
    answers = [dict(client.read_to_ready()) for client in clients]
    served = [bool(answer.keys() & set("Dd")) for answer in answers]
    assert served[0]
    assert 1 <= sum(served) <= 3
    assert [a.get("E", "served") for a in answers] == ["served" if s else "53200" for s in served]
    # Those who were refused go on, and by now there is memory again.
    refused = clients[served.index(False)]
    refused.send(*messages)
    assert "E" not in dict(refused.read_to_ready())
    assert not is_forwarded or small_node.metric(FORWARDED) > before + len(clients)


def test_unread_answers_of_blocks_have_a_limit(
    small_node: NodeProcess, clients: list[RawClient]
) -> None:
    """A gateway has room for two of them, and so has their upstream."""
    clients += [RawClient(small_node.host, small_node.port) for _ in range(2)]
    for client in clients:
        client.simple(BLOCK)
        client._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        client.send(query("SELECT body FROM long"))
        assert client._socket.recv(1, socket.MSG_PEEK) == b"T"
    answers = [dict(client.read_to_ready()) for client in clients]
    outcomes = [("D" in each, each.get("E"), each["Z"]) for each in answers]
    assert outcomes[0] == (True, None, "T")
    assert set(outcomes) == {(True, None, "T"), (False, "53200", "E")}


def test_rows_in_chunks_have_no_limit(clients: list[RawClient]) -> None:
    rows = clients[0].simple("SELECT repeat('x', 100000) FROM long, generate_series(1, 400)")
    assert sum(tag == "D" for tag, _ in rows) == 400


def test_unfinished_messages_have_a_limit(clients: list[RawClient]) -> None:
    text = b"SELECT length('" + b"x" * VALUE_BYTES + b"')\0"
    message = b"Q" + struct.pack("!i", len(text) + 4) + text
    for client in clients[:3]:
        client.send(message[:-10])  # The third one is refused by now, and is told so at the end.
        wait_for(lambda c=client: is_all_read(c), 20, "reading of the message")
    outcomes = []
    for client in clients[:3]:
        client.send(message[-10:])
        outcomes.append([tag for tag, _ in client.read_to_ready()])
    assert outcomes[:2] == [["T", "D", "C", "Z"]] * 2
    assert outcomes[2] == ["E", "Z"]
    assert clients[2].simple("SELECT 1")[1] == ("D", ("1",))
    clients[3].send(message)
    assert [tag for tag, _ in clients[3].read_to_ready()] == ["T", "D", "C", "Z"]


def assert_refused(client: RawClient, messages: list[bytes], *, is_in_block: bool) -> None:
    client.send(*messages)
    while (answer := client.read())[0] == "1":
        pass
    assert answer == ("E", "53200")
    assert client.read() == ("Z", "E" if is_in_block else "I")
    client.simple("ROLLBACK")
    assert client.simple("SELECT 1")[1] == ("D", ("1",))


@pytest.mark.parametrize("is_in_block", [False, True])
def test_a_long_parameter_is_refused_with_its_batch(
    clients: list[RawClient], *, is_in_block: bool
) -> None:
    if is_in_block:
        clients[0].simple(BLOCK)
    batch = [parse("SELECT length($1)"), bind("x" * (LIMIT_BYTES + 1_000_000)), execute(), SYNC]
    assert_refused(clients[0], batch, is_in_block=is_in_block)


@pytest.mark.parametrize("is_in_block", [False, True])
def test_a_long_copy_message_is_refused(clients: list[RawClient], *, is_in_block: bool) -> None:
    client = clients[0]
    if is_in_block:
        client.simple(BLOCK)
    client.send(query("COPY long FROM STDIN"))
    assert client.read()[0] == "G"
    body = b"2\t" + b"x" * (LIMIT_BYTES + 1_000_000) + b"\n"
    data = [b"d" + struct.pack("!i", len(body) + 4) + body, b"c\0\0\0\x04"]
    assert_refused(client, data, is_in_block=is_in_block)
    assert clients[1].simple("SELECT count(*) FROM long")[1] == ("D", ("1",))
