"""A schema for each tenant: does a request cost more among 2,000 tenants than among 20?

A request sets the search path and runs prepared statements of 1.2 kB; with ``--qualified`` the
texts name the schema instead. Requests and catalog queries go to all tenants in turn. Figures are
medians of the servers' own CPU time, which are measured in alternating rounds.

Usage: ``python -m bench.schemas [--many 2000] [--statements 20] [--qualified] [--cluster]``
"""

import argparse
import contextlib
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import median
from typing import Any, Final

from bench.clusters import System, nodedb_cluster
from bench.servers import Server, cpu_by_process, cpu_since, nodedb, postgresql

FEW: Final = 20
GROWTH_MAX: Final = 1.5
WARM_UP_PASSES: Final = 5
"""A plan is compiled when it has run a few times."""
ROUNDS: Final = 7
CALLS: Final = 40
"""Of one round."""
BATCH: Final = 20
"""So many tenants are made, or warmed up, in one round trip."""
_STRIDE: Final = 7
"""The measured calls go to every seventh tenant, so that the rounds cover the whole range."""
_COLUMNS: Final = [f"shipping_address_line_{number}" for number in range(17)]
TENANT: Final = f"""
CREATE SCHEMA {{0}};
CREATE TABLE {{0}}.customers (id int PRIMARY KEY, {" text, ".join(_COLUMNS)} text);
CREATE TABLE {{0}}.orders (id int PRIMARY KEY, customer int REFERENCES {{0}}.customers);
INSERT INTO {{0}}.customers VALUES (1); INSERT INTO {{0}}.orders VALUES (1, 1)
"""
_LIST: Final = ", ".join(f"customers.{name} AS customers_{name}" for name in _COLUMNS)
_SOURCES: Final = (
    "{0}customers WHERE id = %s",
    "{0}customers JOIN {0}orders ON customer = customers.id WHERE orders.id = %s",
    "{0}customers WHERE id >= %s ORDER BY id LIMIT 10",
)
COLUMN_QUERIES: Final = {
    "information_schema.columns": "SELECT column_name, data_type FROM information_schema.columns"
    " WHERE table_schema = %s AND table_name = 'customers' ORDER BY ordinal_position",
    "pg_attribute": "SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute"
    " JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace"
    " WHERE nspname = %s AND relname = 'customers' AND attnum > 0 ORDER BY attnum",
}


class Application:
    """One connection that serves all tenants of some servers, by way of the last one."""

    def __init__(self, servers: list[Server], count: int, options: argparse.Namespace) -> None:
        self.connection: Any = servers[-1].connect()
        self.connection.prepared_max = None
        tenants = [f"tenant_{number}" for number in range(count)]
        self._batches = [tenants[at : at + BATCH] for at in range(0, count, BATCH)]
        self._turns = islice(cycle(tenants), 0, None, _STRIDE)
        self._servers = servers
        self._is_qualified = options.qualified
        sources = enumerate(islice(cycle(_SOURCES), options.statements))
        self._texts = [f"SELECT {number}, {_LIST} FROM {source}" for number, source in sources]
        for batch in self._batches:
            self.connection.execute(";".join(map(TENANT.format, batch)))
        if servers[0].name == "postgresql":
            self.connection.execute("ANALYZE pg_class, pg_namespace, pg_attribute, pg_type")

    def request(self, tenant: str) -> list[Any]:
        """Run all statements for a tenant; returns their cursors."""
        prefix = f"{tenant}." if self._is_qualified else ""
        if not prefix:
            self.connection.execute(f"SET search_path = {tenant}", prepare=False)
        run = self.connection.execute
        return [run(text.format(prefix), [1], prepare=True) for text in self._texts]

    def columns(self, tenant: str, query: str) -> list[Any]:
        """Ask for the columns of one of a tenant's tables."""
        return [self.connection.execute(query, [tenant], prepare=True)]

    def warm_up(self, call: "Call", passes: int) -> None:
        """Make a call for all tenants in turn, so many times."""
        # A gateway runs such a pipeline itself, which would leave the leader without plans.
        together = self.connection.pipeline if len(self._servers) == 1 else contextlib.nullcontext
        for batch in self._batches * passes:
            with together():
                for tenant in batch:
                    call(self, tenant)

    def cost_ms(self, call: "Call") -> float:
        """Return what a call costs the servers, over the next tenants."""
        before = cpu_by_process(self._servers)
        for tenant in islice(self._turns, CALLS):
            assert all(cursor.rowcount > 0 for cursor in call(self, tenant))
        return sum(cpu_since(before, self._servers)) * 1e3 / CALLS


Call = Callable[[Application, str], list[Any]]


def compare(title: str, call: Call, applications: list[Application], passes: int) -> float:
    """Print one line, and return by how much nodedb's cost grows. PostgreSQL needs one pass."""
    for each, count in zip(applications, (passes, passes, 1, 1), strict=True):
        each.warm_up(call, count)
    rounds = [[each.cost_ms(call) for each in applications] for _ in range(ROUNDS)]
    few, many, their_few, their_many = map(median, zip(*rounds, strict=True))
    print(
        f"{few:8.2f} {many:8.2f} {many / few:7.2f}"
        f" {their_few:8.2f} {their_many:8.2f} {their_many / their_few:7.2f}  {title}",
        flush=True,
    )
    return many / few


def with_one_leader(cluster: System) -> list[Server]:
    """Return the members, of which only the first may lead.

    Otherwise the lead follows the client in whichever cluster is busy for long enough.
    """
    leader = cluster.leader()
    others = [each for each in cluster.members if each != leader]
    for each in others:
        with each.connect() as connection:
            facts = {row[0]: row[1] for row in connection.execute("SHOW CLUSTER")}
            connection.execute(f"ALTER NODE {facts['node_id']} SET may_lead = off".encode())
    return [leader, *others]


def main() -> int:
    """Measure; returns 1 if a cost grows by more than ``GROWTH_MAX``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--many", type=int, default=2000, help="the larger number of tenants")
    parser.add_argument("--statements", type=int, default=20, help="of one request")
    parser.add_argument("--qualified", action="store_true", help="name the schema in each text")
    parser.add_argument("--cluster", action="store_true", help="three nodes, through a gateway")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        Path(name).chmod(0o755)
        applications = []
        for start in (nodedb, postgresql):
            for count in (FEW, options.many):
                folder = Path(name) / str(len(applications))
                if start is nodedb and options.cluster:
                    cluster = stack.enter_context(nodedb_cluster(folder, hashes=False))
                    servers = with_one_leader(cluster)
                else:
                    servers = [stack.enter_context(start(folder))]
                applications.append(Application(servers, count, options))
                stack.enter_context(applications[-1].connection)
        print(f"{'nodedb':>25} {'PostgreSQL':>25}  (ms among {FEW}, among {options.many}, growth)")
        growths = [compare("a request", Application.request, applications, WARM_UP_PASSES)]
        for title, query in COLUMN_QUERIES.items():
            growths.append(
                compare(title, partial(Application.columns, query=query), applications, 1)
            )
    return int(max(growths) > GROWTH_MAX)


if __name__ == "__main__":
    sys.exit(main())
