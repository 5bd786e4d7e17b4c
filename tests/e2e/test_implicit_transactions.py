"""Statements before one Sync, or in one query, share their snapshot and their locks."""

import json

import pytest

from tests.e2e.implicit_transactions import LEVELS, PAUSES, RECORDED, SCHEMA, play
from tests.lib.node_process import SqlServer

_STRICTER = "0 40001 / locked / 0 5 0 5"
"""A SERIALIZABLE writer fails if anything that it has read has changed. That is documented."""
_RUN_AGAIN = {"write first": "5 / locked / 1 5 0 5", "write skew": "5 / locked / 0 5 1 5"}
"""A cluster repeats a batch that has lost before any answer has left. It then comes second."""


@pytest.mark.parametrize("pause", PAUSES)
@pytest.mark.parametrize("level", LEVELS)
def test_another_session_is_seen_as_in_postgresql(
    node: SqlServer, level: str, pause: str, pytestconfig: pytest.Config
) -> None:
    may_run_again = pytestconfig.getoption("cluster") and pause != "flush"
    node.connect().execute(SCHEMA)
    expected = json.loads(RECORDED.read_text())[f"{level}, {pause}"]
    played = list(play(node.host, (node.port, node.port), level, pause))
    assert [name for name, _ in played] == [*expected] * 2
    for name, outcome in played:
        allowed = [expected[name]]
        if level == "serializable" and name == "write first":
            allowed = [_STRICTER.removeprefix("0 ") if pause == "query" else _STRICTER]
        if level == "serializable" and name in _RUN_AGAIN and may_run_again:
            allowed.append(_RUN_AGAIN[name])
        assert outcome in allowed, name
