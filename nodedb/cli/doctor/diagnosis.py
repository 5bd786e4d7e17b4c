"""Runs the checks over the facts, then sorts and formats the findings. It does no I/O."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.doctor.checks import (
    disks,
    localities,
    maintenance,
    members,
    reach,
    resources,
    settings,
    start,
    work,
)
from nodedb.cli.doctor.containers import for_containers
from nodedb.cli.doctor.findings import FindingWeight
from nodedb.cli.doctor.one_line import command_line, prose_line

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from nodedb.cli.doctor.facts import GatheredFacts
    from nodedb.cli.doctor.findings import CheckList, DoctorFinding, DoctorThresholds

EXIT_STATUS: Final = {FindingWeight.NOTE: 0, FindingWeight.WARNING: 3, FindingWeight.CRITICAL: 4}
"""1 and 2 mean what they mean for every command."""
SHOWN_MAX: Final = 5
"""Findings of one check in the text; a hundred alike would hide the others."""
_OF_CLUSTER: Final = (members, localities, resources, disks, maintenance, work, settings)


def _lists(facts: GatheredFacts | None) -> Iterator[tuple[CheckList[Any], object]]:
    """Yield each list with its subject. Causes come before what follows from them."""
    yield reach.CHECKS, facts
    yield start.CHECKS, facts and facts.machine
    for module in _OF_CLUSTER:
        yield module.CHECKS, facts and facts.cluster


def described_checks() -> dict[str, str]:
    """Return what each check finds, by its name."""
    return {name: what for checks, _ in _lists(None) for name, what in checks.descriptions.items()}


def diagnose(
    facts: GatheredFacts, limits: DoctorThresholds, skipped: Collection[str] = ()
) -> list[DoctorFinding]:
    """Return what is wrong, the heaviest first."""
    found = [
        for_containers(finding, facts)._replace(check=name)
        for checks, subject in _lists(facts)
        for name, check in checks.by_name.items()
        if subject is not None and name not in skipped
        for finding in check(subject, facts, limits)
    ]
    return sorted(found, key=lambda finding: -finding.weight)


def exit_status(findings: list[DoctorFinding]) -> int:
    """Return that of the heaviest."""
    return max((EXIT_STATUS[finding.weight] for finding in findings), default=0)


def _looked_at(facts: GatheredFacts) -> list[str]:
    parts = []
    if (machine := facts.machine) is not None:
        parts.append("settings" if machine.config is None else f"store {machine.config.store}")
    if (cluster := facts.cluster) is not None:
        count = len(cluster.nodes)
        parts.append(f"{count} nodes, from node {cluster.asked_id}" if count > 1 else "1 node")
    return parts


def as_json(facts: GatheredFacts, findings: list[DoctorFinding]) -> dict[str, Any]:
    """Return the report for programs."""
    return {
        "status": findings[0].weight.name.lower() if findings else "ok",
        "looked_at": _looked_at(facts),
        "findings": [
            {
                "check": each.check,
                "weight": each.weight.name.lower(),
                "node_id": each.node_id or None,
                "summary": each.summary,
                "advice": each.advice,
                "command": each.command or None,
            }
            for each in findings
        ],
        "not_looked_at": facts.unseen,
    }


def as_lines(facts: GatheredFacts, findings: list[DoctorFinding]) -> Iterator[str]:
    """Yield the report for people."""
    totals, shown = Counter(each.check for each in findings), Counter[str]()
    for each in findings:
        shown[each.check] += 1
        if shown[each.check] > SHOWN_MAX:
            continue
        yield f"{each.weight.name} {each.check}: {prose_line(each.summary)}"
        if each.advice:
            yield f"    {prose_line(each.advice)}"
        if each.command:
            yield f"    $ {command_line(each.command)}"
        if shown[each.check] == SHOWN_MAX < totals[each.check]:
            yield f"    ({totals[each.check] - SHOWN_MAX} more of this kind: --format json has all)"
        yield ""
    for what in facts.unseen:
        yield f"Not looked at: {what}"
    weights = Counter(each.weight.name.lower() for each in findings)
    verdict = ", ".join(
        f"{count} {word}{'s' * (count > 1 and word != 'critical')}"
        for word, count in weights.items()
    )
    looked_at = " and ".join(_looked_at(facts)) or "nothing"
    yield f"Looked at {looked_at}: {verdict or 'nothing is wrong'}."
