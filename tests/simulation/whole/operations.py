"""What an operator does while clients work and faults strike. None changes what clients may read."""

import contextlib
from dataclasses import dataclass

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import vshard_of
from nodedb.txn.encoding.tenant_entries import NULL_TENANT
from tests.histories.clients import FAILURES, Client
from tests.histories.definitions import CHANGES
from tests.simulation.whole.cluster import Cluster

REFUSALS = frozenset(("55000", "55006", "42P07"))
"""An earlier operation may still be under way."""
MAINTENANCE = (
    ("REINDEX TABLE {table}",),
    ("ANALYZE {table}",),
    ("VACUUM {table}",),
    ("SELECT count(*) FROM nodedb_internal.relation_space, nodedb_internal.store_space",),
)


@dataclass
class Operator:
    cluster: Cluster
    client: Client
    tables: list[str]
    redistributed: list[str]

    async def _run(self, statement: str, *arguments):
        attempt = await self.client.alone(statement, *arguments)
        if not statement.startswith("SELECT"):
            self.cluster.world.note(f"{attempt.began:.4f} {statement}: {attempt.state or 'ok'}")
        return attempt.answer

    async def _groups(self) -> list[int]:
        """Return the data groups in a random order, or none on a standalone node."""
        if len(self.cluster.nodes) == 1:
            return []
        rows = await self._run("SELECT group_id FROM [SHOW RAFT GROUPS] WHERE vshards > 0") or []
        return [row[0] for row in self.client.chance.sample(rows, len(rows))]

    async def transfer(self) -> None:
        if groups := await self._groups():
            chance = self.client.chance
            group_id, target = chance.choice((0, *groups)), chance.choice(self.cluster.nodes)
            self.cluster.world.note(f"group {group_id} is to be led by {target.name}")
            with contextlib.suppress(*FAILURES):
                await self.cluster.transfer(group_id, target)

    async def move(self) -> None:
        if groups := await self._groups():
            first = self.client.chance.randrange(VSHARD_COUNT)
            last = min(first + VSHARD_COUNT // 8, VSHARD_COUNT - 1)
            await self._run(f"ALTER CLUSTER MOVE VSHARDS {first}-{last} TO GROUP {groups[0]}")

    async def rehome(self) -> None:
        await self._move_one("SELECT vshard_id FROM [SHOW ROUTING] WHERE home IS NOT NULL")

    async def move_tenant(self) -> None:
        busy = "SELECT vshard_id FROM nodedb_internal.busy_tenants"
        await self._move_one(f"{busy} UNION ALL SELECT {vshard_of(NULL_TENANT)}")

    async def _move_one(self, query: str) -> None:
        if (groups := await self._groups()) and (vshards := await self._run(query)):
            (vshard,) = self.client.chance.choice(vshards)
            await self._run(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {groups[0]}")

    async def resize(self) -> None:
        if groups := await self._groups():
            change = f"MERGE INTO {groups[1]}" if len(groups) > 3 else "SPLIT"
            await self._run(f"ALTER GROUP {groups[0]} {change}")

    async def redistribute(self) -> None:
        if self.redistributed:
            chance = self.client.chance
            table, wanted = (
                chance.choice(self.redistributed),
                chance.choice(("hash", "hash", "home", "replicated")),
            )
            await self._run(f"ALTER TABLE {table} SET (distribution = '{wanted}')")

    async def ddl(self) -> None:
        if not self.tables:
            return
        table = self.client.chance.choice(self.tables)
        columns = await self._run(
            "SELECT attname, relkind = 'p' FROM pg_attribute JOIN pg_class ON oid = attrelid"
            " WHERE attrelid = $1::text::regclass AND attnum > 0"
            " AND atttypid IN (20, 23) ORDER BY attnum DESC",
            table,
        )
        if columns:
            names = {"table": table, "name": table.partition(".")[2], "column": columns[0][0]}
            connection = await self.client.connection()
            for text in self.client.chance.choice(CHANGES + MAINTENANCE):
                if columns[0][1] and "CONCURRENTLY" in text:
                    break  # PostgreSQL refuses that for a partitioned table.
                is_same_session = await self.client.connection() is connection
                if not is_same_session or await self._run(text.format(**names)) is None:
                    break
            await self.client.clean_up()


MIXED_OPERATIONS = ("transfer", "move", "rehome", "resize", "redistribute", "ddl")
OPERATIONS = (*MIXED_OPERATIONS, "move_tenant")
