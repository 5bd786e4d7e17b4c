"""A search's verdicts, with small programs as trials and a repository of one commit as the base."""

import itertools
import select
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from tests.search import base, report
from tests.search.search import Search, Verdict, has_passed
from tests.search.trial import Outcome, Tree, Trial

PYTHON = Path(sys.executable)
TRIAL = Trial("fake", ("-S", "runner.py"), r"^found .*", 1)
PASSES = ""


def finds(*names):
    return "".join(f"print('found {name}')\n" for name in names) + "raise SystemExit(1)"


def raises(message):
    return f"print('found it'); raise ValueError('{message}')"


def tree_with(folder, program):
    folder.mkdir()
    (folder / "runner.py").write_text(program)
    return Tree(folder, PYTHON)


@pytest.fixture
def search(tmp_path):
    def search(today, before, trial=TRIAL, patience=100):
        tree, older = tree_with(tmp_path / "today", today), tree_with(tmp_path / "base", before)
        results = list(Search(tree, lambda: older, lambda _: patience).run([trial], 100, 1))
        return results, "\n".join(report.summary([trial], results))

    return search


def test_a_trial_that_passes_does_not_ask_the_base(search):
    results, summary = search(PASSES, finds("a"))
    assert has_passed(results)
    assert "search passed: 1 passed, 0 failed, 0 older faults" in summary


@pytest.mark.parametrize(
    ("today", "before"),
    [
        (finds("a"), finds("a")),
        (finds("a"), finds("a", "b")),
        (raises("row 17 is lost"), raises("row 4 is lost")),
    ],
)
def test_an_older_fault_is_reported_and_passes(search, today, before):
    results, summary = search(today, before)
    assert has_passed(results)
    assert "OLDER FAULT: the base fails in the same way\n    repeat: python -S runner.py" in summary


@pytest.mark.parametrize(
    ("today", "before", "reason"),
    [
        (finds("a"), PASSES, "the base passes"),
        (finds("a", "b"), finds("a"), "the base fails too, but without ['found b']"),
        (raises("a row is lost"), raises("a lock is held"), "the base fails too, but without"),
        (finds("a"), "print('found a'); import absent", "the base cannot run it: ModuleNotFound"),
        (finds("a"), "print('found a'); raise SystemExit(2)", "the base cannot run it"),
        (finds("a"), "raise OSError('no server')", "the base cannot run it: OSError"),
        ("raise OSError('no server')", "raise OSError('no server')", "it has ended without"),
    ],
)
def test_any_other_failure_fails(search, today, before, reason):
    results, summary = search(today, before)
    assert not has_passed(results)
    assert f"FAILED: {reason}" in summary
    assert "repeat: python -S runner.py" in summary


@pytest.mark.parametrize(
    ("today", "before", "verdict"),
    [
        ("small", "small", Verdict.PASSED),
        ("grave", "grave", Verdict.OLDER),
        ("small", "other", Verdict.FAILED),
    ],
)
def test_todays_runner_tells_tolerated_findings_on_the_base(tmp_path, today, before, verdict):
    trial = Trial("fake", TRIAL.arguments, TRIAL.finding, 1, tolerated="small")
    runner = f"import sys; print('found', {before!r} if 'older' in sys.executable else {today!r}); sys.exit(1)"
    tree, older = tree_with(tmp_path / "today", runner), Tree(tmp_path, tmp_path / "older")
    older.python.symlink_to(PYTHON.resolve())
    (result,) = Search(tree, lambda: older).run([trial], 100, 1)
    assert result.verdict is verdict


def test_the_base_gets_each_of_a_trials_attempts(search):
    attempts = tuple(("-S", "runner.py", schedule) for schedule in "012")
    trial = Trial("fake", TRIAL.arguments, TRIAL.finding, 1, on_base=attempts)
    before = "import sys\nif sys.argv[1] == '2': print('found a'); sys.exit(1)"
    (result,), _ = search(finds("a"), before, trial)
    assert result.verdict is Verdict.OLDER


def test_a_hang_fails(tmp_path):
    tree = tree_with(tmp_path / "today", "import signal; signal.pause()")
    older, limits = tree_with(tmp_path / "base", PASSES), iter((0, 100))
    results = list(Search(tree, lambda: older, lambda _: next(limits)).run([TRIAL], 100, 1))
    assert not has_passed(results)
    assert results[0].reason == "it hangs; the base passes"


def test_no_child_outlives_its_trial(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as server:
        program = (
            f"import os, signal, socket; s = socket.create_connection({server.getsockname()})\n"
            "os.fork() or signal.pause()"
        )
        tree = tree_with(tmp_path / "today", program)
        assert tree.run(TRIAL.arguments, 100, threading.Event()).status == 0
        with server.accept()[0] as connection:
            assert select.select([connection], [], [], 60)[0]
            assert connection.recv(1) == b""


def test_a_missing_program_fails_even_beyond_the_budget(tmp_path):
    trial = Trial("fake", TRIAL.arguments, TRIAL.finding, 1, needs=(tmp_path / "postgres",))
    (result,) = Search(tree_with(tmp_path / "today", PASSES), pytest.fail).run([trial], 0, 1)
    assert result.verdict is Verdict.FAILED
    assert result.reason == f"it needs {tmp_path}/postgres"


@pytest.mark.parametrize(("seconds", "count"), [(0, 0), (2.5, 2), (100, 4)])
def test_the_budget_cuts_the_list_short(tmp_path, seconds, count):
    trials = [Trial(kind, TRIAL.arguments, TRIAL.finding, 1) for kind in "abcd"]
    search = Search(tree_with(tmp_path / "today", PASSES), pytest.fail)
    results = list(search.run(trials, seconds, 1, clock=itertools.count().__next__))
    assert {result.trial for result in results} == set(trials[:count])
    assert has_passed(results) == bool(count)
    assert f"{4 - count} beyond the budget" in list(report.summary(trials, results))[-1]


def test_only_the_faults_that_have_struck_count_as_covered(search):
    covers = ("faults", "kill"), ("faults", "cut"), ("workloads", "bank")
    _, summary = search(
        "print('2 kill')", PASSES, Trial("fake", TRIAL.arguments, "", 1, (), covers)
    )
    assert "covered faults: kill\ncovered workloads: bank\n" in summary


def test_exceptions_in_a_group_are_findings():
    output = (
        'found it\n    |   File "a.py", line 3, in check\n    |     assert not lost\n'
        "    | AssertionError: 0x7f3a has lost 12 rows\n"
    )
    assert Outcome(1, output).findings(TRIAL.finding) == {
        "found it",
        "check: AssertionError: # has lost # rows",
    }


def test_the_base_and_its_children_import_none_of_todays_source(tmp_path, monkeypatch):
    repository, folder = tmp_path / "repository", tmp_path / "base"
    (repository / "nodedb").mkdir(parents=True)
    (repository / "nodedb" / "__init__.py").touch()
    (repository / "nodedb" / "__main__.py").write_text(
        "import importlib.util as u; print(__file__, u.find_spec('cluster'), bool(u.find_spec('lmdb')))"
    )
    settings = "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=no"
    for words in (("init", "-q"), ("add", "."), (*settings, "commit", "-qm", "base")):
        subprocess.run(["git", "-C", repository, *words], check=True)
    (repository / "nodedb" / "__main__.py").write_text("print('changed')")
    assert not base.resolve(repository, "HEAD~1")
    folder.mkdir()
    tree = base.export(repository, base.resolve(repository, "HEAD"), folder)
    monkeypatch.setenv("PYTHONPATH", str(repository))
    starter = (
        "import subprocess, sys; command = sys.executable.removesuffix('python') + 'nodedb'\n"
        "subprocess.run(command, cwd='/'); subprocess.run(command, cwd='/', env={})"
    )
    outcome = tree.run(("-c", starter), 100, threading.Event())
    assert outcome.output == 2 * f"{folder}/nodedb/__main__.py None True\n"
