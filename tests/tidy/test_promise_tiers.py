"""CI has no time for all tests, so each promise to clients needs one that it always runs."""

import re

from tests.lib.repository import text_of
from tests.lib.tiers import TESTS, may_have, tier_of_path


def is_in_every_run(name: str) -> bool:
    path = TESTS / name
    if path.is_dir():
        return any(may_have(["quick"], file) for file in path.rglob("test_*.py"))
    is_marked = re.search(r"^pytestmark = .*mark\.every_run", text_of(f"tests/{name}"), re.M)
    return may_have(["quick"], path) or (tier_of_path(path) == "e2e" and bool(is_marked))


def test_each_promise_has_a_test_in_every_run() -> None:
    page = text_of("docs/design/protocol.md")
    section = page.partition("\n## Promises\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\|.*", section, re.M)[2:]
    assert rows
    for row in rows:
        assert any(map(is_in_every_run, re.findall(r"`tests/([^`:]+)", row))), row
