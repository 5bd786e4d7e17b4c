"""What each role may do: statement by statement as on PostgreSQL 15, whichever way a statement goes.

``test_all_statements_as_all_roles`` runs everything here and on a PostgreSQL 15 that it starts itself::

    .venv/bin/python -m pytest -m slow tests/oracle/test_rights.py

It takes minutes, and is skipped where PostgreSQL 15 is not installed. The quick test compares
a part with what PostgreSQL said when ``PYTHONPATH=. python tests/oracle/rights_run.py`` was run last. Nothing may
be allowed here that PostgreSQL refuses; ``rights_known.py`` lists what else differs, with reasons.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import pytest
from nodedb_server import FLAGS, as_server, nodedb
from record import BINARIES
from rights_known import ALLOWED_SINCE_16, KNOWN, reason_for
from rights_run import (
    Answers,
    World,
    difference,
    everything,
    is_refused,
    recorded,
    run,
    run_postgresql,
)
from rights_table import LOOKING, OWN

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from tests.lib.servers import Serve

OPERATORS: Final = {"chief": True, "owner": False, "database_owner": False, "monitor": False}
"""Some roles, and whether they may use nodedb's own statements."""


@pytest.fixture(scope="module")
def world(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with serve(tmp_path_factory.mktemp("rights"), *FLAGS) as node, World(as_server(node)) as made:
        yield made


def _problems(expected: Answers, actual: Answers) -> list[str]:
    """Return what differs without a known reason."""
    found = []
    for statement, by_user in actual.items():
        for user, answer in by_user.items():
            wanted = ALLOWED_SINCE_16.get((statement, user), expected[statement][user])
            what = difference(wanted, answer)
            if what and not reason_for(statement, what):
                found.append(f"{what}: {statement}\n    as {user}: {wanted} | {answer}")
    return found


def _chosen(answers: Answers) -> Iterable[tuple[str, str]]:
    """Choose a role for each statement, so that all roles and kinds of answers have a turn."""
    for number, (statement, by_user) in enumerate(answers.items()):
        together: dict[str, list[str]] = {}
        for user, answer in by_user.items():
            together.setdefault(answer, []).append(user)
        group = list(together.values())[number % len(together)]
        yield statement, group[number % len(group)]


def test_the_recording_belongs_to_the_statements() -> None:
    asked = list(dict.fromkeys(statement for statement, _ in everything()))
    assert list(recorded()) == asked, "run: python tests/oracle/rights_run.py"


def test_a_part_of_it_as_postgresql_has_answered(world: World) -> None:
    expected = recorded()
    problems = _problems(expected, run(world, _chosen(expected)))
    assert not problems, f"PostgreSQL | nodedb ({len(problems)})\n" + "\n".join(problems)


@pytest.mark.parametrize("statement", OWN)
def test_nodedbs_own_statements_are_for_superusers(world: World, statement: str) -> None:
    for user, is_allowed in (OPERATORS | {"monitor": statement in LOOKING}).items():
        answer = world.answer(user, statement)
        assert answer.startswith("42501") != is_allowed, f"as {user}: {answer}"


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.skipif(not BINARIES.exists(), reason=f"PostgreSQL 15 is not installed in {BINARIES}")
def test_all_statements_as_all_roles() -> None:
    """``test_a_part_of_it_as_postgresql_has_answered`` is the short form."""
    expected = run_postgresql()
    with nodedb() as server, World(server) as world:
        actual = run(world, everything())
    problems = _problems(expected, actual)
    assert not problems, f"PostgreSQL | nodedb ({len(problems)})\n" + "\n".join(problems)
    differing = {
        (statement, what)
        for statement, by_user in actual.items()
        for user, answer in by_user.items()
        if (what := difference(expected[statement][user], answer))
    }
    stale = [known for known in KNOWN if not any(known.covers(*pair) for pair in differing)]
    assert not stale, "known differences that are gone"
    assert not [
        f"{statement} as {user}"
        for statement, by_user in recorded().items()
        for user, answer in by_user.items()
        if is_refused(answer) != is_refused(expected[statement][user])
    ], "PostgreSQL answers otherwise than recorded: python tests/oracle/rights_run.py"
