"""Checks for settings that are dangerous, have no effect, or differ visibly between nodes."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from cluster.membership.address import is_loopback
from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight
from nodedb.cli.doctor.remedies import restart_with, sql_command

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import ExaminedNode, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
_ALIKE: Final = ("set", "hba", "gc_ttl_seconds", "text_search_dir", "extension_dir")
"""With these a statement's outcome depends on the node; limits may follow each machine's size."""
_FOR_TESTS: Final = ("fault_injection", "debug")


def _is_reached_from_elsewhere(node: ExaminedNode) -> bool:
    addresses = node.flag("sql_addr"), node.flag("advertise_sql")
    return any(address and not is_loopback(address) for address in addresses)


@CHECKS.finds("--insecure")
def insecure(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if not node.flag("insecure"):
            continue
        networks = (node.flags or {}).get("insecure_network", [])
        changes: dict[str, list[str]] = {"insecure": []}
        if networks:
            changes["insecure_network"] = []
        advice, command = restart_with(node, changes)
        if node.flag("join"):
            advice, command = "Outside development, restart all nodes with certificates.", ""
        yield DoctorFinding(
            FindingWeight.WARNING if networks else FindingWeight.NOTE,
            f"node {node.node_id} lets anybody in as any role from "
            + ", ".join(["its machine", *networks]),
            advice + " nodedb reset-password then gives the superuser a password.",
            command,
            node.node_id,
        )


@CHECKS.finds("a node that serves other machines without a certificate")
def no_tls(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if _is_reached_from_elsewhere(node) and not node.flag("certs_dir"):
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"node {node.node_id} serves other machines without TLS: rows travel in the clear",
                "Make certificates by nodedb cert create-ca and create-node, and restart it with "
                "--certs-dir.",
                node_id=node.node_id,
            )


@CHECKS.finds("a member without --cluster-id or --cluster-id-file, unless it is insecure")
def identity_not_pinned(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        is_exempt = any(map(node.flag, ("cluster_id", "cluster_id_file", "insecure")))
        if len(cluster.nodes) > 1 and node.flag("join") and not is_exempt:
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"node {node.node_id} is not pinned to its cluster: if most nodes lose their "
                "stores, they start a second, empty one",
                *restart_with(node, {"cluster_id": [cluster.cluster_id]}),
                node.node_id,
            )


@CHECKS.finds("--fault-injection and --debug")
def flags_for_tests(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if given := [name for name in _FOR_TESTS if node.flag(name)]:
            yield DoctorFinding(
                FindingWeight.WARNING if "fault_injection" in given else FindingWeight.NOTE,
                f"node {node.node_id} runs with "
                + " and ".join(f"--{name.replace('_', '-')}" for name in given),
                *restart_with(node, dict.fromkeys(given, ())),
                node.node_id,
            )


@CHECKS.finds("a node that keeps no statistics for the planner")
def autovacuum_off(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        given = (node.flags or {}).get("set", [])
        off = [f"autovacuum={word}" for word in ("off", "false", "no", "0")]
        if (kept := [item for item in given if item.lower() not in off]) != given:
            advice, command = restart_with(node, {"set": kept})
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"node {node.node_id} has autovacuum=off: plans go by old statistics",
                advice,
                command,
                node.node_id,
            )


@CHECKS.finds("a node whose --set, --hba or their like is not that of most")
def settings_differ(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    told = [(node, node.flags) for node in cluster.nodes if node.flags is not None]
    for name in _ALIKE if told else ():
        # The order of rules decides; that of variables does not.
        values = [
            tuple(sorted(flags.get(name, ())) if name == "set" else flags.get(name, ()))
            for _, flags in told
        ]
        usual = Counter(values).most_common(1)[0][0]
        model = told[values.index(usual)][0]
        for (node, _), own in zip(told, values, strict=True):
            if own != usual:
                yield DoctorFinding(
                    FindingWeight.WARNING,
                    f"--{name.replace('_', '-')} is {', '.join(own) or 'not given'} on node "
                    f"{node.node_id}, but {', '.join(usual) or 'not given'} on node "
                    f"{model.node_id}",
                    *restart_with(node, {name: usual}),
                    node.node_id,
                )


@CHECKS.finds("a cluster or node whose clients may only read")
def read_only(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for (node_id, name), value in cluster.settings.items():
        if (name, value) == ("read_only", "on"):
            whose = f"NODE {node_id}" if node_id else "CLUSTER"
            yield DoctorFinding(
                FindingWeight.NOTE if node_id else FindingWeight.WARNING,
                f"read_only is on for {whose.lower() if node_id else 'the cluster'}: "
                "writes get 25006",
                "Unless that is meant, turn it off.",
                sql_command(facts, f"ALTER {whose} RESET read_only"),
                node_id,
            )


@CHECKS.finds("require_join_token in a cluster that can neither make nor check tokens")
def join_token_without_secret(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    lacks_secret = any(
        node.flags is not None and node.flag("join") and not node.flag("cluster_secret_file")
        for node in cluster.nodes
    )
    if cluster.settings.get((0, "require_join_token")) == "on" and lacks_secret:
        yield DoctorFinding(
            FindingWeight.WARNING,
            "require_join_token is on, but without a cluster secret it keeps nobody out",
            "Restart all nodes with --cluster-secret-file, or turn it off.",
            sql_command(facts, "ALTER CLUSTER RESET require_join_token"),
        )


@CHECKS.finds("databases that are open to PUBLIC, in which a tenant is free of its ceilings")
def ceiling_bypass(
    cluster: ClusterFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if found := cluster.ceiling_bypasses:
        names = ", ".join(each.database for each in found)
        yield DoctorFinding(
            FindingWeight.NOTE,
            f"a tenant such as {found[0].role} leaves its ceilings by connecting to {names}",
            "Grant CONNECT to the roles that need these databases, then revoke it from PUBLIC.",
            sql_command(facts, f"REVOKE CONNECT ON DATABASE {names} FROM PUBLIC"),
        )
