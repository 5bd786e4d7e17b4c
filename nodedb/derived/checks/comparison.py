"""One walk over a group: compares its replicas stretch by stretch, and has wrong ones replaced.

Any process may run it. The group's leader gathers each stretch, and keeps no state, so the walk
survives a change of leader. A replica that is being replaced, or cannot be read, is left out of the
rest of the walk.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.transport.api import TransportError
from nodedb.derived.checks.findings import ALERT_NAMES, CheckFinding
from nodedb.derived.checks.message import CompareStretch, ReplaceReplica, Stretch, StretchReport
from nodedb.derived.checks.replicas import READING_SECONDS
from nodedb.derived.checks.verdict import difference_in, place_of
from nodedb.runtime.health.alerts import ALERTS
from nodedb.txn.liveness.calls import started

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.derived.checks.calls import CheckCalls
    from nodedb.derived.checks.findings import FindingKind
    from nodedb.derived.checks.pace import CheckPace
    from nodedb.derived.checks.verdict import Difference
    from nodedb.kv.metadata.state import MetadataState

FINDINGS_MAX: Final = 20
RETRY_SECONDS: Final = 0.05
CONFIRM_SECONDS: Final = 0.5
"""The pause before a stretch is read again, in which a drop is heard of and a value is mended."""
MARGIN_MAX: Final = 256
_REPORT_SECONDS: Final = READING_SECONDS + 3.0


class _Leaderless(Exception):
    """No leader has answered for as long as the check waits."""


class GroupComparison:
    """After ``run``, ``findings`` has what is wrong, and ``compared`` the replicas read in full."""

    def __init__(
        self,
        group_id: int,
        calls: CheckCalls,
        metadata: MetadataState,
        leader_of: Callable[[int], int],
        pace: CheckPace,
    ) -> None:
        self.findings: list[CheckFinding] = []
        self.compared: list[int] = []
        self.key_count = 0
        self._group_id = group_id
        self._calls = calls
        self._metadata = metadata
        self._leader_of = leader_of
        self._pace = pace
        self._skipped: set[int] = set()
        self._mended: set[int] = set()
        self._is_first = True

    async def run(self) -> None:
        """Walk over all spaces of the group. Raises what interrupts the pace."""
        stretch: Stretch | None = Stretch(self._group_id)
        try:
            while stretch is not None:
                report = await self._read(stretch)
                stretch = await self._judge(report)
                seconds = [each.seconds for each in report.readings.values()]
                # The leader has also scanned for the stretch's end.
                await self._pace.rest_after(1.5 * max(seconds, default=0.0))
        except _Leaderless as error:
            self.compared = []
            self._note("unchecked", 0, f"the group could not be read: {error}")

    # Reading

    async def _read(self, stretch: Stretch) -> StretchReport:
        """Return the readings of all replicas at one index, without those that cannot be read."""
        deadline, margin = self._pace.now() + self._pace.patience_seconds, 0
        while True:
            report = await self._ask_leader(stretch, margin)
            readings = report.readings
            if ends := [each.digest.reached for each in readings.values() if each.digest.reached]:
                stretch = replace(report.stretch, end=min(ends))
                continue
            absences = {each.absence for each in readings.values()}
            if absences <= {"", "unreachable"} or self._pace.now() > deadline:
                break
            if "unready" in absences:
                margin = 0  # The writes may have stopped short of the index.
                await self._pace.pause(RETRY_SECONDS)
            else:
                margin = min(2 * margin + 1, MARGIN_MAX)
                await self._pace.rest_after(max(each.seconds for each in readings.values()))
        for node_id, reading in readings.items():
            if reading.absence:
                self._skipped.add(node_id)
                kind: FindingKind = "unchecked" if reading.absence == "unreachable" else "unready"
                detail = f"the replica on node {node_id} was not compared: {reading.reason}"
                self._note(kind, node_id, detail)
        return replace(report, readings={n: r for n, r in readings.items() if not r.absence})

    async def _ask_leader(self, stretch: Stretch, margin: int) -> StretchReport:
        request = CompareStretch(stretch, margin, sorted(self._skipped))
        deadline = self._pace.now() + self._pace.patience_seconds
        while True:
            trouble = "it has no leader"
            if leader_id := self._leader_of(self._group_id):
                call = self._calls.ask(leader_id, request, StretchReport, _REPORT_SECONDS)
                try:
                    return await self._pace.interrupts.wait(started(call))
                except TransportError as error:
                    trouble = f"node {leader_id}: {error}"
            if self._pace.now() > deadline:
                raise _Leaderless(trouble)
            await self._pace.pause(RETRY_SECONDS)

    # Judging

    async def _judge(self, report: StretchReport) -> Stretch | None:
        """Act on what a report shows, and return the next stretch."""
        first, suspects = self._difference(report), self._damage_in(report)
        if first is not None or (suspects and len(report.voters) > 1):
            await self._pace.pause(CONFIRM_SECONDS)
            report = await self._read(report.stretch)
            if first is not None and (second := self._difference(report)) is not None:
                await self._settle(report, first, second)
        stretch, digests = report.stretch, {n: r.digest for n, r in report.readings.items()}
        damaged = {node_id: digest for node_id, digest in digests.items() if digest.damage}
        has_copy = any(voter in digests and voter not in damaged for voter in report.voters)
        for node_id in sorted(suspects.keys() & digests.keys() - damaged.keys() - self._mended):
            self._mended.add(node_id)
            self._note("repaired", node_id, suspects[node_id])
        for node_id, detail in self._damage_in(report).items():
            if has_copy:
                await self._replace(node_id, detail)
            else:
                self._note("damaged", node_id, detail)
        self.key_count += max((digest.key_count for digest in digests.values()), default=0)
        self.compared = sorted(n for n in digests if self._is_first or n in self.compared)
        self._is_first = False
        if not digests or len(self.findings) >= FINDINGS_MAX:
            return None
        start = stretch.end
        if len(damaged) == len(digests):
            keys = [d.damaged_key for d in damaged.values() if d.damaged_key >= stretch.start]
            start = min(keys) + b"\0" if keys else start
        if start is not None:
            return Stretch(self._group_id, stretch.space, start)
        return Stretch(self._group_id, report.next_space) if report.next_space else None

    def _damage_in(self, report: StretchReport) -> dict[int, str]:
        """Describe the damage that each replica has met."""
        details = {}
        for node_id, reading in report.readings.items():
            if damage := reading.digest.damage:
                key = reading.digest.damaged_key
                where = place_of(self._metadata.catalog, report.stretch, key)
                where += f", at key {key[:64].hex()}" if key else ""
                details[node_id] = f"the replica on node {node_id} is damaged in {where}: {damage}"
        return details

    def _difference(self, report: StretchReport) -> Difference | None:
        sound = {n: each.digest for n, each in report.readings.items() if not each.digest.damage}
        return difference_in(report.stretch, sound, report.voters, self._metadata.catalog)

    async def _settle(self, report: StretchReport, first: Difference, second: Difference) -> None:
        """Replace the replicas that were in the minority both times."""
        where = place_of(self._metadata.catalog, report.stretch, second.part)
        if not second.has_majority:
            nodes = ", ".join(map(str, sorted(second.node_ids)))
            words = f"the replicas on nodes {nodes} differ in {where}"
            self._note("no majority", 0, f"{words}, and no majority agrees, so none is replaced")
            return
        for node_id in sorted(second.node_ids & first.node_ids):
            words = f"the replica on node {node_id} differs from the majority in {where}"
            await self._replace(node_id, f"{words}, at log index {report.at}")

    async def _replace(self, node_id: int, detail: str) -> None:
        self._skipped.add(node_id)
        request = ReplaceReplica(self._group_id, detail)
        call = self._calls.ask(node_id, request, bool, _REPORT_SECONDS)
        try:
            has_begun = await self._pace.interrupts.wait(started(call))
        except TransportError:
            has_begun = True  # If not, the comparison that is to confirm the repair asks again.
        if has_begun:
            self._note("replacing", node_id, detail)
        else:
            self._note("not replaced", node_id, detail, "Run CHECK CLUSTER again.")

    def _note(self, kind: FindingKind, node_id: int, detail: str, action: str = "") -> None:
        if kind in ALERT_NAMES:
            action = action or ALERTS[ALERT_NAMES[kind]][1]
        finding = CheckFinding(kind, node_id, detail, action)
        if finding not in self.findings:
            self.findings.append(finding)
