"""Short statements that compute for long: the time ceiling ends them, or they are quick."""

from decimal import Context, Decimal

import psycopg
import pytest
from psycopg import errors

from tests.e2e.test_ceilings import refused, server, tenant

__all__ = ["server", "tenant"]

pytestmark = pytest.mark.timeout(120)

DOUBLING = "(" * 30 + "a" + " BETWEEN SYMMETRIC true AND false)" * 30
"""Each level multiplies the binder's work."""
RULES = "CREATE COLLATION c (provider = icu, locale = 'und', rules = '{}')"
ENDLESS = {
    "check": f"CREATE TABLE t (a bool CHECK {DOUBLING})",
    "view": f"CREATE VIEW v AS SELECT {DOUBLING} FROM (VALUES (true)) v (a)",
    "in a program": f"DO 'BEGIN CREATE TABLE t (a bool); CREATE INDEX ON t ({DOUBLING}); END'",
    "constraints": f"CREATE TABLE t (a bool{', CHECK (a)' * 3000})",
    "rules": RULES.format("&" + "".join(map(chr, range(0x4E00, 0x9F00))) * 9 + "<a"),
    "power": "SELECT sum((9.9 + i / 1e3) ^ 2500.5) FROM generate_series(1, 20) i",
}


@pytest.mark.parametrize("kind", ENDLESS)
def test_the_time_ceiling_ends_it(tenant, kind):
    tenant.limit("statement_time", "200ms")
    for run in tenant.sessions:
        refused(run, ENDLESS[kind], errors.QueryCanceled, "statement_time")
    assert tenant.admin("SELECT to_regclass('t')").fetchone() == (None,)


def test_long_ddl_comes_through(tenant):
    tenant.limit("statement_time", "1min")
    tenant.run(f"CREATE VIEW v (a) AS VALUES {','.join(f'({n})' for n in range(5000))}")
    assert tenant.sessions[1]("SELECT max(a) FROM v").fetchone() == (4999,)


def test_a_pause_amid_its_result_does_not_cancel_a_committed_statement(tenant):
    tenant.run("CREATE TABLE t (a int)")
    insert = "INSERT INTO t VALUES (1) RETURNING array_fill(now(), ARRAY[{}])"
    tenant.run(insert.format(1))
    tenant.limit("statement_time", "200ms")
    try:
        count = tenant.run(insert.format(100_000)).rowcount
    except errors.QueryCanceled:  # A forwarded statement commits after its result is written.
        count = 0
    assert tenant.admin("TABLE t").rowcount == 1 + count


def test_ranges_in_collation_rules(tenant):
    with pytest.raises(errors.FeatureNotSupported, match="more than 10000 relations"):
        tenant.run(RULES.format("&a<*\u4e00-\u9fa5" * 2000))
    tenant.run(RULES.format("&a<*\u4e00-\u59b8"))
    for run in tenant.sessions:
        assert run("SELECT '\u59b8' COLLATE c BETWEEN '\u4e00' AND 'b'").fetchone() == (True,)


def test_long_values_have_the_right_results(tenant):
    truths = (
        f"0x{'f' * 3600} = 16::numeric ^ 3600 - 1",
        f"-0x{'f' * 100_000} = 1 - 16::numeric ^ 100000",
        f"{'9' * 5000} = 1e5000 - 1",
        f"{'0' * 5000}1 = 1e{'0' * 5000}",
        "factorial(3000) = 3000 * factorial(2999)",
        "sqrt(9e20000) = 3e10000 AND gcd(-6e9000, 4e9000) = 2e9000 AND div(-7e9000, 2e9000) = -3",
        "(SELECT stddev_pop(x) FROM (VALUES (2e6000), (0)) v (x)) = 1e6000",
        "pg_size_pretty(1e5000 * 2::numeric ^ 50) = 1e5000 || ' PB'",
        f"jsonb_extract_path('[1]', '{'9' * 5000}') IS NULL",
        "btrim(repeat('ü', 500000) || 'abü', repeat('\u6587', 500000) || 'ü') = 'ab'",
        "normalize(repeat(chr(769) || chr(803), 50000))"
        " = repeat(chr(803), 50000) || repeat(chr(769), 50000)",
    )
    for at, truth in enumerate(truths):
        assert tenant.sessions[at % 3](f"SELECT {truth}").fetchone() == (True,), at
    assert tenant.run("SELECT exp(3000::numeric)").fetchone() == (Context(1303).exp(Decimal(3000)),)


def test_too_many_digits_get_the_error_of_their_place(tenant):
    for at, (text, sqlstate) in enumerate(
        {
            f"SELECT 0x{'#' * 30}": "22003",
            "SELECT 0x#::int": "22003",
            "SELECT '#'::money": "22003",
            "SELECT '#'::regclass": "22003",
            "CREATE SEQUENCE s START #": "22003",
            "SET work_mem = #": "22023",
            "SET work_mem = -#": "22023",
            "SET work_mem = '#'": "22023",
            "SELECT format('%#s', 1)": "22003",
            "SELECT 'a' ~ 'a{#}'": "2201B",
            "SELECT to_date('#', 'FMYYYY')": "22008",
            "SELECT '1.1.1.1/#'::inet": "22P02",
        }.items()
    ):
        with pytest.raises(psycopg.Error) as caught:
            tenant.sessions[at % 3](text.replace("#", "9" * 5000))
        assert caught.value.sqlstate == sqlstate, text


def test_some_limits_bind_only_under_a_ceiling(tenant):
    path = "SELECT length(set_config('search_path', repeat('a', 200000), true))"
    replaced = "SELECT length(regexp_replace(repeat('a', {}), 'a', repeat('b', 1000), 'g'))"
    tenant.run("SET query_memory_limit = '1MB'")
    assert tenant.run(path).fetchone() == (200_000,)
    assert tenant.run(replaced.format(9000)).fetchone() == (9_000_000,)
    tenant.limit("query_memory", "8MB")
    with pytest.raises(errors.ProgramLimitExceeded):
        tenant.run(path)
    refused(tenant.run, replaced.format(9001), errors.OutOfMemory, "query_memory")


COLLATED = f"""{RULES.format("&z<a")};
    CREATE TABLE t (id int PRIMARY KEY, v text COLLATE c UNIQUE, a text[] COLLATE c, w text);
    CREATE INDEX ON t (a);
    INSERT INTO t VALUES (0, 'a', NULL, repeat('aB', 1000000))"""


@pytest.mark.parametrize(
    ("ceiling", "value", "error"),
    [
        ("statement_time", "100ms", errors.QueryCanceled),
        ("query_memory", "16MB", errors.OutOfMemory),
    ],
)
def test_ceilings_end_the_keys_of_a_collation(tenant, ceiling, value, error):
    tenant.run(COLLATED)
    tenant.limit(ceiling, value)
    long = "repeat('aB', 120000)"
    for at, text in enumerate(
        (
            f"INSERT INTO t VALUES (1, {long})",
            f"INSERT INTO t VALUES (1, NULL, ARRAY[{long}])",
            f"INSERT INTO t SELECT i, {long} || i FROM generate_series(1, 20) i",
            "UPDATE t SET v = w",
            f"SELECT id FROM t WHERE v = {long}",
            "CREATE INDEX ON t (w COLLATE c)",
        )
    ):
        refused(tenant.sessions[at % 3], text, error, ceiling)
    assert tenant.admin("SELECT id, v FROM t").fetchall() == [(0, "a")]


def test_a_long_key_leaves_the_fast_path(tenant):
    tenant.run(COLLATED)
    tenant.limit("query_memory", "16MB")
    insert, long = "INSERT INTO t VALUES (%s, %s)", "aB" * 10_000
    for number, text in enumerate([*"bcdefg", long], 1):
        tenant.run(insert, (number, text), prepare=True)
    with pytest.raises(errors.OutOfMemory):
        tenant.run(insert, (8, long * 6), prepare=True)
    assert tenant.sessions[1]("SELECT id FROM t WHERE v = %s", (long,)).fetchall() == [(7,)]
