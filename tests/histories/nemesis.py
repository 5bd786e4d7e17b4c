"""What strikes a cluster while clients work: one fault after the other, drawn from a seed.

Each kind that is asked for strikes once in a round, and the rounds are shuffled.

* ``kill``: SIGKILL and a restart: the leader of a data group, any node, or all of them at once.
* ``pause``: SIGSTOP, then SIGCONT.
* ``partition``: by the fault hook: a node is isolated, hears nobody, is heard by nobody, or a link
  between two nodes is cut while both still reach the third.
* ``transfer``: the leader of a data group hands it to another node.
* ``move``: a third of the vshards goes to one data group, while the next faults strike. Needs
  several groups, and is not among the faults unless it is asked for.
* ``rehome``: a home goes to another data group; likewise.
* ``resize``: a data group is split, or the newest one merged into it; likewise.
* ``ddl``: tables are indexed, altered, locked and copied, while the next faults strike; likewise.
* ``redistribute``: tables at home are hashed, and hashed ones brought home; likewise.
* Those of ``partial_faults``: damaged files, old stores, broken links and slow disks; likewise.

Of a node with several processes ``kill`` and ``pause`` strike one or all, a cut all.

A majority is lost only when all nodes are killed, and only until they are back. Between two strikes
every node has to become ready; one that does not, or whose process ends by itself, is a finding.
"""

from __future__ import annotations

import contextlib
import math
import os
import random
import signal
import time
from collections import Counter
from dataclasses import dataclass, field
from threading import Event, Thread
from typing import TYPE_CHECKING, Final, Literal

import psycopg

from cluster.ids import VSHARD_COUNT
from tests.histories.definitions import change_definitions, change_distributions
from tests.histories.effects import Effects
from tests.histories.partial_faults import PartialFaults, PartialKind
from tests.lib.cluster_process import ClusterProcess, http, query, wait_for
from tests.lib.machine_process import is_running, pids, stopped
from tests.lib.node_process import NodeFailed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from tests.lib.node_process import NodeProcess

Kind = Literal[
    "kill",
    "pause",
    "partition",
    "transfer",
    "move",
    "rehome",
    "resize",
    "ddl",
    "redistribute",
    PartialKind,
]
KINDS: Final[tuple[Kind, ...]] = ("kill", "pause", "partition", "transfer")
Cut = Literal["isolated", "deaf", "dumb", "one link"]
CUTS: Final[tuple[Cut, ...]] = ("isolated", "deaf", "dumb", "one link")
HOLD_SECONDS: Final = (0.5, 5.0)
CALM_SECONDS: Final = (0.5, 2.0)
READY_SECONDS_MAX: Final = 60.0
TRANSFER_SECONDS_MAX: Final = 2.0
REDISTRIBUTING_SECONDS: Final = 8.0
"""The changes of one strike go on long enough to meet the next two or three."""
OVERTIME_SECONDS_MAX: Final = 150.0
"""A run goes on for so long after its end while a wanted effect is missing."""
HURRY_SECONDS: Final = (0.4, 0.1)
"""Clients that pause between their steps do not do so just before a strike, and just after it."""


@dataclass(frozen=True, slots=True)
class Strike:
    """A fault as drawn. ``group``: whose leader is the victim, 0 for ``place`` in the seed list."""

    kind: Kind
    group: int
    place: int
    other: int
    """How many places behind the victim the second node is, where there is one."""
    cut: Cut
    is_everywhere: bool
    hold_seconds: float
    calm_seconds: float
    """How long to wait after all nodes are ready again."""

    def __str__(self) -> str:
        if self.kind == "kill" and self.is_everywhere:
            return "kill all"
        victim = f"leader of {self.group}" if self.group else "a node"
        what = f"{self.kind}: {self.cut}" if self.kind == "partition" else self.kind
        return f"{what}, {victim}"


def strikes(kinds: Sequence[Kind], seed: int, nodes: int, groups: int) -> Iterator[Strike]:
    """Yield strikes for ever."""
    chance = random.Random(f"{seed} nemesis")
    left: list[Kind] = []
    while True:
        left = left or chance.sample(kinds, len(kinds))
        kind = left.pop()
        is_leader = chance.random() < 0.6 or kind in ("transfer", "move", "rehome", "resize")
        group = chance.randrange(1, groups + 1)
        yield Strike(
            kind,
            group if is_leader else 0,
            chance.randrange(nodes),
            chance.randrange(1, max(nodes, 2)),
            chance.choice(CUTS),
            chance.random() < 0.15,
            chance.uniform(*HOLD_SECONDS),
            chance.uniform(*CALM_SECONDS),
        )


@dataclass
class Nemesis:
    """Carries strikes out, in a thread of its own.

    ``struck``: when each began, monotonic; ``without_majority``: from when to when there was none.
    """

    cluster: ClusterProcess
    founded_count: int = 1
    """How many data groups the cluster began with."""
    process_count: int = 1
    struck: list[tuple[float, Strike]] = field(default_factory=list)
    without_majority: list[tuple[float, float]] = field(default_factory=list)
    findings: list[str] = field(default_factory=list)
    tables: list[str] = field(default_factory=list)
    """Those of the workloads, with their schemas."""
    redistributed: list[str] = field(default_factory=list)
    """Those whose distribution may change."""
    effects: Effects | None = None
    """Set if the run has to show that each fault had its effect."""
    partial: PartialFaults | None = None
    """Set if the run has such faults."""
    strikes_min: int = 0
    """It goes on past its time until so many have struck."""
    ended_at: float = 0.0
    """When the last fault was over, monotonic."""
    _next_at: float = math.inf
    _changing: dict[Kind, Thread] = field(default_factory=dict)

    def run(self, plan: Iterator[Strike], until: float, is_over: Event) -> None:
        """Strike until a monotonic time, or until told; leaves everything healed and ready."""
        self._strike(plan, until, is_over)
        self._next_at = math.inf
        for thread in self._changing.values():
            thread.join()
        self.ended_at = time.monotonic()

    @property
    def is_striking(self) -> bool:
        """Tell whether a strike is about to begin, or has just begun."""
        now, (before, after) = time.monotonic(), HURRY_SECONDS
        return now > self._next_at - before or any(now < at + after for at, _ in self.struck[-1:])

    def _is_time_up(self, until: float) -> bool:
        if self.effects is not None:
            self.effects.look()
            until += OVERTIME_SECONDS_MAX if self.effects.missing else 0
        return time.monotonic() >= until and len(self.struck) >= self.strikes_min

    def _note(self, strike: Strike) -> None:
        if self.effects is not None:
            self.effects.counts[strike.kind] += 1

    def _strike(self, plan: Iterator[Strike], until: float, is_over: Event) -> None:
        for strike in plan:
            is_overtime = time.monotonic() >= until
            if is_overtime and self.effects is not None and self.effects.can_skip(strike.kind):
                continue
            try:
                self._next_at = time.monotonic() + strike.calm_seconds
                if is_over.wait(strike.calm_seconds) or self.findings or self._is_time_up(until):
                    return
                victim = self._victim(strike)
                self.struck.append((time.monotonic(), strike))
                self._next_at = math.inf
                match strike.kind:
                    case "kill":
                        self._kill(strike, victim)
                    case "pause":
                        self._pause(strike, victim)
                    case "partition":
                        self._cut(strike, victim)
                    case "transfer":
                        self._transfer(strike, victim)
                    case "move":
                        self._move(strike, victim)
                    case "rehome":
                        self._rehome(strike, victim)
                    case "resize":
                        self._resize(strike, victim)
                    case "ddl":
                        self._change(strike, victim)
                    case "redistribute":
                        self._redistribute(strike, victim)
                    case _:
                        assert self.partial is not None
                        second = self.cluster.nodes[self._second(strike, victim)]
                        self.partial.strike(strike, victim, second)
                self._wait_until_ready()
            except (NodeFailed, AssertionError, OSError) as error:
                self.findings.append(f"after {strike}: {error}")
                return

    def _victim(self, strike: Strike) -> NodeProcess:
        if strike.group and self.process_count > 1:
            return wait_for(lambda: self._leader_of(strike.group), READY_SECONDS_MAX, "a leader")[0]
        if strike.group:
            return self.cluster.leader(strike.group)
        return self.cluster.nodes[strike.place]

    def _leader_of(self, group_id: int) -> tuple[NodeProcess, int] | None:
        """Return the node, and the number of its process, that says it leads a group."""
        for node in self.cluster.nodes:
            for number in range(self.process_count):
                groups = http(node, f"/cluster/status?process={number}")[1].get("groups", [])
                if any((g["group_id"], g["role"]) == (group_id, "leader") for g in groups):
                    return node, number
        return None

    def _struck_pids(self, strike: Strike, victim: NodeProcess) -> list[int]:
        if self.process_count == 1:
            return [victim.process_id]
        found = pids(victim)
        return found if strike.cut == "isolated" else [found[strike.place % len(found)]]

    def _pause(self, strike: Strike, victim: NodeProcess) -> None:
        with contextlib.ExitStack() as stack:
            for pid in self._struck_pids(strike, victim):
                stack.enter_context(stopped(pid))
            time.sleep(strike.hold_seconds)
        self._note(strike)

    def _addresses(self, place: int) -> list[str]:
        host, port = self.cluster.rpc[place].split(":")
        return [f"{host}:{int(port) + number}" for number in range(self.process_count)]

    def _second(self, strike: Strike, victim: NodeProcess) -> int:
        """Return the place of the other node concerned."""
        nodes = self.cluster.nodes
        return (nodes.index(victim) + strike.other) % len(nodes)

    def _kill(self, strike: Strike, victim: NodeProcess) -> None:
        nodes = self.cluster.nodes if strike.is_everywhere else [victim]
        struck = [pid for node in nodes for pid in self._struck_pids(strike, node)]
        if not strike.is_everywhere and len(struck) < self.process_count:
            os.kill(struck[0], signal.SIGKILL)
            wait_for(lambda: struck[0] not in pids(victim), READY_SECONDS_MAX, "new process")
            return
        children = [pid for node in nodes for pid in pids(node)] if self.process_count > 1 else []
        began = time.monotonic()
        for node in nodes:
            node.kill()
        wait_for(lambda: not any(map(is_running, children)), READY_SECONDS_MAX, "end of processes")
        self._note(strike)
        time.sleep(strike.hold_seconds / 4)
        self.cluster.start([self.cluster.nodes.index(node) for node in nodes])
        if len(self.cluster.nodes) - len(nodes) <= len(self.cluster.nodes) // 2:
            self.without_majority.append((began, time.monotonic()))

    def _cut(self, strike: Strike, victim: NodeProcess) -> None:
        nodes, count = self.cluster.nodes, self.process_count
        place = nodes.index(victim)
        others = [n for n in range(len(nodes)) if n != place]
        if strike.cut == "one link":
            others = [self._second(strike, victim)]
        # Seen from the victim; the others do the same from their end.
        here = {"deaf": "in", "dumb": "out"}.get(strike.cut, "both")
        there = {"in": "out", "out": "in"}.get(here, "both")
        try:
            for other in others:
                cuts = [{"peer": each, "direction": there} for each in self._addresses(place)]
                plant(nodes[other], cuts, count)
            peers = [each for other in others for each in self._addresses(other)]
            plant(victim, [{"peer": each, "direction": here} for each in peers], count)
            time.sleep(strike.hold_seconds)
            self._note(strike)
        finally:
            for node in nodes:
                plant(node, [], count)

    def _transfer(self, strike: Strike, victim: NodeProcess) -> None:
        target = self.cluster.nodes[self._second(strike, victim)]
        target_id = int(dict(query(target, "SHOW CLUSTER"))["node_id"])
        wanted = {"transfer": [{"group": strike.group, "target": target_id}]}
        if self.process_count == 1:
            assert http(victim, "/debug/fault", wanted)[0] == 200
        elif leader := self._leader_of(strike.group):
            assert http(leader[0], f"/debug/fault?process={leader[1]}", wanted)[0] == 200
        if self.effects is not None:
            with contextlib.suppress(AssertionError):  # The target may have been behind.
                wait_for(
                    lambda: (self._leader_of(strike.group) or (None,))[0] is target,
                    TRANSFER_SECONDS_MAX,
                    "new leader",
                )
                self._note(strike)

    def _move(self, strike: Strike, victim: NodeProcess) -> None:
        first = int(strike.hold_seconds * 1000) % VSHARD_COUNT
        last = min(first + VSHARD_COUNT // 3, VSHARD_COUNT - 1)
        text = f"ALTER CLUSTER MOVE VSHARDS {first}-{last} TO GROUP {strike.group}"
        with contextlib.suppress(psycopg.OperationalError):  # Nobody leads at this moment.
            query(victim, text)

    def _rehome(self, strike: Strike, victim: NodeProcess) -> None:
        """Move a home that has rows to the strike's group, or to the next if it is there."""
        text = "SELECT vshard_id, group_id FROM [SHOW RANGES] WHERE home <> '' AND keys > 0"
        with contextlib.suppress(psycopg.OperationalError):
            if homes := query(victim, text):
                home, group_id = homes[int(strike.hold_seconds * 1000) % len(homes)]
                target = (
                    group_id % self.founded_count + 1 if group_id == strike.group else strike.group
                )
                query(victim, f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP {target}")

    def _resize(self, strike: Strike, victim: NodeProcess) -> None:
        """Merge the last group where there is one more than before, else split one."""
        used = "SELECT max(group_id) FROM [SHOW ROUTING]"
        with contextlib.suppress(psycopg.OperationalError, psycopg.errors.InternalError):
            ((last,),) = query(victim, used)
            is_large = last > self.founded_count and last != strike.group
            change = f"{last} MERGE INTO {strike.group}" if is_large else f"{strike.group} SPLIT"
            with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState):
                query(victim, f"ALTER GROUP {change}")

    def _change(self, strike: Strike, victim: NodeProcess) -> None:
        self._meanwhile(
            strike, lambda: change_definitions(victim, self.tables, strike.hold_seconds)
        )

    def _redistribute(self, strike: Strike, victim: NodeProcess) -> None:
        tables, seconds = self.redistributed, strike.hold_seconds + REDISTRIBUTING_SECONDS
        counts = Counter[str]() if self.effects is None else self.effects.counts
        self._meanwhile(strike, lambda: change_distributions(victim, tables, seconds, counts))

    def _meanwhile(self, strike: Strike, change: Callable[[], list[str]]) -> None:
        """Begin a change that returns findings, unless the last one of its kind is still at work."""
        last = self._changing.get(strike.kind)
        if last is None or not last.is_alive():
            self._changing[strike.kind] = Thread(target=lambda: self.findings.extend(change()))
            self._changing[strike.kind].start()

    def _processes_of(self, node: NodeProcess) -> list[dict[str, object]]:
        return http(node, "/health")[1]["processes"] if self.process_count > 1 else []

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + READY_SECONDS_MAX
        for node in self.cluster.nodes:
            while True:
                if node.has_ended:
                    raise AssertionError(f"{node.store.name} has ended by itself\n{node.log()}")
                status, answer = http(node, "/health/ready")
                if status == 200 and all(each.get("ready") for each in self._processes_of(node)):
                    break
                if time.monotonic() > deadline:
                    raise AssertionError(f"{node.store.name} does not become ready: {answer}")
                time.sleep(0.05)


def plant(node: NodeProcess, cuts: list[dict[str, str]], process_count: int = 1) -> None:
    """Replace the cut links of a node."""
    for path in _each_process("/debug/fault", process_count):
        status, answer = http(node, path, {"cut": cuts})
        assert status == 200, answer


def _each_process(path: str, count: int) -> list[str]:
    return [f"{path}?process={number}" for number in range(count)] if count > 1 else [path]
