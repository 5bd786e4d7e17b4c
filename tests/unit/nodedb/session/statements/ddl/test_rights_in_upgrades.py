"""While nodes of the previous release may run, no right is stored that they would misread."""

from cluster import features
from tests.unit.nodedb.session.earlier_definitions import hold
from tests.unit.nodedb.session.session_world import Sessions


def test_the_right_to_read_the_past_waits_for_the_cluster_version():
    user = Sessions().user()
    hold(user, features.PAST_READERS.version - 1)
    user.run("CREATE ROLE a")
    needed = f"needs cluster version {features.PAST_READERS.version}"
    assert user.fails("GRANT pg_read_past TO a").endswith(needed)
    hold(user, features.PAST_READERS.version)
    user.run("GRANT pg_read_past TO a")
