"""An index of every kind whose keys a release has changed, over the characters concerned."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import psycopg
import pytest

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess


class Kind(NamedTuple):
    """A table ``(id, v)``. An earlier release stores the first value, this one the second."""

    type: str
    index: str
    values: tuple[str, str]
    condition: str

    @property
    def refuses_duplicates(self) -> bool:
        return "UNIQUE" in self.index or "EXCLUDE" in self.index


def unique(key: str, *values: str, of: str = "text") -> Kind:
    first, second = values
    index = f"CREATE UNIQUE INDEX ON @ (({key.replace('#', 'v')}))"
    given = (key.replace("#", f"'{each}'::{of}") for each in values)
    condition = f"({key.replace('#', 'v')}) IN ({', '.join(given)})"
    return Kind(of, index, (first, second), condition)


def partial(condition: str, first: str, second: str, of: str = "text") -> Kind:
    index = f"CREATE UNIQUE INDEX ON @ (v) WHERE {condition}"
    return Kind(of, index, (first, second), condition)


NAMES, GREEK = ("İpek", "İlker"), 'text COLLATE "el-x-icu"'
GREATEST = "2147483647 months 2147483647 days 9223372036854775807 microseconds"
KINDS = {
    "lowered": unique("lower(#)", *NAMES),
    "raised": unique("upper(#)", "ᾳa", "ᾳb"),
    "capitalized": unique("initcap(#)", "aİ", "x²y"),
    "words": unique(r"regexp_replace(#, '\W', '', 'g')", "किताब", "x²"),
    "digits": unique(r"regexp_replace(#, '\d', '', 'g')", "a\uff11", "b\uff12"),
    "capitals": unique("regexp_replace(#, '[[:upper:]]', '')", "Ła", "Łb"),
    "under_c": unique(r"""regexp_replace(# COLLATE "C", '\w', '')""", "éa", "üb"),
    "inlined": unique("folded(#)", *NAMES),
    "called": unique("calls_folded(#)", *NAMES),
    "slugs": unique("slug(#)", "Größe İpek 書", "Привет \U0001fa77"),
    "caught": partial("is_interval(v)", "infinity", "-infinity"),
    "any_case": partial("v ILIKE 'i%'", *NAMES),
    "symbols": partial("v !~ '[[:punct:]]'", "a+", "b+", 'text COLLATE "en-x-icu"'),
    "zoned": partial(
        "v @? '$.datetime()'", '"2020-01-01T00:00:00Z"', '"2021-01-01T00:00:00Z"', "jsonb"
    ),
    "endless": Kind(
        "interval", "CREATE INDEX ON @ (isfinite(v))", (GREATEST, "1 day"), "isfinite(v) = false"
    ),
    "greek_key": Kind(GREEK, "CREATE UNIQUE INDEX ON @ (v)", ("ϣ", "ϥ"), "v > 'z'"),
    "greek_predicate": partial("v > 'z'", "ϣ", "ϥ", GREEK),
    "greek_expression": Kind(
        GREEK, "CREATE INDEX ON @ (least(v, 'z'))", ("ϣ", "ϥ"), "least(v, 'z') = 'z'"
    ),
    "caseless": Kind("citext", "ALTER TABLE @ ADD UNIQUE (v)", NAMES, "v = 'ipek'"),
    "postponed": Kind("citext", "ALTER TABLE @ ADD UNIQUE (v) DEFERRABLE", NAMES, "v = 'ipek'"),
    "excluded": Kind(
        "text", "ALTER TABLE @ ADD EXCLUDE (lower(v) WITH =)", NAMES, "lower(v) = 'ipek'"
    ),
    "trigrams": Kind(
        "text", "CREATE INDEX ON @ USING gin (lower(v) gin_trgm_ops)", NAMES, "lower(v) ~~ '%ipe%'"
    ),
    "lexemes": Kind(
        "text",
        "CREATE INDEX ON @ USING gin (to_tsvector('simple', v))",
        NAMES,
        "to_tsvector('simple', v) @@ 'ipek'",
    ),
}
SHARED = """
CREATE EXTENSION citext; CREATE EXTENSION pg_trgm;
CREATE FUNCTION folded(t text) RETURNS text IMMUTABLE RETURN lower(t);
CREATE FUNCTION calls_folded(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN public.folded(t); END';
CREATE FUNCTION slug(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql
    AS $$BEGIN RETURN regexp_replace(t, '[^[:alnum:]]+', '-', 'g'); END$$;
CREATE FUNCTION is_interval(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN PERFORM t::interval; RETURN true; EXCEPTION WHEN others THEN RETURN false; END'
"""


def create(node: NodeProcess) -> None:
    with node.connect() as connection:
        connection.execute(SHARED)
        for name, kind in KINDS.items():
            connection.execute(
                f"CREATE TABLE {name} (id int PRIMARY KEY, v {kind.type});"
                f"{kind.index.replace('@', name, 1)};"
                f"INSERT INTO {name} VALUES (0, NULL), (1, '{kind.values[0]}')"
            )


def write(node: NodeProcess) -> None:
    """Move the earlier release's row to another key, and write this release's anew."""
    with node.connect() as connection:
        for name, kind in KINDS.items():
            connection.execute(f"UPDATE {name} SET id = id + 2 WHERE id % 2 = 1")
            connection.execute(f"DELETE FROM {name} WHERE id = 2")
            connection.execute(f"INSERT INTO {name} VALUES (2, '{kind.values[1]}')")


def verify(node: NodeProcess) -> set[str]:
    """Compare queries with scans, and try duplicates. Return the kinds whose index was read."""
    used = set()
    with node.connect() as connection:
        connection.execute("SET enable_seqscan = off")
        for name, kind in KINDS.items():
            scanned = connection.execute(f"SELECT id, {kind.condition} FROM {name}").fetchall()
            expected = sorted((number,) for number, holds in scanned if holds)
            text = f"SELECT id FROM {name} WHERE {kind.condition}"
            assert expected, name
            assert sorted(connection.execute(text).fetchall()) == expected, name
            counted = f"SELECT count(*) FROM {name} WHERE coalesce({kind.condition}, false)"
            assert connection.execute(counted).fetchall() == [(len(expected),)], name
            plan = str(connection.execute(f"EXPLAIN {text}").fetchall())
            if "Index" in plan and "_pkey" not in plan:
                used.add(name)
            for value in kind.values[: len(scanned) - 1] if kind.refuses_duplicates else ():
                with pytest.raises(psycopg.IntegrityError):
                    connection.execute(f"INSERT INTO {name} VALUES (100, '{value}')")
                with pytest.raises(psycopg.IntegrityError):
                    connection.execute(f"UPDATE {name} SET v = '{value}' WHERE id = 0")
                if "DEFERRABLE" not in kind.index:
                    upsert = f"INSERT INTO {name} VALUES (100, '{value}') ON CONFLICT DO NOTHING"
                    assert connection.execute(upsert).rowcount == 0, name
    return used
