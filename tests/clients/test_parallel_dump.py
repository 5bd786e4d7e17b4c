"""pg_dump --jobs of many tables while a writer goes on, restored here and in PostgreSQL."""

import random
import re
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import psycopg
import pytest

from tests.clients.test_pg_dump import dump, new_database, run
from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib.cluster_process import READY_SECONDS, wait_for
from tests.lib.node_process import SqlServer
from tests.lib.servers import Serve, standalone

pytestmark = [
    pytest.mark.parametrize("table_count", [20, pytest.param(300, marks=pytest.mark.slow)]),
    pytest.mark.timeout(600),
    pytest.mark.skipif(not (BINARIES / "initdb").exists(), reason="PostgreSQL 15 is not installed"),
]

ROW_COUNT = 20
SEED = 25
SHARED = """
CREATE SCHEMA archive;
CREATE TYPE mood AS ENUM ('sad', 'calm', 'glad');
CREATE TYPE place AS (shelf text, height int);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE FUNCTION count_change() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN NEW.changes := OLD.changes + 1; RETURN NEW; END';
CREATE FOREIGN DATA WRAPPER elsewhere OPTIONS (kind 'none');
CREATE SERVER far TYPE 'old' FOREIGN DATA WRAPPER elsewhere OPTIONS (host 'far');
CREATE USER MAPPING FOR PUBLIC SERVER far OPTIONS (password 'it''s');
CREATE FOREIGN TABLE remote (id int OPTIONS (name 'Id') NOT NULL) SERVER far OPTIONS (a 'b');
GRANT USAGE ON FOREIGN SERVER far TO PUBLIC;
COMMENT ON FOREIGN TABLE remote IS 'not here';
"""
# Each makes the table {t}, with id and amount, and fills it from {rows}.
KINDS = (
    """CREATE TABLE {t} (id serial PRIMARY KEY, amount int NOT NULL, name text UNIQUE);
    INSERT INTO {t} (amount, name) SELECT 100, E'a\\t"é\\n' || n FROM {rows};""",
    """CREATE TABLE {t} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, amount int,
      owner int REFERENCES {before} ON DELETE CASCADE, twice int GENERATED ALWAYS AS (amount * 2)
      STORED);
    INSERT INTO {t} (amount, owner) SELECT 100, n FROM {rows};""",
    """CREATE TABLE {t} (id int PRIMARY KEY, amount int, day date) PARTITION BY RANGE (id);
    CREATE TABLE {t}_low PARTITION OF {t} FOR VALUES FROM (MINVALUE) TO (10);
    CREATE TABLE {t}_rest PARTITION OF {t} DEFAULT;
    CREATE INDEX ON {t} (day DESC);
    INSERT INTO {t} SELECT n, 100, '2020-02-20'::date + n FROM {rows};""",
    """CREATE TABLE {t} (id positive, amount int, mood mood DEFAULT 'calm', place place);
    CREATE VIEW {t}_glad AS SELECT id, (place).shelf FROM {t} WHERE mood = 'glad';
    INSERT INTO {t} SELECT n, 100, 'glad', ROW('a b', n)::place FROM {rows};""",
    """CREATE TABLE {t} (id int PRIMARY KEY, amount int, changes int NOT NULL DEFAULT 0);
    CREATE TRIGGER counted BEFORE UPDATE ON {t} FOR EACH ROW EXECUTE FUNCTION count_change();
    INSERT INTO {t} SELECT n, 100 FROM {rows};""",
    """CREATE TABLE {t} (id int, amount int, tags text[], body jsonb, PRIMARY KEY (id));
    CREATE INDEX ON {t} USING gin (body);
    INSERT INTO {t} SELECT n, 100, ARRAY['x', NULL, n::text], jsonb_build_object('n', n)
      FROM {rows};""",
    """CREATE TABLE {t} (id int UNIQUE, amount int CHECK (amount > -1000000), raw bytea, key uuid);
    CREATE INDEX ON {t} (abs(amount)) WHERE amount <> 100;
    COMMENT ON COLUMN {t}.raw IS 'as it came';
    INSERT INTO {t} SELECT n, 100, sha256(n::text::bytea), md5(n::text)::uuid FROM {rows};""",
    """CREATE TABLE {t} (id int, amount int, price numeric(9, 2), at timestamptz, span int4range);
    CREATE MATERIALIZED VIEW {t}_prices AS SELECT sum(price) AS total FROM {t} WITH NO DATA;
    INSERT INTO {t} SELECT n, 100, n / 3.0, to_timestamp(n * 1e8), int4range(0, n) FROM {rows};""",
    """CREATE TABLE {t} (id int PRIMARY KEY, amount int, ratio float8, wait interval);
    CREATE TABLE {t}_heir (note varchar(9)) INHERITS ({t});
    INSERT INTO {t}_heir SELECT n, 100, 1 / n::float8, n * interval '25 hours', 'h' FROM {rows};""",
    """CREATE SEQUENCE {t}_numbers START 7 INCREMENT 3;
    CREATE TABLE {t} (id int, amount int, number bigint DEFAULT nextval('{t}_numbers'),
      PRIMARY KEY (number, id));
    GRANT SELECT ON {t} TO PUBLIC;
    INSERT INTO {t} SELECT n, 100 FROM {rows};""",
)


def schema(tables: list[str]) -> str:
    rows = f"generate_series(1, {ROW_COUNT}) n"
    return SHARED + "\n".join(
        KINDS[n % len(KINDS)].format(t=table, before=tables[n - 1], rows=rows)
        for n, table in enumerate(tables)
    )


def sums(dsn: str, tables: list[str]) -> list[int]:
    text = " UNION ALL ".join(f"SELECT sum(amount) FROM {table}" for table in tables)
    with psycopg.connect(dsn) as connection:
        return [row[0] for row in connection.execute(text)]


@contextmanager
def transfers(dsn: str, tables: list[str]) -> Iterator[list[int]]:
    """Move amounts between tables for the length of a block; yields those that are committed."""
    moved: list[int] = []
    is_over, rng = threading.Event(), random.Random(SEED)

    def write() -> None:
        with psycopg.connect(dsn) as connection:
            while not is_over.wait(0.005):
                amount, row = rng.randint(1, 9), rng.randint(1, ROW_COUNT)
                for table, change in zip(rng.sample(tables, 2), (amount, -amount), strict=True):
                    connection.execute(
                        f"UPDATE {table} SET amount = amount + {change} WHERE id = {row}"
                    )
                connection.commit()
                moved.append(amount)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for(lambda: len(moved) > 10, READY_SECONDS, "transfer")
        yield moved
        assert writer.is_alive()
    finally:
        is_over.set()
        writer.join()


def restored(server: str, archive: Path) -> str:
    target = new_database(server, "restored", "")
    assert run("pg_restore", target, "--jobs=4", archive) == ""
    return target


def without_rows(text: str) -> str:
    return re.sub(r"(?s)FROM stdin;\n.*?\\\.\n", "", text)


def test_a_parallel_dump_is_of_one_moment(serve: Serve, tmp_path: Path, table_count: int) -> None:
    check_parallel_dump(serve(tmp_path), tmp_path, table_count)


def test_so_is_that_of_a_node_of_two_processes(tmp_path: Path, table_count: int) -> None:
    check_parallel_dump(standalone(tmp_path, "--processes", "2"), tmp_path, table_count)


def check_parallel_dump(
    server: AbstractContextManager[SqlServer], tmp_path: Path, table_count: int
) -> None:
    print("seed", SEED)
    archive = tmp_path / "archive"
    tables = [f"{'archive' if n % 7 == 0 else 'public'}.t{n}" for n in range(table_count)]
    with server as node:
        source = new_database(node.dsn(), "source", schema(tables))
        with transfers(source, tables) as moved:
            before = len(moved)
            assert run("pg_dump", source, "--jobs=4", "--format=directory", "-f", archive) == ""
            during = len(moved)
            assert during > before
            wait_for(lambda: len(moved) > during + 1, READY_SECONDS, "transfer after the dump")
        here = restored(node.dsn(), archive)
        dumped = sums(here, tables)
        assert sum(dumped) == table_count * ROW_COUNT * 100
        assert len(set(dumped)) > 1
        assert dumped != sums(source, tables)
        again = dump(here)
        assert without_rows(again) == without_rows(dump(source))
    with running_postgresql() as postgresql:
        assert dump(restored(postgresql, archive)) == again
