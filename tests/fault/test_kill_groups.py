"""The only voter of several groups commits in all of them by one batch of its log."""

from pathlib import Path

from tests.lib.node_process import running
from tests.lib.transfers import check_transfers, kill_amid_transfers, open_accounts


def test_no_kill_leaves_half_a_transfer(tmp_path: Path) -> None:
    with running(tmp_path / "store", groups="3") as node:
        open_accounts(node)
        acknowledged: set[int] = set()
        for _ in range(3):
            acknowledged |= kill_amid_transfers(node)
            check_transfers(node.start(), acknowledged)
