"""A named statement of the extended protocol keeps what its literals of dates and times meant."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.servers import Serve

REPEAT_COUNT = 8
"""Enough executions for the fast path and a compiled plan to take over."""


def test_each_session_keeps_its_own_reading(serve: Serve, tmp_path: Path) -> None:
    text = b"SELECT v FROM t WHERE at = '01/02/2020 03:00'"
    with serve(tmp_path) as server, server.connect() as one, server.connect() as other:
        one.execute("CREATE TABLE t (at timestamptz PRIMARY KEY, v text)")
        one.execute(
            "INSERT INTO t VALUES ('2020-01-02 03:00Z', 'utc'), ('2020-02-01 03:00+09', 'tokyo')"
        )
        one.execute("SET TimeZone = UTC")
        one.pgconn.prepare(b"early", text)
        for each in (one, other):
            each.execute("SET TimeZone = 'Asia/Tokyo'; SET DateStyle = DMY")
            each.pgconn.prepare(b"late", text)
        for _ in range(REPEAT_COUNT):
            assert one.pgconn.exec_prepared(b"early", []).get_value(0, 0) == b"utc"
            for each in (one, other):
                assert each.pgconn.exec_prepared(b"late", []).get_value(0, 0) == b"tokyo"
                assert each.pgconn.exec_params(text, []).get_value(0, 0) == b"tokyo"
