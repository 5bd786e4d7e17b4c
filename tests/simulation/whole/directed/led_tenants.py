"""A cluster with tenants at known leaders, and mistakes to plant in how they are read."""

import asyncio
import contextlib
from functools import partial
from unittest.mock import patch

from nodedb.kv.caches.row_cache import RowCache
from nodedb.kv.leader.pending import Pending
from nodedb.kv.reads.vshard_rows import VshardRows
from nodedb.txn.atomic_commit import last_agent_commit
from nodedb.txn.groups.confinement import Confinement
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.reads.tenant_lookups import FirstTry
from nodedb.txn.rows.routed_store import RoutedStore
from sql.executor.constraints.key_lookups import Constraint
from tests.simulation.whole.cluster import AT_LEADERS, Cluster
from tests.simulation.whole.directed.shops import charge_only_hops, round_trips_in

TABLES = """
CREATE TABLE projects (id int PRIMARY KEY, t bigint NOT NULL, code text UNIQUE, n int) {option};
CREATE TABLE tasks (id int PRIMARY KEY, t int NOT NULL, project int REFERENCES projects, n int,
    tags int[], body text, UNIQUE (n, t)) {option};
CREATE TABLE notes (t int NOT NULL, n int, FOREIGN KEY (t, n) REFERENCES tasks (t, n)
    ON DELETE CASCADE ON UPDATE CASCADE) {option};
CREATE INDEX ON tasks (project);
CREATE INDEX ON tasks USING gin (tags);
CREATE FUNCTION all_tasks() RETURNS int STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN (SELECT count(body IS NULL) FROM tasks); END';
INSERT INTO projects VALUES (1, {a}, 'a', 0), (2, {b}, 'b', 0), (3, {c}, 'c', 0), (4, {c}, 'd', 0);
INSERT INTO tasks SELECT g, t, id, g, ARRAY[g % 2] FROM generate_series(1, 30) g, projects
    WHERE id = 1 + (g - 1) % 3;
INSERT INTO tasks VALUES (31, {a}, 4, 31);
INSERT INTO notes SELECT t, n FROM tasks WHERE id < 7
"""
"""Task 31 belongs to another tenant than its project does."""


class Tenants:
    """Tenants ``a`` and ``b`` share a group that ``near`` leads, and ``far`` leads ``c``.

    Neither node has the oracle. The schema ``plain`` has the same rows at home.
    """

    async def start(self, world) -> "Tenants":
        flags = "--set", "nodedb.forwarding=off", "--set", "autovacuum=off", *AT_LEADERS
        cluster = self.cluster = await Cluster(world, 3, *flags).start()
        await cluster.nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")
        leaders = await cluster.leaders()
        self.near, self.far = (node for node in cluster.nodes if node is not leaders[0])
        self.owner = await leaders[0].connect()
        await self.owner.execute("CREATE TABLE places (t int PRIMARY KEY) WITH (distribute_by = t)")
        groups = {tenant: (await self.place(tenant))[1] for tenant in range(1, 30)}
        a = next(tenant for tenant, group in groups.items() if leaders[group] is self.near)
        b = next(tenant for tenant, group in groups.items() if group == groups[a] and tenant != a)
        c = next(tenant for tenant, group in groups.items() if leaders[group] is self.far)
        self.names = {"a": a, "b": b, "c": c}
        await self.owner.execute("CREATE SCHEMA plain")
        for schema, option in (("plain", ""), ("public", "WITH (distribute_by = t)")):
            await self.owner.execute(f"SET search_path = {schema}")
            await self.owner.execute(TABLES.format(option=option, **self.names))
        charge_only_hops(cluster)
        return self

    async def place(self, tenant: int) -> tuple[int, int]:
        """Return a tenant's vshard and group."""
        return (await self.owner.fetchrow(f"SHOW ROUTING FOR TABLE places KEY ({tenant})"))[:2]

    async def move(self, name: str, group: int) -> None:
        vshard, _ = await self.place(self.names[name])
        await self.owner.execute(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group}")
        for _ in range(200):
            if await self.place(self.names[name]) == (vshard, group):
                return
            await asyncio.sleep(0.1)
        raise AssertionError(f"tenant {name} has not moved")

    async def rows(self, session, text: str) -> list[tuple]:
        return list(map(tuple, await session.fetch(text.format(**self.names))))

    async def trips(self, session, text: str) -> int:
        """Return the round trips between nodes that a statement takes."""
        began = self.cluster.world.now
        await self.rows(session, text)
        return round_trips_in(self.cluster.world.now - began)

    @contextlib.contextmanager
    def mistaken(self, name: str):
        for node in self.cluster.nodes:
            node.call(partial(_plant, name))
        try:
            yield
        finally:
            for node in self.cluster.nodes:
                node.call(_restore)


def _in_own_tenant(constraint, store, _keys):
    return store.of_tenant(constraint.child, store.likely_tenant(constraint.child))


def _whole_group(store, prefix):
    rows = store.routed.home_rows(prefix)
    return rows and (rows.group.group, rows.reads)


MISTAKES = {
    "takes a miss for final": [(FirstTry, "is_final", lambda *_: True)],
    "reads others at a tenant's snapshot": [
        (Confinement, "snapshot_tenant", lambda within, _: within.tenant),
        (RoutedKeys, "check_recent", lambda *_: None),
    ],
    "seeks children in one tenant": [(Constraint, "children_store", _in_own_tenant)],
    "confines a function with its caller": [(RoutedStore, "within", lambda store, _: store)],
    "doubts no tenant": [(Pending, "writes_to", lambda *_: False)],
    "doubts all tenants": [(Pending, "writes_to", lambda *_: True)],
    "prepares the tenant's rows": [(last_agent_commit, "_has_rows", lambda _: True)],
    "caches a tenant's postings for all": [(RoutedStore, "quiet_group", _whole_group)],
    "evicts no tenant's rows": [(RowCache, "forget_written", lambda *_: None)],
    "shows a moving vshard": [(VshardRows, "own", lambda _, values: values)],
}


_planted = contextlib.ExitStack()


def _plant(name: str) -> None:
    for change in MISTAKES[name]:
        _planted.enter_context(patch.object(*change))


def _restore() -> None:
    _planted.close()
