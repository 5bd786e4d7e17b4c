"""Functions know the characters of Unicode 14 and no others, whatever the interpreter knows."""

from __future__ import annotations

import subprocess
import sys
from typing import TYPE_CHECKING

from tests.lib.repository import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable

    import psycopg

SETUP = """CREATE EXTENSION citext; CREATE EXTENSION pg_trgm; CREATE EXTENSION ltree;
CREATE COLLATION numbers (provider = icu, locale = 'und-u-kn-true')"""
OF_VERSION_16 = {"big": "\ua7cc", "small": "\ua7cd", "digit": "\U00010d49", "sign": "\U0001ccd6"}
OF_VERSION_14 = {"big": "\u2c2f", "small": "\u2c5f", "digit": "\U00016ac9", "sign": "\ua7f2"}
"""Two cases of a letter, a nine, and a character that has a compatibility decomposition."""
KNOWS = (
    "lower('{big}') = '{small}'",
    "upper('{small}') = '{big}'",
    "initcap('a{small}b') = 'A{small}b'",
    "lower('{big}' COLLATE \"und-x-icu\") = '{small}'",
    "upper('{small}' COLLATE \"el-x-icu\") = '{big}'",
    "initcap('{small}' COLLATE \"und-x-icu\") = '{big}'",
    "'{big}' ILIKE '{small}'",
    "'{big}'::citext = '{small}'",
    "'{big}' ~* '{small}'",
    "'{big}' ~* '[a{small}]'",
    r"'{big}' ~ '\w'",
    r"'{big}' !~ '\W'",
    r"'a{big}' !~ 'a\y'",
    "'{big}' ~ '[[:alpha:]]'",
    "'{big}' ~ '[[:upper:]]'",
    "'{small}' ~ '[[:lower:]]'",
    r"repeat('{big}', 30) !~ '^(\W+)+$'",
    r"regexp_replace('{digit}', '\w', '') = ''",
    """'"{big}"'::jsonb @@ '$ like_regex "{small}" flag "i"'""",
    "normalize('{sign}', NFKC) <> '{sign}'",
    "'{sign}' IS NOT NFKD NORMALIZED",
    "length(to_tsvector('simple', 'a{big}b')) = 1",
    "ts_lexize('simple', '{big}') = '{{{small}}}'",
    "numnode(websearch_to_tsquery('simple', 'a or{small} b')) = 5",
    "cardinality(show_trgm('{big}')) > 0",
    "'{digit}' < '10' COLLATE numbers",
)


def known(value_of: Callable[[str], object], characters: dict[str, str]) -> list[str]:
    return [test for test in KNOWS if value_of(f"SELECT {test.format(**characters)}")]


def test_characters_of_later_versions_are_unassigned(connection: psycopg.Connection) -> None:
    def value_of(text: str) -> object:
        return connection.execute(text).fetchall()[0][0]

    connection.execute(SETUP)
    assert known(value_of, OF_VERSION_14) == list(KNOWS)
    assert known(value_of, OF_VERSION_16) == []
    assert value_of("SELECT upper('\u019b\u0264')") == "\u019b\u0264"
    assert value_of("SELECT to_tsvector('dutch', 'ène èlen')::text") == "'èl':2 'èn':1"
    # Python's own answers to these have changed between its versions.
    assert value_of(r"SELECT '' ~ '\Y' AND U&'\+010428' ~* U&'[a\+010400]'")


def test_regular_expressions_know_only_ascii_under_c(connection: psycopg.Connection) -> None:
    text = r"""SELECT regexp_replace('éa' COLLATE {0}, '\w', 'x', 'g'),
        regexp_match('É' COLLATE {0}, 'é', 'i'), substring('éa' COLLATE {0} FROM '\w'),
        substring('éa' COLLATE {0} SIMILAR '%#"[[:alpha:]]#"%' ESCAPE '#'),
        (SELECT count(*) FROM regexp_matches('Łá' COLLATE {0}, '[[:upper:][:lower:]]', 'g'))"""
    for collation, row in (
        ('"default"', ("xx", ["É"], "é", "é", 2)),
        ('"C"', ("éx", None, "a", "a", 0)),
    ):
        assert connection.execute(text.format(collation)).fetchall() == [row]


def test_no_new_index_is_outdated(connection: psycopg.Connection) -> None:
    connection.execute(
        "CREATE EXTENSION citext;"
        "CREATE TABLE w (mail citext UNIQUE, name text, EXCLUDE (lower(name) WITH =));"
        "CREATE TABLE copied (LIKE w INCLUDING ALL);"
        "CREATE TABLE parted (id int, name text) PARTITION BY LIST (id);"
        "CREATE INDEX ON parted (upper(name));"
        "CREATE TABLE part PARTITION OF parted DEFAULT;"
        "CREATE INDEX ON part (name);"
        "ALTER TABLE parted ALTER name TYPE citext"
    )
    connection.execute("CREATE INDEX CONCURRENTLY ON w (initcap(name))")
    assert connection.execute("TABLE nodedb_internal.outdated_indexes").fetchall() == []


def test_no_function_knows_what_only_the_interpreter_does() -> None:
    """This makes any interpreter a later one, by taking characters out of our table."""
    command = [sys.executable, "-m", "tests.e2e.test_unicode"]
    assert subprocess.check_output(command, cwd=ROOT, text=True) == "[]\n"


def known_without_table() -> list[str]:
    from sql.types.characters import unicode_table as table

    codes = set(map(ord, OF_VERSION_14.values()))
    for name, nothing in (("CATEGORIES", "Cn"), ("CASES", "-"), ("NUMBERS", "0")):
        pairs = (each.split(":") for each in getattr(table, name).split())
        runs = {int(first, 16): value for first, value in pairs}
        for code in codes:
            runs.setdefault(code + 1, runs[max(first for first in runs if first <= code)])
            runs[code] = nothing
        setattr(table, name, " ".join(f"{first:x}:{runs[first]}" for first in sorted(runs)))
    for name in ("LOWER", "UPPER"):
        items = getattr(table, name).split()
        setattr(table, name, " ".join(i for i in items if int(i.split(":")[0], 16) not in codes))

    import unicodedata

    unicodedata.unidata_version = "later"  # type: ignore[misc]
    from tests.unit.nodedb.session.session_world import Sessions

    user = Sessions().user()
    user.run(SETUP)
    return known(lambda text: user.run(text)[0][0], OF_VERSION_14)


if __name__ == "__main__":
    print(known_without_table())
