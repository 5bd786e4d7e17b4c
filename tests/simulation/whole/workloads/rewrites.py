"""Tables are rewritten online, beside the clients that append to their lists.

The rewrites change types, keys and columns, but no list. So a write that a fill misses, or a row
that it loses or doubles, shows in the history. So does a wrong answer to an older snapshot, which a
second connection takes before some of the changes and reads after them.

Some rewrites stand in a block that goes on to append, and may be rolled back. In the workload
``partitioned-rewrites``, rows move between partitions, and a partition comes and goes.
"""

import asyncpg

from tests.histories.clients import Client
from tests.simulation.whole.workloads.copied_lists import FILL, UPDATE, CopiedLists, Relation, Way

ROWS = 20
REWRITING_SHARE = 0.25
_FENCED = "has fenced this process"
_WAYS = (
    UPDATE,
    UPDATE,
    Way((*UPDATE.statements, "UPDATE {name} SET u = -u", "UPDATE {name} SET u = {rows} + 1 + u")),
)
"""In the last one the rows exchange their unique keys."""
_CHANGES = (
    "ALTER n TYPE bigint",
    "ALTER n TYPE int USING n + 0",
    "ALTER u TYPE numeric USING u + 0",
    "DROP IF EXISTS token, ADD token uuid DEFAULT gen_random_uuid(), ADD UNIQUE (token{p})",
    "DROP CONSTRAINT IF EXISTS {name}_pkey, ADD PRIMARY KEY (n{p})",
    "DROP CONSTRAINT IF EXISTS {name}_pkey, DROP IF EXISTS id, ADD id bigserial,"
    " ADD PRIMARY KEY (id{p})",
    "DROP CONSTRAINT IF EXISTS {name}_pkey",
    "ALTER n TYPE int USING n + 0 / ({rows} - n)",
)
"""The last one fails at one row. ``{p}`` adds the partition key, if there is one."""
_KEEPING_VALUES = (
    *(change for change in _CHANGES if change.endswith(("bigint", "(n{p})", "_pkey"))),
    "ALTER v TYPE text USING v::varchar",
)


class Rewrites(CopiedLists):
    name = "rewrites"
    tables = ("one", "other")
    expected = CopiedLists.expected | {"22012", "55P03"}
    reading_share = 0.3
    relations = (Relation("one", ROWS, _WAYS), Relation("other", ROWS, _WAYS))
    clients_per_node_min = 2
    partition_key = ""
    _is_rewriting = _is_in_doubt = False

    def definitions(self) -> list[str]:
        made = [text for table in self.relations for text in table.table_definitions()]
        return made + [f"ALTER TABLE {name} ADD u serial UNIQUE" for name in self.tables]

    async def step(self, client: Client) -> None:
        if self._is_rewriting or client.chance.random() > REWRITING_SHARE:
            await super().step(client)
            return
        self._is_rewriting = True
        relation = client.chance.choice(self.relations)
        draw = client.chance.random()
        if draw < 0.3:
            await self._migrate(client, relation)
        elif self._is_in_doubt or draw < 0.65:
            await self._alter(client, relation, _CHANGES)
        else:
            await self._read_past_changes(client, relation)
        self._is_rewriting = False

    def _statement(self, relation: Relation, change: str) -> str:
        filled = change.format(**relation._asdict(), p=self.partition_key)
        return f"ALTER TABLE {relation.name} {filled}"

    async def _migrate(self, client: Client, relation: Relation) -> None:
        """Rewrite in a block that appends to the other list before, or to this one afterwards."""
        chance, key = client.chance, self.relations.index(relation)
        text = self._statement(relation, chance.choice(_KEEPING_VALUES))
        limit = f"SET LOCAL lock_timeout = {chance.choice((0, 20, 2000))}"
        ways = {1 - key: UPDATE} if chance.random() < 0.3 else {}
        ways[key] = Way((limit, text, *UPDATE.statements))
        await self._block(client, "read committed", list(ways), ways)
        client.cluster.world.note(f"in a block: {text}")

    async def _alter(self, client: Client, relation: Relation, changes, suffix: str = "") -> None:
        change = client.chance.choice(changes)
        text = self._statement(relation, change) + suffix
        attempt = await client.alone(text)
        client.cluster.world.note(f"{attempt.began:.4f} {text}: {attempt.state or 'ok'}")
        # A conversion whose client is lost may commit later, and leave a snapshot no rows.
        self._is_in_doubt |= attempt.outcome == "unknown" and change not in _KEEPING_VALUES

    async def _read_past_changes(self, client: Client, relation: Relation) -> None:
        keys, chance, reader, done = (
            [self.relations.index(relation)],
            client.chance,
            client.companion(),
            [],
        )

        async def older_block(connection) -> None:
            fenced = reader.node.log().count(_FENCED)
            await connection.execute("SELECT FROM pg_am")
            for _ in range(chance.randint(1, 2)):
                suffix = chance.choice(("", ", REPLICA IDENTITY DEFAULT"))  # That is never online.
                await self._alter(client, relation, _KEEPING_VALUES, suffix)
            try:
                done.extend(self._reads(keys, await connection.fetch(self._reading(keys))))
            except asyncpg.SnapshotTooOldError as error:
                if reader.node.log().count(_FENCED) == fenced:
                    raise
                # The snapshots of a fenced process do not hold garbage collection back.
                raise asyncpg.SerializationError("the reader's process was fenced") from error

        level = chance.choice(("repeatable read", "serializable"))
        try:
            attempt = await reader.block(older_block, writes=False, level=level)
        finally:
            reader.close()
        client.cluster.world.note(f"{attempt.began:.4f} older reader: {attempt.state or 'ok'}")
        self._note(client, attempt, done)


_PARTITIONS = """
    CREATE TABLE {name} (n int, v text NOT NULL, p serial, u serial, PRIMARY KEY (n, p),
        UNIQUE (u, p)) PARTITION BY RANGE (p);
    CREATE TABLE {name}_low PARTITION OF {name} FOR VALUES FROM (1) TO (7);
    CREATE TABLE {name}_mid PARTITION OF {name} FOR VALUES FROM (7) TO (15) PARTITION BY HASH (p);
    CREATE TABLE {name}_even PARTITION OF {name}_mid FOR VALUES WITH (MODULUS 2, REMAINDER 0);
    CREATE TABLE {name}_odd PARTITION OF {name}_mid FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    CREATE TABLE {name}_rest PARTITION OF {name} DEFAULT"""
_MOVING = Way((*UPDATE.statements, "UPDATE {name} SET p = (p + 5) % {rows} WHERE n % 3 = 0"))
_REARRANGEMENTS = (
    "DROP TABLE IF EXISTS {name}_spare",
    "CREATE TABLE IF NOT EXISTS {name}_spare PARTITION OF {name} FOR VALUES FROM (100) TO (200)",
    "ALTER TABLE {name} DETACH PARTITION {name}_low;"
    "ALTER TABLE {name} ATTACH PARTITION {name}_low FOR VALUES FROM (1) TO (7)",
)
REARRANGING_SHARE = 0.03


class PartitionedRewrites(Rewrites):
    name = "partitioned-rewrites"
    relations = tuple(Relation(name, ROWS, (*_WAYS, _MOVING)) for name in Rewrites.tables)
    redistributed = ("one", "one_low", "one_mid", "other", "other_odd", "other_rest")
    partition_key = ", p"

    def definitions(self) -> list[str]:
        texts = (*_PARTITIONS.split(";"), FILL)
        return [text.format(**t._asdict(), whole="") for t in self.relations for text in texts]

    async def step(self, client: Client) -> None:
        chance = client.chance
        if chance.random() > REARRANGING_SHARE:
            await super().step(client)
            return
        texts = chance.choice(_REARRANGEMENTS).format(name=chance.choice(self.relations).name)

        async def rearrange(connection) -> None:
            await connection.execute(texts)

        await client.block(rearrange, writes=True, level="read committed")
