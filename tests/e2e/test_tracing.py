"""Traces that nodes send: one statement of one client is one trace, whatever nodes took part."""

from __future__ import annotations

import signal
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from tests.lib.cluster_process import running_cluster, wait_for
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path


class Collector:
    """What takes spans by OTLP over HTTP."""

    def __init__(self) -> None:
        self.spans: list[dict[str, Any]] = []
        collector = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                collector.take(ExportTraceServiceRequest.FromString(body))
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_: object) -> None:
                """Be silent."""

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.endpoint = f"http://127.0.0.1:{self._server.server_port}/v1/traces"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def take(self, request: ExportTraceServiceRequest) -> None:
        for resource in request.resource_spans:
            node = attributes(resource.resource)["service.instance.id"]
            for scope in resource.scope_spans:
                for span in scope.spans:
                    found = {"node": node, "name": span.name, "id": span.span_id}
                    found |= {"trace": span.trace_id, "parent": span.parent_span_id}
                    found |= {
                        "seconds": (span.end_time_unix_nano - span.start_time_unix_nano) / 1e9
                    }
                    self.spans.append(found | attributes(span))

    def trace_of(self, text: str) -> list[dict[str, Any]]:
        """Return the spans of the one trace whose root has a text, the root first."""
        (root,) = (s for s in self.spans if not s["parent"] and s.get("db.query.text") == text)
        rest = [s for s in self.spans if s["trace"] == root["trace"] and s is not root]
        return [root, *rest]

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()


def attributes(holder: Any) -> dict[str, Any]:
    return {each.key: each.value.string_value or each.value.int_value for each in holder.attributes}


@pytest.fixture
def collector(monkeypatch: pytest.MonkeyPatch) -> Iterator[Collector]:
    monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", "100")
    collector = Collector()
    yield collector
    collector.close()


def test_a_statement_is_one_trace_over_all_nodes(tmp_path: Path, collector: Collector) -> None:
    flags = "--num-groups", "1", "--otlp-endpoint", collector.endpoint
    with running_cluster(tmp_path, 3, *flags) as cluster:
        client = next(node for node in cluster.nodes if node is not cluster.leader())
        statement = "INSERT INTO traced SELECT i, i FROM generate_series(1, 50) i"
        text = "INSERT INTO traced SELECT i, i FROM generate_series($1, $2) i"
        with psycopg.connect(client.dsn(), autocommit=True) as connection:
            connection.execute("CREATE TABLE traced (id int PRIMARY KEY, n int)")
            connection.execute(statement)
            connection.execute("CREATE ROLE traced PASSWORD 'secret'")
            with pytest.raises(psycopg.errors.DivisionByZero):
                connection.execute("SELECT 1 / 0")
            with pytest.raises(psycopg.errors.InvalidTextRepresentation):
                connection.execute("SELECT int 'secret'")
        # Each node sends what it has in its own time, and a span after those of its parts.
        wait_for(lambda: roots(collector, "SELECT int $1"), 10, "the last statement's own span")
        wait_for(lambda: len(runs(collector, text)) == 1, 10, "the coordinator's")
    root, *_ = collector.trace_of(text)
    (run,) = runs(collector, text)
    assert run["db.query.text"] == text
    assert run["node"] != root["node"], "the coordinator's"
    assert 0 <= run["seconds"] <= root["seconds"]
    assert "secret" not in str(collector.spans)
    assert roots(collector, "CREATE ROLE traced PASSWORD $1")
    failed = collector.trace_of("SELECT $1 / $2")
    assert failed[0]["db.response.status_code"] == "22012"


def test_requests_to_groups_are_parts_of_a_statement(tmp_path: Path, collector: Collector) -> None:
    flags = "--num-groups", "3", "--otlp-endpoint", collector.endpoint
    text = "INSERT INTO spread SELECT generate_series($1, $2)"
    with running_cluster(tmp_path, 3, *flags) as cluster:
        wait_for(cluster.leads_everywhere, 20, "groups led elsewhere")
        with cluster.nodes[-1].connect() as connection:
            connection.execute("CREATE TABLE spread (id int PRIMARY KEY)")
            connection.execute("INSERT INTO spread SELECT generate_series(1, 500)")
        (root,) = wait_for(lambda: roots(collector, text), 10, "the statement's span")
    requests = runs(collector, text)
    ends = {s["nodedb.group"]: s["name"] for s in requests if s["name"] in ("Prepare", "Commit")}
    assert sorted(ends) == [1, 2, 3]
    assert sorted(ends.values()) == ["Commit", "Prepare", "Prepare"]
    assert all(0 <= span["seconds"] <= root["seconds"] for span in requests)


def roots(collector: Collector, text: str) -> list[dict[str, Any]]:
    return [s for s in collector.spans if not s["parent"] and s.get("db.query.text") == text]


def runs(collector: Collector, text: str) -> list[dict[str, Any]]:
    root, *parts = collector.trace_of(text)
    return [span for span in parts if span["parent"] == root["id"]]


def test_a_node_without_a_collector_serves_and_stops(tmp_path: Path) -> None:
    node = NodeProcess(tmp_path, "--otlp-endpoint", "http://127.0.0.1:9/v1/traces").start()
    with node.connect() as connection:
        assert connection.execute("SELECT 1").fetchone() == (1,)
    assert node.stop() == 0


def test_a_stop_does_not_wait_for_a_collector_that_takes_nothing(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        endpoint = f"http://127.0.0.1:{silent.getsockname()[1]}/v1/traces"
        node = NodeProcess(tmp_path, "--otlp-endpoint", endpoint).start()
        with node.connect() as connection:
            connection.execute("SELECT 1")
        node.signal(signal.SIGTERM)
        assert node.wait(25) == 0, "the exporter itself gives up after more than 40 s"
