"""Run a workload on a cluster of real nodes while faults strike, and judge its whole history.

Usage: ``python -m tests.histories.run --workload bank --seconds 120 --seed 7``. Every workload and
level there is with ``--workload all``, one after the other; with ``--together`` the list-append of
all levels and the others at SERIALIZABLE run side by side on one cluster, or all levels of those
named. All choices of clients and faults come from the seed; what
overlaps is up to the moment, so a finding may take several runs of its seed to show again.

``--homes`` runs the workloads on homes side by side, over a group for each node, under every fault
that concerns homes. It also checks that each fault and each path of a home's leader really occurred.

``--partial`` adds a bank and elections by advisory locks to those workloads. Beside kills and pauses
it deals the faults of ``partial_faults``, and CHECK CLUSTER must find nothing at the end.

Prints what was done, how long writes stood still, and the findings; with findings it ends with
status 1 and leaves the history and the nodes' logs in a folder that it names.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import random
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast, get_args

import psycopg

from nodedb.cli.free_ports import free_ports
from tests.histories.bank import Bank
from tests.histories.clients import Client, Record
from tests.histories.definitions import wrong_indexes
from tests.histories.effects import Effects
from tests.histories.foreign_key_race import ForeignKeyRace
from tests.histories.home_lists import HomeLists
from tests.histories.lists import ListAppend
from tests.histories.lock_election import LockElection
from tests.histories.nemesis import KINDS, Kind, Nemesis, Strike, strikes
from tests.histories.partial_faults import PARTIAL_KINDS, PartialFaults
from tests.histories.register import Register
from tests.histories.stalls import describe, stalls
from tests.histories.tickets import Tickets
from tests.histories.unique_race import UniqueRace
from tests.histories.workload import Workload
from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.lib.distributions import DistributionChoice
from tests.lib.machine_process import rpc_addresses
from tests.serializability.checker import LEVELS, Level

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator


WORKLOADS: Final = {
    workload.name: workload
    for workload in (
        ListAppend,
        Bank,
        UniqueRace,
        ForeignKeyRace,
        Register,
        HomeLists,
        Tickets,
        LockElection,
    )
}
CLIENTS_PER_NODE: Final = 3
TOGETHER: Final[tuple[tuple[str, Level], ...]] = (
    *((ListAppend.name, level) for level in LEVELS),
    *((each.name, "serializable") for each in (Bank, UniqueRace, ForeignKeyRace, Register)),
)
ON_HOMES: Final = (HomeLists.name, Tickets.name, ForeignKeyRace.name, UniqueRace.name)
HOME_KINDS: Final[tuple[Kind, ...]] = (*KINDS, "move", "rehome", "redistribute")
KINDS_OF_PARTIAL: Final[tuple[Kind, ...]] = ("kill", "pause", *PARTIAL_KINDS)
SHOWN: Final = 10
READY_SECONDS: Final = 60.0
REPLICA_SECONDS_MAX: Final = 30.0
"""How long after the last fault all replicas have to be the same."""
WRITING_SECONDS_MAX: Final = 45.0
"""How long a run goes on past its time and its faults to reach ``Plan.writes_min``."""
PAUSE_STEP_SECONDS: Final = 0.1
_INTEGER_ARRAY: Final = {
    "oid": 1007,
    "ns": "pg_catalog",
    "name": "_int4",
    "kind": b"b",
    "basetype": None,
    "elemtype": 23,
    "elemdelim": b",",
    "range_subtype": None,
    "attrtypoids": None,
}


@dataclass(frozen=True, kw_only=True)
class Plan:
    """What to run; the same plan makes the same choices."""

    workload: str
    level: Level
    seconds: float
    seed: int
    writes_min: int = 0
    """On a busy machine the clients go on past ``seconds``, until so many writes are acknowledged."""
    strikes_min: int = 0
    """The run goes on past ``seconds`` until so many faults have struck."""
    pause_seconds: float = 0.0
    """The mean pause of a client after each step, except around the beginning of a fault."""
    nodes: int = 3
    processes: int = 1
    """Of each node."""
    num_groups: int = 1
    """0: one for each node."""
    replication_factor: int = 3
    kinds: tuple[Kind, ...] = KINDS
    checks_off: str = ""
    """A canary: a check of ``nodedb.txn.checks`` that the nodes leave out."""
    is_on_homes: bool = False
    """It is one of ``plans_on_homes``."""
    is_partial: bool = False
    """It is one of ``partial_plans``."""

    def command(self) -> str:
        """Return the command that runs it again."""
        more = f" --checks-off {self.checks_off}" if self.checks_off else ""
        more += f" --strikes {self.strikes_min}" if self.strikes_min else ""
        more += f" --pause {self.pause_seconds:g}" if self.pause_seconds else ""
        if self.is_on_homes or self.is_partial:
            option = "--partial" if self.is_partial else "--homes"
            return (
                f"python -m tests.histories.run {option} --seconds {self.seconds:g}"
                f" --seed {self.seed} --nemesis '{','.join(self.kinds) or 'none'}'{more}"
            )
        return (
            f"python -m tests.histories.run --workload {self.workload} --level '{self.level}'"
            f" --seconds {self.seconds:g} --seed {self.seed} --nodes {self.nodes}"
            f" --processes {self.processes}"
            f" --num-groups {self.num_groups} --replication-factor {self.replication_factor}"
            f" --nemesis {','.join(self.kinds) or 'none'}{more}"
        )


def plans_on_homes(
    seconds: float, seed: int, kinds: tuple[Kind, ...] = HOME_KINDS, checks_off: str = ""
) -> list[Plan]:
    """Return the plans of ``--homes``, which run side by side."""
    return [
        Plan(
            workload=name,
            level="read committed",
            seconds=seconds,
            seed=seed,
            num_groups=0,
            kinds=kinds,
            checks_off=checks_off,
            is_on_homes=True,
        )
        for name in ON_HOMES
    ]


def partial_plans(
    seconds: float, seed: int, kinds: tuple[Kind, ...] = KINDS_OF_PARTIAL, checks_off: str = ""
) -> list[Plan]:
    """Return the plans of ``--partial``, which run side by side."""
    plans = plans_on_homes(seconds, seed, kinds, checks_off)
    bank = replace(plans[0], workload=Bank.name, level="serializable", is_on_homes=False)
    elections = replace(plans[0], workload=LockElection.name)
    return [replace(plan, is_partial=True) for plan in (*plans, bank, elections)]


class _Client(Client):
    """Knows ``int[]``. asyncpg would ask for it on each connection, for half a second of CPU."""

    async def _connect(self, distance: int) -> bool:
        if is_connected := await super()._connect(distance):
            self._connection._protocol.get_settings().register_data_types([_INTEGER_ARRAY])
        return is_connected


@dataclass
class Report:
    """What became of a run."""

    plan: Plan
    record: Record
    workload: Workload
    nemesis: Nemesis
    findings: list[str] = field(default_factory=list)
    ended_at: float = 0.0
    """When the clients stopped, monotonic."""

    @property
    def schema(self) -> str:
        """Where its tables are, apart from those of others that run at the same time."""
        return f"{self.plan.workload} {self.plan.level}".replace("-", "_").replace(" ", "_")

    def qualified(self, tables: Iterable[str]) -> list[str]:
        """Return some of its tables with their schemas."""
        return [table if "." in table else f"{self.schema}.{table}" for table in tables]

    def __str__(self) -> str:
        plan, record = self.plan, self.record
        counts = ", ".join(f"{count} {outcome}" for outcome, count in sorted(record.counts.items()))
        errors = ", ".join(f"{count} {state}" for state, count in sorted(record.errors.items()))
        lines = [
            f"{plan.workload} at {plan.level}, seed {plan.seed}: {counts}; errors: {errors or 0}",
            *(f"  57P03, {n} times: {why}" for why, n in record.refusals.most_common(SHOWN)),
            *self.findings[:SHOWN],
            f"{len(self.findings)} findings",
        ]
        if self.findings:
            lines.append(f"repeat: {plan.command()}")
        return "\n".join(line for line in lines if line)


def make_cluster(directory: Path, plan: Plan) -> ClusterProcess:
    """Return a cluster that is not started yet; its addresses outlive restarts."""
    flags = ("--fault-injection", "--num-groups", str(plan.num_groups))
    flags += DistributionChoice("hash", "hash").flags_beside(flags)
    copies = ("--replication-factor", str(plan.replication_factor))
    cluster = ClusterProcess(directory, plan.nodes, *flags, *copies)
    if plan.processes > 1:
        cluster.rpc = rpc_addresses(plan.nodes, plan.processes)
        more = (*flags, *copies, "--processes", str(plan.processes))
        cluster.nodes = [cluster.make_node(place, *more) for place in range(plan.nodes)]
    for node, port in zip(cluster.nodes, free_ports(plan.nodes), strict=True):
        node.flags += ["--sql-addr", f"127.0.0.1:{port}"]
        if plan.checks_off:
            node.environment = node.environment | {"NODEDB_FAULT_CHECKS_OFF": plan.checks_off}
    return cluster


def describe_stalls(reports: list[Report]) -> str:
    """Say how long nobody's write was acknowledged after each strike, and what came of them."""
    nemesis = reports[0].nemesis
    struck = [(at, str(strike)) for at, strike in nemesis.struck]
    ended_at = min(report.ended_at for report in reports)  # A last reign may go on for seconds.
    times = (at for report in reports for at in report.record.acknowledged_at)
    acknowledged = sorted(at for at in times if at <= ended_at)
    described = describe(stalls([*acknowledged, ended_at], struck, nemesis.without_majority))
    return described if nemesis.effects is None else f"{described}\n{nemesis.effects}"


def run(cluster: ClusterProcess, plan: Plan, faults: Iterator[Strike] | None = None) -> Report:
    """Run a plan on a cluster that is whole; ``faults`` instead of those drawn from the seed."""
    return run_together(cluster, [plan], faults)[0]


def run_together(
    cluster: ClusterProcess, plans: list[Plan], faults: Iterator[Strike] | None = None
) -> list[Report]:
    """Run plans side by side, which differ in their workloads and levels."""
    first = plans[0]
    ((group_count,),) = query(cluster.nodes[0], "SELECT max(group_id) FROM [SHOW ROUTING]")
    nemesis = Nemesis(cluster, group_count, first.processes, strikes_min=first.strikes_min)
    nemesis.effects = Effects(cluster, first.kinds) if first.is_on_homes else None
    if nemesis.effects is not None and first.is_partial:
        nemesis.partial = PartialFaults(cluster, nemesis.effects.counts)
    reports = []
    for plan in plans:
        workload = WORKLOADS[plan.workload](plan.level, plan.seed)
        reports.append(Report(plan, Record(workload.expected), workload, nemesis))
        nemesis.tables += reports[-1].qualified(workload.tables)
        nemesis.redistributed += reports[-1].qualified(workload.redistributed or workload.tables)
    if faults is None:
        is_quiet = not first.kinds
        drawn = strikes(first.kinds or KINDS, first.seed, first.nodes, group_count)
        faults = iter(()) if is_quiet else drawn
    asyncio.run(_run(cluster, reports, faults))
    if "ddl" in first.kinds and not nemesis.findings:
        nemesis.findings += wrong_indexes(cluster.nodes[0], nemesis.tables)
    if nemesis.partial is not None and not nemesis.findings:
        reports[0].findings += nemesis.partial.finish()
    if nemesis.effects is not None and (missing := nemesis.effects.missing):
        reports[0].findings.append(f"never happened: {', '.join(missing)}")
    for report in reports:
        # After a finding of the nemesis, the workloads have not read their final state.
        report.findings += report.record.surprises + (
            nemesis.findings or report.workload.findings()
        )
    return reports


async def _run(cluster: ClusterProcess, reports: list[Report], faults: Iterator[Strike]) -> None:
    first, nemesis = reports[0].plan, reports[0].nemesis
    per_node = CLIENTS_PER_NODE if len(reports) == 1 else 1
    counts = [first.nodes * max(per_node, each.workload.clients_per_node_min) for each in reports]
    readers = [await _prepare(cluster, report, max(counts)) for report in reports]
    until = time.monotonic() + first.seconds
    is_over = threading.Event()
    striking = asyncio.create_task(asyncio.to_thread(nemesis.run, faults, until, is_over))

    def has_time(report: Report) -> bool:
        is_short = len(report.record.acknowledged_at) < report.plan.writes_min
        end = max(until, nemesis.ended_at) + WRITING_SECONDS_MAX if is_short else until
        return time.monotonic() < end

    async def pause(seconds: float) -> None:
        for _ in range(round(seconds / PAUSE_STEP_SECONDS)):
            if nemesis.is_striking or striking.done():
                return
            await asyncio.sleep(PAUSE_STEP_SECONDS)

    async def work(report: Report, number: int) -> None:
        plan = report.plan
        client = _Client(cluster, report.record, plan.level, plan.seed, number, report.schema)
        try:
            while (has_time(report) and not nemesis.findings) or not striking.done():
                await report.workload.step(client)
                await pause(plan.pause_seconds * random.uniform(0, 2))
        finally:
            client.close()
        report.ended_at = time.monotonic()

    try:
        pairs = zip(reports, counts, strict=True)
        await asyncio.gather(*(work(report, n) for report, count in pairs for n in range(count)))
        await striking
        for report, reader in zip(reports, readers, strict=True):
            if not nemesis.findings:
                await report.workload.finish(reader)
                report.findings += await _different_replicas(cluster, report, reader)
    except AssertionError as error:
        first_report = reports[0]
        first_report.findings.append(str(error))
    finally:
        is_over.set()
        for reader in readers:
            reader.close()


async def _prepare(cluster: ClusterProcess, report: Report, number: int) -> Client:
    """Make a workload's tables; returns a client whose statements are not counted."""
    plan, workload = report.plan, report.workload
    record = Record(workload.expected)
    reader = _Client(cluster, record, plan.level, plan.seed, number, report.schema)
    if plan.is_on_homes:
        await reader.until_done("SET nodedb.distribution = 'home'")
    await reader.until_done(f"CREATE SCHEMA IF NOT EXISTS {report.schema}")
    for statement in workload.definitions():
        await reader.until_done(statement)
    await workload.begin(reader)
    return reader


async def _different_replicas(cluster: ClusterProcess, report: Report, reader: Client) -> list[str]:
    """Compare what each node's own replica answers with what the leader does."""
    found = []
    for table in report.workload.tables:
        statement = (
            f"SELECT * FROM {table} ORDER BY 1, 2"
            if "parents" not in table
            else (f"SELECT * FROM {table} ORDER BY 1")
        )
        expected = await reader.until_done(statement)
        for place, node in enumerate(cluster.nodes):
            own = Client(cluster, Record(), "read committed", 0, place, report.schema)
            deadline = time.monotonic() + REPLICA_SECONDS_MAX
            try:
                await own.until_done("SET nodedb.read_consistency = 'eventual'")
                while (rows := await own.until_done(statement)) != expected:
                    if time.monotonic() > deadline:
                        difference = sorted(set(map(tuple, rows)) ^ set(map(tuple, expected)))[:5]
                        found.append(f"{node.store.name} differs in {table}: {difference}")
                        break
                    await asyncio.sleep(0.1)
            finally:
                own.close()
    return found


def keep(report: Report, cluster: ClusterProcess, directory: Path) -> None:
    """Write down what happened: the report, the history, the nodes' groups and logs."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "report.txt").write_text("\n".join([str(report), *report.findings]) + "\n")
    (directory / "history.txt").write_text(
        "".join(f"{line}\n" for line in report.workload.history())
    )
    struck = [f"{at:.3f} {strike}\n" for at, strike in report.nemesis.struck]
    (directory / "strikes.txt").write_text("".join(struck))
    groups = []
    for node in cluster.running():
        with contextlib.suppress(psycopg.Error):
            groups += [f"{node.store.name} {row}\n" for row in query(node, "SHOW RAFT GROUPS")]
    (directory / "groups.txt").write_text("".join(groups))
    for node in cluster.nodes:
        (directory / node.log_path.name).write_bytes(node.log_path.read_bytes())


def run_alone(*plans: Plan) -> list[Report]:
    """Run plans on a cluster of their own; findings leave a folder, which the report names."""
    with tempfile.TemporaryDirectory() as folder:
        cluster = make_cluster(Path(folder), plans[0])
        try:
            cluster.start()
            if plans[0].replication_factor == 3:
                wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
            reports = run_together(cluster, list(plans))
            for report in reports:
                if report.findings:
                    kept = Path(tempfile.mkdtemp(prefix=f"nodedb-{report.schema}-"))
                    keep(report, cluster, kept)
                    report.findings.append(f"history and logs: {kept}")
            return reports
        except BaseException:
            kept = Path(tempfile.mkdtemp(prefix="nodedb-logs-"))
            (kept / "nodes.log").write_text(cluster.logs())
            print(f"logs: {kept}", file=sys.stderr)
            raise
        finally:
            cluster.close()


def _kinds(text: str) -> tuple[Kind, ...]:
    kinds = tuple(name for name in text.split(",") if name and name != "none")
    if set(kinds) - set(get_args(Kind)):
        known = ",".join(get_args(Kind))
        raise argparse.ArgumentTypeError(f"expected some of {known}, or none")
    return cast("tuple[Kind, ...]", kinds)


def main() -> int:
    """Run what was asked for."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--workload", choices=[*WORKLOADS, "all"], nargs="+", default=["all"])
    parser.add_argument("--level", choices=LEVELS, help="default: all that the workload knows")
    parser.add_argument("--seconds", type=float, default=60.0, help="per workload and level")
    parser.add_argument("--strikes", type=int, default=0, help="go on until so many have struck")
    parser.add_argument("--pause", type=float, default=0.0, help="mean seconds between steps")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--processes", type=int, default=1, help="of each node")
    parser.add_argument("--num-groups", type=int, default=1)
    parser.add_argument("--replication-factor", type=int, default=3)
    parser.add_argument(
        "--nemesis",
        type=_kinds,
        help="kill,pause,partition,transfer; move,rehome,resize,ddl,redistribute;"
        f" with --partial also {','.join(PARTIAL_KINDS)}",
    )
    parser.add_argument("--checks-off", default="", help="a canary: see nodedb/txn/checks.py")
    parser.add_argument("--together", action="store_true", help="all at once, on one cluster")
    parser.add_argument("--homes", action="store_true", help="homes and hashed tables together")
    parser.add_argument("--partial", action="store_true", help="faults that are less than a crash")
    arguments = parser.parse_args()
    if arguments.nemesis is None:
        usual = HOME_KINDS if arguments.homes else KINDS
        arguments.nemesis = KINDS_OF_PARTIAL if arguments.partial else usual
    if not arguments.partial and set(arguments.nemesis) & set(PARTIAL_KINDS):
        parser.error("these faults need --partial")
    pace = {"strikes_min": arguments.strikes, "pause_seconds": arguments.pause}
    if arguments.homes or arguments.partial:
        wanted = arguments.seconds, arguments.seed, arguments.nemesis, arguments.checks_off
        plans = (partial_plans if arguments.partial else plans_on_homes)(*wanted)
        return _run_and_print([replace(plan, **pace) for plan in plans])
    chosen = [
        (name, level)
        for name in (WORKLOADS if "all" in arguments.workload else arguments.workload)
        for level in ([arguments.level] if arguments.level else WORKLOADS[name].levels)
    ]
    plans = [
        Plan(
            workload=name,
            level=level,
            seconds=arguments.seconds,
            seed=arguments.seed,
            nodes=arguments.nodes,
            processes=arguments.processes,
            num_groups=arguments.num_groups,
            replication_factor=arguments.replication_factor,
            kinds=arguments.nemesis,
            checks_off=arguments.checks_off,
            **pace,
        )
        for name, level in (
            TOGETHER if arguments.together and "all" in arguments.workload else chosen
        )
    ]
    runs = [plans] if arguments.together else [[plan] for plan in plans]
    return max(map(_run_and_print, runs))


def _run_and_print(side_by_side: list[Plan]) -> int:
    reports = run_alone(*side_by_side)
    print(*reports, describe_stalls(reports), sep="\n", flush=True)
    return int(any(report.findings for report in reports))


if __name__ == "__main__":
    sys.exit(main())
