"""Portals read in parts by Execute, FETCH and MOVE in every mix: scripts, and who plays them.

A script has one message a line: ``parse NAME SQL``, ``bind PORTAL STATEMENT [FORMAT ...]``,
``execute PORTAL LIMIT``, ``describe PORTAL``, ``close PORTAL``, ``sync``, and ``query SQL`` for a
simple query; ``-`` is the empty name. ``play`` returns what came back, one text per message.

``python -m tests.e2e.portals HOST:PORT`` has a real PostgreSQL 15 play the scripts below and
``RANDOM_COUNT`` random ones, and records its answers in ``recorded/portals.json``. With another
server's HOST:PORT before it, a seed and a count it has both play so many random scripts instead,
and shows where the other one differs.
"""

import difflib
import json
import random
import struct
import sys
from pathlib import Path
from typing import Any, Final

from tests.lib.raw_client import SYNC, RawClient, describe, execute, message, parse, query

RECORDED: Final = Path(__file__).parent / "recorded" / "portals.json"
RANDOM_COUNT: Final = 80
SCHEMA: Final = (
    "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, v int);"
    "INSERT INTO t SELECT g, g * 10 FROM generate_series(1, 7) g"
)

SCRIPTS: Final = """
query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 2
sync
query MOVE 1 IN p
execute p 2
sync
query FETCH ALL FROM p
query FETCH p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query FETCH 2 FROM p
execute p 1
execute p 0
execute p 0
execute p 3
sync
query FETCH RELATIVE 1 FROM p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 0
sync
query MOVE 0 IN p
query MOVE ALL IN p
query FETCH ABSOLUTE 9 FROM p
query FETCH ABSOLUTE 2 FROM p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 3
sync
query MOVE 0 IN p
query MOVE BACKWARD ALL IN p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query MOVE BACKWARD ALL IN p
query MOVE 0 IN p
query FETCH ABSOLUTE 0 FROM p
query FETCH ABSOLUTE 3 FROM p
query FETCH 0 FROM p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query INSERT INTO t VALUES (0, 0)
query UPDATE t SET id = 100 WHERE id = 3
execute p 4
sync
query DELETE FROM t
query FETCH ALL FROM p

query BEGIN
parse s SELECT v FROM t ORDER BY id
bind p s
execute p 2
sync
query UPDATE t SET v = -1 WHERE CURRENT OF p RETURNING id
query FETCH p
query DELETE FROM t WHERE CURRENT OF p RETURNING id
execute p 0
sync
query DELETE FROM t WHERE CURRENT OF p

query BEGIN
parse s SELECT v FROM t ORDER BY id
bind p s
sync
query DELETE FROM t WHERE CURRENT OF p

query BEGIN
parse s SELECT t.v FROM t, t u WHERE t.id = u.id ORDER BY t.id FOR UPDATE OF t
bind p s
execute p 3
sync
query UPDATE t SET v = -1 WHERE CURRENT OF p RETURNING id
execute p 1
sync

query BEGIN
parse s SELECT count(*) FROM t
bind p s
execute p 1
sync
query DELETE FROM t WHERE CURRENT OF p

query BEGIN
parse s INSERT INTO t SELECT g, 0 FROM generate_series(11, 14) g RETURNING id
bind p s
sync
query SELECT count(*) FROM t
execute p 1
sync
query SELECT count(*) FROM t
query FETCH p
execute p 1
execute p 0
execute p 0
sync
query UPDATE t SET v = 1 WHERE CURRENT OF p

query BEGIN
parse s UPDATE t SET v = v + 1 RETURNING id, v
bind p s
sync
query FETCH 2 FROM p
query SELECT sum(v) FROM t
query MOVE ALL IN p
query SELECT sum(v) FROM t
execute p 2
sync
query FETCH PRIOR FROM p

parse - DELETE FROM t WHERE id < 4 RETURNING id
bind - -
execute - 1
sync
query SELECT count(*) FROM t

parse - WITH d AS (DELETE FROM t WHERE id < 4 RETURNING id) SELECT id FROM d ORDER BY id
bind - -
execute - 1
sync
query SELECT count(*) FROM t

query BEGIN
parse s WITH d AS (DELETE FROM t WHERE id < 4 RETURNING id) SELECT id FROM d ORDER BY id
bind p s
execute p 1
sync
query SELECT count(*) FROM t
query FETCH ALL FROM p

parse - INSERT INTO t VALUES (21, 1), (22, 2)
bind - -
execute - 1
execute - 1
sync
query SELECT count(*) FROM t

query BEGIN
parse s INSERT INTO t SELECT 7 - g, 0 FROM generate_series(-2, 3) g RETURNING id
bind p s
execute p 1
sync

query BEGIN
parse s SHOW search_path
bind p s
execute p 1
execute p 1
sync
query FETCH p

query BEGIN
parse s SHOW search_path
bind p s
sync
query FETCH p
execute p 0
sync

query BEGIN
parse s EXPLAIN (COSTS OFF) SELECT 1
bind p s
describe p
execute p 1
execute p 1
execute p 1
sync

query BEGIN
query DECLARE c CURSOR FOR SELECT id, v FROM t ORDER BY id
parse f FETCH 5 FROM c
bind p f 0 1
describe p
execute p 2
sync
query FETCH c
execute p 1
execute p 0
execute p 0
sync
bind q f 1
execute q 0
sync

query BEGIN
query DECLARE c CURSOR FOR SELECT id, v FROM t ORDER BY id
parse f MOVE 5 IN c
bind p f
describe p
execute p 2
sync
query FETCH c

query BEGIN
query DECLARE c CURSOR FOR SELECT id, v FROM t ORDER BY id
describe c
execute c 2
sync
query FETCH c
execute c 0
execute c 0
sync
query FETCH PRIOR FROM c
execute c 1
close c
sync
query FETCH c

query BEGIN
query DECLARE c BINARY CURSOR FOR SELECT id FROM t ORDER BY id
query FETCH 2 FROM c
execute c 1
sync
parse - FETCH 1 FROM c
bind - -
describe -
execute - 0
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
bind p s
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind c s
sync
query DECLARE c CURSOR FOR SELECT 1

query BEGIN
parse s SELECT 1
parse s SELECT 2
sync

parse - SELECT 1
parse - SELECT 2
bind - -
execute - 0
bind - -
execute - 0
sync
bind - -
sync
query SELECT 0
bind - -
sync

query BEGIN
parse - SELECT id FROM t ORDER BY id
bind - -
execute - 1
sync
execute - 1
sync
query SELECT 'between'
execute - 1
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 1
sync
query COMMIT
execute p 1
sync

parse s SELECT id FROM t ORDER BY id
bind p s
execute p 1
sync
execute p 1
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 1
sync
query SAVEPOINT a
bind q s
execute q 2
execute p 1
sync
query ROLLBACK TO a
execute p 1
sync
execute q 1
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query SAVEPOINT a
query FETCH 2 FROM p
query SELECT 1 / 0
execute p 1
sync
query ROLLBACK TO a
query FETCH p
execute p 1
sync

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query CLOSE p
query FETCH p

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
sync
query CLOSE ALL
query FETCH p

query BEGIN
parse s CLOSE p
bind p s
execute p 0
sync

query BEGIN
parse s CLOSE ALL
bind p s
execute p 0
execute p 0
sync

query BEGIN
parse s FETCH 1 FROM p
bind p s
execute p 0
sync

query BEGIN
parse s SELECT name, statement, is_holdable, is_binary, is_scrollable FROM pg_cursors ORDER BY name
bind p s
sync
query DECLARE c SCROLL CURSOR FOR SELECT 1
query SELECT name, statement, is_holdable, is_binary, is_scrollable FROM pg_cursors ORDER BY name
execute p 0
sync

parse s SELECT id FROM t ORDER BY id
bind p s
execute p 1
sync
query DISCARD ALL
bind p s
sync

query BEGIN
parse s SELECT 1 AS a, 2 AS b, 3 AS c
bind p s 0 1
sync

query BEGIN
parse s SELECT 1 AS a, 2 AS b, 3 AS c
bind p s 0 1 0
describe p
execute p 0
bind q s 1
describe q
execute q 1
sync

query BEGIN
parse s SHOW search_path
bind p s 0 1
sync

query BEGIN
parse s SHOW search_path
bind p s 1
describe p
execute p 0
sync

query BEGIN
parse s SET search_path = public
bind p s 0 1
describe p
execute p 1
execute p 1
sync

parse s SELECT 1 AS a
bind - s 2
execute - 0
sync

query BEGIN
parse s COMMIT
bind p s
execute p 0
sync
execute p 0
sync

query BEGIN
parse s SELECT 6 / (g - 3) AS q FROM generate_series(1, 5) g
bind p s
execute p 2
sync
execute p 1
sync
execute p 1
close p
sync
query ROLLBACK

query BEGIN
parse s SELECT id FROM t ORDER BY id
bind p s
execute p 1
sync
describe p
execute p 0
describe p
sync
describe q
sync

parse - SELECT 1 / (id - 1) FROM t
bind - -
execute - 0
parse x SELECT 1
sync
bind - x
sync

query BEGIN
parse s SELECT id FROM t WHERE id < 4 ORDER BY id
bind p s
execute p 3
execute p 1
sync
query FETCH ABSOLUTE 4 FROM p
query FETCH RELATIVE 0 FROM p

query BEGIN
parse s SELECT id FROM t WHERE false
bind p s
execute p 1
sync
query MOVE 0 IN p
query FETCH ABSOLUTE 0 FROM p

query BEGIN
parse s INSERT INTO t VALUES (31, 1)
bind p s
sync
execute p 1
sync
query FETCH p

query PREPARE q AS SELECT id FROM t ORDER BY id
query BEGIN
parse s EXECUTE q
bind p s
execute p 2
sync
query FETCH p
execute p 0
execute p 0
sync
bind b q
execute b 1
sync

query BEGIN
parse f FETCH 2 FROM c
bind p f
sync
query DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id
describe p
execute p 0
sync
query FETCH c

query BEGIN
parse s SELECT id, v FROM t ORDER BY id FOR UPDATE
bind p s
execute p 1
sync
query UPDATE t SET v = 0 WHERE id IN (1, 2)
query DELETE FROM t WHERE id = 3
execute p 0
sync

query BEGIN
query DECLARE c CURSOR FOR SELECT id, v FROM t ORDER BY id FOR UPDATE
query FETCH c
query UPDATE t SET v = 0 WHERE CURRENT OF c
query UPDATE t SET v = 0 WHERE id = 2
query UPDATE t SET id = 9 WHERE id = 3
query FETCH ALL FROM c

parse s EXECUTE nothing
bind - s
execute - 0
sync

parse -
bind - -
describe -
execute - 1
execute - 1
sync
""".strip("\n").split("\n\n")


def _after_fast_path(statement: str, *steps: str) -> str:
    """Make a script in which a statement is repeated in a block until it needs no portal."""
    repeated = ["bind - s 1", "describe -", "execute - 0", "sync"] * 7
    lines = ["query BEGIN", "parse all SELECT id FROM t ORDER BY id", f"parse s {statement}"]
    return "\n".join([*lines, "sync", *repeated, *steps, "describe -", "execute - 0", "sync"])


_SUSPENDED: Final = ("bind - all", "execute - 2", "sync")
_QUERY: Final = "SELECT v FROM t WHERE id > 5 ORDER BY id"
SCRIPTS.extend(
    (
        _after_fast_path(_QUERY, "execute - 1", "sync"),
        _after_fast_path("SELECT v FROM t WHERE id = 5"),
        _after_fast_path("UPDATE t SET v = v + 1 WHERE id > 5"),
        _after_fast_path("UPDATE t SET v = v + 1 WHERE id > 5 RETURNING v"),
        _after_fast_path(_QUERY, *_SUSPENDED, "bind - s", "execute - 0", "sync"),
        _after_fast_path(_QUERY, "close -"),
        _after_fast_path(_QUERY, "query COMMIT", "query BEGIN"),
        _after_fast_path(_QUERY, "parse c COMMIT AND CHAIN", "bind p c", "execute p 0", "sync"),
        _after_fast_path(
            _QUERY,
            *["query SELECT v FROM t WHERE id = 5"] * 3,
            *_SUSPENDED,
            "query SELECT v FROM t WHERE id = 5",
        ),
        "\n".join(
            ["query SELECT v FROM t WHERE id = 5"] * 3
            + ["parse - SELECT 1", "sync", "query SELECT v FROM t WHERE id = 5", "bind - -", "sync"]
        ),
    )
)


def _bind(portal: str, statement: str, formats: list[int]) -> bytes:
    body = portal.encode() + b"\0" + statement.encode() + b"\0" + struct.pack("!hh", 0, 0)
    return message(b"B", body + struct.pack(f"!{len(formats) + 1}h", len(formats), *formats))


def _message(line: str) -> bytes:
    verb, _, rest = line.partition(" ")
    name, _, more = rest.partition(" ")
    name = "" if name == "-" else name
    match verb:
        case "query":
            return query(rest)
        case "sync":
            return SYNC
        case "parse":
            return parse(more, name)
        case "bind":
            statement, *formats = more.split()
            return _bind(name, "" if statement == "-" else statement, [int(f) for f in formats])
        case "execute":
            return execute(name, int(more))
        case "describe":
            return describe("P", name)
        case "close":
            return message(b"C", b"P" + name.encode() + b"\0")
    raise AssertionError(line)


class _Client(RawClient):
    """Shows columns, messages of errors, and binary values."""

    def _shown(self, tag: str, body: bytes) -> Any:
        if tag == "E":
            fields = {part[:1]: part[1:].decode() for part in body.split(b"\0") if part}
            return f"{fields[b'C']} {fields[b'M']}"
        if tag == "T":
            return _columns(body)
        return super()._shown(tag, body)

    def _row(self, body: bytes) -> tuple[str | None, ...]:
        return tuple(None if v is None else ascii(v)[1:-1] for v in super()._row(body))


def _columns(body: bytes) -> str:
    shown = []
    offset = 2
    for _ in range(struct.unpack_from("!h", body)[0]):
        end = body.index(b"\0", offset)
        oid = struct.unpack_from("!I", body, end + 7)[0]
        code = struct.unpack_from("!h", body, end + 17)[0]
        shown.append(f"{body[offset:end].decode()}:{oid}:{code}")
        offset = end + 19
    return " ".join(shown)


def play(host: str, port: int, script: str, database: str = "nodedb") -> list[str]:
    """Play a script on a fresh table; returns the answers, without what settings are reported."""
    client = _Client(host, port, database=database)
    answers: list[str] = []
    try:
        client.simple("SET client_min_messages = error")
        client.simple(SCHEMA)
        batch: list[bytes] = []
        for line in script.splitlines():
            batch.append(_message(line))
            if line.startswith(("query", "sync")):
                for tag, shown in client.batch(*batch, sync=False):
                    if tag != "S":
                        text = "|".join(map(str, shown)) if tag == "D" else shown or ""
                        answers.append(f"{tag} {text}".rstrip())
                batch = []
    finally:
        client.close()
    return answers


_QUERIES: Final = (
    "SELECT id FROM t ORDER BY id",
    "SELECT id, v FROM t WHERE id > 2",
    "SELECT v FROM t ORDER BY id FOR UPDATE",
    "SELECT id FROM t WHERE id = 3",
    "SELECT g FROM generate_series(1, 9) g",
    "SELECT v / 20 AS h, count(*) FROM t GROUP BY 1 ORDER BY 1 DESC LIMIT 4",
    "UPDATE t SET v = v + 1 WHERE id < 5 RETURNING id",
    "DELETE FROM t WHERE id IN (2, 4, 6) RETURNING id, v",
    "INSERT INTO t VALUES (50, 1), (51, 2), (52, 3) RETURNING id",
    "WITH w AS (UPDATE t SET v = 1 RETURNING id) SELECT id FROM w ORDER BY id",
    "SHOW search_path",
)
_DIRECTIONS: Final = (
    "NEXT FROM", "PRIOR FROM", "FIRST FROM", "LAST FROM", "ALL FROM", "FORWARD ALL FROM",
    "BACKWARD ALL FROM", "{} FROM", "FORWARD {} FROM", "BACKWARD {} FROM", "ABSOLUTE {} FROM",
    "RELATIVE {} FROM",
)  # fmt: skip
_FORWARD_ONLY: Final = ("NEXT FROM", "{} FROM", "FORWARD {} FROM", "RELATIVE {} FROM", "ALL FROM")
_CHANGES: Final = (
    "UPDATE t SET v = v + 100 WHERE CURRENT OF {}",
    "DELETE FROM t WHERE CURRENT OF {}",
    "UPDATE t SET v = 0 WHERE id = 4",
    "DELETE FROM t WHERE id = 5",
    "SELECT count(*), sum(v) FROM t",
    "CLOSE {}",
)


def random_script(seed: int) -> str:
    """Make a script: two portals or cursors in one block, read and moved at random."""
    source = random.Random(seed)
    lines = ["query BEGIN"]
    names = ["p", "c"]
    for name in names:
        if source.random() < 0.6:
            lines += [f"parse s{name} {source.choice(_QUERIES)}", f"bind {name} s{name}", "sync"]
        else:
            scroll = source.choice(("", "SCROLL ", "NO SCROLL "))
            lines.append(f"query DECLARE {name} {scroll}CURSOR FOR {source.choice(_QUERIES[:6])}")
    # Most scripts only go forward, and so come further than to the first refusal.
    directions = _FORWARD_ONLY if source.random() < 0.6 else _DIRECTIONS
    for _ in range(source.randrange(4, 12)):
        name = source.choice(names)
        kind = source.random()
        if kind < 0.4:
            lines += [f"execute {name} {source.choice((0, 1, 1, 2, 2, 3))}", "sync"]
        elif kind < 0.8:
            low = 0 if directions is _FORWARD_ONLY else -3
            direction = source.choice(directions).format(source.randrange(low, 5))
            lines.append(f"query {source.choice(('FETCH', 'MOVE'))} {direction} {name}")
        elif kind < 0.9:
            lines.append(f"query {source.choice(_CHANGES).format(name)}")
        else:
            lines.append(f"query {source.choice(('SAVEPOINT a', 'ROLLBACK TO a'))}")
    return "\n".join(lines)


def _record(host: str, port: int) -> None:
    scripts = [*SCRIPTS, *(random_script(seed) for seed in range(RANDOM_COUNT))]
    played = {script: play(host, port, script) for script in scripts}
    RECORDED.write_text(json.dumps(played, indent=1) + "\n")


def _compare(servers: list[tuple[str, int]], first: int, count: int) -> int:
    different = 0
    for seed in range(first, first + count):
        script = random_script(seed)
        ours, theirs = (play(host, port, script) for host, port in servers)
        if ours != theirs:
            different += 1
            print(f"seed {seed}", script, *difflib.unified_diff(theirs, ours, n=1), sep="\n")
    return different


if __name__ == "__main__":
    places = [(host, int(port)) for host, port in (a.split(":") for a in sys.argv[1:3] if ":" in a)]
    if len(places) == 1:
        _record(*places[0])
    else:
        sys.exit(f"{_compare(places, int(sys.argv[3]), int(sys.argv[4]))} scripts differ")
