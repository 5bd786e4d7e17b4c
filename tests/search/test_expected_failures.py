"""Each listed failure still fails, with the findings that its entry names."""

import shlex
from dataclasses import replace

import pytest

from tests.search.choice import KINDS
from tests.search.expected_failures import EXPECTED_FAILURES, ExpectedFailure
from tests.search.search import Search, patience


def complaint(entry):
    """Run an entry, and return why it cannot stay in the list; "" if it can."""
    if not entry.reason:
        return "it has no reason"
    _, *arguments = shlex.split(entry.command)
    result = Search().attempt(replace(KINDS[entry.kind], arguments=tuple(arguments)))
    if result.has_passed:
        return "it passes, so delete its entry"
    if result.outcome.status is None or not result.findings:
        return f"it hangs, or ends without a finding:\n{result.outcome.output}"
    if result.findings != set(entry.findings):
        return f"it has other findings: {sorted(result.findings)}\n{result.outcome.output}"
    return ""


@pytest.mark.thorough
@pytest.mark.programs
@pytest.mark.timeout(60 + sum(patience(KINDS[entry.kind]) for entry in EXPECTED_FAILURES))
def test_each_entry_still_fails_as_listed():
    needs = {path for entry in EXPECTED_FAILURES for path in KINDS[entry.kind].needs}
    if missing := sorted(str(path) for path in needs if not path.exists()):
        pytest.skip(f"the entries need {' and '.join(missing)}")
    complaints = [
        f"{each.command}: {why}" for each in EXPECTED_FAILURES if (why := complaint(each))
    ]
    assert not complaints, "\n".join(complaints)


@pytest.mark.parametrize(
    ("cases", "status", "reason", "expected"),
    [
        ((1, 2), 1, "known", ""),
        ((1, 2), 1, "", "it has no reason"),
        ((), 0, "known", "it passes, so delete its entry"),
        ((1,), 1, "known", "it has other findings"),
        ((1, 2, 3), 1, "known", "it has other findings"),
        ((1, 2), 2, "known", "it hangs, or ends without a finding"),
    ],
)
def test_an_entry_has_to_fail_exactly_as_listed(cases, status, reason, expected):
    program = f"for n in {cases}: print('case', n, 'of seed 7')\nraise SystemExit({status})"
    command = shlex.join(("python", "-S", "-c", program))
    entry = ExpectedFailure("compiled", command, ("case 1 of seed 7", "case 2 of seed 7"), reason)
    assert complaint(entry).partition(":")[0] == expected
