"""Whatever pg_proc lists can be called, and a routine over built-in code has to fit that code."""

import pytest

from sql.catalog.packaging.extensions import EXTENSIONS
from sql.catalog.packaging.modules import load_module
from sql.catalog.symbols.symbol_table import MODULE_SYMBOLS
from sql.functions.builtin import REGISTRY
from sql.functions.tables import LISTED_FUNCTIONS
from tests.unit.nodedb.session.session_world import Sessions

SAMPLES = {
    **dict.fromkeys(("any", "anyelement", "anynonarray", "anycompatible"), "1"),
    **dict.fromkeys(("anyarray", "anycompatiblearray"), "ARRAY[1]"),
    **dict.fromkeys(("anyrange", "anycompatiblerange"), "int4range(1, 2)"),
    **dict.fromkeys(("anymultirange", "anycompatiblemultirange"), "int4multirange()"),
    **dict.fromkeys(("date", "timestamp", "timestamptz"), "'2024-01-01'::{}"),
    **dict.fromkeys(("time", "timetz"), "'10:00'::{}"),
    "anycompatiblenonarray": "1",
    "anyenum": "'a'::letter",
    "record": "ROW(1)",
    "aclitem": "'=r/nodedb'::aclitem",
    "_aclitem": "'{{}}'::aclitem[]",
    "_cstring": "'{{1}}'::cstring[]",
}


@pytest.fixture
def user():
    return Sessions().user()


@pytest.mark.parametrize("version", [15, 18])
def test_every_listed_function_has_code_unless_it_takes_internal(user, version):
    user.run(f"SET nodedb.postgres_version = {version}")
    listed = user.run(
        "SELECT oid, proname FROM pg_proc WHERE 'internal'::regtype <> ALL (proargtypes::oid[])"
    )
    assert len(listed) > 2500
    assert [name for oid, name in listed if oid not in REGISTRY.by_oid] == []


def test_support_functions_answer_or_raise_an_error_of_sql(user):
    user.run("CREATE TYPE letter AS ENUM ('a')")
    outcomes = {}
    for row in (LISTED_FUNCTIONS[oid] for oid in sorted(REGISTRY.support_oids)):
        samples = (SAMPLES.get(t.name, "'1'::{}").format(f'"{t.name}"') for t in row.arguments)
        call = f'pg_catalog."{row.name}"({", ".join(samples)})'
        user.run(f"""DO $$ BEGIN PERFORM {call}; PERFORM set_config('a.b', '', false);
            EXCEPTION WHEN OTHERS THEN PERFORM set_config('a.b', SQLERRM, false); END $$""")
        outcomes[call] = user.run("SELECT current_setting('a.b')")[0][0]
    absent = ("internal error", "function pg_catalog.")
    assert {call: text for call, text in outcomes.items() if text.startswith(absent)} == {}
    assert list(outcomes.values()).count("") > 170


@pytest.mark.parametrize(
    "definition",
    [
        "(int) RETURNS text LANGUAGE c AS '$libdir/unaccent', 'unaccent_dict'",
        "(text) RETURNS int LANGUAGE c AS '$libdir/unaccent', 'unaccent_dict'",
        "(text) RETURNS SETOF text LANGUAGE c AS '$libdir/unaccent', 'unaccent_dict'",
        "(int) RETURNS text LANGUAGE c AS '$libdir/unaccent', 'unaccent(text)'",
        "(text, text) RETURNS text LANGUAGE c AS '$libdir/hstore', 'hstore_fetchval'",
        "(text) RETURNS SETOF int LANGUAGE c AS '$libdir/tablefunc', 'crosstab'",
        "(int, int) RETURNS int LANGUAGE internal AS 'array_length'",
        "(int[], text) RETURNS int[] LANGUAGE internal AS 'array_append'",
        "(int[], int) RETURNS date[] LANGUAGE internal AS 'array_append'",
        "(text) RETURNS cstring LANGUAGE internal AS 'int4out'",
        "(cstring, oid, int) RETURNS int[] LANGUAGE internal AS 'array_in'",
    ],
)
def test_a_signature_that_does_not_fit_is_refused(user, definition):
    assert user.fails(f"CREATE FUNCTION f{definition}").startswith("42P13")


def test_a_routine_stores_our_symbol_and_spares_its_code_null(user):
    for name, symbol in ("f", "soundex"), ("g", "soundex(text)"):
        user.run(
            f"CREATE FUNCTION {name}(text) RETURNS text LANGUAGE c AS 'fuzzystrmatch', '{symbol}'"
        )
        assert user.run(f"SELECT {name}(NULL), {name}('Anne')") == [(None, "A500")]
    (stored,) = user.context.catalog().routines_named("g")
    assert stored.source == "soundex(text)"
    missing = "CREATE FUNCTION h() RETURNS int LANGUAGE c AS 'fuzzystrmatch'"
    assert user.fails(missing).startswith("42883")


def test_the_table_of_symbols_names_what_the_modules_have():
    for name, _, own in (line.split(" ", 2) for line in MODULE_SYMBOLS.splitlines()):
        assert name in EXTENSIONS
        assert own in load_module(name).functions


@pytest.mark.parametrize("name", [name for name, known in EXTENSIONS.items() if known.has_module])
def test_every_extension_without_relations_can_be_created_in_pg_catalog(user, name):
    create = f'CREATE EXTENSION "{name}" SCHEMA pg_catalog CASCADE'
    if user.run(f'CREATE EXTENSION "{name}" CASCADE; SELECT 1 FROM pg_class WHERE oid >= 16384'):
        user.run(f'DROP EXTENSION "{name}"')
        assert user.fails(create).startswith("42501")
        return
    user.run(f'DROP EXTENSION "{name}"; {create}')
    homes = f"SELECT extnamespace FROM pg_extension WHERE extname = '{name}'"
    assert user.run(homes) == [(11,)]
    user.run(f'DROP EXTENSION "{name}"')


def test_the_function_of_a_trigger_cannot_be_called(user):
    user.run("CREATE EXTENSION moddatetime")
    assert user.fails("SELECT moddatetime()").startswith("0A000")


def test_images_of_rows_are_compared_as_their_operators_do(user):
    rows = "ROW(1.0), ROW(1.00)"
    both = f"SELECT sign(btrecordimagecmp({rows})), record_image_lt({rows})"
    assert user.run(both) in ([(-1, True)], [(1, False)])


def test_a_modifier_cannot_ask_for_huge_padding(user):
    assert user.fails("SELECT bpcharin('a', 0, 20000000)").startswith("22023")
