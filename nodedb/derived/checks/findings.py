"""What checks find, and the board on which a process keeps the last result of each."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal

import msgspec

from nodedb.runtime.health.alerts import ALERTS

if TYPE_CHECKING:
    from nodedb.runtime.health.alerts import AlertTracker

FindingKind = Literal[
    "replacing",
    "not replaced",
    "repaired",
    "no majority",
    "damaged",
    "wrong index",
    "unchecked",
    "unready",
]
"""An ``unready`` replica is unchecked too, but is expected to catch up."""
ALERT_NAMES: Final[dict[FindingKind, str]] = {
    "replacing": "NodedbReplicaDiffers",
    "not replaced": "NodedbReplicaDiffers",
    "no majority": "NodedbReplicasDisagree",
    "damaged": "NodedbDamageWithoutCopy",
    "wrong index": "NodedbIndexWrong",
}
"""The kinds that are faults, and their alerts."""


class CheckFinding(msgspec.Struct, frozen=True):
    """``node_id`` is the process that it is about, or 0. ``action`` is for the operator."""

    kind: FindingKind
    node_id: int
    detail: str
    action: str = ""


class CheckResult(msgspec.Struct, frozen=True):
    """The check of one group, or with ``group_id`` None of all indexes, by process ``node_id``."""

    group_id: int | None
    node_id: int
    ended_us: int
    seconds: float
    key_count: int
    summary: str
    findings: tuple[CheckFinding, ...]

    @property
    def subject(self) -> str:
        """What was checked, as operators read it."""
        return "indexes" if self.group_id is None else f"group {self.group_id}"

    @property
    def is_complete(self) -> bool:
        """Whether everything could be read."""
        return all(each.kind not in ("unchecked", "unready") for each in self.findings)

    @property
    def is_repairing(self) -> bool:
        """Whether a replica is being replaced."""
        return any(each.kind == "replacing" for each in self.findings)

    @property
    def status(self) -> Literal["ok", "faulty", "incomplete"]:
        """The verdict."""
        if any(each.kind in ALERT_NAMES for each in self.findings):
            return "faulty"
        return "ok" if self.is_complete else "incomplete"


class CheckBoard:
    """The last results that one process has heard of, and its alerts about them.

    A finding's alert is held by the process that it is about, or else by the one that found it.
    """

    def __init__(self, node_id: int, alerts: AlertTracker) -> None:
        self._results: dict[int | None, CheckResult] = {}
        self._node_id = node_id
        self._alerts = alerts

    def record(self, result: CheckResult) -> None:
        """Keep a result. Only a complete one ends the alerts of those before it."""
        self._results[result.group_id] = result
        held = [f for f in result.findings if (f.node_id or result.node_id) == self._node_id]
        for name in dict.fromkeys(ALERT_NAMES.values()):
            own = [each for each in held if ALERT_NAMES.get(each.kind) == name]
            if own:
                more = f" (and {len(own) - 1} more)" if len(own) > 1 else ""
                summary = f"{result.subject}: {own[0].detail}{more}"
                self._alerts.hold(name, result.subject, summary, own[0].action, ALERTS[name][0])
            elif result.is_complete:
                self._alerts.end(name, result.subject)

    def results(self, group_ids: list[int]) -> list[CheckResult]:
        """Return the results of some groups, then that of the indexes."""
        return [self._results[each] for each in (*group_ids, None) if each in self._results]
