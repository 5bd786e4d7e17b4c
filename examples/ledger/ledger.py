"""A ledger of accounts that makes each payment exactly once, even if a node fails meanwhile."""

import argparse
import csv
import os
import random
import sys
import time
from collections.abc import Callable
from typing import TypeVar

import psycopg

DEFAULT_URL = "postgresql://nodedb@127.0.0.1:6432/nodedb"
"""For a cluster, name all nodes in LEDGER_URL: ``postgresql://ada@n1:6432,n2:6432,n3:6432/ledger``.

Any node takes any statement, and the driver tries the hosts in order until one answers.
"""

MIGRATIONS = [
    """CREATE TABLE account (
           name text PRIMARY KEY,
           balance bigint NOT NULL CHECK (balance >= 0))""",
    """CREATE TABLE payment (
           id text PRIMARY KEY,
           payer text NOT NULL REFERENCES account,
           payee text NOT NULL REFERENCES account,
           amount bigint NOT NULL CHECK (amount > 0))""",
]
"""To change the schema, add a step at the end. Each database remembers which steps it has had."""

RETRIED = {
    "40001",  # A conflict, or a failed node, has rolled the transaction back.
    "40P01",  # A deadlock has rolled it back.
    "57P01",  # The node is shutting down.
    "57P03",  # The rows have no leader at the moment.
    "40003",  # The transaction may have committed.
    None,  # The connection broke. If that was during COMMIT, the transaction may have committed.
}
ATTEMPTS_MAX = 50

Result = TypeVar("Result")


class Database:
    """A connection that runs transactions until they commit, and moves on when its node fails."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._connection = self._connect()  # Not retried, so a wrong password is reported at once.

    def _connect(self) -> psycopg.Connection:
        # A machine that loses power closes no connection. Only time-outs reveal that it is gone.
        connection = psycopg.connect(
            self._url,
            connect_timeout=5,
            keepalives_idle=5,
            keepalives_interval=5,
            tcp_user_timeout=15_000,
        )
        connection.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
        return connection

    def run(self, work: Callable[..., Result], *arguments: object) -> Result:
        """Call ``work(connection, *arguments)`` in a transaction, and return its result.

        An attempt may commit although its answer is lost, so ``work`` must be idempotent.
        """
        attempt = 0
        while True:
            attempt += 1
            try:
                if self._connection.closed:
                    self._connection = self._connect()
                with self._connection.transaction():
                    return work(self._connection, *arguments)
            except psycopg.OperationalError as error:
                if error.sqlstate not in RETRIED or attempt == ATTEMPTS_MAX:
                    raise
                print(f"retrying after {error.sqlstate or 'a lost connection'}", file=sys.stderr)
                # The pause is random, so that two clients do not collide again and again.
                time.sleep(random.uniform(0, min(0.01 * 2**attempt, 1)))

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()


def migrate(connection: psycopg.Connection) -> None:
    """Apply the missing steps. DDL is transactional, so either all of them take effect or none."""
    # If two programs migrate at once, the second waits for the lock. It must then see what the
    # first has committed, which a snapshot from before the wait would hide.
    connection.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
    connection.execute("SELECT pg_advisory_xact_lock(hashtext('ledger migration'))")
    connection.execute("CREATE TABLE IF NOT EXISTS migration (step int PRIMARY KEY)")
    done = {step for (step,) in connection.execute("SELECT step FROM migration")}
    for step, statement in enumerate(MIGRATIONS, 1):
        if step not in done:
            connection.execute(statement)
            connection.execute("INSERT INTO migration VALUES (%s)", [step])


def open_account(connection: psycopg.Connection, name: str, balance: int) -> None:
    """Open an account, unless it exists."""
    connection.execute(
        "INSERT INTO account VALUES (%s, %s) ON CONFLICT DO NOTHING", [name, balance]
    )


def pay(
    connection: psycopg.Connection, payment_id: str, payer: str, payee: str, amount: int
) -> None:
    """Move money, unless a payment with this id has been made.

    The id commits together with the balances, so it tells a retry whether anything is left to do.
    """
    inserted = connection.execute(
        "INSERT INTO payment VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING",
        [payment_id, payer, payee, amount],
    )
    if inserted.rowcount:
        change = "UPDATE account SET balance = balance + %s WHERE name = %s"
        connection.execute(change, [-amount, payer])
        connection.execute(change, [amount, payee])


def balances(connection: psycopg.Connection) -> dict[str, int]:
    """Return the balance of each account."""
    return dict(connection.execute("SELECT name, balance FROM account ORDER BY name").fetchall())


def main() -> None:
    """Carry out the command line."""
    parser = argparse.ArgumentParser(description=__doc__, epilog="LEDGER_URL names the database.")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("migrate", help="create or update the tables")
    opening = commands.add_parser("open", help="open an account")
    opening.add_argument("name")
    opening.add_argument("balance", type=int)
    commands.add_parser("pay", help="make the payments on standard input: ID,PAYER,PAYEE,AMOUNT")
    commands.add_parser("balances", help="list the accounts")
    options = parser.parse_args()

    database = Database(os.environ.get("LEDGER_URL", DEFAULT_URL))
    match options.command:
        case "migrate":
            database.run(migrate)
        case "open":
            database.run(open_account, options.name, options.balance)
        case "pay":
            for payment_id, payer, payee, amount in filter(None, csv.reader(sys.stdin)):
                database.run(pay, payment_id, payer, payee, int(amount))
        case "balances":
            for name, balance in database.run(balances).items():
                print(name, balance)
    database.close()


if __name__ == "__main__":
    try:
        main()
    except (psycopg.Error, ValueError) as error:
        sys.exit(f"ledger: {error}")
