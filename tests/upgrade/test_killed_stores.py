"""A single node of each release is killed amid commits, and this release opens its store."""

import pytest

from tests.lib.node_process import NodeProcess
from tests.lib.releases import RELEASES
from tests.lib.transfers import check_transfers, kill_amid_transfers, open_accounts

pytestmark = pytest.mark.timeout(600)
AT_HOME = pytest.mark.distribution("auto")

SAMPLE = {
    *(f"by itself-{each}" for each in RELEASES),
    f"three groups-{RELEASES[1]}",
    f"homes-{RELEASES[-1]}",
}
"""The cases that are not slow."""


def case(layout, groups, commit, *marks):
    name = f"{layout}-{commit}"
    marks += () if name in SAMPLE else (pytest.mark.slow,)
    return pytest.param(groups, commit, marks=marks, id=name)


@pytest.mark.parametrize(
    ("groups", "commit"),
    [
        *(case("by itself", "", each) for each in RELEASES),
        *(case("three groups", "3", each) for each in RELEASES),
        *(case("homes", "3", each, AT_HOME) for each in RELEASES[2:]),
    ],
)
def test_a_store_that_was_left_amid_commits_comes_over(tmp_path, release, groups, commit):
    node = NodeProcess(tmp_path / "store", groups=groups)
    try:
        node.environment = release(commit)
        open_accounts(node.start())
        acknowledged = kill_amid_transfers(node)
        node.environment = {}
        check_transfers(node.start(), acknowledged)
        acknowledged |= kill_amid_transfers(node)
        check_transfers(node.start(), acknowledged)
    finally:
        node.kill()
