"""Any record can be cast to a composite type, also where PostgreSQL refuses that."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture(scope="module")
def user() -> User:
    made = Sessions().user()
    made.run("""CREATE DOMAIN positive AS int CHECK (VALUE > 0);
        CREATE TYPE pair AS (n positive, t varchar(3));
        CREATE FUNCTION as_pair(r record) RETURNS pair LANGUAGE plpgsql
            AS 'BEGIN RETURN r::pair; END'""")
    return made


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ("1::positive, 'abc'::varchar", (1, "abc")),
        ("'7'::text, 12", (7, "12")),
        ("NULL::int8, NULL::text", (None, None)),
    ],
)
def test_fields_are_converted_through_their_text(user: User, fields: str, expected: object) -> None:
    assert user.run(f"SELECT * FROM as_pair(ROW({fields}))") == [expected]


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ("1", "42846 cannot cast type record to pair"),
        ("1, 2, 3", "42846 cannot cast type record to pair"),
        ("1.5, 2", '22P02 invalid input syntax for type integer: "1.5"'),
        ("1, 1234", "22001 value too long for type character varying(3)"),
        ("0, 2", '23514 value for domain positive violates check constraint "positive_check"'),
    ],
)
def test_fields_that_do_not_fit_are_refused(user: User, fields: str, error: str) -> None:
    assert user.fails(f"SELECT as_pair(ROW({fields}))") == error
