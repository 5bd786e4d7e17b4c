"""CI runs only a share of some tiers, so no promise to clients may rest on those alone."""

import re

from tests.lib.tiers import TESTS, tier_of_path


def test_each_promise_has_a_test_in_every_run() -> None:
    page = (TESTS.parent / "docs/design/protocol.md").read_text(encoding="utf-8")
    section = page.partition("\n## Promises\n")[2].partition("\n## ")[0]
    rows = re.findall(r"^\|.*", section, re.M)[2:]
    assert rows
    for row in rows:
        tiers = {tier_of_path(TESTS / path) for path in re.findall(r"`tests/([^`:]+)", row)}
        assert tiers & {"quick", "e2e"}, row
