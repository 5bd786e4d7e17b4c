"""What becomes of a batch in which a message of each kind fails, on a session in memory."""

from __future__ import annotations

import pytest

from nodedb.pgwire.messages.codec import _DECODERS
from nodedb.pgwire.phases import phase_after
from tests.unit.nodedb.pgwire.forwarding.forwarding_world import (
    SYNC,
    World,
    bind,
    execute,
    message,
    parse,
    query,
)


@pytest.mark.parametrize(
    ("failing", "sqlstate"),
    [
        (parse("SELEC"), "42601"),
        (bind(statement="nobody"), "26000"),
        (message("D", b"Snobody\0"), "26000"),
        (message("D", b"Pnobody\0"), "34000"),
        (execute("nobody"), "34000"),
        (message("C", b"X\0"), "08P01"),
    ],
)
def test_an_error_in_an_extended_batch_discards_all_up_to_its_sync(
    failing: bytes, sqlstate: str
) -> None:
    client = World().client(1)
    before = parse("SELECT 1") + bind() + execute()
    answers = client.send(before, failing, query("SELECT 2"), execute("nobody"), SYNC)
    assert answers[:4] == ["1", "2", "D 1", "C SELECT 1"]
    assert answers[4].startswith(f"E ERROR {sqlstate}")
    assert answers[5:] == ["Z I"]
    assert client.run("SELECT 3")[1] == "D 3"


def test_an_error_in_a_simple_query_discards_nothing() -> None:
    client = World().client(1)
    answers = client.send(query("SELEC"), query("SELECT 2"))
    assert answers[0].startswith("E ERROR 42601")
    assert answers[1:] == ["Z I", "T", "D 2", "C SELECT 1", "Z I"]


def test_a_sync_that_fails_is_answered_once() -> None:
    client = World().client(1)
    client.run("CREATE TABLE t (a int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    answers = client.send(parse("INSERT INTO t VALUES (1), (1)"), bind(), execute(), SYNC)
    assert answers[:3] == ["1", "2", "C INSERT 0 2"]
    assert answers[3].startswith("E ERROR 23505")
    assert answers[4:] == ["Z I"]


def test_a_connection_is_not_left_amid_a_batch() -> None:
    amid = {chr(tag) for tag in _DECODERS if not phase_after(tag).may_be_left}
    assert amid == set("PBDECH")
    assert phase_after(0).may_be_left, "it has sent nothing"
