"""``nodedb restore --table``: a table is back as it was, beside all that has lived on."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg.pq import DiagnosticField

from nodedb.backup.stream import decode_request
from nodedb.cli.backup import restore_tables
from nodedb.cli.backup.restore_staged import StagedRestore
from nodedb.cli.main import main
from nodedb.cli.sql_client import ConnectionFailed, SqlClient
from tests.e2e.test_backup import OBJECTS, TYPES, begun, needs_pg_dump, url_of
from tests.e2e.test_ddl_dump import dump
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess
    from tests.lib.servers import Serve

SHOP = """
CREATE SCHEMA s;
CREATE EXTENSION citext SCHEMA s;
CREATE EXTENSION pg_trgm;
CREATE TYPE s.mood AS ENUM ('sad', 'glad');
CREATE TYPE s.place AS (x int, how s.mood);
CREATE DOMAIN s.positive AS int CHECK (VALUE > 0);
CREATE TYPE s.span AS RANGE (subtype = s.positive);
CREATE COLLATION s.german (provider = icu, locale = 'de');
CREATE TEXT SEARCH CONFIGURATION s.words (COPY = english);
CREATE FUNCTION s.half(n int) RETURNS int IMMUTABLE RETURN n / 2;
CREATE FUNCTION s.stamp() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN NEW.note := upper(NEW.note); RETURN NEW; END';
CREATE SEQUENCE s.tickets;
CREATE TABLE customer (id int PRIMARY KEY, name text);
INSERT INTO customer SELECT g, 'c' || g FROM generate_series(1, 10) g;
CREATE TABLE s.orders (
    id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, number serial UNIQUE,
    ticket bigint DEFAULT nextval('s.tickets'), customer int REFERENCES customer,
    follows int REFERENCES s.orders, note text COLLATE s.german, mail s.citext,
    mood s.mood DEFAULT 'glad', place s.place, amount s.positive, span s.span,
    language regconfig DEFAULT 's.words', CONSTRAINT small CHECK (s.half(amount) < 1000)
);
CREATE UNIQUE INDEX orders_half ON s.orders (s.half(number * 2));
CREATE INDEX by_note ON s.orders USING gin (note gin_trgm_ops);
CREATE STATISTICS s.orders_both ON customer, amount FROM s.orders;
CREATE TRIGGER stamp BEFORE INSERT ON s.orders FOR EACH ROW EXECUTE FUNCTION s.stamp();
ALTER TABLE s.orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON s.orders TO readers USING (
    EXISTS (SELECT FROM customer c WHERE c.id = orders.customer)
    AND id NOT IN (SELECT follows FROM s.orders WHERE follows IS NOT NULL));
ALTER TABLE s.orders OWNER TO app;
GRANT SELECT (id, note) ON s.orders TO readers;
COMMENT ON TABLE s.orders IS 'what was ordered';
COMMENT ON CONSTRAINT orders_customer_fkey ON s.orders IS 'who';
INSERT INTO s.orders (customer, note, mail, place, amount, span)
    SELECT g % 10 + 1, 'note ' || g, 'Mail' || g, ROW(g, 'sad')::s.place, g, '[1,5)'
    FROM generate_series(1, 100) g;
ANALYZE s.orders;
CREATE TABLE line (id int PRIMARY KEY, of_order int REFERENCES s.orders ON DELETE CASCADE);
INSERT INTO line VALUES (1, 1), (2, 2);
CREATE VIEW big AS SELECT o.id, c.name FROM s.orders o JOIN customer c ON c.id = o.customer;
CREATE MATERIALIZED VIEW names AS SELECT DISTINCT name FROM big;
CREATE FUNCTION total() RETURNS bigint RETURN (SELECT count(*) FROM s.orders);
CREATE PUBLICATION sales FOR TABLE s.orders;
"""
PARTS = """
CREATE TABLE place (id int PRIMARY KEY) PARTITION BY HASH (id);
CREATE TABLE place_0 PARTITION OF place FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE place_1 PARTITION OF place FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO place SELECT generate_series(1, 5);
CREATE TABLE log (id serial, day date, place int REFERENCES place, PRIMARY KEY (id, day),
    CHECK (id > 0)) PARTITION BY RANGE (day);
CREATE INDEX ON log (place);
CREATE TRIGGER same BEFORE UPDATE ON log FOR EACH ROW
    EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE TABLE log_old PARTITION OF log FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
CREATE TABLE log_rest PARTITION OF log DEFAULT;
INSERT INTO log (day, place) SELECT '2019-12-01'::date + g, g % 5 + 1 FROM generate_series(1, 60) g;
CREATE TABLE animal (name text CHECK (name <> ''));
CREATE TABLE dog (id serial, barks bool) INHERITS (animal);
INSERT INTO animal VALUES ('any');
INSERT INTO dog (name, barks) VALUES ('rex', true);
"""
SMALL = """
CREATE TYPE size AS ENUM ('s', 'l');
CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN digit AS int;
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE "Odd.Name" (id int);
CREATE TABLE t (size size, id int REFERENCES parent, sizes size[], pair pair, digit digit,
    PRIMARY KEY (size, id));
CREATE INDEX large ON t (id) WHERE size = 'l';
CREATE INDEX ON t (pair);
INSERT INTO parent VALUES (1), (2);
INSERT INTO t VALUES ('s', 1, '{l,NULL,s}', '(1,x)', 1), ('l', 2, NULL, NULL, 20);
ALTER TABLE t ADD later size DEFAULT 'l';
CREATE VIEW two AS SELECT t.id FROM t, "Odd.Name";
CREATE TABLE guarded (id int);
CREATE POLICY known ON guarded USING (id IN (SELECT id FROM t));
"""
LAX = """
CREATE TABLE owner (id int PRIMARY KEY);
CREATE TABLE pet (id int REFERENCES owner NOT ENFORCED, age int, CHECK (id < 0) NOT ENFORCED);
CREATE TABLE cat () INHERITS (pet);
INSERT INTO pet VALUES (1, NULL);
INSERT INTO cat VALUES (2, NULL);
ALTER TABLE pet ADD CONSTRAINT aged NOT NULL age NOT VALID, ADD CONSTRAINT known NOT NULL id;
"""
NAMED = """
CREATE TABLE kept (id int PRIMARY KEY, v int);
CREATE INDEX by_v ON kept (v);
DO $$ BEGIN EXECUTE format(
    'CREATE TABLE naming (id int, a regclass DEFAULT %L, b regclass DEFAULT %L)',
    'kept_pkey'::regclass::oid, 'by_v'::regclass::oid); END $$;
"""
TEMPLATES = {
    "lax": LAX,
    "named": NAMED,
    "shop": SHOP,
    "parts": PARTS,
    "small": SMALL,
    "goods": TYPES + OBJECTS,
}
SMALL_ROWS = [("s", 1, "{l,NULL,s}", "(1,x)", 1, "l"), ("l", 2, None, None, 20, "l")]
SMALL_QUERY = "SELECT size, id, sizes::text, pair::text, digit, later FROM t ORDER BY id"


class Scene:
    """A node whose databases were backed up; ``use`` makes one of them anew."""

    def __init__(self, node: NodeProcess, backup: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self.node, self.backup, self.capsys, self.database = node, backup, capsys, ""

    def use(self, database: str) -> None:
        self.database = database
        query(self.node, f"DROP DATABASE IF EXISTS {database} WITH (FORCE)")
        assert main(["restore", "--url", url_of(self.node), *self.whole(database)]) == 0
        self.capsys.readouterr()

    def whole(self, database: str) -> list[str]:
        return [str(self.backup), "--database", database]

    def sql(self, text: str) -> list[tuple[Any, ...]]:
        with psycopg.connect(self.node.dsn(dbname=self.database), autocommit=True) as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description is not None else []

    def restore(self, *words: str, status: int = 0) -> str:
        url = url_of(self.node).removesuffix("nodedb") + self.database
        flags = [
            part for word in words for part in ([word] if word[0] == "-" else ["--table", word])
        ]
        returned = main(["restore", "--url", url, str(self.backup), *flags])
        said = "".join(self.capsys.readouterr())
        assert returned == status, said
        return said

    def refusal(self, *words: str) -> str:
        relations = "SELECT array_agg(oid ORDER BY oid) FROM pg_class"
        before = self.sql(relations)
        said = self.restore(*words, status=1)
        assert self.sql(relations) == before
        assert not self.is_staged()
        return said

    def is_staged(self) -> bool:
        return bool(self.sql("SELECT FROM pg_database WHERE datname = 'nodedb_restore'"))

    def dump(self) -> list[str]:
        return sorted(dump(self.node, self.database).splitlines())


def fill(node: NodeProcess, backup: Path) -> None:
    query(node, "CREATE ROLE readers; CREATE ROLE app LOGIN SUPERUSER")
    for name, script in TEMPLATES.items():
        query(node, f"CREATE DATABASE {name}")
        with psycopg.connect(node.dsn(dbname=name), autocommit=True) as connection:
            for statement in script.split(";\n")[:-1]:
                connection.execute(statement)
    assert main(["backup", "--url", url_of(node), str(backup)]) == 0


@pytest.fixture(scope="module")
def filled(
    serve: Serve, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[tuple[NodeProcess, Path]]:
    folder = tmp_path_factory.mktemp("tables")
    with serve(folder, "--set", "autovacuum=off") as node:
        fill(node, folder / "backup")
        yield node, folder / "backup"


@pytest.fixture
def scene(filled: tuple[NodeProcess, Path], capsys: pytest.CaptureFixture[str]) -> Iterator[Scene]:
    yield Scene(*filled, capsys)
    filled[0].close_connections()
    query(filled[0], "DROP DATABASE IF EXISTS nodedb_restore")


DROPS = [
    ("shop", "DROP TABLE s.orders CASCADE", ["s.orders"]),
    ("shop", "DROP SCHEMA s CASCADE; DROP EXTENSION pg_trgm", ["shop.s.orders"]),
    ("parts", "DROP TABLE log, animal CASCADE", ["log", "animal"]),
    ("parts", "DROP TABLE log_old, dog", ["log_old", "dog"]),
    pytest.param("parts", "DROP TABLE place CASCADE", ["place"], marks=pytest.mark.slow),
    pytest.param("parts", "DROP TABLE place_1 CASCADE", ["place_1"], marks=pytest.mark.slow),
    pytest.param("parts", "DROP TABLE log, place", ["log", "place"], marks=pytest.mark.slow),
    pytest.param("goods", "DROP TABLE goods.kind CASCADE", ["goods.kind"], marks=pytest.mark.slow),
    pytest.param(
        "goods",
        "DROP TABLE goods.item, goods.box, heap, spread CASCADE",
        ["goods.item", "goods.box", "heap", "spread"],
        marks=pytest.mark.slow,
    ),
]


@pytest.mark.sample(1)
@needs_pg_dump
@pytest.mark.parametrize(("database", "drop", "tables"), DROPS)
def test_what_was_dropped_is_back(
    scene: Scene, database: str, drop: str, tables: list[str]
) -> None:
    scene.use(database)
    before = scene.dump()
    scene.sql(drop)
    assert "not brought back" not in scene.restore(*tables)
    assert scene.dump() == before
    assert scene.sql("SELECT conname FROM pg_constraint WHERE NOT convalidated") == []
    assert not scene.is_staged()


@needs_pg_dump
@pytest.mark.parametrize("tables", [["cat"], ["pet", "cat"]])
def test_rows_are_back_that_their_constraints_do_not_bind(scene: Scene, tables: list[str]) -> None:
    scene.use("lax")
    before = scene.dump()
    scene.sql(f"DROP TABLE {', '.join(tables)}")
    scene.restore(*tables)
    assert scene.dump() == before
    assert scene.sql("SELECT id FROM pet WHERE age IS NULL ORDER BY id") == [(1,), (2,)]


def assert_orders_work(scene: Scene, table: str, *, is_copy: bool = False) -> None:
    insert = f"INSERT INTO {table} (customer, note) VALUES (1, 'new') RETURNING id, number, note"
    assert scene.sql(insert) == [(101, 101, "NEW")]
    found = scene.sql(
        f"SELECT id, (place).how, language::text FROM {table} "
        "WHERE s.half(number * 2) = 7 AND note LIKE '%TE 7%' AND mail::text = 'Mail7'"
    )
    assert found == [(7, "sad", "s.words")]
    assert scene.sql(f"SELECT reltuples FROM pg_class WHERE oid = '{table}'::regclass") == [(100,)]
    with pytest.raises(psycopg.errors.UniqueViolation, match="half"):
        scene.sql(f"ALTER TABLE {table} DROP CONSTRAINT {table[2:]}_number_key; UPDATE {table} SET number = 1 WHERE id = 9")  # fmt: skip
    delete = "DELETE FROM customer WHERE id = 3 RETURNING id"
    if is_copy:
        assert scene.sql(delete) == [(3,)]
    else:
        with pytest.raises(psycopg.errors.ForeignKeyViolation):
            scene.sql(delete)


def test_a_copy_beside_the_table_shares_nothing_with_it(scene: Scene) -> None:
    scene.use("shop")
    assert "--table shop.s.orders=NEW_NAME" in scene.refusal("s.orders")
    said = scene.restore("s.orders=back")
    assert "restored sequence shop.s.orders_id_seq as back_id_seq" in said
    assert [line for line in said.splitlines() if "brought back" in line] == [
        "not brought back: foreign key orders_customer_fkey of table shop.s.back: "
        "the table has a new name"
    ]
    indexes = "SELECT indexname FROM pg_indexes WHERE tablename = 'back' ORDER BY 1"
    assert scene.sql(indexes) == [
        ("back_by_note",),
        ("back_half",),
        ("back_number_key",),
        ("back_pkey",),
    ]
    [(policy,)] = scene.sql("SELECT qual FROM pg_policies WHERE tablename = 'back'")
    assert "back.customer" in policy
    assert "orders" not in policy
    scene.sql("DROP TABLE s.orders CASCADE")
    assert_orders_work(scene, "s.back", is_copy=True)


def test_a_partition_under_a_new_name_is_a_table_by_itself(scene: Scene) -> None:
    scene.use("parts")
    assert "the place of table parts.public.alone in" in scene.restore("log_old=alone", "place=p")
    scene.sql("INSERT INTO alone VALUES (99, '2030-01-01', 77); DROP TABLE log CASCADE")
    assert scene.sql("SELECT (SELECT count(*) FROM alone), count(*) FROM p") == [(31, 5)]


def test_a_partition_gets_the_index_that_its_parent_has_got_since(scene: Scene) -> None:
    scene.use("parts")
    scene.sql("DROP TABLE log_old; CREATE INDEX by_day ON log (day)")
    scene.restore("log_old")
    day = "SELECT count(*) FROM log_old WHERE day = '2019-12-05'"
    with scene.node.connect(dbname="parts") as connection:
        connection.execute("SET enable_seqscan = off")
        assert "log_old_day_idx" in str(connection.execute(f"EXPLAIN {day}").fetchall())
        assert connection.execute(day).fetchall() == [(1,)]


def test_the_oid_of_an_index_becomes_that_of_its_live_namesake(scene: Scene) -> None:
    scene.use("named")
    scene.sql("DROP TABLE naming; DROP INDEX by_v")
    assert 'it has no index "by_v" any more' in scene.refusal("naming")
    scene.sql("CREATE INDEX by_v ON kept (v)")
    scene.restore("naming")
    named = scene.sql("INSERT INTO naming (id) VALUES (1) RETURNING a::text, b::text")
    assert named == [("kept_pkey", "by_v")]


def test_roles_that_are_gone_own_again_and_cannot_log_in(scene: Scene) -> None:
    scene.use("shop")
    scene.sql("DROP TABLE s.orders CASCADE; ALTER ROLE app RENAME TO former")
    try:
        assert "made role app, without login" in scene.restore("s.orders")
        owner = "SELECT rolname, rolcanlogin FROM pg_class JOIN pg_roles r ON r.oid = relowner"
        assert scene.sql(f"{owner} WHERE relname = 'orders'") == [("app", False)]
        assert_orders_work(scene, "s.orders")
    finally:
        scene.sql("DROP TABLE IF EXISTS s.orders CASCADE; DROP ROLE IF EXISTS app")
        scene.sql("ALTER ROLE former RENAME TO app")


def test_values_follow_types_that_have_changed(scene: Scene) -> None:
    scene.use("small")
    scene.sql(
        "DROP TABLE t CASCADE; DROP TYPE size; CREATE TYPE size AS ENUM ('xs', 's', 'm', 'l')"
    )
    scene.sql("ALTER TYPE pair ADD ATTRIBUTE c int")
    scene.restore("t")
    assert scene.sql(SMALL_QUERY) == [("s", 1, "{l,NULL,s}", "(1,x,)", 1, "l"), SMALL_ROWS[1]]
    for condition, found in (("size = 'l' AND id > 0", 2), ("pair = '(1,x,)'::pair", 1)):
        with scene.node.connect(dbname="small") as connection:
            connection.execute("SET enable_seqscan = off")
            assert connection.execute(f"SELECT id FROM t WHERE {condition}").fetchall() == [
                (found,)
            ]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ("ALTER TYPE size RENAME VALUE 'l' TO 'large'", "has no label 'l' any more"),
        ("DROP TYPE size; CREATE TYPE size AS ENUM ('l', 's')", "labels are in another order"),
        ("DROP TYPE size; CREATE DOMAIN size AS text", "another kind of object"),
        ("ALTER TYPE pair ALTER ATTRIBUTE b TYPE int", 'its "b" has another type now'),
        ("ALTER TYPE pair DROP ATTRIBUTE a", 'it has no "a" in place 1'),
        ("ALTER DOMAIN digit ADD CONSTRAINT one CHECK (VALUE < 10)", 'its constraint "one"'),
        ("DROP TABLE parent", "Restore it too: --table small.public.parent"),
        ("ALTER TABLE parent DROP CONSTRAINT parent_pkey", "no unique constraint"),
    ],
)
def test_what_does_not_fit_is_named(scene: Scene, change: str, said: str) -> None:
    scene.use("small")
    scene.sql(f"DROP TABLE t CASCADE; {change}")
    assert said in scene.refusal("t")


def test_foreign_keys_that_do_not_hold(scene: Scene) -> None:
    scene.use("small")
    scene.sql("DROP TABLE t CASCADE; DELETE FROM parent WHERE id = 2")
    said = scene.refusal("t")
    assert "t_id_fkey of table small.public.t does not hold: Key (id)=(2) is not present" in said
    assert "--foreign-keys not-valid" in said
    keys = "SELECT convalidated FROM pg_constraint WHERE contype = 'f'"
    assert "t_id_fkey" in scene.restore("t=without", "--foreign-keys=skip")
    assert scene.sql(keys) == []
    assert "VALIDATE CONSTRAINT t_id_fkey" in scene.restore("t", "--foreign-keys=not-valid")
    assert scene.sql(keys) == [(False,)]
    assert scene.sql(SMALL_QUERY) == SMALL_ROWS


def test_keys_of_other_tables_are_checked_too(scene: Scene) -> None:
    scene.use("small")
    scene.sql("DROP TABLE parent CASCADE; INSERT INTO t VALUES ('s', 3)")
    assert "Key (id)=(3) is not present" in scene.refusal("parent")
    assert "not brought back: foreign key t_id_fkey" in scene.restore("parent", "--no-dependents")


def test_what_cannot_be_brought_back_is_listed(scene: Scene) -> None:
    scene.use("small")
    scene.sql('DROP TABLE t, "Odd.Name" CASCADE')
    said = scene.restore("t")
    assert 'view small.public.two: it needs table small.public."Odd.Name"' in said
    assert "not brought back: policy known of table small.public.guarded" in said
    assert "brought back view small.public.two" in scene.restore('"Odd.Name"')


def test_a_dry_run_tells_and_changes_nothing(scene: Scene) -> None:
    scene.use("shop")
    scene.sql("DROP TABLE s.orders CASCADE; DROP TYPE s.place; SELECT setval('s.tickets', 5)")
    said = scene.restore("s.orders", "--dry-run")
    for line in (
        "would restore table shop.s.orders",
        "would make type shop.s.place",
        "would use the live type shop.s.mood",
        "would bring back view shop.public.big",
        "would bring back foreign key line_of_order_fkey",
        "sequence shop.s.tickets is at 5, and was at 100",
        "would load 2 tables, 110 rows",
    ):
        assert line in said
    assert scene.sql("SELECT to_regclass('s.orders'), to_regtype('s.place')") == [(None, None)]
    assert not scene.is_staged()
    tried = ["restore", "--dry-run", "--url", url_of(scene.node)]
    assert main([*tried, *scene.whole("shop")]) == 1
    assert main([*tried, *scene.whole("shop=other")]) == 0
    assert not scene.is_staged()


def test_bad_names(scene: Scene) -> None:
    scene.use("small")
    assert "It has shop.s.orders" in scene.refusal("orders")
    assert "expected [[DATABASE.]SCHEMA.]NAME" in scene.refusal("a.b.c.d")
    assert "named twice" in scene.refusal("t=a", "t=b")
    assert '"a" is taken' in scene.refusal("t=a", "parent=a")
    assert '"size" is taken' in scene.refusal("t=size")
    assert "1 to 63 bytes" in scene.refusal("t=" + "x" * 64)
    query(scene.node, "DROP DATABASE parts WITH (FORCE)")
    assert "--database parts" in scene.refusal("parts.public.log")


def test_an_interrupted_one_shows_nothing_and_goes_on(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene.use("shop")
    scene.sql("DROP TABLE s.orders CASCADE")
    send_rows = StagedRestore.send_rows

    def interrupt(*arguments: Any) -> None:
        raise KeyboardInterrupt

    def send_and_interrupt(*arguments: Any) -> None:
        send_rows(*arguments)
        interrupt()

    for owner, name, instead in (
        (StagedRestore, "send_rows", send_and_interrupt),
        (restore_tables.TablesRestore, "_finish", interrupt),
    ):
        with monkeypatch.context() as patch:
            patch.setattr(owner, name, instead)
            assert "run the same command again" in scene.restore("s.orders", status=1)
        assert scene.is_staged()
        assert scene.sql("SELECT to_regclass('s.orders'), to_regclass('big')") == [(None, None)]
    scene.restore("s.orders")
    assert_orders_work(scene, "s.orders")


def test_one_that_is_given_up_meanwhile_stops_and_can_be_run_again(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene.use("small")
    scene.sql("DROP TABLE t CASCADE")
    send_rows = StagedRestore.send_rows

    def give_up_and_send(*arguments: Any) -> None:
        scene.sql("DROP DATABASE nodedb_restore")
        send_rows(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(StagedRestore, "send_rows", give_up_and_send)
        assert "no such restore is under way" in scene.refusal("t")
    scene.restore("t")
    assert scene.sql(SMALL_QUERY) == SMALL_ROWS


def disturb_the_last_step(
    monkeypatch: pytest.MonkeyPatch, error: BaseException, *, is_done: bool
) -> None:
    """Raise once, either before the last request is sent or in place of its answer."""
    send = SqlClient.send

    def disturbed(client: SqlClient, statement: str, pieces: list[bytes]) -> object:
        if getattr(decode_request(pieces[0]), "step", "") != "finish":
            return send(client, statement, pieces)
        monkeypatch.setattr(SqlClient, "send", send)
        if is_done:
            send(client, statement, pieces)
        raise error

    monkeypatch.setattr(SqlClient, "send", disturbed)


def test_the_answer_to_the_last_step_is_lost(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    scene.use("small")
    scene.sql("DROP TABLE t CASCADE")
    disturb_the_last_step(monkeypatch, ConnectionFailed("it was lost"), is_done=True)
    assert "restored table small.public.t" in scene.restore("t")
    assert scene.sql(SMALL_QUERY) == SMALL_ROWS
    assert scene.sql("SELECT convalidated FROM pg_constraint WHERE contype = 'f'") == [(True,)]


def test_an_interrupt_amid_the_last_step_tells_whether_the_tables_are_there(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene.use("small")
    scene.sql("DROP TABLE t CASCADE")
    disturb_the_last_step(monkeypatch, KeyboardInterrupt(), is_done=False)
    assert "run the same command again" in scene.restore("t", status=1)
    assert scene.sql("SELECT to_regclass('t')") == [(None,)]
    disturb_the_last_step(monkeypatch, KeyboardInterrupt(), is_done=True)
    said = scene.restore("t", status=1)
    assert "the tables are restored, but then: interrupted" in said
    assert "Left to do: ALTER TABLE public.t VALIDATE CONSTRAINT t_id_fkey" in said
    assert scene.sql(SMALL_QUERY) == SMALL_ROWS
    assert not scene.is_staged()


def test_a_request_that_its_client_breaks_off_is_cancelled(scene: Scene) -> None:
    with scene.node.connect() as connection:
        # psycopg sends CopyFail for an exception in the block, and hides the answer to that.
        pgconn = connection.pgconn
        pgconn.exec_(b"COPY nodedb_internal.restore FROM STDIN")
        pgconn.put_copy_data(b"half of a request")
        pgconn.put_copy_end(b"no more")
        (result,) = iter(pgconn.get_result, None)
        assert result.error_field(DiagnosticField.SQLSTATE) == b"57014"
        assert b"COPY from stdin failed: no more" in result.error_message
        assert connection.execute("SELECT 1").fetchall() == [(1,)]


def test_nobody_waits_behind_it_for_a_long_transaction(scene: Scene) -> None:
    scene.use("small")
    scene.sql("DROP TABLE t CASCADE")
    long = scene.node.connect(dbname="small", autocommit=False)
    long.execute("INSERT INTO parent VALUES (100)")
    said: list[str] = []
    restore = threading.Thread(target=lambda: said.append(scene.restore("t")))
    restore.start()
    try:
        waits = "SELECT FROM pg_locks WHERE NOT granted AND relation = 'parent'::regclass"
        for number in (101, 102):
            wait_for(lambda: scene.sql(waits), 60, "restore that waits")
            scene.sql(f"SET statement_timeout = '20s'; INSERT INTO parent VALUES ({number})")
        assert scene.sql("SELECT to_regclass('t')") == [(None,)]
    finally:
        long.commit()
        restore.join(60)
    assert "waiting for transactions" in said[0]
    assert scene.sql("SELECT convalidated FROM pg_constraint WHERE contype = 'f'") == [(True,)]


@pytest.mark.sample(1)
@pytest.mark.parametrize("flags", [(), ("--processes", "2")], ids=["one process", "two"])
def test_its_command_and_its_node_are_killed(tmp_path: Path, flags: tuple[str, ...]) -> None:
    with running(tmp_path / "store", *flags) as node:
        node.flags += ["--sql-addr", f"{node.host}:{node.port}"]
        query(node, "CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1)")
        query(node, "CREATE TABLE t (id serial PRIMARY KEY, p int REFERENCES p, filler text)")
        query(
            node,
            "INSERT INTO t (p, filler) SELECT 1, repeat('x', 900) FROM generate_series(1, 40000)",
        )
        assert main(["backup", "--url", url_of(node), str(tmp_path / "backup")]) == 0
        query(node, "DROP TABLE t")
        restore = ["restore", "--url", url_of(node), str(tmp_path / "backup"), "--table", "t"]
        loading = "SELECT 1 FROM nodedb_internal.backup_jobs WHERE bytes > %s"
        with begun(*restore) as command:
            wait_for(lambda: query(node, loading, 0), 120, "first rows")
            command.kill()
        assert query(node, "SELECT to_regclass('t'), to_regclass('t_id_seq')") == [(None, None)]
        with begun(*restore) as command:
            wait_for(lambda: query(node, loading, 12 << 20), 120, "more rows")
            node.kill()
            node.start()
            complaint = command.communicate(timeout=300)[1]
            assert command.returncode == 0, complaint
        assert query(node, "INSERT INTO t (p) VALUES (1) RETURNING id > 40000") == [(True,)]
        assert query(node, "SELECT count(*) FROM t") == [(40001,)]
        assert query(node, "SELECT convalidated FROM pg_constraint WHERE contype = 'f'") == [
            (True,)
        ]


@needs_pg_dump
def test_in_a_cluster_and_after_its_restart(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with running_cluster(tmp_path) as cluster:
        fill(cluster.nodes[0], tmp_path / "backup")
        for node, (database, drop, tables) in zip(cluster.nodes, DROPS[1:4], strict=True):
            scene = Scene(node, tmp_path / "backup", capsys)
            scene.database = database
            before = scene.dump()
            scene.sql(drop)
            scene.restore(*tables)
            assert scene.dump() == before
        cluster.close()
        cluster.start()
        scene.database = "shop"
        assert_orders_work(scene, "s.orders")
