"""Three brokers in three racks: replicas.py --program DMQ --directory D.

Checks with confluent-kafka and over REST that consumers read from the replica in their rack (KIP-392), that every broker
takes and returns records over REST, that records are deleted on all replicas before DeleteRecords is answered, that
replicas which are not in sync are reported, that their replication keeps to its throttle, and that high watermarks
survive a restart. Prints what was measured.
"""

import argparse
import json
import os
import struct
import subprocess
import sys
import time
import urllib.request

import confluent_kafka
from confluent_kafka import admin

import frames
from brokers import KEEP_LEADERS, ONE_REPLICA, ScriptCluster
from topic_creation import create_topics
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "near"
SETTINGS = [
    "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "replica.high.watermark.checkpoint.interval.ms=200", *KEEP_LEADERS, *ONE_REPLICA]
RATE = 2_000_000
DELETE_RECORDS = 21
RECORD, RECORDS = b"x" * 10_000, 1200


def say(text):
    print(text, flush=True)


def read(broker, path):
    with urllib.request.urlopen(f"http://{broker.bootstrap}{path}", timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def metric(broker, name, *labels):
    """The sum of a metric's samples that have all `labels`."""
    lines = [line for line in read(broker, "/metrics").splitlines() if all(label in line for label in labels)]
    return sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith((name + " ", name + "{")))


def status(broker):
    return json.loads(read(broker, f"/api/v1/storage/replication/status?topic={TOPIC}"))


def command(program, broker, *words):
    environment = dict(os.environ, DMQ_BOOTSTRAP=broker.bootstrap)
    found = subprocess.run([program, *words], env=environment, capture_output=True, text=True, check=False)
    return found.returncode, found.stdout + found.stderr


def produce(cluster, values):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "linger.ms": 5})
    errors = []
    for value in values:
        producer.produce(TOPIC, value, partition=0, on_delivery=lambda error, _: error and errors.append(error))
        producer.poll(0)
    assert producer.flush(PATIENCE_SECONDS) == 0 and not errors, errors[:3]


class Reader:
    """A consumer in a rack, which knows from which broker it reads."""

    def __init__(self, cluster, rack):
        self.broker = None
        self.consumer = confluent_kafka.Consumer({
            "bootstrap.servers": cluster.bootstrap, "group.id": f"readers-{rack}", "client.rack": rack,
            "enable.auto.commit": False, "statistics.interval.ms": 100, "stats_cb": self.note})
        self.consumer.assign([confluent_kafka.TopicPartition(TOPIC, 0, confluent_kafka.OFFSET_BEGINNING)])

    def note(self, text):
        partitions = json.loads(text)["topics"].get(TOPIC, {}).get("partitions", {})
        self.broker = partitions.get("0", {}).get("broker", self.broker)

    def take(self, count):
        deadline = time.monotonic() + PATIENCE_SECONDS
        values = []
        while len(values) < count:
            assert time.monotonic() < deadline, f"{len(values)} of {count} records"
            message = self.consumer.poll(0.2)
            if message is not None:
                assert message.error() is None, message.error()
                values.append(message.value())
        return values

    def reads_from(self, broker):
        self.consumer.poll(0.05)
        return self.broker == broker


def check_nearest(cluster):
    values = [b"%d" % number for number in range(2000)]
    produce(cluster, values)
    # In-sync followers are there for consumers. Without a replica in its rack a consumer stays with the leader.
    for rack, broker in (("rack-2", 2), ("rack-3", 3), ("rack-1", 1), ("rack-9", 1)):
        reader = Reader(cluster, rack)
        assert reader.take(len(values)) == values, f"{rack} has read other records"
        wait_for(f"{rack} to read from broker {broker}", lambda: reader.reads_from(broker))
        began = time.monotonic()
        produce(cluster, [rack.encode()])
        assert reader.take(1) == [rack.encode()]
        say(f"{rack} reads from broker {broker}; a new record came after {1000 * (time.monotonic() - began):.0f} ms")
        values.append(rack.encode())
        reader.consumer.close()


def check_rest(cluster):
    """Every broker takes and returns records of every partition, whichever leads it."""
    path = f"/api/v1/storage/topics/{TOPIC}/partitions/0"
    for broker in cluster.brokers:
        body = json.dumps({"records": [{"value": broker.bootstrap}]}).encode()
        request = urllib.request.Request(
            f"http://{broker.bootstrap}{path}", body, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
            offset = json.loads(answer.read())["offset"]
        for reader in cluster.brokers:
            found = json.loads(read(reader, f"{path}?offset={offset}&waitMs=30000"))
            assert [record["value"] for record in found["records"]] == [broker.bootstrap], found
            end = json.loads(read(reader, f"{path}?timestamp=99999999999999"))
            assert end["nextOffset"] == offset + 1, end


def delete(cluster, offset):
    """Returns the low watermark."""
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    place = confluent_kafka.TopicPartition(TOPIC, 0, offset)
    return client.delete_records([place], request_timeout=90, operation_timeout=60)[place].result().low_watermark


def check_deletion(cluster):
    began = time.monotonic()
    assert delete(cluster, 500) == 500
    say(f"records deleted on three replicas after {1000 * (time.monotonic() - began):.0f} ms")
    with cluster.brokers[2].paused():
        # librdkafka might ask the paused broker for the leader, and wait until that broker is fenced.
        body = struct.pack(">i", 1) + frames.text_field(TOPIC) + struct.pack(">iiqi", 1, 0, 600, 500)
        code, = struct.unpack(">h", frames.request(cluster.brokers[0].bootstrap, DELETE_RECORDS, 0, body)[-2:])
    assert code == confluent_kafka.KafkaError.REQUEST_TIMED_OUT, code
    assert delete(cluster, 600) == 600


def check_reports(program, cluster):
    """Broker 3 is down."""
    first = cluster.brokers[0]
    wait_for("a replica that is not in sync", lambda: metric(first, "dmq_under_replicated_partitions") == 1)
    assert metric(first, "dmq_at_min_isr_partitions") >= 1
    for broker in cluster.brokers[:2]:
        wait_for("the metadata", lambda broker=broker: status(broker)["underReplicatedPartitions"] == 1)
        assert status(broker)["atMinIsrPartitions"] == 1
    code, text = command(program, first, "cluster", "health")
    assert code == 1 and f"{TOPIC}-0 is not in sync on broker 3; after another failure" in text, text
    say(text.strip())
    code, text = command(program, first, "topic", "describe", TOPIC)
    assert code == 0 and "under-replicated, at min ISR" in text, text


def check_lag(leader, missing):
    """Broker 3 is down, and lacks so many records."""
    labels = (f'topic="{TOPIC}"', 'replica="3"')
    wait_for("the lag in records", lambda: metric(leader, "dmq_replica_lag_records", *labels) == missing)
    assert metric(leader, "dmq_replica_lag_seconds", *labels) > 0


def check_high_watermark(cluster):
    """It is written while the brokers run, so that it survives SIGKILL."""
    path = f"/api/v1/storage/topics/{TOPIC}/partitions/0?timestamp=99999999999999"

    def end():
        try:
            return json.loads(read(cluster.brokers[0], path))["nextOffset"]
        except OSError:
            return None

    def is_written(number):
        with open(cluster.data(number) / "replication-offset-checkpoint", encoding="utf-8") as file:
            return f"{TOPIC} 0 {before}" in file.read().splitlines()

    before = end()
    wait_for("the checkpoints", lambda: all(is_written(number) for number in (1, 2, 3)))
    cluster.crash()
    assert wait_for("a leader", end) == before


def set_rate(program, cluster, rate):
    code, text = command(
        program, cluster.brokers[0], "config", "set", "--broker", "1", f"leader.replication.throttled.rate={rate}")
    assert code == 0, text


def check_throttle(program, cluster):
    last = cluster.brokers[2]
    last.kill()
    check_reports(program, cluster)
    set_rate(program, cluster, RATE)
    produce(cluster, [RECORD] * RECORDS)
    check_lag(cluster.brokers[0], RECORDS)
    lags = []

    def is_back():
        found = status(cluster.brokers[0])["partitions"][0]
        lags.extend(f["missingRecords"] for f in found["followers"] if f["broker"] == 3 and f["missingRecords"])
        return 3 in found["isr"]

    assert not is_back()
    began = time.monotonic()
    last.start()
    wait_for("broker 3 to be in sync", is_back)
    seconds, byte_count = time.monotonic() - began, len(RECORD) * RECORDS
    say(f"{byte_count / 1e6:.0f} MB in {seconds:.1f} s at {RATE / 1e6:.0f} MB/s; lags seen: {lags[:1]} to {lags[-1:]}")
    # A second's worth may come at once, and the last answer is not waited for.
    assert seconds > (byte_count - 3 * RATE) / RATE, "the throttle was not kept to"
    assert lags and max(lags) <= RECORDS + 10
    # Replicas that are in sync are not throttled: at this rate they would need hours.
    set_rate(program, cluster, 1000)
    produce(cluster, [RECORD] * RECORDS)
    assert len(status(cluster.brokers[0])["partitions"][0]["isr"]) == 3


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    arguments = parser.parse_args()
    cluster = ScriptCluster(arguments.program, arguments.directory, SETTINGS, 3, starts=False)
    for broker in cluster.brokers:
        broker.settings["broker.rack"] = f"rack-{broker.number}"
    cluster.start_all()
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    topic = admin.NewTopic(TOPIC, num_partitions=1, replica_assignment=[[1, 2, 3]], config={
        "min.insync.replicas": "2", "leader.replication.throttled.replicas": "*"})
    create_topics(client, topic)
    cluster.catch_up()
    check_nearest(cluster)
    check_rest(cluster)
    check_deletion(cluster)
    check_throttle(arguments.program, cluster)
    check_high_watermark(cluster)
    return cluster.stop_all()


if __name__ == "__main__":
    sys.exit(main())
