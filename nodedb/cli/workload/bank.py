"""Money moves between accounts, in blocks and in single statements; none is made, none is lost.

Each transfer leaves a row in the transaction that made it. So the sum of all balances is the same
in every snapshot, every balance is what the transfers have made of it, and each client finds the
transfers that were acknowledged to it, once each.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from nodedb.cli.workload.client import Broken, RollBackOnPurpose
from nodedb.cli.workload.failure import Failed
from nodedb.cli.workload.ledger import Ledger
from nodedb.cli.workload.workload import Operation, Workload, load

if TYPE_CHECKING:
    import asyncpg

    from nodedb.cli.workload.client import Client

_BALANCE: Final = 1000
_AMOUNT_MAX: Final = 100
_PAGE: Final = 10_000
_SHOWN_MAX: Final = 5
_CHECK_VIOLATION: Final = "23514"

# Both rows are locked in the order of their ids, so that no two transfers can wait for each other.
_MOVE: Final = """
WITH locked AS (SELECT id FROM account WHERE id IN ($1, $2) ORDER BY id FOR UPDATE),
     moved AS (UPDATE account
               SET balance = balance + CASE account.id WHEN $1 THEN -$3::int ELSE $3 END
               FROM locked WHERE account.id = locked.id RETURNING account.id)
INSERT INTO transfer (run, client, number, source, target, amount)
SELECT $4, $5, $6, $1, $2, $3 FROM moved HAVING count(*) = 2"""
_SUM: Final = "SELECT sum(balance)::bigint, min(balance) FROM account"
_WRONG_BALANCES: Final = """
SELECT account.id, balance, initial + coalesce(change, 0) AS due FROM account LEFT JOIN (
    SELECT id, sum(change) AS change FROM (
        SELECT source AS id, -amount AS change FROM transfer
        UNION ALL SELECT target, amount FROM transfer) moves GROUP BY id) changes
    ON changes.id = account.id
WHERE balance <> initial + coalesce(change, 0) ORDER BY account.id"""


class Bank(Workload):
    """Reads are ``read_percent`` of all: the sum in one statement, or in two of one snapshot."""

    name: ClassVar = "bank"
    definitions: ClassVar = (
        "CREATE TABLE account (id int PRIMARY KEY, initial int NOT NULL,"
        " balance int NOT NULL CHECK (balance >= 0))",
        # A transfer that is done twice has to show, so its number alone is no key.
        "CREATE TABLE transfer (run int, client int, number int,"
        " copy int DEFAULT (random() * 1000000000)::int, source int NOT NULL, target int NOT NULL,"
        " amount int NOT NULL, PRIMARY KEY (run, client, number, copy))",
        "CREATE TABLE run (id serial PRIMARY KEY, seed bigint NOT NULL)",
    )

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Open the accounts."""
        rows = [(number, _BALANCE, _BALANCE) for number in range(self.scale["accounts"])]
        await load(connection, "account", ("id", "initial", "balance"), rows)

    async def begin(self, connection: asyncpg.Connection) -> None:
        """Take a number for this run, under which its transfers are kept."""
        self._run = await connection.fetchval(
            "INSERT INTO run (seed) VALUES ($1) RETURNING id", self.options.seed
        )
        self._whole = self.scale["accounts"] * _BALANCE
        self._ledgers = [Ledger() for _ in range(self.options.clients)]

    def draw(self, client: Client) -> Operation:
        """Move money, or count it."""
        chance = client.chance
        if chance.random() * 100 < self.options.read_percent:
            if chance.random() < 0.5:
                return Operation("sum", self._sum)
            return Operation("sum in block", self._sum_in_block)
        source, target = chance.sample(range(self.scale["accounts"]), 2)
        move = (source, target, chance.randint(1, _AMOUNT_MAX))
        if chance.random() < 0.5:
            return Operation("move", lambda client: self._move(client, *move))
        return Operation("move in block", lambda client: self._move_in_block(client, *move))

    async def _move(self, client: Client, source: int, target: int, amount: int) -> None:
        """Transfer in one statement. The constraint refuses what an account does not have."""
        ledger = self._ledgers[client.number]
        number = ledger.next()
        key = (self._run, client.number, number)
        try:
            tag = await client.execute(_MOVE, source, target, amount, *key)
        except Failed as failed:
            ledger.fail(number, failed)
            if failed.sqlstate != _CHECK_VIOLATION:
                raise
        else:
            if tag != "INSERT 0 1":
                self.violation(f"transfer {key} from {source} to {target} was answered with {tag}")

    async def _move_in_block(self, client: Client, source: int, target: int, amount: int) -> None:
        """Transfer as an application does: look, decide, write."""
        ledger = self._ledgers[client.number]
        number = ledger.next()
        is_refused = False

        async def move(connection: asyncpg.Connection) -> None:
            nonlocal is_refused
            rows = await connection.fetch(
                "SELECT id, balance FROM account WHERE id IN ($1, $2) ORDER BY id FOR UPDATE",
                *(source, target),
            )
            balances = dict(rows)
            if len(balances) != 2:
                raise Broken(f"of the accounts {source} and {target} only {balances} are there")
            if balances[source] < amount:
                is_refused = True
                raise RollBackOnPurpose
            for account, balance in (
                (source, balances[source] - amount),
                (target, balances[target] + amount),
            ):
                await connection.execute(
                    "UPDATE account SET balance = $2 WHERE id = $1", account, balance
                )
            await connection.execute(
                "INSERT INTO transfer (run, client, number, source, target, amount)"
                " VALUES ($1, $2, $3, $4, $5, $6)",
                *(self._run, client.number, number, source, target, amount),
            )

        try:
            await client.block(move)
        except Failed as failed:
            ledger.fail(number, failed)
            raise
        except Broken:
            ledger.refuse(number)
            raise
        if is_refused:
            ledger.refuse(number)

    async def _sum(self, client: Client) -> None:
        [(total, smallest)] = await client.fetch(_SUM)
        self._judge(client, "one statement", total, smallest)

    async def _sum_in_block(self, client: Client) -> None:
        """Add up one half of the accounts after the other, in one snapshot."""
        middle = self.scale["accounts"] // 2

        async def add_up(connection: asyncpg.Connection) -> tuple[int, int]:
            low = await connection.fetchrow(f"{_SUM} WHERE id < $1", middle)
            high = await connection.fetchrow(f"{_SUM} WHERE id >= $1", middle)
            return low[0] + high[0], min(low[1], high[1])

        found = await client.block(add_up, "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY")
        assert found is not None
        self._judge(client, "two statements of one snapshot", *found)

    def _judge(self, client: Client, how: str, total: int, smallest: int) -> None:
        where = client.host.name if client.host is not None else "?"
        if total != self._whole:
            self.violation(f"the accounts hold {total}, not {self._whole}, by {how} at {where}")
        if smallest < 0:
            self.violation(f"an account holds {smallest}, by {how} at {where}")

    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Compare each balance with what the transfers have made of it, and add them all up."""
        wrong = await connection.fetch(_WRONG_BALANCES)
        found = [
            f"account {account} holds {balance}, its transfers make {due}"
            for account, balance, due in wrong[:_SHOWN_MAX]
        ]
        if len(wrong) > _SHOWN_MAX:
            found.append(f"and {len(wrong) - _SHOWN_MAX} more accounts")
        total, smallest = await connection.fetchrow(_SUM)
        whole = self.scale["accounts"] * _BALANCE
        if total != whole or smallest < 0:
            found.append(f"the accounts hold {total}, not {whole}; the smallest {smallest}")
        return found

    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Look for transfers that are lost, there twice, or there though they were refused."""
        found: list[str] = []
        for client, ledger in enumerate(self._ledgers):
            for first in range(1, ledger.last + 1, _PAGE):
                end = min(first + _PAGE, ledger.last + 1)
                rows = await connection.fetch(
                    "SELECT number FROM transfer WHERE run = $1 AND client = $2"
                    " AND number >= $3 AND number < $4 ORDER BY number",
                    *(self._run, client, first, end),
                )
                found += [
                    f"of client {client} of run {self._run}, transfer {sentence}"
                    for sentence in ledger.contradictions(first, end, [row[0] for row in rows])
                ]
        return found
