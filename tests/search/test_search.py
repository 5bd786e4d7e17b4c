"""A search's verdicts, with small programs as trials."""

import select
import socket
import threading
from dataclasses import replace

import pytest

from tests.search import report
from tests.search.expected_failures import ExpectedFailure
from tests.search.search import Search, has_passed
from tests.search.trial import Outcome, Trial

FINDING = r"^found .*"
PASSES = ""


def finds(*names):
    return "".join(f"print('found {name}')\n" for name in names) + "raise SystemExit(1)"


def trial_of(program, *options, **changes):
    return replace(Trial("fake", ("-S", "-c", program, *options), FINDING, 1), **changes)


def search(*trials, patience=100):
    results = list(Search(lambda _: patience).run(trials, 1))
    return has_passed(results), "\n".join(report.summary(results))


def entries_in(summary):
    lines = (line.strip() for line in summary.splitlines())
    names = {"ExpectedFailure": ExpectedFailure}
    return [eval(line, names)[0] for line in lines if line.startswith("ExpectedFailure(")]


def test_a_search_passes_if_its_trials_do():
    is_passed, summary = search(trial_of(PASSES))
    assert is_passed
    assert "search passed: 1 passed, 0 failed" in summary


def test_one_finding_fails_a_search_which_prints_the_entry_for_it():
    failing = trial_of(finds("b", "a"))
    is_passed, summary = search(trial_of(PASSES), failing)
    assert not is_passed
    assert "search FAILED: 1 passed, 1 failed" in summary
    assert entries_in(summary) == [("fake", failing.command, ("found a", "found b"), "")]


@pytest.mark.parametrize(
    ("program", "last_line"),
    [
        ("print('found a'); import absent", "ModuleNotFoundError"),
        ("print('found a'); raise SystemExit(2)", "found a"),
        ("raise OSError('no server')", "OSError: no server"),
    ],
)
def test_a_runner_that_breaks_fails_and_cannot_be_listed(program, last_line):
    is_passed, summary = search(trial_of(program))
    assert not is_passed
    assert f"it has ended without a finding: {last_line}" in summary
    assert not entries_in(summary)


def test_a_hang_fails_and_cannot_be_listed():
    is_passed, summary = search(trial_of("import signal; signal.pause()"), patience=0)
    assert not is_passed
    assert "it hangs" in summary
    assert not entries_in(summary)


@pytest.mark.parametrize(
    ("condition", "listed"),
    [
        ("n in (2, 5)", {"--cases=2": ("found 2",), "--cases=5": ("found 5",)}),
        ("n == 2 or n == 5 and 4 in cases", {"--cases=123456": ("found 2", "found 5")}),
        ("n > 2", {"--cases=123456": ("found 3", "found 4", "found 5", "found 6")}),
    ],
)
def test_a_few_cases_are_listed_singly_if_each_fails_by_itself(condition, listed):
    program = (
        "import sys; (option,) = sys.argv[1:]; cases = list(map(int, option[8:]))\n"
        f"sys.exit(any([print('found', n) or 1 for n in cases if {condition}]))"
    )
    _, summary = search(trial_of(program, "--cases=123456", case=(r"^found (\d)", r"--cases=\1")))
    assert {each.command.split()[-1]: each.findings for each in entries_in(summary)} == listed


def test_no_child_outlives_its_trial():
    with socket.create_server(("127.0.0.1", 0)) as server:
        program = (
            f"import os, signal, socket; s = socket.create_connection({server.getsockname()})\n"
            "os.fork() or signal.pause()"
        )
        assert trial_of(program).run(100, threading.Event()).status == 0
        with server.accept()[0] as connection:
            assert select.select([connection], [], [], 60)[0]
            assert connection.recv(1) == b""


def test_a_missing_program_fails_the_search(tmp_path):
    is_passed, summary = search(trial_of(PASSES, needs=(tmp_path / "postgres",)))
    assert not is_passed
    assert f"it needs {tmp_path}/postgres" in summary


def test_only_the_faults_that_have_struck_count_as_covered():
    covers = ("faults", "kill"), ("faults", "cut"), ("workloads", "bank")
    _, summary = search(trial_of("print('2 kill')", covers=covers))
    assert "covered faults: kill\ncovered workloads: bank\n" in summary


def test_exceptions_in_a_group_are_findings():
    output = (
        'found it\n    |   File "a.py", line 3, in check\n    |     assert not lost\n'
        "    | AssertionError: 0x7f3a has lost 12 rows\n"
    )
    assert Outcome(1, output).findings(FINDING) == {
        "found it",
        "check: AssertionError: # has lost # rows",
    }
