"""What a search prints: a line for each trial, the output of those that fail, and a summary."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from tests.search.search import Result, Verdict, has_passed
from tests.search.trial import Trial

_LINES_AT_EACH_END = 80
_COUNTED = ("faults", "operations")
"""A plan only allows these. The runner counts those that took place."""


def describe(result: Result) -> str:
    line = f"{result.verdict.value} ({result.cpu_seconds:.0f} s): {result.trial.command}"
    if result.verdict is Verdict.PASSED:
        return line
    lines = result.outcome.output.splitlines()
    if len(lines) > 2 * _LINES_AT_EACH_END:
        lines[_LINES_AT_EACH_END:-_LINES_AT_EACH_END] = ["..."]
    return "\n    ".join((line, *lines))


def summary(trials: Sequence[Trial], results: Sequence[Result]) -> Iterator[str]:
    counts, seconds, covered = Counter(), Counter(), defaultdict(set)
    for result in results:
        counts[result.trial.kind] += 1
        seconds[result.trial.kind] += result.cpu_seconds
        for topic, name in result.trial.covers:
            if topic not in _COUNTED or re.search(rf"\b[1-9]\d* {name}\b", result.outcome.output):
                covered[topic].add(name)
    for kind, planned in Counter(trial.kind for trial in trials).items():
        yield f"{kind}: {counts[kind]} of {planned} trials, {seconds[kind]:.0f} s of processor time"
    for topic, names in sorted(covered.items()):
        yield f"covered {topic}: {', '.join(sorted(names))}"
    for result in results:
        if result.verdict is not Verdict.PASSED:
            yield f"{result.verdict.value}: {result.reason}\n    repeat: {result.trial.command}"
    verdicts = Counter(result.verdict for result in results)
    yield (
        f"search {'passed' if has_passed(results) else 'FAILED'}: {verdicts[Verdict.PASSED]} passed,"
        f" {verdicts[Verdict.FAILED]} failed, {verdicts[Verdict.OLDER]} older faults to fix next,"
        f" {len(trials) - len(results)} beyond the budget; {seconds.total():.0f} s of processor time"
    )
