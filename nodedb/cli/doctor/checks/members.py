"""Checks that the nodes are up and agree: quorum, replicas, releases, network and clocks."""

from __future__ import annotations

from statistics import median_low
from typing import TYPE_CHECKING, Final

from cluster.membership.advice import HAS_ANOTHER_STORE, WAITS_TO_REPLACE
from cluster.metadata.settings import value_of
from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight
from nodedb.cli.doctor.remedies import SET_CLOCK, START_SERVICE, by_url, sql_command

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.cli.doctor.facts import ExaminedNode, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
_NO_LEADER: Final = "has no leader"
_TRIPS_PER_ELECTION: Final = 5
"""Round trips that should fit into the shortest election timeout."""


def _ids(nodes: Iterable[ExaminedNode]) -> str:
    ids = [str(node.node_id) for node in nodes]
    return f"node{'s' * (len(ids) > 1)} {', '.join(ids)}"


def _voters(cluster: ClusterFacts) -> list[ExaminedNode]:
    return [node for node in cluster.nodes if node.role != "replica"]


def _replication_factor(cluster: ClusterFacts) -> int:
    """Return 0 if it is unknown, or has no meaning, as on a standalone node."""
    is_cluster = len(cluster.nodes) > 1 or any(node.flag("join") for node in cluster.nodes)
    return int(cluster.settings.get((0, "replication_factor"), 0)) if is_cluster else 0


@CHECKS.finds("a group without a leader")
def no_quorum(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if cluster.has_quorum is not False:
        return
    down = [node for node in cluster.nodes if node.is_down]
    yield DoctorFinding(
        FindingWeight.CRITICAL,
        f"node {cluster.asked_id} reaches no majority of a group: statements on its rows fail",
        f"Start {_ids(down)}, or repair the network to them. If a majority is lost for good, "
        "restore a backup into a new cluster."
        if down
        else "All nodes answer, so an election should end it. If not, see what else is found.",
        START_SERVICE if down else "",
    )


@CHECKS.finds("a member that does not answer")
def node_down(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if node.is_down and not _lost_store(cluster, node.address):
            how = "was stopped" if node.liveness == "left" else "does not answer"
            advice = "Start it there; if it will not, run nodedb doctor with its flags. "
            if any(each.flag("rejoin") for each in cluster.nodes):
                advice += "With --rejoin, an empty store takes its place once that is safe. "
            yield DoctorFinding(
                FindingWeight.WARNING if cluster.has_quorum else FindingWeight.CRITICAL,
                f"node {node.node_id} at {node.address} {how}",
                f"{advice}If it is lost for good: {by_url(facts, f'node forget {node.node_id}')}",
                START_SERVICE,
                node.node_id,
            )


def _lost_store(cluster: ClusterFacts, address: str) -> str:
    """Return the newest answer to an empty store at a member's address, or ""."""
    answers = (text for at, text in reversed(cluster.refusals) if at == address)
    return next(filter(_is_about_lost_store, answers), "")


def _is_about_lost_store(sentence: str) -> bool:
    return WAITS_TO_REPLACE in sentence or HAS_ANOTHER_STORE in sentence


@CHECKS.finds("a member that has come back with an empty store")
def store_lost(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if not (node.is_down and (answer := _lost_store(cluster, node.address))):
            continue
        command = ""
        if WAITS_TO_REPLACE in answer:
            advice = f"It rejoins by itself once that is safe. For now, {answer}."
        elif cluster.has_quorum:
            advice = "Mount its volume. If that is lost, run this, and start it without its old id."
            command = by_url(facts, f"node forget {node.node_id}")
        else:
            advice = "Mount its volume, or start the other nodes: a group has no majority."
        weight = FindingWeight.WARNING if cluster.has_quorum else FindingWeight.CRITICAL
        summary = f"node {node.node_id} at {node.address} was started with an empty store"
        yield DoctorFinding(weight, summary, advice, command, node.node_id)


@CHECKS.finds("a node that starts, drains, or lacks a process, a subsystem or a leader")
def node_not_ready(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        reasons = [
            reason
            for reason in node.reasons.split("; ")
            if _NO_LEADER not in reason or cluster.has_quorum
        ]
        if node.ready is False and not node.is_down and reasons:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"node {node.node_id or 'at ' + node.address} is not ready: {'; '.join(reasons)}",
                "Load balancers send it nobody. Unless that passes, its log says why.",
                node_id=node.node_id,
            )


@CHECKS.finds("who was lately refused as a peer: certificate, secret, cluster, token")
def peer_refused(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    by_sentence: dict[str, list[str]] = {}
    for address, sentence in cluster.refusals:
        is_down = any(node.is_down and node.address == address for node in cluster.nodes)
        if not (is_down and _is_about_lost_store(sentence)):
            by_sentence.setdefault(sentence, []).append(address)
    for sentence, addresses in by_sentence.items():
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"node {cluster.asked_id} and {addresses[-1]} refuse each other: {sentence}",
            "Run nodedb doctor there with that node's flags.",
        )


@CHECKS.finds("a node that lacks many entries of its groups' logs")
def replica_behind(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        lag = node.replication_lag_entries or 0
        if lag > limits.backlog_entries and not node.is_down:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"node {node.node_id} is {lag} entries behind",
                "Restart no other node until it has caught up. If it does not, its disk, "
                "processor or network is too slow for the writes.",
                node_id=node.node_id,
            )


@CHECKS.finds("fewer voting nodes than replication_factor")
def too_few_nodes(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    factor, count = _replication_factor(cluster), len(_voters(cluster))
    if count < factor:
        seeds = ",".join(node.address for node in cluster.nodes)
        spare = (count - 1) // 2
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"replication_factor is {factor}, but only {count} can vote: "
            + (f"{spare} may be lost" if spare else "the loss of one may stop the cluster"),
            f"Start {factor - count} more with --join {seeds}.",
        )


@CHECKS.finds("groups with one voter, or with an even number")
def replication_factor(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    factor, count = _replication_factor(cluster), len(_voters(cluster))
    if factor == 1 < count:
        summary, better = "each row is on one node only, and is lost with its disk", 3
    elif factor and factor % 2 == 0:
        summary = f"groups survive no more losses than with {factor - 1}, and wait for more nodes"
        better = factor + 1 if count > factor or factor == 2 else factor - 1
    else:
        return
    yield DoctorFinding(
        FindingWeight.WARNING,
        f"replication_factor is {factor}: {summary}",
        "Replicas are made or dropped while clients go on.",
        sql_command(facts, f"ALTER CLUSTER SET replication_factor = {better}"),
    )


@CHECKS.finds("nodes that run different releases")
def mixed_releases(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    releases: dict[tuple[int | None, str | None], list[ExaminedNode]] = {}
    for node in cluster.nodes:
        if node.answers and (node.version or node.wire_version):
            releases.setdefault((node.wire_version, node.version), []).append(node)
    if len(releases) > 1:
        told = [
            f"{version or 'an earlier one'}{f' (version {wire})' if wire else ''} on {_ids(nodes)}"
            for (wire, version), nodes in releases.items()
        ]
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"releases differ: {'; '.join(told)}",
            "Upgrade the older nodes one after the other, in the order that this gives.",
            by_url(facts, "node restart-order"),
        )


@CHECKS.finds("a cluster whose nodes all know a newer version than it has")
def version_not_raised(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    known = min((node.wire_version or 0 for node in cluster.nodes), default=0)
    if known > cluster.cluster_version > 0:
        yield DoctorFinding(
            FindingWeight.NOTE,
            f"all nodes know version {known}, but the cluster has {cluster.cluster_version}: "
            "what came since is refused",
            "Raise it once you will not go back to the earlier release.",
            sql_command(facts, f"ALTER CLUSTER SET version = {known}"),
        )


@CHECKS.finds("round trips that come near the election timeout")
def slow_network(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    given = cluster.settings.get((0, "election_timeout_min"))
    if given is None or not cluster.peers:
        return
    slowest = max(cluster.peers, key=lambda peer: peer.round_trip_ms or 0)
    trip_ms = slowest.round_trip_ms or 0
    if trip_ms / 1000 * _TRIPS_PER_ELECTION > value_of("election_timeout_min", given):
        seconds = min(int(trip_ms * _TRIPS_PER_ELECTION * 2 / 1000) + 1, 60)
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"a round trip from node {cluster.asked_id} to {slowest.address} takes {trip_ms:.0f} "
            f"ms, and election_timeout_min is {given}: leaders may be lost",
            "Fix the network, or let leaders have more time.",
            sql_command(
                facts,
                f"ALTER CLUSTER SET election_timeout_max = '{2 * seconds}s'",
                f"ALTER CLUSTER SET election_timeout_min = '{seconds}s'",
            ),
        )


@CHECKS.finds("a clock that differs from those of most nodes")
def clock_offset(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    timed = [node for node in cluster.nodes if node.clock_offset_ms is not None]
    if not timed:
        return
    middle = median_low(node.clock_offset_ms or 0.0 for node in timed)
    usual = next(node for node in timed if node.clock_offset_ms == middle)
    for node in timed:
        offset_ms = (node.clock_offset_ms or 0.0) - middle
        doubt_ms = (node.clock_uncertainty_ms or 0.0) + (usual.clock_uncertainty_ms or 0.0)
        if abs(offset_ms) - doubt_ms > limits.clock_offset_ms:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"the clock of node {node.node_id} is {abs(offset_ms) / 1000:.1f} s "
                f"{'ahead of' if offset_ms > 0 else 'behind'} that of node {usual.node_id}",
                "now(), schedules and AS OF SYSTEM TIME go by it. Have NTP keep it, there.",
                SET_CLOCK,
                node.node_id,
            )
