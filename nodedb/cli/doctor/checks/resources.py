"""Checks of a node's disk space, processor, memory, file descriptors and certificate expiry."""

from __future__ import annotations

import datetime
import shlex
from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import (
    CheckList,
    DoctorFinding,
    FindingWeight,
    size_words,
    time_words,
)
from nodedb.cli.doctor.remedies import renew_command, restart_with, sql_command
from nodedb.runtime.health.alerts import CERTIFICATE_LAST_DAYS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import ExaminedNode, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
_CONNECTIONS_DEFAULT: Final = 1000


def _is_near(used: int | None, limit: int | None, share: float) -> bool:
    return used is not None and bool(limit) and used >= share * (limit or 0)


def _free_space_finding(
    node: ExaminedNode, facts: GatheredFacts, weight: FindingWeight, summary: str
) -> DoctorFinding:
    """Blame ``--map-bytes`` where the disk has as much again."""
    map_bytes = int(node.flag("map_bytes") or 0)
    if 0 < map_bytes < (node.disk_free_bytes or 0):
        advice, command = restart_with(node, {"map_bytes": [str(map_bytes * 4)]})
        summary += f"; the limit is --map-bytes, {size_words(map_bytes)}"
        return DoctorFinding(weight, summary, advice, command, node.node_id)
    return DoctorFinding(
        weight,
        f"{summary}; {size_words(node.disk_free_bytes or 0)} of its disk are free",
        "Enlarge the disk, free space on it, or delete rows or tables and then give their space "
        "back. Nothing needs a restart.",
        sql_command(facts, "VACUUM"),
        node.node_id,
    )


@CHECKS.finds("a store that takes no more rows")
def disk_full(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if node.room_level == "full":
            summary = f"node {node.node_id} has no free space: statements that add rows get 53100"
            yield _free_space_finding(node, facts, FindingWeight.CRITICAL, summary)


@CHECKS.finds("a store with little free space, or on a disk that is nearly used up")
def disk_low(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        room, total = node.store_room_bytes or 0, node.disk_total_bytes
        is_filling = node.room_level == "ample" and _is_near(
            (total or 0) - max(room, node.disk_free_bytes or 0), total, limits.disk_share
        )
        if node.room_level == "low" or is_filling:
            summary = f"node {node.node_id} has space for {size_words(room)} more"
            yield _free_space_finding(node, facts, FindingWeight.WARNING, summary)


@CHECKS.finds("a node that waits for a processor much of the time")
def node_starved(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    has_others = any(node.cpu_starved is False for node in cluster.nodes)
    for node in cluster.nodes:
        if node.cpu_starved:
            may_lead = cluster.settings.get((node.node_id, "may_lead")) != "off"
            spare = f"ALTER NODE {node.node_id} SET may_lead = off"
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"node {node.node_id} lacks processor time: it is slow, and may lose its leads",
                "Give it more, or move other programs away."
                + " Until then others can lead." * (has_others and may_lead),
                sql_command(facts, spare) if has_others and may_lead else "",
                node.node_id,
            )


@CHECKS.finds("a node whose one process is saturated with reads, while it has further cores")
def reads_fill_a_core(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    share = cluster.query_share or 0.0
    for node in cluster.nodes if share >= limits.query_share else ():
        used, cores = node.cpu_percent or 0.0, node.cpu_count or 1
        if node.processes == 1 and used >= 100 * limits.core_share and cores >= limits.cores:
            advice, command = restart_with(node, {"processes": ["auto"]})
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"node {node.node_id} uses {used:.0f} % of one of its {cores} cores, and queries "
                f"take {share:.0%} of the statements' time",
                f"Further processes would share those reads, and the node's memory. {advice}",
                command,
                node.node_id,
            )


@CHECKS.finds("a node that is near its limit of memory")
def memory_short(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        used, limit = node.memory_bytes or 0, node.memory_limit_bytes or 0
        # The node also counts what is reserved and not resident.
        is_told = any(
            (each.name, each.node_id) == ("NodedbMemoryShort", node.node_id)
            for each in cluster.alerts
        )
        if is_told or _is_near(used, limit, limits.memory_share):
            advice, command = "End large statements, or give the node more memory.", ""
            if node.flag("memory_bytes"):
                advice, command = restart_with(node, {"memory_bytes": [str(2 * max(used, limit))]})
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"node {node.node_id} uses {size_words(used)} of {size_words(limit)} of memory: "
                "large statements get 53200",
                advice,
                command,
                node.node_id,
            )


@CHECKS.finds("a limit of open files that is near, or too low for --max-connections")
def descriptors_short(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        wanted = int(node.flag("max_connections") or _CONNECTIONS_DEFAULT)
        if _is_near(node.descriptors, node.descriptors_limit, limits.descriptors_share):
            summary = f"has {node.descriptors} of {node.descriptors_limit} files open"
        elif node.flags is not None and (node.connections_limit or wanted) < wanted:
            summary = f"has descriptors for {node.connections_limit} of {wanted} connections"
        else:
            continue
        _, command = restart_with(node, {})
        limit = 2 * max(wanted, node.descriptors or 0) + 4096
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"node {node.node_id} {summary}",
            f"Restart it with a hard limit of {limit} open files (ulimit -n, LimitNOFILE).",
            command and f"prlimit --nofile={limit} {command}",
            node.node_id,
        )


@CHECKS.finds("a node that has nearly as many sessions as it takes")
def connections_near_limit(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    idle = (
        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE state = 'idle' AND "
        "backend_type = 'client backend' AND (pid >> 22) + 1 = {}"
    )
    for node in cluster.nodes:
        if _is_near(node.connections, node.connections_limit, limits.connections_share):
            is_full = _is_near(node.connections, node.connections_limit, 1)
            is_one_process = node.flag("processes") in ("", "1")
            yield DoctorFinding(
                FindingWeight.CRITICAL if is_full else FindingWeight.WARNING,
                f"node {node.node_id} has {node.connections} of {node.connections_limit} "
                "connections: further ones get 53300",
                "Put a pool before it, or raise --max-connections."
                + " This ends its idle sessions." * is_one_process,
                sql_command(facts, idle.format(node.node_id)) if is_one_process else "",
                node.node_id,
            )


def expiry_finding(
    whose: str, file: str, left: datetime.timedelta, renewal: str, directory: str
) -> DoctorFinding:
    """Return what there is to say of a certificate with so much time left."""
    is_urgent = left < datetime.timedelta(days=CERTIFICATE_LAST_DAYS)
    seconds = left.total_seconds()
    when = f"expires in {time_words(seconds)}" if seconds > 0 else "has expired"
    advice = "Renew it; the node takes it over as it runs."
    if "$CA_DIR" in renewal:
        advice += " CA_DIR is where ca.key is."
    if file == "ca.crt":
        advice = "Replace the authority where ca.key is: this leads through the steps."
        renewal = f"nodedb cert rotate --certs-dir {shlex.quote(directory)}"
    weight = FindingWeight.CRITICAL if is_urgent else FindingWeight.WARNING
    return DoctorFinding(weight, f"{file} {whose} {when}", advice, renewal)


@CHECKS.finds("a certificate in use that has expired, or will soon")
def certificate_expires(
    cluster: ClusterFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if node.certificate is None or node.certificate_expires_at is None:
            continue
        left = node.certificate_expires_at - facts.now
        if left < datetime.timedelta(days=limits.certificate_days):
            directory = node.flag("certs_dir") or "CERTS_DIR"
            renewal = renew_command(directory)
            whose = f"of node {node.node_id}"
            found = expiry_finding(whose, node.certificate, left, renewal, directory)
            yield found._replace(node_id=node.node_id)
