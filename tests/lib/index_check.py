"""A search through an index must answer as a scan does: the check for any operator class."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Sequence

    from tests.unit.nodedb.session.session_world import User

    Literal = Callable[[random.Random], str]
    """Makes a value as SQL, with its cast."""


def assert_as_scan(user: User, query: str, *, is_served: bool = True) -> int:
    """Compare a query of ``indexed`` with the same of ``plain``; ``{}`` stands for the table."""
    through = query.replace("{}", "indexed", 1)
    if is_served:
        plan = str(user.run(f"EXPLAIN {through}"))
        assert "indexed_search" in plan, f"{through}: {plan}"
    expected = user.run(query.replace("{}", "plain", 1))
    assert user.run(through) == expected, through
    return len(expected)


def check_class(
    user: User,
    chance: random.Random,
    *,
    column: str,
    index: str,
    value: Literal,
    operators: Sequence[tuple[str, Literal]],
    distances: Sequence[tuple[str, Literal]] = (),
    rows: int = 150,
    tries: int = 4,
) -> None:
    """Search rows of a type ``v`` by ``USING index``: as built, amid changes, and after them."""

    def both(statement: str) -> None:
        for table in ("indexed", "plain"):
            user.run(statement.replace("{}", table, 1))

    def insert(first: int, count: int) -> None:
        made = [value(chance) if chance.random() > 0.05 else "NULL" for _ in range(count)]
        listed = ", ".join(f"({first + at}, {each})" for at, each in enumerate(made))
        both("INSERT INTO {} VALUES " + listed)

    def compare() -> int:
        found = 0
        for _ in range(tries):
            for operator, operand in operators:
                condition = f"v {operator} {operand(chance)}"
                found += assert_as_scan(
                    user, "SELECT id FROM {} WHERE " + condition + " ORDER BY id + 0"
                )
            for operator, operand in distances:
                order = f"v {operator} {operand(chance)}, id LIMIT {chance.choice((1, 10, 9999))}"
                found += assert_as_scan(user, "SELECT id FROM {} ORDER BY " + order)
        return found

    both("CREATE TABLE {} (id int PRIMARY KEY, v " + column + ")")
    insert(0, rows)
    user.run(f"CREATE INDEX indexed_search ON indexed USING {index}")
    user.run("SET enable_seqscan = off")
    assert compare(), "no search has found a row"
    user.run("BEGIN")
    insert(rows, rows // 3)
    insert(2 * rows, 1)
    both("DELETE FROM {} WHERE id % 7 = 0 OR id = 1")
    both("UPDATE {} SET v = " + value(chance) + " WHERE id % 11 = 3")
    both("UPDATE {} SET v = " + value(chance) + " WHERE id = 2")
    both("UPDATE {} SET id = id + 100000 WHERE id % 13 = 5")
    compare()
    user.run("COMMIT")
    compare()
    assert [row[3] for row in user.run("CHECK CLUSTER INDEXES")] == ["ok"]
    user.run("RESET enable_seqscan; DROP TABLE indexed, plain")
