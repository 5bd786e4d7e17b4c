"""An index of an expression with constants serves where they are given as parameters."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

SCHEMA = """
CREATE TABLE notes (id int PRIMARY KEY, data jsonb, body text);
INSERT INTO notes SELECT g, jsonb_build_object('a', 'x' || g, 'b', 'x' || g + 1), 'cats w' || g
    FROM generate_series(1, 300) g;
CREATE INDEX notes_a ON notes ((data ->> 'a'));
CREATE INDEX notes_words ON notes USING gin (to_tsvector('english', body));
ANALYZE notes
"""


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run(SCHEMA)
    return user


@pytest.mark.parametrize(
    ("condition", "index", "served", "other"),
    [
        ("data ->> $1::text = 'x7'", "notes_a", ("a", [(7,)]), ("b", [(6,)])),
        (
            "to_tsvector($1, body) @@ 'cat & w7'",
            "notes_words",
            ("english", [(7,)]),
            ("simple", []),
        ),
    ],
)
def test_only_the_index_s_value_takes_the_index(
    user: User,
    condition: str,
    index: str,
    served: tuple[str, list[tuple[int]]],
    other: tuple[str, list[tuple[int]]],
) -> None:
    user.run(f"PREPARE asked AS SELECT id FROM notes WHERE {condition}")
    for value, rows in (served, other, served, other):
        assert user.run(f"EXECUTE asked('{value}')") == rows
        assert (index in str(user.run(f"EXPLAIN EXECUTE asked('{value}')"))) == (value == served[0])
        literal = condition.replace("$1", f"'{value}'")
        assert user.run(f"SELECT id FROM notes WHERE {literal}") == rows
