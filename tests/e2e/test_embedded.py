"""``nodedb.start()``, ``nodedb.testing`` and its pytest plugin; the examples of their page."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

import nodedb
from nodedb.embedded import NodeNotStarted
from nodedb.testing import Databases
from tests.lib.cluster_process import wait_for

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/tasks/tools/testing.md").read_text(encoding="utf-8")
EXAMPLES = dict(re.findall(r"```python\n# (\S+)\n(.*?)```", PAGE, re.S))
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
PLUGIN = PROJECT["entry-points"]["pytest11"]["nodedb"]
PYTEST = ("-m", "pytest", "-p", PLUGIN, "-p", "xdist.plugin")


def python(folder: Path, *arguments: str) -> str:
    done = subprocess.run(
        [sys.executable, *arguments],
        cwd=folder,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def has_ended(process_id: int) -> bool:
    try:
        return Path(f"/proc/{process_id}/stat").read_text().rsplit(")", 1)[1].split()[0] == "Z"
    except OSError:
        return True


def test_the_page_has_no_example_that_is_not_run() -> None:
    assert len(EXAMPLES) == PAGE.count("```python") == 5


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", [name for name in EXAMPLES if name != "conftest.py"])
def test_an_example_of_the_page(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text(EXAMPLES[name])
    if name.startswith("test_"):
        assert "2 passed" in python(tmp_path, *PYTEST)
    else:
        python(tmp_path, name)


DJANGO_SETTINGS = """
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", "HOST": __file__}}
"""
DJANGO_TESTS = """
import pytest

@pytest.mark.parametrize("_", [
    pytest.param(0, marks=pytest.mark.django_db(transaction=commits)) for commits in (False, True) * 2
])
def test_each_is_alone(django_user_model, _):
    django_user_model.objects.create(username="ada")
    assert django_user_model.objects.count() == 1
"""


def test_the_recipe_for_pytest_django(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text(EXAMPLES["conftest.py"])
    (tmp_path / "settings.py").write_text(DJANGO_SETTINGS)
    (tmp_path / "test_users.py").write_text(DJANGO_TESTS)
    report = python(tmp_path, *PYTEST, "-p", "pytest_django.plugin", "--ds", "settings")
    assert "4 passed in" in report, "without warnings"


def test_in_parallel_workers(tmp_path: Path) -> None:
    (tmp_path / "test_shop.py").write_text(EXAMPLES["test_shop.py"])
    assert "4 passed" in python(tmp_path, *PYTEST, "-n", "2", "--dist", "each")


def test_what_is_not_used_is_not_imported(tmp_path: Path) -> None:
    shown = python(tmp_path, "-c", f"import sys, {PLUGIN}; print(*sys.modules)").split()
    ours = {name for name in shown if name.startswith(("nodedb", "sql"))}
    assert ours == {"nodedb", "nodedb.starting", PLUGIN}
    shown = python(
        tmp_path, "-c", "import sys, nodedb.server.node.node; print(*sys.modules)"
    ).split()
    slow = {"aiohttp", "cryptography", "prometheus_client", "numpy", "pyarrow", "duckdb", "asyncpg"}
    assert not {*slow, "nodedb.server.member.member"}.intersection(shown)


def test_threads_get_databases_of_their_own_and_strangers_none() -> None:
    kept = []

    def migrate(url: str) -> None:
        kept.append(psycopg.connect(url, autocommit=True))
        kept[0].execute("CREATE TABLE t (id serial)")

    def use(_number: int) -> tuple[object, ...] | None:
        with databases.clean() as url:
            kept.append(connection := psycopg.connect(url))
            text = "INSERT INTO t DEFAULT VALUES RETURNING id, current_setting('datestyle')"
            return connection.execute(text).fetchone()

    with Databases(migrate, variables={"datestyle": "ISO, DMY"}) as databases:
        node = databases.node
        with ThreadPoolExecutor(4) as threads:
            assert list(threads.map(use, range(8))) == [(1, "ISO, DMY")] * 8
        with psycopg.connect(node.url, autocommit=True) as connection:
            left = "SELECT count(*) FROM pg_database WHERE datname ~ '^test_[1-8]$'"
            wait_for(lambda: connection.execute(left).fetchone() == (0,), 20, "all dropped")
        with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
            psycopg.connect(node.url, password="guessed")
        assert node.store.stat().st_mode & 0o077 == 0
        assert node.password not in repr(node)
    assert has_ended(node.process_id)
    assert not node.store.exists()
    for connection in kept:
        connection.close()


def test_a_store_keeps_its_rows_and_has_one_node(store: Path) -> None:
    with nodedb.start(store) as node:
        connection = psycopg.connect(node.url, autocommit=True)
        connection.execute("CREATE TABLE t AS SELECT 7 AS a")
        connection.execute("ALTER ROLE nodedb PASSWORD 'a@b/c'")
        connection.execute("BEGIN; DELETE FROM t")
        with pytest.raises(NodeNotStarted, match="store"):
            nodedb.start(store)
    connection.close()
    with nodedb.start(store, password="a@b/c") as node, psycopg.connect(node.url) as connection:
        assert connection.execute("TABLE t").fetchall() == [(7,)]


def test_bad_options_are_told() -> None:
    with pytest.raises(ValueError, match="unknown setting 'insecure'"):
        nodedb.start(settings={"insecure": True})
    with pytest.raises(NodeNotStarted, match="work_mem"):
        nodedb.start(variables={"work_mem": "much"})


PARENT = """
import os, sys, nodedb
node = nodedb.start(*sys.argv[1:])
if not os.fork():
    node.stop()
    print(node.process_id, node.store, node.url, flush=True)
sys.stdin.read()
"""


@pytest.mark.parametrize("is_kept", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_it_ends_with_a_killed_parent_whose_fork_lives_on(store: Path, is_kept: bool) -> None:
    command = [sys.executable, "-c", PARENT, *[str(store)] * is_kept]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        process_id, path, url = parent.stdout.readline().decode().split()
        psycopg.connect(url).close()
        parent.send_signal(signal.SIGKILL)
        wait_for(lambda: has_ended(int(process_id)), 20, "the node's end")
    assert [*Path(path).parent.glob(f"{Path(path).name}*")] == [store] * is_kept
