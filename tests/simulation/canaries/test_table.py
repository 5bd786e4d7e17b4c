"""No canary is left out of CI's stage, and none that the protocol's page promises is missing."""

import importlib
import re
from functools import cache
from pathlib import Path

from tests.simulation.canaries.table import Canary

ROOT = Path(__file__).parents[3]


@cache
def modules_with_tables() -> list:
    paths = sorted((ROOT / "tests" / "simulation").glob("**/test_*.py"))
    return [
        importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
        for path in paths
        if re.search(r"^CANARIES = .*^@each_of", path.read_text(), re.M | re.S)
    ]


def test_every_table_is_run_under_the_marker():
    assert modules_with_tables()
    for module in modules_with_tables():
        marks = {mark.name: mark for mark in module.test_the_mistake_is_caught.pytestmark}
        assert marks.keys() - {"usefixtures"} == {"canary", "parametrize"}, module.__name__
        assert marks["parametrize"].kwargs["ids"] == list(module.CANARIES), module.__name__
        assert all(isinstance(each, Canary) for each in module.CANARIES.values())


def test_every_rule_with_a_canary_has_its_scenario():
    page = (ROOT / "docs" / "design" / "protocol.md").read_text()
    promised = set(re.findall(r"^\| (\d+) \|.*\| canary(?:,[^|]*)? \|$", page, re.M))
    numbers = {name.split()[0] for module in modules_with_tables() for name in module.CANARIES}
    assert promised
    assert promised <= numbers
