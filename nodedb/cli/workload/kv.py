"""Single rows, read by all clients and written by one each, in numbers that only grow.

So a read has one range of right answers: nothing older than what was acknowledged, or shown to
anybody, before it began, and nothing that was not yet written when it ended.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Final

from nodedb.cli.workload.workload import Operation, Workload

if TYPE_CHECKING:
    import asyncpg

    from nodedb.cli.workload.client import Client

_RUN_BITS: Final = 32
"""Numbers of a run are above all earlier ones, whose last writes may still be on the way."""
_SHOWN_MAX: Final = 5
_FILLER: Final = "rpad(key || ':' || value || ':', $1, '.')"

# A write that comes late, after its connection was lost, must not undo a newer one.
_WRITE: Final = """
INSERT INTO item (key, value, filler) VALUES ($1, $2, $3)
ON CONFLICT (key) DO UPDATE SET value = excluded.value, filler = excluded.filler
WHERE item.value < excluded.value"""


class KeyValue(Workload):
    """Reads are ``read_percent`` of all; keys are chosen uniformly."""

    name: ClassVar = "kv"
    definitions: ClassVar = (
        "CREATE TABLE item (key int PRIMARY KEY, value bigint NOT NULL, filler text NOT NULL)",
        "CREATE TABLE run (id serial PRIMARY KEY, seed bigint NOT NULL)",
    )

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Leave the table empty: a key's first write inserts it."""

    async def begin(self, connection: asyncpg.Connection) -> None:
        """Read what earlier runs have written."""
        run = await connection.fetchval(
            "INSERT INTO run (seed) VALUES ($1) RETURNING id", self.options.seed
        )
        count = self.scale["keys"]
        self._known = [0] * count
        """By key, the newest value that was acknowledged to its writer or shown to a reader."""
        for key, value in await connection.fetch("SELECT key, value FROM item"):
            self._known[key] = value
        self._tried = [max(run << _RUN_BITS, known) for known in self._known]

    def draw(self, client: Client) -> Operation:
        """Read any key, or write one of the client's own."""
        chance = client.chance
        own = range(client.number, self.scale["keys"], self.options.clients)
        if not own or chance.random() * 100 < self.options.read_percent:
            key = chance.randrange(self.scale["keys"])
            return Operation("read", lambda client: self._read(client, key))
        key = chance.choice(own)
        return Operation("write", lambda client: self._write(client, key))

    async def _read(self, client: Client, key: int) -> None:
        known = self._known[key]
        rows = await client.fetch("SELECT value, filler FROM item WHERE key = $1", key)
        value, filler = rows[0] if rows else (0, self._filler(key, 0))
        where = client.host.name if client.host is not None else "?"
        if value < known:
            self.violation(f"key {key} was {known} and then read as {value} at {where}")
        elif value > max(self._tried[key], known):
            self.violation(f"key {key} was read as {value} at {where}, which nobody has written")
        elif filler != self._filler(key, value):
            self.violation(f"key {key} with value {value} has the text {filler!r} at {where}")
        self._known[key] = max(self._known[key], value)

    async def _write(self, client: Client, key: int) -> None:
        self._tried[key] += 1
        value = self._tried[key]
        tag = await client.execute(_WRITE, key, value, self._filler(key, value))
        if tag != "INSERT 0 1":
            self.violation(f"writing {value} to key {key}, its newest value, was told {tag}")
        self._known[key] = max(self._known[key], value)

    def _filler(self, key: int, value: int) -> str:
        size = self.scale["value-bytes"]
        return f"{key}:{value}:".ljust(size, ".")[:size]

    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Compare the two parts of each row, which are always written together."""
        rows = await connection.fetch(
            f"SELECT key, value FROM item WHERE filler <> {_FILLER} ORDER BY key",
            self.scale["value-bytes"],
        )
        found = [f"key {key} has value {value} and the text of another" for key, value in rows]
        return _first(found)

    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Look for values that are gone, or were never written."""
        values = dict(await connection.fetch("SELECT key, value FROM item"))
        found = []
        for key, known in enumerate(self._known):
            value = values.get(key, 0)
            if not known <= value <= max(self._tried[key], known):
                found.append(f"key {key} was {known}, and {value} is left")
        return _first(found)


def _first(found: list[str]) -> list[str]:
    more = len(found) - _SHOWN_MAX
    return found[:_SHOWN_MAX] + ([f"and {more} more keys"] if more > 0 else [])
