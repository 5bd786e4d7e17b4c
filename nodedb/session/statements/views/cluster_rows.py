"""The SHOW statements about the node and its cluster, and the rows of ``nodedb_internal``'s views.

Everything but the load of RANGES comes from the ``ClusterView`` of the client's node, so the
figures are live, and cost a message only in a forwarded statement; a standalone node is a cluster
of one. Requests are counted where they are served, so RANGES asks the other nodes
(``nodedb.session.context.reports``). Columns stand in ``sql.system_catalogs.cluster_views``. All
need a superuser or pg_monitor but those of ``_FOR_EVERYBODY``. What is unknown is NULL, not zero.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.ids import METADATA_GROUP, VSHARD_COUNT
from cluster.membership.spreading import lack_of_machines
from cluster.metadata.settings import SETTINGS, bounds_text
from nodedb.session.context.api import Result, ResultColumn
from nodedb.session.context.cluster_view import machines_of
from nodedb.session.statements.admin.asking import of_clients_node
from nodedb.session.statements.admin.checking import check_rows
from nodedb.session.statements.admin.home_names import home_names
from nodedb.session.statements.admin.node_reports import may_monitor
from nodedb.session.statements.admin.range_rows import range_rows
from nodedb.session.statements.admin.rebalancing import moving_rows
from nodedb.session.statements.views import health_rows, locality_rows, object_rows, past_rows
from nodedb.session.statements.views.backup_rows import (
    backup_job_rows,
    backup_rows,
    repository_rows,
)
from nodedb.session.statements.views.ceiling_rows import ceiling_rows
from nodedb.session.statements.views.distribution_rows import distribution_rows
from nodedb.session.statements.views.hot_key_rows import hot_key_rows
from nodedb.session.statements.views.receiver_rows import subscription_state_rows
from nodedb.session.statements.views.routing_key import (
    vshard_of_key,
    vshards_of_database,
    vshards_of_table,
)
from nodedb.session.statements.views.setting_rows import node_setting_rows
from nodedb.session.statements.views.space_rows import relation_space_rows, store_space_rows
from nodedb.session.statements.views.statement_cost_rows import advice_rows, cost_rows, plan_rows
from nodedb.session.statements.views.statement_rows import summed_text_rows
from nodedb.session.statements.views.tenant_rows import busy_tenant_rows
from nodedb.session.statements.views.usage_rows import database_usage_rows
from nodedb.session.statements.views.wait_rows import lock_wait_rows
from sql.ast.utility import INTERNAL_SCHEMA, SHOW_SOURCES
from sql.errors import (
    InsufficientPrivilege,
    SqlSyntaxError,
    UndefinedObject,
)
from sql.system_catalogs.cluster_views import INTERNAL_VIEWS, PROPERTIES
from sql.types.catalog import TEXT

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from nodedb.session.context.cluster_view import ClusterView, GroupStatus, NodeStatus
    from nodedb.session.context.context import SessionContext
    from sql.ast import utility as u
    from sql.types.base import Row

_FOR_EVERYBODY: Final = (
    "ceilings",
    "schema_version",
    "schedules",
    "schedule_history",
    "collections",
    "database_usage",
    "outdated_indexes",
    "hot_keys",
    "busy_tenants",
    "table_distributions",
    "lock_waits",
    "statements",
    "statement_costs",
    "statement_plans",
    "index_advice",
    "relation_space",
)
_NO_REPLICA: Final = "none"
_COLUMNS: Final = {
    name: tuple(ResultColumn(*column) for column in columns)
    for name, columns in INTERNAL_VIEWS.items()
}
_PROPERTIES: Final = tuple(ResultColumn(*column) for column in PROPERTIES)
_FIELDS: Final = tuple(ResultColumn(name, TEXT) for name in ("field", "type", "nullable"))


def columns(statement: u.ShowCluster) -> tuple[ResultColumn, ...]:
    """Return the columns of a SHOW statement."""
    if statement.what in ("node", "raft group"):
        return _PROPERTIES
    if statement.what == "fields":
        return _FIELDS
    return _COLUMNS[SHOW_SOURCES[statement.what]]


async def show(session: SessionContext, statement: u.ShowCluster) -> Result:
    """Answer a SHOW statement about the cluster.

    Errors: 42501, 42704 for an unknown node or group, 42601 for an id that is no number, those of
    a routing key.
    """
    what = statement.what
    if what in ("node", "raft group"):
        _require_monitor(session, what)
        number = _number(what, statement.args[0])
        rows = await (_node if what == "node" else _raft_group)(session, number)
    elif what == "schedule history":
        rows = await object_rows.history_rows(session, *map(str, statement.args))
    elif what == "node history":
        _require_monitor(session, what)
        rows = await past_rows.node_history_rows(session, *map(str, statement.args))
    elif what == "fields" and statement.table is not None:
        rows = object_rows.field_rows(session, statement.table)
    elif what == "ranges" and (statement.table is not None or statement.args):
        _require_monitor(session, what)
        if statement.table is not None:
            vshards = vshards_of_table(session, statement.table)
        else:
            vshards = vshards_of_database(session, str(statement.args[0]))
        rows = [row for row in await range_rows(session) if row[0] in vshards]
    elif statement.table is not None:
        _require_monitor(session, what)
        vshard = vshard_of_key(session, statement.table, statement.args)
        rows = [_route(session, vshard)]
    else:
        rows = await view_rows(session, SHOW_SOURCES[what], what)
    return Result("SHOW", columns(statement), rows)


async def view_rows(session: SessionContext, view: str, what: str = "") -> list[Row]:
    """Return the rows of a view of ``nodedb_internal``; 42501 where pg_monitor is needed."""
    if view not in _FOR_EVERYBODY:
        _require_monitor(session, what or view.replace("_", " "))
    if view in _GATHERED:
        return await _GATHERED[view](session)
    return _ROWS[view](session)


def _require_monitor(session: SessionContext, what: str) -> None:
    if not may_monitor(session):
        raise InsufficientPrivilege(
            f"must be superuser to execute SHOW {what.upper()}",
            hint="Members of pg_monitor may, too.",
        )


def _number(what: str, value: object) -> int:
    """Read the id of a node or group: a number, or a string of digits."""
    if isinstance(value, int):
        return value
    text = str(value)
    if not (text.isascii() and text.isdigit() and len(text) < 19):
        raise SqlSyntaxError(f'{what} id must be a number, not "{text}"')
    return int(text)


# Routing


def _routing(session: SessionContext) -> list[Row]:
    view = session.node.cluster
    addresses, names = _addresses(view), home_names(session.node.metadata)
    places: dict[int, tuple[int, str]] = {}
    rows: list[Row] = []
    for vshard, group_id in enumerate(_groups_of_vshards(session)):
        if group_id not in places:
            leader = view.leader_of_group(group_id)
            places[group_id] = (leader, addresses.get(leader, ""))
        rows.append((vshard, group_id, *places[group_id], names.get(vshard)))
    return rows


def _route(session: SessionContext, vshard: int) -> Row:
    view = session.node.cluster
    group_id = view.group_of_vshard(vshard)
    leader = view.leader_of_group(group_id)
    name = home_names(session.node.metadata).get(vshard)
    return (vshard, group_id, leader, _addresses(view).get(leader, ""), name)


def _groups_of_vshards(session: SessionContext) -> Iterable[int]:
    count = VSHARD_COUNT + len(session.node.metadata.cluster.homes)
    return map(session.node.cluster.group_of_vshard, range(count))


def _addresses(view: ClusterView) -> dict[int, str]:
    return {node.node_id: node.rpc_address for node in view.nodes()}


# Nodes


@of_clients_node("nodes")
def _nodes(session: SessionContext) -> list[Row]:
    """List the nodes, then those that were refused lately, each with the reason."""
    view = session.node.cluster
    rows: list[Row] = [
        (
            node.node_id,
            node.rpc_address,
            node.state,
            _joined(node.groups),
            node.liveness,
            node.sql_address,
            node.http_address,
            ",".join(node.locality),
            node.role,
            node.last_error,
        )
        for node in machines_of(view.nodes())
    ]
    for address, sentence in view.refusals():
        rows.append((None, address, "refused", "", "", "", "", "", "", sentence))
    return rows


@of_clients_node("node")
def _node(session: SessionContext, node_id: int) -> list[Row]:
    view = session.node.cluster
    node = _find_node(view, node_id)
    further = [each.node_id for each in view.nodes() if each.machine_id == node_id]
    return [
        ("node_id", str(node.node_id)),
        ("address", node.rpc_address),
        ("state", node.state),
        ("raft_groups", _joined(node.groups)),
        ("liveness", node.liveness),
        ("sql_address", node.sql_address),
        ("http_address", node.http_address),
        ("locality", ",".join(node.locality)),
        ("role", node.role),
        ("last_error", node.last_error),
        *([("processes", _joined([node_id, *reversed(further)]))] if further else ()),
    ]


def _find_node(view: ClusterView, node_id: int) -> NodeStatus:
    nodes = view.nodes()
    for node in (*machines_of(nodes), *nodes):
        if node.node_id == node_id:
            return node
    raise UndefinedObject(f"node {node_id} does not exist")


@of_clients_node("peer health")
def _peer_health(session: SessionContext) -> list[Row]:
    view = session.node.cluster
    states = {node.node_id: node.state for node in view.nodes()}
    return [
        (
            peer.node_id,
            peer.address,
            states.get(peer.node_id, ""),
            peer.circuit,
            peer.failures,
            peer.round_trip_ms,
            peer.last_error,
        )
        for peer in view.peers()
    ]


# Cluster and groups


@of_clients_node("cluster")
def _cluster(session: SessionContext) -> list[Row]:
    view = session.node.cluster
    nodes, groups = machines_of(view.nodes()), view.groups()
    cluster = session.node.metadata.cluster
    elsewhere = _groups_elsewhere(session)
    lack = lack_of_machines(cluster)
    leading = sum(group.role == "leader" for group in groups)
    return [
        ("node_id", str(view.node_id)),
        ("nodes_total", str(len(nodes))),
        ("nodes_active", str(sum(map(_is_active, nodes)))),
        ("topology_version", str(view.topology_version)),
        ("raft_groups", str(len(groups) + len(elsewhere))),
        ("vshards", str(VSHARD_COUNT)),
        ("groups_leading", str(leading)),
        ("groups_following", str(len(groups) - leading)),
        ("cluster_id", view.cluster_id),
        ("cluster_version", str(cluster.cluster_version)),
        ("quorum", "yes" if view.has_quorum() else "no"),
        (
            "store_room",
            "" if session.node.disk_space is None else session.node.disk_space.describe(),
        ),
        ("homes", str(len(cluster.homes))),
        *([("warning", lack)] if lack else ()),
    ]


def _groups_elsewhere(session: SessionContext) -> list[int]:
    """Return the groups of which the answering process has no replica."""
    here = {group.group_id for group in session.node.cluster.groups()}
    return sorted(session.node.metadata.cluster.groups.keys() - here)


def _is_active(node: NodeStatus) -> bool:
    """Tell whether a node serves, as far as this one knows; itself it never doubts."""
    return node.state == "active" and node.liveness in ("alive", "")


@of_clients_node("schema version")
def _schema_version(session: SessionContext) -> list[Row]:
    node = session.node
    applied = node.transactions.replicator.applied_index(METADATA_GROUP)
    return [
        ("schema_version", str(node.metadata.catalog.schema_version)),
        ("metadata_applied_index", str(applied)),
        ("catalog_changes", str(node.metadata.change_count)),
        ("node_id", str(node.cluster.node_id)),
    ]


@of_clients_node("raft groups")
def _raft_groups(session: SessionContext) -> list[Row]:
    view = session.node.cluster
    counts = _vshard_counts(session)
    rows: list[Row] = [
        (
            group.group_id,
            group.role,
            group.leader_id,
            group.term,
            group.commit_index,
            group.applied_index,
            len(group.voters),
            counts.get(group.group_id, 0),
            len(group.learners),
            group.first_index,
            group.last_index,
            group.is_quiescent,
        )
        for group in view.groups()
    ]
    for group_id in _groups_elsewhere(session):
        record = session.node.metadata.cluster.groups[group_id]
        lead = view.leader_of_group(group_id), view.term_of_group(group_id)
        sizes = len(record.voters), counts.get(group_id, 0), len(record.learners)
        rows.append((group_id, _NO_REPLICA, *lead, None, None, *sizes, None, None, None))
    return sorted(rows)


def _vshard_counts(session: SessionContext) -> dict[int, int]:
    counts: dict[int, int] = {}
    for group_id in _groups_of_vshards(session):
        counts[group_id] = counts.get(group_id, 0) + 1
    return counts


@of_clients_node("raft group")
def _raft_group(session: SessionContext, group_id: int) -> list[Row]:
    view = session.node.cluster
    vshards = [v for v, owner in enumerate(_groups_of_vshards(session)) if owner == group_id]
    for group in view.groups():
        if group.group_id == group_id:
            return _group_properties(group, vshards)
    record = session.node.metadata.cluster.groups.get(group_id)
    if record is None:
        raise UndefinedObject(f"raft group {group_id} does not exist on this node")
    return [
        ("group_id", str(group_id)),
        ("role", _NO_REPLICA),
        ("leader_id", str(view.leader_of_group(group_id))),
        ("term", str(view.term_of_group(group_id))),
        *_place_properties(record.voters, record.learners, vshards),
    ]


def _place_properties(
    voters: tuple[int, ...], learners: tuple[int, ...], vshards: list[int]
) -> list[Row]:
    span = f"{vshards[0]}..{vshards[-1]} " if vshards else ""
    return [
        ("member_count", str(len(voters))),
        ("vshard_count", str(len(vshards))),
        ("members", _joined(voters)),
        ("vshards", f"{span}({len(vshards)} total)"),
        ("learners", _joined(learners)),
    ]


def _group_properties(group: GroupStatus, vshards: list[int]) -> list[Row]:
    rows: list[Row] = [
        ("group_id", str(group.group_id)),
        ("role", group.role),
        ("leader_id", str(group.leader_id)),
        ("term", str(group.term)),
        ("commit_index", str(group.commit_index)),
        ("last_applied", str(group.applied_index)),
        *_place_properties(group.voters, group.learners, vshards),
        ("first_index", str(group.first_index)),
        ("last_index", str(group.last_index)),
        ("quiescent", "yes" if group.is_quiescent else "no"),
    ]
    rows += [(f"match_index_of_node_{peer}", str(index)) for peer, index in group.match_indexes]
    return rows


def _joined(ids: Iterable[int]) -> str:
    return ", ".join(map(str, ids))


# Settings


def _settings(session: SessionContext) -> list[Row]:
    """List the cluster's settings, then those that nodes have of their own."""
    state = session.node.metadata.cluster
    rows: list[Row] = []
    for setting in SETTINGS:
        scopes = [0, *(n for n, name in sorted(state.settings) if n and name == setting.name)]
        for node_id in scopes:
            value = state.setting(setting.name, node_id)
            rows.append(
                (
                    node_id or None,
                    setting.name,
                    setting.default if value is None else value,
                    setting.default,
                    setting.kind,
                    *bounds_text(setting),
                    setting.is_fixed,
                    setting.description,
                )
            )
    return rows


# Connections

_STATES: Final = {"open": "in_transaction", "failed": "failed"}


@of_clients_node("connections")
def _connections(session: SessionContext) -> list[Row]:
    """List who is connected to this node; pg_stat_activity has the sessions of all, and more."""
    sessions = session.node.sessions.local.values()
    return [
        (each.client.peer, _STATES.get(each.block.client_state, "idle"))
        for each in sessions
        if each.client.peer
    ]


async def kill_connection(session: SessionContext, address: str) -> Result:
    """End the sessions of a client of this node. Errors: 42501, 42704."""
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege("must be superuser to execute KILL CONNECTION")
    await _kill(session, address)
    return Result("KILL CONNECTION")


@of_clients_node("kill connection")
def _kill(session: SessionContext, address: str) -> list[Row]:
    found = [each for each in session.node.sessions.local.values() if each.client.peer == address]
    if not found:
        raise UndefinedObject(f'connection "{address}" does not exist')
    for each in found:
        each.terminate()
    return []


_ROWS: Final[dict[str, Callable[[Any], list[Row]]]] = {
    "collections": object_rows.collection_rows,
    "outdated_indexes": object_rows.outdated_index_rows,
    "table_distributions": distribution_rows,
    "database_localities": locality_rows.database_locality_rows,
    "localities": locality_rows.locality_rows,
    "routing": _routing,
    "checks": check_rows,
    "settings": _settings,
}
_GATHERED: Final[dict[str, Callable[[Any], Awaitable[list[Row]]]]] = {
    "schema_version": _schema_version,
    "nodes": _nodes,
    "cluster": _cluster,
    "raft_groups": _raft_groups,
    "peer_health": _peer_health,
    "connections": _connections,
    "migrations": moving_rows,
    "ranges": range_rows,
    "hot_keys": hot_key_rows,
    "busy_tenants": busy_tenant_rows,
    "schedules": object_rows.schedule_rows,
    "schedule_history": object_rows.history_rows,
    "all_schedules": object_rows.all_schedule_rows,
    "all_schedule_runs": object_rows.all_run_rows,
    "node_health": health_rows.node_health_rows,
    "alerts": health_rows.alert_rows,
    "node_history": past_rows.node_history_rows,
    "events": past_rows.event_rows,
    "subscriptions": subscription_state_rows,
    "database_usage": database_usage_rows,
    "backups": backup_rows,
    "backup_repository": repository_rows,
    "backup_jobs": backup_job_rows,
    "ceilings": ceiling_rows,
    "lock_waits": lock_wait_rows,
    "statements": summed_text_rows,
    "statement_costs": cost_rows,
    "statement_plans": plan_rows,
    "index_advice": advice_rows,
    "node_settings": node_setting_rows,
    "relation_space": relation_space_rows,
    "store_space": store_space_rows,
}
"""Those for which others may be asked."""
_OF_SHARDING: Final = ("distribution_advice", "distribution_statements")
"""These ask what DDL would do, so ``nodedb.session.statements.sharding`` has them."""
assert {*_ROWS, *_GATHERED, *_OF_SHARDING} == set(INTERNAL_VIEWS), "no rows"
SYSTEM_ROWS: Final = tuple((f"{INTERNAL_SCHEMA}.{name}", name) for name in (*_ROWS, *_GATHERED))
"""(name the view asks by, view)."""
