"""Tests of the ledger. Installing nodedb provides ``nodedb_url``, a clean database for each."""

from contextlib import closing

import ledger
import psycopg
import pytest


@pytest.fixture(scope="session")
def nodedb_migrate():
    """Fill the template, of which each test gets a copy."""

    def fill(url):
        with closing(ledger.Database(url)) as database:
            database.run(ledger.migrate)
            database.run(ledger.open_account, "ada", 100)
            database.run(ledger.open_account, "bob", 0)

    return fill


@pytest.fixture
def database(nodedb_url):
    with closing(ledger.Database(nodedb_url)) as database:
        yield database


def test_an_overdraft_changes_nothing(database):
    with pytest.raises(psycopg.errors.CheckViolation):
        database.run(ledger.pay, "rent", "ada", "bob", 101)
    database.run(ledger.pay, "rent", "ada", "bob", 100)  # Not even the id was kept.
    assert database.run(ledger.balances) == {"ada": 0, "bob": 100}


def test_a_payment_is_retried_after_40001(nodedb_url, capsys):
    # With this variable nodedb fails three transactions in a row, and lets the fourth pass.
    url = f"{nodedb_url}?options=-cnodedb.inject_retry_errors%3Don"
    with closing(ledger.Database(url)) as database:
        database.run(ledger.pay, "rent", "ada", "bob", 30)
        assert capsys.readouterr().err == "retrying after 40001\n" * 3
        assert database.run(ledger.balances) == {"ada": 70, "bob": 30}


def test_a_payment_is_made_once_if_the_answer_to_its_commit_is_lost(database):
    attempts = []

    def pay_and_lose_the_first_answer(connection):
        attempts.append(connection)
        ledger.pay(connection, "rent", "ada", "bob", 30)
        if len(attempts) == 1:
            connection.execute("COMMIT")
            connection.execute("SELECT pg_terminate_backend(pg_backend_pid())")

    database.run(pay_and_lose_the_first_answer)
    assert len(attempts) == 2
    assert database.run(ledger.balances) == {"ada": 70, "bob": 30}


def test_a_failed_migration_leaves_no_step_behind(database, monkeypatch):
    steps = [*ledger.MIGRATIONS, "ALTER TABLE account RENAME balance TO cents", "SELECT 1 / 0"]
    monkeypatch.setattr(ledger, "MIGRATIONS", steps)
    with pytest.raises(psycopg.errors.DivisionByZero):
        database.run(ledger.migrate)
    assert database.run(ledger.balances) == {"ada": 100, "bob": 0}
