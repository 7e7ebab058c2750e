"""Faults of `dmq chaos` in a cluster of `dmq up`, under an idempotent librdkafka producer with acks=all.

    chaos.py FAULT... --program DMQ --directory DIRECTORY [--set KEY=VALUE]... [--seconds SECONDS]

Each fault strikes the active controller, then a node that is not (with --both). While it lasts, other nodes
must lead and every partition must take records. The log, health, REST and metrics must name a troubled disk.
Afterwards the leaders must return, and every acknowledged record must be there once.

The fault `none` saturates processors and disk with clients for SECONDS instead: no leader may move.
"""

import argparse
import atexit
import json
import subprocess
import threading
import time
import urllib.request
from collections import Counter
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from ports import free_port, reserve
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "events"
PARTITION_COUNT = 6
NODES = (1, 2, 3)

# The arguments of dmq chaos, the trouble in REST, and what the log and health say.
FAULTS = {
    "full": (["fill-disk"], "FULL", "less free space than its reserve", "is full"),
    "slow": (["slow-disk"], "SLOW", "log directory is slow", "is slow"),
    "stall": (["stall-disk"], "SLOW", "log directory is slow", "is slow"),
    "hang": (["hang-disk"], "HANGING", "log directory hangs", "hangs"),
    # The lanes are blocked, so only the log can tell.
    "freeze": (["hang-disk", "--writes"], None, "log directory hangs", None),
    "cut": (["cut", "--incoming"], None, None, None),
}


def timed(what, condition):
    """Waits for the condition, and prints how long that took."""
    start = time.monotonic()
    found = wait_for(what, condition, pause=0.25)
    print(f"{time.monotonic() - start:5.1f} s: {what}")
    return found


class Cluster:
    def __init__(self, program, directory, settings):
        self.program, self.directory = program, directory
        self.port = free_port()
        while not (reserve(self.port + 1) and reserve(self.port + 2)):
            self.port = free_port()
        self.bootstrap = ",".join(self.address(node) for node in NODES)
        command = [program, "up", "3", "--dir", directory, "--port", str(self.port)]
        for setting in settings:
            command += ["--set", setting]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE)
        atexit.register(end, self.process)
        assert b"a cluster of 3" in self.process.stdout.readline(), "the cluster does not start"

    def address(self, node):
        return f"127.0.0.1:{self.port + node - 1}"

    def dmq(self, *arguments, via=1):
        command = [self.program, *arguments, "-b", self.address(via)]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def get(self, node, path):
        with urllib.request.urlopen(f"http://{self.address(node)}{path}", timeout=60) as response:
            return response.read().decode()

    def overview(self, node):
        return json.loads(self.get(node, "/api/v1/overview"))

    def log(self, node):
        return (self.directory / f"node-{node}.log").read_text()

    def partitions(self, via, topic=TOPIC):
        """The leader and the in-sync replicas of each partition, as one node knows them."""
        found = json.loads(self.get(via, f"/api/v1/metadata/topics/{topic}"))["partitions"]
        return [(partition["leader"], sorted(partition["isr"])) for partition in found]

    def settled_leaders(self):
        """None until all replicas are in sync, and the preferred ones lead."""
        found = json.loads(self.get(1, f"/api/v1/metadata/topics/{TOPIC}"))["partitions"]
        is_settled = all(one["leader"] == one["replicas"][0] and len(one["isr"]) == 3 for one in found)
        return [one["leader"] for one in found] if is_settled else None

    def create(self, topic, *options):
        count = str(PARTITION_COUNT)
        created = self.dmq("topic", "create", topic, "--partitions", count, "--replicas", "3", *options)
        assert created.returncode == 0, created.stderr
        timed("node 1 knows the topic", lambda: f'"{topic}"' in self.get(1, "/api/v1/metadata/topics"))


def end(process):
    process.terminate()
    process.wait()


class Writer(threading.Thread):
    def __init__(self, bootstrap):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
        self.acknowledged = []
        self.errors = []
        self.round = 0
        # The last round that each partition has acknowledged.
        self.progress = [-1] * PARTITION_COUNT
        self.ending = threading.Event()

    def run(self):
        while not self.ending.wait(0.1):
            for partition in range(PARTITION_COUNT):
                value = f"{self.round} {partition}"
                self.producer.produce(TOPIC, value, partition=partition, on_delivery=self.note)
            self.round += 1
            self.producer.poll(0)
        self.producer.flush(PATIENCE_SECONDS)

    def note(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.append(message.value())
            self.progress[message.partition()] = int(message.value().split()[0])

    def wait_for_new_records(self):
        first = self.round + 1
        timed("all partitions take records", lambda: min(self.progress) >= first)


def check_reports(cluster, node, other, trouble, problem):
    path = str(cluster.directory / f"node-{node}")

    def troubles():
        return {
            one["path"]: one["trouble"] for one in cluster.overview(other)["directories"] if one["trouble"]
        }

    timed("REST names the disk", lambda: troubles() == {path: trouble})
    line = f"log directory {path} of broker {node} {problem}"
    timed("health names the disk", lambda: line in cluster.dmq("cluster", "health", via=other).stdout)
    timed(
        "log-dirs names the cause",
        lambda: f", {trouble.lower()}:" in cluster.dmq("log-dirs", via=other).stdout,
    )
    metric = f'dmq_log_directory_{trouble.lower()}{{path="{path}"}} 1'
    timed("a metric names the disk", lambda: metric in cluster.get(node, "/metrics"))


def check_fault(cluster, writer, name, strikes_controller):
    arguments, trouble, event, problem = FAULTS[name]
    before = timed("the preferred leaders", cluster.settled_leaders)
    assert set(before) == set(NODES), before
    controller = timed("a controller", lambda: max(cluster.overview(1)["controllerId"], 0))
    node = controller if strikes_controller else controller % 3 + 1
    other = node % 3 + 1
    others = sorted(set(NODES) - {node})
    logged = len(cluster.log(node))
    command = [cluster.program, "chaos", *arguments, str(node), "--for", "1h", "--dir", cluster.directory]
    print(f"{name} on node {node}, the controller is {controller}")
    chaos = subprocess.Popen(command)
    atexit.register(end, chaos)

    timed("other nodes lead", lambda: all(leader in others for leader, _ in cluster.partitions(other)))
    if event:
        timed(
            "the replicas leave", lambda: all(in_sync == others for _, in_sync in cluster.partitions(other))
        )
        timed(
            "the log names the disk",
            lambda: any(
                event in line and f"node-{node}" in line for line in cluster.log(node)[logged:].splitlines()
            ),
        )
    writer.wait_for_new_records()
    if trouble:
        check_reports(cluster, node, other, trouble, problem)
        timed("another controller", lambda: cluster.overview(other)["controllerId"] in others)
        assert [in_sync for _, in_sync in cluster.partitions(other)] == [others] * PARTITION_COUNT

    end(chaos)
    timed("the leaders return", lambda: cluster.settled_leaders() == before)
    timed("health", lambda: cluster.dmq("cluster", "health").returncode == 0)
    if event:
        recovery = "has free space again" if name == "full" else "has recovered"
        timed("the log says so", lambda: recovery in cluster.log(node)[logged:])
    writer.wait_for_new_records()


def check_records(cluster, writer):
    writer.ending.set()
    writer.join()
    assert not writer.errors, writer.errors[:3]
    assert len(writer.acknowledged) == writer.round * PARTITION_COUNT
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": "unused",
            "enable.partition.eof": True,
            "enable.auto.commit": False,
        }
    )
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(PARTITION_COUNT)])
    found, ended = Counter(), set()
    while len(ended) < PARTITION_COUNT:
        message = consumer.poll(PATIENCE_SECONDS)
        assert message is not None, "the consumer does not reach the end"
        if not message.error():
            found[message.value()] += 1
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
    consumer.close()
    assert found == Counter(writer.acknowledged), "records are lost or repeated"


def check_saturation(cluster, seconds):
    topics = {"synced": [], "cached": ["--config", "dmq.ack.durability=page-cache"]}
    for topic, options in topics.items():
        cluster.create(
            topic, "--config", "retention.bytes=134217728", "--config", "segment.bytes=67108864", *options
        )
    for topic in topics:
        lines = subprocess.Popen(["yes", "x" * 10_000], stdout=subprocess.PIPE)
        atexit.register(end, lines)
        load = subprocess.Popen(
            ["kcat", "-P", "-q", "-b", cluster.bootstrap, "-t", topic], stdin=lines.stdout
        )
        atexit.register(load.kill)
    time.sleep(seconds)
    for node in NODES:
        alarms = [
            line
            for line in cluster.log(node).splitlines()
            if any(event in line for event in ("directory is slow", "directory hangs", "broker demoted"))
        ]
        assert not alarms, alarms[:3]
    for topic in topics:
        found = json.loads(cluster.get(1, f"/api/v1/metadata/topics/{topic}"))["partitions"]
        assert [partition["leaderEpoch"] for partition in found] == [0] * PARTITION_COUNT, found
    print(cluster.dmq("log-dirs").stdout)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("faults", nargs="+", choices=[*FAULTS, "none"])
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True, type=Path)
    parser.add_argument("--set", action="append", default=[])
    parser.add_argument("--both", action="store_true")
    parser.add_argument("--seconds", type=float, default=600)
    options = parser.parse_args()
    if options.faults == ["none"]:
        settings = ["log.retention.check.interval.ms=5000", "log.segment.delete.delay.ms=0", *options.set]
        return check_saturation(Cluster(options.program, options.directory, settings), options.seconds)
    cluster = Cluster(options.program, options.directory, options.set)
    cluster.create(TOPIC)
    writer = Writer(cluster.bootstrap)
    writer.start()
    writer.wait_for_new_records()
    for name in options.faults:
        for strikes_controller in (True, False) if options.both else (True,):
            check_fault(cluster, writer, name, strikes_controller)
    return check_records(cluster, writer)


if __name__ == "__main__":
    main()
