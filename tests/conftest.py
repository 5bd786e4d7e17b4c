"""What holds for all tests: the options that choose them, their server, and their clean-up."""

import fcntl
import functools
import gc
import os
import random
import shutil
import signal
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

import hypothesis
import pytest

from tests.lib import choosing, distributions, servers, tiers
from tests.lib.budget import Budget
from tests.lib.costs import CostRecorder
from tests.lib.no_skips import NoSkips
from tests.lib.node_process import PSQL, NodeProcess, SqlServer, fork_nodes
from tests.lib.releases import unpack

# With Python's own thresholds, and a heap that holds every test, more than a third of the time of
# the tests that run in this process goes to the collector.
gc.set_threshold(20_000, 20, 100)
# Without bytecode, each of the many processes that tests start would compile its libraries anew.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# A shell has its background jobs ignore SIGINT, and the commands that tests interrupt would inherit that.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
# A node allocates two segments and fills one with zeros: at the default size that is 128 MiB.
NodeProcess.wal_segment_bytes = 4 << 20
_SEED = os.environ.get("TEST_SEED")
"""If it is set, tests draw their own seeds from it, so that a run repeats."""
_FILES = pytest.StashKey[list[str]]()
"""The test files that a run may collect, in its order; only if an option limits or orders them."""
_ROTATION = servers.Rotation()
_FIXTURES_DIRECTORIES: set[Path] = set()


# Choosing tests


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("nodedb's tests")
    group.addoption(
        "--tier",
        action="append",
        choices=tiers.FOLDERS,
        help="run this tier; may be repeated. Write --tier=NAME, or pytest takes `cluster` for a path",
    )
    group.addoption(
        "--cluster",
        action="store_true",
        help="use a default three-node cluster, and run only the tests that follow this switch",
    )
    group.addoption(
        "--readers",
        action="store_true",
        help="with --cluster: only one node has each group, and the others read in its data file",
    )
    group.addoption(
        "--losing-upstreams",
        action="store_true",
        help="with --cluster: forwarded blocks lose their upstream between any two batches",
    )
    group.addoption(
        "--distribution",
        choices=distributions.NAMES,
        help="the distribution of new tables, except in tests that choose one",
    )
    group.addoption(
        "--compiled-plans",
        choices=("always", "never"),
        help="nodedb.compiled_plans of the servers that the fixture `serve` starts",
    )
    group.addoption(
        "--since",
        metavar="COMMIT",
        help="begin with the test files that concern the folders that have changed since then",
    )
    group.addoption(
        "--budget",
        type=float,
        metavar="SECONDS",
        help="begin no test after this time, except those that are marked every_run",
    )
    group.addoption(
        "--each-function",
        action="store_true",
        help="leave out soaks and slow cases, but for the first of a test that has no others",
    )
    group.addoption(
        "--record-costs", type=Path, metavar="FILE", help="append each test's time and CPU there"
    )
    group.addoption("--no-skips", action="store_true", help="fail if a test is skipped")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    hypothesis.settings.register_profile("untimed", deadline=None)  # No test asserts a time.
    hypothesis.settings.load_profile("untimed")
    if _SEED:
        config.option.hypothesis_seed = _SEED
        random.seed(_SEED)
    option = config.option
    if option.budget is not None:
        config.pluginmanager.register(Budget(option.budget, float(config.getini("timeout"))))
    if option.record_costs:
        config.pluginmanager.register(CostRecorder(option.record_costs))
    if option.no_skips and not hasattr(config, "workerinput"):
        config.pluginmanager.register(NoSkips())
    if option.since or option.budget is not None:
        config.stash[_FILES] = choosing.files_of_run(
            option.tier or tiers.FOLDERS, option.since, _SEED or ""
        )
        option.loadscopereorder = False  # xdist would begin with the files that have most tests.


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import the files of other tiers."""
    is_test_file = collection_path.match("test_*.py")
    if is_test_file and _FILES in config.stash:
        is_wanted = collection_path.relative_to(config.rootpath).as_posix() in config.stash[_FILES]
    elif is_test_file or collection_path.is_dir():
        is_wanted = tiers.may_have(config.option.tier or tiers.FOLDERS, collection_path)
    else:
        return None
    return None if is_wanted else True


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Iterator[None]:
    collected = yield
    if isinstance(collected, list):  # The cases of one test function.
        tiers.mark_all_but_a_sample(collected)
    return collected


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    chosen = config.option.tier or tiers.FOLDERS
    candidates = tiers.of_each_function(items) if config.option.each_function else items
    kept = [item for item in candidates if tiers.tier_of(item) in chosen]
    if config.option.cluster:
        kept = [item for item in kept if "serve" in item.fixturenames]
    if _FILES in config.stash:
        kept = choosing.sorted_items(kept, config.stash[_FILES], _SEED or "")
    config.hook.pytest_deselected(items=list(set(items) - set(kept)))
    items[:] = kept


def pytest_collection_finish() -> None:
    os.environ.pop("PYTEST_ADDOPTS", None)  # Tests start pytest, which lacks our options elsewhere.
    gc.freeze()
    fork_nodes()


# Servers


@pytest.fixture(scope="session")
def serve(pytestconfig: pytest.Config) -> servers.Serve:
    """``with serve(directory, *flags) as server`` runs a node, or with ``--cluster`` three."""
    start: servers.Serve = servers.standalone
    if pytestconfig.option.cluster:
        kind = (
            servers.cluster_of_readers if pytestconfig.option.readers else servers.default_cluster
        )
        if pytestconfig.option.losing_upstreams:
            kind = servers.cluster_losing_upstreams
        start = functools.partial(servers.clustered, _ROTATION, start=kind)
    if not (mode := pytestconfig.option.compiled_plans):
        return start
    forced = "--set", f"nodedb.compiled_plans={mode}"
    return lambda directory, *flags, **options: start(directory, *flags, *forced, **options)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if _SEED:
        random.seed(f"{_SEED} {item.nodeid}")
    is_pinned = item.get_closest_marker("one_node") is not None
    _ROTATION.restart(zlib.crc32(item.nodeid.encode()), is_pinned=is_pinned)
    marker = item.get_closest_marker("distribution")
    wanted = marker.args[0] if marker else item.config.option.distribution
    NodeProcess.distributions = distributions.choose(wanted)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    """Show the logs of a failed test's servers."""
    report = yield
    if report.when == "call" and report.failed:
        values = getattr(item, "funcargs", {}).values()
        for server in {value for value in values if isinstance(value, SqlServer)}:
            report.sections.append(("log of the server", server.log()))
    return report


@pytest.fixture
def store(tmp_path: Path) -> Path:
    """A path for the store of a node that a test starts itself."""
    return tmp_path / "store"


@pytest.fixture
def unforked(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes are started by their command: for tests of a process's life."""
    monkeypatch.setattr(NodeProcess, "parents", None)


@pytest.fixture
def needs_psql() -> None:
    if PSQL is None:
        pytest.skip("psql is not installed")


# Earlier releases


@pytest.fixture(scope="session")
def releases_folder(pytestconfig, tmp_path_factory):
    """All workers of a run share it, because compiling a release takes longer than most tests."""
    base = tmp_path_factory.getbasetemp()
    folder = (base.parent if hasattr(pytestconfig, "workerinput") else base) / "releases"
    folder.mkdir(exist_ok=True)
    return folder


@pytest.fixture(scope="session")
def release(releases_folder):
    """``release(commit)`` is the environment that runs a commit. No test may change its files."""

    @functools.cache
    def environment_of(commit):
        folder = releases_folder / commit
        with folder.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (done := folder.with_suffix(".done")).exists():
                unpack(commit, folder)
                done.touch()
        return {"PYTHONPATH": str(folder)}

    return environment_of


# Disk space


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(
    fixturedef: pytest.FixtureDef[object], request: pytest.FixtureRequest
) -> Iterator[None]:
    """Remove a shared fixture's directories when it ends; pytest would keep them to the end.

    After a failure they stay, for their logs.
    """
    if fixturedef.scope == "function" or "tmp_path_factory" not in fixturedef.argnames:
        return (yield)
    base = request.getfixturevalue("tmp_path_factory").getbasetemp()
    before, made = set(base.iterdir()), set()
    failed_before = request.session.testsfailed

    def remove() -> None:
        _FIXTURES_DIRECTORIES.difference_update(made)
        if request.session.testsfailed == failed_before:
            for path in made:
                shutil.rmtree(path, ignore_errors=True)

    request.addfinalizer(remove)  # Added first, so it runs after the fixture's own teardown.
    value = yield
    # A fixture that this one has asked for meanwhile may outlive it.
    made.update(set(base.iterdir()) - before - _FIXTURES_DIRECTORIES)
    _FIXTURES_DIRECTORIES.update(made)
    return value
