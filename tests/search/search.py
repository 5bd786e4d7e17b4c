"""Runs trials within a budget, and tells new failures from those that the base commit has too."""

import enum
import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, replace

from tests.search.trial import HANG, Outcome, Tree, Trial

_FINDINGS_SHOWN = 10


class Verdict(enum.Enum):
    PASSED = "passed"
    OLDER = "OLDER FAULT"
    FAILED = "FAILED"


@dataclass(frozen=True)
class Result:
    trial: Trial
    verdict: Verdict
    outcome: Outcome
    reason: str = ""
    on_base: tuple[Outcome, ...] = ()

    @property
    def cpu_seconds(self) -> float:
        return sum(each.cpu_seconds for each in (self.outcome, *self.on_base))


def patience(trial: Trial) -> float:
    """Return the seconds after which a trial counts as hanging, with room for a busy machine."""
    return 120 + 10 * trial.cost


@dataclass
class Search:
    tree: Tree
    base: Callable[[], Tree]
    """It is called at the first failure."""
    patience: Callable[[Trial], float] = patience

    def __post_init__(self) -> None:
        self._stop, self._exporting = threading.Event(), threading.Lock()
        self._base: Tree | None = None

    def run(
        self,
        trials: Sequence[Trial],
        seconds: float,
        jobs: int,
        clock: Callable[[], float] = time.monotonic,
    ) -> Iterator[Result]:
        """Yield results as they come. After so many seconds no further trial begins."""
        deadline = clock() + seconds

        def within_budget(trial: Trial) -> Result | None:
            if missing := [str(path) for path in trial.needs if not path.exists()]:
                reason = f"it needs {' and '.join(missing)}"
                return Result(trial, Verdict.FAILED, Outcome(1, ""), reason)
            return None if self._stop.is_set() or clock() >= deadline else self._judge(trial)

        with ThreadPoolExecutor(jobs) as pool:
            try:
                futures = [pool.submit(within_budget, trial) for trial in trials]
                yield from filter(None, (each.result() for each in as_completed(futures)))
            finally:
                self._stop.set()

    def _judge(self, trial: Trial) -> Result:
        outcome = self.tree.run(trial.arguments, self.patience(trial), self._stop)
        if outcome.status == 0:
            return Result(trial, Verdict.PASSED, outcome)
        findings = outcome.findings(trial.finding)
        if not findings or self._stop.is_set():
            reason = "it has ended without a finding that could be compared"
            return Result(trial, Verdict.FAILED, outcome, reason)
        # The base must have each finding, or an old one would hide a new one beside it.
        new, on_base = set(findings), []
        for older in self._on_base(trial, is_hanging=HANG in findings):
            on_base.append(older)
            new -= older.findings(trial.finding)
            if not new or _could_not_run(trial, older):
                break
        if new:
            verdict, reason = Verdict.FAILED, _why_new(trial, new, on_base)
        elif trial.tolerated and all(re.search(trial.tolerated, each) for each in findings):
            verdict, reason = Verdict.PASSED, ""
        else:
            verdict, reason = Verdict.OLDER, "the base fails in the same way"
        reason = f"{HANG}; {reason}" if HANG in findings else reason
        return Result(trial, verdict, outcome, reason, tuple(on_base))

    def _on_base(self, trial: Trial, *, is_hanging: bool) -> Iterator[Outcome]:
        with self._exporting:
            base = self._base = self._base or self.base()
        if trial.tolerated:
            base = replace(base, root=self.tree.root)
        attempts = trial.on_base or (trial.arguments,)
        for arguments in attempts[:1] if is_hanging else attempts:
            yield base.run(arguments, self.patience(trial), self._stop)


def _could_not_run(trial: Trial, outcome: Outcome) -> bool:
    return outcome.status != 0 and not outcome.findings(trial.finding)


def _why_new(trial: Trial, new: set[str], on_base: Sequence[Outcome]) -> str:
    if _could_not_run(trial, on_base[-1]):
        return "the base cannot run it: " + on_base[-1].output.strip().rpartition("\n")[2]
    if all(each.status == 0 for each in on_base):
        return "the base passes"
    return f"the base fails too, but without {sorted(new)[:_FINDINGS_SHOWN]}"


def has_passed(results: Sequence[Result]) -> bool:
    return bool(results) and all(each.verdict is not Verdict.FAILED for each in results)
