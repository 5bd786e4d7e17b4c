"""What clients were told, judged by the state of the cluster's disks at that moment."""

from tests.histories.clients import Record
from tests.simulation.whole.cluster import Cluster

DISK_FULL = "53100"


class ClusterRecord(Record):
    """It expects 53100 only while a node may lack space."""

    def __init__(self, cluster: Cluster, expected: frozenset[str]) -> None:
        self._cluster = cluster
        super().__init__(expected)

    @property
    def expected(self) -> frozenset[str]:
        if any(node.may_lack_space for node in self._cluster.nodes):
            return self._provoked | {DISK_FULL}
        return self._provoked

    @expected.setter
    def expected(self, states: frozenset[str]) -> None:
        self._provoked = states
