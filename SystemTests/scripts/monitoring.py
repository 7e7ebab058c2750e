"""Metrics of two brokers, as Prometheus sees them: monitoring.py --program DMQ --directory D [--rewrite].

Checks the lag of groups against what their consumers then read, the format with promtool, docs/reference/monitoring.md, and with a
real Prometheus the queries of all dashboards and alerts. With --rewrite the table in the page is written anew.
"""

import argparse
import json
import pathlib
import re
import subprocess
import sys
import time
import urllib.parse
import urllib.request

import confluent_kafka
from confluent_kafka import admin

from brokers import ONE_REPLICA, ScriptCluster
from group_offsets import ask_coordinator, fetch_offsets
from kill import end_offset
from ports import free_port
from topic_creation import create_topics
from waiting import PATIENCE_SECONDS, wait_for

ROOT = pathlib.Path(__file__).resolve().parents[2]
TOPICS = {"orders": 1, "payments": 2}
# What $__rate_interval stands for, and the time between two scrapes.
RATE_INTERVAL, SCRAPE_INTERVAL = "5s", "1s"


def page(broker):
    with urllib.request.urlopen(f"http://{broker.bootstrap}/metrics", timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def samples(cluster, name):
    """The samples of a metric on all brokers, by the values of their labels."""
    found = {}
    for broker in cluster.brokers:
        for labels, value in re.findall(rf"^{name}(?:{{(.*)}})? (\S+)$", page(broker), re.M):
            key = tuple(re.findall(r'="([^"]*)"', labels))
            found[key] = found.get(key, 0) + float(value)
    return found


def produce(cluster, topic, count, partition=0, **settings):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "linger.ms": 5, **settings})
    if "transactional.id" in settings:
        producer.init_transactions(PATIENCE_SECONDS)
        producer.begin_transaction()
    for number in range(count):
        producer.produce(topic, b"%d" % number, partition=partition)
    assert producer.flush(PATIENCE_SECONDS) == 0
    return producer


def read(cluster, group, topic, partition, limit=None):
    """Reads what a group has not read yet, or some of it, commits, and returns how much it was."""
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": cluster.bootstrap, "group.id": group, "auto.offset.reset": "earliest",
        "enable.auto.commit": False, "enable.partition.eof": True, "isolation.level": "read_committed"})
    place = confluent_kafka.TopicPartition(topic, partition)
    committed = fetch_offsets(consumer, [place])[0].offset
    consumer.assign([confluent_kafka.TopicPartition(
        topic, partition, committed if committed >= 0 else confluent_kafka.OFFSET_BEGINNING)])
    count, last = 0, None
    while limit is None or count < limit:
        message = consumer.poll(PATIENCE_SECONDS)
        assert message is not None, f"{topic}-{partition}: no end after {count} records"
        if message.error():
            assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
            break
        count, last = count + 1, message
    if last:
        ask_coordinator(lambda: consumer.commit(message=last, asynchronous=False))
    consumer.close()
    return count


def lags(cluster, name, *keys):
    """A scrape leaves out the lags whose leaders answer too late."""
    return wait_for(f"{name} of {keys}", lambda: (found := samples(cluster, name)).keys() >= set(keys) and found)


def lag(cluster, group, topic):
    return lags(cluster, "dmq_consumer_lag_records", (group, topic))[group, topic]


def check_lag(cluster):
    """Each lag is what the group reads when it goes on, whichever broker coordinates the group or leads the partition."""
    produce(cluster, "orders", 100)
    for partition in range(2):
        produce(cluster, "payments", 30, partition)
    committed = produce(cluster, "payments", 20, 1, **{"transactional.id": "committed"})
    committed.commit_transaction()
    # A commit returns before the partition has its marker.
    reader = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "none"})
    wait_for("the marker", lambda: end_offset(reader, confluent_kafka.TopicPartition("payments", 1)) > 50)
    reader.close()
    groups = [f"group-{number}" for number in range(6)]
    for number, group in enumerate(groups):
        assert read(cluster, group, "orders", 0, 10 * number + 1) == 10 * number + 1
        assert read(cluster, group, "payments", 1) == 50
    time.sleep(1)
    seconds = lags(cluster, "dmq_consumer_lag_seconds", *((group, topic) for group in groups for topic in TOPICS))
    for number, group in enumerate(groups):
        assert lag(cluster, group, "orders") == 99 - 10 * number
        assert lag(cluster, group, "payments") == 0, "only the marker of the transaction is left"
        assert 1 <= seconds[group, "orders"] < PATIENCE_SECONDS and seconds[group, "payments"] == 0, seconds
    # Records that are aborted, or not committed yet, are none that a consumer has to read.
    produce(cluster, "payments", 5, 1, **{"transactional.id": "aborted"}).abort_transaction()
    open_one = produce(cluster, "payments", 5, 1, **{"transactional.id": "open"})
    assert lag(cluster, groups[0], "payments") == 0
    open_one.commit_transaction()
    wait_for("the committed records", lambda: lag(cluster, groups[0], "payments") == 5)
    for group in groups:
        expected = lag(cluster, group, "orders")
        assert read(cluster, group, "orders", 0) == expected
        assert lag(cluster, group, "orders") == 0
    wait_for("all lags", lambda: sum(samples(cluster, "dmq_consumer_lag_unknown_partitions").values()) == 0)
    coordinators = [samples_of(broker, "dmq_groups") for broker in cluster.brokers]
    assert all(coordinators) and sum(coordinators) == len(groups), coordinators
    received = samples(cluster, "dmq_topic_received_records_total")
    assert (received["orders",], received["payments",]) == (100, 90), received


def samples_of(broker, name):
    return float(re.search(rf"^{name} (\S+)$", page(broker), re.M)[1])


def check_format(cluster):
    for broker in cluster.brokers:
        found = subprocess.run(
            ["promtool", "check", "metrics"], input=page(broker), capture_output=True, text=True, check=False)
        assert found.returncode == 0 and not found.stdout + found.stderr, found.stdout + found.stderr


def check_page(cluster, rewrites):
    """The table of metrics in the documentation is that of the broker."""
    text = page(cluster.brokers[0])
    kinds = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    rows = [f"| `{name}` | {kinds[name]} | {meaning} |" for name, meaning in re.findall(r"^# HELP (\S+) (.*)$", text, re.M)]
    table = "\n".join(["| metric | type | meaning |", "| --- | --- | --- |", *rows])
    path = ROOT / "docs/reference/monitoring.md"
    current = path.read_text()
    updated = re.sub(
        r"(<!-- table: metrics -->\n).*(<!-- end -->)", lambda match: f"{match[1]}\n{table}\n\n{match[2]}", current,
        flags=re.S)
    if rewrites:
        path.write_text(updated)
    else:
        assert current == updated, "docs/reference/monitoring.md is not current: run the tests with DMQ_REWRITE_PAGES=1"
    return set(kinds)


def queries():
    """The queries of all dashboards and alerts, with the files that have them."""
    for path in sorted((ROOT / "packaging/grafana").glob("*.json")):
        for panel in json.loads(path.read_text())["panels"]:
            for target in panel.get("targets", []):
                text = target["expr"].replace("$__rate_interval", RATE_INTERVAL)
                yield path.name, re.sub(r"\$(job|group)\b", ".*", text)
    rules = ROOT / "packaging/prometheus/dmq-alerts.yml"
    for rule in re.split(r"^ +- alert: ", rules.read_text(), flags=re.M)[1:]:
        expression = re.search(r"^ +expr: (?:>-\n)?(.*?)\n +(?:for|labels):", rule, re.M | re.S)[1]
        # An alert has a result only while it fires: what it compares is to have one always.
        yield rules.name, re.sub(r" (==|<|>) [0-9.]+$", "", " ".join(expression.split()))


def check_queries(cluster, directory, metrics):
    for file, query in queries():
        for name in re.findall(r"\bdmq_\w+", query):
            assert re.sub("_(bucket|sum|count)$", "", name) in metrics, f"{file}: there is no {name}: {query}"
    port = free_port()
    targets = [broker.bootstrap for broker in cluster.brokers]
    configuration = pathlib.Path(directory) / "prometheus.yml"
    text = (ROOT / "packaging/prometheus/prometheus.yml").read_text()
    text = text.replace("15s", SCRAPE_INTERVAL).replace('["127.0.0.1:9092"]', json.dumps(targets))
    configuration.write_text(text.replace("dmq-alerts.yml", str(ROOT / "packaging/prometheus/dmq-alerts.yml")))
    found = subprocess.run(["promtool", "check", "config", configuration], capture_output=True, text=True, check=False)
    assert found.returncode == 0, found.stdout + found.stderr
    with open(pathlib.Path(directory) / "prometheus.log", "w") as log, subprocess.Popen(
            ["prometheus", f"--config.file={configuration}", f"--storage.tsdb.path={directory}/prometheus",
             f"--web.listen-address=127.0.0.1:{port}"], stdout=log, stderr=log) as server:
        try:
            ask_all(f"http://127.0.0.1:{port}/api/v1/query?query=", len(targets))
        finally:
            server.terminate()


def ask_all(address, count):
    def ask(query):
        try:
            with urllib.request.urlopen(address + urllib.parse.quote(query), timeout=PATIENCE_SECONDS) as answer:
                return json.load(answer)["data"]["result"]
        except urllib.error.HTTPError as error:
            # While it starts.
            if error.code == 503:
                return []
            raise AssertionError(f"{query}: {error.read().decode()}") from error
        except OSError:
            return []

    rates = f"rate(dmq_requests_total{{lane='0'}}[{RATE_INTERVAL}])"
    wait_for("two scrapes of each broker", lambda: len(ask(rates)) == count)
    for file, query in queries():
        # A scrape that takes too long leaves no samples until the next one.
        wait_for(f"{file}: data for {query}", lambda: ask(query) or "dmq_remote_" in query)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--rewrite", action="store_true")
    options = parser.parse_args()
    settings = [
        "dmq.lanes=2", "broker.rack=a", f"ssl.keystore.location={ROOT}/SystemTests/keystores/node.jks",
        "ssl.key.password=key-secret", "dmq.broker.silence.timeout.ms=0", *ONE_REPLICA]
    cluster = ScriptCluster(options.program, options.directory, settings, 2, starts=False)
    for broker in cluster.brokers:
        broker.settings["listeners"] = f"PLAINTEXT://{broker.bootstrap},SSL://127.0.0.1:0"
    cluster.start_all()
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    for name, replicas in TOPICS.items():
        create_topics(client, admin.NewTopic(name, 2, replicas))
    check_lag(cluster)
    subprocess.run(
        [options.program, "group", "reset-offsets", "workers", "--share", "-t", "orders", "--to-latest", "--execute",
         "-b", cluster.bootstrap], check=True)
    subprocess.run(
        [options.program, "consume", "orders", "--share", "workers", "--exit", "-b", cluster.bootstrap], check=True)
    check_format(cluster)
    metrics = check_page(cluster, options.rewrite)
    check_queries(cluster, options.directory, metrics)
    assert cluster.stop_all() == 0
    return 0


if __name__ == "__main__":
    sys.exit(main())
