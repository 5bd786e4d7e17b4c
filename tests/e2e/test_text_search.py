"""Text search with dictionaries in files: on a node, in a cluster, through dumps and backups."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from sql.functions.text_search.stop_word_table import STOP_WORDS
from tests.e2e.test_backup import back_up, restore
from tests.e2e.test_ddl_dump import PG_DUMP, dump
from tests.lib.cluster_process import query, running_cluster

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

FILES = {
    "garden.dict": "rose/SZ\nbush/EZ\nplant/SRZ\nberry/Y\nwater/LZ\ncan/Z\nthe\n",
    "garden.affix": """COMPOUNDFLAG Z
ONLYINCOMPOUND O
PFX R Y 1
PFX R 0 re .
SFX S Y 1
SFX S 0 s .
SFX E Y 1
SFX E 0 es sh
SFX Y Y 1
SFX Y y ies [^aeiou]y
SFX L N 1
SFX L 0 ing/O .
""",
    "garden_old.affix": "suffixes\nflag *Y:\n  [^AEIOU] Y > -Y,IES # berries\n",
    "garden.stop": "the\n",
    "garden.syn": "Shrub bush\nflora plant*\n",
    "garden.ths": "# Names\ndog rose : *rosa *canina\ndog ? war : soldiers\ndog : hound\n",
    "garden.rules": "ph f\nü ue\n",
    "broken.ths": "the dog : hound\n",
}
SCHEMA = """
CREATE EXTENSION unaccent;
CREATE TEXT SEARCH DICTIONARY words
    (TEMPLATE = ispell, DictFile = garden, AffFile = garden, StopWords = garden);
CREATE TEXT SEARCH DICTIONARY others (TEMPLATE = synonym, Synonyms = garden);
CREATE TEXT SEARCH DICTIONARY phrases
    (TEMPLATE = thesaurus, DictFile = garden, Dictionary = 'pg_catalog.english_stem');
CREATE TEXT SEARCH CONFIGURATION garden (COPY = english);
ALTER TEXT SEARCH CONFIGURATION garden
    ALTER MAPPING FOR asciiword, word WITH unaccent, others, phrases, words, english_stem;
COMMENT ON TEXT SEARCH CONFIGURATION garden IS 'for notes';
CREATE TABLE note (
    id int PRIMARY KEY, body text, language regconfig DEFAULT 'garden',
    v tsvector GENERATED ALWAYS AS (to_tsvector('garden', body)) STORED);
CREATE INDEX note_words ON note USING gin (to_tsvector('garden', body));
INSERT INTO note VALUES (1, 'Dog roses and the rosebushes'), (2, 'A shrub of bérries');
"""
NOTES = "SELECT id, language::text, v::text FROM note ORDER BY id"
STORED = [
    (1, "garden", "'bush':5 'canina':2 'rosa':1 'rose':5"),
    (2, "garden", "'berry':4 'bush':2"),
]
SEARCH = "SELECT id FROM note WHERE to_tsvector('garden', body) @@ to_tsquery('garden', 'shrub')"


@pytest.fixture(scope="module")
def flags(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    directory = tmp_path_factory.mktemp("dictionaries")
    for name, text in FILES.items():
        (directory / name).write_text(text, encoding="utf-8")
    return "--text-search-dir", str(directory)


@pytest.fixture(scope="module")
def garden(
    serve: Serve, tmp_path_factory: pytest.TempPathFactory, flags: tuple[str, str]
) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("garden"), *flags) as node:
        with node.connect() as connection:
            connection.execute(SCHEMA)
        yield node


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("ts_lexize('words', 'Replants')", "{plant}"),
        ("ts_lexize('words', 'berries')", "{berry}"),
        ("ts_lexize('words', 'wateringcan')", "{water,can}"),
        ("ts_lexize('words', 'watering')", None),
        ("ts_lexize('words', 'bushs')", None),
        ("ts_lexize('words', 'the')", "{}"),
        ("ts_lexize('phrases', 'dogs')", "{hound}"),
        ("ts_lexize('phrases', 'rose')", None),
        (
            "to_tsvector('garden', 'dogs of war, dog, dog roses')",
            "'canina':4 'hound':2 'rosa':3 'soldier':1",
        ),
        ("to_tsquery('garden', 'flora & rosebush:A')", "'plant':* & 'rose':A & 'bush':A"),
        ("ts_headline('garden', 'two rosebushes', 'bush'::tsquery)", "two <b>rosebushes</b>"),
    ],
)
def test_dictionaries_from_files(
    garden: NodeProcess, expression: str, expected: str | None
) -> None:
    assert query(garden, f"SELECT {expression}::text") == [(expected,)]


@pytest.mark.parametrize(
    ("options", "word", "expected"),
    [
        ("TEMPLATE = ispell, DictFile = garden, AffFile = garden_old", "berries", ["berry"]),
        ("TEMPLATE = synonym, Synonyms = garden, CaseSensitive = true", "shrub", None),
        ("TEMPLATE = unaccent, Rules = garden", "phüé", ["fueé"]),
    ],
)
def test_other_options(garden: NodeProcess, options: str, word: str, expected: object) -> None:
    with garden.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute(f"CREATE TEXT SEARCH DICTIONARY tried ({options})")
        assert connection.execute("SELECT ts_lexize('tried', %s)", (word,)).fetchone() == (
            expected,
        )


@pytest.mark.parametrize(
    ("options", "sqlstate", "message"),
    [
        ("synonym, Synonyms = nothing", "F0000", 'synonym file "nothing.syn": No such file'),
        ("synonym, Synonyms = '../garden'", "22023", "invalid text search configuration file name"),
        ("thesaurus, DictFile = broken, Dictionary = english_stem", "F0000", "is a stop word"),
        ("thesaurus, DictFile = garden, Dictionary = phrases", "22023", "subdictionary"),
        ("ispell, DictFile = garden", "22023", "missing AffFile parameter"),
    ],
)
def test_faulty_files(garden: NodeProcess, options: str, sqlstate: str, message: str) -> None:
    with pytest.raises(psycopg.Error, match=message) as caught:
        query(garden, f"CREATE TEXT SEARCH DICTIONARY faulty (TEMPLATE = {options})")
    assert caught.value.sqlstate == sqlstate


def test_single_rows_keep_an_index_by_a_users_configuration(garden: NodeProcess) -> None:
    found = "SELECT count(*) FROM single WHERE to_tsvector('garden', body) @@ 'berry'"
    with garden.connect() as connection:
        connection.execute("CREATE TABLE single (id int PRIMARY KEY, body text)")
        connection.execute("INSERT INTO single VALUES (0, 'berries')")
        connection.execute(
            "CREATE INDEX CONCURRENTLY ON single USING gin (to_tsvector('garden', body))"
        )
        for number in range(1, 12):
            connection.execute(
                "INSERT INTO single VALUES (%s, %s)", (number, "berries"), prepare=True
            )
        for number in range(8):
            connection.execute(
                "UPDATE single SET body = %s WHERE id = %s", ("cans", number), prepare=True
            )
        connection.execute("DELETE FROM single WHERE id = %s", (11,))
        connection.execute("SET enable_seqscan = off")
        assert "single_to_tsvector_idx" in str(connection.execute(f"EXPLAIN {found}").fetchall())
        assert connection.execute(found).fetchall() == [(3,)]
        connection.execute("DROP TABLE single")


def test_built_in_objects_stay_as_they_are(garden: NodeProcess) -> None:
    for change in ("CONFIGURATION english DROP MAPPING FOR word", "DICTIONARY simple (Accept = 0)"):
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="built-in text search"):
            query(garden, f"ALTER TEXT SEARCH {change}")


@pytest.mark.parametrize(
    "expression",
    [
        "to_tsvector('garden', repeat('rose bushes ', 3000000))",
        "to_tsvector('english', repeat('a_', 3000000))",
        "ts_headline(repeat('rose bushes ', 3000000), 'rose & thorn')",
    ],
)
def test_a_long_call_can_be_cancelled(garden: NodeProcess, expression: str) -> None:
    with garden.connect() as connection:
        connection.execute("SET statement_timeout = '200ms'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            connection.execute(f"SELECT length({expression})")


def test_a_query_that_is_too_deep_is_refused(garden: NodeProcess) -> None:
    with pytest.raises(psycopg.errors.StatementTooComplex):
        query(garden, "SELECT 'a'::tsvector @@ (repeat('!', 200000) || 'a')::tsquery")


def test_a_long_vector_is_stored(garden: NodeProcess) -> None:
    made = (
        "SELECT to_tsvector('simple', string_agg(md5(n::text), ' '))"
        " FROM generate_series(1, 9000) n"
    )
    with garden.connect() as connection, connection.transaction(force_rollback=True):
        connection.execute(f"CREATE TABLE long (v) AS {made}")
        found = connection.execute(f"SELECT v = ({made}), v @@ md5('77')::tsquery FROM long")
        assert found.fetchall() == [(True, True)]


@pytest.mark.skipif(PG_DUMP is None, reason="pg_dump is not installed")
@pytest.mark.usefixtures("needs_psql")
def test_a_dump_restores(garden: NodeProcess) -> None:
    script = dump(garden, "nodedb")
    assert "to_tsvector('public.garden'::regconfig, body)" in script
    query(garden, "CREATE DATABASE restored")
    try:
        garden.psql(
            "-q", "-v", "ON_ERROR_STOP=1", "-d", garden.dsn(dbname="restored"), script=script
        )
        assert dump(garden, "restored") == script
        with garden.connect(dbname="restored") as connection:
            assert connection.execute(NOTES).fetchall() == STORED
    finally:
        query(garden, "DROP DATABASE restored (FORCE)")


def test_a_cluster_takes_a_backup_and_follows_changes(
    garden: NodeProcess, flags: tuple[str, str], tmp_path: Path
) -> None:
    garden.kill()
    garden.start()
    assert query(garden, NOTES) == STORED
    back_up(garden, tmp_path / "backup")
    with running_cluster(tmp_path, 3, "--num-groups", "3", *flags) as cluster:
        first, second, third = cluster.nodes
        query(first, "CREATE TABLE taking_ids (n serial); DROP TABLE taking_ids")
        restore(first, tmp_path / "backup")
        assert query(second, NOTES) == STORED
        query(third, "INSERT INTO note SELECT n, 'bushes' FROM generate_series(3, 9) n")
        query(second, "DELETE FROM note WHERE id = 2")
        for node in cluster.nodes:
            assert sorted(query(node, SEARCH)) == [(n,) for n in (1, 3, 4, 5, 6, 7, 8, 9)]
        query(first, "ALTER TEXT SEARCH DICTIONARY others (CaseSensitive = true)")
        for node in cluster.nodes:
            assert query(node, "SELECT to_tsvector('garden', 'shrub')::text") == [("'shrub':1",)]


def test_an_edited_copy_of_a_built_in_file_is_refused(serve: Serve, tmp_path: Path) -> None:
    directory = tmp_path / "files"
    directory.mkdir()
    (directory / "english.stop").write_text("fox\n")
    (directory / "unaccent.rules").write_text("ä ae\n", encoding="utf-8")
    (directory / "dutch.stop").write_text("\n".join(STOP_WORDS["dutch"].split()), encoding="utf-8")
    with serve(tmp_path / "store", "--text-search-dir", str(directory)) as node:
        assert query(node, "SELECT to_tsvector('dutch', 'de vos')::text") == [("'vos':2",)]
        for name, text in (
            ("english.stop", "SELECT to_tsvector('english', 'the fox')"),
            ("unaccent.rules", "CREATE EXTENSION unaccent; SELECT unaccent('ä')"),
        ):
            with pytest.raises(psycopg.errors.ConfigFileError, match=f'"{name}" in --text-search'):
                query(node, text)
