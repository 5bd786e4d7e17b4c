"""How a simulated cluster was founded: its groups, its copies, and its cluster version."""

from dataclasses import dataclass

from msgspec.structs import replace

from cluster import features
from nodedb.server.node import node
from nodedb.server.node.bootstrap import first_command
from tests.simulation.whole.world import World

PREVIOUS_VERSION = features.LAST_RELEASE.version
"""That of the last release, which is the oldest at which a member serves."""


@dataclass(frozen=True)
class Origin:
    flags: tuple[str, ...] = ()
    is_raised: bool = False
    """It begins at the previous version, which the operator raises amid the load."""


ORIGINS = {
    "default": Origin(),
    "one-group": Origin(("--num-groups", "1")),
    "one-copy": Origin(("--replication-factor", "1")),
    "raised": Origin(is_raised=True),
    "raised-one-group": Origin(("--num-groups", "1"), is_raised=True),
}
DRAWN = 13 * ("default",) + 3 * ("one-group",) + 2 * ("raised-one-group",) + 2 * ("raised",)


def found_at_previous_version(world: World) -> None:
    """Have the nodes that start from now on found a cluster at the previous version."""
    world.on_start.append(_found_at_previous_version)


def _found_at_previous_version() -> None:
    """Change the founder alone: a node that joins has to name the version that it really speaks."""

    def older_command(config, entrance, started, metadata):
        if started is None:  # A standalone node, such as the target of a restore.
            return first_command(config, entrance, started, metadata)
        nodes = tuple(
            replace(each, wire_version=PREVIOUS_VERSION) for each in started.topology.nodes
        )
        older = started._replace(topology=replace(started.topology, nodes=nodes))
        return first_command(config, entrance, older, metadata)

    node.first_command = older_command
