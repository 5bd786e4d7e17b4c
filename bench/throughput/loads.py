"""The shop's four loads, as weighted scripts of pgbench. One script is one transaction."""

from pathlib import Path

_DRAWN = "".join(f"\\set {name} random(1, :customers)\n" for name in ("id", "a", "b", "c", "d"))
READS = (
    "SELECT email, name, points FROM customer WHERE id = :id",
    "SELECT id, name, points FROM customer WHERE email = :id || '@example.com'",
    "SELECT id, day, total FROM orders WHERE customer = :id",
    "SELECT id, name FROM customer WHERE id > :id ORDER BY id LIMIT 20",
    "SELECT id, name FROM customer WHERE id IN (:id, :a, :b, :c, :d)",
    "SELECT o.day, i.quantity, p.name, p.price FROM orders o JOIN item i ON i.orders = o.id"
    " JOIN product p USING (sku) WHERE o.id = :id",
)
"""By key, by a unique column, children, a page, a list, and a join of three tables."""
WRITES = (
    "UPDATE customer SET points = points + 1 WHERE id = :id",
    "INSERT INTO orders (customer, day, total) VALUES (:id, :a, 9.5)",
    "INSERT INTO review (customer, sku, stars) VALUES (:id, 'sku-' || :a, 3)",
)

Scripts = dict[tuple[str, ...], int]
"""The statements of each transaction, and its weight."""


def _lone_statements(write_percent: int) -> Scripts:
    reads = {(text,): (100 - write_percent) * len(WRITES) for text in READS}
    return reads | {(text,): write_percent * len(READS) for text in WRITES if write_percent}


LOADS: dict[str, Scripts] = {
    "reads": _lone_statements(0),
    "requests": {("BEGIN", *READS, "COMMIT"): 4, ("BEGIN", *READS, *WRITES[:2], "COMMIT"): 1},
    "browsing": _lone_statements(5),
    "shopping": _lone_statements(20),
}
HEAVY = "heavy"
"""A query of some milliseconds, which only runs when it is named."""
LOADS[HEAVY] = {
    (
        "SELECT day % 7, count(*), sum(total) FROM orders WHERE id BETWEEN :id AND :id + 4000"
        " GROUP BY 1",
    ): 1
}


def arguments(name: str, customers: int, folder: Path) -> list[str]:
    """Write a load's scripts into a folder, and return pgbench's arguments for them."""
    words = [f"--define=customers={customers}"]
    for number, (statements, weight) in enumerate(LOADS[name].items()):
        path = folder / f"{name}-{number}.sql"
        path.write_text(_DRAWN + "".join(f"{text};\n" for text in statements))
        words.append(f"--file={path}@{weight}")
    return words
