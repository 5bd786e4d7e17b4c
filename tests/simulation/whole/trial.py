"""One seed's run: clients, an operator and faults side by side, and then the checks."""

import asyncio
import contextlib
import time
from collections import Counter
from dataclasses import dataclass
from functools import partial

from cluster.transport.config import WIRE_VERSION
from tests.histories.clients import Client
from tests.histories.patient import summary
from tests.histories.patient.history import Outage
from tests.histories.patient.workload import Patient
from tests.simulation.whole import checks, entered, readers, rotting
from tests.simulation.whole.canaries import CANARIES
from tests.simulation.whole.clearing import interrupt_clearing
from tests.simulation.whole.cluster import AT_LEADERS, Cluster
from tests.simulation.whole.faults import FAULTS
from tests.simulation.whole.leader_faults import strike_leader
from tests.simulation.whole.miniatures import shrink
from tests.simulation.whole.operations import REFUSALS, Operator
from tests.simulation.whole.origins import ORIGINS, found_at_previous_version
from tests.simulation.whole.plan import BESIDE_WORKERS, Plan
from tests.simulation.whole.records import DISK_FULL, ClusterRecord
from tests.simulation.whole.strict_clients import StrictClient
from tests.simulation.whole.workloads.backups import Backups
from tests.simulation.whole.workloads.copied_lists import CopiedLists
from tests.simulation.whole.workloads.registry import WORKLOADS
from tests.simulation.whole.world import ROOT, World

FLAGS = ("--gc-ttl-seconds", "3")
OVERTIME_SECONDS_MAX = 900.0
BURST_SECONDS = 0.03
LULL_SECONDS = 0.6
"""Clients work in bursts, all at once. That gives more conflicts for the same processor time."""
IDLE_SLACK_SECONDS = 0.05
FINDINGS_SHOWN = 5


@dataclass
class Report:
    trace: str
    loaded_seconds: float
    counts: Counter[str]
    functions: set[tuple[str, str]]
    blocks: Counter[tuple[str, ...]]
    """The tally of the workload ``patient``."""


class Application:
    """A workload in a schema of its own."""

    def __init__(self, cluster: Cluster, plan: Plan, name: str) -> None:
        chance, kind = plan.chance(name), WORKLOADS[name]
        self._is_strict = plan.theme == "planned"
        level = "read committed" if self._is_strict else chance.choice(kind.levels)
        self.workload = kind(level, plan.seed)
        self.schema = name.replace("-", "_")
        self.record = ClusterRecord(cluster, kind.expected)
        self._cluster = cluster
        self._distribution = chance.choice(("auto", "auto", "hash"))
        if plan.theme == "readers":
            self._distribution = "auto"  # Most reads of hashed tables need no reader.
        self._home = chance.choice(("database", "schema"))

    def client(self, number: int) -> Client:
        level, seed = self.workload.level, self.workload.seed
        if not self._is_strict:
            return Client(self._cluster, self.record, level, seed, number, self.schema)
        client = StrictClient(self._cluster, self.record, level, seed, number, self.schema)
        client.may_deadlock = self.workload.name in BESIDE_WORKERS
        return client

    def qualified(self, tables) -> list[str]:
        return [table if "." in table else f"{self.schema}.{table}" for table in tables]

    async def prepare(self) -> None:
        client = self.client(-1)
        self._cluster.world.note(f"{self.schema}: {self.workload.level}, {self._distribution}")
        for statement in (
            f"SET nodedb.distribution = '{self._distribution}'",
            f"SET nodedb.home = '{self._home}'",
            f"CREATE SCHEMA IF NOT EXISTS {self.schema}",
            *self.workload.definitions(),
        ):
            await client.until_done(statement)
        await self.workload.begin(client)
        client.close()
        self.record.counts.clear()

    async def finish(self, applications: "list[Application]") -> None:
        if isinstance(self.workload, Backups):
            self.workload.beside = {
                each.schema: each.workload
                for each in applications
                if isinstance(each.workload, CopiedLists)
            }
        client = self.client(-1)
        await self.workload.finish(client)
        client.close()

    def findings(self) -> list[str]:
        if found := self.record.surprises + self.workload.findings():
            history = "\n".join(map(str, self.workload.history()))
            (ROOT / f"{self.schema}.history").write_text(history)
        return [f"{self.workload.name}: {each}" for each in found[:FINDINGS_SHOWN]]


class Trial:
    def __init__(self, world: World, plan: Plan) -> None:
        self.world, self.plan = world, plan
        self._origin = ORIGINS[plan.origin]
        if self._origin.is_raised:
            found_at_previous_version(world)
        reads = AT_LEADERS if plan.reads == "leader" else ()
        self.cluster = Cluster(world, plan.nodes, *FLAGS, *self._origin.flags, *reads)
        self.applications = [Application(self.cluster, plan, name) for name in plan.workloads]
        self.patients = [
            each.workload for each in self.applications if isinstance(each.workload, Patient)
        ]
        for patient in self.patients:
            patient.is_strict = plan.strict
        self.counts = Counter()
        self.loaded_seconds = 0.0
        record = ClusterRecord(self.cluster, REFUSALS)
        self._operator = Client(self.cluster, record, "read committed", plan.seed, 0)
        self._burst = asyncio.Event()
        self._end = 0.0

    async def run(self) -> None:
        self.world.on_start.append(checks.lose_patience_early)
        await self.cluster.start()
        if self.plan.theme == "readers":
            await readers.await_empty_first_group(self.cluster)
        for application in self.applications:
            await application.prepare()
        self._vary_hardware()
        await self._load()
        if self.plan.theme == "readers":
            self.counts += await readers.count_reads(self.cluster)
        self.world.note("checks")
        findings = [f"operator: {each}" for each in self._operator.record.surprises]
        for application in self.applications:
            self.counts += application.record.counts
            self.counts[f"refused with {DISK_FULL}"] += application.record.errors[DISK_FULL]
            await application.finish(self.applications)
        findings += [line for each in self.applications for line in each.findings()]
        assert not findings, "\n".join(findings)
        if self.counts["full_disk"]:
            await checks.require_room(self.cluster, self._operator)
        await checks.require_nothing_hangs(self._operator)
        await checks.require_equal_copies(self._operator)
        self.counts += rotting.count_repairs(self.world.machines)
        self.world.note("dropping")
        self.world.slack_seconds = IDLE_SLACK_SECONDS
        if "collection" in self.plan.miniatures and self.plan.faults:
            schemas, chance = [each.schema for each in self.applications], self.plan.chance("drop")
            await interrupt_clearing(self.cluster, self._operator, schemas, chance)
        had_faults = bool(self.plan.faults)
        await checks.require_space_back(self.cluster, self._operator, had_faults=had_faults)

    def _vary_hardware(self) -> None:
        chance = self.plan.chance("hardware")
        self.world.network.delay_seconds = chance.choice((0.0002, 0.001, 0.003))
        self.world.slack_seconds = chance.choice((0.0005, 0.002, 0.004))
        for node in self.cluster.nodes:
            node.change(
                step_seconds=chance.choice((5e-6, 2e-5)),
                hiccup_share=chance.choice((0, 0.0005, 0.002)),
                sync_seconds=chance.choice((0.0005, 0.003)),
            )

    @property
    def _is_over(self) -> bool:
        return self.world.now >= self._end

    async def _load(self) -> None:
        self._end = self.world.now + self.plan.seconds
        clients = [
            self._work(each, number)
            for each in self.applications
            for number in range(max(self.plan.nodes, 3 * each.workload.clients_per_node_min))
        ]
        await asyncio.gather(
            self._pace(), self._strike(), self._operate(), self._upgrade(), *clients
        )
        self.loaded_seconds = self.plan.seconds

    async def _pace(self) -> None:
        chance = self.plan.chance("pace")
        while not self._is_over:
            self._burst.clear()
            await asyncio.sleep(chance.uniform(0, LULL_SECONDS))
            self._burst.set()
            await asyncio.sleep(chance.uniform(0, BURST_SECONDS))

    async def _amid_burst(self, chance, calm_seconds: float) -> bool:
        """Wait for a moment at which statements are under way; False if the run is over."""
        await asyncio.sleep(chance.uniform(0, calm_seconds))
        await self._burst.wait()
        await asyncio.sleep(chance.uniform(0, BURST_SECONDS))
        return not self._is_over

    async def _work(self, application: Application, number: int) -> None:
        client = application.client(number)
        while await self._burst.wait() and not self._is_over:
            await asyncio.sleep(client.chance.uniform(0, BURST_SECONDS / 3))
            await application.workload.step(client)
        client.close()

    async def _strike(self) -> None:
        chance = self.plan.chance("faults")
        while self.plan.faults and await self._amid_burst(chance, self.plan.calm):
            if self.plan.theme == "failover":
                await self._strike_leader(chance)
                continue
            name, victim = chance.choice(self.plan.faults), chance.choice(self.cluster.nodes)
            self.world.note(f"{name}: {victim.name}")
            with self._as_outage_of_all(name):
                await FAULTS[name](self.cluster, victim, chance)
                await self.cluster.ready()
            self.world.note("all are ready")
            self.counts[name] += 1

    @contextlib.contextmanager
    def _as_outage_of_all(self, name: str):
        """The usual faults do not say which nodes they have spared."""
        began = time.perf_counter() if self.patients else 0.0
        yield
        for patient in self.patients:
            names = [machine.name for machine in self.world.machines]
            patient.told.outages.append(Outage(name, names, began, time.perf_counter()))

    async def _strike_leader(self, chance) -> None:
        outage = await strike_leader(self.cluster, self.plan.faults, chance, self.plan.double)
        self.counts[outage.kind] += 1
        self.counts["second faults"] += len(outage.nodes) - 1
        for patient in self.patients:
            patient.told.outages.append(outage)

    async def _upgrade(self) -> None:
        if self._origin.is_raised:
            await self._amid_burst(self.plan.chance("upgrade"), self.plan.seconds)
            client = Client(
                self.cluster, self._operator.record, "read committed", self.plan.seed, 1
            )
            self.world.note("the version is raised")
            await client.until_done(f"ALTER CLUSTER SET version = {WIRE_VERSION}")
            client.close()
            self.counts["upgrade"] += 1

    async def _operate(self) -> None:
        operator, chance = Operator(self.cluster, self._operator, [], []), self._operator.chance
        for each in self.applications:
            tables, changing = each.workload.tables, each.workload.redistributed
            operator.tables += each.qualified(tables)
            operator.redistributed += each.qualified(tables if changing is None else changing)
        while self.plan.operations and await self._amid_burst(chance, 1.5):
            name = chance.choice(self.plan.operations)
            await getattr(operator, name)()
            self.counts[name] += 1


async def run_trial(
    world: World, plan: Plan, counts_functions: bool = False, lists_packets: bool = False
) -> Report:
    world.note(str(plan))
    world.on_start += [CANARIES[name] for name in plan.canaries]
    world.on_start += [partial(shrink, name) for name in plan.miniatures]
    if plan.theme == "readers":
        world.on_start += [readers.share_files, readers.shrink_tails]
    if "rot" in plan.faults:
        world.on_start.append(rotting.watch_reads)
    if counts_functions:
        world.on_start.append(entered.record)
    if lists_packets:
        listing = (ROOT / "packets").open("w", buffering=1)
        world.network.watchers.append(lambda moment, packet: print(moment, *packet, file=listing))
    trial = Trial(world, plan)
    async with asyncio.timeout(plan.seconds + OVERTIME_SECONDS_MAX):
        await trial.run()
    world.note("passed")
    blocks = sum((summary.tally(each.told) for each in trial.patients), Counter())
    return Report(
        world.network.trace, trial.loaded_seconds, trial.counts, entered.recorded(), blocks
    )
