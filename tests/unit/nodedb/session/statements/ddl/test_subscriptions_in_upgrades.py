"""Subscriptions and origins are not stored while older nodes may run."""

import pytest

from cluster import features
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_version_nine import hold


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE SUBSCRIPTION s CONNECTION 'port=-1' PUBLICATION p WITH (connect = false)",
        "SELECT pg_replication_origin_create('east')",
    ],
)
def test_an_origin_waits_for_the_cluster_version(statement):
    user = Sessions().user()
    hold(user, features.SUBSCRIPTIONS.version - 1)
    assert user.fails(statement).endswith(f"needs cluster version {features.SUBSCRIPTIONS.version}")
    hold(user, features.SUBSCRIPTIONS.version)
    user.run(statement)
