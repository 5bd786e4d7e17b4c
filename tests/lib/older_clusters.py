"""Puts today's code into the states that clusters of earlier releases are in."""

from cluster import features
from nodedb.server.older_clusters.leftovers import finish_leftovers
from nodedb.server.older_clusters.requests.records import RequestRecords
from nodedb.server.older_clusters.single_group.coordination import SingleGroupCoordination

SINGLE_GROUP_VERSION = features.ALWAYS_DISTRIBUTED.version - 1
"""The last version at which the leader of the only data group coordinates."""
CENTRAL_VERSION = 8


def use_single_group(manager, metadata, leadership, closed=None) -> SingleGroupCoordination:
    """Do for a bare transaction manager what ``OlderCluster`` does for a member."""
    kind = SingleGroupCoordination(manager, metadata, RequestRecords(manager), closed)
    manager.use(kind)

    def forget_decisions() -> None:
        if metadata.cluster.decisions:
            manager.forget_decisions(metadata.cluster.decisions)

    leadership.before_begin = lambda _term: finish_leftovers(manager, metadata)
    leadership.on_begin.append(forget_decisions)
    return kind
