"""Checks of the nodes' automatic work: backups, renewals, and anything that raises an alert."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight
from nodedb.cli.doctor.remedies import sql_command

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
CHECKED_ALERTS: Final = frozenset(
    f"Nodedb{name}"
    for name in (
        *("NodeDown", "NoQuorum", "ReplicaBehind", "ClockOffset", "RoomLow", "RoomFull"),
        *("ConnectionsNearLimit", "DescriptorsNearLimit", "MemoryShort", "StarvedOfCpu"),
        *("CertificateExpires", "CertificateExpiresNow", "CertificateRefused"),
        *("LockWaitLong", "TransactionLong", "BackupFailed", "BackupOverdue", "ArchiveBehind"),
        *("ReplicaDiffers", "ReplicasDisagree", "DamageWithoutCopy", "IndexWrong"),
        *("RowsNeedMending", "TwoNodes"),
    )
)
"""Those whose cause a check of its own names."""


def _alerts(cluster: ClusterFacts, name: str, command: str) -> Iterator[DoctorFinding]:
    for alert in cluster.alerts:
        if alert.name == name:
            weight = FindingWeight.CRITICAL if alert.severity == "page" else FindingWeight.WARNING
            yield DoctorFinding(weight, alert.summary, alert.action, command, alert.node_id)


@CHECKS.finds("tables of which the cluster takes no backups")
def no_backup(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    has_tables = any(database.has_tables for database in cluster.databases)
    if has_tables and cluster.settings.get((0, "backup_location")) == "":
        yield DoctorFinding(
            FindingWeight.WARNING,
            "the cluster takes no backups; replicas do not undo a DROP TABLE",
            "Name a folder that all nodes share, or s3://BUCKET/PATH, as BACKUP_LOCATION. If "
            "something else takes them: --skip no-backup.",
            sql_command(facts) + " -c \"ALTER CLUSTER SET backup_location = '$BACKUP_LOCATION'\"",
        )


@CHECKS.finds("a backup, or a job beside it, that has failed the last time")
def backup_fails(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for name in ("NodedbBackupRepositoryMissing", "NodedbBackupFailed"):
        yield from _alerts(cluster, name, sql_command(facts, "SHOW BACKUP JOBS"))


@CHECKS.finds("a backup that is overdue, or an archived log that is behind")
def backup_stale(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for name in ("NodedbBackupOverdue", "NodedbArchiveBehind"):
        yield from _alerts(cluster, name, sql_command(facts, "SHOW BACKUP JOBS"))


@CHECKS.finds("the rows of a restore that nobody works on")
def restore_interrupted(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for job in cluster.jobs:
        if (job.kind, job.status) == ("restore", "interrupted"):
            yield DoctorFinding(
                FindingWeight.WARNING,
                "a restore was interrupted: its rows take space, and keep other restores out",
                "The same nodedb restore goes on where it was. This gives it up.",
                sql_command(facts, "DROP DATABASE nodedb_restore"),
            )


@CHECKS.finds("changed certificates that a node has not taken over")
def certificate_refused(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    directories = {node.node_id: node.flag("certs_dir") for node in cluster.nodes}
    for found in _alerts(cluster, "NodedbCertificateRefused", ""):
        directory = directories.get(found.node_id)
        listing = f"nodedb cert list --certs-dir {shlex.quote(directory)}" if directory else ""
        yield found._replace(command=listing)


@CHECKS.finds("replicas that differ or are damaged, and wrong indexes, as the last check saw them")
def check_failed(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    listing = sql_command(facts, "SELECT * FROM nodedb_internal.checks")
    for name in ("ReplicaDiffers", "ReplicasDisagree", "DamageWithoutCopy", "IndexWrong"):
        yield from _alerts(cluster, f"Nodedb{name}", listing)


@CHECKS.finds("what else SHOW ALERTS has")
def alert(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for name in dict.fromkeys(each.name for each in cluster.alerts):
        if name not in CHECKED_ALERTS:
            yield from _alerts(cluster, name, "")
