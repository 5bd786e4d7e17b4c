"""Connects a member's sessions to the cluster, and to changes of leader term and epoch."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP
from cluster.transport.methods import MAINTENANCE, SCHEDULER_REST
from nodedb.derived.columns.parts.asking import PartCalls
from nodedb.derived.columns.parts.serving import PartServer
from nodedb.derived.columns.pool import ColumnWorkers
from nodedb.server.member.maintenance.left_storage import LeftStorage
from nodedb.server.member.maintenance.written_counts import TELL_SECONDS, WrittenCounts
from nodedb.server.member.transactions.global_locks import GlobalLockWiring
from nodedb.server.member.transactions.home_sequence_calls import (
    SEQUENCE_SWEEP_SECONDS,
    HomeSequenceCalls,
)
from nodedb.server.member.transactions.notify_log import TICK_SECONDS, NotifyLog
from nodedb.server.member.transactions.sequence_calls import SequenceCalls
from nodedb.server.member.transactions.spared_readers import SparedReaders
from nodedb.session.context.notifications import notifications_lost
from nodedb.session.statements.admin.rebalancing import STEP_SECONDS, Rebalancer
from nodedb.session.statements.table_maintenance import MaintenanceServer
from sql.errors import AdminShutdown

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cluster.metadata.state import ClusterState
    from nodedb.server.cron.scheduler import Scheduler
    from nodedb.server.member.data_groups import DataGroups
    from nodedb.server.member.member import ClusterMember
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.session_list import SessionList
    from nodedb.session.manager import SessionManager


def join_sessions(
    sessions: SessionManager, scheduler: Scheduler, member: ClusterMember, groups: DataGroups
) -> None:
    """Connect the sessions to the member's services. Call this before the member starts."""
    leadership, liveness = member.leadership, member.liveness
    sessions.liveness = liveness
    liveness.on_call(MAINTENANCE, MaintenanceServer(sessions).answer)
    sessions.cluster = member.view
    member.repairs.reports.show_in(sessions.health.alerts, sessions.health.events)
    sessions.propose_metadata = member.propose_metadata
    sessions.checker.calls.attach(member.transport, member.address_of)
    sessions.checker.repairs = member.repairs
    workers = sessions.attached.find(ColumnWorkers)
    part_calls = PartCalls(
        sessions.node_id,
        PartServer(workers, groups.router, sessions.transactions.scheduler),
        groups.router,
        timers=sessions.timers,
        transport=member.transport,
        address_of=member.address_of,
        leader_of=member.view.leader_of_group,
    )
    sessions.attached.add(part_calls)
    sessions.stale_reads.source = member.follower_reads
    sessions.forward_by(member.serving, member.transport)
    liveness.on_call(SCHEDULER_REST, scheduler.rest)
    member.tasks.repeat("written rows", TELL_SECONDS, WrittenCounts(sessions, member).tell)
    groups.replicas.meter.take_counts = sessions.statements.load.take_by_client
    _share_sequences(sessions, member, groups)
    GlobalLockWiring(member, sessions).attach()
    SparedReaders(sessions, liveness).attach()
    left_storage = LeftStorage(groups.router, sessions.metadata)
    liveness.when_started(partial(member.tasks.adopt, left_storage.task))
    # This must run first, because the other callbacks make sessions forget what they held.
    liveness.on_end.insert(0, partial(_end_attached_sessions, sessions.sessions))
    for hooks in (leadership.on_begin, leadership.on_end, liveness.on_begin, liveness.on_end):
        hooks.append(partial(_follow_lead, scheduler, member))
    member.tasks.repeat("rebalancer", STEP_SECONDS, Rebalancer(sessions).step)
    _share_notifications(sessions, member)


def _share_sequences(sessions: SessionManager, member: ClusterMember, groups: DataGroups) -> None:
    sequences, metadata, requests = sessions.sequences, sessions.metadata, groups.calls.requests
    member.leadership.on_begin.append(sequences.forget_all)
    calls = SequenceCalls(sequences, metadata, member.leadership, member.liveness, requests)
    calls.attach()
    homes = HomeSequenceCalls(groups.router, metadata, requests, calls, member.liveness.has_ended)
    homes.attach(sequences)

    def write_back(group_id: int) -> bool:
        has_own = group_id == FIRST_DATA_GROUP and sequences.write_back()
        return homes.kept.write_back(group_id) or has_own

    def sweep_before_a_move(cluster: ClusterState) -> None:
        if cluster.wanted:
            sessions.timers.soon(homes.sweep)

    groups.replicas.write_back, groups.replicas.is_writing = write_back, homes.kept.is_writing
    metadata.on_cluster_change.append(sweep_before_a_move)
    member.tasks.repeat("sequences", SEQUENCE_SWEEP_SECONDS, homes.sweep)


def _share_notifications(sessions: SessionManager, member: ClusterMember) -> None:
    """Have the sessions' notifications travel in the metadata log."""
    hub, liveness, leadership = sessions.notifications, member.liveness, member.leadership
    on_lost = partial(_end_listeners, sessions)
    log = NotifyLog(
        hub,
        sessions.metadata.notifications,
        liveness=liveness,
        host=leadership,
        transactions=sessions.transactions,
        on_lost=on_lost,
    )
    log.attach()
    member.tasks.repeat("notifications", TICK_SECONDS, log.tick)


def _follow_lead(scheduler: Scheduler, member: ClusterMember) -> None:
    """Start runs while this process is the metadata leader. They last as long as its epoch."""
    is_wanted = bool(member.leadership.leader_term and member.serving.leader_term)
    if is_wanted and not scheduler.is_leading:
        scheduler.resume()
    elif scheduler.is_leading and not is_wanted:
        scheduler.step_down()
    if not member.serving.leader_term:
        scheduler.abort_runs()


def _end_attached_sessions(listed: SessionList[SessionContext]) -> None:
    """Disconnect the sessions whose temporary tables ended with the epoch (57P01).

    Those with advisory locks or channels are ended by their ``nodedb.pgwire.answer_guard``.
    """
    for session in list(listed.local.values()):
        if session.catalog().temp_schema_id and listed.front_end is not None:
            error = AdminShutdown(
                "terminating connection because its node was out of reach",
                detail="The cluster has gone on without the session, and drops its temporary "
                "tables.",
                hint="Connect again.",
            )
            listed.front_end.terminate(session.process_id, error)


def _end_listeners(
    sessions: SessionManager, database_id: int | None, channels: Iterable[str] | None
) -> None:
    """End the sessions that may have missed notifications of a commit (57P01)."""
    detail = "A process was lost while a transaction with notifications committed."
    if database_id is None:
        detail = "Its node has fallen too far behind the cluster."
    for listener in sessions.notifications.listeners_of(database_id, channels):
        sessions.notifications.detach(listener)  # It must hear nothing from behind the gap.
        listener.end(notifications_lost(detail))
