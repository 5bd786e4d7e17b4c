"""A new foreign key is judged by its distinct keys as it is row by row."""

from typing import Any

import pytest

from nodedb.session.statements.ddl import distinct_keys, schema_rows
from sql.errors import ForeignKeyViolation
from tests.unit.nodedb.session.session_world import Sessions, User

KEYS = ["(a) REFERENCES p", "(b, a) REFERENCES p (b, a)", "(a, b) REFERENCES p (a, b) MATCH FULL"]


@pytest.fixture
def user() -> User:
    made = Sessions(autovacuum="off").user()
    made.run("CREATE TABLE p (a bigint PRIMARY KEY, b text, UNIQUE (a, b))")
    made.run("CREATE TABLE c (id int PRIMARY KEY, a int, b varchar)")
    made.run("INSERT INTO p SELECT n, n FROM generate_series(0, 9) n")
    made.run("INSERT INTO c SELECT n, n % 10, n % 10 FROM generate_series(1, 500) n")
    return made


def violation(user: User, change: str, key: str) -> str | None:
    try:
        user.run(f"BEGIN; {change}; ALTER TABLE c ADD FOREIGN KEY {key}")
    except ForeignKeyViolation as error:
        return f"{error.message} {error.detail}"
    finally:
        user.run("ROLLBACK")
    return None


@pytest.mark.parametrize("bytes_max", [1, distinct_keys.KEYS_BYTES_MAX])
@pytest.mark.parametrize(
    "change",
    [
        "INSERT INTO c VALUES (0, NULL, NULL)",
        "INSERT INTO c VALUES (0, 1, NULL)",
        "INSERT INTO c VALUES (0, 1, '2')",
        "INSERT INTO c VALUES (501, 12, 'x'), (502, 11, 'x')",
        "DELETE FROM p WHERE a IN (0, 5)",
    ],
)
def test_the_same_row_is_named(
    user: User, change: str, bytes_max: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(distinct_keys, "KEYS_BYTES_MAX", bytes_max)
    monkeypatch.setattr(distinct_keys, "BATCH_ROWS", 64)
    found = [violation(user, change, key) for key in KEYS]
    monkeypatch.setattr(distinct_keys, "_is_plain", lambda _constraint: False)
    assert [violation(user, change, key) for key in KEYS] == found


def test_each_key_is_looked_up_once(user: User, monkeypatch: pytest.MonkeyPatch) -> None:
    asked, look_up = [], distinct_keys.parents_anywhere

    def noting(constraint: Any, keys: Any, context: Any) -> Any:
        asked.append(len(keys))
        return look_up(constraint, keys, context)

    monkeypatch.setattr(distinct_keys, "parents_anywhere", noting)
    monkeypatch.delattr(schema_rows, "_validate_foreign_key")
    for key in KEYS:
        user.run(f"ALTER TABLE c ADD FOREIGN KEY {key}")
    user.run("ALTER TABLE c ALTER a TYPE smallint")
    assert asked == [10] * len(KEYS), "integers of another width are the same keys"
    user.run("ALTER TABLE c ALTER a TYPE smallint USING a + 0")
    assert asked == [10] * 2 * len(KEYS)
