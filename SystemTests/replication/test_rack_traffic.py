"""Racks of clients, reads in the rack, and the bytes that brokers count between racks."""

import asyncio
import contextlib
import re
import socket
import struct
import urllib.request
from collections import Counter

import aiokafka
import confluent_kafka
import kafka
import pytest

from clusters import ALONE, FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from commands import dmq
from harness import RELEASED
from mirror_sites import Site
from scripts.frames import request, request_on, text_field
from scripts.waiting import PATIENCE_SECONDS, wait_for
from share_groups import Queue

SELECTOR = "replica.selector.class"
LEADER = "org.apache.kafka.common.replica.LeaderSelector"
RACK_AWARE = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
COUNT = 50
QUICK_TIERING = {
    "log.retention.check.interval.ms": 200,
    "log.initial.task.delay.ms": 0,
    "remote.log.manager.task.interval.ms": 200,
}


class Zones(Cluster):
    """Node N is in the rack zone-N, and has a replica of the only partition of `events`."""

    def __init__(self, system, settings=None):
        bucket = system.new_path("bucket")
        bucket.mkdir()
        store = {"dmq.remote.storage.url": f"file://{bucket}"}
        super().__init__(
            system, {**WITHOUT_BALANCER, **QUICK_TIERING, **store, "dmq.lanes": 2, **(settings or {})}
        )
        wait_for("three brokers", lambda: "all is well: 3 brokers" in self.health())
        self.dmq("topic", "create", "events", "-p", 1, "-r", 3)
        self.catch_up()
        self.leader, self.near, self.far = self.partitions("events")[0]["replicas"]

    def settings_of(self, node):
        own = {"broker.rack": f"zone-{node}", "dmq.isolation.file": self.folder / f"isolation-{node}"}
        return {**super().settings_of(node), **own}

    def change(self, setting):
        self.dmq("config", "set", "--broker", "all", setting)
        self.catch_up()

    def counts(self, metric="dmq_topic_traffic_bytes_total", start='topic="events",'):
        """Bytes by node, kind, and route or rack."""
        found = Counter()
        for node in self.nodes:
            with urllib.request.urlopen(f"http://{self.addresses[node]}/metrics") as answer:
                page = answer.read().decode()
            for kind, route, value in re.findall(rf'{metric}{{{start}kind="(\w+)",\w+="(.*)"}} (\d+)', page):
                found[node, kind, route] = int(value)
        return +found

    def caused_by(self, action, *arguments):
        before = self.counts()
        action(self, *arguments)
        return self.counts() - before

    def connect(self, source):
        host, port = self.addresses[self.leader].split(":")
        return socket.create_connection((host, int(port)), source_address=(source, 0))


def librdkafka(cluster, rack=""):
    settings = {**cluster.client_settings, "group.id": "g", "enable.auto.commit": False, "client.rack": rack}
    with contextlib.closing(confluent_kafka.Consumer(settings)) as consumer:
        consumer.assign([confluent_kafka.TopicPartition("events", 0, 0)])
        assert [one.offset() for one in consumer.consume(COUNT, PATIENCE_SECONDS)] == list(range(COUNT))


def kafka_python(cluster):
    consumer = kafka.KafkaConsumer(
        bootstrap_servers=cluster.bootstrap.split(","), consumer_timeout_ms=1000 * PATIENCE_SECONDS
    )
    with contextlib.closing(consumer):
        partition = kafka.TopicPartition("events", 0)
        consumer.assign([partition])
        consumer.seek(partition, 0)
        assert [next(consumer).offset for _ in range(COUNT)] == list(range(COUNT))


def ignores_redirects(cluster):
    async def read():
        settings = {"bootstrap_servers": cluster.bootstrap, "auto_offset_reset": "earliest"}
        async with aiokafka.AIOKafkaConsumer("events", **settings) as consumer:
            return [(await consumer.getone()).offset for _ in range(COUNT)]

    assert asyncio.run(asyncio.wait_for(read(), PATIENCE_SECONDS)) == list(range(COUNT))


def swift(cluster):
    assert cluster.dmq("consume", "events", "-e").count("x" * 1000) == COUNT


def backup(cluster):
    cluster.dmq("backup", cluster.system.new_path("backup"), "-t", "events")


def rest(cluster):
    status, answer = cluster.http(cluster.leader, "/api/v1/storage/topics/events/partitions/0?offset=0")
    assert (status, len(answer.get("records", []))) == (200, COUNT), answer


def mirror(cluster):
    target = Site(cluster.system)
    target.dmq(f"mirror create m --source {cluster.bootstrap} --topic events")
    wait_for("the copy", lambda: target.dmq("consume events -e -n 1", status=None).count("x" * 1000))
    target.broker.kill()


def share_consumer(cluster):
    cluster.dmq("config", "set", "--group", "events", "share.auto.offset.reset=earliest")
    cluster.catch_up()
    queue = Queue("events", cluster.client_settings)
    queue.member().work(COUNT)
    queue.close_members()


def preferred(peer, rack="", replica=-1):
    """The replica that a Fetch of version 11 is sent to, or -1."""
    body = struct.pack(">iiiibiii", replica, 0, 1, 1 << 20, 0, 0, -1, 1) + text_field("events")
    body += struct.pack(">iiiqqii", 1, 0, -1, 0, -1, 1 << 20, 0) + text_field(rack)
    _, error, *_, node = struct.unpack_from(">ihqqqii", request_on(peer, 1, 11, body), 26)
    assert error == 0
    return node


def has_rack_reads(address):
    """Asks a broker without a rack with DescribeTraffic."""
    error, flag = struct.unpack_from(">5xh18x?", request(address, 204, 0, b"\0\0\0"))
    assert error == 0
    return flag


@pytest.mark.seconds(15)
def test_clients_read_in_their_rack_and_each_transfer_is_counted_once(system):
    # A pause of the leader would demote it, and another node would count the bytes.
    cluster = Zones(system, FIXED_LEADERS)
    leader, near, far = cluster.leader, cluster.near, cluster.far
    written = cluster.caused_by(Cluster.fill, COUNT)
    size = written[leader, "produce", "unknown"]
    assert 1000 * COUNT < size < 1100 * COUNT
    copies = {(node, "replication", "other_rack"): size for node in (near, far)}
    assert written == {(leader, "produce", "unknown"): size, **copies}

    assert cluster.caused_by(librdkafka) == {(leader, "consume", "unknown"): size}
    assert cluster.caused_by(librdkafka, f"zone-{far}") == {(far, "consume", "same_rack"): size}
    assert cluster.caused_by(librdkafka, "mistyped") == {(leader, "consume", "other_rack"): size}

    with cluster.connect("127.9.0.1") as wide, cluster.connect("127.9.1.1") as narrow:
        assert (preferred(wide), preferred(narrow)) == (-1, -1)
        cluster.change(f"dmq.client.racks=127.0.0.0/8=zone-{near}, ::ffff:127.9.1.0/120=zone-{far}")
        assert (preferred(wide), preferred(narrow)) == (near, far)
        assert (preferred(wide, f"zone-{far}"), preferred(wide, f"zone-{leader}")) == (far, -1)
        assert preferred(wide, replica=-2) == -1
        cluster.change(f"{SELECTOR}={LEADER}")
        assert (preferred(wide), preferred(narrow, f"zone-{far}")) == (-1, -1)
        cluster.change(f"{SELECTOR}={RACK_AWARE}")

    for reader in (librdkafka, kafka_python, swift, backup):
        assert set(cluster.caused_by(reader)) == {(near, "consume", "same_rack")}, reader
    for reader in (rest, mirror, share_consumer, ignores_redirects):
        assert set(cluster.caused_by(reader)) == {(leader, "consume", "other_rack")}, reader

    # By now the leader pushes its records.
    written = cluster.caused_by(Cluster.fill, COUNT)
    again = written[leader, "produce", "other_rack"]
    assert written == dict.fromkeys([(leader, "produce", "other_rack"), *copies], again)
    by_rack = cluster.counts("dmq_rack_traffic_bytes_total", "")
    assert by_rack[leader, "produce", f"zone-{near}"] == again
    assert by_rack[leader, "consume", "(other)"] == size
    assert by_rack[far, "replication", f"zone-{leader}"] >= size + again

    cluster.dmq("config", "set", "--topic", "events", "dmq.replica.bucket.enable=true")
    wait_for("relayed bytes", lambda: cluster.caused_by(Cluster.fill, COUNT)[far, "replication", "bucket"])
    counts = cluster.counts()
    copied = counts[far, "replication", "bucket"] + counts[far, "replication", "other_rack"]
    assert copied == size + counts[leader, "produce", "other_rack"]

    tiering = ["remote.storage.enable=true", "local.retention.ms=1", "dmq.remote.upload.interval.ms=1000"]
    cluster.dmq("config", "set", "--topic", "events", *tiering, "segment.ms=1000")
    wait_for("the eviction", lambda: not (cluster.data(near) / f"events-0/{0:020}.log").exists())
    assert set(cluster.caused_by(librdkafka)) == {(near, "consume", "same_rack")}

    totals = cluster.counts("dmq_traffic_bytes_total", "")
    cluster.dmq("topic", "delete", "events")
    wait_for("the deletion", lambda: not cluster.counts())
    assert cluster.counts("dmq_traffic_bytes_total", "") >= totals


@pytest.mark.alone
@pytest.mark.seconds(15)
def test_consumers_leave_a_follower_that_is_cut_off(system):
    cluster = Zones(system)
    leader, near, far = cluster.leader, cluster.near, cluster.far
    cluster.change(f"dmq.client.racks=127.0.0.0/8=zone-{near}")
    size = cluster.caused_by(Cluster.fill, COUNT)[leader, "produce", "other_rack"]
    commands = [
        ["kcat", "-C", "-t", "events", "-c", 2 * COUNT],
        [system.dmq, "consume", "events", "-n", 2 * COUNT],
    ]
    readers = [system.start("reader", *words, "-b", cluster.bootstrap)[0] for words in commands]
    wait_for("both readers", lambda: cluster.counts()[near, "consume", "same_rack"] >= 2 * size)
    (cluster.folder / f"isolation-{near}").write_text(f"{leader} {far}")
    wait_for("the isolation", lambda: "is cut off" in cluster.log(near))
    cluster.fill(COUNT)
    assert [reader.wait(PATIENCE_SECONDS) for reader in readers] == [0, 0]


def test_a_new_cluster_keeps_its_default_in_snapshots_and_a_file_overrides_it(system):
    cluster = Cluster(system, {**ALONE, "metadata.log.max.record.bytes.between.snapshots": 1}, voters=1)
    cluster.dmq("topic", "create", "events")
    wait_for("a snapshot", lambda: list(cluster.data(1).glob("__cluster_metadata-0/*.checkpoint")))
    for settings, expected in [({SELECTOR: LEADER}, False), ({SELECTOR: ""}, False), ({}, True)]:
        cluster.stop(1)
        cluster.launch(1, settings)
        wait_for("the node", lambda: cluster.is_ready(1))
        assert has_rack_reads(cluster.bootstrap) == expected, settings


def test_an_upgraded_cluster_reads_from_leaders_until_it_is_told_otherwise(system):
    folder = system.new_path("released")
    folder.mkdir()
    system.script("stored_data.py", "unpack", RELEASED / "eb2ece4/clean.tar.zst", folder)
    address = system.broker({}, folder / "data").address
    assert not has_rack_reads(address)
    change = f"config set -b {address} --broker all"
    assert RACK_AWARE in dmq(system, f"{change} {SELECTOR}=RackAware", status=1)
    assert "10.0.0.0/16" in dmq(system, f"{change} dmq.client.racks=10.0.1.0/16=a", status=1)
    dmq(system, f"{change} {SELECTOR}={RACK_AWARE}")
    wait_for("the change", lambda: has_rack_reads(address))
