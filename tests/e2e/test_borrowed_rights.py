"""Routing, planning and advice run a user's code as no role that PostgreSQL does not use.

The plain role ``keeper`` puts a call of ``who`` wherever code can stand. It logs its place and
``current_user``, and the case that the client has named in ``application_name``. The log also has
calls that no client hears of. ``test_whose_rights.py`` does the same for DDL and maintenance.
"""

import contextlib
import re
from collections.abc import Callable, Iterator

import psycopg
import pytest

from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, wait_for
from tests.lib.servers import default_cluster

SCHEMA = """
CREATE FUNCTION who(place text, i int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
  RAISE LOG 'ran % as % in <%>', place, current_user, current_setting('application_name');
  RETURN i; END $$;
CREATE DOMAIN checked AS int CHECK (who('domain', VALUE) > 0);
CREATE DOMAIN deeper AS checked;
CREATE DOMAIN filled AS int DEFAULT who('domain_default', 1);
CREATE TYPE boxed AS (v checked);
CREATE TYPE span AS RANGE (subtype = checked);
CREATE TYPE mood AS ENUM ('calm');
CREATE FUNCTION numbered(mood) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN who('cast', 1); END $$;
CREATE CAST (mood AS int) WITH FUNCTION numbered;
CREATE FUNCTION told(mood) RETURNS json LANGUAGE plpgsql AS
  $$ BEGIN RETURN to_json(who('json_cast', 1)); END $$;
CREATE CAST (mood AS json) WITH FUNCTION told;
CREATE FUNCTION second(int, int) RETURNS int LANGUAGE plpgsql AS
  $$ BEGIN RETURN who('operator', $2); END $$;
CREATE OPERATOR ### (leftarg = int, rightarg = int, function = second);
CREATE AGGREGATE last(int) (sfunc = second, stype = int);
CREATE FUNCTION inlined(i int) RETURNS int LANGUAGE sql STABLE RETURN i::checked;
CREATE FUNCTION omitted(i int DEFAULT who('argument', 1)) RETURNS int LANGUAGE sql RETURN i;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS
  $$ BEGIN PERFORM who(coalesce(TG_ARGV[0], 'trigger'), 0); RETURN NEW; END $$;
CREATE TABLE plain (tenant int NOT NULL, v int) {options};
CREATE INDEX ON plain (tenant);
INSERT INTO plain SELECT i % 3 + 1, i FROM generate_series(1, 6) i;
CREATE TABLE large (tenant int NOT NULL, v int) {options};
INSERT INTO large SELECT 1, i FROM generate_series(1, 600) i;
CREATE TABLE typed (tenant checked NOT NULL, v int) {options};
CREATE TABLE stored (
  tenant int NOT NULL DEFAULT 1::checked, v int NOT NULL DEFAULT who('default', 1), f filled,
  made int GENERATED ALWAYS AS (who('generated', v)) STORED, CHECK (who('check', v) > 0)) {options};
CREATE INDEX ON stored (who('index', v)) WHERE who('predicate', v) > 0;
CREATE STATISTICS counted ON (who('statistics', v)) FROM stored;
CREATE TRIGGER early BEFORE INSERT ON stored
  FOR EACH ROW WHEN (who('condition', NEW.v) > 0) EXECUTE FUNCTION fire();
CREATE TRIGGER late AFTER INSERT ON stored FOR EACH ROW EXECUTE FUNCTION fire();
CREATE RULE noted AS ON DELETE TO stored DO ALSO UPDATE plain SET v = who('rule', v) WHERE v = 1;
CREATE TABLE guarded (tenant int NOT NULL) {options};
INSERT INTO guarded VALUES (1);
CREATE POLICY own ON guarded USING (
  tenant = (SELECT current_setting('app.tenant')::checked) AND who('policy', tenant) > 0);
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE VIEW shown AS SELECT who('view', v) FROM plain WHERE tenant = 1::checked;
CREATE TABLE parts (tenant int NOT NULL, v int) PARTITION BY RANGE (who('partition_key', v));
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (100) {options};
CREATE TABLE ranges (tenant int NOT NULL, v int) PARTITION BY RANGE (v);
CREATE TABLE first PARTITION OF ranges FOR VALUES FROM (1) TO (2) {options};
CREATE TABLE other PARTITION OF ranges DEFAULT {options};
CREATE SCHEMA alike; GRANT USAGE ON SCHEMA alike TO PUBLIC;
CREATE DOMAIN alike.current_setting AS int CHECK (who('namesake', VALUE) > 0);
CREATE FUNCTION same(mood, mood) RETURNS bool LANGUAGE plpgsql STABLE AS
  $$ BEGIN RETURN who('equality', num_nulls($1)) = 1; END $$;
CREATE OPERATOR = (leftarg = mood, rightarg = mood, function = same, restrict = eqsel);
CREATE FUNCTION below(int, int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS
  $$ BEGIN RETURN who('estimated', $1) < $2; END $$;
CREATE OPERATOR <<< (leftarg = int, rightarg = int, function = below, restrict = scalarltsel);
CREATE FUNCTION finish(int) RETURNS int LANGUAGE sql RETURN who('final', $1);
CREATE AGGREGATE total(int) (sfunc = int4pl, stype = int, finalfunc = finish);
CREATE FUNCTION taking(i checked) RETURNS checked LANGUAGE plpgsql STABLE AS
  $$ DECLARE own checked := i + 0; BEGIN RETURN own + 0; END $$;
CREATE TABLE parent (tenant int, v int, PRIMARY KEY (tenant, v)) {options};
CREATE TABLE child (tenant int NOT NULL, v int CHECK (who('cascade', v) > 0),
  FOREIGN KEY (tenant, v) REFERENCES parent ON UPDATE CASCADE) {options};
INSERT INTO parent VALUES (1, 1); INSERT INTO child VALUES (1, 1);
CREATE TABLE keyed (tenant int PRIMARY KEY, v int) {options};
INSERT INTO keyed VALUES (1, 1), (2, 1);
CREATE POLICY own ON keyed USING (true) WITH CHECK (who('policy_check', v) > 0);
ALTER TABLE keyed ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TRIGGER whole AFTER UPDATE ON keyed EXECUTE FUNCTION fire('statement');
CREATE CONSTRAINT TRIGGER last AFTER UPDATE ON keyed INITIALLY DEFERRED
  FOR EACH ROW EXECUTE FUNCTION fire('deferred');
CREATE VIEW narrow WITH (security_invoker) AS
  SELECT * FROM typed WHERE who('check_option', v) > 0 WITH CHECK OPTION;
CREATE TRIGGER instead INSTEAD OF INSERT ON shown FOR EACH ROW EXECUTE FUNCTION fire('instead');
CREATE TABLE apart (tenant int NOT NULL, v serial,
  EXCLUDE (tenant WITH =, who('exclusion', v) WITH =)) {options};
ANALYZE plain, large;
GRANT ALL ON SEQUENCE apart_v_seq TO PUBLIC;
GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC
"""
VALUES = (
    "$1::checked",
    "$1::deeper",
    "(ARRAY[$1]::checked[])[1]",
    "(('{' || $1 || '}')::checked[])[1]",
    "(('(' || $1 || ')')::boxed).v",
    "lower(('[' || $1 || ',9)')::span)",
    "(json_populate_record(NULL::boxed, json_build_object('v', $1))).v",
    "to_json('calm'::mood)::text::int",
    "'calm'::mood::int",
    "0 ### $1",
    "inlined($1)",
    "omitted()",
    "taking($1)",
    "(('{' || $1 || '}')::int[]::alike.current_setting[])[1]",
    "coalesce(NULLIF('calm'::mood, 'calm') IS NULL, true)::int",
)
STATEMENTS = (
    *(f"SELECT count(*) FROM plain WHERE tenant = {value}" for value in VALUES),
    "SELECT set_config('a.b', $1::checked::text, true)",
    "SELECT last(v) FROM plain WHERE $1::checked IS NULL OR tenant = $1",
    "SELECT v FROM large WHERE v = $1::checked",
    "SELECT 'a'::char(1) WHERE 1::checked = 2 UNION ALL SELECT 'b'::char(2)",
    "SELECT * FROM guarded",
    "SELECT * FROM shown",
    "INSERT INTO typed VALUES ($1, 1)",
    "INSERT INTO stored DEFAULT VALUES",
    "DELETE FROM stored WHERE tenant = 1",
    "INSERT INTO parts VALUES ($1, 1)",
    "SELECT total(v) OVER () FROM plain WHERE tenant = $1 AND v <<< $1",
    "SELECT v FROM large WHERE tenant = $1::alike.current_setting",
    "SELECT v FROM large WHERE v = 1 AND 'calm'::mood = ANY ('{calm}')",
    "SELECT * FROM ranges WHERE v = $1::alike.current_setting",
    "UPDATE parent SET v = v + 1 WHERE tenant = $1::checked",
    "INSERT INTO keyed VALUES ($1::checked, 1) ON CONFLICT (tenant) DO UPDATE SET v = 2::checked",
    "MERGE INTO keyed USING (SELECT $1) s (n) ON tenant = n::checked WHEN MATCHED THEN UPDATE SET v = n",
    "INSERT INTO narrow VALUES ($1, 1)",
    "INSERT INTO shown VALUES ($1)",
    "INSERT INTO apart VALUES ($1)",
)
ROUTINES = """
CREATE FUNCTION f{n}(int) RETURNS int LANGUAGE sql SECURITY DEFINER AS $$ {text}; SELECT 1 $$;
CREATE PROCEDURE p{n}(int, bool) LANGUAGE plpgsql SECURITY DEFINER AS
  $$ BEGIN IF $2 THEN {performed}; END IF; END $$
"""
WAYS = (
    ("visitor", "{text}"),
    ("nodedb", "EXPLAIN {text}"),
    ("nodedb", "SELECT f{n}($1)"),
    ("nodedb", "CALL p{n}($1, false)"),
    ("nodedb", "CALL p{n}($1, true)"),
)
ADVICE = ("index_advice", "statement_plans", "distribution_advice", "distribution_statements")
LAYOUTS = {"sharded": "WITH (distribute_by = 'tenant')", "home": ""}
REPORT = re.compile(r"ran (\w+) as (\w+) in <([^>]*)>")
FORWARDED = "nodedb_forwarded_batches_total"


def connect(dsn: str, **more: str) -> psycopg.Connection:
    more["options"] = "-c app.tenant=1"
    return psycopg.connect(dsn, autocommit=True, cursor_factory=psycopg.RawCursor, **more)


def make_roles(dsn: str) -> None:
    with connect(dsn) as chief:
        chief.execute("CREATE ROLE keeper LOGIN; CREATE ROLE visitor LOGIN")


def make_database(dsn: str, name: str, options: str) -> None:
    with connect(dsn) as chief:
        chief.execute(f"CREATE DATABASE {name} OWNER keeper")
    routines = (
        ROUTINES.format(n=n, text=text, performed=re.sub("^SELECT", "PERFORM", text))
        for n, text in enumerate(STATEMENTS)
    )
    with connect(dsn, user="keeper", dbname=name) as keeper:
        keeper.execute(";".join((SCHEMA.format(options=options), *routines)))


def run_cases(dsn: str, database: str, hear: Callable[[str], None] | None = None) -> None:
    """Run each statement in each way, with a literal and with a parameter."""
    for way, (role, form) in enumerate(WAYS):
        with connect(dsn, user=role, dbname=database) as client:
            if hear is not None:
                client.execute("SET client_min_messages = log")
                client.add_notice_handler(lambda notice: hear(notice.message_primary))
            for n, statement in enumerate(STATEMENTS):
                text = form.format(n=n, text=statement)
                client.execute(f"SET application_name = 'way {way}, statement {n}'")
                client.execute(text.replace("$1", "1"))
                if "$1" in text:
                    client.execute(text.replace("$1", "$1::int"), ["2"], prepare=True)


@contextlib.contextmanager
def reporting(cluster: ClusterProcess, database: str) -> Iterator[list[tuple[str, str, str]]]:
    """Yield a list that has the reports of all nodes after the block."""
    found: list[tuple[str, str, str]] = []
    starts = [len(node.log_path.read_text()) for node in cluster.nodes]
    yield found
    for node, start in zip(cluster.nodes, starts, strict=True):
        with connect(node.dsn(), dbname=database) as chief:
            chief.execute(f"DO $$ BEGIN RAISE LOG 'end of %', {start}; END $$")
        wait_for(lambda n=node, s=start: f"end of {s}" in n.log(), READY_SECONDS, "the log's end")
        found += REPORT.findall(node.log_path.read_text()[start:])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    with default_cluster(tmp_path_factory.mktemp("borrowed")) as started:
        make_roles(started.nodes[0].dsn())
        for name, options in LAYOUTS.items():
            make_database(started.nodes[0].dsn(), name, options)
        yield started


@pytest.fixture(scope="module")
def expected() -> set[tuple[str, str, str]]:
    if not (BINARIES / "initdb").exists():
        pytest.skip("PostgreSQL 15 is not installed")
    heard: list[str] = []
    with running_postgresql() as dsn:
        make_roles(dsn)
        make_database(dsn, "oracle", "")
        run_cases(dsn, "oracle", heard.append)
    return set(REPORT.findall("".join(heard)))


@pytest.mark.parametrize("layout", ["sharded", pytest.param("home", marks=pytest.mark.slow)])
def test_code_runs_only_as_the_roles_that_postgresql_uses(cluster, expected, layout):
    gateways = cluster.nodes[:2]  # No tenant and no home is led by both.
    before = sum(node.metric(FORWARDED) for node in gateways)
    with reporting(cluster, layout) as found:
        for node in gateways:
            run_cases(node.dsn(), layout)
    assert sum(node.metric(FORWARDED) for node in gateways) - before > len(STATEMENTS)
    assert {role for _, role, case in found if not case} <= {"keeper"}  # Automatic ANALYZE.
    # A DELETE computes the index entries that it removes, as the role that runs the table's rule.
    deleting = [(role, case) for place, role, case in expected if place == "rule"]
    removals = {(place, *each) for each in deleting for place in ("index", "predicate")}
    borrowed = sorted({each for each in found if each[2]} - expected - removals)
    assert not borrowed, "\n".join(map(str, borrowed))
    assert {place for place, _, _ in found} >= {place for place, _, _ in expected}

    with reporting(cluster, layout) as found, connect(gateways[0].dsn(), dbname=layout) as chief:
        chief.execute("SET nodedb.distribute_by = 'tenant'")
        for view in ADVICE:
            chief.execute(f"TABLE nodedb_internal.{view}")
        chief.execute("SET ROLE keeper; INSERT INTO stored DEFAULT VALUES; RESET ROLE")
        chief.execute("ANALYZE stored")
        chief.execute("ALTER TABLE stored SET (distribute_by = 'tenant, v')")
    assert {role for _, role, _ in found} == {"keeper"}


@pytest.mark.parametrize("value", ["{}", "$1", "$1::int"])
def test_a_tenant_of_a_domain_is_routed_and_checked_once(cluster, value):
    before = sum(node.metric(FORWARDED) for node in cluster.nodes)
    with reporting(cluster, "sharded") as found:
        for node in cluster.nodes:
            with connect(node.dsn(), user="visitor", dbname="sharded") as client:
                for tenant in "123":
                    text = f"INSERT INTO typed VALUES ({value.format(tenant)}, 1)"
                    client.execute(text, [tenant] * ("$1" in value))
    assert [role for place, role, _ in found if place == "domain"] == ["visitor"] * 9
    assert sum(node.metric(FORWARDED) for node in cluster.nodes) - before >= 3


@pytest.mark.parametrize(
    ("name", "check"),
    [
        ("by_domain", "VALUE::checked > 0"),
        ("by_field", "ROW(VALUE)::boxed IS NOT NULL"),
        ("by_json", "to_json('calm'::mood) IS NOT NULL"),
        ("by_text", "query_to_xml('SELECT 1::checked', true, true, '') IS NOT NULL"),
    ],
)
def test_bind_checks_a_parameter_once_however_it_reaches_code(cluster, name, check):
    with connect(cluster.nodes[0].dsn(), user="keeper", dbname="sharded") as keeper:
        keeper.execute(f"""CREATE DOMAIN {name} AS int CHECK ({check});
            CREATE TABLE {name}s (tenant {name} NOT NULL) {LAYOUTS["sharded"]}""")
    with reporting(cluster, "sharded") as found:
        for node in cluster.nodes:
            with connect(node.dsn(), user="keeper", dbname="sharded") as keeper:
                for tenant in "123":
                    keeper.execute(f"INSERT INTO {name}s VALUES ($1)", [tenant], prepare=True)
    assert len(found) == 9


def test_a_check_of_the_tenant_belongs_to_its_statement(cluster):
    with connect(cluster.nodes[0].dsn(), dbname="sharded") as client:
        client.execute(f"""
            CREATE FUNCTION waits(i int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
              PERFORM count(*) FROM plain; PERFORM pg_sleep(i - 1); RETURN i > 0; END $$;
            CREATE DOMAIN slow AS int CHECK (waits(VALUE));
            CREATE TABLE waiting (tenant slow NOT NULL) {LAYOUTS["sharded"]}""")
    for node in cluster.nodes:
        with connect(node.dsn(), dbname="sharded") as client:
            insert = "INSERT INTO waiting VALUES ({})".format
            client.execute(f"BEGIN ISOLATION LEVEL SERIALIZABLE; {insert(1)}; COMMIT")
            with pytest.raises(psycopg.errors.CheckViolation):
                client.execute(insert(0))
            client.execute("SET statement_timeout = 100")
            with pytest.raises(psycopg.errors.QueryCanceled):
                client.execute(insert(3600))
