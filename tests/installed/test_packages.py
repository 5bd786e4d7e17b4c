"""A wheel, a source distribution and a git URL each give a whole nodedb, outside the checkout.

Every process finds an ``sql.py`` and a ``cluster.py`` on its path, and fails if it imports them.
"""

import re
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import psutil
import pyarrow as pa
import pyarrow.parquet
import pytest

from sql.release import RELEASE
from tests.installed.installing import IN_A_PROGRAM, Environment
from tests.lib.cluster_process import query, wait_for
from tests.lib.console_pages import unserved
from tests.lib.node_process import NodeProcess, running
from tests.lib.repository import text_of
from tools.wheel.relocation import moved_path

pytestmark = pytest.mark.timeout(1500)
SECONDS = 90
IMPORT_EVERYTHING = """
import importlib, nodedb, pkgutil
assert "site-packages" in nodedb.__file__, nodedb.__file__
for module in pkgutil.walk_packages(nodedb.__path__, "nodedb."):
    if module.name not in ("nodedb.__main__", "nodedb.pytest_plugin"):
        importlib.import_module(module.name)
"""
SUSPENSION_CLASSES = """
import importlib, sys
from nodedb.runtime.suspension_classes import NAMES, class_of_file
for name in sys.argv[1:]:
    print(NAMES[class_of_file(importlib.import_module(name).__file__)])
"""
TYPED = """
import nodedb
reveal_type(nodedb.start().url)
nodedb.start(port="6432")  # type: ignore[arg-type]
"""
KINDS = ["wheel", *(pytest.param(kind, marks=pytest.mark.slow) for kind in ("sdist", "git"))]


@pytest.fixture(scope="module", params=KINDS)
def installed(request: pytest.FixtureRequest, environment: Environment, package) -> Environment:
    environment.install(package(request.param))
    print(environment.run(environment.nodedb, "version", "--build"))
    return environment


@pytest.fixture(scope="module")
def node(installed: Environment, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    store = tmp_path_factory.mktemp("node") / "store"
    with running(store, program=installed.program) as node:
        query(node, "CREATE TABLE item (id int PRIMARY KEY, price numeric(8,2))")
        query(node, "INSERT INTO item SELECT n, 10 FROM generate_series(1, 2000) n")
        yield node


def url_of(node: NodeProcess, database: str = "nodedb") -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/{database}"


def runs_worker(node: NodeProcess, installed: Environment, module: str) -> bool:
    """Tell whether the node has a child that runs a module of the installed package."""
    lines = [" ".join(child.cmdline()) for child in psutil.Process(node.process_id).children()]
    return any(f"from {module}" in line and str(installed.directory) in line for line in lines)


def test_every_file_is_installed(installed: Environment) -> None:
    assert installed.missing_files() == []


def test_every_module_finds_what_it_imports(installed: Environment) -> None:
    assert not list(installed.directory.glob("lib/*/site-packages/pytest"))
    installed.run(installed.python, "-c", IMPORT_EVERYTHING)


def test_it_names_its_version_and_commit(installed: Environment, node: NodeProcess) -> None:
    build = installed.run(installed.nodedb, "version", "--build")
    assert re.match(rf"{RELEASE} \(commit [0-9a-f]{{40}}(, modified)?\) on Python ", build)
    assert (installed.site / f"nodedb-{RELEASE}.dist-info").exists()
    assert query(node, "SELECT version()")[0][0].endswith(f"(nodedb {RELEASE})")


def test_the_suspension_classes_are_those_of_the_checkout(installed: Environment) -> None:
    lines = text_of("tests/golden/names/suspension_classes.txt").splitlines()
    paths, classes = zip(*map(str.split, lines), strict=True)
    names = [moved_path(path).removesuffix(".py").rstrip("/").replace("/", ".") for path in paths]
    assert installed.run(installed.python, "-c", SUSPENSION_CLASSES, *names).split() == [*classes]


def test_mypy_sees_its_types(installed: Environment) -> None:
    mypy = sys.executable, "-m", "mypy", "--strict", "--python-executable", installed.python
    assert re.search(r'type is "(builtins\.)?str"', installed.run(*mypy, "-c", TYPED))


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(["-m", "nodedb", "doctor", "--list"], id="checks"),
        pytest.param(["-c", SUSPENSION_CLASSES, "nodedb._sql.types.array"], id="classes"),
        pytest.param(["-m", "nodedb", "--help"], id="help", marks=pytest.mark.slow),
        pytest.param(["-c", IN_A_PROGRAM], id="node", marks=pytest.mark.slow),
    ],
)
def test_without_docstrings(installed: Environment, arguments: list[str]) -> None:
    said = installed.run(installed.python, *arguments, PYTHONOPTIMIZE="2")
    assert said.strip()
    assert said == installed.run(installed.python, *arguments)


def test_sql(installed: Environment, node: NodeProcess) -> None:
    text = (
        "SELECT count(*), to_tsvector('english', 'foxes'), xpath('/a/text()', '<a>x</a>') FROM item"
    )
    shell = installed.nodedb, "sql", "--url", url_of(node), "--format", "csv"
    assert installed.run(*shell, "-c", text).splitlines()[-1] == "2000,'fox':1,{x}"


def test_every_page_of_the_console(node: NodeProcess) -> None:
    assert unserved(node.http_url) == {}


def test_a_backup_is_restored(installed: Environment, node: NodeProcess, tmp_path: Path) -> None:
    installed.run(installed.nodedb, "backup", "--url", url_of(node), "--repository", tmp_path / "r")
    restore = installed.nodedb, "restore", "--url", url_of(node), tmp_path / "r"
    installed.run(*restore, "--database", "nodedb=restored")
    with node.connect(dbname="restored") as restored:
        assert restored.execute("SELECT count(*) FROM item").fetchall() == [(2000,)]


def test_an_import(installed: Environment, node: NodeProcess, tmp_path: Path) -> None:
    with closing(sqlite3.connect(tmp_path / "library.db")) as source:
        source.executescript(
            "CREATE TABLE book (id integer PRIMARY KEY, title text);"
            "INSERT INTO book VALUES (1, 'Emma');"
            "CREATE VIEW loud AS SELECT upper(title) AS title FROM book"
        )
    installed.run(installed.nodedb, "import", "--url", url_of(node), tmp_path / "library.db")
    with node.connect(dbname="library") as imported:
        assert imported.execute("TABLE loud").fetchall() == [("EMMA",)]


# Each kind of process that a node starts


def test_the_worker_for_columns(installed: Environment, node: NodeProcess) -> None:
    total = "SELECT sum(price)::int FROM item"
    with node.connect(options="-c nodedb.columns=always") as connection:
        plan = connection.execute(f"EXPLAIN ANALYZE {total}").fetchall()
        assert "(never executed)" in str(plan), "the row executor has answered instead"
        assert connection.execute(total).fetchall() == [(20_000,)]
    assert runs_worker(node, installed, "nodedb.derived.columns")


def test_the_worker_for_vectors(installed: Environment, node: NodeProcess) -> None:
    query(
        node,
        """CREATE EXTENSION vector;
        CREATE TABLE place AS SELECT id, array[id, 0]::vector(2) AS v FROM item;
        CREATE INDEX near ON place USING hnsw (v vector_l2_ops); ANALYZE place""",
    )
    nearest = "SELECT id FROM place ORDER BY v <-> '[7,1]' LIMIT 1"

    def is_linked() -> bool:
        plan = str(query(node, f"EXPLAIN ANALYZE {nearest}"))
        return "using near" in plan and "Unlinked" not in plan and "Table Scanned" not in plan

    wait_for(is_linked, SECONDS, "graph")
    assert query(node, nearest) == [(7,)]
    assert runs_worker(node, installed, "nodedb.derived.vectors")


def test_the_worker_for_python_functions(installed: Environment, node: NodeProcess) -> None:
    query(node, "CREATE EXTENSION IF NOT EXISTS plpython3u")
    body = "import sys; return sys.prefix"
    query(node, f"CREATE FUNCTION prefix() RETURNS text LANGUAGE plpython3u AS '{body}'")
    assert query(node, "SELECT prefix()") == [(str(installed.directory),)]


def test_the_worker_for_long_calls(installed: Environment, node: NodeProcess) -> None:
    query(node, "CREATE EXTENSION pgcrypto")
    checked = "SELECT crypt('key', hash) = hash FROM crypt('key', gen_salt('bf', 8)) hash"
    assert query(node, checked) == [(True,)]
    assert runs_worker(node, installed, "nodedb.runtime.workers")


def test_the_worker_for_foreign_files(node: NodeProcess, tmp_path: Path) -> None:
    pyarrow.parquet.write_table(pa.table({"amount": [3, 4]}), tmp_path / "sales.parquet")
    query(
        node,
        f"""CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
        CREATE FOREIGN TABLE sales (amount bigint) SERVER files
        OPTIONS (filename '{tmp_path}/sales.parquet', format 'parquet')""",
    )
    assert query(node, "SELECT sum(amount) FROM sales") == [(7,)]


def test_the_worker_for_scheduled_backups(node: NodeProcess, tmp_path: Path) -> None:
    query(node, f"ALTER CLUSTER SET backup_location = '{tmp_path}/nightly'")
    wait_for(lambda: query(node, "SHOW BACKUPS"), SECONDS, "backup")
    query(node, "ALTER CLUSTER RESET backup_location")


def test_a_node_of_two_processes(installed: Environment, store: Path) -> None:
    with running(store, "--processes", "2", program=installed.program) as node:
        assert query(node, "SELECT processes FROM nodedb_internal.node_health") == [(2,)]
        assert node.stop() == 0


def test_a_node_inside_a_program(installed: Environment) -> None:
    assert installed.run(installed.python, "-c", IN_A_PROGRAM) == "42\n"


# The checks can fail


@pytest.mark.parametrize("installed", ["wheel"], indirect=True)
def test_a_missing_data_file_is_noticed(installed: Environment, store: Path) -> None:
    name = "nodedb/server/console/static/pages/locks.js"
    (file,) = installed.directory.glob(f"lib/*/site-packages/{name}")
    hidden = file.rename(file.with_suffix(".hidden"))
    try:
        assert installed.missing_files() == [name]
        with running(store, program=installed.program) as node:
            assert [url.rpartition("/")[2] for url in unserved(node.http_url)] == ["locks.js"]
    finally:
        hidden.rename(file)
