"""asyncpg, psycopg and JDBC behind one function, which prepares a text once and then executes it.

The function returns the first column or the error as a string, to be compared between servers.
"""

import asyncio
import re
import shutil
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count
from pathlib import Path

import asyncpg
import psycopg
from psycopg.conninfo import conninfo_to_dict

Run = Callable[..., str]
JAR = Path("/usr/share/java/postgresql.jar")
HAS_JDBC = JAR.exists() and shutil.which("javac") is not None


def asyncpg_connector(stack: ExitStack) -> Callable[[str], Run]:
    wait = stack.enter_context(asyncio.Runner()).run

    def connect(dsn: str) -> Run:
        url = "postgresql://{user}@{host}:{port}/{dbname}".format_map(conninfo_to_dict(dsn))
        connection = wait(asyncpg.connect(url))
        stack.callback(lambda: wait(connection.close()))

        def run(text: str, *values: object) -> str:
            try:
                return str([row[0] for row in wait(connection.fetch(text, *values))])
            except asyncpg.PostgresError as error:
                return f"error {error.sqlstate} {error.args[0]}"

        return run

    return connect


def psycopg_connector(stack: ExitStack) -> Callable[[str], Run]:
    def connect(dsn: str) -> Run:
        connection = stack.enter_context(psycopg.connect(dsn, autocommit=True))
        cursor = psycopg.RawCursor(connection)

        def run(text: str, *values: object) -> str:
            try:
                cursor.execute(text, values, prepare=bool(values))
            except psycopg.DatabaseError as error:
                return f"error {error.sqlstate} {error.diag.message_primary}"
            return str([row[0] for row in cursor] if cursor.description else [])

        return run

    return connect


def jdbc_connector(stack: ExitStack) -> Callable[[str], Run]:
    source = Path(__file__).with_name("Prepared.java")
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", JAR, source]
    java = stack.enter_context(
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    )
    numbers = count()

    def connect(dsn: str) -> Run:
        url = "jdbc:postgresql://{host}:{port}/{dbname}?user={user}".format_map(
            conninfo_to_dict(dsn)
        )
        url += f"&prepareThreshold=1&ApplicationName={next(numbers)}"

        def run(text: str, *values: object) -> str:
            typed = [f"{type(value).__name__}\t{as_text(value)}" for value in values]
            print(url, re.sub(r"\$\d", "?", text), *typed, sep="\t", file=java.stdin, flush=True)
            answer = java.stdout.readline()
            assert answer, "the Java program has ended"
            return answer.rstrip()

        return run

    return connect


def as_text(value: object) -> str:
    """Return a value as the text of a literal."""
    return "{" + ",".join(map(str, value)) + "}" if isinstance(value, list) else str(value)


CONNECTORS = {"asyncpg": asyncpg_connector, "psycopg": psycopg_connector, "jdbc": jdbc_connector}
