"""Metrics, spans and the metrics of librdkafka, as a collector gets them: telemetry.py --program DMQ --directory D."""

import argparse
import json
import os
import pathlib
import socket
import struct
import subprocess
import time

import confluent_kafka
from confluent_kafka import admin

from brokers import ScriptCluster
from collector import Collector, attributes
from console import text_field
from issuer import openssl
from monitoring import page, produce, read, samples
from ports import free_port
from waiting import PATIENCE_SECONDS, wait_for

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def start(options, name, settings):
    return ScriptCluster(options.program, f"{options.directory}/{name}", ["dmq.lanes=2", *settings])


def producer(cluster, name, **settings):
    return confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "client.id": name, **settings})


def write_traced(client, topic, count):
    """Returns the trace and span IDs of the records."""
    parents = {(os.urandom(16), os.urandom(8)) for _ in range(count)}
    for trace, span in parents:
        client.produce(topic, b"x" * 100, partition=0, headers={"traceparent": f"00-{trace.hex()}-{span.hex()}-01"})
    client.produce(topic, b"x", partition=0, headers={"traceparent": "00-invalid"})
    assert client.flush(PATIENCE_SECONDS) == 0
    return parents


def spans(collector, name, topic):
    return [span for span in collector.spans
            if span.name == name and attributes(span).get("messaging.destination.name") == topic]


def links(found):
    return {(link.trace_id, link.span_id) for span in found for link in span.links}


def check_spans(cluster, collector):
    began = time.time_ns()
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    topics = [admin.NewTopic(name, 1) for name in ("orders", "many")]
    for done in client.create_topics([*topics, admin.NewTopic("tiny", 1, config={"max.message.bytes": "20"})]).values():
        done.result(PATIENCE_SECONDS)
    parents = set()
    for codec in CODECS:
        parents |= write_traced(producer(cluster, codec, **{"compression.type": codec}), "orders", 9)
    assert read(cluster, "billing", "orders", 0) == 50
    for name in ("Produce", "Fetch"):
        wait_for(f"the links of {name}", lambda: links(spans(collector, name, "orders")) == parents)
    written = spans(collector, "Produce", "orders")
    assert {attributes(span)["messaging.client.id"] for span in written} == set(CODECS)
    for span in written:
        assert (len(span.trace_id), len(span.span_id), span.kind) == (16, 8, span.SPAN_KIND_SERVER), span
        assert began - 10**9 < span.start_time_unix_nano < span.end_time_unix_nano < time.time_ns() + 10**9, span
        assert attributes(span)["client.address"] == "127.0.0.1" and not span.HasField("status"), span
    write_traced(producer(cluster, "many", **{"linger.ms": 100}), "many", 1000)
    wait_for("a span with the most links", lambda: max(len(span.links) for span in collector.spans) == 128)
    produce(cluster, "tiny", 1)
    failed = wait_for("the span of a refused request", lambda: spans(collector, "Produce", "tiny"))[0]
    assert failed.status.code == failed.status.STATUS_CODE_ERROR
    assert attributes(failed)["error.type"] == "MESSAGE_TOO_LARGE", failed
    assert collector.headers["Authorization"] == "Basic YTpiYw==" and collector.headers["X-Tenant"] == "7"
    assert collector.headers["Content-Type"] == "application/x-protobuf"


def check_metrics(cluster, collector):
    """They are those that Prometheus gets."""
    now = time.time_ns()

    def newer():
        return [metrics for _, metrics in collector.metrics
                if metrics["dmq_build_info"].gauge.data_points[0].time_unix_nano > now]

    # The first may have been collected before it got its time.
    metrics = wait_for("new metrics", lambda: newer()[1:])[0]
    text = page(cluster.brokers[0])
    for name, metric in metrics.items():
        kind = metric.WhichOneof("data").replace("sum", "counter")
        assert f"# HELP {name} {metric.description}\n# TYPE {name} {kind}\n" in text, metric
    received = metrics["dmq_topic_received_records_total"].sum
    assert received.is_monotonic and received.aggregation_temporality == 2
    assert {attributes(point)["topic"]: point.as_int for point in received.data_points}["orders"] == 50
    start_time = metrics["dmq_start_time_seconds"].gauge.data_points[0].as_double
    assert abs(received.data_points[0].start_time_unix_nano / 1e9 - start_time) < 0.01
    assert (metrics["dmq_request_seconds"].unit, metrics["dmq_sent_bytes_total"].unit) == ("s", "By")
    times, = (one for one in metrics["dmq_request_seconds"].histogram.data_points if attributes(one)["api"] == "Produce")
    buckets = {float(bound): count for (api, bound), count in samples(cluster, "dmq_request_seconds_bucket").items()
               if api == "Produce"}
    bounds = [*times.explicit_bounds, float("inf")]
    assert {bound: sum(times.bucket_counts[:index + 1]) for index, bound in enumerate(bounds)} == buckets
    assert (times.count, times.sum) == (buckets[bounds[-1]], samples(cluster, "dmq_request_seconds_sum")["Produce",])


def check_clients(options, cluster, collector):
    def config(*words):
        return subprocess.run([options.program, "config", *words, "--bootstrap", cluster.bootstrap],
                              check=True, stdout=subprocess.PIPE, text=True).stdout

    def pushes(prefix):
        return [resource for resource, metrics in collector.metrics
                if metrics and all(name.startswith(prefix) for name in metrics)]

    first, second = "org.apache.kafka.producer.connection.", "org.apache.kafka.producer.record."
    match = "client_id=shop-\\d+,client_software_name=confluent.*"
    config("set", "--client-metrics", "shop", f"metrics={first}", "interval.ms=200ms", f"match={match}")
    assert json.loads(config("subscriptions", "--json")) == {
        "name": "shop", "metrics": first, "interval.ms": "200", "match": match}
    clients = [producer(cluster, name) for name in ("other", "shop-1")]
    for client in clients:
        write_traced(client, "orders", 1)
    resource = wait_for("two pushes", lambda: pushes(first)[1:])[0]
    assert resource.items() >= {
        "client_id": "shop-1", "client_software_name": "confluent-kafka-python", "client_source_address": "127.0.0.1",
        "principal": "User:ANONYMOUS", "node_id": "1"}.items(), resource
    config("set", "--client-metrics", "shop", f"metrics={second}")
    assert config("get", "--client-metrics", "shop", "metrics") == second + "\n"
    changed = wait_for("the metrics of the changed subscription", lambda: pushes(second))[0]
    assert changed["client_instance_id"] == resource["client_instance_id"]
    assert {resource["client_id"] for resource in pushes("org.")} == {"shop-1"}
    config("set", "--client-metrics", "shop", "metrics=", "interval.ms=", "match=")
    assert config("subscriptions", "--json") == ""


def check_refusals(cluster, collector):
    """Spans are sent again after 503, and not after 400."""
    client = producer(cluster, "refused")
    for status in (400, 503):
        collector.refusals.append((status, b"\x12\x07no room"))
        write_traced(client, "orders", 1)
        wait_for("a refusal", lambda: not collector.refusals)
    dropped, repeated = collector.refused
    wait_for("another attempt", lambda: repeated[0] in collector.spans)
    assert dropped[0] not in collector.spans
    assert samples(cluster, "dmq_otlp_items_total")["traces", "dropped"] == len(dropped)
    assert "status 400: no room" in cluster.log(1)


def check_stall(cluster, collector):
    """Clients are served while the collector does not respond, and the queue does not grow for ever."""
    def dropped():
        return samples(cluster, "dmq_otlp_items_total")["traces", "dropped"]

    def overflows():
        # Metadata requests for no topics; the long client ID makes their spans large.
        frame = struct.pack(">hhi", 3, 1, 0) + text_field(name) + bytes(4)
        with socket.create_connection(("127.0.0.1", cluster.brokers[0].port), PATIENCE_SECONDS) as peer:
            peer.sendall((struct.pack(">i", len(frame)) + frame) * 500)
            responses = peer.makefile("rb")
            for _ in range(500):
                responses.read(struct.unpack(">i", responses.read(4))[0])
        return dropped() > before

    name = "x" * 256
    before = dropped()
    collector.responding.clear()
    wait_for("a request that waits", lambda: collector.is_holding)
    wait_for("dropped spans", overflows)
    collector.responding.set()
    wait_for("the queued spans", lambda: any(attributes(span)["messaging.client.id"] == name for span in collector.spans))


def check_without_collector(options):
    for name, settings in (("off", []), ("absent", [f"dmq.otlp.endpoint=http://127.0.0.1:{free_port()}"])):
        cluster = start(options, name, [*settings, "dmq.otlp.traces.sample.ratio=1"])
        produce(cluster, "orders", 10)
        if settings:
            wait_for("the warning", lambda: "OTLP export failed" in cluster.log(1))
        libraries = pathlib.Path(f"/proc/{cluster.brokers[0].process.pid}/maps").read_text()
        assert ("libcurl" in libraries) == bool(settings)
        assert cluster.stop_all() == 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    options = parser.parse_args()
    os.makedirs(options.directory)
    certificate, key = f"{options.directory}/certificate.pem", f"{options.directory}/key.pem"
    openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=collector", "-addext",
            "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key)
    collector = Collector((certificate, key))
    cluster = start(options, "on", [
        f"dmq.otlp.endpoint={collector.url}/", f"dmq.otlp.ca.location={certificate}", "dmq.otlp.timeout.ms=10m",
        "dmq.otlp.headers=Authorization=Basic YTpiYw==, X-Tenant=7", "dmq.otlp.metrics.interval.ms=300",
        "dmq.otlp.traces.sample.ratio=1"])
    try:
        check_spans(cluster, collector)
        check_metrics(cluster, collector)
        check_clients(options, cluster, collector)
        check_refusals(cluster, collector)
        check_stall(cluster, collector)
    finally:
        assert not collector.faults, collector.faults
    assert cluster.stop_all() == 0
    check_without_collector(options)


if __name__ == "__main__":
    main()
