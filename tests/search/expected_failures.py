"""The failing trials that are not fixed yet. A search that fails prints the entry to add here.

The list is strict: ``test_expected_failures`` fails if an entry passes, or has other findings.
"""

from typing import NamedTuple


class ExpectedFailure(NamedTuple):
    kind: str
    """That of the trial, which says how its findings are read."""
    command: str
    findings: tuple[str, ...]
    reason: str
    """What is wrong, and what a fix would take."""


EXPECTED_FAILURES: tuple[ExpectedFailure, ...] = (
    ExpectedFailure(
        kind="sessions",
        command="python -m tests.fuzz.sessions --seed=28080376 --from=1714 --count=1",
        findings=(
            "session 1714 differs from PostgreSQL:",
            "expected [('1', None), ('E', '42501'), ('Z', 'I')]",
            "got      [('1', None), ('2', None), ('E', '42501'), ('Z', 'I')]",
        ),
        reason="PostgreSQL refuses a query at Bind if the role may not call one of its functions. "
        "The node refuses it at Execute, after BindComplete. A fix has to check rights at Bind.",
    ),
)
