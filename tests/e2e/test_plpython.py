"""Python functions: values, plpy, and the lifetime of their process."""

import contextlib
import textwrap
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg import Connection, errors

from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess, running

SECONDS = 20


def define(connection: Connection, head: str, body: str) -> None:
    connection.execute(f"CREATE {head} LANGUAGE plpython3u AS $py${textwrap.dedent(body)}$py$")


def block(body: str) -> str:
    return f"DO LANGUAGE plpython3u $py${textwrap.dedent(body)}$py$"


def value(connection: Connection, expression: str) -> Any:
    return connection.execute(f"SELECT {expression}").fetchone()[0]


def has_ended(process_id: int | str) -> bool:
    with contextlib.suppress(OSError):
        return ") Z " in Path(f"/proc/{process_id}/stat").read_text()
    return True


def test_values_there_and_back(connection: Connection) -> None:
    connection.execute("CREATE DOMAIN small AS int CHECK (VALUE < 9)")
    connection.execute("CREATE TYPE bag AS (n numeric, b bytea, d date, grid small[], t bool)")
    define(connection, "FUNCTION seen(x bag) RETURNS text", "return x")
    define(
        connection,
        "FUNCTION made(n int) RETURNS bag[]",
        "return [(1.5, b'a', '2020-02-03', [[1], [n]], [])]",
    )
    expected = {
        "n": Decimal("1.5"),
        "b": b"a",
        "d": "2020-02-03",
        "grid": [[1], [None]],
        "t": False,
    }
    assert value(connection, "seen((made(NULL))[1])") == str(expected)
    with pytest.raises(errors.CheckViolation, match="while creating return value"):
        value(connection, "made(9)")
    define(connection, "FUNCTION twice(t text) RETURNS text", "return t * 2")
    assert value(connection, "length(twice(repeat('é', 1000000)))") == 2_000_000


def test_sets_cursors_and_nested_calls(connection: Connection) -> None:
    define(
        connection,
        "FUNCTION product(n int) RETURNS int",
        "return plpy.execute(f'SELECT product({n - 1}) p')[0]['p'] * n if n else 1",
    )
    define(
        connection,
        "FUNCTION products(top int) RETURNS TABLE (n int, p int)",
        """
        text = 'SELECT n, product(n % 4) p FROM generate_series(1, $1) n'
        yield from plpy.prepare(text, ['int']).cursor([top])
        """,
    )
    assert value(connection, "array[count(*), sum(p)] FROM products(120)") == [120, 300]


def test_subtransactions_and_commits(connection: Connection) -> None:
    connection.execute("CREATE TABLE t (k int PRIMARY KEY)")
    define(
        connection,
        "PROCEDURE fill(OUT told text)",
        """
        add = plpy.prepare('INSERT INTO t VALUES ($1)', ['int'])
        add.execute([1])
        plpy.commit()
        add.execute([2])
        plpy.rollback()
        try:
            with plpy.subtransaction():
                add.execute([3])
                add.execute([1])
        except plpy.spiexceptions.UniqueViolation as error:
            return [f'{error.sqlstate} {error.constraint_name} {add.execute([4]).nrows()}']
        """,
    )
    assert connection.execute("CALL fill(NULL)").fetchall() == [("23505 t_pkey 1",)]
    assert value(connection, "array_agg(k ORDER BY k) FROM t") == [1, 4]


def test_a_trigger(connection: Connection) -> None:
    connection.execute("CREATE TABLE t (k int PRIMARY KEY, note text)")
    define(
        connection,
        "FUNCTION note() RETURNS trigger",
        """
        TD['new']['note'] = ' '.join([TD['event'], *map(plpy.quote_ident, TD['args'])])
        return 'MODIFY' if TD['new']['k'] % 2 else 'SKIP'
        """,
    )
    connection.execute(
        "CREATE TRIGGER n BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION note('user')"
    )
    for key in range(4):
        connection.execute("INSERT INTO t VALUES (%s)", (key,), prepare=True)
    rows = connection.execute("TABLE t ORDER BY k").fetchall()
    assert rows == [(1, 'INSERT "user"'), (3, 'INSERT "user"')]
    with pytest.raises(errors.FeatureNotSupported, match="only be called as triggers"):
        value(connection, "note()")


def test_messages_and_tracebacks(connection: Connection) -> None:
    told = []
    connection.add_notice_handler(lambda n: told.append((n.message_primary, n.message_hint)))
    define(connection, "FUNCTION f() RETURNS int", "plpy.warning('w', hint=1)\nreturn {}['k']")
    with pytest.raises(errors.ExternalRoutineException, match="KeyError: 'k'") as caught:
        value(connection, "f()")
    assert told == [("w", "1")]
    assert caught.value.diag.context.splitlines() == [
        "Traceback (most recent call last):",
        '  PL/Python function "f", line 2, in <module>',
        "    return {}['k']",
        'PL/Python function "f"',
    ]
    with pytest.raises(errors.ExternalRoutineException, match="could not compile"):
        define(connection, "FUNCTION g() RETURNS int", "return (")


def test_the_process_ends_with_its_statement_and_its_dictionaries_go_on(node: NodeProcess) -> None:
    connection = node.connect()
    define(
        connection,
        "FUNCTION count_up() RETURNS int[]",
        """
        import os, socket
        SD['socket'] = socket.socket()
        SD.setdefault('plan', plpy.prepare('SELECT $1 + 1 n', ['int']))
        GD['n'] = GD.setdefault('next', lambda: SD['plan'].execute([GD.get('n', 0)])[0]['n'])()
        return [GD['n'], os.getpid()]
        """,
    )
    for expected in (1, 2, 3):
        count, process_id = value(connection, "count_up()")
        assert count == expected
    wait_for(lambda: has_ended(process_id), SECONDS, "the end of the process")
    assert value(node.connect(), "count_up()")[0] == 1


@pytest.mark.parametrize("work", ["pass", "plpy.execute('SELECT pg_sleep(60)')"])
def test_statement_timeout_cannot_be_caught(connection: Connection, work: str) -> None:
    connection.execute("SET statement_timeout = '500ms'")
    with pytest.raises(errors.QueryCanceled, match="statement timeout"):
        connection.execute(block(f"while True:\n try: {work}\n except BaseException: pass"))
    connection.execute("RESET statement_timeout")
    connection.execute(block("pass"))


def test_threads_start_beside_a_small_node(store: Path) -> None:
    body = """
        import concurrent.futures, threading
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            return len(set(pool.map(threading.Barrier(16).wait, [10] * 16)))
    """
    with running(store, "--memory-bytes", str(1 << 30)) as node:
        connection = node.connect()
        define(connection, "FUNCTION met() RETURNS int", body)
        assert value(connection, "met()") == 16


def test_cancel_and_the_nodes_death_kill_all_that_it_started(store: Path) -> None:
    ids = store.parent / "ids"
    endless = block(f"""
        import os, pathlib, subprocess
        child = subprocess.Popen(['sleep', '600'])
        pathlib.Path('{ids}').write_text(f'{{os.getpid()}} {{child.pid}}')
        sum(range(10**14))
    """)
    with ThreadPoolExecutor() as pool, running(store) as node:
        connection = node.connect()
        for end in (connection.cancel, node.kill):
            ids.write_text("")
            answer = pool.submit(connection.execute, endless)
            wait_for(ids.read_text, SECONDS, "the function")
            assert query(node, "SELECT 1") == [(1,)]
            end()
            assert isinstance(answer.exception(SECONDS), psycopg.OperationalError)
            wait_for(lambda: all(map(has_ended, ids.read_text().split())), SECONDS, "their end")


def test_a_crash_fails_only_its_statement(connection: Connection) -> None:
    connection.execute("CREATE TABLE t (k int)")
    crash = block("import os\nplpy.execute('INSERT INTO t VALUES (1)')\nos.kill(os.getpid(), 9)")
    with pytest.raises(errors.ExternalRoutineException, match="ended unexpectedly"):
        connection.execute(crash)
    define(connection, "FUNCTION size() RETURNS int", "return len(plpy.execute('TABLE t'))")
    assert value(connection, "size()") == 0


def test_it_inherits_no_descriptors(connection: Connection) -> None:
    define(
        connection,
        "FUNCTION opened() RETURNS text[]",
        """
        import glob, os
        paths = filter(os.path.exists, glob.glob('/proc/self/fd/*'))
        return sorted(os.readlink(path).split(':')[0] for path in paths)
        """,
    )
    assert value(connection, "opened()") == [*["/dev/null"] * 3, "pipe", "pipe", "socket"]


@pytest.mark.parametrize(
    "text", [block("pass"), "CREATE FUNCTION f() RETURNS int LANGUAGE plpython3u AS 'pass'"]
)
def test_only_superusers_write_python(connection: Connection, text: str) -> None:
    with pytest.raises(errors.InsufficientPrivilege, match="language"), connection.transaction():
        connection.execute("CREATE ROLE coder; GRANT ALL ON SCHEMA public TO coder; SET ROLE coder")
        connection.execute(text)


def test_fatal_ends_the_session(node: NodeProcess) -> None:
    connection = node.connect()
    with pytest.raises(errors.ExternalRoutineException) as caught:
        connection.execute(block("plpy.fatal('enough')"))
    assert (caught.value.diag.severity, connection.closed) == ("FATAL", True)


def test_a_set_is_computed_as_far_as_it_is_read(connection: Connection) -> None:
    def rows(text: str) -> list[Any]:
        return connection.execute(text).fetchall()

    connection.execute("CREATE SEQUENCE s")
    body = "global n\nwhile True:\n n += 1\n assert n < 13\n yield n"
    define(connection, "FUNCTION above(n int) RETURNS SETOF int IMMUTABLE", body)
    assert rows("SELECT above(0), above(10) LIMIT 2") == [(1, 11), (2, 12)]
    body = """
        for _ in plpy.cursor("SELECT generate_series(1, 5)"):
            yield plpy.execute("SELECT nextval('s') AS n")[0]["n"]"""
    define(connection, "FUNCTION drawn() RETURNS SETOF int", body)
    assert rows("SELECT drawn() LIMIT 2") == [(1,), (2,)]
    assert rows("SELECT drawn()") == [(3,), (4,), (5,), (6,), (7,)]
    body = "with plpy.subtransaction():\n yield 1\n yield 2\nyield 3\nyield 1 / 0"
    define(connection, "FUNCTION failing() RETURNS SETOF int", body)
    assert rows("SELECT failing() LIMIT 3") == [(1,), (2,), (3,)]
    with pytest.raises(errors.ExternalRoutineException, match="error fetching next item"):
        rows("SELECT failing()")
    define(connection, "FUNCTION process() RETURNS int", "import os\nreturn os.getpid()")
    with connection.transaction():
        connection.execute("DECLARE c CURSOR FOR SELECT drawn(), process()")
        ((first, process_id),) = rows("FETCH c")
        assert (first, value(connection, "nextval('s')")) == (8, 9)
        assert rows("FETCH c") == [(10, process_id)]
    wait_for(lambda: has_ended(process_id), SECONDS, "the end of the process")


def test_a_result_describes_itself(connection: Connection) -> None:
    define(
        connection,
        "FUNCTION facts(query text) RETURNS text[]",
        """
        result = plpy.execute(query)
        try:
            columns = result.colnames(), result.coltypes(), result.coltypmods()
        except plpy.Error as error:
            columns = error
        return [result.status(), str(result), str(columns)]
        """,
    )
    assert value(connection, "facts($$SELECT 1 AS n, 'a'::varchar(3) AS t$$)") == [
        "5",
        "<PLyResult status=5 nrows=1 rows=[{'n': 1, 't': 'a'}]>",
        "(['n', 't'], [23, 1043], [-1, 7])",
    ]
    assert value(connection, "facts('SELECT true AS b WHERE false')")[2] == "(['b'], [16], [-1])"
    connection.execute("CREATE TABLE described (n int)")
    assert value(connection, "facts('INSERT INTO described VALUES (1), (2)')") == [
        "7",
        "<PLyResult status=7 nrows=2 rows=[]>",
        "command did not produce a result set",
    ]


@pytest.mark.parametrize("text", ["", "it's", "a\\b'", None])
def test_python_quotes_as_sql_does(connection: Connection, text: str | None) -> None:
    define(
        connection,
        "OR REPLACE FUNCTION quoted(t text) RETURNS text[]",
        "return [None if t is None else plpy.quote_literal(t), plpy.quote_nullable(t)]",
    )
    both = (
        "SELECT quoted(t), array[quote_literal(t), quote_nullable(t)] FROM (SELECT %s::text) s(t)"
    )
    by_python, by_sql = connection.execute(both, (text,)).fetchone()
    assert by_python == by_sql


def test_a_closed_cursor_is_gone_and_its_plan_remains(connection: Connection) -> None:
    define(
        connection,
        "FUNCTION closing() RETURNS SETOF text",
        """
        plan = plpy.prepare('SELECT generate_series(1, 3) AS n')
        cursor = plan.cursor()
        seen = [cursor.fetch(1)[0]['n']]
        cursor.close()
        cursor.close()
        try:
            cursor.fetch(1)
        except ValueError as error:
            seen.append(error)
        try:
            with plpy.subtransaction():
                cursor = plan.cursor()
                plpy.execute('SELECT 1 / 0')
        except plpy.SPIError:
            try:
                cursor.close()
            except ValueError as error:
                seen.append(error)
        return [*seen, plpy.execute('TABLE pg_cursors').nrows(), plan.status(), len(plan.execute())]
        """,
    )
    assert value(connection, "array(SELECT closing())") == [
        "1",
        "fetch from a closed cursor",
        "closing a cursor in an aborted subtransaction",
        *("0", "True", "3"),
    ]


def test_the_conditions_can_be_listed(connection: Connection) -> None:
    define(
        connection,
        "FUNCTION conditions(code text) RETURNS text[]",
        """
        module = plpy.spiexceptions
        return [name for name in dir(module) if getattr(module, name).sqlstate == code]
        """,
    )
    assert value(connection, "conditions('22012')") == ["DivisionByZero"]


def test_python_makes_no_event_trigger(connection: Connection) -> None:
    connection.execute("SET check_function_bodies = off")
    with pytest.raises(errors.FeatureNotSupported, match="cannot return type event_trigger"):
        define(connection, "FUNCTION on_ddl() RETURNS event_trigger", "pass")


def test_too_long_a_result_fails_only_its_statement(connection: Connection) -> None:
    define(connection, "FUNCTION zeros(n int) RETURNS bytea", "return bytes(n)")
    with pytest.raises(errors.ProgramLimitExceeded, match="PL/Python exceed 256 MB"):
        value(connection, f"zeros({256 << 20})")
    assert value(connection, "zeros(2)") == bytes(2)
