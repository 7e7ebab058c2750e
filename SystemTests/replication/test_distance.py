"""Transfers at 500 KB/s with round trips of 150 ms, between nodes with default time-outs and sizes."""

import contextlib
import json
import random
import time
import zlib

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient, NewTopic

from clusters import Cluster
from damaged_logs import segments
from distant_links import DistantLink
from harness import AUTHORIZER
from object_stores import BUCKET
from scripts.ports import free_port
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, wait_for

# Each lane has its own connections, which would multiply what is in flight on a link.
pytestmark = [pytest.mark.release, pytest.mark.seconds(60), pytest.mark.lanes(1)]

# More than a broker has threads for uploads.
PARTITIONS = 12
# It takes 48 s, and the longest time-out of a request is 30 s.
BYTE_COUNT = 24_000_000


@pytest.fixture
def link():
    with DistantLink() as link:
        yield link


@contextlib.contextmanager
def transfer(link, byte_count=BYTE_COUNT):
    """Narrows the link for a block, which must send its bytes about once."""
    link.narrow(500_000, 0.15)
    start = time.monotonic()
    try:
        yield
    finally:
        ratio = (link.outward.byte_count + link.homeward.byte_count) / byte_count
        print(f"sent {ratio:.3f} times {byte_count} bytes in {time.monotonic() - start:.0f} s")
    # Fewer bytes would show that they have gone around the link.
    assert 0.95 <= ratio <= 1.2
    link.narrow(float("inf"), 0)


class SplitCluster(Cluster):
    """Node 1 is the only voter, and node 2 is beyond the link. The test's clients reach both directly."""

    def __init__(self, system, link, settings=None):
        self.ports = {1: free_port(), 2: free_port(), "controller": free_port()}
        self.distant = {name: f"127.0.0.1:{link.add(port, name == 2)}" for name, port in self.ports.items()}
        super().__init__(system, settings, voters=1, defaults={})
        self.admin = AdminClient(self.client_settings)

    def settings_of(self, node):
        names = {"LINK": node} | ({"CONTROLLER": "controller"} if node == 1 else {})
        direct = f"PLAINTEXT://{self.addresses[node]}"
        bound = [f"{listener}://127.0.0.1:{self.ports[name]}" for listener, name in names.items()]
        advertised = [f"{listener}://{self.distant[name]}" for listener, name in names.items()]
        return self.settings | {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "listeners": ",".join([direct, *bound]),
            "advertised.listeners": ",".join([direct, *advertised]),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LINK:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "LINK",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{self.distant['controller']}",
        }

    def create(self, config=None):
        replicas = [self.nodes] * PARTITIONS
        config = {"min.insync.replicas": "1"} | (config or {})
        topic = NewTopic("events", PARTITIONS, replica_assignment=replicas, config=config)
        create_topics(self.admin, topic)
        self.catch_up()

    def write(self):
        """Every second partition gets batches of 1 MB. Returns what `read` is to find."""
        sizes = {"message.max.bytes": 1 << 20, "batch.size": 50_000, "enable.idempotence": True}
        producer, values, written = Producer(self.client_settings | sizes), random.Random(1), []
        for partition in range(PARTITIONS):
            size = 1_000_000 if partition % 2 else 10_000
            for offset in range(BYTE_COUNT // PARTITIONS // size):
                value = values.randbytes(size)
                producer.produce("events", value, partition=partition)
                written.append((partition, offset, zlib.crc32(value)))
        assert producer.flush(PATIENCE_SECONDS) == 0
        return written

    def read(self):
        settings = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True}
        found, ended = [], set()
        with Consumer(self.client_settings | settings) as consumer:
            consumer.assign([TopicPartition("events", partition, 0) for partition in range(PARTITIONS)])
            while len(ended) < PARTITIONS:
                message = consumer.poll(PATIENCE_SECONDS)
                assert message is not None, f"no more than {len(found)} records"
                if message.error():
                    assert message.error().code() == KafkaError._PARTITION_EOF
                    ended.add(message.partition())
                else:
                    found.append((message.partition(), message.offset(), zlib.crc32(message.value())))
        return sorted(found)

    def stored(self, node):
        """The checksum of each partition's segments, without preallocated space."""
        folders = [self.data(node) / f"events-{partition}" for partition in range(PARTITIONS)]
        return [
            zlib.crc32(b"".join(file.read_bytes().rstrip(b"\0") for file in segments(folder)))
            for folder in folders
        ]

    def wait_in_sync(self):
        def is_in_sync():
            return [len(partition["isr"]) for partition in self.partitions("events")] == [2] * PARTITIONS

        wait_for("all replicas in sync", is_in_sync, pause=1)


def test_joining(system, link):
    cluster = SplitCluster(system, link, AUTHORIZER | {"super.users": "User:ANONYMOUS"})
    names = [f"{number:04}".ljust(25_000, "x") for number in range(720)]
    # Each request becomes a batch of 1 MB.
    for first in range(0, len(names), 40):
        rules = [
            AclBinding("GROUP", n, "LITERAL", "User:a", "*", "READ", "ALLOW") for n in names[first:][:40]
        ]
        for creation in cluster.admin.create_acls(rules).values():
            creation.result(PATIENCE_SECONDS)
    with transfer(link, sum(map(len, names))):
        cluster.start(2)
    stored = b"".join(file.read_bytes() for file in (cluster.data(2) / "__cluster_metadata-0").iterdir())
    assert all(name.encode() in stored for name in names[::40])


def test_catching_up(system, link):
    cluster = SplitCluster(system, link)
    cluster.start(2)
    cluster.create()
    cluster.stop(2)
    cluster.write()
    with transfer(link):
        cluster.start(2)
        cluster.wait_in_sync()
    assert cluster.stored(2) == cluster.stored(1)


def test_catching_up_with_a_burst(system, link):
    """The follower is in sync at first, so the leader pushes the records."""
    cluster = SplitCluster(system, link)
    cluster.start(2)
    cluster.create()
    with transfer(link):
        cluster.write()
        cluster.wait_in_sync()
    assert cluster.stored(2) == cluster.stored(1)


def test_mirror(system, link):
    source, target = SplitCluster(system, link), SplitCluster(system, link)
    source.create()
    written = source.write()

    def is_copied():
        mirror = target.http(1, "/api/v1/mirrors?name=m&partitions=true")[1]["mirrors"][0]
        ends = [one.get("endOffset") or 0 for topic in mirror["topics"] for one in topic["partitions"]]
        return sum(ends) == len(written)

    with transfer(link):
        target.dmq("mirror", "create", "m", "--source", source.distant[1], "--topic", "events")
        wait_for("the copy", is_copied, pause=1)
    assert target.read() == written


def test_repair(system, link):
    cluster = SplitCluster(system, link)
    cluster.start(2)
    cluster.create()
    cluster.write()
    cluster.wait_in_sync()
    cluster.stop(2)
    for file in cluster.data(2).glob("events-*/*.log"):
        data = bytearray(file.read_bytes())
        # This hits every batch.
        for position in range(5_000, BYTE_COUNT // PARTITIONS, 10_000):
            data[position] ^= 1
        file.write_bytes(data)
    intact = cluster.stored(1)
    with transfer(link):
        cluster.start(2)
        cluster.dmq("cluster", "scrub")
        cluster.wait_in_sync()
    assert cluster.stored(2) == intact


@pytest.mark.seconds(170)
def test_upload_and_download(system, link, mock_store):
    settings = {
        "dmq.remote.storage.url": f"s3://{BUCKET}/main",
        "dmq.remote.storage.endpoint": f"http://127.0.0.1:{link.add(mock_store.server_port, is_far=True)}",
        "log.retention.check.interval.ms": 1000,
    }
    cluster = SplitCluster(system, link, settings)
    cluster.create()
    written = cluster.write()

    def is_only_in_bucket():
        topic = json.loads(cluster.dmq("topic", "describe", "events", "--offsets", "--json"))
        return sum(tier["localStartOffset"] for tier in topic["tiers"]) == len(written)

    with transfer(link):
        tiered = ["remote.storage.enable=true", "dmq.remote.upload.interval.ms=1000"]
        cluster.dmq("config", "set", "--topic", "events", *tiered)
        wait_for("the uploads", lambda: len(mock_store.keys("main/segments/")) >= PARTITIONS)
    # The leader downloads each segment to verify it before it deletes its own copy.
    with transfer(link):
        cluster.dmq("config", "set", "--topic", "events", "local.retention.ms=1")
        wait_for("the eviction", is_only_in_bucket, pause=3)
    with transfer(link):
        assert cluster.read() == written


@pytest.mark.seconds(110)
def test_backup_and_restore(system, link):
    source, target = SplitCluster(system, link), SplitCluster(system, link)
    source.create()
    written = source.write()
    folder = system.new_path("backup")
    for command, cluster in (("backup", source), ("restore", target)):
        with transfer(link):
            assert system.run(system.dmq, command, folder, "-b", cluster.distant[1]).status == 0
    assert target.read() == written
