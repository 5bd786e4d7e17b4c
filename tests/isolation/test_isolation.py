"""Isolation scripts give on nodedb what PostgreSQL 15 gave when they were recorded.

One test per script and protocol. ``python tests/isolation/record.py`` records them again.
"""

from collections.abc import Iterator
from typing import Any

import pytest

from tests.isolation.runner import Runner
from tests.isolation.script import RECORDED, Script, all_scripts
from tests.isolation.session import Protocol
from tests.isolation.transcripts import check_script, path_of, recorded
from tests.lib.node_process import NodeProcess, SqlServer, running
from tests.lib.servers import Serve

SCRIPTS = all_scripts()
CASES_FAST_MAX = 12
FLAGS = "--set", "autovacuum=off"
pytestmark = [pytest.mark.timeout(120), pytest.mark.every_run]


@pytest.fixture(scope="module")
def server(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqlServer]:
    with serve(tmp_path_factory.mktemp("isolation"), *FLAGS) as started:
        yield started


@pytest.fixture(scope="module")
def three_groups(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("groups") / "store", *FLAGS, groups="3") as started:
        yield started


def _runs() -> Iterator[Any]:
    """Yield every script with both protocols; long ones a second time only among the slow tests."""
    for script in SCRIPTS:
        is_long = len(list(script.cases())) > CASES_FAST_MAX
        yield pytest.param(script, "simple", id=f"{script.name}-simple")
        marks = [pytest.mark.slow] if is_long else []
        yield pytest.param(script, "extended", id=f"{script.name}-extended", marks=marks)


@pytest.mark.quick_sample(75)
@pytest.mark.parametrize(("script", "protocol"), list(_runs()))
def test_transcript_is_postgresqls(script: Script, protocol: Protocol, server: SqlServer) -> None:
    first = server.dsn()
    others = [dsn for dsn in (server.dsn(), server.dsn()) if dsn != first]
    check_script(Runner(first, protocol, others), script)


@pytest.mark.thorough
@pytest.mark.sample(12)
@pytest.mark.parametrize(("script", "protocol"), list(_runs()))
def test_transcript_is_the_same_with_three_groups(
    script: Script, protocol: Protocol, three_groups: NodeProcess
) -> None:
    check_script(Runner(three_groups.dsn(), protocol), script)


def test_recordings_belong_to_the_scripts() -> None:
    assert {path_of(script).name for script in SCRIPTS} == {p.name for p in RECORDED.iterdir()}
    for script in SCRIPTS:
        titles = [case.title for case in script.cases()]
        assert list(recorded(script)) == titles, f"record {script.name} again"
