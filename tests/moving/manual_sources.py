"""Serves the two databases that docs/tasks/moving.md imports, at the given ports, until ended."""

import signal
import sys
import tempfile
from pathlib import Path

from bench import servers
from tests.moving.mysql_server import mysql_server


def main(postgresql_port: int, mysql_port: int) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    servers.free_port = lambda: postgresql_port
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        with (
            servers.postgresql(Path(name, "postgresql")) as postgresql,
            mysql_server("mariadb", Path(name), mysql_port) as mariadb,
        ):
            with postgresql.connect() as connection:
                connection.execute("CREATE ROLE farmer LOGIN")
                connection.execute("CREATE DATABASE farm OWNER farmer")
            with mariadb.connect() as connection, connection.cursor() as cursor:
                cursor.execute("CREATE DATABASE blog")
                cursor.execute("CREATE TABLE blog.post (id serial, title text)")
            print("ready", flush=True)
            signal.pause()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
