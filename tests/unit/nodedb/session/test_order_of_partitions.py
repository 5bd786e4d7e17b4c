"""Partitions are read one after the other only if that gives the rows in the order asked for."""

from itertools import product

import pytest

from tests.unit.nodedb.session.session_world import Sessions

RANGES = ["FROM (2) TO (4)", "FROM (6) TO (8)", "FROM (4) TO (5)"]
LAYOUTS = {
    "ranges": ("range (a)", RANGES),
    "ranges and a default": ("range (a)", [*RANGES, None]),
    "ranges of another column": ("range (b)", RANGES),
    "ranges of two columns": ("range (b, a)", ["FROM (0, 0) TO (4, 5)", "FROM (4, 5) TO (9, 9)"]),
    "ranges of an expression": ("range ((9 - a))", RANGES),
    "lists": ("list (a)", ["IN (5, 6)", "IN (1, 2)", "IN (NULL)"]),
    "lists and a default": ("list (a)", ["IN (5, 6)", "IN (1, 2)", None]),
    "lists that interleave": ("list (a)", ["IN (1, 5)", "IN (2, 6)"]),
    "a list with NULL and a value": ("list (a)", ["IN (1, NULL)", "IN (2, 6)"]),
    "hashes": ("hash (a)", [f"WITH (MODULUS 2, REMAINDER {n})" for n in range(2)]),
}
ORDERS = list(product(("ASC", "DESC"), ("NULLS FIRST", "NULLS LAST"), ("", "LIMIT 3")))


@pytest.mark.parametrize("is_nested", [False, True], ids=["flat", "below ranges"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_rows_come_in_order(layout: str, *, is_nested: bool) -> None:
    user, (key, bounds) = Sessions().user(), LAYOUTS[layout]
    parent = "inside" if is_nested else "t"
    user.run(f"CREATE TABLE t (a int, b int) PARTITION BY {'range (a)' if is_nested else key}")
    if is_nested:
        user.run("CREATE TABLE above PARTITION OF t FOR VALUES FROM (9) TO (10)")
        user.run(
            f"CREATE TABLE inside PARTITION OF t FOR VALUES FROM (0) TO (9) PARTITION BY {key}"
        )
    for number, bound in enumerate(bounds):
        values = f"FOR VALUES {bound}" if bound else "DEFAULT"
        user.run(f"CREATE TABLE t{number} PARTITION OF {parent} {values}")
    user.run("CREATE INDEX ON t (a)")
    user.run(
        "DO $$DECLARE n int; BEGIN FOREACH n IN ARRAY '{3, 8, 1, NULL, 6, 0, 9, 4, 7, 2, 5}'::int[]"
        " LOOP BEGIN INSERT INTO t VALUES (n, n * 7 % 10);"
        " EXCEPTION WHEN check_violation THEN NULL; END; END LOOP; END$$"
    )
    user.run("CREATE TABLE plain AS TABLE t")
    assert user.run("SELECT count(*) > 3 FROM plain") == [(True,)]
    for order in map(" ".join, ORDERS):
        expected = user.run(f"SELECT a FROM plain ORDER BY a {order}")
        assert user.run(f"SELECT a FROM t ORDER BY a {order}") == expected, order
