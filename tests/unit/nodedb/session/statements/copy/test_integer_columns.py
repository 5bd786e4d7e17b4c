"""A column of integers is read at once only where each field is plainly one."""

import pytest

from nodedb.session.statements.copy.copy_columns import column_input
from sql.catalog.descriptor import Column
from sql.types.catalog import INT2

read = column_input(Column(name="a", type_oid=INT2.oid, position=0, number=1), str)


def test_plain_fields_are_read_at_once() -> None:
    assert read(["0", "-32768", "32767"]) == [0, -32768, 32767]
    assert read(["1", None]) == [1, None]
    assert read([None]) == [None]


@pytest.mark.parametrize(
    "odd",
    ["", " ", "1,2", "1.0", "1e2", "true", "null", "01", "+1", "32768", "-32769", "9" * 5000],
)
def test_any_other_is_left_to_the_type(odd: str) -> None:
    assert read([odd]) == [odd]
    assert read(["1", odd]) == ["1", odd]
