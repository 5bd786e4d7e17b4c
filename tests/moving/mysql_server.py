"""A MariaDB or MySQL server of a test's own, on a free port of this machine."""

import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pymysql
import pytest

from nodedb.cli.free_ports import free_port

START_SECONDS = 120
MYSQL_FOLDER = "NODEDB_TEST_MYSQL_BIN"
"""Names the folder with MySQL's own mysqld and mysqldump, which cannot stand beside MariaDB's."""


@dataclass(frozen=True)
class MysqlServer:
    port: int
    dump_program: str
    process: subprocess.Popen

    def connect(self, database: str | None = None) -> pymysql.Connection:
        return pymysql.connect(
            host="127.0.0.1",
            port=self.port,
            user="root",
            database=database,
            autocommit=True,
            init_command="SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES'",
            client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS,
        )

    def url(self, database: str) -> str:
        return f"mysql://root@127.0.0.1:{self.port}/{database}"

    @property
    def _address(self) -> list[str]:
        return ["--no-defaults", "-h", "127.0.0.1", "-P", str(self.port), "-u", "root"]

    def run_script(self, database: str, script: bytes) -> str:
        """Run a script in a new database with the server's client; returns the one it ends in."""
        client = self.dump_program.removesuffix("dump").rstrip("-")
        start = f"CREATE DATABASE {database}; USE {database}; SET time_zone = '+00:00';\n"
        printed = subprocess.check_output(
            [client, *self._address, "--default-character-set=utf8mb4"],
            input=start.encode() + script + b"\nSELECT database();",
        )
        return printed.splitlines()[-1].decode()

    def dump(self, path: Path, *arguments: str) -> Path:
        with path.open("wb") as file:
            subprocess.run([self.dump_program, *self._address, *arguments], stdout=file, check=True)
        return path


def _programs(kind: str, data: Path) -> tuple[list[str], list[str], str]:
    """Return the commands that make a store and serve it, and the dump program."""
    common = ["--no-defaults", f"--datadir={data}", *(["--user=root"] if os.getuid() == 0 else [])]
    if kind == "mysql":
        folder = os.environ.get(MYSQL_FOLDER) or pytest.skip(f"{MYSQL_FOLDER} is not set")
        server = [f"{folder}/mysqld", *common]
        return [*server, "--initialize-insecure"], [*server, "--mysqlx=0"], f"{folder}/mysqldump"
    path = f"{os.environ['PATH']}:/usr/sbin"
    names = ("mariadb-install-db", "mariadbd", "mariadb-dump")
    install, server, dump = (shutil.which(name, path=path) for name in names)
    if not (install and server and dump):
        pytest.skip("MariaDB is not installed")
    return [install, *common, "--auth-root-authentication-method=normal"], [server, *common], dump


@contextlib.contextmanager
def mysql_server(kind: str, folder: Path, port: int = 0) -> Iterator[MysqlServer]:
    install, serve, dump = _programs(kind, folder / "data")
    port = port or free_port()
    options = [f"--port={port}", "--bind-address=127.0.0.1", f"--socket={folder}/socket"]
    options += ["--character-set-server=utf8mb4", "--innodb-flush-log-at-trx-commit=0"]
    with (folder / "server.log").open("wb") as log:
        subprocess.run(install, stdout=log, stderr=log, check=True)
        process = subprocess.Popen([*serve, *options, "--skip-log-bin"], stdout=log, stderr=log)
    try:
        server = MysqlServer(port, dump, process)
        deadline = time.monotonic() + START_SECONDS
        while True:
            with contextlib.suppress(pymysql.OperationalError):
                server.connect().close()
                break
            assert process.poll() is None, (folder / "server.log").read_text()
            assert time.monotonic() < deadline, f"{kind} did not start"
            time.sleep(0.1)
        yield server
    finally:
        process.kill()
        process.wait()
