"""Makes and fills the tables, in the same way on both servers."""

from typing import Final

import psycopg

from bench.cliffs.statements import FOLDER

SHOP: Final = ("customers", "categories", "products", "orders", "items", "reviews", "jobs")
TABLES: Final = (*SHOP, "a", "b")


def fill(connection: psycopg.Connection) -> None:
    """Make the tables with their rows, indexes and statistics."""
    for name in ("shop.sql", "known_tables.sql"):
        for text in (FOLDER / name).read_text().split(";\n"):
            connection.execute(text.encode())
    connection.execute(f"VACUUM ANALYZE {', '.join(TABLES)}".encode())
