"""The reports that a node gives other nodes on request: its sessions, transactions and load.

Reports are bounded: ``SESSIONS_MAX`` sessions, with ``TEXTS_BYTES_MAX`` bytes of statements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol

import msgspec

from cluster.rebalance.free_space import StoreUse
from nodedb.backup.status import BackupsReport
from nodedb.kv.estimates.used_bytes import FilesUse, VersionsUse
from nodedb.runtime.health.alerts import NodeAlert
from nodedb.runtime.health.events import NodeEvent
from nodedb.runtime.health.history import HistorySample
from nodedb.runtime.health.vitals import Vitals
from nodedb.session.context.replication_progress import (
    DecodedCounts,
    ReceiverProgress,
    SenderProgress,
)
from nodedb.session.context.statistics.statement_costs import StatementCosts
from nodedb.session.context.statistics.statement_ledger import FormKey, StatementExample, UsedPlan
from nodedb.session.context.statistics.tenant_load import TenantRates
from nodedb.txn.locking.wait_graph import WaitReport
from nodedb.txn.sharding.relocation_status import RelocationStatus
from nodedb.txn.snapshots.exported import SnapshotCatalog, SnapshotFacts
from nodedb.txn.statistics.key_use import KeyUse
from nodedb.txn.statistics.written_rows import Written
from sql.planner.index_selection.index_advice import IndexAdvice

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.peers.questions import Questions
    from nodedb.session.peers.signals import Signals

SESSIONS_MAX: Final = 10_000
TEXTS_BYTES_MAX: Final = 16 * 1024 * 1024
SLICE_SESSIONS: Final = 200
"""Described in one event-loop iteration: a few milliseconds."""
Subject = Literal[
    "sessions",
    "locks",
    "databases",
    "load",
    "hot keys",
    "tenants",
    "recording",
    "replication",
    "replication's reset",
    "written",
    "statements",
    "statements' history",
    "statements' reset",
    "snapshot",
    "snapshot's catalog",
    "objects",
    "log",
    "progress",
    "reset",
    "sizes",
    "old versions",
    "relations' space",
    "store's space",
    "health",
    "history",
    "events",
    "usage",
    "waits",
    "texts",
    "clients' texts",
    "forms' costs",
    "forms' plans",
    "forms' advice",
    "forms' examples",
    "backups",
    "settings",
]


class ActivityRow(NamedTuple):
    """A row of pg_stat_activity; the fields are its columns."""

    datid: int
    datname: str | None
    pid: int
    leader_pid: int | None
    usesysid: int
    usename: str | None
    application_name: str
    client_addr: Any
    """Its text in a report, an inet in the view."""
    client_hostname: str | None
    client_port: int | None
    backend_start: int | None
    xact_start: int | None
    query_start: int | None
    state_change: int | None
    wait_event_type: str | None
    wait_event: str | None
    state: str | None
    backend_xid: int | None
    backend_xmin: int | None
    query_id: int | None
    query: str
    backend_type: str | None


class SessionsReport(msgspec.Struct, frozen=True, array_like=True):
    """The sessions that a node knows: those of its clients, and those it works for.

    ``served`` are of the second kind: their clients are at other nodes, which report them too.
    """

    node_id: int
    own: list[ActivityRow]
    served: list[ActivityRow]
    left_out: int
    """How many there are beyond ``SESSIONS_MAX``."""


class DatabaseCounts(NamedTuple):
    """What a node has counted of a database since its start; sessions are its own clients'."""

    database_id: int
    backends: int
    commits: int
    rollbacks: int
    deadlocks: int
    sessions: int
    figures: dict[str, int | float] = {}  # noqa: RUF012  nobody changes it
    """The other columns of pg_stat_database."""
    reset_at: int = 0


class ObjectCounts(NamedTuple):
    """The counts for a database's objects, by the kinds of ``nodedb.txn.statistics.counts``."""

    counts: dict[int, dict[int, int]]
    """By OID and kind; to be added up."""
    latest: list[tuple[int, int, int]]
    """OID, kind, and a value of which the highest holds: mostly a time."""


class LogCounts(NamedTuple):
    """Columns of pg_stat_wal or its like, and since when they are counted."""

    figures: dict[str, int | float]
    since: int


class ProgressRow(NamedTuple):
    """What a session is amid (``nodedb.session.context.progress``)."""

    view: str
    process_id: int
    database_id: int
    user_id: int
    columns: dict[str, int | str]


class Stored(NamedTuple):
    """What a node's replica of a data group holds, by vshard."""

    group_id: int
    is_leader: bool
    keys: list[int]
    bytes: list[int]


class HotKey(msgspec.Struct, frozen=True):
    """A stored key that a process uses much, with the fields of its ``KeyText``."""

    key: bytes
    text: str
    positions: tuple[int, ...]
    use: KeyUse


class BusyTenant(msgspec.Struct, frozen=True, array_like=True):
    """The statements a second that a process runs for a tenant, as one table names it."""

    storage_id: int
    text: str
    vshard: int
    rate: float


class AppliedLog(NamedTuple):
    """How far a node's replica of a data group is, and what it keeps for replication slots."""

    group_id: int
    applied_index: int
    journal_bytes: int


class LoadReport(msgspec.Struct, frozen=True, array_like=True):
    """A node's requests by vshard (see ``VshardLoad``), and what it stores."""

    totals: list[int]
    seconds: float
    recent: dict[int, int]
    stored: list[Stored]
    node_id: int = 0
    cpu_share: float = 0.0
    """Of one core, lately."""
    relocation: RelocationStatus | None = None
    """Of the node that moves vshards."""
    store_use: StoreUse = StoreUse()
    logs: tuple[AppliedLog, ...] = ()
    tenant_rates: dict[int, TenantRates] = {}
    """By vshard."""


class StatementTimes(NamedTuple):
    """How often a statement was planned, or run, and how long that took."""

    calls: int
    total_ms: float
    min_ms: float
    max_ms: float
    sum_of_squares: float


class CountedStatement(NamedTuple):
    """What a node has counted of one shape of statement."""

    key: tuple[int, int, bool, int]
    """Role, database, whether a client has sent it, the shape's id."""
    text: str
    planning: StatementTimes
    execution: StatementTimes
    rows: int
    since: tuple[int, int] | None = None
    """As ``StatementCounts.since``."""
    reads: tuple[int, int, float] = (0, 0, 0.0)
    """Rows from the store, bytes from disk, and milliseconds of waiting for those."""


class StatementsHistory(NamedTuple):
    """How often a node has dropped the least called statements, and since when it counts."""

    shrink_count: int
    since_us: int


class ReplicationReport(msgspec.Struct, frozen=True, array_like=True):
    """A node's senders by session, and its counts by the slot's ``name`` and ``created``."""

    senders: dict[int, SenderProgress]
    decoded: list[tuple[str, int, DecodedCounts]]
    receivers: dict[int, ReceiverProgress] = {}
    """By subscription."""


class HealthReport(msgspec.Struct, frozen=True):
    """How a process is, and what it runs."""

    vitals: Vitals
    alerts: list[NodeAlert]
    version: str
    build: str
    key_rules: str = ""


class SessionWait(NamedTuple):
    """What a session waits for, in the words of pg_locks, and the sessions in its way."""

    process_id: int
    locktype: str
    mode: str
    relation_id: int
    since_us: int
    blockers: list[int]


class WaitsReport(msgspec.Struct, frozen=True):
    """Where one process has all locks, its ``waits``; else its ``part`` of the cluster's."""

    waits: list[SessionWait]
    part: WaitReport | None


class CountedText(NamedTuple):
    """What a node has counted of a statement, with the extension pg_stat_statements or without."""

    user_id: int
    database_id: int
    text: str
    query_id: int
    times: StatementTimes
    rows: int
    p99_ms: float | None
    round_trips: int | None = None
    """Those of all calls. Only distributed coordination counts them."""


class DatabaseUsage(NamedTuple):
    """One process's part of a row of ``nodedb_internal.database_usage``."""

    cpu_seconds: float = 0.0
    recent_cpu: float = 0.0
    worker_seconds: float = 0.0
    queue_seconds: float = 0.0
    recent_queue: float = 0.0
    queued: int = 0
    refused: int = 0


class FormCosts(msgspec.Struct, frozen=True, array_like=True):
    """What the statements of one form have cost a process."""

    key: FormKey
    text: str
    costs: StatementCosts


class FormPlans(msgspec.Struct, frozen=True, array_like=True):
    """The plans that a process has used for one form, the latest last."""

    key: FormKey
    text: str
    plans: list[UsedPlan]


class FormAdvice(msgspec.Struct, frozen=True, array_like=True):
    """The indexes that would help the statements of one form."""

    key: FormKey
    text: str
    advice: list[IndexAdvice]


class FormExample(msgspec.Struct, frozen=True, array_like=True):
    """One statement of a form, and the calls of all."""

    key: FormKey
    text: str
    example: StatementExample
    calls: int


class PeerAnswer(NamedTuple):
    """What another node has answered; ``payload`` None: nothing, for the reason given."""

    node_id: int
    address: str
    payload: bytes | None
    reason: str = ""
    asked_us: int = 0
    round_trip_us: int = 0


class Colleagues(Protocol):
    """The other nodes of the cluster."""

    signals: Signals
    """Cancels or ends a session of another process."""
    questions: Questions
    """Asks one other process."""

    async def ask(
        self, subject: Subject, interrupts: Interrupts, arguments: tuple[int, ...] = ()
    ) -> list[PeerAnswer]:
        """Ask all of them at once; an answer for each, after ``DEADLINE_SECONDS`` at the latest."""

    async def ask_quickly(
        self, subject: Subject, interrupts: Interrupts, arguments: tuple[int, ...] = ()
    ) -> list[PeerAnswer]:
        """Do the same, but wait only briefly for a process that is dead or was silent before."""


def type_of(subject: Subject) -> Any:
    """Return what a report about a subject is decoded as."""
    return _TYPES[subject]


_TYPES: Final[dict[Subject, Any]] = {
    "sessions": SessionsReport,
    "locks": list[tuple[Any, ...]],
    "databases": list[DatabaseCounts],
    "load": LoadReport,
    "hot keys": list[HotKey],
    "tenants": list[BusyTenant],
    "recording": bool,
    "replication": ReplicationReport,
    "replication's reset": None,
    "written": dict[int, Written],
    "statements": list[CountedStatement],
    "statements' history": StatementsHistory,
    "statements' reset": None,
    "snapshot": SnapshotFacts | None,
    "snapshot's catalog": SnapshotCatalog | None,
    "objects": ObjectCounts,
    "log": dict[str, LogCounts],
    "progress": list[ProgressRow],
    "reset": None,
    "sizes": dict[int, list[int]],
    "old versions": dict[int, list[int]],
    "relations' space": list[VersionsUse],
    "store's space": FilesUse | None,
    "health": HealthReport,
    "history": list[HistorySample],
    "events": list[NodeEvent],
    "usage": dict[int, DatabaseUsage],
    "waits": WaitsReport,
    "backups": BackupsReport,
    "texts": list[CountedText],
    "clients' texts": list[CountedText],
    "forms' costs": list[FormCosts],
    "forms' plans": list[FormPlans],
    "forms' advice": list[FormAdvice],
    "forms' examples": list[FormExample],
    "settings": list[tuple[str, str | None, bool]],
}
