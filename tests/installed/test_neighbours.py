"""An installed nodedb neither overwrites nor yields to another ``sql`` or ``cluster`` (ADR 0167)."""

import itertools
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.installed.installing import IN_A_PROGRAM, Environment
from tests.lib.releases import RELEASES
from tests.lib.repository import ROOT

pytestmark = pytest.mark.timeout(900)
NEIGHBOURS = {
    "ipython-sql": """
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
shell.run_line_magic("load_ext", "sql")
shell.run_line_magic("sql", "sqlite://")
assert shell.run_line_magic("sql", "SELECT 6 * 7")[0][0] == 42
""",
    "python-sql": """
import sql.aggregate
item = sql.Table("item")
assert str(item.select(sql.aggregate.Max(item.id))) == 'SELECT MAX("a"."id") FROM "item" AS "a"'
""",
}
"""For each, a program that uses it."""
IN_EACH_RUN = {
    ("wheel", "ipython-sql", "before"),
    ("wheel", "python-sql", "after"),
    ("git", "python-sql", "before"),
    ("git", "ipython-sql", "after"),
}
CASES = [
    pytest.param(*case, marks=() if case in IN_EACH_RUN else pytest.mark.slow)
    for case in itertools.product(("wheel", "git"), NEIGHBOURS, ("before", "after"))
]
TEST_OF_AN_APPLICATION = """
import cluster, sql, pg8000.native, urllib.parse

def test_each_has_its_own(nodedb_url):
    url = urllib.parse.urlsplit(nodedb_url)
    client = pg8000.native.Connection(
        url.username, port=url.port, password=url.password, database=url.path[1:]
    )
    assert client.run("SELECT 6 * 7") == [[42]]
    client.close()
    assert (sql.OWNER, cluster.OWNER) == ("the application", "the application")
"""
ONE_NAME = """
import importlib.util, nodedb._sql.errors, nodedb._cluster.ids
assert not any(map(importlib.util.find_spec, ("sql", "cluster")))
"""


@pytest.fixture(scope="module")
def tools(environment: Environment, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with pytest and what ipython-sql needs. In the environment they could hide a lack."""
    folder = tmp_path_factory.mktemp("tools")
    # ipython-sql uses a style that later releases of prettytable do not have.
    environment.installer(
        "install", "--target", folder, "pytest", "ipython-sql", "prettytable<3.12"
    )
    shutil.rmtree(folder / "sql")
    return folder


@pytest.fixture
def empty(environment: Environment) -> Iterator[Environment]:
    environment.installer("uninstall", "nodedb")
    yield environment
    environment.installer("uninstall", *NEIGHBOURS)


@pytest.fixture
def installed(environment: Environment, package) -> Environment:
    environment.install(package("wheel"))
    return environment


def names_at_the_top(environment: Environment) -> list[str]:
    patterns = ("sql", "cluster", "nodedb*")
    return [path.name for pattern in patterns for path in environment.site.glob(pattern)]


@pytest.mark.parametrize(("kind", "neighbour", "when"), CASES)
def test_beside_another_package(empty: Environment, package, tools, kind, neighbour, when) -> None:
    def python(program: str) -> str:
        variables = {"PYTHONPATH": str(tools), "IPYTHONDIR": str(tools / "profile")}
        return empty.run(empty.python, "-c", program, **variables)

    def add_neighbour() -> None:
        empty.installer("install", "--no-deps", neighbour)

    steps = [add_neighbour, lambda: empty.install(package(kind))]
    for step in steps if when == "before" else reversed(steps):
        step()
    assert python(NEIGHBOURS[neighbour] + IN_A_PROGRAM).endswith("42\n")

    empty.installer("uninstall", neighbour)
    assert python(IN_A_PROGRAM) == "42\n"

    add_neighbour()
    empty.installer("uninstall", "nodedb")
    python(NEIGHBOURS[neighbour])
    assert names_at_the_top(empty) == ["sql"]


@pytest.mark.parametrize("kind", ["wheel", pytest.param("git", marks=pytest.mark.slow)])
def test_the_plugin_beside_modules_of_an_application(environment, package, tools, kind, tmp_path):
    environment.install(package(kind))
    for name in ("sql", "cluster"):
        (tmp_path / f"{name}.py").write_text("OWNER = 'the application'\n")
    (tmp_path / "test_it.py").write_text(TEST_OF_AN_APPLICATION)
    # Plain asserts: pytest would compile each module of nodedb that it imports once more.
    command = environment.python, "-m", "pytest", "-Werror", "--assert=plain", tmp_path
    assert "1 passed" in environment.run(*command, PYTHONPATH=f"{tmp_path}:{tools}")


def test_a_wheel_takes_no_name_but_its_own(installed: Environment) -> None:
    installed.run(installed.python, "-c", ONE_NAME, PYTHONPATH="")


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["wheel", "git"])
def test_pip_upgrades_from_a_release_with_three_packages(package, kind, tmp_path: Path) -> None:
    old = tmp_path / "old"
    old.mkdir()
    archive = subprocess.check_output(["git", "archive", RELEASES[3]], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", old], input=archive, check=True)
    environment = Environment(tmp_path / "venv")
    environment.keeping_bytecode.unlink()  # Bytecode could keep a folder alive.
    environment.install(old, by_pip=True)
    assert {"sql", "cluster"} < set(names_at_the_top(environment))
    assert environment.run(environment.python, "-c", IN_A_PROGRAM, PYTHONPATH="") == "42\n"

    environment.installer("install", "--upgrade", package(kind), by_pip=True)
    assert not {"sql", "cluster"} & set(names_at_the_top(environment))
    assert environment.run(environment.python, "-c", IN_A_PROGRAM) == "42\n"
    environment.run(environment.python, "-c", ONE_NAME, PYTHONPATH="")

    environment.installer("uninstall", "nodedb", by_pip=True)
    assert names_at_the_top(environment) == []
