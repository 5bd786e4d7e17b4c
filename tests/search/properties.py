"""Run the Hypothesis tests of some files with a seed, also where the variable CI is set.

Hypothesis otherwise tries the same examples in each run there, whatever seed it is given.
"""

import argparse
import os
import sys

import pytest


class _NewExamples:
    @pytest.hookimpl(trylast=True)
    def pytest_configure(self) -> None:
        from hypothesis import HealthCheck, settings  # pytest wants to import its plugins first.

        settings.register_profile(
            "search",
            settings.default,
            derandomize=False,
            database=None,
            suppress_health_check=[HealthCheck.too_slow],
        )
        settings.load_profile("search")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.search.properties", description=__doc__)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("files", nargs="+")
    options = parser.parse_args()
    os.environ["TEST_SEED"] = str(options.seed)
    choice = "-m", "hypothesis and not slow", "-rf", "--tb=short", "-p", "no:cacheprovider"
    return pytest.main([*choice, *options.files], plugins=[_NewExamples()])


if __name__ == "__main__":
    sys.exit(main())
