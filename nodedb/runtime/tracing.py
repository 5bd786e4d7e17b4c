"""Traces of statements across nodes, for OpenTelemetry: what was done where, and for how long.

Off unless ``--otlp-endpoint`` says where to send them; then the packages of the extra ``otel`` must
be there. A client's request is a span at the node it is connected to; where another node runs it,
that node's span is its child, and so is each request to a data group's leader. Sampling, headers
and TLS are set by the standard variables (``OTEL_TRACES_SAMPLER``, ``OTEL_EXPORTER_OTLP_HEADERS``
...).

Work that may be traced holds a ``TraceSpan`` or None, so that nothing is paid without traces but a
look at that. Spans leave by a thread of the SDK. Statements leave without their literals.

Source: OpenTelemetry specification, "Semantic conventions for database client spans"; W3C Trace
Context for what nodes tell each other.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any, Final

from nodedb.runtime.statement_text import without_literals, without_values
from sql.release import RELEASE

if TYPE_CHECKING:
    from nodedb.runtime.clock import Clock

FLUSH_MS: Final = 2000
"""How long a node that stops waits for its last spans to leave."""
TEXT_MAX: Final = 2000
_HEADER: Final = "traceparent"


class TracingUnavailable(ValueError):
    """Traces are asked for, and the packages for them are not installed."""


class TraceSpan:
    """One piece of work that takes time; to be ended once."""

    __slots__ = ("_span", "_tracer", "text")

    def __init__(self, tracer: Tracer, span: Any) -> None:
        self._tracer = tracer
        self._span = span
        self.text = ""
        """Of the request, if it is one's."""

    @property
    def context(self) -> str:
        """What another node needs to make children of it."""
        return self._tracer.export(self._span)

    def child(self, name: str, attributes: dict[str, str | int]) -> TraceSpan | None:
        """Begin a part of it."""
        return self._tracer.begin(name, self._span, attributes)

    def fail(self, code: str, message: str) -> None:
        """Note how it failed, a SQLSTATE; what the message quotes is left out."""
        self._span.set_attribute("db.response.status_code", code)
        self._span.set_status(self._tracer.error_status(without_values(message)))

    def end(self) -> None:
        """Note that the work is done."""
        self._span.end(self._tracer.now_ns())


class Tracer:
    """Begins the spans of one node."""

    def __init__(self, endpoint: str, node_id: int, clock: Clock) -> None:
        """Raise TracingUnavailable without the packages."""
        try:
            from opentelemetry import trace  # noqa: PLC0415  only who wants traces has them
            from opentelemetry.exporter.otlp.proto.http.trace_exporter import (  # noqa: PLC0415
                OTLPSpanExporter,
            )
            from opentelemetry.sdk.resources import Resource  # noqa: PLC0415
            from opentelemetry.sdk.trace import TracerProvider  # noqa: PLC0415
            from opentelemetry.sdk.trace.export import BatchSpanProcessor  # noqa: PLC0415
            from opentelemetry.trace.propagation.tracecontext import (  # noqa: PLC0415
                TraceContextTextMapPropagator,
            )
        except ImportError as error:
            raise TracingUnavailable(
                "--otlp-endpoint needs packages that are not installed: pip install '.[otel]'"
            ) from error
        resource = Resource.create(
            {
                "service.name": "nodedb",
                "service.instance.id": str(node_id),
                "service.version": RELEASE,
            }
        )
        self._api = trace
        self._propagator = TraceContextTextMapPropagator()
        self._provider = TracerProvider(resource=resource, shutdown_on_exit=False)
        self._provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(endpoint=endpoint)))
        self._tracer = self._provider.get_tracer("nodedb", RELEASE)
        self._clock = clock

    def now_ns(self) -> int:
        """Return the time as spans have it."""
        return self._clock.wall_us() * 1000

    def begin_request(self, text: str, context: str) -> TraceSpan | None:
        """Begin the span of a client's request; ``context`` is that of the node it came by.

        None where it is not to be traced.
        """
        shown = without_literals(text, TEXT_MAX)
        words = shown.split(None, 1)
        name = words[0][:20].upper() if words else "empty"
        attributes: dict[str, str | int] = {
            "db.system.name": "postgresql",
            "db.operation.name": name,
            "db.query.text": shown,
        }
        parent = None
        if context:
            carried = self._propagator.extract({_HEADER: context})
            parent = self._api.get_current_span(carried)
        span = self.begin(name, parent, attributes)
        if span is not None:
            span.text = text
        return span

    def begin(self, name: str, parent: Any, attributes: dict[str, str | int]) -> TraceSpan | None:
        """Begin a span below another one, or a trace; None where it is not to be traced."""
        context = None if parent is None else self._api.set_span_in_context(parent)
        span = self._tracer.start_span(
            name, context, attributes=attributes, start_time=self.now_ns()
        )
        return TraceSpan(self, span) if span.is_recording() else None

    def export(self, span: Any) -> str:
        """Return a span's W3C ``traceparent``."""
        carrier: dict[str, str] = {}
        self._propagator.inject(carrier, self._api.set_span_in_context(span))
        return carrier[_HEADER]

    def error_status(self, message: str) -> Any:
        """Return the status of work that has failed."""
        return self._api.Status(self._api.StatusCode.ERROR, message)

    def close(self) -> None:
        """Send what is left, if the collector takes it soon.

        The SDK goes on trying for longer than it is told to. So a thread waits for it, which does
        not keep the process from ending.
        """
        flush = threading.Thread(target=self._provider.force_flush, args=(FLUSH_MS,), daemon=True)
        flush.start()
        flush.join(FLUSH_MS / 1000)
