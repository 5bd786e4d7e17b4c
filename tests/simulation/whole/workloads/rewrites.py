"""Tables are rewritten online, beside the clients that append to their lists.

The rewrites change types, keys and columns, but no list. So a write that a fill misses, or a row
that it loses or doubles, shows in the history.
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


class Rewrites(CopiedLists):
    name = "rewrites"
    tables = ("one", "other")
    expected = CopiedLists.expected | {"22012"}
    reading_share = 0.3
    relations = (Relation("one", ROWS, _WAYS), Relation("other", ROWS, _WAYS))
    clients_per_node_min = 2
    _is_rewriting = False

    def definitions(self) -> list[str]:
        made = [text for table in self.relations for text in table.table_definitions()]
        return made + [f"ALTER TABLE {name} ADD u serial UNIQUE" for name in self.tables]

    async def step(self, client: Client) -> None:
        if self._is_rewriting or client.chance.random() > REWRITING_SHARE:
            await super().step(client)
            return
        self._is_rewriting = True
        relation, change = client.chance.choice(self.relations), client.chance.choice(_CHANGES)
        text = f"ALTER TABLE {relation.name} {change.format(**relation._asdict())}"
        attempt = await client.alone(text)
        client.cluster.world.note(f"{attempt.began:.4f} {text}: {attempt.state or 'ok'}")
        self._is_rewriting = False
