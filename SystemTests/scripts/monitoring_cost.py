"""Measures the CPU time that a broker spends on being watched. The exit status is 1 if a figure is above its limit."""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time

import confluent_kafka
from confluent_kafka import admin

from brokers import ONE_REPLICA, ScriptCluster
from browser import Browser
from console import Person
from group_offsets import commit_offsets
from monitoring import page, samples
from waiting import PATIENCE_SECONDS

SCRAPE_MILLISECONDS, TAIL_PERCENT, RECORDS_PER_SECOND = 50, 10, 10_000


def cpu_seconds(broker):
    # The clock that clock_getcpuclockid(3) returns: /proc counts in steps of 10 ms.
    return time.clock_gettime(~broker.process.pid << 3 | 2)


def create(cluster, names, partitions):
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    for name in names:
        client.create_topics([admin.NewTopic(name, partitions, len(cluster.brokers))])[name].result(PATIENCE_SECONDS)


def scrape(cluster):
    """1,000 topics of 10 partitions, each with a replica on every broker."""
    def measure(what):
        found = []
        for broker in cluster.brokers:
            times = []
            for _ in range(21):
                before = cpu_seconds(broker)
                lines = page(broker).count("\n")
                times.append((cpu_seconds(broker) - before) * 1000)
            found.append((statistics.median(times), times[0], lines))
        print("{}: median {:.1f} ms, first {:.1f} ms, {} lines".format(what, *max(found)), flush=True)
        return max(found)[0] < SCRAPE_MILLISECONDS

    names = [f"topic-{number}" for number in range(1000)]
    create(cluster, names, 10)
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap})
    for name in names:
        for number in range(30):
            producer.produce(name, b"x" * 100, partition=number % 10)
    assert producer.flush(PATIENCE_SECONDS) == 0
    results = [measure("no group")]
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "all"})
    for name in names:
        offsets = [confluent_kafka.TopicPartition(name, partition, 1) for partition in range(10)]
        commit_offsets(consumer, offsets)
    results.append(measure("a group that lags in every partition"))
    assert sum(samples(cluster, "dmq_consumer_lag_records").values()) == 20_000
    return all(results)


def tail(cluster):
    """Chromium shows a topic of 3 partitions that gets 10,000 JSON records of 200 bytes a second."""
    def http_requests():
        return samples(cluster, "dmq_http_requests_total")[()]

    def measure(what, seconds=20):
        requests, before, start, count = http_requests(), cpu_seconds(broker), time.monotonic(), 0
        while (passed := time.monotonic() - start) < seconds:
            while count < passed * RECORDS_PER_SECOND:
                producer.produce("events", value, f"key-{count}")
                count += 1
            producer.poll(0)
            time.sleep(0.01)
        assert producer.flush(PATIENCE_SECONDS) == 0
        percent = (cpu_seconds(broker) - before) / passed * 100
        requests = http_requests() - requests - 1
        print(f"{what}: {percent:.1f} % of a core, {requests:.0f} HTTP requests, {count / passed:.0f} records/s", flush=True)
        return percent, requests

    broker = cluster.brokers[0]
    create(cluster, ["events"], 3)
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap})
    value = json.dumps({"text": "x" * 188})
    alone, _ = measure("the producer alone")
    with Browser() as browser:
        person = Person(browser, broker.bootstrap)
        browser.open(f"http://{broker.bootstrap}/#/topics/events/records")
        person.click("Live tail")
        plain, _ = measure("with the live tail")
        browser.key("/")
        browser.type("777")
        filtered, _ = measure("with a live tail that searches all keys")
        person.browser.wait("/key-\\d*777/.test(document.querySelector('tbody tr')?.innerText)")
        browser.open("about:blank")
        time.sleep(1)
        _, requests = measure("with the page closed")
    return max(plain, filtered) - alone < TAIL_PERCENT and requests == 0


def main():
    parser = argparse.ArgumentParser(prog="tools/monitoring-cost", description=__doc__)
    parser.add_argument("what", choices=["scrape", "tail"])
    parser.add_argument("--program", default=".build/release/dmq")
    parser.add_argument("--brokers", type=int, default=1)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        settings = ["dmq.log.level=error", *ONE_REPLICA]
        cluster = ScriptCluster(os.path.abspath(options.program), directory, settings, options.brokers)
        try:
            return 0 if {"scrape": scrape, "tail": tail}[options.what](cluster) else 1
        finally:
            cluster.kill_all()


if __name__ == "__main__":
    sys.exit(main())
