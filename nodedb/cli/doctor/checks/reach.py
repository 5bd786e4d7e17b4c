"""Checks that doctor can connect where clients would."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.facts import GatheredFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight
from nodedb.cli.doctor.remedies import START_SERVICE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[GatheredFacts]()


@CHECKS.finds("that no node answers at the address")
def unreachable(
    facts: GatheredFacts, _same: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if facts.unreachable and facts.machine is None:
        yield DoctorFinding(
            FindingWeight.CRITICAL,
            facts.unreachable,
            "Correct --url, or start the node. If it will not, run nodedb doctor on its machine "
            "with its flags or --config.",
            START_SERVICE,
        )


@CHECKS.finds("a node that refuses doctor as one client too many")
def no_connection_left(
    facts: GatheredFacts, _same: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if facts.is_crowded_out:
        yield DoctorFinding(
            FindingWeight.CRITICAL,
            "the node takes no more connections (53300)",
            "Close some clients, or end them from another node. Applications should not be "
            "superusers: the last places are kept for those.",
        )
