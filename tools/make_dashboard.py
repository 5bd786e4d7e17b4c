"""Writes ``deploy/monitoring/dashboard.json``, the Grafana dashboard of a cluster.

Run it after changing ``PANELS``: ``python tools/make_dashboard.py``. A test compares the file with
what this makes, and its expressions with the metrics that nodes have.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Final, NamedTuple

TARGET: Final = Path(__file__).resolve().parent.parent / "deploy/monitoring/dashboard.json"
WIDTH: Final = 8
HEIGHT: Final = 7
RATE: Final = "$__rate_interval"


class Panel(NamedTuple):
    """A graph: expressions with their legends."""

    title: str
    unit: str
    lines: tuple[tuple[str, str], ...]


def _rate(metric: str, by: str = "instance") -> str:
    return f"sum by ({by}) (rate({metric}[{RATE}]))"


def _line(fold: str, expression: str, words: str = "") -> tuple[str, str]:
    """Return one line for each node, however many processes it has."""
    return f"{fold} by (instance) ({expression})", f"{{{{instance}}}} {words}".strip()


def _quantile(share: float) -> str:
    buckets = _rate("nodedb_statement_seconds_bucket", "instance, le")
    return f"histogram_quantile({share}, {buckets})"


PANELS: Final = (
    Panel("Statements", "ops", ((_rate("nodedb_statements_total"), "{{instance}}"),)),
    Panel(
        "Time of a statement",
        "s",
        ((_quantile(0.5), "{{instance}} median"), (_quantile(0.99), "{{instance}} 99 %")),
    ),
    Panel(
        "Errors and restarts",
        "ops",
        (
            (_rate("nodedb_statement_errors_total"), "{{instance}} errors"),
            (_rate("nodedb_statement_restarts_total"), "{{instance}} restarts"),
        ),
    ),
    Panel(
        "Transactions",
        "ops",
        (
            (_rate("nodedb_transactions_committed_total"), "{{instance}} committed"),
            (_rate("nodedb_transactions_rolled_back_total"), "{{instance}} rolled back"),
        ),
    ),
    Panel(
        "Connections",
        "short",
        (_line("sum", "nodedb_connections"), _line("max", "nodedb_connections_limit", "limit")),
    ),
    Panel("Sessions that wait for a lock", "short", (_line("sum", "nodedb_lock_waits"),)),
    Panel(
        "Longest transaction and lock wait",
        "s",
        (
            _line("max", "nodedb_longest_transaction_seconds", "transaction"),
            _line("max", "nodedb_longest_lock_wait_seconds", "lock wait"),
        ),
    ),
    Panel(
        "CPU, in cores",
        "short",
        (
            (_rate('process_cpu_seconds_total{job="nodedb"}'), "{{instance}} used"),
            (_rate("nodedb_processor_wait_seconds_total"), "{{instance}} waited for"),
        ),
    ),
    Panel(
        "Memory",
        "bytes",
        (
            _line("sum", "nodedb_memory_used_bytes"),
            _line("sum", "nodedb_query_memory_bytes", "queries"),
            _line("sum", "nodedb_memory_limit_bytes", "limit"),
        ),
    ),
    Panel(
        "Disk",
        "bytes",
        (
            _line("min", "nodedb_disk_free_bytes", "free"),
            _line("min", "nodedb_store_room_bytes", "free space for rows"),
            _line("sum", "nodedb_engine_file_bytes", "engine"),
        ),
    ),
    Panel(
        "File descriptors in use",
        "percentunit",
        (_line("max", 'process_open_fds{job="nodedb"} / process_max_fds'),),
    ),
    Panel(
        "Until a certificate expires",
        "s",
        (_line("min", "nodedb_certificate_expiry_timestamp_seconds - time()"),),
    ),
    Panel("Ready", "short", (_line("min", "nodedb_ready"),)),
    Panel(
        "Nodes by release",
        "short",
        (("sum by (version) (max by (instance, version) (nodedb_build_info))", "{{version}}"),),
    ),
    Panel("Groups led", "short", (("sum by (instance) (nodedb_raft_is_leader)", "{{instance}}"),)),
    Panel(
        "Replicas behind their leader",
        "short",
        (
            (
                "max by (group, peer) (nodedb_raft_peer_lag_entries)",
                "group {{group}}, node {{peer}}",
            ),
        ),
    ),
    Panel(
        "Round trip to peers",
        "s",
        (
            (
                "max by (instance, peer) (nodedb_peer_round_trip_seconds)",
                "{{instance}} to node {{peer}}",
            ),
        ),
    ),
    Panel(
        "Members by liveness",
        "short",
        (("max by (liveness) (nodedb_swim_members)", "{{liveness}}"),),
    ),
    Panel("Rows stored", "short", (_line("sum", "nodedb_group_keys"),)),
    Panel("Log on disk", "bytes", (_line("sum", "nodedb_log_disk_bytes"),)),
    Panel("Flushes of the log", "ops", ((_rate("nodedb_log_flushes_total"), "{{instance}}"),)),
    Panel("Reads from disk", "Bps", ((_rate("nodedb_disk_read_bytes_total"), "{{instance}}"),)),
    Panel(
        "Requests that wait for a read",
        "short",
        ((_rate("nodedb_disk_read_wait_seconds_total"), "{{instance}}"),),
    ),
    Panel(
        "Writers that pause for a disk",
        "short",
        ((_rate("nodedb_throttled_seconds_total"), "{{instance}}"),),
    ),
)


def dashboard() -> dict[str, Any]:
    """Return the dashboard as Grafana imports it."""
    panels = [
        {
            "id": number + 1,
            "type": "timeseries",
            "title": panel.title,
            "datasource": {"type": "prometheus", "uid": "${source}"},
            "gridPos": {
                "x": number % 3 * WIDTH,
                "y": number // 3 * HEIGHT,
                "w": WIDTH,
                "h": HEIGHT,
            },
            "fieldConfig": {"defaults": {"unit": panel.unit, "min": 0}, "overrides": []},
            "targets": [
                {"refId": chr(ord("A") + place), "expr": expression, "legendFormat": legend}
                for place, (expression, legend) in enumerate(panel.lines)
            ],
        }
        for number, panel in enumerate(PANELS)
    ]
    source = {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"}
    return {
        "uid": "nodedb-cluster",
        "title": "nodedb cluster",
        "schemaVersion": 39,
        "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"},
        "templating": {"list": [source]},
        "panels": panels,
    }


def text() -> str:
    """Return the file's text."""
    return json.dumps(dashboard(), indent=2) + "\n"


if __name__ == "__main__":
    TARGET.parent.mkdir(exist_ok=True)
    TARGET.write_text(text(), encoding="utf-8")
