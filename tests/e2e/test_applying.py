"""nodedb subscribes to PostgreSQL 15, to 18 and to itself: first copies, changes and conflicts."""

import contextlib
import itertools
import subprocess

import psycopg
import pytest
from psycopg.rows import namedtuple_row

from bench.servers import find_program
from nodedb.cli.free_ports import free_ports
from tests.lib import postgres_18
from tests.lib.cluster_process import wait_for
from tests.lib.subscribers import WAIT_SECONDS, running_postgresql

NUMBERS = itertools.count()
SIMPLE = "CREATE TABLE t (id int PRIMARY KEY, v text)"
every_publisher = pytest.mark.parametrize(
    "publisher", ["pg15", pytest.param("pg18", marks=pytest.mark.slow), "nodedb"], indirect=True
)


@pytest.fixture(scope="module")
def subscriber(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("node"), "--set", "wal_retrieve_retry_interval=200") as node:
        yield node


def _dsn(server):
    return f"host=127.0.0.1 port={server.port} user={server.user} dbname={server.database}"


@pytest.fixture(scope="module")
def pg15():
    with running_postgresql() as server:
        yield _dsn(server)


@pytest.fixture(scope="module")
def pg18():
    if postgres_18.BINARIES is None:
        pytest.skip("PostgreSQL 18 is not installed")
    with running_postgresql(postgres_18.BINARIES) as server:
        yield _dsn(server)


@pytest.fixture
def publisher(request, subscriber):
    kind = getattr(request, "param", "pg15")
    return subscriber.dsn() if kind == "nodedb" else request.getfixturevalue(kind)


class Side:
    """A new database on a server. Calling it runs statements there."""

    def __init__(self, dsn):
        self.name = f"side_{next(NUMBERS)}"
        with psycopg.connect(dsn, autocommit=True) as connection:
            connection.execute(f"CREATE DATABASE {self.name}")
        self.dsn = f"{dsn} dbname={self.name}"
        self.connection = psycopg.connect(self.dsn, autocommit=True)

    def __call__(self, text):
        cursor = self.connection.execute(text)
        return cursor.fetchall() if cursor.description else []

    def rows(self, table):
        return sorted(self(f"SELECT r::text FROM {table} r"))

    def subscribe(self, dsn, options="enabled", publications="p"):
        self(
            f"CREATE SUBSCRIPTION s CONNECTION $${dsn}$$ PUBLICATION {publications}"
            f" WITH (slot_name = {self.name}, {options})"
        )

    def status(self, condition="true"):
        text = f"SELECT * FROM nodedb_internal.subscriptions WHERE database = '{self.name}'"
        run = self.connection.cursor(row_factory=namedtuple_row).execute
        try:
            (row,) = wait_for(lambda: list(run(f"{text} AND {condition}")), WAIT_SECONDS, condition)
        except AssertionError as error:
            error.add_note(str(self(text)))
            raise
        return row

    def expect(self, text, rows):
        with contextlib.suppress(AssertionError):
            wait_for(lambda: self(text) == rows, WAIT_SECONDS, "such rows")
            return
        assert self(text) == rows, self("TABLE nodedb_internal.subscriptions")

    def close(self):
        self("DROP SUBSCRIPTION IF EXISTS s")
        self.connection.close()


@pytest.fixture
def source(publisher):
    with contextlib.closing(Side(publisher)) as side:
        yield side


@pytest.fixture
def target(subscriber, source):
    with contextlib.closing(Side(subscriber.dsn())) as side:
        yield side


def follow(source, target, tables="", options="enabled"):
    source(tables + "; CREATE PUBLICATION p FOR ALL TABLES")
    target(tables)
    target.subscribe(source.dsn, options)
    target.status("state = 'streaming'")


def assert_equal(source, target, *tables):
    ((lsn,),) = source("SELECT pg_current_wal_lsn()")
    target.status(f"applied_lsn >= '{lsn}' AND tables_to_copy = 0")
    for table in tables:
        assert target.rows(table) == source.rows(table), table


KINDS = """
    CREATE EXTENSION citext; CREATE EXTENSION ltree;
    CREATE TYPE mood AS ENUM ('low', 'high'); CREATE TYPE pair AS (a int, b text);
    CREATE DOMAIN positive AS int CHECK (VALUE > 0);
    CREATE TABLE "Wide one" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "A b" varchar(9),
        n bigint GENERATED ALWAYS AS IDENTITY, twice int GENERATED ALWAYS AS (id * 2) STORED,
        long text, at timestamptz, span interval, f float8, m mood[], p pair, d positive, b bytea);
    CREATE TABLE heap (a int, j json, b box, p pair, c citext, x numeric(5, 2));
    ALTER TABLE heap REPLICA IDENTITY FULL;
    CREATE TABLE indexed (k ltree NOT NULL, m mood NOT NULL, v int, CONSTRAINT u UNIQUE (k, m));
    ALTER TABLE indexed REPLICA IDENTITY USING INDEX u;
    CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE DEFERRABLE);
    CREATE TABLE shifted (id int PRIMARY KEY DEFERRABLE, v int);
    ALTER TABLE shifted REPLICA IDENTITY FULL;
    CREATE TABLE parent (id serial PRIMARY KEY);
    CREATE TABLE heir (PRIMARY KEY (id)) INHERITS (parent);
    CREATE TABLE child (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE);
    CREATE TABLE bare ();
"""
KIND_TABLES = '"Wide one"', "heap", "indexed", "seat", "shifted", "parent", "heir", "child", "bare"
KIND_ROWS = r"""
    INSERT INTO "Wide one" ("A b", long, at, span, f, m, p, d, b)
    SELECT E'é\t\\\n', (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g),
        '2020-01-02 03:04+05', '-1 day 2 hours', 0.1::float8 + 0.2, '{low}', (1, 'x')::pair, 4, '\x00ff'
    FROM generate_series(1, 3);
    INSERT INTO heap VALUES (1, '{}', '(1,2),(0,0)', '(,)', 'a', 1), (1, '{}', '(2,1),(0,0)', '(,)', 'A', 1),
        (2, NULL, NULL, '(,)', NULL, NULL), (2, NULL, NULL, NULL, NULL, NULL);
    INSERT INTO heap (a) VALUES (3), (3), (3);
    INSERT INTO indexed VALUES ('a.b', 'low', 1), ('c', 'high', 2);
    INSERT INTO seat VALUES (1, 1), (2, 2); INSERT INTO shifted VALUES (1, 1), (2, 2);
    INSERT INTO parent VALUES (1), (2); INSERT INTO heir VALUES (1); INSERT INTO child VALUES (1), (2);
    INSERT INTO bare DEFAULT VALUES;
"""
KIND_CHANGES = """
    UPDATE "Wide one" SET f = NULL, n = DEFAULT; UPDATE "Wide one" SET id = DEFAULT WHERE id % 3 = 0;
    UPDATE heap SET a = 9 WHERE c::text = 'A'; DELETE FROM heap WHERE a = 2 AND p::text IS NULL;
    DELETE FROM heap WHERE ctid = (SELECT ctid FROM heap WHERE a = 3 LIMIT 1);
    UPDATE indexed SET k = 'z' WHERE v = 1; DELETE FROM indexed WHERE v = 2;
    UPDATE seat SET place = 3 - place; UPDATE shifted SET id = id + 1;
    UPDATE child SET id = id; DELETE FROM ONLY parent WHERE id = 1;
"""


@every_publisher
@pytest.mark.parametrize("binary", ["false", "true"])
def test_every_kind_of_table_is_copied_and_changed(source, target, binary):
    source(KINDS + KIND_ROWS)
    target(f"{KINDS} CREATE ROLE {target.name}; ALTER TABLE seat OWNER TO {target.name}")
    follow(source, target, options=f"binary = {binary}")
    assert_equal(source, target, *KIND_TABLES)
    for step in KIND_CHANGES, f"TRUNCATE {', '.join(KIND_TABLES)}; {KIND_ROWS}", KIND_CHANGES:
        source(step)
        assert_equal(source, target, *KIND_TABLES)
    assert target("SELECT DISTINCT srsubstate FROM pg_subscription_rel") == [("r",)]


@every_publisher
def test_filters_and_column_lists_reach_a_table_of_another_shape(source, target):
    source("""
        CREATE TABLE t (id int PRIMARY KEY, v int, secret text) PARTITION BY HASH (id);
        CREATE TABLE whole PARTITION OF t FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        INSERT INTO t SELECT g, g, 'x' FROM generate_series(1, 9) g;
        CREATE PUBLICATION p FOR TABLE t (id, v) WHERE (id < 3) WITH (publish_via_partition_root);
        CREATE PUBLICATION "Q'" FOR TABLE t (id, v) WHERE (id > 8) WITH (publish_via_partition_root)""")
    target("""
        CREATE TABLE t (extra text DEFAULT 'own', v text, id bigint PRIMARY KEY) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (5);
        CREATE TABLE high PARTITION OF t DEFAULT""")
    target.subscribe(source.dsn, publications='p, "Q\'"')
    target.expect("SELECT id FROM t ORDER BY id", [(1,), (2,), (9,)])
    target("UPDATE t SET extra = 'kept' WHERE id = 1")
    source("UPDATE t SET id = id + 10 WHERE id IN (1, 5)")
    target.expect("TABLE high ORDER BY id", [("own", "9", 9), ("kept", "1", 11), ("own", "5", 15)])


@every_publisher
def test_a_conflict_names_its_row_and_loses_nothing(source, target):
    follow(source, target, SIMPLE)
    target("INSERT INTO t VALUES (2, 'local'), (4, 'local'); ALTER SUBSCRIPTION s DISABLE")
    for number in range(1, 6):
        source(f"INSERT INTO t VALUES (-{number}, 'remote'), ({number}, 'remote')")
    target("ALTER SUBSCRIPTION s ENABLE")
    status = target.status("error_sqlstate = '23505'")
    assert 'INSERT of row (id)=(2) in relation "public.t"' in status.error
    assert status.error.endswith(f"finished at {status.error_finish_lsn}")
    assert target("SELECT id FROM t WHERE id < 0") == [(-1,)]
    alerts = "SELECT count(*) FROM nodedb_internal.alerts WHERE name = 'NodedbSubscriptionFails'"
    target.expect(alerts, [(1,)])

    target("DELETE FROM t WHERE id = 2")
    status = target.status("error LIKE '%(id)=(4)%'")
    target(f"ALTER SUBSCRIPTION s SKIP (lsn = '{status.error_finish_lsn}')")
    target.expect("SELECT -id FROM t WHERE id < 0 ORDER BY 1", [(1,), (2,), (3,), (5,)])
    target.status("error IS NULL")
    target.expect("SELECT subskiplsn FROM pg_subscription", [("0/0",)])
    target.expect(alerts, [(0,)])


def test_errors_disable_a_subscription_and_are_counted(source, target):
    follow(source, target, SIMPLE, "disable_on_error")
    target("SET nodedb.postgres_version = 18")
    workers = "SELECT worker_type, pid > 0, received_lsn > '0/0' FROM pg_stat_subscription"
    target.expect(workers, [("apply", True, True)])
    source("INSERT INTO t VALUES (1)")
    target.expect("UPDATE t SET id = 2 RETURNING id", [(2,)])
    for step in "UPDATE t SET v = 'x'", "DELETE FROM t", "INSERT INTO t VALUES (2)":
        source(step)
    assert target.status("state = 'disabled'").error_sqlstate == "23505"
    target.expect(workers, [(None, None, None)])
    counts = """SELECT apply_error_count, sync_error_count, confl_insert_exists, confl_update_missing,
        confl_delete_missing, stats_reset IS NULL FROM pg_stat_subscription_stats"""
    target.expect(counts, [(1, 0, 1, 1, 1, True)])
    target("SELECT pg_stat_reset_subscription_stats(NULL)")
    assert target(counts) == [(0, 0, 0, 0, 0, False)]


@pytest.mark.parametrize(
    ("key", "words"),
    [
        ("", "has neither REPLICA IDENTITY index nor PRIMARY KEY"),
        ("PRIMARY KEY", "publisher did not send replica identity column"),
    ],
)
def test_a_change_waits_for_a_key_that_finds_its_row(source, target, key, words):
    source("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)")
    source("CREATE PUBLICATION p FOR ALL TABLES")
    target(f"CREATE TABLE t (id int, v int {key})")
    target.subscribe(source.dsn, "enabled")
    assert_equal(source, target, "t")
    source("DELETE FROM t WHERE id = 1")
    status = target.status("state = 'failing'")
    assert status.error_sqlstate == "55000"
    assert words in status.error
    target("ALTER TABLE t DROP CONSTRAINT IF EXISTS t_pkey, ADD PRIMARY KEY (id)")
    target.expect("TABLE t", [(2, 2)])


def test_it_waits_for_a_new_column_and_copies_a_new_table_after_refresh(source, target):
    follow(source, target, SIMPLE)
    target("CREATE TABLE later (n int); INSERT INTO later VALUES (0)")
    source("CREATE TABLE later AS SELECT 1 n; ALTER TABLE t ADD w int; INSERT INTO t VALUES (1)")
    assert 'is missing replicated column: "w"' in target.status("state = 'failing'").error
    target("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    target.expect("TABLE later ORDER BY n", [(0,), (1,)])
    source("INSERT INTO later VALUES (2)")
    target("ALTER TABLE t ADD w int")
    assert_equal(source, target, "t")
    assert target("TABLE later ORDER BY n") == [(0,), (1,), (2,)]


def test_refresh_wakes_an_idle_worker(source, target):
    source(f"{SIMPLE}; INSERT INTO t VALUES (1); CREATE PUBLICATION p")
    target(SIMPLE)
    target.subscribe(source.dsn)
    source("ALTER PUBLICATION p ADD TABLE t")
    assert_equal(source, target)
    target("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    assert_equal(source, target, "t")
    kinds = "SELECT backend_type FROM pg_stat_activity JOIN pg_stat_subscription USING (pid)"
    target.expect(kinds, [("logical replication worker",)])


def test_a_deferrable_key_allows_truncate_and_is_checked_at_the_commit(source, target):
    follow(source, target, "CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE DEFERRABLE)")
    source("""INSERT INTO t VALUES (1, 1), (2, 2); UPDATE t SET v = 3 - v;
        TRUNCATE t; INSERT INTO t VALUES (3, 3)""")
    assert_equal(source, target, "t")
    target("INSERT INTO t VALUES (4, 4)")
    source("INSERT INTO t VALUES (5, 4)")
    assert "Key (v)=(4)" in target.status("error_finish_lsn IS NOT NULL").error


def test_a_copy_larger_than_a_transaction_starts_over_and_keeps_local_rows(source, target):
    source(f"""{SIMPLE}; CREATE TABLE big (id int, v text); CREATE PUBLICATION p FOR ALL TABLES;
        INSERT INTO big SELECT g, repeat('x', 500) FROM generate_series(1, 6000) g""")
    target(f"""{SIMPLE}; CREATE TABLE big (id int UNIQUE CONSTRAINT few CHECK (id < 6000), v text);
        CREATE TABLE referring (id int REFERENCES big (id));
        ALTER DATABASE {target.name} SET max_transaction_bytes = '2MB'""")
    target.subscribe(source.dsn, "disable_on_error")
    status = target.status("state = 'disabled'")
    assert status.error_sqlstate == "23514"
    assert 0 < status.rows_copied == target("SELECT count(*) FROM big")[0][0]

    target("ALTER TABLE big DROP CONSTRAINT few; INSERT INTO big VALUES (0, 'local')")
    target("ALTER SUBSCRIPTION s SET (disable_on_error = false); ALTER SUBSCRIPTION s ENABLE")
    target.status("error LIKE '%was written to during its first copy%'")
    source("INSERT INTO t VALUES (1); INSERT INTO big VALUES (6001)")
    target.expect("SELECT id FROM t", [(1,)])
    assert target("DELETE FROM big WHERE id = 0 RETURNING v") == [("local",)]
    assert_equal(source, target, "big")
    target.status("error IS NULL")


@pytest.mark.parametrize("publisher", ["nodedb"], indirect=True)
@pytest.mark.parametrize("timing", ["NOT DEFERRABLE", "INITIALLY DEFERRED"])
@pytest.mark.parametrize(("count", "fits"), [(1500, True), (6000, False)])
def test_a_copy_with_a_constraint_trigger_is_whole_if_it_fits(source, target, timing, count, fits):
    source(f"""{SIMPLE}; CREATE PUBLICATION p FOR ALL TABLES;
        INSERT INTO t SELECT g, repeat('x', 500) FROM generate_series(1, {count}) g""")
    target(f"""{SIMPLE}; CREATE TABLE log (seen bigint);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
            $$ BEGIN INSERT INTO public.log SELECT count(*) FROM public.t; RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER note AFTER INSERT ON t {timing}
            FOR EACH ROW WHEN (NEW.id % 500 = 1) EXECUTE FUNCTION note();
        ALTER TABLE t ENABLE ALWAYS TRIGGER note, OWNER TO pg_monitor; GRANT INSERT ON log TO PUBLIC;
        ALTER DATABASE {target.name} SET max_transaction_bytes = '2MB'""")
    target.subscribe(source.dsn, "disable_on_error")
    assert_equal(source, target, "t")
    assert target(f"SELECT count(*), min(seen) = {count} FROM log") == [(count // 500, fits)]


def test_only_replica_triggers_fire_and_they_run_as_the_tables_owner(source, target):
    source(f"{SIMPLE}; INSERT INTO t VALUES (1, '')")
    target(f"""{SIMPLE}; CREATE ROLE keeper; ALTER TABLE t OWNER TO keeper;
        CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql AS
            $$ BEGIN NEW.v = NEW.v || TG_NAME || ' ' || current_user; RETURN NEW; END $$;
        CREATE TRIGGER usual BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION public.sign();
        CREATE TRIGGER replica BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION public.sign();
        ALTER TABLE t ENABLE REPLICA TRIGGER replica;
        ALTER DATABASE {target.name} SET default_transaction_read_only = on""")
    follow(source, target)
    source("INSERT INTO t VALUES (2, '')")
    target.expect("SELECT v FROM t", [("replica keeper",)] * 2)
    target("ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
    source("DELETE FROM t")
    assert "row-level security" in target.status("state = 'failing'").error


WATCHED = """CREATE TABLE log (what text); CREATE TABLE inner_t (id int);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO public.log VALUES (concat_ws(' ', TG_TABLE_NAME, TG_NAME, TG_OP));
        IF TG_NAME = 'of_key' THEN INSERT INTO public.inner_t VALUES (1); END IF;
        RETURN NULL; END $$;
    CREATE TRIGGER of_key AFTER UPDATE OF id ON t FOR EACH ROW EXECUTE FUNCTION note();
    ALTER TABLE t ENABLE REPLICA TRIGGER of_key;"""
WATCHERS = """
    CREATE TRIGGER b BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON {0} EXECUTE FUNCTION note();
    CREATE TRIGGER a AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON {0} EXECUTE FUNCTION note();
    CREATE RULE i AS ON INSERT TO {0} DO ALSO INSERT INTO log VALUES ('{0} rule');
    CREATE RULE u AS ON UPDATE TO {0} DO INSTEAD NOTHING;
    CREATE RULE d AS ON DELETE TO {0} DO INSTEAD NOTHING;
    ALTER TABLE {0} ENABLE REPLICA TRIGGER b, ENABLE ALWAYS TRIGGER a,
        ENABLE ALWAYS RULE i, ENABLE REPLICA RULE u, ENABLE ALWAYS RULE d;"""


@every_publisher
def test_only_the_copy_and_truncate_fire_statement_triggers_and_no_rule_applies(publisher, source):
    """Each kind of server subscribes to itself, so PostgreSQL vouches for the expected values."""
    names = ("t", "keyless", "parted")
    tables = f"""{SIMPLE}; CREATE TABLE keyless (LIKE t); ALTER TABLE keyless REPLICA IDENTITY FULL;
        CREATE TABLE parted (LIKE t INCLUDING ALL)"""
    source(f"""{tables}; CREATE PUBLICATION p FOR ALL TABLES;
        INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(10, 3000) g""")
    with contextlib.closing(Side(publisher)) as target:

        def assert_logged(*expected):
            assert sorted(what for (what,) in target("DELETE FROM log RETURNING *")) == sorted(
                expected
            )

        target(f"""{tables} PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF parted DEFAULT;
            CREATE TABLE one PARTITION OF parted FOR VALUES IN (1)""")
        target(WATCHED + "".join(map(WATCHERS.format, (*names, "inner_t"))))
        source(f"SELECT pg_create_logical_replication_slot('{target.name}', 'pgoutput')")
        target.subscribe(source.dsn, "create_slot = false")
        target.expect("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", [(3,)])
        assert_logged(*(f"{name} {when} INSERT" for name in names for when in "ab"))

        for name in names:
            source(f"""INSERT INTO {name} VALUES (1), (2); UPDATE {name} SET v = 'new' WHERE id = 1;
                UPDATE {name} SET id = 3 WHERE id = 1; DELETE FROM {name} WHERE id = 2""")
            target.expect(f"SELECT * FROM {name} WHERE id < 10", [(3, "new")])
        nested = ("inner_t a INSERT", "inner_t b INSERT", "inner_t rule")
        assert_logged(*("t of_key UPDATE", *nested) * 2)

        source("TRUNCATE t, keyless, parted")
        target.expect("TABLE parted", [])
        assert_logged(*(f"{name} {when} TRUNCATE" for name in names for when in "ab"))


def test_a_tables_owner_needs_the_use_of_its_schema(source, target):
    tables = "CREATE SCHEMA closed; CREATE TABLE closed.t (id int PRIMARY KEY)"
    source(f"{tables}; INSERT INTO closed.t VALUES (1)")
    target(f"{tables}; CREATE ROLE outsider; ALTER TABLE closed.t OWNER TO outsider")
    source("CREATE PUBLICATION p FOR ALL TABLES")
    target.subscribe(source.dsn)
    assert "permission denied for schema closed" in target.status("state = 'failing'").error
    target("GRANT USAGE ON SCHEMA closed TO outsider")
    assert_equal(source, target, "closed.t")
    source("TRUNCATE closed.t; INSERT INTO closed.t VALUES (2); UPDATE closed.t SET id = 3")
    assert_equal(source, target, "closed.t")


def test_a_worker_that_waits_for_a_lock_commits_nothing_after_disable(source, target):
    follow(source, target, SIMPLE)
    with psycopg.connect(target.dsn) as holder:
        holder.execute("LOCK TABLE t")
        source("INSERT INTO t VALUES (1)")
        ((lsn,),) = source("SELECT pg_current_wal_lsn()")
        target.expect("SELECT count(*) FROM pg_locks WHERE NOT granted", [(1,)])
        target("ALTER SUBSCRIPTION s DISABLE")
    target.status("node_id IS NULL")
    assert target("TABLE t") == []
    slot = f"pg_replication_slots WHERE slot_name = '{target.name}'"
    assert source(f"SELECT confirmed_flush_lsn < '{lsn}' FROM {slot}") == [(True,)]
    target("ALTER SUBSCRIPTION s ENABLE")
    assert_equal(source, target, "t")


def test_it_passes_over_a_dead_host_and_connects_again(source, target):
    source(f"{SIMPLE}; CREATE PUBLICATION p FOR ALL TABLES")
    target(SIMPLE)
    hosts = f"127.0.0.1:{free_ports(1)[0]},127.0.0.1:{source.connection.info.port}"
    target.subscribe(f"postgresql://bench@{hosts}/{source.name}?target_session_attrs=read-write")
    for number, (side, view) in enumerate([(source, "replication"), (target, "subscription")]):
        target.status("state = 'streaming'")
        side.expect(f"SELECT pid > 0 FROM pg_stat_{view}", [(True,)])  # The copy's sender is gone.
        assert side(f"SELECT pg_terminate_backend(pid) FROM pg_stat_{view}") == [(True,)]
        source(f"INSERT INTO t VALUES ({number})")
        assert_equal(source, target, "t")


@pytest.mark.parametrize("publisher", ["nodedb"], indirect=True)
def test_two_databases_follow_each_other_without_an_echo(source, target):
    for side in source, target:
        side("SET nodedb.postgres_version = 18")
        side("CREATE TABLE t (v text); CREATE PUBLICATION p FOR ALL TABLES")
    ways = (source, target), (target, source)
    for side, other in ways:
        side.subscribe(other.dsn, "origin = none, copy_data = false")
    for side, other in ways * 2:
        side(f"INSERT INTO t VALUES ('{side.name}')")
        assert_equal(side, other, "t")
    assert len(source.rows("t")) == 4


@pytest.fixture
def twin(publisher, source):
    """A subscriber on the publisher's own server, so that PostgreSQL vouches for what is expected."""
    with contextlib.closing(Side(publisher)) as side:
        yield side


def follow_twin(source, twin, options="enabled"):
    source("CREATE PUBLICATION p FOR ALL TABLES")
    source(f"SELECT pg_create_logical_replication_slot('{twin.name}', 'pgoutput')")
    twin.subscribe(source.dsn, f"create_slot = false, copy_data = false, {options}")


ROUNDED = [
    ("timestamp", "timestamp(3)", "2020-01-02 03:04:05.678901"),
    ("timestamptz", "timestamptz(0)", "2020-01-02 03:04:05.6+01"),
    ("time", "time(1)", "03:04:05.67"),
    ("timetz", "timetz(1)", "03:04:05.67+02"),
    ("interval", "interval minute", "03:04:05"),
    ("numeric", "numeric(5, 1)", "1.26"),
    ("numeric[]", "numeric(5, 1)[]", "{1.26}"),
    ("numeric", "tenths", "1.26"),
    ("amount", "amount", "(1.26)"),
    ("text", "varchar(2)", "ab   "),
    ("text", "char(4)", "ab"),
]


@every_publisher
@pytest.mark.parametrize("binary", ["false", "true"])
def test_rows_are_found_by_keys_that_round_here(source, twin, binary):
    source("CREATE TYPE amount AS (n numeric)")
    twin("CREATE TYPE amount AS (n numeric(5, 1)); CREATE DOMAIN tenths AS numeric(5, 1)")
    names = ", ".join(f"k{n}" for n in range(len(ROUNDED)))
    for at, side in enumerate((source, twin)):
        columns = ", ".join(f"k{n} {each[at]}" for n, each in enumerate(ROUNDED))
        side(f"""CREATE TABLE keyed (id int, v text, {columns}, PRIMARY KEY (id, {names}));
            CREATE TABLE keyless (LIKE keyed); ALTER TABLE keyless REPLICA IDENTITY FULL""")
    follow_twin(source, twin, f"binary = {binary}")
    values = ", ".join(f"'{value}'" for _, _, value in ROUNDED)
    for table in "keyed", "keyless":
        source(f"""INSERT INTO {table} VALUES (1, 'old', {values}), (2, 'old', {values});
            UPDATE {table} SET v = 'new' WHERE id = 1; DELETE FROM {table} WHERE id = 2""")
        twin.expect(f"SELECT id, v FROM {table}", [(1, "new")])


def test_a_change_finds_exactly_its_row_whatever_the_columns_equality(source, target):
    tables = """CREATE TYPE mood AS ENUM ('low'); CREATE DOMAIN temper AS mood;
        CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
        CREATE TABLE keyed (k text COLLATE loose NOT NULL, m temper NOT NULL, v int);
        CREATE UNIQUE INDEX exact ON keyed (k COLLATE "C", m);
        ALTER TABLE keyed REPLICA IDENTITY USING INDEX exact;
        CREATE TABLE keyless (LIKE keyed); ALTER TABLE keyless REPLICA IDENTITY FULL"""
    follow(source, target, tables)
    for table in "keyed", "keyless":
        source(f"""INSERT INTO {table} VALUES ('ab', 'low'), ('Ab', 'low'), ('AB', 'low');
            UPDATE {table} SET v = 1 WHERE k = 'Ab' COLLATE "C";
            DELETE FROM {table} WHERE k = 'AB' COLLATE "C" """)
        assert_equal(source, target, table)


@every_publisher
def test_row_security_at_the_publisher_hides_no_row_silently(source, target):
    role = source.name
    source(f"""{SIMPLE}; INSERT INTO t VALUES (1), (2); ALTER TABLE t ENABLE ROW LEVEL SECURITY;
        CREATE POLICY first ON t USING (id = 1); CREATE ROLE {role} LOGIN REPLICATION;
        GRANT SELECT ON t TO {role}; CREATE PUBLICATION p FOR ALL TABLES""")
    target(SIMPLE)
    target.subscribe(f"{source.dsn} user={role} options=-crow_security=on")
    target.expect("DELETE FROM t RETURNING id", [(1,)])
    target("DROP SUBSCRIPTION s")

    target.subscribe(f"{source.dsn} user={role}")
    status = target.status("error_sqlstate = '42501' AND tables_to_copy = 1")
    assert f"ALTER ROLE {role} BYPASSRLS" in status.error
    source(f"ALTER ROLE {role} BYPASSRLS")
    assert_equal(source, target, "t")
    source(f"ALTER ROLE {role} NOBYPASSRLS; INSERT INTO t VALUES (3)")
    assert_equal(source, target, "t")


@pytest.mark.parametrize("publisher", ["pg15", "nodedb"], indirect=True)
@pytest.mark.parametrize("owner", ["CURRENT_USER", "pg_monitor"])
def test_constraint_triggers_fire_at_their_own_time(source, twin, owner):
    table = "CREATE TABLE t (id int PRIMARY KEY, v int, EXCLUDE (v WITH =) DEFERRABLE)"
    source(table)
    twin(f"""{table}; CREATE TABLE log (name text, seen bigint, role text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.log
            SELECT TG_NAME, count(*), current_user FROM public.t; RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER early AFTER INSERT ON t DEFERRABLE
            FOR EACH ROW EXECUTE FUNCTION note();
        CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION note();
        ALTER TABLE t ENABLE ALWAYS TRIGGER early, ENABLE ALWAYS TRIGGER late, OWNER TO {owner};
        GRANT INSERT ON log TO PUBLIC""")
    follow_twin(source, twin, "enabled = false")
    source("INSERT INTO t VALUES (1, 1), (2, 2)")
    source("INSERT INTO t VALUES (3, 3); UPDATE t SET v = 4 - v")
    source("UPDATE t SET v = 4 - v; TRUNCATE t; INSERT INTO t VALUES (9, 9)")
    twin("ALTER SUBSCRIPTION s ENABLE")
    seen = "SELECT name, array_agg(seen ORDER BY seen) FROM log GROUP BY 1 ORDER BY 1"
    twin.expect(seen, [("early", [1, 1, 2, 3]), ("late", [1, 2, 2, 3])])
    if "nodedb" in twin("SHOW server_version")[0][0]:  # PostgreSQL 15 never acts as the owner.
        owners = twin("SELECT tableowner FROM pg_tables WHERE tablename = 't'")
        assert twin("SELECT DISTINCT role FROM log") == owners


@pytest.mark.parametrize("publisher", ["pg15", "nodedb"], indirect=True)
def test_a_trigger_swaps_the_deferrable_keys_of_another_table(source, twin):
    table = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)"
    source(table)
    twin(f"""{table}; CREATE TABLE mirror AS TABLE t;
        ALTER TABLE mirror ADD UNIQUE (v) DEFERRABLE;
        CREATE FUNCTION reflect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            UPDATE public.mirror SET v = NEW.v WHERE id = NEW.id; RETURN NULL; END $$;
        CREATE TRIGGER reflect AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION reflect();
        ALTER TABLE t ENABLE ALWAYS TRIGGER reflect""")
    follow_twin(source, twin)
    source("UPDATE t SET v = 3 - v")
    twin.expect("TABLE mirror ORDER BY id", [(1, 2), (2, 1)])


def hand_over(target):
    """Give the subscription and its table to a new superuser, and return its name."""
    role = target.name
    target(f"""CREATE ROLE {role} LOGIN SUPERUSER REPLICATION;
        ALTER TABLE t OWNER TO {role}; ALTER SUBSCRIPTION s OWNER TO {role}""")
    return role


def test_a_worker_does_not_start_while_its_owner_may_not_log_in(source, target):
    follow(source, target, SIMPLE)
    role = target.name
    target(f"CREATE ROLE {role} NOLOGIN SUPERUSER; ALTER SUBSCRIPTION s OWNER TO {role}")
    source("INSERT INTO t VALUES (9)")
    target.status("error_sqlstate = '28000'")
    assert target.rows("t") == []
    target(f"ALTER ROLE {role} LOGIN")
    assert_equal(source, target, "t")


def test_a_subscription_without_a_password_stops_with_its_owners_superuser(source, target):
    follow(source, target, SIMPLE)
    role = hand_over(target)
    target(f"ALTER ROLE {role} NOSUPERUSER")
    source("INSERT INTO t VALUES (9)")
    target.status("error_sqlstate = '2F003'")
    assert target.rows("t") == []  # The former owner's worker has not applied it either.
    target(f"ALTER ROLE {role} SUPERUSER")
    for count, change in enumerate(["INSERT INTO t VALUES (1)", ""]):
        source(f"INSERT INTO t VALUES (-{count})")
        assert_equal(source, target, "t")
        before = target.rows("t")
        target(f"ALTER ROLE {role} NOSUPERUSER")
        source(change)
        target.status("error_sqlstate = '2F003'")
        assert target.rows("t") == before
        target(f"ALTER ROLE {role} SUPERUSER")


@pytest.mark.parametrize("publisher", ["nodedb"], indirect=True)
def test_replication_takes_no_connection_of_its_role_and_ends_with_its_rights(source, target):
    target("SET nodedb.postgres_version = 18")
    follow(source, target, SIMPLE, "password_required = false")
    role = hand_over(target)
    target(f"""ALTER ROLE {role} NOSUPERUSER CONNECTION LIMIT 0;
        ALTER DATABASE {target.name} CONNECTION LIMIT 0;
        ALTER SUBSCRIPTION s CONNECTION $${source.dsn} user={role}$$""")
    source("INSERT INTO t VALUES (0)")
    assert_equal(source, target, "t")
    target(f"ALTER ROLE {role} CONNECTION LIMIT 1; ALTER DATABASE {target.name} CONNECTION LIMIT 2")
    psycopg.connect(target.dsn, user=role).close()

    losses = [
        (f"ALTER ROLE {role} NOREPLICATION", f"ALTER ROLE {role} REPLICATION", "replication"),
        (f"REVOKE INSERT ON t FROM {role}", f"GRANT INSERT ON t TO {role}", "denied for table"),
        (
            f"""REVOKE CONNECT ON DATABASE {target.name} FROM PUBLIC;
            ALTER SUBSCRIPTION s SET (binary)""",
            f"GRANT CONNECT ON DATABASE {target.name} TO PUBLIC",
            "denied for database",
        ),
    ]
    for count, (revoke, grant, complaint) in enumerate(losses, 1):
        target(revoke)
        source(f"INSERT INTO t VALUES ({count})")
        target.status(f"state = 'failing' AND error ~ '{complaint}'")
        assert len(target.rows("t")) == count
        target(grant)
        assert_equal(source, target, "t")
        target.status("error IS NULL")


@pytest.mark.parametrize("seconds", [2, pytest.param(10, marks=pytest.mark.slow)])
def test_tables_are_copied_and_followed_under_pgbench(source, target, seconds):
    pgbench = find_program("pgbench")
    subprocess.run([pgbench, "-iq", source.dsn], check=True)
    subprocess.run([pgbench, "-i", "-Itp", target.dsn], check=True)
    with subprocess.Popen([pgbench, "-n", "-c2", "-R500", f"-T{seconds}", source.dsn]):
        follow(source, target)
    tables = "accounts", "branches", "tellers", "history"
    assert_equal(source, target, *(f"pgbench_{name}" for name in tables))
