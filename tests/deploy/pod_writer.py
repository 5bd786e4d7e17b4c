"""The program of the writers' pod. Its clients reconnect, but never repeat a transaction.

It prints ``acknowledged ID`` for each commit, and ``failed`` for a transaction that had begun.
"""

import contextlib
import itertools
import os
import sys
import threading
import time

from nodedb.cli.address import parse_sql_url
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed

PAUSE_SECONDS = 0.3
IDS = itertools.count()


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def write(client: SqlClient, table: str) -> None:
    client.give_up_after(60)
    for number in IDS:
        client.run("BEGIN")
        try:
            client.run(f"INSERT INTO {table} VALUES ({number})")
            time.sleep(PAUSE_SECONDS)
            client.run("COMMIT")
        except (ConnectionFailed, SqlFailed) as error:
            report(f"failed at {time.strftime('%X')} in {table}: {error!r}")
            return
        report(f"acknowledged {number}")
        time.sleep(PAUSE_SECONDS)


def keep_writing(url: str, table: str) -> None:
    while True:
        try:
            with contextlib.closing(SqlClient(parse_sql_url(url))) as client:
                write(client, table)
        except (ConnectionFailed, SqlFailed) as error:
            report(f"reconnecting at {time.strftime('%X')}: {error!r}")
        time.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    for name in ("at_home", "hashed", "hashed"):
        threading.Thread(target=keep_writing, args=(sys.argv[1], name)).start()
