"""Two statements outside a block that share a transaction, and another session between them.

``python -m tests.e2e.implicit_transactions`` records what PostgreSQL 15 answers in ``recorded``.

After the first statement the other session tries to lock the table. Then it reads row 8, and
commits a change of row 7 and a new row 9. The client pauses for that in one of three ways: it waits
for the answer to a Flush, or its pipeline or its simple query waits for the empty table ``gate``.
"""

import json
from collections.abc import Iterator
from contextlib import closing
from itertools import product
from pathlib import Path
from typing import Final

from psycopg.conninfo import conninfo_to_dict

from tests.isolation.postgresql import running_postgresql
from tests.lib.cluster_process import wait_for
from tests.lib.raw_client import FLUSH, SYNC, Answer, RawClient, bind, execute, parse, query, run

RECORDED: Final = Path(__file__).parent / "recorded" / "implicit_transactions.json"
SCHEMA: Final = """
CREATE TABLE t (id int PRIMARY KEY, n int);
CREATE VIEW v AS SELECT * FROM t;
CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE part PARTITION OF p FOR VALUES FROM (0) TO (100);
CREATE TABLE gate (id int PRIMARY KEY)
"""
LEVELS: Final = ("read committed", "repeatable read", "serializable")
PAUSES: Final = ("flush", "pipeline", "query")
_READ: Final = "SELECT n FROM t WHERE id = 7"
_SCRIPTS: Final = {
    "by key": (_READ, _READ),
    "view": ("SELECT n FROM v WHERE id = 7",) * 2,
    "partition": ("SELECT n FROM p WHERE id = 7",) * 2,
    "phantom": ("SELECT n FROM t WHERE id = 9",) * 2,
    "range": ("SELECT n FROM t WHERE id BETWEEN 7 AND 9 ORDER BY id",) * 2,
    "key, then all": (_READ, "SELECT sum(n) FROM t"),
    "no table first": ("SELECT 1", _READ),
    "write first": ("UPDATE t SET n = 1 WHERE id = 6", _READ),
    "EXECUTE": ("EXECUTE by_key(7)",) * 2,
    "lost update": (_READ, "UPDATE t SET n = 1 WHERE id = 7"),
    "write skew": (_READ, "UPDATE t SET n = 1 WHERE id = 8"),
    "BEGIN later": (_READ, "BEGIN", _READ, "COMMIT"),
    "COMMIT between": (_READ, "COMMIT", _READ),
    "level too late": (_READ, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"),
}
"""The pause follows the first statement."""
_GATE: Final = "TABLE gate"
_WAITS: Final = "SELECT count(*) FROM pg_locks WHERE NOT granted"
_WARMING_COUNT: Final = 6
"""After so many executions a statement has a compiled plan and a fast path, if it can have them."""


class _Play:
    """The client, the other session, and the one that holds the gate."""

    def __init__(self, client: RawClient, other: RawClient, keeper: RawClient) -> None:
        self._client, self._other, self._keeper = client, other, keeper
        self._names: dict[str, str] = {}

    def outcome(self, script: tuple[str, ...], pause: str, *, is_warm: bool) -> str:
        """Return what the client gets, whether the table was locked, and the rows in the end."""
        table = "p" if " p " in script[0] else "t"
        if is_warm:
            self._warm(script, pause)
        _succeed(self._other, f"DELETE FROM {table}")
        _succeed(self._other, f"INSERT INTO {table} VALUES (6, 0), (7, 0), (8, 0)")
        first, *rest = (self._messages(text, is_warm=is_warm) for text in script)
        answers: list[Answer] = []
        if pause == "flush":
            self._client.send(first, FLUSH)
            while not answers or answers[-1][0] not in "CE":
                answers.append(self._client.read())
            lock = self._interfere(table)
            self._client.send(*rest, SYNC)
        else:
            _succeed(self._keeper, "BEGIN; LOCK gate")
            if pause == "pipeline":
                self._client.send(first, run(_GATE), *rest, SYNC)
            else:
                self._client.send(query("; ".join((script[0], _GATE, *script[1:]))))
            wait_for(lambda: ("D", ("0",)) not in self._other.simple(_WAITS), 20, "wait")
            lock = self._interfere(table)
            _succeed(self._keeper, "ROLLBACK")
        answers += self._client.read_to_ready()
        left = _succeed(self._other, f"SELECT n FROM {table} ORDER BY id")
        return f"{_shown(answers)} / {lock} / {_shown(left)}"

    def _messages(self, text: str, *, is_warm: bool) -> bytes:
        name = self._names.get(text) if is_warm else None
        return run(text) if name is None else bind(statement=name) + execute()

    def _warm(self, script: tuple[str, ...], pause: str) -> None:
        for text in script:
            if text not in self._names and text.startswith(("SELECT", "UPDATE")):
                self._names[text] = f"s{len(self._names)}"
                self._client.batch(parse(text, self._names[text]))
                alone = self._messages(text, is_warm=True) + SYNC
                for _ in range(_WARMING_COUNT):
                    self._client.batch(query(text) if pause == "query" else alone, sync=False)

    def _interfere(self, table: str) -> str:
        is_locked = ("E", "55P03") in self._other.simple(f"BEGIN; LOCK {table} NOWAIT")
        _succeed(self._other, "ROLLBACK")
        _succeed(
            self._other,
            f"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM {table} WHERE id = 8;"
            f" UPDATE {table} SET n = 5 WHERE id = 7; INSERT INTO {table} VALUES (9, 5); COMMIT",
        )
        return "locked" if is_locked else "free"


def _succeed(client: RawClient, text: str) -> list[Answer]:
    answers = client.simple(text)
    assert all(tag != "E" for tag, _ in answers), (text, answers)
    return answers


def _shown(answers: list[Answer]) -> str:
    """Leave the tags out, because 40001 may come with a statement or with its commit."""
    return " ".join(body[0] if tag == "D" else body for tag, body in answers if tag in "DE")


def play(host: str, ports: tuple[int, int], level: str, pause: str) -> Iterator[tuple[str, str]]:
    """Yield each script's name and outcome. The ports are the client's and the others'."""
    with (
        closing(RawClient(host, ports[0])) as client,
        closing(RawClient(host, ports[1])) as other,
        closing(RawClient(host, ports[1])) as keeper,
    ):
        _succeed(client, f"SET default_transaction_isolation = '{level}'")
        _succeed(client, "PREPARE by_key(int) AS SELECT n FROM t WHERE id = $1")
        players = _Play(client, other, keeper)
        for is_warm, (name, script) in product((False, True), _SCRIPTS.items()):
            yield name, players.outcome(script, pause, is_warm=is_warm)


def _record() -> None:
    recorded: dict[str, dict[str, str]] = {}
    with running_postgresql() as dsn:
        port = int(conninfo_to_dict(dsn)["port"])
        _succeed(RawClient("127.0.0.1", port), SCHEMA)
        for level, pause in product(LEVELS, PAUSES):
            outcomes = recorded[f"{level}, {pause}"] = {}
            for name, outcome in play("127.0.0.1", (port, port), level, pause):
                assert outcomes.setdefault(name, outcome) == outcome, (level, pause, name)
    RECORDED.write_text(json.dumps(recorded, indent=0) + "\n")


if __name__ == "__main__":
    _record()
