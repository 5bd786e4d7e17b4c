"""Checks of database activity: transactions, locks, slots, indexes, sequences and schedules."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from cluster.metadata.oracle import physical_ms
from cluster.metadata.settings import value_of
from nodedb.backup.log.archiver import SLOT_PREFIX
from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight, time_words
from nodedb.cli.doctor.remedies import sql_command
from nodedb.derived.feed.lsn import timestamp_of
from nodedb.runtime.health.mending import ROWS_ALERT, read_action
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import BlockedSession, ExaminedSlot, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
_NEARLY_ALL: Final = 0.98


def _session_words(pid: int, user: str | None, application: str | None, state: str | None) -> str:
    return f"session {pid} ({', '.join(filter(None, (user, application, state)))})"


def _blockers(cluster: ClusterFacts, limits: DoctorThresholds) -> dict[int, list[BlockedSession]]:
    """Return the waits, grouped by the blocker at the head of the queue, if one is long."""
    heads: dict[int, list[BlockedSession]] = {}
    for wait in cluster.waits:
        if not wait.blocker_is_waiting:
            heads.setdefault(wait.blocker_pid, []).append(wait)
    return {
        pid: waits
        for pid, waits in heads.items()
        if max(wait.wait_seconds or 0 for wait in waits) >= limits.lock_wait_seconds
    }


def _count_behind(cluster: ClusterFacts, pid: int) -> int:
    line = {pid}
    while more := {w.waiter_pid for w in cluster.waits if w.blocker_pid in line} - line:
        line |= more
    return len(line) - 1


@CHECKS.finds("a session for whose locks others have waited long")
def blocker(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for pid, waits in _blockers(cluster, limits).items():
        longest = max(waits, key=lambda wait: wait.wait_seconds or 0)
        who = longest.blocker_user, longest.blocker_application, longest.blocker_state
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"{_session_words(pid, *who)} has held up {_count_behind(cluster, pid)} more for "
            + time_words(longest.wait_seconds or 0)
            + (f", on {longest.relation}" if longest.relation else ""),
            "SHOW LOCK WAITS has the statements. Ending it rolls its transaction back.",
            sql_command(facts, f"SELECT pg_terminate_backend({pid})"),
        )


@CHECKS.finds("a transaction that has been open for long")
def long_transaction(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    blockers = _blockers(cluster, limits)
    waiters = {wait.waiter_pid for wait in cluster.waits} if blockers else set()
    for each in sorted(cluster.transactions, key=lambda each: -each.seconds):
        if each.seconds >= limits.transaction_seconds and each.pid not in {*blockers, *waiters}:
            who = _session_words(each.pid, each.usename, each.application_name, each.state)
            yield DoctorFinding(
                FindingWeight.NOTE if each.state == "active" else FindingWeight.WARNING,
                f"{who} has had a transaction open in {each.datname} for "
                + time_words(each.seconds),
                "It keeps its locks, and old versions of rows. "
                "idle_in_transaction_session_timeout ends the like by itself.",
                sql_command(facts, f"SELECT pg_terminate_backend({each.pid})"),
            )


def _drop_slot(facts: GatheredFacts, slot: ExaminedSlot) -> str:
    statement = f"SELECT pg_drop_replication_slot({quote_literal(slot.slot_name)})"
    return sql_command(facts, statement, database=slot.database)


@CHECKS.finds("a replication slot that nobody has read for long")
def slot_forgotten(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    is_archived = bool(cluster.settings.get((0, "backup_location")))
    for slot in cluster.slots:
        if is_archived and slot.slot_name.startswith(SLOT_PREFIX):
            continue  # That is backup_stale; to drop it would leave a gap in the archived log.
        high, _, low = slot.position.partition("/")
        at_ms = physical_ms(timestamp_of(int(high, 16) << 32 | int(low, 16)))
        seconds = facts.now.timestamp() - at_ms / 1000
        if not slot.active and slot.wal_status != "lost" and seconds >= limits.slot_seconds:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"nobody reads slot {slot.slot_name}, which is {time_words(seconds)} behind",
                "Every write is kept once more for it. Start its subscriber, or drop it.",
                _drop_slot(facts, slot),
            )


@CHECKS.finds("a replication slot that has fallen too far behind")
def slot_lost(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for slot in cluster.slots:
        if slot.wal_status == "lost":
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"slot {slot.slot_name} is lost: it fell behind by max_slot_wal_keep_size"
                ", or was idle for too long",
                "Drop it; its subscriber has to copy the tables again.",
                _drop_slot(facts, slot),
            )


@CHECKS.finds("an index whose build has failed")
def index_invalid(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for database in cluster.databases:
        for name in database.invalid_indexes:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"index {name} in database {database.name} is invalid: no query uses it",
                "Drop it, fix what made its build fail, and create it again.",
                sql_command(facts, f"DROP INDEX {name}", database=database.name),
            )


@CHECKS.finds("an index whose keys an earlier release may have computed otherwise")
def index_outdated(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    advice = "The cluster is rebuilding it, unless rows-need-mending names an obstacle."
    command, newest_keys = "", features.CORRECTED_EXPRESSIONS
    if cluster.cluster_id and not newest_keys.is_active(cluster.cluster_version):
        advice = "The cluster rebuilds it once you raise the cluster version, which is final."
        command = sql_command(facts, f"ALTER CLUSTER SET version = {newest_keys.version}")
    for database in cluster.databases:
        for index in database.outdated_indexes:
            summary = (
                f"index {index.name} in database {database.name} is outdated ({index.reason}): "
                "statements may scan its table instead"
            )
            yield DoctorFinding(FindingWeight.WARNING, summary, advice, command)


@CHECKS.finds(
    "stored rows that break a constraint, or lie in the wrong partition, since an upgrade"
)
def rows_need_mending(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for alert in cluster.alerts:
        if alert.name == ROWS_ALERT:
            advice, database, statement = read_action(alert.action)
            command = statement and sql_command(facts, statement, database=database)
            yield DoctorFinding(FindingWeight.WARNING, alert.summary, advice, command)


@CHECKS.finds("a small table that is hashed although nobody chose that, as after an upgrade")
def small_table_hashed(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    name = "home_table_size_max"
    limit = int(value_of(name, cluster.settings.get((0, name)))) << 20
    for database in cluster.databases:
        for table in database.hashed_tables:
            if not limit or table.byte_count <= limit // 2:  # What ``auto`` brings home.
                statement = f"ALTER TABLE {table.name} SET (distribution = 'auto')"
                yield DoctorFinding(
                    FindingWeight.NOTE,
                    f"table {table.name} in database {database.name} is small, but hashed over all "
                    "groups",
                    "At home its statements take fewer messages; writers go on while it moves. "
                    "If it needs more than one core, say so: SET (distribution = 'hash').",
                    sql_command(facts, statement, database=database.name),
                )


@CHECKS.finds("a table with a tenant column that a sharded database has left behind")
def table_not_sharded(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for database in cluster.databases:
        for table in database.unsharded_tables:
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"table {table.name} in database {database.name} is not sharded by its tenant",
                "Statements that join it with sharded tables ask several groups. Writers go on "
                "while it is sharded. If it should stay, say so: SET (distribution = 'home').",
                sql_command(facts, table.command, database=database.name),
            )


@CHECKS.finds("a sequence that has given most of its values")
def sequence_runs_out(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for database in cluster.databases:
        for each in database.sequences:
            if each.share >= limits.sequence_share:
                bound = "MAXVALUE" if each.is_ascending else "MINVALUE"
                statement = f"ALTER SEQUENCE {each.name} AS bigint NO {bound}"
                yield DoctorFinding(
                    FindingWeight.CRITICAL if each.share >= _NEARLY_ALL else FindingWeight.WARNING,
                    f"sequence {each.name} ({each.data_type}) in database {database.name} has "
                    f"given {each.share:.0%} of its values",
                    "Make the columns that take them bigint, then the sequence.",
                    sql_command(facts, statement, database=database.name),
                )


@CHECKS.finds("a schedule that runs although its owner may not log in")
def schedule_without_login(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for database in cluster.databases:
        for each in database.schedules_without_login:
            statement = f"ALTER SCHEDULE {quoted_name(each.name)} DISABLE"
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"schedule {each.name} in database {database.name} runs as {each.owner}, "
                "who may not log in",
                "NOLOGIN does not stop a schedule. Disable it if the role is to be locked out.",
                sql_command(facts, statement, database=database.name),
            )


@CHECKS.finds("a schedule whose last run has failed")
def schedule_fails(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for database in cluster.databases:
        for each in database.failing_schedules:
            statement = f"SHOW SCHEDULE HISTORY {quoted_name(each.name)}"
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"the last run of schedule {each.name} in database {database.name} has failed",
                "Its history has the error.",
                sql_command(facts, statement, database=database.name),
            )
