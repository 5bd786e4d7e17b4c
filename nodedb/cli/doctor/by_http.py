"""Gathers facts over HTTP: fewer than by SQL, but also from a node that accepts no session.

Health and metrics are open to all. Only an administrator is told who the other nodes are.
"""

from __future__ import annotations

import datetime
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec
from prometheus_client.parser import text_string_to_metric_families

from nodedb.cli.doctor.by_sql import NotAnswered
from nodedb.cli.doctor.facts import GONE, ClusterFacts, ExaminedAlert, ExaminedNode

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from prometheus_client.samples import Sample

    from nodedb.runtime.clock import Clock

    Get = Callable[[str | None, str], tuple[int, dict[str, Any]]]
    """Asks an address (None: the node that was named) for a path. Raises NotAnswered.

    A body that is no JSON stands under "error".
    """

_OK: Final = 200
_AT_ONCE: Final = 16
_FIGURES: Final[dict[str, tuple[str, Callable[[Iterable[float]], float]]]] = {
    "memory_bytes": ("nodedb_memory_used_bytes", sum),
    "memory_limit_bytes": ("nodedb_memory_limit_bytes", sum),
    "disk_total_bytes": ("nodedb_disk_size_bytes", min),
    "disk_free_bytes": ("nodedb_disk_free_bytes", min),
    "store_room_bytes": ("nodedb_store_room_bytes", min),
    "data_bytes": ("nodedb_engine_used_bytes", sum),
    "descriptors": ("process_open_fds", sum),
    "descriptors_limit": ("process_max_fds", sum),
    "connections": ("nodedb_connections", sum),
    "connections_limit": ("nodedb_connections_limit", max),
}
"""The metric of a figure, and what is made of its processes' samples."""
_RATES: Final[dict[str, tuple[str, Callable[[Iterable[float]], float], int]]] = {
    "log_flush_ms": ("nodedb_log_flush_recent_seconds", max, 1000),
    "log_flush_percent": ("nodedb_log_flush_recent_ratio", max, 100),
    "disk_read_bytes_per_second": ("nodedb_disk_recent_read_bytes_per_second", sum, 1),
    "disk_read_ms": ("nodedb_disk_recent_read_seconds", max, 1000),
    "disk_read_waiters": ("nodedb_disk_recent_read_waiters", sum, 1),
    "disk_overloaded_percent": ("nodedb_disk_recent_overloaded_ratio", max, 100),
    "disk_writes_per_second": ("nodedb_disk_writes_per_second", sum, 1),
    "throttled_writers": ("nodedb_throttled_recent_writers", sum, 1),
}
"""The same for figures with fractions, each with the factor from the metric's unit."""


def gather_by_http(get: Get, place: str, clock: Clock, unseen: list[str]) -> ClusterFacts:
    """Ask a node and the nodes that it names. Raises NotAnswered if the first is silent."""
    status, ready = get(None, "/health/ready")
    if "status" not in ready:
        raise NotAnswered(f"{place} answers {status}, and is no node of nodedb")
    cluster = ClusterFacts(asked_id=ready.get("node_id", 0))
    listed = [ExaminedNode(node_id=cluster.asked_id, address=place)]
    if ready.get("phase") != "ready" and get(None, "/healthz")[1].get("status") == "starting":
        reasons = f"the node is starting, in phase {ready.get('phase')}"
        reasons = "; ".join([reasons, *ready.get("reasons", ())[1:]])
        cluster.nodes = [ExaminedNode(node_id=0, address=place, ready=False, reasons=reasons)]
        unseen.append("all that a node tells once it has started")
        return cluster
    cluster.has_quorum = ready.get("quorum")
    unseen.append("settings, sessions, locks, slots and the databases' objects: they need SQL")
    status, told = get(None, "/cluster/status")
    if status == _OK:
        listed = _members(told) or listed
        cluster.refusals = [(each["address"], each["reason"]) for each in told.get("refusals", ())]
    else:
        unseen.append("the other nodes: that takes --user or --admin-token-file")
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        look = partial(_look_at, get, cluster.asked_id, clock)
        for node, alerts, why_not in pool.map(look, listed):
            cluster.nodes.append(node)
            cluster.alerts += alerts
            if why_not:
                unseen.append(f"figures of node {node.node_id}: {why_not}")
    return cluster


def _members(status: dict[str, Any]) -> list[ExaminedNode]:
    return [
        ExaminedNode(
            node_id=each["node_id"],
            address=each["rpc_address"],
            sql_address=each["sql_address"],
            http_address=each["http_address"],
            state=each["state"],
            liveness=each["liveness"],
            role=each["role"],
            locality=",".join(each["locality"]),
        )
        for each in status.get("nodes", ())
        if not each.get("machine_id") and each["state"] != "decommissioned"
    ]


def _look_at(
    get: Get, asked_id: int, clock: Clock, node: ExaminedNode
) -> tuple[ExaminedNode, list[ExaminedAlert], str]:
    """Return a node with its figures, its alerts, and why there are none."""
    address = None if node.node_id == asked_id else node.http_address
    replace = msgspec.structs.replace
    try:
        if node.liveness in GONE or address == "":
            raise NotAnswered("it does not answer")
        _, ready = get(address, "/health/ready")
        # The default address is loopback, where another machine has another node.
        if ready.get("node_id") != node.node_id:
            raise NotAnswered(f"another node answers at {address}")
        began_us = clock.wall_us()
        status, body = get(address, "/metrics")
        ended_us = clock.wall_us()
    except NotAnswered as error:
        # Its HTTP port may only be closed to us: the cluster's word counts.
        return replace(node, answers=False if node.liveness == "suspect" else None), [], str(error)
    text = str(body.get("error", ""))
    samples, why_not = (_samples(text), "") if status == _OK else ({}, text)
    figures = _figures(samples)
    if times := samples.get("nodedb_time_seconds"):
        figures["clock_offset_ms"] = times[0].value * 1000 - (began_us + ended_us) / 2000
        figures["clock_uncertainty_ms"] = (ended_us - began_us) / 2000
    reasons = "; ".join(ready.get("reasons", ()))
    alerts = [
        ExaminedAlert(
            name=each.labels["name"],
            severity=each.labels["severity"],
            node_id=node.node_id,
            summary=f"node {node.node_id} holds the alert {each.labels['name']}",
            action="SHOW ALERTS says more.",
        )
        for each in samples.get("nodedb_alert", ())
        if each.value
    ]
    node = replace(node, answers=True, ready=not reasons, reasons=reasons, **figures)
    return node, alerts, why_not


def _samples(text: str) -> dict[str, list[Sample]]:
    by_name: dict[str, list[Sample]] = {}
    try:
        for family in text_string_to_metric_families(text):
            for sample in family.samples:
                by_name.setdefault(sample.name, []).append(sample)
    except ValueError as error:
        raise NotAnswered(f"its metrics cannot be read: {error}") from error
    return by_name


def _figures(samples: dict[str, list[Sample]]) -> dict[str, Any]:
    figures: dict[str, Any] = {
        name: int(fold(each.value for each in samples[metric]))
        for name, (metric, fold) in _FIGURES.items()
        if metric in samples
    }
    levels = {e.labels["level"] for e in samples.get("nodedb_store_room_level", ()) if e.value}
    figures["room_level"] = next((e for e in ("full", "low", "ample") if e in levels), None)
    figures["cpu_starved"] = any(e.value for e in samples.get("nodedb_processor_is_short", ()))
    for each in samples.get("nodedb_build_info", ()):
        figures["version"] = each.labels["version"]
    for name, (metric, fold, factor) in _RATES.items():
        if metric in samples:
            figures[name] = factor * fold(each.value for each in samples[metric])
    for each in samples.get("nodedb_machine_memory_bytes", ()):
        figures["cache_room_bytes"] = max(int(each.value) - figures.get("memory_bytes", 0), 0)
    if expiries := samples.get("nodedb_certificate_expiry_timestamp_seconds"):
        first = min(expiries, key=lambda each: each.value)
        at = datetime.datetime.fromtimestamp(first.value, datetime.UTC)
        figures |= {"certificate": first.labels["certificate"], "certificate_expires_at": at}
    return figures
