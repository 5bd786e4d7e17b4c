"""What does a row cost that another node has? Two nodes, one replica, all clients at the first.

They read a row of their own node, and in turn one of the other. Printed is the CPU time that both
nodes together take for a read; the target for the ratio is 1.6.
"""

import argparse
import statistics
import tempfile
from pathlib import Path

from bench.rates import process_ids
from bench.scaling import ClusterShape, fill, measure, running

SELECT = "\\set aid {}\nSELECT abalance FROM pgbench_accounts WHERE aid = :aid;\n"


def main() -> None:
    """Measure both rows in turn, and compare."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clients", type=int, default=24)
    parser.add_argument("--cores", type=float, default=0.0, help="of each node; 0: all share")
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=5)
    parser.set_defaults(scale=1)
    options = parser.parse_args()
    with running(ClusterShape(2), Path(tempfile.gettempdir())) as servers:
        fill(servers[0], options.scale)
        with servers[0].connect() as connection:
            connection.execute("ALTER CLUSTER SET rebalance_interval = 0")
            own = int(dict(connection.execute("SHOW CLUSTER").fetchall())["node_id"])
            where = "SHOW ROUTING FOR TABLE pgbench_accounts KEY ({})"
            keys = {
                connection.execute(where.format(key)).fetchall()[0][2] == own: key
                for key in range(1, 100_000, 997)
            }
        ratios = []
        for _ in range(options.rounds):
            local, remote = (
                measure(servers[:1], process_ids(servers), SELECT.format(key), options).cpu_us
                for key in (keys[True], keys[False])
            )
            print(f"local {local:.1f} us, remote {remote:.1f} us", flush=True)
            ratios.append(remote / local)
    print(f"a remote read takes {statistics.median(ratios):.2f} times the CPU of a local one")


if __name__ == "__main__":
    main()
