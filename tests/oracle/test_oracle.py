"""The same SQL says the same on nodedb as PostgreSQL 15 or 18 said when it was recorded.

One test per corpus file; a difference is accepted only when the corpus marks it ``@differs`` with a
reason (by design) or ``@open`` (a defect not fixed yet), and a mark whose difference is gone fails
as stale. Together they stay below 2 %, and open defects are not accepted any more. ``report.py`` prints all differences.
"""

from __future__ import annotations

import functools
import re
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Final

import pytest
import recordings
from compat import render_pages
from nodedb_server import FLAGS, as_server, nodedb
from runner import Server, compare, run_file
from statements import addition_files, corpus_files, read_statements

from tests.lib.cluster_process import ClusterProcess, is_balanced, wait_for
from tests.lib.forced_plans import FORCES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from tests.lib.servers import Serve

pytestmark = pytest.mark.every_run

DIFFERING_SHARE_MAX: Final = 0.02
_ON_PLANS: Final = frozenset(
    {
        *("218_table_statistics", "244_ties", "50_explain", "51_settings"),
        *("64_settings_that_act", "742_carried_equalities"),
    }
)
"""They show the plan, its scans or the settings that force one, or leave it an order or error."""
_SAMPLE_OF_FORCE: Final = {
    "hash": "47_subqueries",
    "nested": "46_joins",
    "index": "70_join_orders",
    "no-index": "44_on_conflict",
    "spill": "48_cte_setops_values",
    "columns": "23_aggregates",
    "rows": "45_select",
    "compiled": "43_update_delete",
    "plain": "621_evaluation_order",
    "eager": "760_rewrites_change_nothing",
}
"""For each way to force plans, a file whose plans it changes. The other files are slow."""


_SHOWING_PLANS: Final = ("explain (costs off)", "select read_by(")


def _cases(paths):
    """Mark the files that have commands of psql, which run only where it is installed."""
    return [
        pytest.param(path, id=path.stem, marks=[pytest.mark.programs] if _has_psql(path) else [])
        for path in paths
    ]


def _forced_cases():
    return [
        pytest.param(
            force,
            path,
            id=f"{force}-{path.stem}",
            marks=[] if path.stem == _SAMPLE_OF_FORCE[force] else [pytest.mark.slow],
        )
        for force in FORCES
        for path in corpus_files()
        if path.stem not in _ON_PLANS
    ]


def _has_psql(path):
    return re.search(rb"^\\[a-z]", path.read_bytes(), re.MULTILINE) is not None


@pytest.fixture(scope="module")
def server(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with serve(tmp_path_factory.mktemp("corpus"), *FLAGS) as running:
        yield as_server(running)


@pytest.fixture(scope="module")
def forced() -> Iterator[Callable[[str], Server]]:
    """Gives a node that forces plans in some way. It runs until another way is asked for."""
    with ExitStack() as stack:

        @functools.lru_cache(maxsize=1)
        def start(force: str) -> Server:
            stack.close()
            return stack.enter_context(nodedb(force))

        yield start


@pytest.mark.thorough
@pytest.mark.parametrize(("force", "path"), _forced_cases())
def test_answers_do_not_depend_on_the_plan(force: str, path: Path, forced) -> None:
    _check_answers(path, forced(force), shows_plans=False)


@pytest.fixture(scope="module")
def member(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """A node that has a third of the rows, and asks another for timestamps and global locks."""
    flags = "--num-groups", "0", "--replication-factor", "1", *FLAGS
    with closing(ClusterProcess(tmp_path_factory.mktemp("cluster"), 3, *flags)) as cluster:
        cluster.start()
        wait_for(lambda: is_balanced(cluster.nodes, 1), 60, "a group on each node")
        node = next(node for node in cluster.nodes if node is not cluster.leader())
        yield as_server(node)


@pytest.mark.thorough
@pytest.mark.sample(4)
@pytest.mark.parametrize("path", corpus_files(), ids=lambda path: path.stem)
def test_answers_do_not_depend_on_the_node(path: Path, member: Server) -> None:
    test_answers_as_postgresql(path, member)


@pytest.mark.quick_sample(60)
@pytest.mark.parametrize("path", _cases(corpus_files()))
def test_answers_as_postgresql(path: Path, server: Server) -> None:
    _check_answers(path, server, shows_plans=True)


@pytest.mark.quick_sample(6)
@pytest.mark.sample(12)
@pytest.mark.parametrize("path", _cases(corpus_files()))
def test_answers_as_postgresql_18(path: Path, server: Server) -> None:
    _check_answers(path, server.speaking_18(), shows_plans=True)


@pytest.mark.quick_sample(15)
@pytest.mark.parametrize("version", [15, 18])
@pytest.mark.parametrize("path", _cases(addition_files()))
def test_additions_answer_as_in_18(path: Path, version: int, server: Server) -> None:
    _check_answers(path, server.speaking_18() if version == 18 else server, shows_plans=True)


def _check_answers(path: Path, server: Server, *, shows_plans: bool) -> None:
    statements = read_statements(path)
    if server.psql is None and any(each.sql.startswith("\\copy") for each in statements):
        pytest.skip("psql of this version is not installed, and later statements need its rows")
    problems: list[str] = []
    answers = run_file(server, path.stem, statements)
    version = server.chosen_version or 15
    recorded = recordings.expected(path, version)
    older = recordings.expected(path, 15)
    for statement, expected, of_15, actual in zip(
        statements, recorded, older, answers, strict=True
    ):
        if statement.is_only_18 and version != 18:
            continue
        if not shows_plans and statement.sql.startswith(_SHOWING_PLANS):
            continue  # Its answer is the plan that is forced.
        hard, _soft = compare(statement, expected, actual)
        where = f"{path.name}:{statement.line}: {statement.sql}"
        mark = statement.mark(version)
        if hard and not mark:
            problems.append(where + "".join(f"\n    {text}" for text in hard))
        was_run = not statement.is_meta_command or actual["psql"] is not None
        # Where 18 has changed its answer, a difference from 15 may be none from 18.
        is_about_15 = statement.differs and expected != of_15
        if mark and not hard and was_run and not is_about_15:
            problems.append(f"{where}\n    stale mark: {mark}")
    assert not problems, f"PostgreSQL | nodedb ({len(problems)} statements)\n" + "\n".join(problems)


@pytest.mark.parametrize("path", corpus_files() + addition_files(), ids=lambda path: path.stem)
def test_recording_belongs_to_the_corpus(path: Path) -> None:
    recorded = [answer["sql"] for answer in recordings.read(path, 15)]
    assert recorded == [statement.sql for statement in read_statements(path)]


def test_only_errors_of_15_have_the_answer_of_18() -> None:
    for path in corpus_files():
        for statement, answer in zip(read_statements(path), recordings.read(path, 15), strict=True):
            if statement.is_as_18:
                assert "error" in answer["simple"], f"{path.name}:{statement.line}"


def test_the_corpus_has_no_open_defect() -> None:
    statements = [
        each for path in corpus_files() + addition_files() for each in read_statements(path)
    ]
    assert [each.sql for each in statements if each.open_defect] == []
    assert sum(bool(each.differs) for each in statements) <= len(statements) * DIFFERING_SHARE_MAX


def test_compatibility_page_lists_every_difference() -> None:
    for page, text in render_pages().items():
        assert page.read_text(encoding="utf-8") == text, "run: python tests/oracle/compat.py"
