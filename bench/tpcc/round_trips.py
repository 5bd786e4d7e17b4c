"""Scenarios that count round trips, on three simulated nodes whose messages alone take time."""

from functools import partial

from bench.tpcc import placement, rails
from bench.tpcc.client import Client
from bench.tpcc.terminals import Run, Terminals
from bench.tpcc.transactions import KINDS
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.shops import charge_only_hops, round_trips_in
from tests.simulation.whole.world import World

Counts = dict[str, dict[str, list[int]]]
"""By form or style and by kind, the round trips of each operation."""


async def _start(world: World) -> tuple[Cluster, list[partial[Client]]]:
    cluster = await Cluster(world).start()
    await cluster.nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")
    ids = {node: await node.node_id() for node in cluster.nodes}
    nodes = sorted(ids, key=ids.get)
    return cluster, [partial(Client, node.host, node.port, "nodedb") for node in nodes]


async def of_tpcc(world: World, run: Run) -> Counts:
    """One transaction runs at a time, so that none waits for a lock."""
    cluster, nodes = await _start(world)
    terminals = Terminals(run, nodes)
    charge_only_hops(cluster)
    counts = {form: {kind: [] for kind in KINDS} for form in run.forms}
    for form in run.forms:
        terminals.warm_up(form)
        for client, transaction in terminals.deal():
            seconds = client.run(transaction.operation(form))
            counts[form][transaction.kind].append(round_trips_in(seconds))
    terminals.finish()
    return counts


async def with_rails(world: World, run: Run) -> tuple[Client, list[partial[Client]]]:
    """Return the owner of the filled tables, and what connects to each node."""
    cluster, nodes = await _start(world)
    owner = nodes[0]()
    owner.ask_all(rails.tables(is_sharded=run.is_sharded, shared=run.shared))
    if run.is_sharded:
        placement.deal_out(owner, "tenants", rails.TENANTS)
    owner.ask_all([*rails.policies(), *rails.rows()])
    charge_only_hops(cluster)
    return owner, nodes


async def of_rails(world: World, run: Run) -> Counts:
    """A client at each node changes its tenant with every statement, as one of a pool does."""
    _, nodes = await with_rails(world, run)

    def count(client: Client, name: str, style: str, tenant: int, number: int) -> int:
        if style in rails.ROLES:
            client.ask(f"SET app.tenant = {tenant}")
        return round_trips_in(client.run(rails.operation(name, style, tenant, number)))

    counts: Counts = {style: {} for style in rails.STYLES}
    for style in rails.STYLES:
        clients = [connect(rails.ROLES.get(style, "nodedb")) for connect in nodes]
        for name in rails.BY_ID_ALONE if style == "id" else rails.STATEMENTS:
            for number in range(2):  # The first round fills caches.
                counts[style][name] = [
                    count(client, name, style, tenant + 1, number)
                    for client in clients
                    for tenant in range(rails.TENANTS)
                ]
    return counts
