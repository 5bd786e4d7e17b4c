"""``nodedb sql`` on a real node, beside psql where that is installed."""

import json
import os
import pty
import select
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest

from nodedb.cli.main import main
from tests.e2e.test_process import wait_until
from tests.lib.node_process import NODEDB, PSQL, NodeProcess, running

SETUP = """
CREATE TABLE account (id int PRIMARY KEY, name text NOT NULL DEFAULT 'x', balance numeric(10,2));
CREATE UNIQUE INDEX account_name ON account (name);
INSERT INTO account VALUES (1, 'alice', 10.50), (2, E'two\\nlines', -3), (30, '日本', NULL);
"""


def url_of(node: NodeProcess) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def run_sql(
    node: NodeProcess, *arguments: str, script: str | None = None, url: str | None = None
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [NODEDB, "sql", "--url", url or url_of(node), *arguments],
        input="" if script is None else script,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


@pytest.fixture
def accounts(node: NodeProcess) -> NodeProcess:
    done = run_sql(node, script=SETUP)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == "CREATE TABLE\nCREATE INDEX\nINSERT 0 3\n"
    return node


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "statement",
    [
        "SELECT * FROM account ORDER BY id",
        "SELECT 1 WHERE false",
        "SELECT",
        "SELECT NULL AS nothing, true AS yes, interval '1 month 2 days' AS i, ARRAY[1,2] AS a",
        "SELECT now()::date - now()::date AS zero, 1.50::numeric AS n, 'x'::bytea AS b",
        "SELECT E'a\\nbb\\nc' AS \"three lines\", E'1\\n2' AS two, 5 AS n",
        "UPDATE account SET balance = balance WHERE id < 3",
        "BEGIN",
        "SHOW server_version",
        "COPY account TO STDOUT",
    ],
)
def test_it_prints_what_psql_prints(
    accounts: NodeProcess, needs_psql: None, statement: str
) -> None:
    ours = run_sql(accounts, "-c", statement)
    assert (ours.returncode, ours.stderr) == (0, "")
    assert ours.stdout == accounts.psql("-c", statement).stdout


def test_expanded_is_what_psql_prints(accounts: NodeProcess, needs_psql: None) -> None:
    for query in (
        "SELECT * FROM account ORDER BY id;\n",
        "SELECT 1 AS a_rather_long_column_name;\n",
        "SELECT 1 AS n FROM account WHERE false;\n",
    ):
        ours = run_sql(accounts, script=f"\\x\n{query}")
        theirs = accounts.psql(script=f"\\x\n{query}")
        assert ours.stdout == theirs.stdout, query


TEXTS = r"""
SELECT E'a\tb\rc\x01\x1b[31m\x7f' AS x, E'\u0085\u009b31m' AS c1, 'y' AS y;
SELECT '👨\u200d👩\u200d👧' AS family, 'क\u200dष' AS joiner, E'e\u0301' AS combining, '日本' AS wide;
SELECT 1 AS "a\tb", 2 AS "\x1b[31mred", 3 AS "two\nlines", 4 AS "c\rd";
SELECT 'NaN'::float8 AS f, 'Infinity'::numeric AS n, 123456789012345678901234567890 AS big;
SELECT '\x00ff'::bytea AS b, ARRAY['a,b', NULL, E'q"\\'] AS a, date '2020-01-02' AS d;
SELECT E'one\ntwo\tx\n' AS a, NULL AS b, '\.' AS c, 'say "hi"' AS d, ' lead' AS e;
SELECT E'\u200e\u2028\u00a0\u3000\u00ad\ufeff' AS marks, E'\t' AS tab, E'12345678\t9' AS tabs, 1 AS tab;
"""


@pytest.mark.parametrize("form", ["aligned", "expanded", "csv"])
def test_texts_stay_texts_as_psql_prints_them(
    node: NodeProcess, needs_psql: None, form: str
) -> None:
    # Headings have no escapes: the characters themselves are in them.
    script = TEXTS
    for escape, character in (
        ('a\\tb"', 'a\tb"'),
        ('"\\x1b', '"\x1b'),
        ("o\\nl", "o\nl"),
        ('c\\rd"', 'c\rd"'),
    ):
        assert escape in script
        script = script.replace(escape, character)
    script = ("\\x on\n" if form == "expanded" else "") + script
    flags = {"csv": (["--format", "csv"], ["--csv"])}.get(form, ([], []))
    ours = subprocess.run(
        [NODEDB, "sql", "--url", url_of(node), *flags[0]],
        input=script.encode(),
        capture_output=True,
        timeout=60,
        check=False,
    )
    assert PSQL is not None
    theirs = subprocess.run(
        [PSQL, "-X", node.dsn(), *flags[1]],
        input=script.encode(),
        capture_output=True,
        timeout=60,
        check=False,
        env=os.environ | {"LC_ALL": "C.UTF-8"},
    )
    assert (ours.returncode, ours.stderr, theirs.stderr) == (0, b"", b"")
    assert ours.stdout == theirs.stdout


def test_errors_are_shown_as_psql_shows_them(accounts: NodeProcess, needs_psql: None) -> None:
    assert PSQL is not None
    for statement in (
        "SELECT nosuch FROM account",
        "SELECT 1,\n  2 +\n  nosuch()",
        "INSERT INTO account VALUES (1, 'again')",
        "SELEC 1",
    ):
        ours = run_sql(accounts, "-c", statement)
        theirs = accounts.psql("-c", statement, check=False)
        assert ours.returncode == 1
        assert ours.stderr == theirs.stderr


def test_a_script_stops_at_its_first_error_and_says_where(
    accounts: NodeProcess, tmp_path: Path
) -> None:
    script = tmp_path / "script.sql"
    script.write_text("SELECT 1;\n\nSELECT\n  nosuch;\nDELETE FROM account;\n")
    done = run_sql(accounts, "-f", str(script))
    assert done.returncode == 1
    assert done.stderr.startswith(f'{script}:4: ERROR:  column "nosuch" does not exist\n')
    assert run_sql(accounts, "-c", "SELECT count(*) FROM account").stdout.split()[2] == "3"
    missing = run_sql(accounts, "-f", str(tmp_path / "missing.sql"))
    assert (missing.returncode, missing.stderr) == (
        1,
        f"nodedb: {tmp_path}/missing.sql: No such file or directory\n",
    )


def test_scripts_with_data_and_commands(accounts: NodeProcess, tmp_path: Path) -> None:
    included = tmp_path / "included.sql"
    included.write_text("SELECT 'included';")
    script = (
        "COPY account FROM STDIN;\n40\tcopied;\t1\n50\ttoo\t\\N\n\\.\n"
        f"\\i {included}\n\\timing on\nSELECT count(*) FROM account\n"
    )
    done = run_sql(accounts, script=script)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("COPY 2\n")
    assert "included" in done.stdout
    assert "     5\n" in done.stdout
    assert "Time: " in done.stdout
    stopped = run_sql(accounts, script="\\q\nSELECT nosuch;")
    assert (stopped.returncode, stopped.stdout) == (0, "")


def test_formats(accounts: NodeProcess) -> None:
    query = "SELECT id, name, balance FROM account WHERE id <> 2 ORDER BY id"
    rows = json.loads(run_sql(accounts, "--format", "json", "-c", query).stdout)
    assert rows == [
        {"id": 1, "name": "alice", "balance": 10.5},
        {"id": 30, "name": "日本", "balance": None},
    ]
    csv = run_sql(accounts, "--format", "csv", "-c", query).stdout
    assert csv == "id,name,balance\n1,alice,10.50\n30,日本,\n"


def test_lists(accounts: NodeProcess) -> None:
    run_sql(accounts, "-c", "CREATE VIEW rich AS SELECT * FROM account WHERE balance > 100")
    tables = run_sql(accounts, script="\\dt").stdout
    assert "account" in tables
    assert "rich" not in tables
    assert "pg_class" not in tables
    described = run_sql(accounts, script="\\d account").stdout
    assert 'Table "public.account"' in described
    assert "numeric(10,2)" in described
    assert '"account_pkey" PRIMARY KEY, btree (id)' in described
    assert '"account_name" UNIQUE, btree (name)' in described
    assert "rich" in run_sql(accounts, script="\\dv r*").stdout
    for command in (
        "\\l",
        "\\dn",
        "\\du",
        "\\di",
        "\\d",
        "\\conninfo",
        "\\?",
        "\\d pg_catalog.pg_class",
    ):
        done = run_sql(accounts, script=command)
        assert (done.returncode, done.stderr) == (0, ""), command
        assert done.stdout, command
    unknown = run_sql(accounts, script="\\nosuch")
    assert (unknown.returncode, unknown.stderr) == (
        1,
        "invalid command \\nosuch\nTry \\? for help.\n",
    )
    nothing = run_sql(accounts, script="\\d no'such\\")
    assert nothing.stderr == 'Did not find any relation named "no\'such\\".\n'


def test_notices_and_notifications(node: NodeProcess) -> None:
    done = run_sql(node, script="DROP TABLE IF EXISTS nosuch; LISTEN c; NOTIFY c, 'hello'")
    assert 'NOTICE:  table "nosuch" does not exist, skipping' in done.stderr
    assert 'Asynchronous notification "c" with payload "hello" received' in done.stdout


def test_no_connection(node: NodeProcess) -> None:
    done = run_sql(node, "-c", "SELECT 1", url="postgresql://127.0.0.1:1/nodedb")
    assert done.returncode == 2
    assert done.stderr == "nodedb: could not connect: 127.0.0.1:1: Connection refused\n"
    # The next host of the list is tried.
    both = f"postgresql://127.0.0.1:1,{node.host}:{node.port}/nodedb"
    assert run_sql(node, "-c", "SELECT 1", url=both).returncode == 0
    bad = run_sql(node, "-c", "SELECT 1", url="postgresql://x:y/z")
    assert (bad.returncode, "HOST:PORT" in bad.stderr) == (2, True)
    database = run_sql(node, "-c", "SELECT 1", url=url_of(node) + "x")
    assert (database.returncode, database.stderr) == (
        1,
        'nodedb: database "nodedbx" does not exist\n',
    )


def test_passwords(store: Path) -> None:
    with running(store, insecure=False) as node:
        password = (store / "initial-password").read_text().strip()
        none = run_sql(node, "-c", "SELECT 1")
        assert none.returncode == 2
        assert "asks for the password" in none.stderr
        wrong = run_sql(
            node, "-c", "SELECT 1", url=f"postgresql://nodedb:no@{node.host}:{node.port}/nodedb"
        )
        assert (wrong.returncode, "password authentication failed" in wrong.stderr) == (1, True)
        right = f"postgresql://nodedb:{password}@{node.host}:{node.port}/nodedb"
        assert run_sql(node, "-c", "SELECT 1", url=right).returncode == 0


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "password", ["tab\there", "\u05d0b", "\u00adsoft", "zero\u200bwidth", "\u2460"]
)
def test_passwords_that_saslprep_changes_or_prohibits(guarded: NodeProcess, password: str) -> None:
    with guarded.connect(password="root") as connection:
        connection.execute('DROP ROLE IF EXISTS "odd\tname"')
        connection.execute(f"CREATE ROLE \"odd\tname\" LOGIN PASSWORD '{password}'")
    for given, status in ((password, 0), ("other\t", 1)):
        user, secret = quote("odd\tname"), quote(given)
        url = f"postgresql://{user}:{secret}@{guarded.host}:{guarded.port}/nodedb"
        done = run_sql(guarded, "-c", "SELECT 1", url=url)
        assert done.returncode == status, done.stderr
        assert "Traceback" not in done.stderr


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("guarded")
    file = directory / "password"
    file.write_text("root")
    flags = ("--superuser-password-file", str(file))
    with running(directory / "store", *flags, insecure=False) as node:
        yield node


def test_interrupting_a_script_cancels_its_statement(node: NodeProcess) -> None:
    process = subprocess.Popen(
        [NODEDB, "sql", "--url", url_of(node), "-c", "SELECT pg_sleep(60)"],
        stderr=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    with node.connect() as watcher:
        wait_until(
            lambda: (
                watcher.execute(
                    "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' "
                    "AND query = 'SELECT pg_sleep(60)'"
                ).fetchone()
                == (1,)
            ),
            "the query runs",
        )
    os.kill(process.pid, signal.SIGINT)
    _, errors = process.communicate(timeout=20)
    assert process.returncode == 1
    assert errors == "ERROR:  canceling statement due to user request\n"


class Terminal:
    """``nodedb sql`` at a pseudo terminal."""

    def __init__(self, node: NodeProcess, home: Path) -> None:
        environment = os.environ | {
            "HOME": str(home),
            "TERM": "xterm",
            "PROMPT_TOOLKIT_NO_CPR": "1",
        }
        self._master, slave = pty.openpty()
        self._process = subprocess.Popen(
            [NODEDB, "sql", "--url", url_of(node)],
            stdin=slave,
            stdout=slave,
            stderr=slave,
            env=environment,
            start_new_session=True,
        )
        os.close(slave)
        self.shown = ""

    def type(self, text: str) -> None:
        os.write(self._master, text.encode())

    def wait_for(self, text: str, seconds: float = 20.0) -> None:
        """Read until a text is shown, then forget everything up to it."""
        deadline = time.monotonic() + seconds
        while text not in self.shown:
            left = deadline - time.monotonic()
            readable, _, _ = select.select([self._master], [], [], max(left, 0))
            assert readable, f"not shown: {text!r} in {self.shown!r}"
            self.shown += os.read(self._master, 65536).decode(errors="replace")
        self.shown = self.shown.partition(text)[2]

    def wait_end(self) -> int:
        deadline = time.monotonic() + 20
        while self._process.poll() is None and time.monotonic() < deadline:
            readable, _, _ = select.select([self._master], [], [], 0.1)
            if readable:
                try:
                    os.read(self._master, 65536)
                except OSError:
                    break
        return self._process.wait(5)

    def close(self) -> None:
        if self._process.poll() is None:
            self._process.kill()
            self._process.wait()
        os.close(self._master)


def test_at_a_terminal(accounts: NodeProcess, tmp_path: Path) -> None:
    terminal = Terminal(accounts, tmp_path)
    try:
        terminal.wait_for("nodedb=>")
        # A statement over two lines runs at its semicolon.
        terminal.type("SELECT name\r")
        terminal.wait_for("nodedb->")
        terminal.type("FROM account WHERE id = 1;\r")
        terminal.wait_for("alice")
        terminal.wait_for("nodedb=>")
        # Tab completes the only table that begins so.
        terminal.type("SELECT count(*) FROM acco\t")
        terminal.wait_for("unt")
        terminal.type(";\r")
        terminal.wait_for("(1 row)")
        terminal.wait_for("nodedb=>")
        terminal.type("BEGIN;\r")
        terminal.wait_for("nodedb=*>")
        terminal.type("SELECT nosuch;\r")
        terminal.wait_for("ERROR")
        terminal.wait_for("nodedb=!>")
        terminal.type("ROLLBACK;\r")
        terminal.wait_for("nodedb=>")
        # Ctrl-C ends the statement, not the shell.
        terminal.type("SELECT pg_sleep(60);\r")
        with accounts.connect() as watcher:
            wait_until(
                lambda: (
                    watcher.execute(
                        "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' "
                        "AND query = 'SELECT pg_sleep(60)'"
                    ).fetchone()
                    == (1,)
                ),
                "the query runs",
            )
        os.kill(terminal._process.pid, signal.SIGINT)
        terminal.wait_for("canceling statement due to user request")
        terminal.wait_for("nodedb=>")
        terminal.type("\\q\r")
        assert terminal.wait_end() == 0
    finally:
        terminal.close()
    history = tmp_path / ".nodedb_history"
    assert "FROM account WHERE id = 1;" in history.read_text()
    assert history.stat().st_mode & 0o077 == 0


def test_the_database_by_argument_or_flag(node: NodeProcess, capsys, monkeypatch) -> None:
    url = url_of(node)
    other = url.removesuffix("nodedb") + "template1"
    monkeypatch.setenv("NODEDB_URL", url)
    for words in ([other], ["-d", other], [url, "-d", "template1"], ["template1"]):
        assert main(["sql", *words, "--format=csv", "-c", "SELECT current_database()"]) == 0
        assert capsys.readouterr().out == "current_database\ntemplate1\n"
    assert main(["sql", url, "--url", other]) == 2
    assert "at most one URL" in capsys.readouterr().err


def test_connecting_anew(node: NodeProcess) -> None:
    script = f"""
        CREATE DATABASE "Two words"; CREATE ROLE visitor LOGIN;
        \\c "Two words"
        \\c - visitor
        SELECT current_user || ' in ' || current_database();
        \\connect {url_of(node)}
        DROP DATABASE "Two words" WITH (FORCE); DROP ROLE visitor;
        \\c missing
        SELECT 'not reached';
    """
    done = run_sql(node, script=script)
    assert 'You are now connected to database "Two words" as user "nodedb".' in done.stdout
    assert "visitor in Two words" in done.stdout
    assert done.stdout.endswith("DROP ROLE\n")
    assert done.returncode == 1
    assert 'database "missing" does not exist\nPrevious connection kept' in done.stderr


def test_functions_are_listed_as_by_psql(node: NodeProcess, needs_psql: None) -> None:
    with node.connect() as connection:
        connection.execute("CREATE FUNCTION twice(n int = 1) RETURNS int RETURN 2 * n")
        connection.execute("CREATE PROCEDURE idle() LANGUAGE sql AS 'SELECT 1'")
    words = [f"-c\\df {pattern}" for pattern in ("", "tw*", "public.idle", "none", "initcap")]
    theirs = subprocess.check_output([PSQL, "-X", url_of(node), *words], text=True, timeout=60)
    assert "n integer DEFAULT 1" in theirs
    assert run_sql(node, *words).stdout.split() == theirs.split()


def test_rows_are_copied_to_a_file_and_back(accounts: NodeProcess, tmp_path: Path) -> None:
    path = tmp_path / "it's to copy.csv"
    file = "'" + str(path).replace("'", "''") + "'"
    script = f"""
        \\copy (SELECT * FROM account WHERE name <> ') to ' ORDER BY id) TO {file} csv header;
        CREATE TABLE "from" (LIKE account);
        \\copy "from" (id, name, balance) from {file} (FORMAT csv, HEADER)
        \\copy "from" from stdin\n4\tdora\t\\N\n\\.
        \\copy (TABLE "from" EXCEPT TABLE account) to stdout
    """
    done = run_sql(accounts, script=script)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == "COPY 3\nCREATE TABLE\nCOPY 3\nCOPY 1\n4\tdora\t\\N\n"
    written = 'id,name,balance\n1,alice,10.50\n2,"two\nlines",-3.00\n30,日本,\n'
    assert path.read_bytes() == written.encode()


def test_a_copy_that_cannot_be_done_says_why(node: NodeProcess, tmp_path: Path, capsys) -> None:
    missing, wrong = tmp_path / "missing" / "t.csv", tmp_path / "wrong.csv"
    wrong.write_text("1\nx\n")
    with node.connect() as connection:
        connection.execute("CREATE TABLE t (n int)")
        for arguments, reason in {
            "": "\\copy: arguments required",
            "(SELECT n FROM t)": "\\copy: FROM or TO is missing",
            "t from": "\\copy: the file is missing",
            "t from program 'true'": "\\copy: no programs are run",
            f"t from {missing}": f"{missing}: No such file or directory",
            f"t to {missing}": f"{missing}: No such file or directory",
            f"t from {wrong}": 'ERROR:  invalid input syntax for type integer: "x"',
        }.items():
            assert main(["sql", "--url", url_of(node), "-c", f"\\copy {arguments}"]) == 1
            assert capsys.readouterr().err.startswith(reason)
        assert connection.execute("TABLE t").fetchall() == []


def test_it_tells_where_it_is_connected(node: NodeProcess, capsys) -> None:
    host, port = node.host, node.port
    url = f"postgresql://nodedb@{host}:{port}/template1"
    assert main(["sql", "--url", url, "-c", "\\conninfo"]) == 0
    assert capsys.readouterr().out == (
        'You are connected to database "template1" as user "nodedb" '
        f'on host "{host}" at port "{port}".\n'
    )


def test_the_session_goes_on_after_a_file_has_taken_no_more(
    node: NodeProcess, tmp_path: Path
) -> None:
    path = tmp_path / "pipe"
    os.mkfifo(path)
    terminal = Terminal(node, tmp_path)
    try:
        terminal.wait_for("nodedb=>")
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
            terminal.type(
                f"\\copy (SELECT repeat('x', 999) FROM generate_series(1, 2000)) to {path}\r"
            )
            assert select.select([reader], [], [], 20)[0]
        terminal.wait_for(f"{path}: Broken pipe")
        terminal.wait_for("nodedb=>")
        terminal.type("SELECT 'still' || ' here';\r")
        terminal.wait_for("still here")
    finally:
        terminal.close()
