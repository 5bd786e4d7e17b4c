"""Texts that differ in digits alone are normalised as if each had been looked at."""

import pytest

from sql.parser.normalize import NumberShapes, normalize_literals


def learned(text: str) -> NumberShapes:
    shape, literals = normalize_literals(text)
    shapes = NumberShapes()
    shapes.learn(text, (shape, tuple(kind for kind, _ in literals)))
    return shapes


def test_other_digits_are_other_numbers() -> None:
    shapes = learned('UPDATE "é 1" SET a2 = a2 + -17 WHERE id = 345;')
    text = 'UPDATE "é 1" SET a2 = a2 + -90 WHERE id = 007;'
    assert shapes.find(text) == ((normalize_literals(text)[0], ("int4", "int4")), (90, 7))


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("SELECT a FROM t1 WHERE id = 1", "SELECT a FROM t2 WHERE id = 1"),
        ('SELECT a FROM "1" WHERE id = 1', 'SELECT a FROM "2" WHERE id = 1'),
        ("SELECT a FROM t WHERE id = 1", "SELECT a FROM t WHERE id = 11"),
        ("SELECT a FROM t WHERE id = '1'", "SELECT a FROM t WHERE id = '2'"),
        ("SELECT a FROM t WHERE id = 1.5", "SELECT a FROM t WHERE id = 2.5"),
        ("SELECT a FROM t WHERE id = 1000000000", "SELECT a FROM t WHERE id = 9000000000"),
    ],
)
def test_what_may_mean_something_else_is_not_found(first: str, second: str) -> None:
    assert learned(first).find(second) is None
