"""ALTER CLUSTER and ALTER NODE: settings that the metadata group orders, and the cluster's version.

A value is checked here, by the node that proposes it, against ``cluster.metadata.settings``; the
command carries its canonical text. The statement returns when this node has applied it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.metadata.command import Batch, ClusterVersionBump, Setting
from cluster.metadata.planned_moves import PLANNED_PREFIX
from cluster.metadata.reservations import RESERVATION_PREFIX
from cluster.metadata.settings import (
    BACKUP_REPOSITORY,
    BY_NAME,
    ELECTION_SETTINGS,
    SYSTEM_PREFIX,
    WRITTEN_BY_NODES,
    BadSetting,
    ClusterSetting,
    canonical,
    check_elections,
    value_of,
)
from cluster.transport.config import WIRE_VERSION
from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.context.api import Result
from nodedb.session.variables.variable_values import join_values
from nodedb.txn.global_locks.message import CATALOG_COMMIT
from sql.errors import (
    CantChangeRuntimeParam,
    InsufficientPrivilege,
    InvalidParameterValue,
    ObjectNotInPrerequisiteState,
    UndefinedObject,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from sql.ast.utility import AlterCluster


async def alter_cluster(
    session: SessionContext,
    statement: AlterCluster,
    check_text: Callable[[str, str], None],
    *,
    in_multi_statement: bool,
) -> Result:
    """Set or reset a setting of the cluster or of one node; ``check_text`` knows what texts mean.

    Errors: 25001, 42501, 42704 for an unknown setting or node, 22023 for a value, 55P02 for what
    was decided when the cluster was bootstrapped; 55000 when the metadata group refuses it.
    """
    tag = "ALTER NODE" if statement.node_id else "ALTER CLUSTER"
    session.require_no_block(tag, in_multi_statement=in_multi_statement)
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to execute {tag} command")
    node = session.node
    members = {member.node_id for member in node.cluster.nodes()}
    if statement.node_id and statement.node_id not in members:
        raise UndefinedObject(f"node {statement.node_id} does not exist")
    command: Setting | Batch | ClusterVersionBump
    if statement.name == "all" and statement.values is None:
        command = _reset_all(session, statement.node_id)
    elif statement.name.lower() == "version" and not statement.node_id:
        command = _next_version(session, statement)
    else:
        command = _one_setting(session, statement)
        check_text(command.name, command.value or "")
    changes = command.members if isinstance(command, Batch) else (command,)
    if any(Setting(0, "backup_location", off) in changes for off in (None, "")):
        command = Batch((*changes, Setting(0, BACKUP_REPOSITORY, "")))
    if isinstance(command, ClusterVersionBump):
        index = await _propose_between_changes(session, command)
    else:
        index = await node.propose_metadata(command)
    refusal = node.metadata.refusal(index)
    if refusal:
        raise ObjectNotInPrerequisiteState(refusal)
    return Result(tag)


async def _propose_between_changes(session: SessionContext, command: ClusterVersionBump) -> int:
    """Have every catalog change enter the log under the version with which it was checked."""
    manager = session.node.transactions
    transaction = session.block.ensure_transaction(session.query_start)
    await manager.coordination.ddl_exclusion.exclude_ddl(transaction)
    try:
        index = await session.node.propose_metadata(command)
        liveness = manager.table_locks.liveness
        if liveness is not None and manager.locks.holds(transaction, CATALOG_COMMIT, ACCESS_SHARE):
            await liveness.all_applied(index)
        return index
    finally:
        manager.table_locks.release(transaction, CATALOG_COMMIT, ACCESS_SHARE)


def _reset_all(session: SessionContext, node_id: int) -> Batch:
    """Reset all settings of the cluster, or of one node, that may be."""
    state = session.node.metadata.cluster
    names = sorted(name for scope, name in state.settings if scope == node_id)
    return Batch(
        tuple(
            Setting(node_id, name, _default_of(name))
            for name in names
            if not name.startswith((SYSTEM_PREFIX, RESERVATION_PREFIX, PLANNED_PREFIX))
            if name not in WRITTEN_BY_NODES and (name not in BY_NAME or not BY_NAME[name].is_fixed)
        )
    )


def _next_version(session: SessionContext, statement: AlterCluster) -> ClusterVersionBump:
    """Let the cluster use what a version has brought; the metadata group counts who speaks it."""
    if not statement.values:
        raise CantChangeRuntimeParam("the cluster version cannot be taken back")
    text = join_values("version", statement.values)
    if not (text.isascii() and text.isdigit() and len(text) < 20 and 0 < int(text) <= WIRE_VERSION):
        raise InvalidParameterValue(
            f'invalid value for parameter "version": "{text}"',
            hint=f"This node knows the versions 1 to {WIRE_VERSION}.",
        )
    return ClusterVersionBump(session.node.metadata.cluster.cluster_version, int(text))


def _one_setting(session: SessionContext, statement: AlterCluster) -> Setting:
    setting = BY_NAME.get(statement.name.lower())
    if setting is None:
        raise UndefinedObject(
            f'unrecognized cluster setting "{statement.name}"',
            span=statement.name_span,
            hint="nodedb_internal.settings lists them.",
        )
    if setting.is_fixed and not (
        _sets_groups_to(statement, 0) or _keeps_the_only_group(session, statement)
    ):
        raise CantChangeRuntimeParam(
            f'parameter "{setting.name}" cannot be changed after the cluster was created'
        )
    if statement.node_id and not setting.per_node:
        raise InvalidParameterValue(f"parameter \"{setting.name}\" is the cluster's, not a node's")
    try:
        value = _default_of(setting.name)
        if statement.values:
            value = canonical(setting, join_values(setting.name, statement.values))
        if setting.name in ELECTION_SETTINGS:
            _check_elections(session, setting, value)
    except BadSetting as error:
        raise InvalidParameterValue(error.message, hint=error.hint) from error
    if (setting.name, value) == ("require_join_token", "on") and not session.node.cluster_secret:
        raise ObjectNotInPrerequisiteState(
            "join tokens need a cluster secret, and this node has none",
            hint="Start the nodes with --join and --cluster-secret-file.",
        )
    return Setting(statement.node_id, setting.name, value)


def _keeps_the_only_group(session: SessionContext, statement: AlterCluster) -> bool:
    """Tell whether it says so in time: before a second process comes."""
    return _sets_groups_to(statement, 1) and not session.node.metadata.cluster.has_several_groups


def _sets_groups_to(statement: AlterCluster, count: int) -> bool:
    values = [str(value) for value in statement.values or ()]
    return statement.name.lower() == "num_groups" and values == [str(count)]


def _default_of(name: str) -> str | None:
    """Return what RESET writes: nodes may have been started with another window of their own."""
    return BY_NAME[name].default if name in ELECTION_SETTINGS else None


def _check_elections(session: SessionContext, changed: ClusterSetting, value: str | None) -> None:
    state = session.node.metadata.cluster

    def would_be(name: str) -> float:
        return value_of(name, value if name == changed.name else state.setting(name))

    check_elections(would_be)
