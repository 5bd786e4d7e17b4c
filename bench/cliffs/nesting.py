"""The CPU time that planning takes as views and EXISTS are nested more deeply."""

from collections.abc import Callable, Sequence
from typing import Final

import psycopg

from bench.servers import Server, cpu_by_process, cpu_since

SHALLOW: Final = 8
DEEP: Final = 16
TIMES_MAX: Final = 5
_RUNS: Final = 3


def _make_tables(connection: psycopg.Connection) -> None:
    """Make a table, and views of which each looks rows up in the one before."""
    connection.execute("CREATE TABLE links (id int PRIMARY KEY, next_id int, g int)")
    connection.execute("CREATE INDEX ON links (next_id)")
    connection.execute("INSERT INTO links SELECT n, n + 1, n % 2 FROM generate_series(1, 2000) n")
    connection.execute("ANALYZE links")
    connection.execute("CREATE VIEW level0 AS SELECT * FROM links")
    for level in range(1, DEEP + 1):
        connection.execute(
            f"CREATE VIEW level{level} AS SELECT links.id, below.next_id, links.g"
            f" FROM links JOIN level{level - 1} below ON below.id = links.next_id".encode()
        )


def _nested_views(depth: int, key: int) -> str:
    return f"SELECT *, 0 AS run{key} FROM level{depth} WHERE id = {key}"


def _nested_exists(depth: int, key: int) -> str:
    levels = "".join(
        f" AND EXISTS (SELECT FROM links l{level} WHERE l{level}.id = l{level - 1}.next_id"
        for level in range(1, depth + 1)
    )
    return f"SELECT *, 0 AS run{key} FROM links l0 WHERE l0.id = {key}{levels}{')' * depth}"


_SHAPES: Final[dict[str, Callable[[int, int], str]]] = {
    "views": _nested_views,
    "EXISTS": _nested_exists,
}
"""What writes a query of a depth. Each key gives another text, so that no kept plan is found."""


def _seconds_to_plan(
    servers: Sequence[Server], shape: str, depth: int, timeout_seconds: float
) -> float | None:
    """Return the least CPU time of a few runs, or None after the first that times out."""
    times = []
    with servers[0].connect() as connection:
        connection.execute(f"SET statement_timeout = {round(timeout_seconds * 1000)}".encode())
        for key in range(1, _RUNS + 1):
            before = cpu_by_process(servers)
            try:
                connection.execute(f"EXPLAIN {_SHAPES[shape](depth, key)}".encode())
            except psycopg.errors.QueryCanceled:
                return None
            times.append(sum(cpu_since(before, servers)))
    return min(times)


def measure(nodes: Sequence[Server], postgres: Server, timeout_seconds: float) -> list[str]:
    """Print the times of both sides, and return the targets that nodedb has missed."""
    missed = []
    print(f"{'CPU seconds to plan':24}{SHALLOW:>11}{DEEP:>11}{'times':>8}")
    for servers in ([postgres], nodes):
        with servers[0].connect() as connection:
            _make_tables(connection)
        for shape in _SHAPES:
            times = [_seconds_to_plan(servers, shape, n, timeout_seconds) for n in (SHALLOW, DEEP)]
            shallow, deep = times
            growth = deep / shallow if shallow and deep else float("inf")
            shown = "".join(f"{'timed out':>11}" if t is None else f"{t:11.4f}" for t in times)
            print(f"{f'{servers[0].name}, {shape}':24}{shown}{growth:8.1f}", flush=True)
            if servers is nodes and growth > TIMES_MAX:
                missed.append(f"{DEEP} nested {shape} take over {TIMES_MAX} times {SHALLOW}'s time")
    return missed
