"""Checks what the loss of each locality would stop, and whether databases are where they ask."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import ExaminedLocality, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()


@CHECKS.finds("voters that are spread over too few localities to survive the loss of one")
def majority_in_one_place(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    places = Counter(node.locality for node in cluster.nodes if node.role != "replica")
    if len(places) == 2 and "" not in places:
        place, count = places.most_common(1)[0]
        if 2 * count > places.total():
            share = f"{count} of {places.total()} voters"
            summary = f"{share} are in {place}: the cluster stops with that place"
        else:
            summary = (
                f"the voters are in {' and '.join(places)}: the cluster stops with one of them"
            )
        yield DoctorFinding(
            FindingWeight.NOTE, summary, "A third --locality lets it survive the loss of any one."
        )


@CHECKS.finds("what the loss of each locality would stop, if that of any would stop something")
def loss_of_locality(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    voter_count = sum(node.role != "replica" for node in cluster.nodes)
    parts = [each for each in cluster.localities if each.nodes < voter_count]
    harmful = [each for each in parts if each.stopped_groups]
    for each in harmful:
        weight = FindingWeight.NOTE
        if each.stops_catalog:
            advice = "Only voters in three or more such localities survive the loss of any one."
        elif each.stopped_vshard_share:
            weight = FindingWeight.WARNING
            advice = (
                "The cluster moves these majorities by itself while all their nodes are up and "
                "others have space. If this lasts, see what else is found."
            )
        else:
            advice = "That is to be expected of databases whose replicas are kept there."
        yield DoctorFinding(
            weight, f"the loss of {each.locality} would stop {_stopped(each)}", advice
        )
    if harmful and (harmless := [each.locality for each in parts if not each.stopped_groups]):
        summary = f"the loss of {' or '.join(harmless)} would stop nothing"
        yield DoctorFinding(FindingWeight.NOTE, summary, "")


def _stopped(locality: ExaminedLocality) -> str:
    parts = ["the catalog, and with it every transaction"] if locality.stops_catalog else []
    parts.append(_named("group", locality.stopped_groups or ""))
    if locality.stopped_vshard_share:
        parts.append(f"{locality.stopped_vshard_share:.0%} of the hashed vshards")
    if locality.stopped_databases:
        parts.append(_named("database", locality.stopped_databases))
    return "; ".join(parts)


def _named(kind: str, listed: str) -> str:
    return f"{kind}{'s' * (', ' in listed)} {listed}"


@CHECKS.finds("a database whose leader or replicas are not in the locality that it asks for")
def locality_not_met(
    cluster: ClusterFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for each in cluster.database_localities:
        if each.problem:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"database {each.database} is not where it asks to be: {each.problem}",
                "After a change or an outage the cluster moves it by itself: see SHOW MIGRATIONS. "
                "Otherwise start nodes in that locality, or change the database's setting.",
            )
