"""What strikes a cluster while clients work: one fault after the other, drawn from a seed.

* ``kill``: SIGKILL and a restart: the leader of a data group, any node, or all of them at once.
* ``pause``: SIGSTOP, then SIGCONT.
* ``partition``: by the fault hook: a node is isolated, hears nobody, is heard by nobody, or a link
  between two nodes is cut while both still reach the third.
* ``transfer``: the leader of a data group hands it to another node.
* ``move``: a third of the vshards goes to one data group, while the next faults strike. Needs
  several groups, and is not among the faults unless it is asked for.
* ``resize``: a data group is split, or the newest one merged into it; likewise.
* ``ddl``: tables are indexed, altered, locked and copied, while the next faults strike; likewise.

A majority is lost only when all nodes are killed, and only until they are back. Between two strikes
every node has to become ready; one that does not, or whose process ends by itself, is a finding.
"""

from __future__ import annotations

import contextlib
import random
import signal
import time
from dataclasses import dataclass, field
from threading import Event, Thread
from typing import TYPE_CHECKING, Final, Literal

import psycopg

from cluster.ids import VSHARD_COUNT
from tests.e2e.cluster_process import ClusterProcess, http, query
from tests.e2e.node_process import NodeFailed
from tests.histories.definitions import change_definitions

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from tests.e2e.node_process import NodeProcess

Kind = Literal["kill", "pause", "partition", "transfer", "move", "resize", "ddl"]
KINDS: Final[tuple[Kind, ...]] = ("kill", "pause", "partition", "transfer")
Cut = Literal["isolated", "deaf", "dumb", "one link"]
CUTS: Final[tuple[Cut, ...]] = ("isolated", "deaf", "dumb", "one link")
HOLD_SECONDS: Final = (0.5, 5.0)
CALM_SECONDS: Final = (0.5, 2.0)
READY_SECONDS_MAX: Final = 60.0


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
    """Yield strikes for ever; each takes as many draws as any other."""
    chance = random.Random(f"{seed} nemesis")
    while True:
        kind = chance.choice(kinds)
        is_leader = chance.random() < 0.6 or kind in ("transfer", "move", "resize")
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
    struck: list[tuple[float, Strike]] = field(default_factory=list)
    without_majority: list[tuple[float, float]] = field(default_factory=list)
    findings: list[str] = field(default_factory=list)
    tables: list[str] = field(default_factory=list)
    """Those of the workloads, with their schemas."""
    _changing: Thread | None = None

    def run(self, plan: Iterator[Strike], until: float, is_over: Event) -> None:
        """Strike until a monotonic time, or until told; leaves everything healed and ready."""
        self._strike(plan, until, is_over)
        if self._changing is not None:
            self._changing.join()

    def _strike(self, plan: Iterator[Strike], until: float, is_over: Event) -> None:
        for strike in plan:
            if is_over.wait(strike.calm_seconds) or time.monotonic() >= until:
                return
            victim = self._victim(strike)
            self.struck.append((time.monotonic(), strike))
            try:
                match strike.kind:
                    case "kill":
                        self._kill(strike, victim)
                    case "pause":
                        victim.signal(signal.SIGSTOP)
                        try:
                            time.sleep(strike.hold_seconds)
                        finally:
                            victim.signal(signal.SIGCONT)
                    case "partition":
                        self._cut(strike, victim)
                    case "transfer":
                        self._transfer(strike, victim)
                    case "move":
                        self._move(strike, victim)
                    case "resize":
                        self._resize(strike, victim)
                    case "ddl":
                        self._change(strike, victim)
                self._wait_until_ready()
            except (NodeFailed, AssertionError, OSError) as error:
                self.findings.append(f"after {strike}: {error}")
                return

    def _victim(self, strike: Strike) -> NodeProcess:
        if strike.group:
            return self.cluster.leader(strike.group)
        return self.cluster.nodes[strike.place]

    def _second(self, strike: Strike, victim: NodeProcess) -> int:
        """Return the place of the other node concerned."""
        nodes = self.cluster.nodes
        return (nodes.index(victim) + strike.other) % len(nodes)

    def _kill(self, strike: Strike, victim: NodeProcess) -> None:
        nodes = self.cluster.nodes if strike.is_everywhere else [victim]
        began = time.monotonic()
        for node in nodes:
            node.kill()
        time.sleep(strike.hold_seconds / 4)
        self.cluster.start([self.cluster.nodes.index(node) for node in nodes])
        if len(self.cluster.nodes) - len(nodes) <= len(self.cluster.nodes) // 2:
            self.without_majority.append((began, time.monotonic()))

    def _cut(self, strike: Strike, victim: NodeProcess) -> None:
        nodes, rpc = self.cluster.nodes, self.cluster.rpc
        place = nodes.index(victim)
        others = [n for n in range(len(nodes)) if n != place]
        if strike.cut == "one link":
            others = [self._second(strike, victim)]
        # Seen from the victim; the others do the same from their end.
        here = {"deaf": "in", "dumb": "out"}.get(strike.cut, "both")
        there = {"in": "out", "out": "in"}.get(here, "both")
        try:
            for other in others:
                plant(nodes[other], [{"peer": rpc[place], "direction": there}])
            plant(victim, [{"peer": rpc[other], "direction": here} for other in others])
            time.sleep(strike.hold_seconds)
        finally:
            for node in nodes:
                plant(node, [])

    def _transfer(self, strike: Strike, victim: NodeProcess) -> None:
        target = self.cluster.nodes[self._second(strike, victim)]
        target_id = int(dict(query(target, "SHOW CLUSTER"))["node_id"])
        wanted = {"transfer": [{"group": strike.group, "target": target_id}]}
        assert http(victim, "/debug/fault", wanted)[0] == 200

    def _move(self, strike: Strike, victim: NodeProcess) -> None:
        first = int(strike.hold_seconds * 1000) % VSHARD_COUNT
        last = min(first + VSHARD_COUNT // 3, VSHARD_COUNT - 1)
        text = f"ALTER CLUSTER MOVE VSHARDS {first}-{last} TO GROUP {strike.group}"
        with contextlib.suppress(psycopg.OperationalError):  # Nobody leads at this moment.
            query(victim, text)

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
        def change() -> None:
            self.findings.extend(change_definitions(victim, self.tables, strike.hold_seconds))

        if self._changing is None or not self._changing.is_alive():
            self._changing = Thread(target=change)
            self._changing.start()

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + READY_SECONDS_MAX
        for node in self.cluster.nodes:
            while True:
                if node.has_ended:
                    raise AssertionError(f"{node.store.name} has ended by itself\n{node.log()}")
                status, answer = http(node, "/health/ready")
                if status == 200:
                    break
                if time.monotonic() > deadline:
                    raise AssertionError(f"{node.store.name} does not become ready: {answer}")
                time.sleep(0.05)


def plant(node: NodeProcess, cuts: list[dict[str, str]]) -> None:
    """Replace the cut links of a node."""
    status, answer = http(node, "/debug/fault", {"cut": cuts})
    assert status == 200, answer
