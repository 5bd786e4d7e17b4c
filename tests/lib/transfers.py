"""Transfers between accounts, each with its receipt, on a node that is killed amid them."""

import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor

import psycopg

from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess

ACCOUNTS = 20
CLIENTS = 4
TRANSFERS = 150
_NUMBERS = itertools.count()


def open_accounts(node: NodeProcess) -> None:
    query(node, "CREATE TABLE account (id int PRIMARY KEY, balance int)")
    query(node, "CREATE TABLE receipt (id int PRIMARY KEY, payer int)")
    query(node, f"INSERT INTO account SELECT generate_series(0, {ACCOUNTS}), 0")


def transfer(client: psycopg.Connection) -> int:
    """Have an account pay to the next one; returns the number of the receipt."""
    number = next(_NUMBERS)
    payer = number % ACCOUNTS
    book = "UPDATE account SET balance = balance + %s WHERE id = %s"
    with client.transaction():
        client.execute(book, [-1, payer])
        client.execute(book, [1, payer + 1])
        client.execute("INSERT INTO receipt VALUES (%s, %s)", [number, payer])
    return number


def kill_amid_transfers(node: NodeProcess) -> set[int]:
    """Have accounts pay to the next one, then kill the node; returns what was acknowledged."""
    acknowledged: set[int] = set()

    def work() -> None:
        with (
            contextlib.suppress(psycopg.OperationalError),
            psycopg.connect(node.dsn(), prepare_threshold=0) as client,
        ):
            while True:
                acknowledged.add(transfer(client))

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(work) for _ in range(CLIENTS)]
        try:
            wait_for(lambda: len(acknowledged) > TRANSFERS, 60, "transfers")
            assert not any(client.done() for client in clients)
        finally:
            node.kill()
    return acknowledged


def check_transfers(node: NodeProcess, acknowledged: set[int]) -> None:
    """All that was acknowledged is there, and of every transfer all or nothing."""
    receipts = dict(query(node, "SELECT id, payer FROM receipt"))
    assert acknowledged <= receipts.keys()
    payers = list(receipts.values())
    expected = {n: payers.count(n - 1) - payers.count(n) for n in range(ACCOUNTS + 1)}
    assert dict(query(node, "SELECT id, balance FROM account")) == expected
