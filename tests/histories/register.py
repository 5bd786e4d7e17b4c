"""Registers: single rows that clients read and overwrite, each value written once."""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, ClassVar, Final

from tests.histories.linearizability import Operation, violations
from tests.histories.workload import TABLES, Workload, numbered

if TYPE_CHECKING:
    import asyncpg

    from tests.histories.clients import Attempt, Client
    from tests.serializability.checker import Level

REGISTERS: Final = 12
READ_SHARE: Final = 0.5
BLOCK_SHARE: Final = 0.2
RESULT_SHARE: Final = 0.5
INITIAL: Final = 0


class Register(Workload):
    """Most steps are single statements, which the server itself repeats when a leader is lost."""

    name: ClassVar = "register"
    levels: ClassVar = ("serializable",)
    tables: ClassVar = numbered("registers")

    def __init__(self, level: Level, seed: int) -> None:
        super().__init__(level, seed)
        self.operations: list[Operation] = []
        self._values = count(INITIAL + 1)

    def definitions(self) -> list[str]:
        """Return the statements that make the registers anew."""
        made = []
        for number, table in enumerate(self.tables):
            own = ", ".join(f"({k}, {INITIAL})" for k in range(number, REGISTERS, TABLES))
            made += [
                f"DROP TABLE IF EXISTS {table}",
                f"CREATE TABLE {table} (k int PRIMARY KEY, v int NOT NULL)",
                f"INSERT INTO {table} VALUES {own}",
            ]
        return made

    async def step(self, client: Client) -> None:
        """Read or write one register."""
        register = client.chance.randrange(REGISTERS)
        is_write = client.chance.random() >= READ_SHARE
        in_block = client.chance.random() < BLOCK_SHARE
        await self._operate(client, register, is_write=is_write, in_block=in_block)

    async def _operate(
        self, client: Client, register: int, *, is_write: bool, in_block: bool = False
    ) -> Attempt[list[asyncpg.Record]]:
        table = self.tables[register % TABLES]
        arguments, has_result = [register], not is_write or client.chance.random() < RESULT_SHARE
        if is_write:
            arguments.append(next(self._values))
            # Without a result it is a read-modify-write at the row's leader.
            statement = f"UPDATE {table} SET v = $2 WHERE k = $1" + " RETURNING v" * has_result
        else:
            statement = f"SELECT v FROM {table} WHERE k = $1"
        if in_block:

            async def operate(connection: asyncpg.Connection) -> list[asyncpg.Record]:
                rows: list[asyncpg.Record] = await connection.fetch(statement, *arguments)
                return rows

            attempt = await client.block(operate, writes=is_write)
        else:
            attempt = await client.alone(statement, *arguments, writes=is_write)
        if is_write or attempt.outcome == "ok":
            is_shown = has_result and attempt.outcome == "ok"
            assert attempt.answer or not is_shown, f"register {register} is gone"
            value = arguments[1] if is_write else attempt.answer[0][0]  # type: ignore[index]
            self.operations.append(
                Operation(
                    client.number,
                    register,
                    is_write,
                    value,
                    attempt.began,
                    attempt.ended,
                    attempt.outcome,
                )
            )
        return attempt

    async def finish(self, client: Client) -> None:
        """Read every register once more."""
        for register in range(REGISTERS):
            while (await self._operate(client, register, is_write=False)).outcome != "ok":
                pass

    def findings(self) -> list[str]:
        """Return what is not linearizable."""
        return violations(self.operations, INITIAL)

    def history(self) -> list[Operation]:
        """Return all operations."""
        return self.operations
