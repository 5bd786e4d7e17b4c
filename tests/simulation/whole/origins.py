"""How a simulated cluster was founded: by default, with one data group, or at an older version."""

from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from nodedb.server.node import node
from nodedb.server.node.bootstrap import first_command
from tests.lib.older_clusters import CENTRAL_VERSION, SINGLE_GROUP_VERSION
from tests.simulation.whole.world import World


@dataclass(frozen=True)
class Origin:
    flags: tuple[str, ...] = ()
    version: int = 0
    """An older version, which the operator raises amid the load."""
    workloads: tuple[str, ...] = ()
    """Those that this version can run; empty for all."""


ORIGINS = {
    "default": Origin(),
    "one-group": Origin(("--num-groups", "1")),
    "one-copy": Origin(("--replication-factor", "1")),
    "single-group": Origin(("--num-groups", "1"), SINGLE_GROUP_VERSION),
    "central": Origin(
        ("--num-groups", "3"),
        CENTRAL_VERSION,
        ("list-append", "bank", "unique-race", "foreign-key-race", "register"),
    ),
}
DRAWN = 13 * ("default",) + 3 * ("one-group",) + 3 * ("single-group",) + ("central",)


def found_at(world: World, version: int) -> None:
    """Have the nodes that start from now on found a cluster at an older version."""
    world.on_start.append(partial(_found_at, version))


def _found_at(version: int) -> None:
    """Change the founder alone: a node that joins has to name the version that it really speaks."""

    def older_command(config, entrance, started, metadata):
        if started is None:  # A standalone node, such as the target of a restore.
            return first_command(config, entrance, started, metadata)
        nodes = tuple(replace(each, wire_version=version) for each in started.topology.nodes)
        older = started._replace(topology=replace(started.topology, nodes=nodes))
        return first_command(config, entrance, older, metadata)

    node.first_command = older_command
