"""A function that PostgreSQL 15's extension lacks does not clash with a user's own."""

import psycopg
import pytest

OWN = "CREATE FUNCTION daitch_mokotoff(text) RETURNS text RETURN 'own'"
EXTENSION = "CREATE EXTENSION fuzzystrmatch"


@pytest.mark.parametrize("script", [f"{OWN}; {EXTENSION}", f"{EXTENSION}; {OWN}"])
def test_in_either_order(connection, script: str) -> None:
    with connection.transaction(force_rollback=True):
        connection.execute(f"{script}; DROP EXTENSION fuzzystrmatch; CREATE EXTENSION ltree")
        connection.execute("CREATE FUNCTION hash_ltree(ltree) RETURNS int RETURN 7")
        found = connection.execute("SELECT daitch_mokotoff('a'), hash_ltree('a')").fetchall()
        assert found == [("own", 7)]


@pytest.mark.parametrize(
    "script",
    [
        f"CREATE VIEW uses AS SELECT daitch_mokotoff('a'); {OWN}",
        f"CREATE ROLE early; GRANT ALL ON SCHEMA public TO early; SET ROLE early; {OWN}",
        OWN.replace("daitch_mokotoff", "soundex"),
    ],
)
def test_no_other_member_gives_way(connection, script: str) -> None:
    with pytest.raises(psycopg.errors.DuplicateFunction):
        connection.execute(f"{EXTENSION}; {script}")
