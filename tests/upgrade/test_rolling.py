"""Three nodes of the last release are replaced by this one's, one by one, while clients work."""

import time

import psycopg
import pytest

from cluster.transport.config import WIRE_VERSION
from tests.fault.test_cluster_change import begin, describe, go_on
from tests.fault.test_cluster_kill import check
from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.releases import RELEASES
from tests.lib.upgrading import cluster_version_at, raise_version, upgrade

pytestmark = pytest.mark.timeout(600)
NEWER = "CREATE ROLE auditor IN ROLE pg_read_past"
"""This release has brought that, so it is refused until the version is raised."""
GROUP_COUNT = "SELECT count(DISTINCT group_id) FROM [SHOW ROUTING]"


@pytest.mark.parametrize(
    "group_count",
    [
        pytest.param(1, marks=[pytest.mark.slow, pytest.mark.distribution("hash")], id="one group"),
        pytest.param(
            3, marks=[pytest.mark.every_run, pytest.mark.distribution("auto")], id="homes"
        ),
    ],
)
def test_a_rolling_upgrade(tmp_path, release, group_count):
    flags = "--num-groups", str(group_count)
    with running_cluster(tmp_path, 3, *flags, environment=release(RELEASES[-1])) as cluster:
        load = begin(cluster)
        began = time.monotonic()
        try:
            for node in cluster.nodes:
                with pytest.raises(psycopg.Error):  # The old release does not know the version.
                    query(node, f"ALTER CLUSTER SET version = {WIRE_VERSION}")
                upgrade(node)
                go_on(load)
            node = cluster.nodes[0]
            assert cluster_version_at(node) == WIRE_VERSION - 1
            needed = f"needs cluster version {WIRE_VERSION}"
            with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match=needed):
                query(node, NEWER)
            raise_version(node)
            query(node, NEWER)
            go_on(load)
            assert load.failed_blocks == []
            query(node, "ALTER GROUP 1 SPLIT")
            split = [(group_count + 1,)]
            wait_for(lambda: query(node, GROUP_COUNT) == split, READY_SECONDS, "another group")
            go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)
