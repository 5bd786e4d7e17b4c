"""Statements that ask whether they are in a block, at each place of a pipeline or of one query.

``python -m tests.e2e.pipelines`` records what PostgreSQL 15 and 18 answer in ``recorded``.
A script is statements joined by " | ", which go before one Sync, or by "; ", which are one query.
"""

import json
from pathlib import Path
from typing import Final

from psycopg.conninfo import conninfo_to_dict

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib import postgres_18
from tests.lib.raw_client import RawClient, run

RECORDED: Final = Path(__file__).parent / "recorded" / "pipelines.json"
SCHEMA: Final = (
    "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE d (v int UNIQUE DEFERRABLE);"
    "CREATE PROCEDURE commits() LANGUAGE plpgsql AS 'BEGIN COMMIT; END'"
)
_WRITE: Final = "INSERT INTO t VALUES (1)"
_FAIL: Final = "SELECT 1 / count(*) FROM t WHERE id < 0"
_ASKING: Final = (
    "CALL commits()",
    "DO 'BEGIN ROLLBACK; END'",
    "LOCK t",
    "DECLARE c CURSOR FOR SELECT 7 | FETCH c",
    "SET LOCAL work_mem = '7MB' | SHOW work_mem",
    "SET work_mem = '7MB'",
    "SET TRANSACTION READ ONLY | INSERT INTO t VALUES (2)",
    "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE | SHOW transaction_isolation",
    "SET TRANSACTION SNAPSHOT '1-1-1'",
    "SET transaction_read_only = on | SHOW transaction_read_only",
    "RESET transaction_read_only",
    "RESET transaction_isolation",
    "SET CONSTRAINTS ALL DEFERRED | INSERT INTO d VALUES (1), (1) | DELETE FROM d",
    "SAVEPOINT s",
    "RELEASE s",
    "ROLLBACK TO s",
    "COMMIT",
    "ROLLBACK",
    "COMMIT AND CHAIN",
    "ROLLBACK AND CHAIN",
    "BEGIN",
    "PREPARE TRANSACTION 'p'",
    "COMMIT PREPARED 'p'",
    "VACUUM t",
    "ANALYZE t",
    "DISCARD ALL",
    "DISCARD PLANS",
    "REINDEX TABLE CONCURRENTLY t",
    "ALTER SYSTEM RESET work_mem",
    "DROP INDEX CONCURRENTLY IF EXISTS missing",
    "DROP DATABASE IF EXISTS missing",
    "CLUSTER",
)
_FIRST: Final = (
    "SELECT 1",
    "SELECT id FROM t WHERE id = 1",
    "SHOW work_mem",
    "SET work_mem = '7MB'",
    "LISTEN c",
    "DEALLOCATE ALL",
    "CALL commits()",
    "VACUUM t",
    "ANALYZE t",
    "DISCARD ALL",
    "COMMIT",
    "SELECT 1 | ROLLBACK",
    "BEGIN | COMMIT",
    "ALTER SYSTEM RESET work_mem",
    "DROP INDEX CONCURRENTLY IF EXISTS missing",
    "DROP DATABASE IF EXISTS missing",
    "REINDEX TABLE CONCURRENTLY t",
    "",
)
_PIPELINES: Final = (
    *(f"{each} | {_FAIL}" for each in _ASKING),
    *(f"{_WRITE} | {each} | {_FAIL}" for each in _ASKING),
    *(f"{first} | {then}" for first in _FIRST for then in ("LOCK t", "VACUUM t")),
    f"CREATE INDEX CONCURRENTLY i ON t (id) | {_FAIL}",
    f"{_WRITE} | CREATE INDEX CONCURRENTLY i ON t (id)",
    f"CREATE INDEX i ON t (id) | {_FAIL}",
    f"SHOW work_mem | CREATE INDEX i ON t (id) | {_FAIL}",
    "SET work_mem = '7MB' | CREATE INDEX CONCURRENTLY i ON t (id)",
    f"{_WRITE} | LOCK t | DECLARE c CURSOR FOR SELECT 7",
    f"{_WRITE} | SET LOCAL work_mem = '7MB'",
    "SHOW work_mem | SET TRANSACTION ISOLATION LEVEL REPEATABLE READ | SHOW transaction_isolation",
    "SET TRANSACTION READ ONLY",
    "SET LOCAL TimeZone = 'Asia/Tokyo' | SELECT to_timestamp(0)",
    f"{_WRITE} | SELECT set_config('bytea_output', 'escape', true), 'a'::bytea FROM t",
    "SELECT set_config('bytea_output', 'escape', true), 'a'::bytea",
)
# nodedb lets VACUUM end a query if no transaction is running by then, and PostgreSQL does not.
_QUERIES: Final = [p.replace(" | ", "; ") for p in _PIPELINES if not p.endswith("| VACUUM t")]
_DROPPED_AT_COMMIT: Final = "CREATE TEMP TABLE brief () ON COMMIT DROP; SELECT 'brief'::regclass"
"""This comes last, because the session leaves the fast path for good."""
SCRIPTS: Final = tuple(
    dict.fromkeys([*_PIPELINES, *_QUERIES, f"{_WRITE}; VACUUM t", _DROPPED_AT_COMMIT])
)
_LEFT: Final = (
    "SELECT count(*), to_regclass('i'), current_setting('work_mem'),"
    " current_setting('transaction_read_only') FROM t"
)


class _Client(RawClient):
    """Shows the texts of errors and warnings too."""

    def _shown(self, tag: str, body: bytes) -> object:
        if tag not in "EN":
            return super()._shown(tag, body)
        fields = {part[:1]: part[1:].decode() for part in body.split(b"\0") if part}
        return f"{fields[b'C']} {fields[b'M']}"


def play(host: str, port: int, version: str = "") -> dict[str, str]:
    """Return for each script its answers, and what it has left behind. ``SCHEMA`` is there."""
    client, found = _Client(host, port), {}
    start = f"SET nodedb.postgres_version = {version or 0}; SET work_mem = '5MB'"
    client.simple(start)
    for script in SCRIPTS:
        if " | " in script:
            answers = client.batch(*map(run, script.split(" | ")))
        else:
            answers = client.simple(script)
        if answers[-1] != ("Z", "I"):
            client.simple("ROLLBACK")
        client.simple(start.partition(";")[0])
        (left,) = [row for tag, row in client.simple(_LEFT) if tag == "D"]
        shown = [str(body) for tag, body in answers if tag in "CDENZ"]
        found[script] = " / ".join([*shown, str(left)])
        client.simple(f"DELETE FROM t; UNLISTEN *; {start}" + ("; DROP INDEX i" if left[1] else ""))
    client.close()
    return found


def _record() -> None:
    recorded = {}
    for version, binaries in (("15", BINARIES), ("18", postgres_18.BINARIES)):
        with running_postgresql(binaries) as dsn:
            port = int(conninfo_to_dict(dsn)["port"])
            RawClient("127.0.0.1", port).simple(SCHEMA)
            recorded[version] = play("127.0.0.1", port)
    RECORDED.write_text(json.dumps(recorded, indent=0) + "\n")


if __name__ == "__main__":
    _record()
