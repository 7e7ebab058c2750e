"""A fourth broker joins three under load: balancing.py --program DMQ --directory D [options].

Fills a topic, keeps a producer running, starts the broker, and waits until the balancer is done. Prints when
the first move began and the last ended, the bytes moved against the minimum, and the producer's p99 before
and during the moves. The new broker must get its share, and no acknowledged record may be lost or repeated.

--lose: afterwards a broker is killed for good, and its replicas must be restored.
"""

import argparse
import contextlib
import re
import shutil
import sys
import tempfile
import threading
import time
import urllib.request
from collections import Counter
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from cluster import Node
from group_offsets import fetch_offsets
from kill import free_port
from waiting import wait_for

TOPIC = "events"
RECORD_BYTES = 1000
FILL_RECORD_BYTES = 100_000


class Writer(threading.Thread):
    """Writes numbered records at a steady rate, and notes when each was acknowledged and how long it took."""

    def __init__(self, bootstrap, partitions, rate):
        super().__init__(daemon=True)
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 1})
        self.partitions, self.rate = partitions, rate
        self.sent = 0
        self.latencies = []
        self.errors = []
        self.ending = threading.Event()

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.latencies.append((time.monotonic(), message.latency()))

    def run(self):
        start, value = time.monotonic(), bytes(RECORD_BYTES)
        while not self.ending.is_set():
            while self.sent < (time.monotonic() - start) * self.rate and len(self.producer) < 50_000:
                partition = self.sent % self.partitions
                self.producer.produce(TOPIC, value, b"%d" % self.sent, partition, on_delivery=self.delivered)
                self.sent += 1
            self.producer.poll(0.002)
        self.producer.flush()

    def p99(self, start, end):
        """In milliseconds."""
        found = sorted(latency for moment, latency in self.latencies if start <= moment < end)
        return found[len(found) * 99 // 100] * 1000 if found else float("nan")


class Scenario:
    def __init__(self, options, directory):
        self.options = options
        ports = [free_port() for _ in range(4)]
        self.nodes = [Node(options.program, f"{directory}/node", n, ports[:3]) for n in (1, 2, 3)]
        self.nodes.append(Node.joining(options.program, f"{directory}/node", 4, ports[3], ports[0]))
        settings = options.set
        settings += ["dmq.balancer.lost.broker.ms=5000"] if options.lose else []
        for node in self.nodes:
            node.command += [word for setting in settings for word in ("--set", setting)]
        self.bootstrap = ",".join(f"127.0.0.1:{port}" for port in ports[:3])
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 2})

    def wait(self, what, condition):
        return wait_for(what, condition, self.options.patience, pause=0.25)

    def metadata(self):
        """Brokers that start, or were killed, close the connection."""

        def ask():
            with contextlib.suppress(KafkaException):
                return self.admin.list_topics(timeout=10)

        return self.wait("metadata", ask)

    def partitions(self):
        topics = self.metadata().topics
        return [partition for topic in topics.values() for partition in topic.partitions.values()]

    def is_healthy(self):
        return all(len(one.replicas) == len(one.isrs) == 3 for one in self.partitions())

    def is_balanced(self):
        for node in self.nodes:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{node.port}/metrics", timeout=5) as answer:
                    if b'dmq_balancer_state{state="balanced"} 1' in answer.read():
                        return True
            except OSError:
                continue
        return False

    def copied_bytes(self):
        """The sizes of the copies that the controllers have begun."""
        text = "".join(Path(node.log).read_text() for node in self.nodes if node.process)
        return [int(size) for size in re.findall(r"action=copy .*bytes=(\d+)", text)]

    def prepare(self):
        """Fills the topic, and returns the end offset of each partition."""
        for node in self.nodes[:3]:
            node.start()
        self.wait("three brokers", lambda: len(self.metadata().brokers) == 3)
        count = self.options.partitions
        self.admin.create_topics([NewTopic(TOPIC, count, 3)])[TOPIC].result()
        # Creates __consumer_offsets.
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "readers"})
        fetch_offsets(consumer, [TopicPartition(TOPIC, 0)], self.options.patience)
        consumer.close()
        settings = {"enable.idempotence": True, "queue.buffering.max.kbytes": 100_000}
        producer = Producer({"bootstrap.servers": self.bootstrap, **settings})
        rounds, value = (
            int(self.options.megabytes * 1e6 / FILL_RECORD_BYTES / count),
            bytes(FILL_RECORD_BYTES),
        )
        for number in range(rounds * count):
            while len(producer) > 500:
                producer.poll(0.005)
            producer.produce(TOPIC, value, partition=number % count)
        producer.flush()
        self.wait("all replicas in sync", self.is_healthy)
        return rounds

    def join(self, writer, filled_bytes):
        # The first seconds have the producer's connections in them.
        quiet = time.monotonic() + 1
        time.sleep(self.options.seconds_before)
        start = time.monotonic()
        least = (filled_bytes + writer.sent * RECORD_BYTES) * 3 / 4
        self.nodes[3].start()
        self.wait("the first move", self.copied_bytes)
        begun = time.monotonic()
        self.wait("the end of the moves", lambda: self.is_balanced() and self.is_healthy())
        end = time.monotonic()

        partitions = self.partitions()
        replicas = Counter(broker for one in partitions for broker in one.replicas)
        leaders = Counter(one.leader for one in partitions)
        moved = self.copied_bytes()
        print(f"first move after {begun - start:.1f} s, balanced after {end - start:.1f} s")
        print(f"replicas {dict(sorted(replicas.items()))}, leaders {dict(sorted(leaders.items()))}")
        print(f"{len(moved)} copies of {sum(moved) / 1e6:.1f} MB; the minimum is {least / 1e6:.1f} MB")
        if least:
            print(f"bytes moved: {sum(moved) / least:.2f} times the minimum")
        before, during = writer.p99(quiet, start), writer.p99(begun, end)
        print(f"p99 before {before:.1f} ms, during the moves {during:.1f} ms: {during / before:.2f} times")
        assert replicas[4] >= len(partitions) * 3 // 4 - 1, "the new broker lacks replicas"
        assert leaders[4] >= len(partitions) // 4 * 0.7, "the new broker lacks leaders"

    def lose(self):
        start = time.monotonic()
        self.nodes[1].kill()
        self.wait("restored replicas", lambda: all(2 not in one.replicas for one in self.partitions()))
        self.wait("all replicas in sync", self.is_healthy)
        print(f"the replicas of a killed broker were restored after {time.monotonic() - start:.1f} s")

    def check(self, writer, first_offset):
        assert not writer.errors, f"records were refused: {writer.errors[:3]}"
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "check", "log_level": 2})
        consumer.assign([TopicPartition(TOPIC, n, first_offset) for n in range(self.options.partitions)])
        keys = []

        def has_all():
            while messages := consumer.consume(10_000, 1):
                keys.extend(int(message.key()) for message in messages if not message.error())
            return len(keys) >= writer.sent

        self.wait("all records", has_all)
        consumer.close()
        assert sorted(keys) == list(range(writer.sent)), "records were lost or repeated"
        print(f"all {writer.sent} acknowledged records were read once")

    def run(self):
        rounds = self.prepare()
        writer = Writer(self.bootstrap, self.options.partitions, self.options.rate)
        writer.start()
        self.join(writer, rounds * self.options.partitions * FILL_RECORD_BYTES)
        if self.options.lose:
            self.lose()
        writer.ending.set()
        writer.join()
        self.check(writer, rounds)


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", help="for data and logs [a temporary one, which is removed]")
    parser.add_argument(
        "--megabytes", type=float, default=0, help="in the topic at the start, without replicas"
    )
    parser.add_argument("--rate", type=int, default=2000, help="records of 1,000 bytes per second")
    parser.add_argument("--partitions", type=int, default=24)
    parser.add_argument("--seconds-before", type=float, default=30, help="of load before the broker joins")
    parser.add_argument("--patience", type=float, default=3600, help="seconds for each step")
    parser.add_argument("--lose", action="store_true")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="for all nodes")
    options = parser.parse_args()
    directory = options.directory or tempfile.mkdtemp(prefix="dmq-balancing-")
    Path(directory).mkdir(parents=True, exist_ok=True)
    scenario = Scenario(options, directory)
    try:
        scenario.run()
    finally:
        for node in scenario.nodes:
            if node.process:
                node.kill()
        if not options.directory:
            shutil.rmtree(directory)


if __name__ == "__main__":
    sys.exit(main())
