"""Runs trials, and reduces those that fail to their failing cases."""

import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass, field

from tests.search.trial import Outcome, Trial

_CASES_TRIED_ALONE = 3


@dataclass(frozen=True)
class Result:
    trial: Trial
    outcome: Outcome
    cases: tuple["Result", ...] = ()
    """The trial's failing cases, if each of them also fails by itself."""

    @property
    def has_passed(self) -> bool:
        return self.outcome.status == 0

    @property
    def findings(self) -> set[str]:
        return self.outcome.findings(self.trial.finding)


def patience(trial: Trial) -> float:
    """Return the seconds after which a trial counts as hanging, with room for a busy machine."""
    return 120 + 10 * trial.cost


@dataclass
class Search:
    patience: Callable[[Trial], float] = patience
    _stop: threading.Event = field(default_factory=threading.Event, init=False)

    def run(self, trials: Sequence[Trial], jobs: int) -> Iterator[Result]:
        """Yield results as they come."""

        def unless_stopped(trial: Trial) -> Result | None:
            if missing := [str(path) for path in trial.needs if not path.exists()]:
                return Result(trial, Outcome(1, f"it needs {' and '.join(missing)}"))
            if self._stop.is_set():
                return None
            return self._reduced(self.attempt(trial))

        with ThreadPoolExecutor(jobs) as pool:
            try:
                futures = [pool.submit(unless_stopped, trial) for trial in trials]
                yield from filter(None, (each.result() for each in as_completed(futures)))
            finally:
                self._stop.set()

    def attempt(self, trial: Trial) -> Result:
        return Result(trial, trial.run(self.patience(trial), self._stop))

    def _reduced(self, result: Result) -> Result:
        named = result.trial.cases_in(result.outcome.output) if result.findings else []
        cases = tuple(map(self.attempt, named)) if len(named) <= _CASES_TRIED_ALONE else ()
        is_reduced = all(case.findings for case in cases)
        return Result(result.trial, result.outcome, cases) if is_reduced else result


def has_passed(results: Sequence[Result]) -> bool:
    return bool(results) and all(each.has_passed for each in results)
