"""Strike the leader of three real nodes while clients that never retry work at the other two.

Before each fault, one node is given the lead of all groups. The command prints how long the clients
paused, their errors and the checker's verdict. After a finding it ends with status 1, and leaves the
history and the nodes' logs in a folder that it names.
"""

import argparse
import asyncio
import contextlib
import random
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event
from types import SimpleNamespace

import psycopg

from bench.tpcc.client import Client as Terminal
from tests.histories.clients import Client, Record
from tests.histories.nemesis import plant
from tests.histories.patient import summary
from tests.histories.patient.history import Outage
from tests.histories.patient.schema import CLIENTS_MAX
from tests.histories.patient.tpcc import PatientTerminals
from tests.histories.patient.workload import Patient
from tests.lib.cluster_process import (
    READY_SECONDS,
    ClusterProcess,
    http,
    query,
    running_cluster,
    wait_sparingly,
)
from tests.lib.machine_process import stopped
from tests.lib.node_process import NodeProcess

VICTIM = 2
"""Its place in the seed list."""
FINDINGS_SHOWN = 10
_LEADERS = "SELECT group_id, leader_id FROM [SHOW RAFT GROUPS] WHERE role <> 'none'"


@dataclass(frozen=True)
class Ordeal:
    seed: int
    kills: int = 0
    freezes: int = 0
    partitions: int = 0
    clients: int = 16
    terminals: int = 0
    by_tenant: bool = False
    hold: float = 6.0
    distribution: str = "auto"
    strict: bool = False


class Striker:
    """Deals the faults, in a thread of its own."""

    def __init__(self, cluster: ClusterProcess, workload: Patient, ordeal: Ordeal) -> None:
        self._cluster, self._told, self._ordeal = cluster, workload.told, ordeal
        self._victim = cluster.nodes[VICTIM]
        self._ids = cluster.node_ids()
        self.is_over = Event()

    def run(self) -> None:
        ordeal = self._ordeal
        faults = [self.kill] * ordeal.kills + [self.freeze] * ordeal.freezes
        faults += [self.partition] * ordeal.partitions
        random.Random(f"{ordeal.seed} faults").shuffle(faults)
        for fault in faults:
            self._give_all_leads()
            if self.is_over.is_set():
                return
            outage = Outage(fault.__name__, [self._victim.store.name], time.perf_counter())
            self._told.outages.append(outage)
            with fault():
                self.is_over.wait(ordeal.hold)
            wait_sparingly(self._are_ready, READY_SECONDS, "ready cluster")
            outage.ended = time.perf_counter()
        self._await_new_blocks(ordeal.clients if faults else 20 * ordeal.clients)

    def _are_ready(self) -> bool:
        for node in self._cluster.nodes:
            assert not node.has_ended, f"{node.store.name} has ended by itself"
        return all(http(node, "/health/ready")[0] == 200 for node in self._cluster.nodes)

    def _await_new_blocks(self, count: int) -> None:
        due = len(self._told.blocks) + count
        wait_sparingly(
            lambda: len(self._told.blocks) >= due or self.is_over.is_set(),
            2 * READY_SECONDS,
            "further blocks",
        )

    def _give_all_leads(self) -> None:
        """A block stays at the leader where it began, so wait for new ones before the fault."""

        def has_kept_them() -> bool:
            wait_sparingly(self._leads_all, READY_SECONDS, "lead of all groups")
            self._await_new_blocks(self._ordeal.clients)
            return self._leads_all()

        wait_sparingly(has_kept_them, READY_SECONDS, "lasting lead of all groups")

    def _leads_all(self) -> bool:
        """Tell whether the victim does, and ask for the hand-overs that are missing."""
        target = self._ids[VICTIM]
        with contextlib.suppress(psycopg.OperationalError):
            others = [each for each in query(self._victim, _LEADERS) if each[1] != target]
            for group_id, leader_id in others:
                if leader_id in self._ids:
                    leader = self._cluster.nodes[self._ids.index(leader_id)]
                    wanted = {"transfer": [{"group": group_id, "target": target}]}
                    http(leader, "/debug/fault", wanted)
            return not others
        return False

    @contextlib.contextmanager
    def kill(self) -> Iterator[None]:
        self._victim.kill()
        yield
        self._cluster.start([VICTIM])

    def freeze(self) -> contextlib.AbstractContextManager[None]:
        return stopped(self._victim.process_id)

    @contextlib.contextmanager
    def partition(self) -> Iterator[None]:
        nodes, addresses = self._cluster.nodes, self._cluster.rpc
        plant(self._victim, [{"peer": each, "direction": "both"} for each in addresses[:VICTIM]])
        for node in nodes[:VICTIM]:
            plant(node, [{"peer": addresses[VICTIM], "direction": "both"}])
        yield
        for node in nodes:
            plant(node, [])


async def _load(cluster: ClusterProcess, workload: Patient, ordeal: Ordeal) -> list[str]:
    living, record = SimpleNamespace(nodes=cluster.nodes[:VICTIM]), Record()
    owner = Client(living, record, workload.level, ordeal.seed, -1)
    striker = Striker(cluster, workload, ordeal)

    async def work(number: int) -> None:
        client = Client(living, record, workload.level, ordeal.seed, number)
        with contextlib.closing(client):
            while not striking.done():
                await workload.step(client)

    with contextlib.closing(owner):
        await owner.until_done(f"SET nodedb.distribution = '{ordeal.distribution}'")
        for statement in workload.definitions():
            await owner.until_done(statement)
        with _terminals_at(living.nodes, ordeal) as findings:
            striking = asyncio.create_task(asyncio.to_thread(striker.run))
            try:
                await asyncio.gather(striking, *map(work, range(ordeal.clients)))
            finally:
                striker.is_over.set()
        await workload.finish(owner)
    return workload.findings() + record.surprises + findings


@contextlib.contextmanager
def _terminals_at(nodes: list[NodeProcess], ordeal: Ordeal) -> Iterator[list[str]]:
    """Run TPC-C meanwhile. The list has its findings afterwards."""
    findings: list[str] = []
    if not ordeal.terminals:
        yield findings
        return
    with nodes[0].connect() as connection:
        connection.execute("CREATE DATABASE tpcc")
    connects = [partial(Terminal, node.host, node.port, "tpcc") for node in nodes]
    terminals, is_over = (
        PatientTerminals(connects, ordeal.seed, by_tenant=ordeal.by_tenant),
        Event(),
    )
    with ThreadPoolExecutor(ordeal.terminals) as threads:
        working = [threads.submit(terminals.work, n, is_over) for n in range(ordeal.terminals)]
        try:
            yield findings
        finally:
            is_over.set()
    for each in working:
        each.result()
    errors = terminals.errors()
    print(f"TPC-C: {len(terminals.outcomes)} transactions, {len(errors)} errors", *errors, sep="\n")
    findings += terminals.finish() + (errors if ordeal.strict else [])


def run_ordeal(ordeal: Ordeal) -> tuple[Patient, list[str]]:
    """Return the workload with its history, and the findings."""
    print(ordeal, flush=True)
    workload = Patient("read committed", ordeal.seed)
    workload.is_strict = ordeal.strict
    with (
        tempfile.TemporaryDirectory() as folder,
        running_cluster(Path(folder), 3, "--fault-injection") as cluster,
    ):
        if findings := asyncio.run(_load(cluster, workload, ordeal)):
            kept = Path(tempfile.mkdtemp(prefix="nodedb-failover-"))
            (kept / "findings.txt").write_text("\n".join(findings))
            (kept / "history.txt").write_text("\n".join(map(str, workload.history())))
            (kept / "nodes.log").write_text(cluster.logs())
            print(f"history and logs: {kept}")
    return workload, findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--kills", type=int, default=0, help="SIGKILL, then a restart")
    parser.add_argument("--freezes", type=int, default=0, help="SIGSTOP, then SIGCONT")
    parser.add_argument("--partitions", type=int, default=0, help="cuts from both other nodes")
    parser.add_argument("--clients", type=int, default=Ordeal.clients)
    parser.add_argument("--terminals", type=int, default=0, help="further clients, of TPC-C")
    parser.add_argument("--by-tenant", action="store_true", help="shard TPC-C by warehouse")
    parser.add_argument(
        "--hold", type=float, default=Ordeal.hold, help="seconds that a fault lasts"
    )
    parser.add_argument("--distribution", choices=("auto", "hash"), default="auto")
    parser.add_argument("--strict", action="store_true", help="any error of a client is a finding")
    ordeal = Ordeal(**vars(parser.parse_args()))
    if not 1 <= ordeal.clients <= CLIENTS_MAX:
        parser.error(f"--clients must be from 1 to {CLIENTS_MAX}")
    workload, findings = run_ordeal(ordeal)
    print(summary.describe(summary.tally(workload.told)))
    if workload.told.outages:
        print(summary.describe_pauses(workload.told))
    for finding in findings[:FINDINGS_SHOWN]:
        print(finding)
    print(f"verdict: {len(findings)} findings" if findings else "verdict: passed")
    return int(bool(findings))


if __name__ == "__main__":
    sys.exit(main())
