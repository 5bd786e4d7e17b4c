"""Sessions keep their state between gateways and upstreams of the last release and of this one."""

import pytest

from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.forwarding import is_forwarded, roles
from tests.lib.releases import RELEASES
from tests.lib.servers import has_spread
from tests.lib.upgrading import upgrade


def check_session(gateway):
    client, drawn = gateway.connect(), []
    client.execute("SET app.n = 1; PREPARE there AS SELECT $1 + 1; SELECT 1")
    for _ in range(3):
        for text in ("SELECT nextval('s')", "INSERT INTO t DEFAULT VALUES RETURNING id"):
            drawn += client.execute(text, prepare=True).fetchone()
    assert drawn == sorted(set(drawn))
    assert is_forwarded(gateway, client, "BEGIN; TABLE t FOR KEY SHARE")
    assert client.execute("EXECUTE there(current_setting('app.n')::int)").fetchone() == (2,)
    client.execute("SELECT setval('other', 5), setseed(0); PREPARE back AS SELECT currval('other')")
    client.execute("COMMIT")
    assert client.execute("EXECUTE back").fetchone() == (5,)
    first, _, again = client.execute("SELECT random(), setseed(0), random()").fetchone()
    assert first == again


@pytest.mark.timeout(400)
@pytest.mark.distribution("auto")
def test_either_side_may_be_the_older(tmp_path, release):
    with running_cluster(tmp_path, 3, environment=release(RELEASES[-1])) as cluster:
        wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
        new, old, _ = cluster.nodes
        query(old, "CREATE SEQUENCE s CACHE 10; CREATE SEQUENCE other")
        query(old, "CREATE TABLE t (id int PRIMARY KEY DEFAULT nextval('s'))")
        ids = {node: dict(query(node, "SHOW CLUSTER"))["node_id"] for node in cluster.nodes}
        upgrade(new)
        for upstream, gateway in ((old, new), (new, old)):
            query(old, f"ALTER NODE {ids[upstream]} RESET may_lead")
            for other in set(ids) - {upstream}:
                query(old, f"ALTER NODE {ids[other]} SET may_lead = off")
            wait_for(lambda at=upstream: roles(cluster)[0] is at, READY_SECONDS, "hand-over")
            check_session(gateway)
        assert "Traceback" not in cluster.logs()
