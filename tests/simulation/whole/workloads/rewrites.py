"""Tables are rewritten online, beside the clients that append to their lists.

The rewrites change types, keys and columns, but no list. So a write that a fill misses, or a row
that it loses or doubles, shows in the history. So does a wrong answer to an older snapshot, which a
second connection takes before some of the changes and reads after them.
"""

from tests.histories.clients import Client
from tests.simulation.whole.workloads.copied_lists import UPDATE, CopiedLists, Relation, Way

ROWS = 20
REWRITING_SHARE = 0.25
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
    "DROP IF EXISTS token, ADD token uuid UNIQUE DEFAULT gen_random_uuid()",
    "DROP CONSTRAINT IF EXISTS {name}_pkey, ADD PRIMARY KEY (n)",
    "DROP CONSTRAINT IF EXISTS {name}_pkey, DROP IF EXISTS id, ADD id bigserial PRIMARY KEY",
    "DROP CONSTRAINT IF EXISTS {name}_pkey",
    "ALTER n TYPE int USING n + 0 / ({rows} - n)",
)
"""The last one fails at one row."""
_KEEPING_VALUES = (
    *(change for change in _CHANGES if change.endswith(("bigint", "(n)", "_pkey"))),
    "ALTER v TYPE text USING v::varchar",
)


class Rewrites(CopiedLists):
    name = "rewrites"
    tables = ("one", "other")
    expected = CopiedLists.expected | {"22012"}
    reading_share = 0.3
    relations = (Relation("one", ROWS, _WAYS), Relation("other", ROWS, _WAYS))
    clients_per_node_min = 2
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
        if self._is_in_doubt or client.chance.random() < 0.5:
            await self._alter(client, relation, _CHANGES)
        else:
            await self._read_past_changes(client, relation)
        self._is_rewriting = False

    async def _alter(self, client: Client, relation: Relation, changes, suffix: str = "") -> None:
        change = client.chance.choice(changes)
        text = f"ALTER TABLE {relation.name} {change.format(**relation._asdict())}{suffix}"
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
            await connection.execute("SELECT FROM pg_am")
            for _ in range(chance.randint(1, 2)):
                suffix = chance.choice(("", ", REPLICA IDENTITY DEFAULT"))  # That is never online.
                await self._alter(client, relation, _KEEPING_VALUES, suffix)
            done.extend(self._reads(keys, await connection.fetch(self._reading(keys))))

        level = chance.choice(("repeatable read", "serializable"))
        try:
            attempt = await reader.block(older_block, writes=False, level=level)
        finally:
            reader.close()
        client.cluster.world.note(f"{attempt.began:.4f} older reader: {attempt.state or 'ok'}")
        self._note(client, attempt, done)
