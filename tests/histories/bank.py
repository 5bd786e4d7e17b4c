"""A bank: money moves between accounts of several tables, and its sum is the same in every snapshot.

Each transfer leaves a row that says what it moved, so that at the end every balance must be what
these rows make of it: no transfer is lost, done twice or done by half.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING, ClassVar, Final

from tests.histories.workload import TABLES, Workload, numbered
from tests.serializability.history import Outcome

if TYPE_CHECKING:
    from collections.abc import Sequence

    import asyncpg

    from tests.histories.clients import Client
    from tests.serializability.checker import Level

ACCOUNTS: Final = 18
BALANCE: Final = 1000
TRANSFER_SHARE: Final = 0.7
STALE_SHARE: Final = 0.3
"""Of the audits: answered by the replica of the client's own node."""


@dataclass(frozen=True, slots=True)
class Transfer:
    """What a client tried, and what it was told."""

    number: int
    source: int
    target: int
    amount: int
    outcome: Outcome

    def __str__(self) -> str:
        move = f"{self.amount} from {self.source} to {self.target}"
        return f"transfer {self.number}, {self.outcome}: {move}"


@dataclass(frozen=True, slots=True)
class Audit:
    """A sum over all accounts, as somebody saw it at one time."""

    how: str
    total: int

    def __str__(self) -> str:
        return f"audit, {self.how}: {self.total}"


class Bank(Workload):
    """READ COMMITTED has the server compute, the others write what they have computed."""

    name: ClassVar = "bank"
    accounts: ClassVar = numbered("accounts")
    transfers: ClassVar = numbered("transfers")
    tables: ClassVar = accounts + transfers

    def __init__(self, level: Level, seed: int) -> None:
        super().__init__(level, seed)
        self.events: list[Transfer | Audit] = []
        self._numbers = count(1)
        self.balances: dict[int, int] = {}
        self.recorded: list[tuple[int, int, int, int]] = []

    def definitions(self) -> list[str]:
        """Return the statements that make the bank anew.

        All money comes in by one statement: an ``eventual`` read soon afterwards may be of a
        moment in between.
        """
        made, filled = [], []
        for place in range(TABLES):
            own = ", ".join(f"({k}, {BALANCE})" for k in range(place, ACCOUNTS, TABLES))
            made += [
                f"DROP TABLE IF EXISTS {self.accounts[place]}, {self.transfers[place]}",
                f"CREATE TABLE {self.accounts[place]} (id int PRIMARY KEY, balance int NOT NULL)",
                f"CREATE TABLE {self.transfers[place]}"
                " (id int PRIMARY KEY, source int, target int, amount int)",
            ]
            filled.append(f"INSERT INTO {self.accounts[place]} VALUES {own}")
        *others, last = filled
        named = ", ".join(f"filled_{n} AS ({statement})" for n, statement in enumerate(others))
        return [*made, f"WITH {named} {last}"]

    async def step(self, client: Client) -> None:
        """Move money, or count it."""
        if client.chance.random() < TRANSFER_SHARE:
            await self._transfer(client)
        else:
            await self._audit(client)

    async def _transfer(self, client: Client) -> None:
        source, target = client.chance.sample(range(ACCOUNTS), 2)
        amount = client.chance.randrange(1, 50)
        number = next(self._numbers)

        async def transfer(connection: asyncpg.Connection) -> None:
            for account, change in ((source, -amount), (target, amount)):
                table = self.accounts[account % TABLES]
                if self.level == "read committed":
                    await connection.execute(
                        f"UPDATE {table} SET balance = balance + $2 WHERE id = $1", account, change
                    )
                    continue
                balance = await connection.fetchval(
                    f"SELECT balance FROM {table} WHERE id = $1", account
                )
                await connection.execute(
                    f"UPDATE {table} SET balance = $2 WHERE id = $1", account, balance + change
                )
            await connection.execute(
                f"INSERT INTO {self.transfers[number % TABLES]} VALUES ($1, $2, $3, $4)",
                *(number, source, target, amount),
            )

        attempt = await client.block(transfer)
        self.events.append(Transfer(number, source, target, amount, attempt.outcome))

    async def _audit(self, client: Client) -> None:
        parts = " UNION ALL ".join(f"SELECT balance FROM {table}" for table in self.accounts)
        statement = f"SELECT sum(balance) FROM ({parts}) a"
        if self.level != "read committed" and client.chance.random() < 0.5:

            async def audit(connection: asyncpg.Connection) -> int:
                total = 0
                for table in self.accounts:
                    total += await connection.fetchval(f"SELECT sum(balance) FROM {table}")
                return total

            attempt = await client.block(audit, writes=False)
            if attempt.answer is not None:
                self.events.append(Audit("table after table", attempt.answer))
            return
        is_stale = client.chance.random() < STALE_SHARE
        consistency = "eventual" if is_stale else "strong"
        await client.alone(f"SET nodedb.read_consistency = '{consistency}'", writes=False)
        found = await client.alone(statement, writes=False)
        is_bootstrapped = found.answer is not None and found.answer[0][0] is not None
        if found.answer is not None and (is_bootstrapped or not is_stale):
            self.events.append(Audit(f"one {consistency} statement", found.answer[0][0]))
        if is_stale:
            await client.alone("SET nodedb.read_consistency = 'strong'", writes=False)

    async def finish(self, client: Client) -> None:
        """Read all balances and transfers."""
        for accounts, transfers in zip(self.accounts, self.transfers, strict=True):
            rows = await client.until_done(f"SELECT id, balance FROM {accounts}")
            self.balances.update((row[0], row[1]) for row in rows)
            rows = await client.until_done(f"SELECT id, source, target, amount FROM {transfers}")
            self.recorded += [tuple(row) for row in rows]

    def findings(self) -> list[str]:
        """Return wrong sums, and transfers that are lost, undead or torn."""
        return wrong_money(self.events, self.recorded, self.balances)

    def history(self) -> list[Transfer | Audit]:
        """Return transfers and audits."""
        return self.events


def wrong_money(
    events: Sequence[Transfer | Audit],
    recorded: Sequence[tuple[int, int, int, int]],
    balances: dict[int, int],
) -> list[str]:
    """Compare what clients were told with what is there.

    ``recorded``: (number, source, target, amount) of the transfers found; ``balances``: by account.
    """
    whole = ACCOUNTS * BALANCE
    wrong_audits = Counter(
        str(event) for event in events if isinstance(event, Audit) and event.total != whole
    )
    found = [f"{line}, not {whole} ({times} times)" for line, times in wrong_audits.items()]
    numbers = {row[0] for row in recorded}
    told = {event.number: event for event in events if isinstance(event, Transfer)}
    for number, transfer in told.items():
        if transfer.outcome == "ok" and number not in numbers:
            found.append(f"lost: {transfer}")
        if transfer.outcome == "aborted" and number in numbers:
            found.append(f"is there: {transfer}")
    found += [f"nobody made transfer {number}" for number in sorted(numbers - told.keys())]
    expected = Counter(dict.fromkeys(range(ACCOUNTS), BALANCE))
    for _, source, target, amount in recorded:
        expected[source] -= amount
        expected[target] += amount
    found += [
        f"account {account} has {balances.get(account)}, its transfers make {amount}"
        for account, amount in sorted(expected.items())
        if balances.get(account) != amount
    ]
    return found
