"""Makes a workload's tables, and remembers how many rows they were made with.

The table ``scale`` is written last. Without it the tables were never finished, and are made anew.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import asyncpg

from nodedb.cli.workload.workload import Options, Workload, WorkloadFailed, schema_of

if TYPE_CHECKING:
    from collections.abc import Mapping


async def make_tables(
    connection: asyncpg.Connection,
    workload_type: type[Workload],
    scale: Mapping[str, int],
    *,
    drops: bool,
) -> bool:
    """Make and fill the tables; False if they were there.

    Raises WorkloadFailed if they were made with another scale.
    """
    name = workload_type.name
    found = await _scale_or_none(connection, name)
    if found is not None and not drops:
        if found != scale:
            raise WorkloadFailed(
                f"the tables of {name} are there with {_shown(found)}, not {_shown(scale)};"
                " --drop makes them anew"
            )
        return False
    schema = schema_of(name)
    await connection.execute(f"DROP SCHEMA IF EXISTS {schema} CASCADE")
    await connection.execute(f"CREATE SCHEMA {schema}")
    await connection.execute(f"SET search_path = {schema}")
    for definition in workload_type.definitions:
        await connection.execute(definition)
    await workload_type(scale, Options(), _no_violation).fill(connection)
    await connection.execute("CREATE TABLE scale (name text PRIMARY KEY, value int NOT NULL)")
    rows = ", ".join(f"('{key}', {value})" for key, value in scale.items())
    await connection.execute(f"INSERT INTO scale VALUES {rows}")
    return True


async def scale_of(connection: asyncpg.Connection, name: str) -> dict[str, int]:
    """Return what the tables were made with. Raises WorkloadFailed if they are not there."""
    found = await _scale_or_none(connection, name)
    if found is None:
        raise WorkloadFailed(f"there are no tables yet: nodedb workload init {name}")
    return found


async def _scale_or_none(connection: asyncpg.Connection, name: str) -> dict[str, int] | None:
    try:
        rows = await connection.fetch(f"SELECT name, value FROM {schema_of(name)}.scale")
    except (asyncpg.UndefinedTableError, asyncpg.InvalidSchemaNameError):
        return None
    # An interrupted init may have made the table without its rows.
    return dict(rows) or None


def _shown(scale: Mapping[str, int]) -> str:
    return ", ".join(f"{key} {value}" for key, value in scale.items())


def _no_violation(sentence: str) -> None:
    raise AssertionError(sentence)
