"""A cluster that was bootstrapped with one data group gets a second one, in the middle of its work."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_relocation import (
    ACCOUNTS,
    SEED,
    Transfers,
    groups,
    make_accounts,
    moving,
)
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

PAY = "UPDATE account SET balance = balance + %s WHERE id = %s RETURNING balance"
FIND = "SELECT balance FROM account WHERE id = %s"


def pay_and_find(connection: psycopg.Connection, account: int) -> None:
    """Run statements as often as it takes for client and server to prepare them."""
    for _ in range(8):
        (before,) = connection.execute(FIND, [account], prepare=True).fetchone() or (None,)
        (after,) = connection.execute(PAY, (1, account), prepare=True).fetchone() or (None,)
        assert (after or 0) - (before or 0) == 1
        connection.execute(PAY, (-1, account), prepare=True)


@pytest.mark.distribution("hash")
def test_only_group_is_split_under_load(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "1") as cluster:
        query(cluster.nodes[0], "ALTER CLUSTER SET rebalance_interval = 0")
        make_accounts(cluster.nodes[0])
        sessions = [node.connect() for node in cluster.nodes]
        for session in sessions:
            pay_and_find(session, 7)
        with Transfers(cluster) as transfers:
            wait_for(lambda: transfers.counts["moved"] > 30 or transfers.faults, 20, "transfers")
            query(cluster.nodes[1], "ALTER GROUP 1 SPLIT")
            wait_for(
                lambda: (len(groups(cluster)) == 2 and not moving(cluster)) or transfers.faults,
                60,
                "two groups with rows",
            )
            seen = transfers.counts["moved"]
            wait_for(
                lambda: transfers.counts["moved"] > seen + 30 or transfers.faults, 20, "transfers"
            )
        print(groups(cluster), transfers.counts, "longest", round(max(transfers.pauses), 3))
        assert not transfers.faults, f"seed {SEED}"
        check_accounts(cluster, transfers.counts["moved"])
        for session in sessions:
            pay_and_find(session, 7)
        for node in cluster.nodes:  # What they read again at a start is what they went on with.
            node.close_connections()
            assert node.stop() == 0
            node.start()
        check_accounts(cluster, transfers.counts["moved"])


def check_accounts(cluster: ClusterProcess, moved_count: int) -> None:
    for node in cluster.nodes:
        assert query(node, "SELECT count(*) FROM moved") == [(moved_count,)]
        found = query(node, "SELECT sum(balance), count(*) FROM account WHERE name = 'a' || id")
        assert found == [(ACCOUNTS * 100, ACCOUNTS)]
        with pytest.raises(psycopg.errors.UniqueViolation):
            query(node, "INSERT INTO account VALUES (1000, 0, 'a7')")


def test_a_standalone_node_keeps_one_group(tmp_path: Path) -> None:
    with (
        running(tmp_path / "node", groups="") as node,
        pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="a standalone node"),
    ):
        query(node, "ALTER GROUP 1 SPLIT")
