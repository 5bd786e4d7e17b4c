"""What a seed stands for: a cluster's shape, some of the workloads, and some of the faults.

A run with few kinds of each goes deeper into their meetings than one with all.
"""

from dataclasses import dataclass, fields, replace
from random import Random

from tests.simulation.whole import readers
from tests.simulation.whole.faults import FAULTS
from tests.simulation.whole.leader_faults import LEADER_FAULTS
from tests.simulation.whole.miniatures import MINIATURES
from tests.simulation.whole.operations import MIXED_OPERATIONS
from tests.simulation.whole.origins import DRAWN, ORIGINS
from tests.simulation.whole.workloads.registry import MIXED_WORKLOADS

SIZES = (1, 2, 3, 3, 3, 3, 3, 3, 4, 5)
SECONDS, LONG_SECONDS, LONG_EVERY = 10.0, 120.0, 100
THEMES = (
    *("mixed", "planned", "handovers", "failover"),
    *("readers", "tenants", "stale-reads", "fresh-reads"),
)
"""Anything; planned events, which must fail nobody; failures amid hand-overs; leaders fail under
clients that never retry; nodes without a replica read in the others' files; one workload each."""
READS = ("leader", "replica")
THEME_SECONDS = 20.0
BESIDE_WORKERS = ("bank", "list-append", "unique-race", "foreign-key-race")


@dataclass(frozen=True)
class Plan:
    seed: int
    nodes: int
    seconds: float
    workloads: tuple[str, ...]
    faults: tuple[str, ...]
    operations: tuple[str, ...]
    canaries: tuple[str, ...] = ()
    miniatures: tuple[str, ...] = ()
    origin: str = "default"
    theme: str = "mixed"
    calm: float = 2.0
    """A fault follows the last one after at most so many seconds, with the next burst of work."""
    reads: str = "replica"
    """With ``leader``, all sessions have ``nodedb.replica_reads`` off."""
    schedule: int = 0
    """Another number gives the same plan other delays, as a change of the code does."""
    double: float = 0.0
    """In the theme ``failover``, the share of the faults whose recovery meets a second one."""
    strict: bool = False
    """Patient clients of the nodes that live must get no error."""

    @property
    def world_seed(self) -> int:
        return self.seed + (self.schedule << 32)

    def chance(self, purpose: str) -> Random:
        return Random(f"{self.seed} {purpose}")

    def options(self) -> list[str]:
        """Return the runner's options."""
        drawn, words = draw_plan(self.seed, self.theme), ["--seed", str(self.seed)]
        if self.theme != "mixed":
            words.append(f"--theme={self.theme}")
        for name in (each.name for each in fields(self)):
            value = getattr(self, name)
            if value is True:
                words.append(f"--{name}")
            elif value != getattr(drawn, name):
                words.append(f"--{name}={','.join(value) if isinstance(value, tuple) else value}")
        return words

    def command(self) -> str:
        """Return the command that repeats the run."""
        return " ".join(("python -m tests.simulation.whole.run", *self.options()))


def draw_plan(seed: int, theme: str = "mixed") -> Plan:
    plan = _draw_mixed(seed)
    if theme == "mixed":
        return plan
    chance = plan.chance("theme")
    if theme == "readers":
        is_one_copy = chance.random() < 0.6  # As on a node without peers.
        faults = readers.FAULTS if is_one_copy else (*readers.FAULTS, *readers.FAULTS_WITH_COPIES)
        return replace(
            plan,
            workloads=("fresh-reads", plan.workloads[0]),
            theme=theme,
            nodes=3 if is_one_copy else 5,
            seconds=SECONDS / 2,
            faults=tuple(chance.sample(faults, chance.randint(1, 3))),
            origin="one-copy" if is_one_copy else "default",
            reads="replica",
        )
    if theme == "tenants":
        return replace(
            plan,
            theme=theme,
            nodes=chance.choice((3, 3, 3, 3, 4)),
            seconds=SECONDS,
            workloads=("tenants",),
            operations=tuple(dict.fromkeys(("move_tenant", "transfer", *plan.operations))),
            miniatures=tuple(dict.fromkeys(("changes", *plan.miniatures))),
            origin="default",
        )
    if theme == "failover":
        return replace(
            plan,
            theme=theme,
            nodes=chance.choice((3, 3, 3, 4)),
            seconds=SECONDS,
            workloads=("patient",),
            faults=("kill", *chance.sample(list(LEADER_FAULTS), 2)),
            operations=chance.choice(((), plan.operations)),
            origin=chance.choice(("default", "default", "one-group")),
            calm=3.0,
            double=chance.choice((0.0, 0.0, 0.5)),
        )
    if theme in ("stale-reads", "fresh-reads"):
        return replace(
            plan,
            theme=theme,
            nodes=max(plan.nodes, 3),
            seconds=SECONDS / 2,
            workloads=(theme,),
            reads="replica" if theme == "fresh-reads" else plan.reads,
        )
    planned = ("drain", *chance.choice(((), (), ("join", "decommission"))))
    return replace(
        plan,
        theme=theme,
        nodes=chance.choice((3, 3, 3, 4)),
        seconds=THEME_SECONDS,
        workloads=("workers", *chance.sample(BESIDE_WORKERS, chance.randint(0, 1))),
        faults=planned if theme == "planned" else planned + 3 * ("broken_handover",),
        operations=("transfer", *plan.operations),
        origin="default" if ORIGINS[plan.origin].is_raised else plan.origin,
    )


def _draw_mixed(seed: int) -> Plan:
    chance = Random(f"{seed} plan")

    def some(names, count: int) -> tuple[str, ...]:
        """A new name changes the choice of few seeds."""
        return tuple(sorted(names, key=lambda name: Random(f"{seed} {name}").random())[:count])

    nodes = chance.choice(SIZES)
    origin = Random(f"{seed} origin").choice(DRAWN) if nodes > 1 else "default"
    plan = Plan(
        seed,
        nodes,
        seconds=SECONDS if seed % LONG_EVERY else LONG_SECONDS,
        workloads=some(MIXED_WORKLOADS, chance.randint(2, 5)),
        faults=some(FAULTS, chance.randint(1, 4)),
        operations=some(MIXED_OPERATIONS, chance.randint(1, 4)),
        origin=origin,
        reads=Random(f"{seed} reads").choice(READS),
    )
    needed = ("commits",) if "large-commits" in plan.workloads else ()
    needed += ("changes",) if any("rewrites" in name for name in plan.workloads) else ()
    shrunk = (name for name in MINIATURES if chance.random() < 0.5 or name in needed)
    return replace(plan, miniatures=tuple(shrunk))
