"""The two homes that the workloads on homes share, and the tables that they put there."""

from __future__ import annotations

from typing import Final, NamedTuple

EAST, WEST = "east", "west"
"""Schemas with a home each."""
HASHED: Final = ""
SCHEMAS: Final = (
    "SET nodedb.home = 'schema'",
    f"CREATE SCHEMA IF NOT EXISTS {EAST}",
    f"CREATE SCHEMA IF NOT EXISTS {WEST}",
)


class Placed(NamedTuple):
    """A table, with its schema. ``changes``: the nemesis changes its distribution."""

    name: str
    home: str
    changes: bool = False

    def definitions(self, columns: str) -> list[str]:
        """Return the statements that make it anew."""
        distribution = "home" if self.home else "hash"
        return [
            f"DROP TABLE IF EXISTS {self.name}",
            f"CREATE TABLE {self.name} ({columns}) WITH (distribution = '{distribution}')",
        ]


def placed(name: str) -> tuple[Placed, ...]:
    """Return five tables: in each home one that stays and one that changes, and a hashed one."""
    return (
        Placed(f"{EAST}.{name}", EAST),
        Placed(f"{EAST}.changing_{name}", EAST, changes=True),
        Placed(f"{WEST}.{name}", WEST),
        Placed(f"{WEST}.changing_{name}", WEST, changes=True),
        Placed(f"{EAST}.hashed_{name}", HASHED),
    )
