"""The metadata group's state on this node: descriptors, audit, and what the cluster agrees on.

Changed only by applied entries. Descriptors are stored one by one in the engine, keyed by id, so a
start reads them back without the log; the snapshot in memory is replaced as a whole. The entry's
log index is the schema version. The user who committed it is recorded beside them
(``nodedb.kv.metadata.audit``). Nodes, routing, settings and the like are ``cluster``
(``cluster.metadata.state``), stored as one value when the engine commits.

Everything lies in spaces whose names begin with ``metadata.``: a snapshot of the group carries
those, and after one was installed ``reload`` reads all of it again. The callbacks hear of each
applied entry at once (``on_catalog_change``, ``on_cluster_change``): a committed change of the
topology takes effect on the running node, not at its next start.
"""

from collections import OrderedDict
from typing import TYPE_CHECKING, Final

import msgspec

from cluster import features
from cluster.metadata.command import (
    Announce,
    CatalogChangeWithRows,
    CatalogCommand,
    Command,
    NotifyingChange,
    Setting,
    SettleTicket,
    decode_command,
)
from cluster.metadata.outcome import APPLIED, Applied, CommandRefused, Outcome
from cluster.metadata.settings import ROWS_APPEARED
from cluster.metadata.slots import has_decoding_slot, needed_above
from cluster.metadata.state import ClusterState
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.metadata.audit import Audit
from nodedb.kv.metadata.changed import ChangeTimes
from nodedb.kv.metadata.claims import needed_relations
from nodedb.kv.metadata.notification_order import NotificationOrder
from nodedb.kv.metadata.past import PastChanges
from nodedb.storage.engine import Engine
from sql.access.past_reads import may_add_readers
from sql.catalog.changes import apply_change, decode_change
from sql.catalog.descriptor import AnyDescriptor
from sql.catalog.descriptors.schedules import CronSchedule
from sql.catalog.descriptors.user_types import make_known
from sql.catalog.long_lists import encode_descriptor
from sql.catalog.shared_parts import sharing_parts
from sql.catalog.snapshot import CatalogSnapshot

if TYPE_CHECKING:
    from collections.abc import Callable

OUTCOMES_MAX: Final = 1000
"""How many of the newest entries have their outcome remembered."""
DESCRIPTORS_SPACE: Final = "metadata.descriptors"
_STATE_KEY: Final = b"metadata-state"
CLUSTER_KEY: Final = b"cluster-state"
_NOTIFICATIONS_KEY: Final = b"notification-order"
_decoder: Final = msgspec.msgpack.Decoder(AnyDescriptor)


class _State(msgspec.Struct, array_like=True):
    schema_version: int
    next_id: int
    timestamp_window: int
    change_count: int = 0


def stored_cluster(engine: Engine) -> ClusterState:
    """Return what the cluster had agreed on when the engine last committed."""
    return ClusterState.decode(engine.space("metadata.state").get(CLUSTER_KEY) or b"")


class MetadataState:
    """The state machine of group 0."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._open_spaces()
        self.catalog = CatalogSnapshot()
        self.schedules: dict[int, CronSchedule] = {}
        """The catalog's schedules, so that the scheduler need not search the whole catalog."""
        self.cluster = ClusterState()
        self.notifications = NotificationOrder()
        self.records_changes = False
        """Commits have to bring a change record, because a slot will decode them."""
        self.change_count = 0
        """Catalog changes applied so far: each transaction with DDL is one, and one log entry."""
        self.on_catalog_change: list[Callable[[CatalogSnapshot], None]] = []
        self.on_cluster_change: list[Callable[[ClusterState], None]] = []
        """Called after each entry that may change ``cluster``; its ``*_version``s tell what did."""
        self._outcomes: OrderedDict[int, Outcome] = OrderedDict()
        self._is_cluster_saved = True
        self._needed_at: dict[int, int] = {}
        self._loaded_at = 0
        self._load()

    @property
    def timestamp_window(self) -> int:
        """No timestamp at or above this was handed out (packed)."""
        return self.cluster.timestamp_window

    def is_needed_since(self, relation_id: int, schema_version: int) -> bool:
        """Tell whether a relation may have got a dependent since a version of the catalog."""
        return self._needed_at.get(relation_id, self._loaded_at) > schema_version

    def _open_spaces(self) -> None:
        self._descriptors = self._engine.space(DESCRIPTORS_SPACE)
        self._meta = self._engine.space("metadata.state")
        self.audit = Audit(self._engine)
        self.changed = ChangeTimes(self._engine)
        self.past = PastChanges(self._meta)

    def _load(self) -> None:
        self.cluster = ClusterState.decode(self._meta.get(CLUSTER_KEY) or b"")
        self._is_cluster_saved = True
        self.rights_since = self.cluster.timestamp_window
        """No role has gained the right to read a table after this timestamp (ADR 0187)."""
        self._follow_slots()
        self.notifications.restore(self._meta.get(_NOTIFICATIONS_KEY))
        self.schedules = {}
        saved = self._meta.get(_STATE_KEY)
        if saved is None:
            self.catalog, self.change_count = CatalogSnapshot(), 0
            return
        state = msgspec.msgpack.decode(saved, type=_State)
        # Stores from before there were clusters have the window only here.
        self.cluster.timestamp_window = max(self.cluster.timestamp_window, state.timestamp_window)
        self.change_count = state.change_count
        self._needed_at, self._loaded_at = {}, state.schema_version
        descriptors: list[AnyDescriptor] = []
        start = b"\0"
        while items := self._descriptors.scan(start, None, 1000):
            descriptors.extend(_decoder.decode(value) for _, value in items)
            start = items[-1][0] + b"\0"
        make_known(descriptors)
        self.schedules = {d.id: d for d in descriptors if isinstance(d, CronSchedule)}
        self.catalog = CatalogSnapshot().with_changes(
            descriptors, (), schema_version=state.schema_version, next_id=state.next_id
        )

    def reload(self) -> None:
        """Read everything again after a snapshot was installed, and tell the callbacks.

        ``cluster`` is another object then. Outcomes of entries that the snapshot stands for are
        unknown.
        """
        self._outcomes.clear()
        self._open_spaces()
        self._load()
        for on_catalog in self.on_catalog_change:
            on_catalog(self.catalog)
        for on_cluster in self.on_cluster_change:
            on_cluster(self.cluster)

    def save(self) -> None:
        """Write the small state into the engine's open transaction."""
        state = _State(
            self.catalog.schema_version,
            self.catalog.next_id,
            self.timestamp_window,
            self.change_count,
        )
        self._meta.put(_STATE_KEY, msgspec.msgpack.encode(state))
        if not self._is_cluster_saved:
            self._meta.put(CLUSTER_KEY, self.cluster.encode())
            self._is_cluster_saved = True
        if not self.notifications.is_saved:
            self._meta.put(_NOTIFICATIONS_KEY, self.notifications.encode())
            self.notifications.is_saved = True

    def outcome(self, index: int) -> Outcome | None:
        """Return what became of an entry, None if it is not one of the last ``OUTCOMES_MAX``."""
        return self._outcomes.get(index)

    @staticmethod
    def decode(payload: bytes) -> Command:
        """Read an entry in its log encoding. UnknownCommand stops the replica."""
        return decode_command(payload)

    def refusal(self, index: int) -> str:
        """Return why an entry was refused, "" if it was not or is forgotten."""
        outcome = self._outcomes.get(index)
        return outcome.reason if isinstance(outcome, CommandRefused) else ""

    def apply_payload(self, payload: bytes, index: int) -> None:
        """Apply an entry in its log encoding."""
        self.apply(decode_command(payload), index)

    def apply(self, value: Command, index: int) -> None:
        """Apply one command; all members of a batch, or none if one of them is refused.

        An entry that was applied already does nothing, and its outcome stays.
        """
        if index <= self.cluster.applied_index:
            return
        outcome = self.cluster.apply(value, index)
        self._is_cluster_saved = False
        self._outcomes[index] = APPLIED if isinstance(outcome, Applied) else outcome
        if len(self._outcomes) > OUTCOMES_MAX:
            self._outcomes.popitem(last=False)
        if isinstance(outcome, Applied):
            if isinstance(value, NotifyingChange):
                self.notifications.note_change(value)
                value = value.change
            rows_at = value.commit_timestamp if isinstance(value, CatalogChangeWithRows) else 0
            awaited = value.transaction_id if type(value) is CatalogCommand else 0
            for payload in outcome.payloads:
                self._apply_catalog(payload, index, rows_at=rows_at, awaited=awaited)
            if isinstance(value, Setting) and value.name == ROWS_APPEARED and value.value:
                self.changed.note_rows(*map(int, value.value.split()))
            if isinstance(value, Announce):
                self.notifications.apply(value)
            elif isinstance(value, SettleTicket):
                self.notifications.settle(value)
        if self.cluster.epochs_version == index:
            self.notifications.follow_epochs(self.cluster.live_epochs)
        self._follow_slots()
        if self.past.byte_count:
            needed = needed_above(self.cluster)
            self.past.forget(TIMESTAMP_MAX if needed is None else needed)
        for callback in self.on_cluster_change:
            callback(self.cluster)

    def _follow_slots(self) -> None:
        self.records_changes = has_decoding_slot(self.cluster)

    def _apply_catalog(
        self, payload: bytes, index: int, *, rows_at: int = 0, awaited: int = 0
    ) -> None:
        change = sharing_parts(decode_change(payload), self.catalog)
        for descriptor_id in change.deletes:
            self._descriptors.delete(_key(descriptor_id))
            self.schedules.pop(descriptor_id, None)
            self._needed_at.pop(descriptor_id, None)
        for descriptor in change.puts:
            self._descriptors.put(_key(descriptor.id), encode_descriptor(descriptor))
            self._needed_at.update(dict.fromkeys(needed_relations(descriptor), index))
            if isinstance(descriptor, CronSchedule):
                self.schedules[descriptor.id] = descriptor
            if may_add_readers(self.catalog.get(descriptor.id), descriptor):
                self.rights_since = max(self.rights_since, change.timestamp, rows_at)
        self.audit.note(change, index)
        # Only a standalone node gives the rows a later timestamp than their change in one entry.
        is_told = features.AWAITED_ROWS.is_active(self.cluster.cluster_version)
        self.changed.note(
            self.catalog, change, 0 if self.cluster.nodes else rows_at, awaited if is_told else 0
        )
        keeps = features.FORMER_ROWS.is_usable_in(self.cluster)
        self.changed.note_storages(self.catalog, change, rows_at, awaited, keeps_rewritten=keeps)
        if keeps:
            self.changed.note_not_nulls(self.catalog, change)
        if needed_above(self.cluster) is not None:
            self.past.note(
                self.change_count, self.catalog, change, rows_at=rows_at, awaited=awaited
            )
        self.change_count += 1
        self.catalog = apply_change(self.catalog, change, index)
        for callback in self.on_catalog_change:
            callback(self.catalog)


def _key(descriptor_id: int) -> bytes:
    return descriptor_id.to_bytes(8, "big")
