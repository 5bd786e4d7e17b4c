"""DuckDB's ``postgres`` extension, which reads by ranges of pages and writes by ``ctid``.

``make test-e2e`` installs it in the folder ``duckdb-client`` of the virtual environment.
"""

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest

from tests.lib.keyed_tables import KEYED_TABLES
from tests.lib.node_process import SqlServer

FOLDER = Path(sys.prefix) / "duckdb-client"
SESSION = Path(__file__).with_name("duckdb_session.py")
Duck = Callable[[str], Any]

pytestmark = pytest.mark.skipif(not (FOLDER / "duckdb").exists(), reason=f"no {FOLDER.name}")


@pytest.fixture(scope="module")
def session() -> Iterator[Duck]:
    command = [sys.executable, "-P", str(SESSION), str(FOLDER)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as process:

        def run(statement: str) -> Any:
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.write(json.dumps(statement) + "\n")
            process.stdin.flush()
            return json.loads(process.stdout.readline())

        yield run


@pytest.fixture
def duck(session: Duck, node: SqlServer) -> Iterator[Duck]:
    """Return what gives a statement's rows or its error's message; the node is ``pg`` there."""
    address = f"host=127.0.0.1 port={node.port} user=nodedb dbname=nodedb"
    assert session(f"ATTACH '{address}' AS pg (TYPE postgres)") == []
    yield session
    session("DETACH pg; RESET pg_pages_per_task; RESET pg_use_text_protocol")


@pytest.mark.parametrize("kind", KEYED_TABLES)
def test_each_row_is_read_once(duck: Duck, observer: psycopg.Connection, kind: str) -> None:
    for count in (3, 3000):
        observer.execute(KEYED_TABLES[kind].statements(count))
        expected = [[n] for n in range(1, count + 1)]
        for step, pages_per_task in (("SELECT", 1000), ("ANALYZE t", 1000), ("SELECT", 2)):
            observer.execute(step)
            duck(f"CALL pg_clear_cache(); SET pg_pages_per_task = {pages_per_task}")
            assert duck("SELECT n FROM pg.t ORDER BY n") == expected
            assert duck("SELECT count(*) FROM pg.t WHERE n > 1") == [[count - 1]]
    pages = "SELECT max(relpages) FROM pg_class WHERE relname IN ('t', 't0')"
    assert observer.execute(pages).fetchall()[0][0] > 4


@pytest.mark.parametrize("protocol", ["binary", "text"])
@pytest.mark.parametrize("kind", KEYED_TABLES)
def test_writes_are_right_or_fail(
    duck: Duck, observer: psycopg.Connection, kind: str, protocol: str
) -> None:
    table, numbers = KEYED_TABLES[kind], range(1, 601)
    observer.execute(table.statements(len(numbers)))
    observer.execute("ANALYZE t")
    duck(f"CALL pg_clear_cache(); SET pg_use_text_protocol = {protocol == 'text'}")
    answers = [
        duck("UPDATE pg.t SET v = n + 1 WHERE n % 3 = 0"),
        duck("DELETE FROM pg.t WHERE n % 2 = 0"),
    ]
    rows = observer.execute("SELECT n, v FROM t ORDER BY n").fetchall()
    if table.has_binary_ctids:
        assert answers == [[[200]], [[300]]]
        assert rows == [(n, 0 if n % 3 else n + 1) for n in numbers if n % 2]
    else:
        assert all(isinstance(answer, str) for answer in answers), answers
        assert protocol == "text" or all("binary format" in answer for answer in answers)
        assert rows == [(n, 0) for n in numbers]
