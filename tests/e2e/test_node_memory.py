"""A node under a memory limit refuses what does not fit (53200) and goes on for everybody."""

import contextlib
import resource
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from tests.lib.node_process import NodeProcess, running

KIB = 1 << 10
MIB = 1 << 20
DATA_BYTES = 220 * MIB
"""A node that has just started has some 95 MiB."""
ROWS = "SELECT g, 'some text of this row' FROM generate_series(1, {}) g"


@contextlib.contextmanager
def limited(byte_count: int, kind: int = resource.RLIMIT_DATA) -> Iterator[None]:
    """Have processes that are started meanwhile begin with a limit, as by ``ulimit -d``."""
    soft, hard = resource.getrlimit(kind)
    resource.setrlimit(kind, (byte_count, hard))
    try:
        yield
    finally:
        resource.setrlimit(kind, (soft, hard))


@contextlib.contextmanager
def limited_node(directory: Path, data_bytes: int, *flags: str) -> Iterator[NodeProcess]:
    with contextlib.ExitStack() as stack:
        with limited(data_bytes):
            node = stack.enter_context(running(directory / "store", *flags))
        yield node


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with limited_node(tmp_path_factory.mktemp("small"), DATA_BYTES) as node:
        yield node


def check_goes_on(node: NodeProcess, connection: psycopg.Connection, table: str) -> None:
    """The session that was refused goes on, nothing is half there, and others write."""
    assert connection.execute(f"SELECT count(*) FROM {table}").fetchone() == (0,)
    connection.execute(f"INSERT INTO {table} {ROWS.format(1000)}")
    with node.connect() as other:
        other.execute(f"INSERT INTO {table} {ROWS.format(1000)}")
        assert other.execute(f"SELECT count(*) FROM {table}").fetchone() == (2000,)


def test_a_transaction_may_be_larger_than_the_memory(small: NodeProcess) -> None:
    count = DATA_BYTES // 1500
    insert = "INSERT INTO large SELECT g, repeat(%s, 1500) FROM generate_series(1, %s::int) g"
    with small.connect() as connection:
        connection.execute("CREATE TABLE large (g int, x text)")
        with connection.transaction():
            connection.execute(insert, ("x", count))
            with connection.transaction(force_rollback=True):
                connection.execute(insert, ("y", count // 4))
            assert connection.execute("DELETE FROM large WHERE g % 1000 = 0").rowcount
        found = connection.execute("SELECT count(*), max(left(x, 1)) FROM large").fetchone()
        assert found == (count - count // 1000, "x")


def test_all_open_transactions_share_the_memory(small: NodeProcess) -> None:
    """Each of them would fit by itself."""
    with small.connect() as first:
        first.execute("CREATE TABLE shared (g int, x text)")
        with contextlib.ExitStack() as stack:
            others = [stack.enter_context(small.connect(autocommit=False)) for _ in range(12)]
            stored = 0
            with pytest.raises(psycopg.errors.OutOfMemory):
                for other in others:
                    other.execute(f"INSERT INTO shared {ROWS.format(100_000)}")
                    stored += 1
            assert stored > 0
            assert first.execute("SELECT 1").fetchone() == (1,)
            for other in others:
                other.rollback()
        check_goes_on(small, first, "shared")


UNASKED = {
    "replace": "SELECT length(replace(repeat('x', 10000000), 'x', repeat('y', 100)))",
    "format": "SELECT length(format('%900000000s', 'x'))",
    "string_agg": "SELECT length(string_agg(repeat('x', 1000000), '')) FROM generate_series(1, 900)",
    "||": "SELECT length(r || r || r || r) FROM (SELECT repeat('x', 40000000) OFFSET 0) s (r)",
}
"""What is too large for the process, and does not say so before."""


@pytest.mark.parametrize("name", UNASKED)
def test_one_statement_is_out_of_memory_and_no_other(small: NodeProcess, name: str) -> None:
    with small.connect(autocommit=False) as connection, small.connect() as other:
        connection.execute("SET LOCAL query_memory_limit = '10GB'")
        connection.execute("CREATE TABLE kept (v int)")
        connection.execute("INSERT INTO kept VALUES (1)")
        connection.execute("SAVEPOINT s")
        with pytest.raises(psycopg.errors.OutOfMemory) as caught:
            connection.execute(UNASKED[name])
        assert caught.value.diag.message_primary == "out of memory"
        with pytest.raises(psycopg.errors.InFailedSqlTransaction):
            connection.execute("SELECT 1")
        assert other.execute("SELECT 1").fetchone() == (1,)
        connection.execute("ROLLBACK TO s")
        assert connection.execute("SELECT * FROM kept").fetchall() == [(1,)]
        connection.rollback()


LONG_TEXTS = {
    "list": "SELECT 1 IN ({})",
    "body": "CREATE FUNCTION long() RETURNS bool LANGUAGE sql AS 'SELECT 1 IN ({})'",
    "dynamic": "DO $$ BEGIN EXECUTE 'SELECT 1 IN ({})'; END $$",
}
"""What takes the memory by many small objects, up to the last byte if nobody stops it."""


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", LONG_TEXTS)
def test_a_text_that_cannot_be_held_is_refused(tmp_path: Path, name: str) -> None:
    text = LONG_TEXTS[name].format(", ".join(map(str, range(1_000_000))))
    with limited_node(tmp_path, DATA_BYTES) as node, node.connect() as connection:
        connection.execute("CREATE TABLE t (g int, x text)")
        with pytest.raises(psycopg.errors.OutOfMemory) as caught:
            connection.execute(text)
        # Nothing is suspended amid a change of the catalog: there the system refuses.
        assert name == "body" or "the node has" in str(caught.value.diag.message_detail)
        check_goes_on(node, connection, "t")


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_900_000_rows_under_a_limit_of_420_megabytes(tmp_path: Path) -> None:
    """They fit; what follows may not, and is refused.

    The small test is ``test_a_transaction_may_be_larger_than_the_memory``.
    """
    with limited_node(tmp_path, 420_000 * KIB) as node, node.connect() as connection:
        connection.execute("CREATE TABLE t (g int, x text)")
        connection.execute(f"INSERT INTO t {ROWS.format(900_000)}")
        assert connection.execute("SELECT count(*), sum(g) FROM t").fetchone() == (
            900_000,
            900_000 * 900_001 // 2,
        )
        with contextlib.suppress(psycopg.errors.OutOfMemory):
            connection.execute("UPDATE t SET x = x || 'y'")
        assert connection.execute("SELECT count(*), min(x) = max(x) FROM t").fetchone() == (
            900_000,
            True,
        )


def test_an_operator_says_how_much_a_node_may_take(tmp_path: Path) -> None:
    flags = ("--memory-bytes", str(200 * MIB))
    with running(tmp_path / "store", *flags) as node, node.connect() as connection:
        connection.execute("CREATE TABLE t (g int, x text); SET query_memory_limit = '10GB'")
        with pytest.raises(psycopg.errors.OutOfMemory):
            connection.execute(UNASKED["||"])
        check_goes_on(node, connection, "t")


def test_a_limited_address_space_has_room_for_the_data_file(tmp_path: Path) -> None:
    """As by ``ulimit -v``: the data file reserves a terabyte elsewhere."""
    with contextlib.ExitStack() as stack:
        with limited(4 << 30, resource.RLIMIT_AS):
            node = stack.enter_context(running(tmp_path / "store"))
        with node.connect() as connection:
            connection.execute("CREATE TABLE t (g int, x text)")
            check_goes_on(node, connection, "t")


LIMIT_WAYS = {
    "INSERT": "INSERT INTO t (x) SELECT repeat('x', 100) FROM generate_series(1, 20000)",
    "UPDATE": "UPDATE filled SET x = x || 'y'",
    "DELETE": "DELETE FROM filled",
    "CREATE TABLE AS": "CREATE TABLE made AS SELECT * FROM filled",
    "COPY": "",
    "single rows": "",
    "savepoints": "",
}


@pytest.fixture(scope="module", params=["", "3"], ids=["one group", "three groups"])
def node(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("limits") / "store", groups=request.param) as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE t (id serial PRIMARY KEY, x text)")
            connection.execute("CREATE TABLE filled (id int PRIMARY KEY, x text)")
            connection.execute(
                "INSERT INTO filled SELECT g, repeat('x', 100) FROM generate_series(1, 12000) g"
            )
        yield node


@pytest.mark.sample(7)
@pytest.mark.parametrize("way", LIMIT_WAYS)
def test_max_transaction_bytes_holds(node: NodeProcess, way: str) -> None:
    with node.connect(autocommit=False) as connection:
        connection.execute("SET LOCAL max_transaction_bytes = '128kB'")
        with pytest.raises(psycopg.errors.OutOfMemory) as caught:
            write_in(connection, way)
        assert f"limited to {128 * KIB} bytes" in str(caught.value.diag.message_detail)
        assert "max_transaction_bytes" in str(caught.value.diag.message_hint)
        connection.rollback()
        assert connection.execute("SHOW max_transaction_bytes").fetchone() != ("128kB",)
        counted = connection.execute(
            "SELECT (SELECT count(*) FROM t), count(*), max(x) FROM filled"
        ).fetchone()
        assert counted == (0, 12000, "x" * 100)


def write_in(connection: psycopg.Connection, way: str) -> None:
    if way == "COPY":
        with connection.cursor().copy("COPY t (x) FROM STDIN") as copy:
            for _ in range(5000):
                copy.write_row(("x" * 100,))
    elif way == "single rows":
        for _ in range(50):
            connection.execute("INSERT INTO t (x) VALUES (%s)", ("x" * 8000,))
    elif way == "savepoints":
        for number in range(50):
            connection.execute(f"SAVEPOINT s{number}")
            connection.execute("INSERT INTO t (x) VALUES (repeat('x', 8000))")
            if number % 2:
                connection.execute(f"RELEASE s{number}")
    else:
        connection.execute(LIMIT_WAYS[way])


def test_what_a_savepoint_undoes_does_not_count(node: NodeProcess) -> None:
    with node.connect(autocommit=False) as connection:
        connection.execute("SET LOCAL max_transaction_bytes = '128kB'")
        for _ in range(30):
            connection.execute("SAVEPOINT s")
            connection.execute("INSERT INTO t (x) VALUES (repeat('x', 8000))")
            connection.execute("ROLLBACK TO s")
        connection.rollback()


def test_only_a_superuser_raises_the_limit(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute("CREATE ROLE clerk LOGIN")
    with (
        node.connect(user="clerk") as clerk,
        pytest.raises(psycopg.errors.InsufficientPrivilege),
    ):
        clerk.execute("SET max_transaction_bytes = '2GB'")


def test_threads_take_no_more_memory_under_a_wide_stack_limit(tmp_path: Path) -> None:
    """A process that has run a node passes such a limit on."""
    with (
        limited(100 * MIB, resource.RLIMIT_STACK),
        running(tmp_path / "store", "--memory-bytes", str(256 * MIB)) as node,
        node.connect() as connection,
    ):
        length = connection.execute("SELECT length(repeat('x', 24 << 20))").fetchone()
        assert length == (24 * MIB,)
