"""Counts what became of the blocks that faults met. The tallies of several runs add up."""

import re
import statistics
from collections import Counter, defaultdict

from tests.histories.patient.checker import lost_listeners
from tests.histories.patient.history import History, Outage

_COLUMNS = ("blocks", "interrupted", "went on", "errors")


def tally(history: History) -> Counter[tuple[str, ...]]:
    counts = Counter()
    for block in history.blocks:
        outage = history.interruption(block)
        rows = [("kind", block.kind), ("all", "all")]
        rows.append(("session", f"forwarding {'on' if block.is_forwarding else 'off'}"))
        if outage:
            rows.append(("fault", "two faults" if len(outage.nodes) > 1 else outage.kind))
            rows += [("all", "one fault")] * (len(outage.nodes) == 1)
        facts = True, outage, outage and block.outcome == "ok", block.state
        counts.update(
            (*row, name)
            for row in rows
            for name, is_so in zip(_COLUMNS, facts, strict=True)
            if is_so
        )
        if block.state:
            is_struck = history.was_struck(block.node, block.began, block.ended)
            where = "struck node" if is_struck else "interrupted" if outage else "other"
            words = re.sub(r"\b\d+\b", "N", block.detail)
            counts["error", f"{where}: {block.state} {words}", block.kind] += 1
    counts["listeners", "all", ""] += len(history.hearings)
    counts["listeners", "lost", ""] += len(lost_listeners(history))
    return counts


def describe(counts: Counter[tuple[str, ...]]) -> str:
    lines = [" " * 18 + "".join(f"{name:>12}" for name in _COLUMNS)]
    for topic in ("kind", "session", "fault", "all"):
        for row in sorted({key[1] for key in counts if key[0] == topic}):
            cells = "".join(f"{counts[topic, row, name]:12}" for name in _COLUMNS)
            lines.append(f"{row:18}{cells}")
    errors = defaultdict(Counter)
    for (topic, error, kind), count in sorted(counts.items()):
        if topic == "error":
            errors[error][kind] = count
    for error, kinds in errors.items():
        shares = ", ".join(f"{count} {kind}" for kind, count in kinds.most_common())
        lines += [f"{kinds.total():5} {error}", f"        {shares}"]
    lost, listeners = counts["listeners", "lost", ""], counts["listeners", "all", ""]
    lines.append(f"{lost} of {listeners} listeners were closed at living nodes")
    for row, which in (("all", ""), ("one fault", " when only one node failed")):
        if interrupted := counts["all", row, "interrupted"]:
            went_on = counts["all", row, "went on"]
            share = f"{100 * went_on / interrupted:.1f} %"
            lines.append(f"{went_on} of {interrupted} interrupted blocks went on{which}: {share}")
    return "\n".join(lines)


def longest_pause(history: History, outage: Outage, *, with_queues: bool = False) -> float:
    """Return the longest wait for one answer during a fault, at a node that lived.

    A wait for a lock includes the think times of its holders, so it counts only ``with_queues``.
    """
    waits = (
        wait.answered - max(wait.asked, outage.began)
        for block in history.blocks
        if block.node not in outage.nodes
        for wait in block.waits
        if wait.asked < outage.ended and (with_queues or not wait.may_queue)
    )
    return max((0.0, *waits))


def describe_pauses(history: History) -> str:
    lines = ["the longest pause of any client:"]
    for kind in sorted({each.kind for each in history.outages}):
        outages = [each for each in history.outages if each.kind == kind]
        plain, queued = (
            f"median {statistics.median(seconds):.2f} s, maximum {max(seconds):.2f} s"
            for with_queues in (False, True)
            for seconds in [[longest_pause(history, o, with_queues=with_queues) for o in outages]]
        )
        lines.append(f"  {kind:10}{len(outages):3} times: {plain}; with waits for locks: {queued}")
    return "\n".join(lines)
