"""Indexes and rows of earlier releases stay right after an upgrade, with no step by an operator."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from typing import TYPE_CHECKING

import psycopg
import pytest

from nodedb.cli.main import main
from tests.cluster.test_check import check, findings
from tests.doctor.practice import Doctor, shell, url
from tests.fault.test_cluster_change import READY_SECONDS
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeProcess, running
from tests.lib.servers import has_spread
from tests.lib.upgrading import raise_version, upgrade, upgrade_all
from tests.upgrade.changed_keys import KINDS, create, verify, write

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.timeout(600)
RETRIED = psycopg.errors.SerializationFailure, psycopg.errors.StatementCompletionUnknown
RACE = "CREATE TABLE race (v text); CREATE UNIQUE INDEX ON race (lower(v))"
OUTDATED = "SELECT index_name FROM nodedb_internal.outdated_indexes"
ALERTS = "SELECT summary FROM [SHOW ALERTS] WHERE name = 'NodedbRowsNeedMending'"
UNCHANGED_SINCE_267F1499 = {"lowered", "raised", "excluded", "endless"}
"""Kinds whose keys that release has computed as this one does, from no outside input."""


@contextlib.contextmanager
def nodes_of(directory, environment, size: int) -> Iterator[list[NodeProcess]]:
    if size > 1:
        with running_cluster(directory, environment=environment) as cluster:
            wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
            yield cluster.nodes
        return
    node = NodeProcess(directory / "store")
    node.environment = environment
    try:
        yield [node.start()]
    finally:
        node.kill()


def wait_until_clean(nodes: list[NodeProcess]) -> None:
    wait_for(lambda: not query(nodes[0], OUTDATED) + query(nodes[0], ALERTS), 120, "renewal")
    assert findings(check(nodes[0], "WAIT")) == []
    for node in nodes:
        assert "Traceback" not in node.log()


@contextlib.contextmanager
def racing(nodes: list[NodeProcess], label: str) -> Iterator[None]:
    """Have clients at all nodes insert the same names meanwhile; each must get in once."""
    is_over = threading.Event()

    def insert(node: NodeProcess) -> None:
        with node.connect() as connection:
            for number in count():
                clause = "ON CONFLICT (lower(v)) DO UPDATE SET v = excluded.v" * (number % 2)
                name = f"İ{label}{number // 3}"
                with contextlib.suppress(psycopg.errors.UniqueViolation, *RETRIED):
                    connection.execute(f"INSERT INTO race VALUES ('{name}') {clause}")
                if number >= 30 and is_over.wait(0.2):
                    return

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(insert, node) for node in (nodes * 3)[:3]]
        try:
            yield
        finally:
            is_over.set()
        for client in clients:
            client.result()
    counts = f"SELECT DISTINCT count(*) FROM race WHERE v LIKE 'İ{label}%' GROUP BY v"
    assert query(nodes[0], counts) == [(1,)]


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "history", ["4457c64", "267f1499", pytest.param("4457c64-267f1499", marks=pytest.mark.slow)]
)
def test_every_kind_of_index(tmp_path, release, history: str, size: int) -> None:
    upgrade_indexes(tmp_path, release, history, size)


def test_some_kinds_of_index_in_a_cluster(tmp_path, release, monkeypatch) -> None:
    for name in KINDS.keys() - {
        "lowered",
        "words",
        "postponed",
        "excluded",
        "lexemes",
        "greek_predicate",
    }:
        monkeypatch.delitem(KINDS, name)
    upgrade_indexes(tmp_path, release, "4457c64", 3)


def upgrade_indexes(tmp_path, release, history: str, size: int) -> None:
    first, *later = history.split("-")
    with nodes_of(tmp_path, release(first), size) as nodes:
        create(nodes[0])
        query(nodes[0], RACE)
        for commit in later:  # It leaves stray entries beside its own.
            upgrade_all(nodes, release(commit))
            if size > 1:
                raise_version(nodes[0], 14)
            write(nodes[0])
        upgrade_all(nodes)
        if first == "267f1499":
            outdated = {name.split("_")[0] for (name,) in query(nodes[0], OUTDATED)}
            assert outdated.isdisjoint(UNCHANGED_SINCE_267F1499)
        for node in nodes:
            with racing(nodes, f"{node.port}_"):
                verify(node)
                write(node)
            if first == "267f1499":
                assert findings(check(node, "INDEXES")) == []
        with racing(nodes, "last"):
            wait_until_clean(nodes)
        for node in nodes:
            assert verify(node) == set(KINDS)


@pytest.mark.sample(1)
@pytest.mark.parametrize("groups", ["1", "3"])
def test_a_unique_index_of_the_first_release(tmp_path, release, groups: str) -> None:
    old = release("04c3864")
    with running_cluster(tmp_path, 3, "--num-groups", groups, environment=old) as cluster:
        nodes = cluster.nodes
        query(nodes[0], f"{RACE}; INSERT INTO race SELECT 'İ' || generate_series(1, 1200)")
        upgrade_all(nodes)
        node = nodes[-1]
        with racing(nodes, "new"), pytest.raises(psycopg.errors.UniqueViolation):
            query(node, "INSERT INTO race VALUES ('i1200')")
        wait_until_clean(nodes)
        assert query(node, "SELECT v FROM race WHERE lower(v) = 'i1200'") == [("İ1200",)]


AT_FAULT = """
CREATE ROLE tenant; GRANT CREATE ON SCHEMA public TO tenant;
CREATE EXTENSION fuzzystrmatch;
CREATE FUNCTION daitch_mokotoff(text) RETURNS text RETURN 'own';
CREATE FUNCTION folded(t text) RETURNS text IMMUTABLE RETURN lower(t);
CREATE TABLE twice (id int PRIMARY KEY, v text, EXCLUDE (folded(v) WITH =));
CREATE UNIQUE INDEX plain ON twice (lower(v)); CREATE UNIQUE INDEX late ON twice (folded(v));
INSERT INTO twice VALUES (1, 'İpek'), (2, 'ipek');
CREATE DOMAIN code AS text CHECK (VALUE ~ '^\\d+$');
CREATE TABLE cased (v text, z text CHECK (z ~ '\\d'))
    PARTITION BY LIST (lower(v));
CREATE TABLE listed PARTITION OF cased FOR VALUES IN ('ipek');
CREATE TABLE others PARTITION OF cased DEFAULT;
INSERT INTO cased VALUES ('İpek', '1'), ('other', '\uff11');
SET ROLE tenant;
CREATE TABLE address (id int PRIMARY KEY, zip text CHECK (zip ~ '^\\d+$'), codes code[]);
INSERT INTO address VALUES (1, '12', '{1}'), (7, '\uff11\uff12', '{\uff13}');
CREATE TABLE person (v text, low text GENERATED ALWAYS AS (lower(v)) STORED, writer name);
INSERT INTO person VALUES ('İpek');
CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN new.writer = current_user; RETURN new; END';
CREATE TRIGGER sign BEFORE UPDATE ON person FOR EACH ROW EXECUTE FUNCTION public.sign();
CREATE TABLE greek (v text COLLATE "el-x-icu", writer name) PARTITION BY RANGE (v);
CREATE TRIGGER sign BEFORE UPDATE ON greek FOR EACH ROW EXECUTE FUNCTION public.sign();
CREATE TABLE low PARTITION OF greek FOR VALUES FROM (MINVALUE) TO ('m');
CREATE TABLE high PARTITION OF greek FOR VALUES FROM ('m') TO (MAXVALUE);
INSERT INTO greek VALUES ('β'), ('ϣ')
"""
NAMED = (
    "index plain of table public.twice has duplicates: (id, v)=('1', 'İpek'), ('2', 'ipek')",
    "index late of table public.twice has duplicates",
    "has conflicting rows",
    "break the check address_zip_check: (id, zip)=('7', '\uff11\uff12')",
    "break the check code_check of public.code",
    "public.others break the check cased_z_check",
    "public.cased belong in another partition now: (v)=('İpek')",
    "public.greek belong in another partition now: (v)=('ϣ')",
)


def mend(nodes: list[NodeProcess]) -> None:
    """See that answers are right meanwhile, and run the commands that doctor prints."""
    wait_for(lambda: len(query(nodes[0], ALERTS)) >= len(NAMED), 60, "all alerts")
    for node in nodes:
        assert query(node, "SELECT v FROM cased WHERE lower(v) = 'ipek'") == [("İpek",)]
        assert query(node, "SELECT count(*) FROM twice WHERE lower(v) = 'ipek'") == [(2,)]
        with pytest.raises(psycopg.errors.UniqueViolation):
            query(node, "INSERT INTO twice VALUES (3, 'IPEK')")
    report = Doctor().at("--url", url(node)).report()
    found = [each for each in report["findings"] if each["check"] == "rows-need-mending"]
    for words in NAMED:
        (finding,) = (each for each in found if words in each["summary"])
        shell(finding["command"] or "true")
    query(node, "DELETE FROM twice WHERE id = 1; UPDATE address SET id = id + 1")
    wait_until_clean(nodes)
    assert query(node, "SELECT low, writer FROM person") == [("ipek", None)]
    assert query(node, "SELECT writer FROM high") == [("tenant",)]
    assert query(node, "SELECT listed.v, high.v FROM listed, high") == [("İpek", "ϣ")]
    assert "others" not in str(query(node, "EXPLAIN SELECT FROM cased WHERE lower(v) = 'ipek'"))


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_rows_that_a_correction_puts_at_fault(tmp_path, release, size: int) -> None:
    if not (shutil.which("pg_dump") and shutil.which("psql")):
        pytest.skip("needs pg_dump and psql")
    with nodes_of(tmp_path, release("4457c64"), size) as nodes:
        query(nodes[0], AT_FAULT)
        upgrade_all(nodes)
        mend(nodes)
        node = nodes[-1]
        query(node, "CREATE DATABASE loaded")
        dump = subprocess.check_output(["pg_dump", node.dsn()])
        load = ["psql", "-qX", "-v", "ON_ERROR_STOP=1", node.dsn(dbname="loaded")]
        subprocess.run(load, input=dump, check=True)
        with psycopg.connect(node.dsn(dbname="loaded")) as connection:
            text = "SELECT daitch_mokotoff('a'), count(*) FROM address, greek"
            assert connection.execute(text).fetchall() == [("own", 4)]


@pytest.mark.sample(1)
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_a_backup_with_such_rows_is_restored(tmp_path, release, *, is_upgraded: bool) -> None:
    backup = str(tmp_path / "backup")
    with nodes_of(tmp_path, release("4457c64"), 1) as (node,):
        query(node, AT_FAULT)
        if is_upgraded:
            upgrade(node)
            wait_for(lambda: len(query(node, ALERTS)) == len(NAMED), 60, "all alerts")
        command = [NODEDB, "backup", "--url", url(node), backup]
        subprocess.run(command, env=os.environ | node.environment, check=True)
    with running(tmp_path / "restored") as restored:
        assert main(["restore", "--url", url(restored), backup]) == 0
        mend([restored])


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_primary_key_that_a_later_interpreter_has_folded(
    tmp_path, altered_release, size: int
) -> None:
    as_python_3_14 = '"i"))\n', '"i").replace("\ua7cc", "\ua7cd"))\n'
    old = altered_release("4457c64", "sql/extensions/citext.py", *as_python_3_14)
    backup = str(tmp_path / "backup")
    look_up = "SELECT n FROM t WHERE k = '\ua7cc'"
    with nodes_of(tmp_path, old, size) as nodes:
        query(nodes[0], "CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY, n int)")
        query(nodes[0], "CREATE INDEX ON t (abs(n)); INSERT INTO t VALUES ('\ua7cc', 1)")
        assert query(nodes[0], "SELECT n FROM t WHERE k = '\ua7cd'") == [(1,)]
        upgrade_all(nodes)
        node = nodes[-1]
        # Until the keys are renewed the look-up is refused, but it never misses the row.
        with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState):
            assert query(node, look_up) == [(1,)]
        assert main(["backup", "--url", url(node), backup]) == 0
        wait_for(lambda: any("renewed the keys" in each.log() for each in nodes), 60, "renewal")
        assert query(node, look_up) == [(1,)]
        wait_until_clean(nodes)
    with running(tmp_path / "restored") as restored:
        assert main(["restore", "--url", url(restored), backup]) == 0
        assert query(restored, look_up) == [(1,)]


NOTES = """
CREATE TABLE note (id int PRIMARY KEY, v text, kept tsvector,
    made tsvector GENERATED ALWAYS AS (to_tsvector('simple', v)) STORED);
CREATE INDEX ON note USING gin (to_tsvector('simple', v));
CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON note FOR EACH ROW
    EXECUTE FUNCTION tsvector_update_trigger(kept, 'pg_catalog.simple', v);
INSERT INTO note SELECT generate_series(1, 2), 'foo-bar-1'
"""


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_words_that_an_earlier_interpreter_has_split(
    tmp_path, altered_release, monkeypatch, size: int
) -> None:
    # It keeps a hyphen as under Python 3.11.2.
    old = altered_release(
        "267f1499", "sql/functions/text_search/parser.py", "(?:-{word})++", "(?>-{word})++-?"
    )
    monkeypatch.setenv("PGOPTIONS", "-c enable_seqscan=off -c nodedb.forwarding=off")
    search = "SELECT id FROM note WHERE to_tsvector('simple', v) @@ '{}'"

    def found(node: NodeProcess, word: str) -> list[int]:
        return sorted(number for (number,) in query(node, search.format(word)))

    with nodes_of(tmp_path, old, size) as (node, *others):
        query(node, NOTES)
        assert (found(node, "foo-bar"), found(node, "foo-bar-")) == ([], [1, 2])
        upgrade_all([node, *others])
        assert found(node, "foo-bar") == [1, 2]
        query(node, "DELETE FROM note WHERE id = 2; INSERT INTO note VALUES (3, 'foo-bar-1')")
        for other in others:
            assert found(other, "foo") == [1, 3]
        wait_for(lambda: "words in column kept" in str(query(node, ALERTS)), 60, "the alert")
        stored = "SELECT id FROM note WHERE made @@ 'foo-bar' AND kept @@ 'foo-bar-'"
        assert query(node, stored) == [(1,)]
        query(node, "UPDATE note SET v = v")
        wait_until_clean([node, *others])
        assert "Index Cond" in str(query(node, f"EXPLAIN {search.format('foo-bar')}"))
        assert (found(node, "foo-bar"), found(node, "foo-bar-")) == ([1, 3], [])
        assert query(node, "SELECT count(*) FROM note WHERE kept @@ 'foo-bar'") == [(2,)]


LISTS = """
CREATE TABLE sound (id int PRIMARY KEY, v text, w text, EXCLUDE ((w::text[]) WITH =));
CREATE UNIQUE INDEX ON sound ((v::text[]));
INSERT INTO sound VALUES (1, '{a}', '{a}'), (2, '{b}', '{b}');
CREATE TABLE faulty (id int PRIMARY KEY, v text CHECK (cardinality(v::text[]) > 0));
CREATE UNIQUE INDEX listed ON faulty ((v::text[]));
INSERT INTO faulty VALUES (1, '{a,}'), (2, '{b,}'), (3, '{c}');
CREATE TABLE fixed (v text[]);
CREATE INDEX constant ON fixed (v) WHERE v <> '{a,}';
INSERT INTO fixed VALUES ('{b}')
"""
MEND_LISTS = "UPDATE faulty SET v = '{a}' WHERE id = 1; DELETE FROM faulty WHERE id = 2"
INVALID = "SELECT indexrelid::regclass::text FROM pg_index WHERE NOT indisvalid ORDER BY 1"


def refuses_equal_lists(node: NodeProcess) -> None:
    with pytest.raises(psycopg.errors.UniqueViolation):
        query(node, "INSERT INTO sound VALUES (3, '{ a }', '{c}')")
    with pytest.raises(psycopg.errors.ExclusionViolation):
        query(node, "INSERT INTO sound VALUES (3, '{c}', '{ a }')")


def verify_mended_lists(node: NodeProcess) -> None:
    wait_until_clean([node])
    assert query(node, INVALID) == []
    refuses_equal_lists(node)
    with pytest.raises(psycopg.errors.UniqueViolation):
        query(node, "INSERT INTO faulty VALUES (4, '{ a }')")
    assert query(node, "TABLE faulty ORDER BY id") == [(1, "{a}"), (3, "{c}")]
    assert query(node, "SELECT v FROM fixed WHERE v <> '{c}'") == [(["b"],)]


def test_malformed_arrays_that_an_earlier_interpreter_has_accepted(
    tmp_path, altered_release
) -> None:
    # It takes a comma before the last brace as under Python 3.11.2.
    old = altered_release("267f1499", "sql/types/array.py", r"]++)*+\}", r"]++)*+,?\}")
    backup = str(tmp_path / "backup")
    with nodes_of(tmp_path, old, 1) as (node,):
        query(node, LISTS)
        command = [NODEDB, "backup", "--url", url(node), backup]
        subprocess.run(command, env=os.environ | old, check=True)
        upgrade(node)
        words = 'index "listed" cannot be renewed: malformed array'
        wait_for(lambda: words in str(query(node, ALERTS)), 60, "the alert")
        query(node, MEND_LISTS)
        verify_mended_lists(node)
    with running(tmp_path / "restored") as restored:
        assert main(["restore", "--url", url(restored), backup]) == 1
        assert query(restored, INVALID) == [("listed",)]
        refuses_equal_lists(restored)
        query(restored, f"{MEND_LISTS}; REINDEX INDEX listed")
        verify_mended_lists(restored)
