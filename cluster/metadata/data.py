"""What the metadata group knows of the cluster: the values, and their form on disk.

``ClusterData`` is one mutable object of plain attributes; the records in it are frozen, so a copy
of its dictionaries is a copy of it (``mark`` and ``rollback``, with which a refused batch leaves no
trace). ``cluster.metadata.state`` changes it, in the order of the log only.

Form: ``format:1 | MessagePack of _Saved``, everything sorted by its key, so that equal states have
equal bytes on every replica and ``digest`` may be compared. Empty bytes are the state of a new
store.
"""

from __future__ import annotations

import hashlib
from bisect import bisect_right
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol, TypeVar

import msgspec
from msgspec.structs import astuple

from cluster import features
from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT
from cluster.metadata.catalog_order import CatalogOrder
from cluster.metadata.command import GroupReplicas, ReplicationSlot, VshardRange
from cluster.metadata.machines import MACHINE

if TYPE_CHECKING:
    from collections.abc import Iterable

DATA_FORMAT: Final = 2
FORMAT_WITHOUT_HOMES: Final = 1
"""It is written as long as there is no home, so that nodes of earlier releases can read it."""
FIRST_CLUSTER_VERSION: Final = 1
FIRST_EPOCH: Final = 1 << 32
"""An epoch is this plus the index of the entry that began it: above every leader's term."""
_GROUPS_WITHOUT_CHOICE: Final = 2
"""That of the metadata, and one with all rows."""
ALL_VSHARDS_IN_FIRST_GROUP: Final = (VshardRange(0, VSHARD_COUNT, FIRST_DATA_GROUP),)
_START: Final = attrgetter("start")

NodeState = Literal["learner", "active", "draining", "decommissioned"]
TokenState = Literal["issued", "in_flight", "consumed", "expired", "aborted"]


class NodeRecord(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A member: ``join_order`` counts from 1, ``changed_index`` is the entry of its last change."""

    node_id: int
    store_id: str
    rpc_address: str
    sql_address: str
    http_address: str
    locality: tuple[str, ...]
    role: str
    wire_version: int
    spki_pin: bytes
    incarnation: int
    state: NodeState
    join_order: int
    changed_index: int


class GroupRecord(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A group's replicas by node id, sorted, and who should lead it (0: anybody).

    ``initial_voters`` voted when it was made while the cluster ran: they begin it alike, with empty
    logs. The groups that the cluster began with have none, the bootstrap node was their only voter.
    """

    group_id: int
    voters: tuple[int, ...]
    learners: tuple[int, ...]
    preferred_leader: int = 0
    initial_voters: tuple[int, ...] = ()

    @property
    def replicas(self) -> tuple[int, ...]:
        """Voters and learners."""
        return tuple(sorted({*self.voters, *self.learners}))


class MovedVshard(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """Below the timestamp ``until`` a vshard's rows are in the group where they were then."""

    vshard: int
    group_id: int
    until: int


class HomeRecord(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A vshard that holds all tables of a database or of a schema, and the group that has it."""

    owner_id: int
    group_id: int


class TokenRecord(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A join token by its hash; ``address`` and ``changed_at`` say who uses it, and since when."""

    token_hash: bytes
    state: TokenState
    expires_at: int
    for_node: int
    address: str
    changed_at: int


class EpochRecord(msgspec.Struct, frozen=True, gc=False, array_like=True, omit_defaults=True):
    """The epoch in which one run of a process coordinates transactions."""

    epoch: int
    node_id: int
    incarnation: int
    keeps_keys: bool = False
    """It updates no primary key before ``ChangeKeys`` has cleared this."""


class _Saved(msgspec.Struct, frozen=True, array_like=True):
    applied_index: int
    cluster_id: str
    timestamp_window: int
    cluster_version: int
    topology_version: int
    routing_version: int
    settings_version: int
    trust_version: int
    last_join_order: int
    fence: tuple[int, int]
    nodes: tuple[NodeRecord, ...]
    removed: tuple[tuple[int, str], ...]
    groups: tuple[GroupRecord, ...]
    vshards: tuple[VshardRange, ...]
    settings: tuple[tuple[int, str, str], ...]
    leases: tuple[()]
    drains: tuple[()]
    """These two only keep their places in the format: every release wrote them empty."""
    ca_certificates: tuple[bytes, ...]
    tokens: tuple[TokenRecord, ...]
    decisions: tuple[tuple[int, int], ...]
    wanted: tuple[tuple[int, int], ...] = ()
    moved: tuple[MovedVshard, ...] = ()
    epochs: tuple[EpochRecord, ...] = ()
    epochs_version: int = 0
    catalog_order: CatalogOrder = CatalogOrder()
    slots: tuple[ReplicationSlot, ...] = ()
    slots_version: int = 0


class _SavedWithHomes(_Saved, frozen=True):
    homes: tuple[HomeRecord, ...] = ()


_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final = msgspec.msgpack.Decoder(_SavedWithHomes)
_MARKED: Final = (
    "applied_index",
    "cluster_id",
    "timestamp_window",
    "cluster_version",
    "topology_version",
    "routing_version",
    "settings_version",
    "trust_version",
    "last_join_order",
    "fence",
    "vshards",
    "homes",
    "moved",
    "epochs_version",
    "catalog_order",
    "slots_version",
)
_MARKED_TABLES: Final = (
    "nodes",
    "removed",
    "groups",
    "settings",
    "ca_certificates",
    "tokens",
    "decisions",
    "wanted",
    "epochs",
    "live_epochs",
    "slots",
)


class DamagedState(Exception):
    """Stored bytes are no state of ours, or of a newer release: the replica must stop."""


class ClusterData:
    """The attributes; each ``*_version`` is the metadata index of the last change of its part."""

    def __init__(self) -> None:
        self.applied_index = 0
        self.cluster_id = ""
        self.timestamp_window = 0
        self.cluster_version = FIRST_CLUSTER_VERSION
        self.topology_version = 0
        self.routing_version = 0
        self.settings_version = 0
        self.trust_version = 0
        self.last_join_order = 0
        self.fence = (0, 0)
        """(term of data group 1, node) of its newest leader."""
        self.nodes: dict[int, NodeRecord] = {}
        self.removed: dict[int, str] = {}
        """Store ids of the nodes that are gone."""
        self.groups: dict[int, GroupRecord] = {}
        self.vshards: tuple[VshardRange, ...] = ALL_VSHARDS_IN_FIRST_GROUP
        """The vshards of hashed tables in order, neighbours of one group joined."""
        self.homes: tuple[HomeRecord, ...] = ()
        """The vshards from ``VSHARD_COUNT`` on, in order."""
        self.settings: dict[tuple[int, str], str] = {}
        """By (node or 0, name)."""
        self.ca_certificates: dict[str, bytes] = {}
        """DER form by fingerprint."""
        self.tokens: dict[bytes, TokenRecord] = {}
        self.decisions: dict[int, int] = {}
        """Metadata index at which a transaction committed."""
        self.wanted: dict[int, int] = {}
        """Vshards that are to move, and to which group."""
        self.moved: tuple[MovedVshard, ...] = ()
        """Where vshards were before, in the order in which they left."""
        self.epochs: dict[int, EpochRecord] = {}
        """By node."""
        self.live_epochs: dict[int, EpochRecord] = {}
        """The same, by epoch."""
        self.epochs_version = 0
        self.keys_lost_at = 0
        """The last end of an epoch that may have updated primary keys, or a later index."""
        self.catalog_order = CatalogOrder()
        self.slots: dict[str, ReplicationSlot] = {}
        self.slots_version = 0
        """Changes when a slot is made, dropped or lost."""

    def mark(self) -> dict[str, object]:
        """Remember everything for ``rollback``."""
        marked: dict[str, object] = {name: getattr(self, name) for name in _MARKED}
        for name in _MARKED_TABLES:
            marked[name] = getattr(self, name).copy()
        return marked

    def rollback(self, mark: dict[str, object]) -> None:
        """Return to a mark, which is used up."""
        for name, value in mark.items():
            setattr(self, name, value)

    def encode(self) -> bytes:
        """Return the complete state; equal for equal states."""
        saved = _Saved(
            applied_index=self.applied_index,
            cluster_id=self.cluster_id,
            timestamp_window=self.timestamp_window,
            cluster_version=self.cluster_version,
            topology_version=self.topology_version,
            routing_version=self.routing_version,
            settings_version=self.settings_version,
            trust_version=self.trust_version,
            last_join_order=self.last_join_order,
            fence=self.fence,
            nodes=_by_key(self.nodes),
            removed=tuple(sorted(self.removed.items())),
            groups=_by_key(self.groups),
            vshards=self.vshards,
            settings=tuple(
                (node_id, name, value) for (node_id, name), value in sorted(self.settings.items())
            ),
            leases=(),
            drains=(),
            ca_certificates=_by_key(self.ca_certificates),
            tokens=_by_key(self.tokens),
            decisions=tuple(sorted(self.decisions.items())),
            wanted=tuple(sorted(self.wanted.items())),
            moved=self.moved,
            epochs=_by_key(self.epochs),
            epochs_version=self.epochs_version,
            catalog_order=self.catalog_order,
            slots=_by_key(self.slots),
            slots_version=self.slots_version,
        )
        if not self.homes:
            return bytes((FORMAT_WITHOUT_HOMES,)) + _encoder.encode(saved)
        return bytes((DATA_FORMAT,)) + _encoder.encode((*astuple(saved), self.homes))

    def restore(self, encoded: bytes) -> None:
        """Become the state that was encoded. Raises DamagedState, and is unchanged then."""
        if not encoded:
            self.rollback(ClusterData().mark())
            return
        if encoded[0] not in (FORMAT_WITHOUT_HOMES, DATA_FORMAT):
            raise DamagedState(f"the cluster state has format {encoded[0]}, not {DATA_FORMAT}")
        try:
            saved = _decoder.decode(encoded[1:])
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise DamagedState(f"the cluster state cannot be read: {error}") from error
        for name in _MARKED:
            setattr(self, name, getattr(saved, name))
        self.keys_lost_at = saved.epochs_version
        self.nodes = {node.node_id: node for node in saved.nodes}
        self.removed = dict(saved.removed)
        self.groups = {group.group_id: group for group in saved.groups}
        self.settings = {(node_id, name): value for node_id, name, value in saved.settings}
        self.ca_certificates = {fingerprint(der): der for der in saved.ca_certificates}
        self.tokens = {token.token_hash: token for token in saved.tokens}
        self.decisions = dict(saved.decisions)
        self.wanted = dict(saved.wanted)
        self.epochs = {record.node_id: record for record in saved.epochs}
        self.live_epochs = {record.epoch: record for record in saved.epochs}
        self.slots = {slot.name: slot for slot in saved.slots}

    def digest(self) -> str:
        """Return the SHA-256 of the state, in hex: equal on replicas that applied the same log."""
        return hashlib.sha256(self.encode()).hexdigest()

    @property
    def has_several_groups(self) -> bool:
        """Tell whether rows may be in more than one data group."""
        return len(self.groups) > _GROUPS_WITHOUT_CHOICE

    @property
    def is_served(self) -> bool:
        """Tell whether this is a cluster whose members can serve clients; for good."""
        return features.LAST_RELEASE.is_active(self.cluster_version) and bool(self.groups)

    @property
    def is_distributed(self) -> bool:
        """Tell whether the cluster has epochs, as the entries of an older log are applied."""
        if len(self.groups) > _GROUPS_WITHOUT_CHOICE:
            return features.DISTRIBUTED.is_active(self.cluster_version)
        return features.ALWAYS_DISTRIBUTED.is_active(self.cluster_version) and bool(self.groups)

    def has_ended(self, epoch: int) -> bool:
        """Tell whether an epoch has ended; False for one that this replica has yet to hear of.

        Under distributed coordination, all terms of the earlier central coordinator have ended.
        """
        return (
            epoch not in self.live_epochs
            and epoch <= FIRST_EPOCH + self.applied_index
            and self.is_distributed
        )

    def group_of_vshard(self, vshard: int) -> int:
        """Return the group that holds a vshard."""
        assert 0 <= vshard < VSHARD_COUNT + len(self.homes), vshard
        if vshard >= VSHARD_COUNT:
            return self.homes[vshard - VSHARD_COUNT].group_id
        place = bisect_right(self.vshards, vshard, key=_START)
        return self.vshards[place - 1].group_id

    def vshard_groups(self) -> list[int]:
        """Return the group of each vshard, homes included."""
        return self.hashed_groups() + [home.group_id for home in self.homes]

    def hashed_groups(self) -> list[int]:
        """Return the group of each vshard of hashed tables."""
        return [r.group_id for r in self.vshards for _ in range(r.start, r.end)]

    def groups_with_vshards(self) -> set[int]:
        """Return the groups that have a vshard of hashed tables or a home."""
        return {each.group_id for each in self.vshards} | {home.group_id for home in self.homes}

    def groups_for_homes(self) -> set[int]:
        """Return the groups that may get a new home: those with hashed vshards after all moves."""
        return {self.wanted.get(*placed) for placed in enumerate(self.hashed_groups())}

    def home_of(self, owner_id: int) -> int:
        """Return the vshard of a database's or a schema's home, 0 if it has none."""
        homes = enumerate(self.homes, VSHARD_COUNT)
        return next((vshard for vshard, home in homes if home.owner_id == owner_id), 0)

    def machine_of(self, node_id: int) -> int:
        """Return the id of the first process of a member's machine."""
        return int(self.settings.get((node_id, MACHINE), node_id))

    def groups_of_node(self, node_id: int) -> tuple[int, ...]:
        """Return the groups with a replica on a node, by id."""
        return tuple(
            sorted(
                group.group_id
                for group in self.groups.values()
                if node_id in group.voters or node_id in group.learners
            )
        )

    def setting(self, name: str, node_id: int = 0) -> str | None:
        """Return a setting's text: the node's own, else the cluster's, else None (the default)."""
        value = self.settings.get((node_id, name)) if node_id else None
        return self.settings.get((0, name)) if value is None else value


class _Ordered(Protocol):
    def __lt__(self, other: Any, /) -> bool: ...


_Key = TypeVar("_Key", bound=_Ordered)
_Value = TypeVar("_Value")


def _by_key(table: dict[_Key, _Value]) -> tuple[_Value, ...]:
    return tuple(table[key] for key in sorted(table))


def fingerprint(certificate: bytes) -> str:
    """Return the SHA-256 of a certificate's DER form, in lower-case hex."""
    return hashlib.sha256(certificate).hexdigest()


def joined_ranges(groups: Iterable[int]) -> tuple[VshardRange, ...]:
    """Return the ranges of a list with the group of each vshard; neighbours are joined."""
    ranges: list[VshardRange] = []
    for vshard, group_id in enumerate(groups):
        if ranges and ranges[-1].group_id == group_id:
            ranges[-1] = VshardRange(ranges[-1].start, vshard + 1, group_id)
        else:
            ranges.append(VshardRange(vshard, vshard + 1, group_id))
    return tuple(ranges)


def as_record(replicas: GroupReplicas, known: GroupRecord | None = None) -> GroupRecord:
    """Return a group's record, its nodes sorted and single; ``known`` is the one before."""
    preferred_leader = 0 if known is None else known.preferred_leader
    return GroupRecord(
        replicas.group_id,
        tuple(sorted(set(replicas.voters))),
        tuple(sorted(set(replicas.learners))),
        preferred_leader if preferred_leader in replicas.voters else 0,
        () if known is None else known.initial_voters,
    )
