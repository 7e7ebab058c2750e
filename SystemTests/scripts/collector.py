"""A receiver for OTLP/HTTP on the loopback interface, which decodes with OpenTelemetry's own definitions."""

import http.server
import ssl
import threading

from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest


def attributes(owner):
    found = {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in owner.attributes}
    assert len(found) == len(owner.attributes), f"a key is there twice: {owner.attributes}"
    return found


class Collector:
    def __init__(self, certificate=None):
        """With the paths of a certificate and its key it speaks TLS."""
        self.spans = []
        # Pairs of the attributes of a resource and its metrics by name.
        self.metrics = []
        self.headers = None
        self.faults = []
        # Pairs of status and body for the next requests with spans, and the spans of these requests.
        self.refusals, self.refused = [], []
        # Requests get no response while it is cleared.
        self.responding = threading.Event()
        self.responding.set()
        self.is_holding = False
        collector = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                content = self.rfile.read(int(self.headers["Content-Length"]))
                collector.headers = self.headers
                collector.is_holding = not collector.responding.is_set()
                collector.responding.wait()
                try:
                    status, body = collector.take(self.path, content)
                except Exception as error:
                    collector.faults.append(repr(error))
                    status, body = 400, b""
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def take(self, path, content):
        kind = {"/v1/traces": ExportTraceServiceRequest, "/v1/metrics": ExportMetricsServiceRequest}[path]
        request = kind.FromString(content)
        size = request.ByteSize()
        request.DiscardUnknownFields()
        assert request.ByteSize() == size, "a field has a wrong number or type"
        if kind is ExportMetricsServiceRequest:
            for one in request.resource_metrics:
                metrics = {metric.name: metric for scope in one.scope_metrics for metric in scope.metrics}
                self.metrics.append((attributes(one.resource), metrics))
            return 200, b""
        assert all(attributes(one.resource)["service.name"] == "dmq" for one in request.resource_spans)
        spans = [span for one in request.resource_spans for scope in one.scope_spans for span in scope.spans]
        if self.refusals:
            self.refused.append(spans)
            return self.refusals.pop(0)
        self.spans += spans
        return 200, b""
