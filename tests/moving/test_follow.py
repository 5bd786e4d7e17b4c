"""``nodedb import --follow``, ``--finish`` and ``--abandon``, from PostgreSQL and from nodedb."""

import contextlib
import dataclasses
import json
import re
import signal
import tempfile
from pathlib import Path

import pytest

from bench import servers
from bench.live_move import LEFT_AT_SOURCE, RunningImport, rows_by_table
from nodedb.cli.address import BadUrl
from nodedb.cli.importer.follow import lag, switch, unfollowed, verification
from nodedb.cli.importer.follow.connections import connected, connection_string, parse_source
from nodedb.cli.importer.follow.move import DatabaseMove
from nodedb.cli.importer.staging import StagingDatabase
from nodedb.cli.main import main
from nodedb.cli.sql_client import ConnectionFailed
from tests.lib import postgres_18
from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import running
from tests.lib.subscribers import running_postgresql
from tests.moving.importing import wait_until

WAIT_SECONDS = 90
ORCHARD = r"""
CREATE TYPE fruit AS ENUM ('apple', 'pear');
CREATE TABLE crop (id bigint GENERATED ALWAYS AS IDENTITY, day date, tree int REFERENCES tree,
    fruit fruit, kilos float8, pounds float8 GENERATED ALWAYS AS (kilos * 2) STORED,
    at timestamptz DEFAULT now(), notes jsonb, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE crop_old PARTITION OF crop FOR VALUES FROM (MINVALUE) TO ('2021-01-01');
CREATE TABLE crop_new PARTITION OF crop DEFAULT;
CREATE TABLE diary (line text);
CREATE TABLE plot (side int, area int GENERATED ALWAYS AS (side * side) STORED);
CREATE UNLOGGED TABLE visit (id serial PRIMARY KEY, who text);
CREATE SCHEMA "Old shed";
CREATE TABLE "Old shed"."It's" ("a b" serial PRIMARY KEY);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO public.diary VALUES (TG_TABLE_NAME); RETURN NULL; END';
CREATE TRIGGER noting AFTER INSERT ON tree FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER noting AFTER INSERT ON visit FOR EACH ROW EXECUTE FUNCTION note();
CREATE MATERIALIZED VIEW trees AS SELECT id FROM tree;
CREATE MATERIALIZED VIEW census AS SELECT count(*) FROM trees;
SELECT lo_from_bytea(4241, 'dropped'), lo_from_bytea(4242, 'large');
"""
SEASON = r"""
INSERT INTO tree (name) VALUES (E'Größe\t\\'), (NULL);
INSERT INTO crop (day, tree, fruit, kilos, notes)
    SELECT DATE '2020-12-20' + n, 1, 'pear', n / 7.0, '{"b": [1.0]}' FROM generate_series(1, 20) n;
UPDATE crop SET day = day + 5;
DELETE FROM crop WHERE id % 7 = 0;
UPDATE diary SET line = line || '!';
INSERT INTO plot VALUES (2);
UPDATE plot SET side = side + 1;
INSERT INTO visit (who) VALUES (E'a\nb');
INSERT INTO "Old shed"."It's" DEFAULT VALUES;
"""


class Move:
    """A source database with one table, and the commands that move it."""

    def __init__(self, importer, server, source):
        self.importer, self.source = importer, source
        self.url = f"postgresql://{server.user}:secret@127.0.0.1:{server.port}/{server.database}"
        source.execute("CREATE TABLE tree (id serial PRIMARY KEY, name text)")
        source.execute("INSERT INTO tree (name) VALUES ('first')")

    def run(self, *flags, status=0):
        outcome = self.importer.run(self.url, "--no-owner", *flags, status=status)
        assert "secret" not in outcome.listed + outcome.errors
        return outcome.listed + outcome.errors

    def start(self, *flags):
        return RunningImport(self.importer.arguments(self.url, "--no-owner", "--follow", *flags))

    def follow(self):
        """Run --follow, and press Control-C once it shows the lag."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(lag.LagWatch, "run", interrupt)
            assert "goes on following" in self.run("--follow", status=130)

    def left(self):
        return self.source.execute(LEFT_AT_SOURCE).fetchall()

    def wait_for_trees(self, count):
        wait_until(lambda: self.importer.rows("SELECT count(*) FROM tree") == [(count,)])

    def assert_moved(self):
        assert rows_by_table(self.importer.connect()) == rows_by_table(self.source)
        assert self.left() == []
        assert self.importer.rows("SELECT subname FROM pg_subscription") == []
        assert self.importer.rows("SELECT pubname FROM pg_publication") == []


def interrupt(*_):
    raise KeyboardInterrupt


@pytest.fixture(scope="module")
def postgresql():
    with running_postgresql() as server:
        yield server


@pytest.fixture
def move(request, importer, tmp_path, monkeypatch):
    monkeypatch.setattr(switch, "QUIET_SECONDS", 0)
    with contextlib.ExitStack() as stack:
        match getattr(request, "param", "15"):
            case "15":
                server = request.getfixturevalue("postgresql")
            case "18":
                binaries = postgres_18.BINARIES or pytest.skip("PostgreSQL 18 is not installed")
                monkeypatch.setenv("PATH", str(binaries), prepend=":")
                server = stack.enter_context(running_postgresql(binaries))
            case "nodedb":
                server = stack.enter_context(servers.nodedb(tmp_path / "source"))
        with server.connect() as connection:
            connection.execute(f"CREATE DATABASE {importer.database}")
        server = dataclasses.replace(server, database=importer.database)
        move = Move(importer, server, stack.enter_context(server.connect()))
        yield move
        if move.left():
            move.run("--abandon")


@pytest.mark.sample(1)
@pytest.mark.parametrize("move", ["15", "18", "nodedb"], indirect=True)
def test_the_orchard_is_moved_whole(move, importer):
    move.source.execute(ORCHARD)
    move.source.execute(SEASON)
    with move.start("--identity-full") as following:
        assert "public.visit" in following.wait_for("large objects", WAIT_SECONDS)
        following.wait_for("Creating the slot", WAIT_SECONDS)
        move.source.execute(SEASON)
        following.wait_for("Caught up", WAIT_SECONDS)
        move.source.execute(SEASON)
        move.source.execute("SELECT lo_unlink(4241), lo_put(4242, 0, 'b'), lo_from_bytea(7, 'new')")
        assert "Equal: 7 of 7 tables" in move.run("--finish")
        assert following.process.wait(WAIT_SECONDS) == 0
    move.assert_moved()
    assert importer.rows("TABLE census") == [(7,)]
    large = "SELECT oid, lo_get(oid) FROM pg_largeobject_metadata ORDER BY 1"
    assert importer.rows(large) == [(7, b"new"), (4242, b"barge")]
    drawn = "SELECT nextval('tree_id_seq'), nextval('crop_id_seq'), nextval('visit_id_seq')"
    assert importer.rows(drawn) == move.source.execute(drawn).fetchall()


def test_all_that_the_source_lacks_is_said_at_once(importer):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        with servers.postgresql(Path(folder, "source")) as server, server.connect() as source:
            source.execute("CREATE ROLE guest LOGIN; CREATE TABLE t (a int PRIMARY KEY DEFERRABLE)")
            move = Move(importer, dataclasses.replace(server, user="guest"), source)
            said = move.run("--follow", status=1)
            assert move.left() == importer.traces() == []
    assert "ALTER SYSTEM SET wal_level = logical" in said
    assert 'ALTER ROLE "guest" REPLICATION' in said
    assert 'GRANT CREATE ON DATABASE "postgres"' in said
    assert "only the owner may publish public.t, public.tree" in said
    assert "published: public.t. Add primary keys, or give --identity-full" in said


def test_a_move_that_does_not_begin_leaves_nothing(move, importer):
    closed = f"postgresql://bench:secret@127.0.0.1:{servers.free_port()}/db"
    assert "cannot reach the source" in move.run("--follow", "--source-for-nodes", closed, status=1)
    assert "would import" in move.run("--follow", "--dry-run")
    assert "does not follow this source" in move.run("--finish", status=1)
    move.source.execute("ALTER TABLE tree ADD CHECK (current_user = 'bench')")
    assert "nothing was imported" in move.run("--follow", status=1)
    assert move.left() == importer.traces() == []


def test_a_command_that_is_killed_amid_the_copy_leaves_no_slot(move, importer):
    move.source.execute(
        "ALTER TABLE tree ADD CONSTRAINT stalling "
        "CHECK (pg_sleep(CASE current_user WHEN 'bench' THEN 0 ELSE 600 END) IS NOT NULL)"
    )
    with move.start() as following:
        wait_until(importer.traces)
        assert "another command is copying" in move.run("--abandon", status=1)
        following.process.send_signal(signal.SIGKILL)
    wait_until(lambda: not move.source.execute("TABLE pg_replication_slots").fetchall())
    move.source.execute("ALTER TABLE tree DROP CONSTRAINT stalling")
    move.follow()
    move.run("--abandon")
    move.assert_moved()


@pytest.mark.parametrize("is_renamed", [False, True])
def test_a_connection_is_lost_at_the_rename(move, monkeypatch, is_renamed):
    publish = StagingDatabase.publish

    def publish_and_fail(staging):
        monkeypatch.setattr(StagingDatabase, "publish", publish)
        publish(staging) if is_renamed else staging.before_publishing()
        move.source.execute("INSERT INTO tree DEFAULT VALUES")
        raise ConnectionFailed("lost")

    monkeypatch.setattr(StagingDatabase, "publish", publish_and_fail)
    move.follow()
    move.run("--finish")
    move.assert_moved()


@pytest.mark.sample(1)
@pytest.mark.parametrize("move", ["15", "nodedb"], indirect=True)
def test_writers_keep_it_from_switching(move, monkeypatch):
    def write(*_):
        move.source.execute("INSERT INTO tree DEFAULT VALUES")

    move.follow()
    with move.source.transaction():
        write()
        assert "still being written: public.tree" in move.run("--finish", status=1)
    with monkeypatch.context() as patch:
        patch.setattr(switch.unfollowed, "copy_sequences", write)
        assert "still being written: public.tree" in move.run("--finish", status=1)
    move.wait_for_trees(3)
    move.follow()
    move.source.execute("SET synchronous_commit = off")
    write()
    move.run("--finish")
    move.assert_moved()


def test_an_interrupted_finish_compares_the_rows_of_the_switch(move, importer, monkeypatch):
    move.follow()
    with monkeypatch.context() as patch:
        patch.setattr(verification, "compare_rows", interrupt)
        assert "Switched" in move.run("--finish", "--compare=after", status=130)
    assert importer.rows("INSERT INTO tree DEFAULT VALUES RETURNING id") == [(2,)]
    assert "switched already" in move.run("--follow", status=1)
    assert "Equal: 1 of 1" in move.run("--finish")
    assert importer.rows("INSERT INTO tree DEFAULT VALUES RETURNING id") == [(3,)]


def test_a_write_after_the_switch_is_reported_and_kept(move, importer, monkeypatch):
    move.follow()
    late = "INSERT INTO tree DEFAULT VALUES"
    monkeypatch.setattr(switch.unfollowed, "refresh_views", lambda *_: move.source.execute(late))
    assert "AFTER the switch: public.tree" in move.run("--finish", status=1)
    importer.connect().execute(f"ALTER SUBSCRIPTION {move.left()[0][0]} ENABLE")
    move.wait_for_trees(2)


def test_a_conflict_and_a_row_that_differs_are_named(move, importer, monkeypatch):
    monkeypatch.setattr(lag, "REPORT_SECONDS", 0.2)
    move.follow()
    importer.connect().execute("INSERT INTO tree VALUES (2, 'stray')")
    move.source.execute("INSERT INTO tree VALUES (2, 'second')")
    assert "(id)=(2)" in move.run("--finish", status=1)
    importer.connect().execute("UPDATE tree SET id = 9 WHERE id = 2")
    move.wait_for_trees(3)
    difference = "public.tree: 2 rows at the source, 3 here; for example only here: (9, stray)"
    for flags in (), ("--compare=before",):
        said = move.run("--finish", *flags, status=1)
        assert difference in said
        assert "Switched" not in said
    said = move.run("--finish", "--compare=after", status=1)
    assert "Not compared yet: public.tree" in said
    assert difference in said
    assert move.left() == []


@pytest.mark.sample(1)
@pytest.mark.parametrize("move", ["15", "18", "nodedb"], indirect=True)
def test_values_that_each_side_has_computed_are_equal_at_the_switch(move, importer, monkeypatch):
    for name in "retyped", "renewed", "alike":
        move.source.execute(f"""CREATE TABLE {name} (id int PRIMARY KEY REFERENCES tree,
            at timestamptz DEFAULT now()); INSERT INTO {name} VALUES (1)""")
    move.follow()
    for side in importer.connect(), move.source:
        side.execute("""ALTER TABLE tree ADD tag uuid DEFAULT gen_random_uuid();
            ALTER TABLE retyped ALTER at TYPE timestamptz USING clock_timestamp();
            ALTER TABLE renewed DROP at, ADD at timestamptz DEFAULT now();
            ALTER TABLE alike ADD n int DEFAULT 7""")
    importer.connect().execute("""CREATE FUNCTION own() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN ASSERT current_user = 'pg_monitor'; RETURN NULL; END $$;
        CREATE TRIGGER own AFTER INSERT OR DELETE ON tree FOR EACH ROW EXECUTE FUNCTION own();
        ALTER TABLE tree ENABLE ALWAYS TRIGGER own, OWNER TO pg_monitor""")
    with monkeypatch.context() as patch:  # A row that is in the snapshot, and still in the slot.
        late = "SET synchronous_commit = off; INSERT INTO tree DEFAULT VALUES"
        free = DatabaseMove.wait_for_free_slot
        patch.setattr(
            DatabaseMove, "wait_for_free_slot", lambda *a: (free(*a), move.source.execute(late))
        )
        assert "still being written" in move.run("--finish", status=1)
    before, after = move.run("--finish", status=3).split("Switched")
    assert re.findall(r"Copying public.(\w+) again", before) == ["renewed", "retyped", "tree"]
    assert "Not compared" not in after
    move.assert_moved()


def test_the_manuals_order_of_changes_works_in_a_move_of_the_last_release(move, importer):
    move.source.execute("ALTER TABLE tree ALTER name SET NOT NULL, ADD age int")
    move.follow()
    there, here = move.source.execute, importer.connect().execute
    name, record = there(
        "SELECT pubname, obj_description(oid)::json FROM pg_publication"
    ).fetchone()
    older = json.dumps({"definitions": record["definitions"], "switched_at": "", "version": 1})
    there(f"COMMENT ON PUBLICATION {name} IS $${older}$$")
    here("ALTER TABLE tree ALTER name DROP NOT NULL")
    there("INSERT INTO tree (name) VALUES ('last'); ALTER TABLE tree DROP name")
    there("INSERT INTO tree DEFAULT VALUES")
    move.wait_for_trees(3)
    here("ALTER TABLE tree DROP name")
    for side in there, here:
        side("ALTER TABLE tree RENAME age TO years")
    for side in here, there:
        side("ALTER TABLE tree ADD luck float8 DEFAULT random()")
    there("UPDATE tree SET years = 3 WHERE id = 1")
    assert "Copying public.tree again" in move.run("--finish", status=3)
    move.assert_moved()


def test_changes_of_the_schema_are_not_lost(move, importer):
    move.source.execute("CREATE TABLE shed (id int PRIMARY KEY)")
    move.follow()
    migration = "ALTER TABLE tree ADD age int; CREATE TABLE hive (id serial); DROP TABLE shed"
    move.source.execute(f"{migration}; CREATE INDEX by_age ON tree (age)")
    move.source.execute("INSERT INTO hive DEFAULT VALUES; UPDATE hive SET id = 5")
    said = move.run("--finish", status=1)
    assert "column age integer of public.tree is only at the source" in said
    assert "table public.hive is only at the source" in said
    assert "table public.shed is no longer at the source" in said
    importer.connect().execute(migration)
    move.source.execute("UPDATE tree SET age = 3")
    assert "check it here: index public.by_age" in move.run("--finish", status=3)
    move.assert_moved()


def test_the_lag_is_shown_and_a_changed_schema_is_told_once(move, importer, monkeypatch, capsys):
    look, samples = lag.LagWatch._look, iter(range(3))

    def look_thrice(watch, source):
        if next(samples, None) is None:
            interrupt()
        move.source.execute("CREATE INDEX IF NOT EXISTS by_name ON tree (name)")
        return look(watch, source)

    monkeypatch.setattr(lag.LagWatch, "_look", look_thrice)
    for name in ("SAMPLE_SECONDS", "REPORT_SECONDS", "SCHEMA_CHECK_SECONDS"):
        monkeypatch.setattr(lag, name, 0)
    assert main(importer.arguments(move.url, "--no-owner", "--follow")) == 130
    said, warned = capsys.readouterr()
    assert len(re.findall(r"^Lag: (more than )?[\d.]+ s, [\d.]+ MB of WAL$", said, re.M)) == 3
    assert re.findall("changed at the source: (.*)", warned) == [
        "index public.by_name. Make the same change here"
    ]


def test_a_slow_statement_is_awaited_but_not_a_server_that_hangs(tmp_path):
    with running(tmp_path / "store") as node:
        server = parse_source(f"postgresql://nodedb@{node.host}:{node.port}/nodedb")
        with connected(server, connect_timeout="3") as client:
            client.run("SELECT pg_sleep(2)")
            node.signal(signal.SIGSTOP)
            with pytest.raises(ConnectionFailed, match="the server hangs"):
                client.run("SELECT pg_sleep(60)")
            node.kill()


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("owner", "step"), [(StagingDatabase, "settle"), (unfollowed, "copy_sequences")]
)
def test_a_move_outlives_a_node_that_hangs(move, tmp_path, monkeypatch, owner, step):
    with running_cluster(tmp_path, 3) as cluster:
        hanging, other, _ = cluster.nodes
        wait_until(cluster.is_whole)
        hosts = ",".join(f"{node.host}:{node.port}" for node in cluster.nodes)
        url = f"postgresql://nodedb@{hosts}/nodedb?connect_timeout=3"
        original, database = getattr(owner, step), move.importer.database

        def hang_once(*given):
            monkeypatch.setattr(owner, step, original)
            hanging.signal(signal.SIGSTOP)
            original(*given)

        monkeypatch.setattr(owner, step, hang_once)
        monkeypatch.setattr(lag.LagWatch, "run", interrupt)
        said = move.run("--follow", "--url", url, status=130) + move.run("--finish", "--url", url)
        assert "again" in said.replace("lag again", "")
        assert rows_by_table(other.connect(dbname=database)) == rows_by_table(move.source)
        other.connect(dbname=database).execute("SELECT setval('tree_id_seq', 1000)")
        hanging.signal(signal.SIGCONT)
        wait_until(cluster.is_whole)
        woken = hanging.connect(dbname=database)
        assert woken.execute("SELECT nextval('tree_id_seq') > 1000").fetchone() == (True,)


def test_the_address_of_the_source(monkeypatch):
    for name in ("PGPORT", "PGSSLMODE"):
        monkeypatch.delenv(name, raising=False)
    source = parse_source("postgres://me@a,[::1]:7/my%20db?password=it's+%5C&sslmode=require")
    assert connection_string(source) == (
        r"host='a,::1' port='5432,7' user='me' password='it\'s+\\' dbname='my db' sslmode='require'"
    )
    for url in (
        "postgres://me:secret/@a/db",
        "postgres://me:secret@a:0/db",
        "mysql://me:secret@a/b",
    ):
        with pytest.raises(BadUrl) as refusal:
            parse_source(url)
        assert "secret" not in str(refusal.value)
