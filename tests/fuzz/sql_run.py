"""Runs of the SQL generator: each case on a node and on PostgreSQL 15, and rolled back.

A difference is reduced, looked up in ``sql_known``, and reported with the command that repeats it.
"""

from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import psycopg

from tests.fuzz.sql_case import Case, More
from tests.fuzz.sql_compare import Difference
from tests.fuzz.sql_grammar import case_of
from tests.fuzz.sql_known import EXPECTED, OF_EARLIER_MINORS, OPEN, Known
from tests.fuzz.sql_reduce import reduce_case, skeleton
from tests.fuzz.sql_servers import Servers, servers
from tests.fuzz.sql_session import Answer
from tests.fuzz.wire_run import Limits

_CASES_PER_LINE: Final = 5000


@dataclass
class Finding:
    """One unexplained kind of difference, with its smallest case."""

    kind: str
    case: Case
    expected: str
    got: str
    repeat: str
    count: int = 1

    def __str__(self) -> str:
        return (
            f"## {self.kind} ({self.count} times)\n\n{self.case}\n\nPostgreSQL: {self.expected}\n"
            f"nodedb:     {self.got}\n({self.repeat})\n"
        )


@dataclass
class Report:
    """What a run found."""

    seed: int
    subject: str = ""
    force: str = ""
    done: int = 0
    statements: int = 0
    accepted: int = 0
    # PostgreSQL itself answers them in several ways.
    left_open: int = 0
    known: Counter[Known] = field(default_factory=Counter)
    found: dict[str, Finding] = field(default_factory=dict)

    def summary(self) -> str:
        """Return one line."""
        return (
            f"{self.done} cases of {self.statements} statements, {self.accepted} accepted by "
            f"PostgreSQL, {len(self.found)} unexplained kinds of difference, {self.known.total()} expected ones, "
            f"{self.left_open} left open by SQL"
        )

    def text(self) -> str:
        """Return the findings to read."""
        known = [f"* {count} times: {known.reason}" for known, count in self.known.most_common()]
        found = sorted(self.found.values(), key=lambda finding: finding.kind)
        return "\n".join([f"# Seed {self.seed}: {self.summary()}\n", *known, "", *map(str, found)])

    def write(self, path: Path) -> None:
        """Write the findings file."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.text(), encoding="utf-8")

    def repeat(self, number: int) -> str:
        """Return the command that repeats one case."""
        subject = f" --subject {self.subject}" if self.subject else ""
        force = f" --force {self.force}" if self.force else ""
        return (
            f"python -m tests.fuzz.run --generator sql --seed {self.seed}{subject}{force}"
            f" --from {number} --count 1"
        )


def run_sql(
    node_dsn: str,
    postgres_dsn: str,
    seed: int,
    limits: Limits,
    *,
    subject: str = "",
    force: str = "",
    findings: Path | None = None,
) -> Report:
    """Compare generated cases."""
    report = Report(seed, subject, force)
    with psycopg.connect(postgres_dsn) as judge:
        is_outdated = judge.info.server_version < 150020
    causes = (*EXPECTED, *OPEN, *(OF_EARLIER_MINORS if is_outdated else ()))
    with servers(node_dsn, postgres_dsn) as both:
        for number in limits.cases():
            case = case_of(seed, number, subject)
            _compare(both, case, causes, report, report.repeat(number))
            if findings and report.done % _CASES_PER_LINE == 0:
                print(report.summary(), flush=True)
                report.write(findings)
    return report


def _compare(
    both: Servers, case: Case, causes: tuple[Known, ...], report: Report, repeat: str
) -> None:
    found, expected, got = both.difference(case)
    report.done += 1
    report.statements += sum(not isinstance(step, More) for step in case.steps)
    report.accepted += bool(expected) and not any(answer.error for answer in expected)
    if found is None:
        return
    if expected and both.is_open(case, expected):
        report.left_open += 1
        return
    small, last = _reduced(both, case, found, expected, got)
    key = f"{last.kind}: {skeleton(small)}"
    for known in causes:
        if known.explains(str(small), last.kind):
            report.known[known] += 1
            return
    if key in report.found:
        report.found[key].count += 1
        return
    _, expected, got = both.difference(small)
    shown = [str(side[last.step]) if side else "" for side in (expected, got)]
    report.found[key] = Finding(last.kind, small, *shown, repeat)


def _reduced(
    both: Servers, case: Case, found: Difference, expected: list[Answer], got: list[Answer]
) -> tuple[Case, Difference]:
    """Return the smallest case with a difference of the same kind, and that difference."""
    is_refused = bool(expected) and bool(expected[found.step].error)
    last = found

    def shows(candidate: Case) -> bool:
        nonlocal last
        other, expected, _ = both.difference(candidate)
        if other is None or other.kind != found.kind:
            return False
        if expected and bool(expected[other.step].error) != is_refused:
            return False
        if expected and both.is_open(candidate, expected):
            return False
        last = other
        return True

    if not shows(case):
        return case, found._replace(kind=f"once only: {found.kind}")
    small = reduce_case(case, shows)
    shows(small)
    return small, last
