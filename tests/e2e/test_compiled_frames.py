"""The timer misses no frame that compiling takes away: such code never meets ``sql`` (ADR 0063).

What a module imports is checked in ``tests/tidy/test_compiled.py``; here, what it is handed.
"""

import re
import sys
from pathlib import Path

import psycopg
import pytest

from nodedb.runtime.version import is_compiled
from tests.lib.compiled_files import COMPILED
from tests.lib.node_process import running

pytestmark = pytest.mark.skipif(is_compiled(), reason="the frames that it looks at are gone")

PROGRAM = (sys.executable, str(Path(__file__).parents[1] / "lib" / "traced_node.py"))
DEFINITIONS = """
    CREATE TABLE parent (id serial PRIMARY KEY, name text UNIQUE DEFERRABLE, amount numeric);
    CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE, body jsonb);
    CREATE INDEX ON parent (lower(name)) WHERE amount > 0;
    CREATE FUNCTION counted() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN UPDATE parent SET amount = amount + 1 WHERE id = NEW.id; RETURN NEW; END';
    CREATE TRIGGER counted AFTER INSERT ON child FOR EACH ROW EXECUTE FUNCTION counted()
"""
STATEMENTS = (
    "INSERT INTO parent (name, amount) SELECT md5(random()::text), i FROM generate_series(1, 20) i",
    "INSERT INTO child SELECT id, to_jsonb(name) FROM parent WHERE id < 4",
    "INSERT INTO parent VALUES (1, 'a', 1) ON CONFLICT (id) DO UPDATE SET amount = 2",
    "SELECT upper(name) FROM parent WHERE id = 2",
    "UPDATE parent SET amount = amount * 2 WHERE id = 2",
    "SELECT sum(amount), count(*) FROM parent WHERE name LIKE 'a%'",
    "SELECT (SELECT name FROM parent p WHERE p.id = c.id) FROM child c ORDER BY 1",
    "SELECT * FROM parent JOIN child USING (id) FOR UPDATE",
    "SELECT nextval('parent_id_seq'), pg_try_advisory_xact_lock(1), pg_advisory_lock(2)",
    "SELECT pg_advisory_unlock(2), pg_blocking_pids(pg_backend_pid()), txid_current()",
    "SELECT pg_total_relation_size('parent'), pg_notify('channel', 'text')",
    "SELECT * FROM pg_locks, pg_stat_database",
    "DELETE FROM parent WHERE id > 10",
    "ANALYZE parent",
)


@pytest.mark.parametrize("groups", [pytest.param("", marks=pytest.mark.slow), "3"])
def test_compiled_code_neither_calls_nor_is_called_by_sql(tmp_path: Path, groups: str) -> None:
    with running(tmp_path / "store", program=PROGRAM, groups=groups) as node:
        with psycopg.connect(node.dsn(), autocommit=True, prepare_threshold=0) as connection:
            connection.execute(DEFINITIONS, prepare=False)
            for statement in STATEMENTS:
                connection.execute(statement)
                connection.execute(statement)  # Now by the fast path, if it has one.
            with connection.transaction():
                connection.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
                for statement in STATEMENTS:
                    connection.execute(statement)
        meetings = dict(re.findall(r"^meets (\S+) by (.*)$", node.log(), re.M))
    fast_path = f"nodedb/session/fast_path/{'routed' if groups else 'local'}.py"
    assert {"nodedb/txn/rows/store.py", fast_path} <= meetings.keys()
    assert not {file: calls for file, calls in meetings.items() if file in COMPILED}
