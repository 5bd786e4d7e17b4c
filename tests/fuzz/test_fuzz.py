"""The three generators, for a fixed number of cases, and for half an hour in the soaks.

A failure names its seed and case.
"""

import math
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fuzz.compiled import differences
from tests.fuzz.reduce import reduce_text
from tests.fuzz.sql_case import Bound, Case, Simple
from tests.fuzz.sql_known import EXPECTED, OPEN
from tests.fuzz.sql_run import run_sql
from tests.fuzz.sql_servers import postgres_server, servers, why_no_postgres
from tests.fuzz.target import Target
from tests.fuzz.wire_run import Limits, run_bytes, run_decoders, run_messages
from tests.lib import postgres_18
from tests.lib.forced_plans import FORCES, flags, program
from tests.lib.node_process import NodeProcess, running

SEED = int(os.environ.get("NODEDB_FUZZ_SEED", "1"))
LONG_SECONDS = 600.0
# The long runs are cut into ranges of about a minute.
RANGE_SECONDS_MAX = LONG_SECONDS / 3
BYTES_CASE_COUNT = 200_000
BYTES_RANGE_CASES = 20_000
MESSAGES_CASE_COUNT = 100_000
MESSAGES_RANGE_CASES = 10_000
SQL_CASE_COUNT = 25_000
SQL_RANGE_CASES = 2500


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("fuzz") / "store") as node:
        yield node


@pytest.fixture
def target(node: NodeProcess) -> Target:
    print(f"seed {SEED}")
    return Target(node)


def test_decoders() -> None:
    assert run_decoders(SEED, Limits(seconds=math.inf, count=3000)) == 3000


def test_bytes(target: Target) -> None:
    assert run_bytes(target, SEED, Limits(seconds=math.inf, count=400)) == 400
    target.check()


def test_messages(target: Target) -> None:
    assert run_messages(target, SEED, Limits(seconds=math.inf, count=300)) == 300
    target.check()


def test_sql(node: NodeProcess, tmp_path: Path) -> None:
    compare(node, tmp_path, Limits(seconds=math.inf, count=100))


@pytest.mark.parametrize("count", [50, pytest.param(300, marks=pytest.mark.slow)])
def test_compiled_plans_answer_as_operators_do(tmp_path: Path, count: int) -> None:
    with running(tmp_path / "store", "--set", "autovacuum=off") as node:
        assert list(differences(node, SEED, range(count))) == []


def test_sql_with_next_to_no_memory(tmp_path: Path) -> None:
    with running(tmp_path / "store", program=program("spill")) as node:
        compare(node, tmp_path, Limits(seconds=math.inf, count=100), "spill")


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_expected_differences_are_still_there(node: NodeProcess) -> None:
    with postgres_server() as postgres, servers(node.dsn(), postgres) as both:
        for known in (*EXPECTED, *OPEN):
            case = known.shown()
            found, _, _ = both.difference(case)
            assert found is not None, f"{known.example}: no difference any more"
            assert known.explains(str(case), found.kind), (known.example, found.kind)


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_only_the_planners_errors_may_be_missing(node: NodeProcess) -> None:
    """The node gets a table of another type and value, so that only PostgreSQL fails."""
    with postgres_server() as postgres, servers(node.dsn(), postgres) as both:
        both.postgres.ask("create table odd as select 0 as n, 0 as word")
        both.node.ask("create table odd as select 1 as n, text 'x' as word")
        for step in (
            Simple("select from odd where 1 / n = 1"),
            Simple("select from odd where word = 'x'"),
            Bound("select from odd where word = $1", ("x",)),
        ):
            found, _, _ = both.difference(Case((step,)))
            assert found is not None
            assert found.kind.startswith("accepted: 22")
            assert not [known for known in EXPECTED if known.explains(str(step), found.kind)]


@pytest.mark.skipif(bool(why_no_postgres()), reason=why_no_postgres())
def test_an_error_that_depends_on_the_order_of_rows_is_left_open(node: NodeProcess) -> None:
    """Only one row lacks ``a``. It has the lowest key, and is stored neither first nor last."""
    with postgres_server() as postgres, servers(node.dsn(), postgres) as both:
        for text, is_open in (
            ("update t4 set a = nullif(a, 0), id = null", True),
            ("update t4 set id = null", False),
        ):
            case = Case((Simple(text),))
            found, expected, _ = both.difference(case)
            assert (found is not None) == is_open
            assert both.is_open(case, expected) == is_open


@pytest.mark.soak
@pytest.mark.timeout(LONG_SECONDS * 2)
@pytest.mark.parametrize("first", range(0, BYTES_CASE_COUNT, BYTES_RANGE_CASES))
def test_bytes_for_long(target: Target, first: int) -> None:
    """``test_bytes`` is the short form."""
    limits = Limits(seconds=RANGE_SECONDS_MAX, count=BYTES_RANGE_CASES, first=first)
    run_bytes(target, SEED, limits)
    target.check()


@pytest.mark.soak
@pytest.mark.timeout(LONG_SECONDS * 2)
@pytest.mark.parametrize("first", range(0, MESSAGES_CASE_COUNT, MESSAGES_RANGE_CASES))
def test_messages_for_long(target: Target, first: int) -> None:
    """``test_messages`` is the short form."""
    limits = Limits(seconds=RANGE_SECONDS_MAX, count=MESSAGES_RANGE_CASES, first=first)
    run_messages(target, SEED, limits)
    target.check()


@pytest.mark.soak
@pytest.mark.timeout(LONG_SECONDS * 2)
@pytest.mark.parametrize("first", range(0, SQL_CASE_COUNT, SQL_RANGE_CASES))
def test_sql_for_long(node: NodeProcess, tmp_path: Path, first: int) -> None:
    """``test_sql`` is the short form."""
    compare(node, tmp_path, Limits(seconds=RANGE_SECONDS_MAX, count=SQL_RANGE_CASES, first=first))


@pytest.mark.soak
@pytest.mark.timeout(LONG_SECONDS * 2)
@pytest.mark.parametrize("force", FORCES)
def test_sql_by_forced_plans_for_long(tmp_path: Path, force: str) -> None:
    """``test_sql_with_next_to_no_memory`` is the short form."""
    with running(tmp_path / "store", *flags(force), program=program(force)) as node:
        compare(node, tmp_path, Limits(seconds=LONG_SECONDS / len(FORCES)), force)


def compare(node: NodeProcess, folder: Path, limits: Limits, force: str = "") -> None:
    """Compare with PostgreSQL; the assertion shows the findings file."""
    if why := why_no_postgres():
        pytest.skip(why)
    if postgres_18.BINARIES is None:
        pytest.skip("PostgreSQL 18 has to judge what only 15 refuses: make postgres-18")
    with postgres_server() as postgres:
        report = run_sql(node.dsn(), postgres, SEED, limits, force=force)
    report.write(folder / "findings.md")
    assert not report.found, (folder / "findings.md").read_text(encoding="utf-8")
    assert report.accepted * 2 > report.done, "the grammar makes mostly what PostgreSQL refuses"


def test_reduction_keeps_only_what_matters() -> None:
    def shows(text: str) -> bool:
        return "bad" in text and text.startswith("select")

    whole = "select a, (b + (c * 2)), bad(d, 'x y') from t where (e > 1) order by 1"
    assert reduce_text(whole, shows) == "select bad"
