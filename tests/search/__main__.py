"""Try new seeds of the simulations, the fuzzers and the property tests."""

import argparse
import sys
from contextlib import closing

from tests.search import report
from tests.search.choice import KINDS, sample_of, trials_of
from tests.search.search import Search, has_passed


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.search", description=__doc__)
    parser.add_argument("--seed", type=int, required=True, help="the number that chooses trials")
    parser.add_argument("--sample", action="store_true", help="run only a fifth, as the gate does")
    parser.add_argument("--jobs", type=int, default=2, help="how many trials run at a time")
    parser.add_argument("--only", action="append", choices=KINDS, help="may be repeated")
    parser.add_argument("--list", action="store_true", help="print the trials, and run nothing")
    options = parser.parse_args()
    if options.seed < 0 or options.jobs < 1:
        parser.error("--seed must be at least 0, and --jobs at least 1")
    return options


def main() -> int:
    options = _options()
    chosen = (sample_of if options.sample else trials_of)(options.seed)
    trials = [each for each in chosen if each.kind in (options.only or KINDS)]
    if options.list:
        print(*(trial.command for trial in trials), sep="\n")
        return 0
    print(f"search {options.seed}: {len(trials)} trials", flush=True)
    results = []
    with closing(Search().run(trials, options.jobs)) as coming:
        for result in coming:
            print(report.describe(result), flush=True)
            results.append(result)
    print("", *report.summary(results), sep="\n")
    return 0 if has_passed(results) else 1


if __name__ == "__main__":
    sys.exit(main())
