"""Deals tenants out to a cluster's leaders. A hash spreads thousands evenly, but not six."""

import time

from bench.tpcc.client import Client

MOVE_SECONDS = 120
_GROUPS = """SELECT min(group_id) FROM [SHOW ROUTING]
    GROUP BY leaseholder_node_id ORDER BY leaseholder_node_id"""


def deal_out(client: Client, table: str, count: int) -> None:
    """Put tenant 1 at the leader with the least id, tenant 2 at the next, and so on."""

    def place_of(tenant: int) -> tuple[int, int]:
        ((vshard, group, *_),) = client.ask(f"SHOW ROUTING FOR TABLE {table} KEY ({tenant})")
        return int(vshard), int(group)

    groups = [int(group) for (group,) in client.ask(_GROUPS)]
    for tenant in range(1, count + 1):
        (vshard, group), wanted = place_of(tenant), groups[(tenant - 1) % len(groups)]
        if group != wanted:
            client.ask(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {wanted}")
        deadline = time.monotonic() + MOVE_SECONDS
        while place_of(tenant)[1] != wanted:
            if time.monotonic() > deadline:
                raise TimeoutError(f"tenant {tenant} has not reached group {wanted}")
            time.sleep(0.2)
