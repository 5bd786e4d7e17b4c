"""Another database of the cluster subscribes to the writers' tables, so faults strike both ends.

The first copies are made under load. The tables that are ready always show one of the publisher's
states, never an earlier one than before, and at last the final one.
"""

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass

from tests.histories.clients import Client
from tests.simulation.whole.workloads.ledger import ALL_ROWS, ITEMS, TABLES, Ledger, Rows, rows_of
from tests.simulation.whole.world import until

DATABASE = "subscriber"
ALTER_SHARE = 0.1
LOOK_SHARE = 0.4
CATCH_UP_SECONDS = 120.0
_ALTER = "ALTER SUBSCRIPTION follower"
_PUBLISH_ALL = f"ALTER PUBLICATION ledger SET TABLE {', '.join(TABLES)}"
_READY = "SELECT srrelid::regclass::text FROM pg_subscription_rel WHERE srsubstate = 'r'"
_CONNINFO = "SELECT subconninfo FROM pg_subscription WHERE subname = 'follower'"
_SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ '^follower$|_sync_'"


@dataclass
class Look:
    began: float
    ended: float
    ready: list[str]
    rows: Rows


def _connection(client: Client) -> str:
    hosts = [node.host for node in client.cluster.nodes]
    client.chance.shuffle(hosts)
    return f"CONNECTION 'host={','.join(hosts)} dbname=nodedb user=nodedb sslmode=disable'"


class Subscriptions(Ledger):
    name = "subscriptions"
    expected = frozenset(("08006", "55006"))
    """The publisher may be out of reach, and a lost worker may still hold the slot."""

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._subscribers: dict[int, Client] = {}
        self._is_enabled = self._is_altering = False
        self._looks: list[Look] = []
        self._rows = {}

    def _subscriber(self, client: Client) -> Client:
        if client.number not in self._subscribers:
            subscriber = self._subscribers[client.number] = client.companion(DATABASE)
            subscriber.level = "read committed"  # An older snapshot finds a truncated table empty.
        return self._subscribers[client.number]

    async def begin(self, client: Client) -> None:
        chance = client.chance
        await client.until_done(f"CREATE DATABASE {DATABASE}")
        await client.until_done(
            f"CREATE PUBLICATION ledger FOR TABLE heads, {chance.choice(ITEMS)}"
        )
        for statement in (
            f"SET nodedb.distribution = '{chance.choice(('auto', 'hash'))}'",
            f"CREATE SCHEMA {client.schema}",
            *self.empty_tables(),
            *(f"ALTER TABLE {table} ADD extra text" for table in self.tables),
            f"CREATE SUBSCRIPTION follower {_connection(client)} PUBLICATION ledger"
            " WITH (enabled = false)",
        ):
            await self._subscriber(client).until_done(statement)
        self._subscriber(client).close()

    async def step(self, client: Client) -> None:
        await self.write(client)
        draw = client.chance.random()
        if draw < LOOK_SHARE:
            await self._look(client)
        elif draw < LOOK_SHARE + ALTER_SHARE or not self._is_enabled:
            await self._alter(client)

    async def _alter(self, client: Client) -> None:
        if self._is_altering:
            return
        self._is_altering, chance = True, client.chance
        binary = f"SET (binary = {chance.choice(('true', 'false'))})"
        changes = ("DISABLE", "REFRESH PUBLICATION", chance.choice((binary, _connection(client))))
        change = chance.choice(changes) if self._is_enabled else "ENABLE"
        if change == "REFRESH PUBLICATION":
            await client.alone(_PUBLISH_ALL)
        attempt = await self._subscriber(client).alone(f"{_ALTER} {change}")
        client.cluster.world.note(f"{_ALTER} {change}: {attempt.state or 'ok'}")
        self._is_enabled = change != "DISABLE" and attempt.outcome == "ok"
        self._is_altering = False

    async def _look(self, client: Client) -> Look | None:
        subscriber = self._subscriber(client)
        ready = [row[0] for row in (await subscriber.alone(_READY, writes=False)).answer or ()]
        if "heads" not in ready:
            return None
        attempt = await subscriber.alone(ALL_ROWS, writes=False)
        if attempt.answer is None:
            return None
        self._looks.append(Look(attempt.began, attempt.ended, ready, rows_of(attempt.answer)))
        return self._looks[-1]

    async def finish(self, client: Client) -> None:
        subscriber = self._subscriber(client)
        self._rows = await self.last_rows(client)
        await client.until_done(_PUBLISH_ALL)
        # A change restarts the worker, which would hide one that is stuck.
        if not self._is_enabled:
            await subscriber.until_done(f"{_ALTER} ENABLE")
        ((conninfo,),) = await subscriber.until_done(_CONNINFO)
        if not any(node.host in re.split("[=, ]", conninfo) for node in client.cluster.nodes):
            await subscriber.until_done(f"{_ALTER} {_connection(client)}")
        if len(await subscriber.until_done("SELECT 1 FROM pg_subscription_rel")) < len(TABLES):
            await subscriber.until_done(f"{_ALTER} REFRESH PUBLICATION")

        async def has_caught_up() -> bool:
            look = await self._look(client)
            is_ready = look is not None and len(look.ready) == len(TABLES)
            return is_ready and self.contained(look.rows) == self.contained(self._rows)

        async def has_no_slots() -> bool:
            return not await client.until_done(_SLOTS)

        await until(has_caught_up, CATCH_UP_SECONDS, "subscriber that has caught up")
        await subscriber.until_done("DROP SUBSCRIPTION IF EXISTS follower")
        for each in self._subscribers.values():
            each.close()
        await client.until_done(f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)")
        await until(has_no_slots, CATCH_UP_SECONDS, "end of the subscription's slots")

    def findings(self) -> list[str]:
        return [*self.wrong_state(self._rows, math.inf), *self._wrong_looks()]

    def _wrong_looks(self) -> Iterator[str]:
        seen = [(look, self.contained(look.rows)) for look in self._looks]
        for look, numbers in seen:
            where = f"the subscriber at {look.began:.4f}"
            for finding in self.wrong_state(look.rows, -math.inf, look.ready):
                yield f"{where}: {finding}"
            if any(other.ended < look.began and not had <= numbers for other, had in seen):
                yield f"{where} has gone back"

    def history(self) -> list[object]:
        return [*self.writes, *self._looks]
