"""The results of a run: rates, latencies, errors by class, and violated guarantees."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.workload.failure import Failed, FailureKind
from nodedb.cli.workload.histogram import LatencyHistogram

if TYPE_CHECKING:
    from collections.abc import Sequence

SAMPLES_MAX: Final = 10
_QUANTILES: Final = (("p50_ms", 0.5), ("p95_ms", 0.95), ("p99_ms", 0.99))
_HEAD: Final = f"{'seconds':>8} {'tps':>9} {'mean ms':>9} {'p50':>9} {'p95':>9} {'p99':>9}  errors"


class Sentences:
    """Keeps the first of many sentences, and how many there were."""

    def __init__(self) -> None:
        self.first: list[str] = []
        self.count = 0

    def add(self, sentence: str) -> None:
        """Take one more."""
        self.count += 1
        if len(self.first) < SAMPLES_MAX:
            self.first.append(sentence)

    def lines(self) -> list[str]:
        """Return the sentences, and a last one for those that were not kept."""
        more = self.count - len(self.first)
        return [*self.first, *([f"and {more} more"] if more else [])]


class RunRecord:
    """The counts of a run. Times are monotonic seconds."""

    def __init__(self) -> None:
        self.began = 0.0
        self.ended = 0.0
        self.reconnects = 0
        self.not_begun = 0
        """Operations that fell due in an open loop and found no free client until the end."""
        self.latency = LatencyHistogram()
        self.by_operation: dict[str, LatencyHistogram] = {}
        self.errors: dict[FailureKind, Counter[str]] = {kind: Counter() for kind in FailureKind}
        self.unexpected = Sentences()
        self.violations = Sentences()
        """What clients saw while they ran."""
        self.checked = Sentences()
        """What was wrong with the rows afterwards."""
        self.longest_pause_seconds = 0.0
        self._last_done = 0.0
        self._second_began = 0.0
        self._second = LatencyHistogram()
        self._second_errors: Counter[str] = Counter()
        self._second_reconnects = 0

    def begin(self, now: float) -> None:
        """Start counting time."""
        self.began = self.ended = self._last_done = self._second_began = now

    def done(self, operation: str, seconds: float, now: float) -> None:
        """Count an acknowledged transaction."""
        if operation not in self.by_operation:
            self.by_operation[operation] = LatencyHistogram()
        for histogram in (self.latency, self.by_operation[operation], self._second):
            histogram.add(seconds)
        self.longest_pause_seconds = max(self.longest_pause_seconds, now - self._last_done)
        self._last_done = now

    def fail(self, failed: Failed, doing: str) -> None:
        """Count an error, and keep its text if no client should see such."""
        self.errors[failed.kind][failed.sqlstate] += 1
        self._second_errors[failed.sqlstate] += 1
        if failed.kind is FailureKind.UNEXPECTED:
            self.unexpected.add(f"{doing}: {failed}")

    def reconnected(self) -> None:
        """Count a client that has gone to another node, or back."""
        self.reconnects += 1
        self._second_reconnects += 1

    def finish(self, now: float) -> None:
        """End the run; a pause may last until here."""
        self.ended = now
        self.longest_pause_seconds = max(self.longest_pause_seconds, now - self._last_done)

    def has_half_a_second(self) -> bool:
        """Tell whether the end of the run is worth a line of its own."""
        return self.ended - self._second_began >= 0.5

    def take_second(self, now: float) -> dict[str, Any]:
        """Return what happened since the last call."""
        seconds = now - self._second_began
        taken = {
            "kind": "progress",
            "seconds": round(now - self.began, 1),
            "transactions": self._second.count,
            "tps": round(self._second.count / seconds, 1) if seconds else 0.0,
            **latencies_of(self._second),
            "errors": dict(sorted(self._second_errors.items())),
            "reconnects": self._second_reconnects,
        }
        self._second_began = now
        self._second = LatencyHistogram()
        self._second_errors = Counter()
        self._second_reconnects = 0
        return taken

    def summary(self) -> dict[str, Any]:
        """Return the whole run."""
        seconds = self.ended - self.began
        return {
            "kind": "summary",
            "seconds": round(seconds, 1),
            "transactions": self.latency.count,
            "tps": round(self.latency.count / seconds, 1) if seconds else 0.0,
            **latencies_of(self.latency),
            "longest_ms": _ms(self.latency.longest_seconds),
            "longest_pause_ms": _ms(self.longest_pause_seconds),
            "operations": {
                name: {"transactions": histogram.count, **latencies_of(histogram)}
                for name, histogram in sorted(self.by_operation.items())
            },
            "errors": {
                str(kind): dict(sorted(counts.items())) for kind, counts in self.errors.items()
            },
            "reconnects": self.reconnects,
            "not_begun": self.not_begun,
            "unexpected": self.unexpected.lines(),
            "violations": self.checked.lines() + self.violations.lines(),
            "figures": {},
        }


def latencies_of(histogram: LatencyHistogram) -> dict[str, float]:
    """Return mean and quantiles in milliseconds."""
    quantiles = {name: _ms(histogram.quantile_seconds(share)) for name, share in _QUANTILES}
    return {"mean_ms": _ms(histogram.mean_seconds), **quantiles}


def _ms(seconds: float) -> float:
    return round(seconds * 1000, 2)


# As text


def progress_head() -> str:
    """Return the titles of the progress lines."""
    return _HEAD


def progress_line(second: dict[str, Any]) -> str:
    """Return a second in one line."""
    errors = _counted(second["errors"]) or "-"
    reconnects = f"; {second['reconnects']} reconnects" if second["reconnects"] else ""
    return (
        f"{second['seconds']:>8.0f} {second['tps']:>9.1f} {_latency_columns(second)}"
        f"  {errors}{reconnects}"
    )


def summary_lines(summary: dict[str, Any]) -> list[str]:
    """Return the summary for a reader."""
    errors = summary["errors"]
    lines = [
        "",
        f"{summary['transactions']} transactions in {summary['seconds']} s,"
        f" {summary['tps']} a second; longest {summary['longest_ms']} ms,"
        f" longest time without any {summary['longest_pause_ms']} ms",
        f"{'':<16} {'count':>9} {'mean ms':>9} {'p50':>9} {'p95':>9} {'p99':>9}",
    ]
    lines += [
        f"{name:<16} {found['transactions']:>9} {_latency_columns(found)}"
        for name, found in summary["operations"].items()
    ]
    lines += [f"{name}: {figure}" for name, figure in summary["figures"].items()]
    if summary["not_begun"]:
        lines.append(f"due, but not begun for want of a free client: {summary['not_begun']}")
    lost = _counted(errors[FailureKind.LOST]) or "none"
    lines.append(f"connections lost: {lost}; {summary['reconnects']} reconnects")
    lines.append(f"transactions tried again: {_counted(errors[FailureKind.AGAIN]) or 'none'}")
    lines.append(f"unexpected errors: {_counted(errors[FailureKind.UNEXPECTED]) or 'none'}")
    lines += _indented(summary["unexpected"])
    lines.append(f"violations: {'' if summary['violations'] else 'none'}".rstrip())
    return lines + _indented(summary["violations"])


def _latency_columns(values: dict[str, Any]) -> str:
    return " ".join(f"{values[name]:>9.2f}" for name in ("mean_ms", "p50_ms", "p95_ms", "p99_ms"))


def _counted(errors: dict[str, int]) -> str:
    return ", ".join(f"{sqlstate} {count}" for sqlstate, count in errors.items())


def _indented(sentences: Sequence[str]) -> list[str]:
    return [f"  {sentence}" for sentence in sentences]
