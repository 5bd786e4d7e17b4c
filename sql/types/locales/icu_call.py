"""The call into DuckDB, in a file of its own: ``runtime.preemption`` never interrupts this one.

The library runs signal handlers amid a query. It takes what one raises for Ctrl-C, and must not
have another statement enter it there.
"""

# Nothing that it has called is suspended.
__suspension_class__ = "node"

from typing import Any


def rows_of(connection: Any, query: str) -> list[tuple[Any, ...]]:
    """Return a query's rows."""
    rows: list[tuple[Any, ...]] = connection.execute(query).fetchall()
    return rows
