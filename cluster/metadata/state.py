"""The metadata group's state machine for everything but descriptors: pure and deterministic.

``apply`` takes the entries in the order of the log and gives each an ``Outcome``, the same on every
replica: applied, or refused with a sentence. It looks at nothing but the state and the command;
time comes in the commands (``cluster.metadata.command``). A refused command, a batch with a refused
member included, changes nothing but ``applied_index``.

Idempotence is by index and at the door: an entry at or below ``applied_index`` does nothing. The
members of a batch share their entry's index and come in behind the door, so all of them apply.
Checking the index for each member would lose all but the first (mistake M1).

``topology_version`` is the index of the last change of the members, never a count of them (mistake
M8); replicas with the same version have the same topology.

Catalog changes are opaque: ``Applied.payloads`` tells the host which to apply. Left to the host:
saving the state with the applied index (``encode``), and telling the node about changes.
"""

from __future__ import annotations

from typing import Final, assert_never

from msgspec.structs import replace

from cluster import features
from cluster.metadata import epochs, routing, slots, topology, trust
from cluster.metadata.command import (
    AbortChange,
    Announce,
    Batch,
    BeginEpoch,
    BootstrapCluster,
    BootstrapGroup,
    CatalogChangeAt,
    CatalogChangeWithRows,
    CatalogCommand,
    CatalogFence,
    CaTrustChange,
    ChangeKeys,
    ChangeOver,
    ChangeSlot,
    ClusterVersionBump,
    Command,
    CreateHome,
    EndEpoch,
    FinishDecommission,
    ForgetDecisions,
    JoinTokenTransition,
    LeadershipTransfer,
    MoveVshards,
    NodeJoin,
    NodeLeave,
    NodeUpdate,
    NotifyingChange,
    PromoteToActive,
    ReassignVshards,
    Recommission,
    RemoveMember,
    SetGroups,
    Setting,
    SettleTicket,
    StartDecommission,
    TimestampWindow,
    WantVshards,
    flatten,
)
from cluster.metadata.data import FIRST_EPOCH, ClusterData
from cluster.metadata.outcome import APPLIED, Applied, CommandRefused, Outcome

SETTING_BYTES_MAX: Final = 1024
SETTINGS_MAX: Final = 10_000


class ClusterState(ClusterData):
    """The data, changed by commands only.

    The modules that handle commands see only ``ClusterData``, so they need not import this one.
    """

    def apply(self, command: Command, index: int) -> Outcome:
        """Apply the entry at ``index``; one that was applied already is Applied without effect."""
        if index <= self.applied_index:
            return APPLIED
        outcome = self._apply_together(command, index)
        self.applied_index = index
        epochs.note_switch(self, index)
        return outcome

    def _apply_together(self, command: Command, index: int) -> Outcome:
        """Apply all members of a command, or none."""
        if not isinstance(command, Batch):
            return self._apply_one(command, index)
        mark = self.mark()
        payloads: list[bytes] = []
        for member in flatten(command):
            outcome = self._apply_one(member, index)
            if isinstance(outcome, CommandRefused):
                self.rollback(mark)
                return outcome
            payloads.extend(outcome.payloads)
        return Applied(tuple(payloads)) if payloads else APPLIED

    def _apply_one(self, command: Command, index: int) -> Outcome:
        match command:
            case TimestampWindow():
                return _raise_window(self, command)
            case CatalogCommand():
                return _change_catalog(self, command, index)
            case NotifyingChange():
                return _change_catalog(self, command.change, index)
            case AbortChange():
                return _abort_change(self, command, index)
            case NodeJoin():
                return topology.join(self, command, index)
            case NodeUpdate():
                return topology.update(self, command, index)
            case PromoteToActive():
                return topology.promote(self, command, index)
            case StartDecommission():
                return topology.start_decommission(self, command, index)
            case FinishDecommission():
                return topology.finish_decommission(self, command, index)
            case Recommission():
                return topology.recommission(self, command, index)
            case NodeLeave():
                return topology.leave(self, command, index)
            case SetGroups():
                return routing.set_groups(self, command, index)
            case BootstrapGroup():
                return routing.bootstrap_group(self, command, index)
            case ReassignVshards():
                return routing.reassign_vshards(self, command, index)
            case WantVshards():
                return routing.want_vshards(self, command, index)
            case MoveVshards():
                return _move_vshards(self, command, index)
            case CreateHome():
                return routing.create_home(self, command, index)
            case RemoveMember():
                return routing.remove_member(self, command, index)
            case LeadershipTransfer():
                return routing.prefer_leader(self, command, index)
            case ClusterVersionBump():
                return _bump_version(self, command, index)
            case Setting():
                return _set(self, command, index)
            case BootstrapCluster():
                return _bootstrap(self, command)
            case CaTrustChange():
                return trust.change_ca(self, command, index)
            case JoinTokenTransition():
                return trust.change_token(self, command, index)
            case CatalogFence():
                return _fence(self, command)
            case ForgetDecisions():
                return _forget_decisions(self, command)
            case BeginEpoch():
                return epochs.begin(self, command, index)
            case EndEpoch():
                return epochs.end(self, command, index)
            case ChangeKeys():
                return epochs.change_keys(self, command)
            case Announce():
                return epochs.require_live(self, command.epoch)
            case SettleTicket():
                return APPLIED
            case ChangeSlot():
                return slots.change(self, command, index)
            case Batch():
                raise AssertionError("batches are taken apart before")
            case _ as unreachable:
                assert_never(unreachable)

    @classmethod
    def decode(cls, encoded: bytes) -> ClusterState:
        """Return the state that ``encode`` wrote. Raises DamagedState."""
        state = cls()
        state.restore(encoded)
        return state


def _raise_window(data: ClusterData, command: TimestampWindow) -> Outcome:
    data.timestamp_window = max(data.timestamp_window, command.until)
    return APPLIED


def _change_catalog(data: ClusterData, command: CatalogCommand, index: int) -> Outcome:
    """Decide whether a change takes effect; the host has checked it against its own catalog."""
    transaction_id = command.transaction_id
    if transaction_id and transaction_id in data.decisions:
        return APPLIED  # A copy of an entry that has taken effect: its payload must not again.
    fenced = _behind_fence(data, command.fence)
    if fenced is not None:
        return fenced
    if isinstance(command, CatalogChangeAt):
        refusal = data.catalog_order.refusal(
            base_index=command.base_index,
            transaction_id=transaction_id,
            prepared_index=command.prepared_index,
        )
        if refusal is not None:
            return refusal
        data.catalog_order = data.catalog_order.with_change(node_id=command.node_id, index=index)
    if transaction_id:
        timestamp = command.commit_timestamp if isinstance(command, CatalogChangeWithRows) else 0
        data.decisions[transaction_id] = timestamp or index
    return Applied((command.payload,))


def _abort_change(data: ClusterData, command: AbortChange, index: int) -> Outcome:
    data.catalog_order = data.catalog_order.with_abort_record(
        transaction_id=command.transaction_id, index=index
    )
    return APPLIED


def _behind_fence(data: ClusterData, fence: int) -> CommandRefused | None:
    """Refuse what an ended epoch or an earlier leader has decided, however late it comes."""
    if fence >= FIRST_EPOCH and fence not in data.live_epochs:
        return CommandRefused("the change was made in an epoch that has ended", "fenced")
    newest, _ = data.fence
    if not fence or fence >= newest:
        return None
    return CommandRefused(
        f"the change was made under term {fence} of the data group, which is in term "
        f"{newest} by now",
        "fenced",
    )


def _move_vshards(data: ClusterData, command: MoveVshards, index: int) -> Outcome:
    if command.transaction_id and command.transaction_id in data.decisions:
        return APPLIED
    outcome = _behind_fence(data, command.fence) or routing.move_vshards(data, command, index)
    if outcome is APPLIED and command.transaction_id:
        data.decisions[command.transaction_id] = command.commit_timestamp
    return outcome


def _fence(data: ClusterData, command: CatalogFence) -> Outcome:
    """Raise the fence. One leader per term: a second one's claim on a term is refused."""
    new = (command.term, command.node_id)
    if new == data.fence:
        return APPLIED
    term, node_id = data.fence
    if command.term <= term:
        return CommandRefused(
            f"node {command.node_id} does not lead the data group in term {command.term}: "
            f"node {node_id} does in term {term}",
            "fenced",
        )
    data.fence = new
    return APPLIED


def _forget_decisions(data: ClusterData, command: ForgetDecisions) -> Outcome:
    for transaction_id in command.upto_transaction_ids:
        data.decisions.pop(transaction_id, None)
    return APPLIED


def _bootstrap(data: ClusterData, command: BootstrapCluster) -> Outcome:
    if data.cluster_id and data.cluster_id != command.cluster_id:
        return CommandRefused(
            f"this is cluster {data.cluster_id}, not {command.cluster_id}", "conflict"
        )
    data.cluster_id = command.cluster_id
    return APPLIED


def _bump_version(data: ClusterData, command: ClusterVersionBump, index: int) -> Outcome:
    """Roll the features forward, once every node speaks the version."""
    wanted = command.to_version
    if wanted <= data.cluster_version:
        return APPLIED if wanted == data.cluster_version else _version_is_newer(data, wanted)
    if command.from_version != data.cluster_version:
        return CommandRefused(
            f"the cluster version is {data.cluster_version}, not {command.from_version}", "conflict"
        )
    for node_id, node in () if isinstance(command, ChangeOver) else sorted(data.nodes.items()):
        if node.wire_version < wanted and node.state != "decommissioned":
            return CommandRefused(
                f"node {node_id} speaks wire version {node.wire_version} only", "state"
            )
    if features.ORDERED_RAISE.is_active(wanted) and data.is_distributed:
        # The proposer's lock may have lapsed, so a change on its way has to be checked again.
        data.catalog_order = replace(data.catalog_order, index=index)
    data.cluster_version = wanted
    return APPLIED


def _version_is_newer(data: ClusterData, wanted: int) -> CommandRefused:
    return CommandRefused(
        f"the cluster version is {data.cluster_version} already: {wanted} is behind it", "conflict"
    )


def _set(data: ClusterData, command: Setting, index: int) -> Outcome:
    """Set or reset; the proposer has checked that the value makes sense.

    A store without members is that of a standalone node, whatever its id.
    """
    if command.node_id and data.nodes and command.node_id not in data.nodes:
        return CommandRefused(f"node {command.node_id} does not exist", "unknown")
    key = (command.node_id, command.name)
    if command.value is None:
        if data.settings.pop(key, None) is not None:
            data.settings_version = index
        return APPLIED
    if len(command.name) + len(command.value) > SETTING_BYTES_MAX:
        return CommandRefused(f"the setting is longer than {SETTING_BYTES_MAX} characters", "limit")
    if key not in data.settings and len(data.settings) >= SETTINGS_MAX:
        return CommandRefused(f"there are {SETTINGS_MAX} settings already", "limit")
    if data.settings.get(key) != command.value:
        data.settings[key] = command.value
        data.settings_version = index
    return APPLIED
