"""What a regular expression of an earlier release has stored is checked, and renewed if wrong."""

import pytest

from sql.catalog.key_versions.outside_inputs import OUTSIDE_INPUTS
from sql.functions.regex import translate as regex_translate
from sql.types.characters import unicode
from tests.unit.nodedb.session.earlier_definitions import define_at
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_outdated_keys import OUTDATED, begin_renewal
from tests.unit.nodedb.session.statements.ddl.test_outside_inputs import index_ids, restart

WORD = r"substring(s from '\w+')"
FUNCTIONS = """
CREATE FUNCTION matches(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN t ~* '^[a-z]+$'; END $$;
CREATE FUNCTION doubled(t text) RETURNS text IMMUTABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN t || t; END $$"""


def test_only_indexes_of_version_19_that_may_match_patterns_are_outdated() -> None:
    user = Sessions().user()
    concerned = (
        *(WORD, "s ~ 'a'", "s !~* 'a'", "s SIMILAR TO 'a'", "regexp_count(s, 'a')", "initcap(s)"),
        *("matches(s)", """jsonb_path_exists(j, '$ ? (@ like_regex "a")')""", "j @@ s::jsonpath"),
        "doubled(s)",  # Any function of a user may use what version 22 has changed.
    )
    others = ("substring(s, 1, 2)", "s LIKE 'a'", "jsonb_path_exists(j, '$.a')")
    define_at(19, user, f"{FUNCTIONS}; CREATE TABLE t (s text, j jsonb)")
    for number, key in enumerate((*concerned, *others)):
        define_at(19, user, f"CREATE INDEX i{number:02} ON t (({key}))")
    assert sorted(user.run(OUTDATED)) == [(f"i{n:02}",) for n in range(len(concerned))]


def test_an_index_with_the_earlier_words_is_rebuilt(monkeypatch: pytest.MonkeyPatch) -> None:
    user = Sessions().user()
    with monkeypatch.context() as earlier:
        earlier.setitem(regex_translate.WORDS, "icu", unicode.word_characters)
        before = [
            each._replace(release=lambda: "1") for each in OUTSIDE_INPUTS if each.unrecorded == "1"
        ]
        earlier.setattr("sql.catalog.key_versions.outside_inputs.OUTSIDE_INPUTS", before)
        regex_translate.compile_matcher.cache_clear()
        user.run(f"""CREATE TABLE t (s text COLLATE "en-x-icu"); INSERT INTO t VALUES ('x²'), ('y');
            CREATE UNIQUE INDEX changed ON t ({WORD}); CREATE INDEX same ON t ({WORD}) WHERE s = 'y'""")
    regex_translate.compile_matcher.cache_clear()
    restart(user)
    ids, look_up = index_ids(user), f"SELECT s FROM t WHERE {WORD} = 'x'"
    user.run("SET enable_seqscan = off")
    assert user.run(look_up) == [("x²",)]

    begin_renewal(user)
    user.pass_time(60)
    assert user.run(OUTDATED) == []
    assert [name for name, now in index_ids(user).items() if now != ids[name]] == ["changed"]
    assert "changed" in str(user.run(f"EXPLAIN {look_up}"))
    assert user.run(look_up) == [("x²",)]
