"""What a search prints: a line for each trial, the output of those that fail, and a summary."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from tests.search.expected_failures import ExpectedFailure
from tests.search.search import Result, has_passed
from tests.search.trial import HANG

_LINES_AT_EACH_END = 80
_COUNTED = ("faults", "operations")
"""A plan only allows these. The runner counts those that took place."""


def describe(result: Result) -> str:
    verdict = "passed" if result.has_passed else "FAILED"
    line = f"{verdict} ({result.outcome.cpu_seconds:.0f} s): {result.trial.command}"
    if result.has_passed:
        return line
    lines = result.outcome.output.splitlines()
    if len(lines) > 2 * _LINES_AT_EACH_END:
        lines[_LINES_AT_EACH_END:-_LINES_AT_EACH_END] = ["..."]
    return "\n    ".join((line, *lines))


def summary(results: Sequence[Result]) -> Iterator[str]:
    counts, seconds, covered = Counter(), Counter(), defaultdict(set)
    for result in results:
        counts[result.trial.kind] += 1
        seconds[result.trial.kind] += result.outcome.cpu_seconds
        for topic, name in result.trial.covers:
            if topic not in _COUNTED or re.search(rf"\b[1-9]\d* {name}\b", result.outcome.output):
                covered[topic].add(name)
    for kind, count in counts.items():
        yield f"{kind}: {count} trials, {seconds[kind]:.0f} s of processor time"
    for topic, names in sorted(covered.items()):
        yield f"covered {topic}: {', '.join(sorted(names))}"
    failed = [result for result in results if not result.has_passed]
    for result in failed:
        yield from _failure(result)
    yield (
        f"search {'passed' if has_passed(results) else 'FAILED'}:"
        f" {len(results) - len(failed)} passed, {len(failed)} failed;"
        f" {seconds.total():.0f} s of processor time"
    )


def _failure(result: Result) -> Iterator[str]:
    yield f"FAILED: {result.trial.command}"
    if result.outcome.status is None:
        yield f"    {HANG}"
    elif not result.findings:
        last_line = result.outcome.output.strip().rpartition("\n")[2]
        yield f"    it has ended without a finding: {last_line}"
    else:
        yield "    Fix it, or add this with its reason to tests/search/expected_failures.py:"
        for each in result.cases or (result,):
            findings = tuple(sorted(each.findings))
            yield f"    {ExpectedFailure(each.trial.kind, each.trial.command, findings, '')!r},"
