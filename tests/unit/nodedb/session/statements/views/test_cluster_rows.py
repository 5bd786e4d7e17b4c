"""Rows of SHOW on a cluster of three, seen by node 1."""

from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from cluster.ids import VSHARD_COUNT
from cluster.metadata.command import Setting
from cluster.rebalance.free_space import StoreUse
from nodedb.derived.checks.findings import CheckFinding, CheckResult
from nodedb.kv.group import DataGroup
from nodedb.kv.metadata.state import MetadataState
from nodedb.runtime.health.records import HealthRecords
from nodedb.runtime.health.vitals import Vitals
from nodedb.runtime.scheduling.scheduler import FairScheduler
from nodedb.runtime.waiter import Interrupts
from nodedb.session.context.attachments import NodeAttachments
from nodedb.session.context.limits.time_slice import TimeSlice
from nodedb.session.context.session_list import SessionList
from nodedb.session.context.statement_records import StatementRecords
from nodedb.session.statements.views import cluster_rows
from nodedb.txn.sharding.relocation_status import RelocationStatus
from sql.ast.utility import ShowCluster
from sql.errors import InsufficientPrivilege, SqlSyntaxError, UndefinedObject
from sql.functions.information.system_acl import PG_MONITOR
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS
from tests.lib.fake_cluster import FakeView, group_status, node_status
from tests.lib.memory_engine import MemoryEngine
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task


class TwoGroupsView(FakeView):
    """Vshards below 100 are in group 2, of which this node has no replica."""

    def group_of_vshard(self, vshard: int) -> int:
        return 2 if vshard < 100 else 1

    def replicas_of_group(self, group_id: int) -> tuple[int, ...]:
        return (2, 3) if group_id == 2 else (1, 2, 3)

    def leader_of_group(self, group_id: int) -> int:
        return 0 if group_id == 2 else 3


def session(
    view: FakeView,
    *,
    is_superuser: bool = True,
    roles: tuple[int, ...] = (),
    relocation: RelocationStatus | None = None,
) -> Any:
    """What the rows ask of a session: its node's parts, and whether it is a superuser's."""
    metadata = MetadataState(MemoryEngine())
    group = DataGroup(1, MemoryEngine())
    group.vshard_keys = list(range(VSHARD_COUNT))
    group.vshard_bytes = [8] * VSHARD_COUNT
    replicas = {
        1: SimpleNamespace(machine=group, applied_index=12, core=SimpleNamespace(is_leader=False))
    }
    replicator = SimpleNamespace(applied_index=lambda _group_id: 12, replicas=replicas)
    replicator.retention = SimpleNamespace(store_use=StoreUse())
    transactions = SimpleNamespace(
        group=group, replicator=replicator, relocation_status=lambda: relocation
    )
    timers = SimulatedTimers()
    failed_check = CheckResult(1, 1, 0, 0.5, 9, "", (CheckFinding("damaged", 2, ""),))
    health = HealthRecords(timers, 1)
    health.measure = lambda: Vitals(node_id=1, at_us=0)
    node = SimpleNamespace(
        cluster=view,
        metadata=metadata,
        transactions=transactions,
        node_id=1,
        statements=StatementRecords(timers, timers),
        colleagues=None,
        config=None,
        sessions=SessionList(1),
        rpc_address="127.0.0.1:9401",
        clock=timers,
        health=health,
        attached=NodeAttachments(),
        checker=SimpleNamespace(last_results=lambda: [failed_check]),
        disk_space=SimpleNamespace(describe=lambda: "low, 12 MiB left"),
    )
    catalog = SimpleNamespace(is_superuser=is_superuser, roles_of=lambda _role_id: roles)
    return SimpleNamespace(
        node=node,
        gateway=None,
        user_id=10,
        catalog=lambda: catalog,
        time_slice=TimeSlice(FairScheduler(timers, timers.monotonic), Interrupts()),
    )


def rows_of(session: Any, view: str) -> list[Any]:
    return list(Task(cluster_rows.view_rows(session, view)).result())


def shown(what: str, *args: Any, view: FakeView | None = None) -> list[Any]:
    result = Task(cluster_rows.show(session(view or FakeView()), ShowCluster(what, args))).result()
    assert result.columns is not None
    rows = list(result.rows or ())
    assert all(len(row) == len(result.columns) for row in rows)
    return rows


def test_ranges_of_groups_that_live_elsewhere() -> None:
    rows = shown("ranges", view=TwoGroupsView())
    assert len(rows) == VSHARD_COUNT
    assert rows[99][:4] == (99, 2, 0, "2, 3")
    assert rows[99][7:9] == (None, None), "nobody here counts another node's keys"
    assert rows[100] == (100, 1, 3, "1, 2, 3", 0.0, None, 0, 100, 8, None)


def test_routing_has_no_address_without_a_leader() -> None:
    rows = shown("routing", view=TwoGroupsView())
    assert rows[0] == (0, 2, 0, "", None)
    assert rows[1023] == (1023, 1, 3, "127.0.0.1:9403", None)


def test_nodes_and_who_was_refused() -> None:
    view = FakeView()
    view.node_list[2] = node_status(
        3, state="draining", liveness="dead", locality=("eu", "a"), last_error="connection refused"
    )
    view.refusal_list = [("10.0.0.9:9400", "node_id 2 already registered"), ("?", "wrong secret")]
    rows = shown("nodes", view=view)
    assert rows[0][:4] == (1, "127.0.0.1:9401", "active", "0, 1")
    assert rows[2][2] == "draining"
    assert (rows[2][4], rows[2][7], rows[2][9]) == ("dead", "eu,a", "connection refused")
    assert [(row[0], row[1], row[2], row[9]) for row in rows[3:]] == [
        (None, "10.0.0.9:9400", "refused", "node_id 2 already registered"),
        (None, "?", "refused", "wrong secret"),
    ]


def test_one_node() -> None:
    assert dict(shown("node", 3))["address"] == "127.0.0.1:9403"
    assert shown("node", "3") == shown("node", 3)
    for unknown in (0, 4, -1, 10**18):
        with pytest.raises(UndefinedObject, match="does not exist"):
            shown("node", unknown)
    for bad in ("x", "", "-1", "1.0", "٣", "1" * 30):
        with pytest.raises(SqlSyntaxError, match="node id must be a number"):
            shown("node", bad)


def test_the_cluster_as_a_follower_sees_it() -> None:
    view = FakeView(quorum=False)
    view.group_list[1] = group_status(1, role="follower", leader_id=2)
    view.node_list[1] = node_status(2, state="learner")
    found = dict(shown("cluster", view=view))
    assert found["nodes_total"] == "3"
    assert found["nodes_active"] == "2"
    assert found["topology_version"] == "7"
    assert found["store_room"] == "low, 12 MiB left"
    assert (found["groups_leading"], found["groups_following"]) == ("1", "1")
    assert (found["vshards"], found["raft_groups"]) == ("1024", "2")
    assert (found["quorum"], found["cluster_id"]) == ("no", "c0ffee")


def test_raft_groups_and_one_of_them() -> None:
    view = TwoGroupsView()
    view.group_list.append(group_status(3, voters=(1,), learners=(2,), match_indexes=()))
    rows = shown("raft groups", view=view)
    assert [row[0] for row in rows] == [0, 1, 3]
    assert rows[1][:8] == (1, "leader", 1, 3, 40, 40, 3, 924)
    assert rows[2][6:9] == (1, 0, 1)
    found = dict(shown("raft group", 1, view=view))
    assert found["vshards"] == "100..1023 (924 total)"
    assert (found["members"], found["member_count"]) == ("1, 2, 3", "3")
    assert (found["match_index_of_node_2"], found["match_index_of_node_3"]) == ("42", "30")
    assert dict(shown("raft group", 3, view=view))["vshards"] == "(0 total)"
    with pytest.raises(UndefinedObject, match="raft group 2 does not exist on this node"):
        shown("raft group", 2, view=view)
    with pytest.raises(SqlSyntaxError, match="raft group id must be a number"):
        shown("raft group", "one")


def test_peer_health() -> None:
    assert shown("peer health") == [
        (2, "127.0.0.1:9402", "active", "closed", 0, 0.25, ""),
        (3, "127.0.0.1:9403", "active", "OPEN", 5, None, "connection refused"),
    ]


def test_settings_of_cluster_and_nodes() -> None:
    made = session(FakeView())
    made.node.metadata.apply(Setting(0, "drain_lease_wait", "7s"), 1)
    made.node.metadata.apply(Setting(2, "drain_lease_wait", "9s"), 2)
    rows = [row for row in rows_of(made, "settings") if row[1] == "drain_lease_wait"]
    assert [row[:4] for row in rows] == [
        (None, "drain_lease_wait", "7s", "5s"),
        (2, "drain_lease_wait", "9s", "5s"),
    ]


def test_migrations_as_the_node_that_moves_them_and_another_see_them() -> None:
    status = RelocationStatus(frozenset({7}), "copying", 1.5, "")
    for relocation, seven, eight in (
        (status, ("copying", 1500, "yes"), ("waiting", None, "no")),
        (None, (None, None, None), (None, None, None)),
    ):
        made = session(FakeView(), relocation=relocation)
        made.node.metadata.cluster.wanted.update({7: 2, 8: 2})
        assert rows_of(made, "migrations") == [
            (7, *seven, 1, 2, 8, None),
            (8, *eight, 1, 2, 8, None),
        ]


def test_connections_of_this_node() -> None:
    made, ended = session(FakeView()), []
    made.node.sessions.local = {
        number: SimpleNamespace(
            client=SimpleNamespace(peer=peer),
            block=SimpleNamespace(client_state=state),
            terminate=partial(ended.append, number),
        )
        for number, (peer, state) in enumerate(
            (
                ("10.0.0.7:5000", "idle"),
                ("", "idle"),
                ("10.0.0.7:5001", "open"),
                ("10.0.0.8:1", "failed"),
            )
        )
    }
    assert rows_of(made, "connections") == [
        ("10.0.0.7:5000", "idle"),
        ("10.0.0.7:5001", "in_transaction"),
        ("10.0.0.8:1", "failed"),
    ]
    assert (
        Task(cluster_rows.kill_connection(made, "10.0.0.7:5001")).result().tag == "KILL CONNECTION"
    )
    assert ended == [2]
    with pytest.raises(UndefinedObject, match=r'connection "10.0.0.7" does not exist'):
        Task(cluster_rows.kill_connection(made, "10.0.0.7")).result()


# These need a catalog and rows: tests/e2e/test_object_views.py asks the same of them.
OF_OBJECTS: tuple[str, ...] = (
    "schedules",
    "schedule_history",
    "collections",
    "ceilings",
    "database_usage",
    "lock_waits",
    "statements",
)
OF_OBJECTS += ("all_schedules", "all_schedule_runs", "outdated_indexes", "table_distributions")
OF_OBJECTS += ("database_localities", "localities", "subscriptions")
OF_OBJECTS += ("statement_costs", "statement_plans", "index_advice")
OF_OBJECTS += ("hot_keys",)  # tests/e2e/test_hot_keys.py checks who may see its rows.
OF_OBJECTS += ("relation_space", "store_space")  # And tests/e2e/test_disk_use.py for these.
OF_OBJECTS += ("busy_tenants", "distribution_advice", "distribution_statements")
CLUSTER_VIEWS = {name: each for name, each in INTERNAL_VIEWS.items() if name not in OF_OBJECTS}


def test_released_views_keep_their_oids() -> None:
    released = (
        "ranges routing schema_version nodes cluster raft_groups peer_health settings migrations "
        "connections schedules schedule_history collections node_health lock_waits statements "
        "node_history events alerts node_settings backups backup_jobs all_schedules "
        "all_schedule_runs outdated_indexes table_distributions"
    )
    assert " ".join(INTERNAL_VIEWS).startswith(released)


def test_who_may_look() -> None:
    clerk = session(FakeView(), is_superuser=False)
    for view in CLUSTER_VIEWS:
        if view == "schema_version":
            assert rows_of(clerk, view)
        else:
            with pytest.raises(InsufficientPrivilege, match="must be superuser"):
                rows_of(clerk, view)
    for what, args in (("node", (99,)), ("node", ("x",)), ("raft group", (99,))):
        with pytest.raises(InsufficientPrivilege, match="must be superuser"):
            Task(cluster_rows.show(clerk, ShowCluster(what, args))).result()


def test_a_monitor_sees_what_a_superuser_sees() -> None:
    monitor = session(FakeView(), is_superuser=False, roles=(PG_MONITOR,))
    for view in CLUSTER_VIEWS:
        assert rows_of(monitor, view) == rows_of(session(FakeView()), view), view


def test_views_have_as_many_values_as_columns() -> None:
    made = session(FakeView())
    for view, columns in CLUSTER_VIEWS.items():
        for row in rows_of(made, view):
            assert len(row) == len(columns), view
