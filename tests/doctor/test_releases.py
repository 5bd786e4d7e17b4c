"""Clusters of earlier releases."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cluster.transport.config import WIRE_VERSION
from tests.doctor.practice import (
    Doctor,
    causes,
    shell,
    url,
)
from tests.lib.cluster_process import running_cluster
from tests.lib.releases import LAST_COMMITS, RELEASES

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(400)


def test_a_release_that_lacks_views_that_doctor_reads(
    tmp_path: Path, release, doctor: Doctor
) -> None:
    old = release(LAST_COMMITS[8])
    with running_cluster(tmp_path, environment=old) as cluster:
        doctor.at("--url", url(cluster.nodes[0])).settles_at(set())
        assert "node_health" in str(doctor.report()["not_looked_at"])


@causes("mixed-releases", "version-not-raised")
def test_amid_an_upgrade_and_after_it(tmp_path: Path, release, doctor: Doctor) -> None:
    with running_cluster(tmp_path, environment=release(RELEASES[-1])) as cluster:
        first = cluster.nodes[0]
        for node in cluster.nodes:
            assert node.stop() == 0
            node.environment = {}
            node.start()
            if node is first:
                finding = doctor.at("--url", url(first)).names(
                    "mixed-releases", f"(version {WIRE_VERSION - 1}) on nodes"
                )
                assert "version-not-raised" not in doctor.checks()
                assert "restart" in shell(finding["command"])
        doctor.misses("mixed-releases")
        doctor.remedies(
            doctor.names("version-not-raised", f"all nodes know version {WIRE_VERSION}")
        )
