"""A fetch reads what it sends: with fetch.min.bytes, far behind the end, and without a session."""

import contextlib
import os
import re
import time
from datetime import timedelta
from pathlib import Path

import kafka
import pytest
from confluent_kafka import Consumer, ElectionType, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AclBindingFilter, AdminClient, NewTopic

from clusters import ALONE, WITHOUT_BALANCER, Cluster
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, eventually, wait_for
from single_requests import ask

PARTITIONS = range(40)
LANES = {"dmq.lanes": 4, **WITHOUT_BALANCER}
REMEMBERED = "dmq_fetch_remembered_partitions"


class Site(Cluster):
    def __init__(self, system, settings=None, nodes=1):
        super().__init__(system, LANES | (ALONE if nodes == 1 else {}) | (settings or {}), voters=nodes)
        self.admin = AdminClient(self.client_settings)
        self.create()

    def create(self):
        topic = NewTopic("events", len(PARTITIONS), len(self.nodes))
        create_topics(self.admin, topic)
        self.catch_up()
        self.producer = Producer(self.client_settings | {"linger.ms": 0, "enable.idempotence": True})

    def write(self, partitions, size=100):
        for partition in partitions:
            self.producer.produce("events", bytes(size), partition=partition)
        assert self.producer.flush(PATIENCE_SECONDS) == 0

    def consumer(self, settings=None, offset=0):
        own = {"group.id": "g", "enable.auto.commit": False, "fetch.wait.max.ms": 100, "check.crcs": True}
        consumer = Consumer(self.client_settings | own | (settings or {}))
        consumer.assign([TopicPartition("events", partition, offset) for partition in PARTITIONS])
        return contextlib.closing(consumer)

    def io(self, name):
        return int(re.search(rf"{name}: (\d+)", Path(f"/proc/{self.running[1].pid}/io").read_text())[1])

    def fetch(self, partitions, **fields):
        """The sizes of the partitions' records, from the first offset on."""
        asked = [{"partition": one, "fetch_offset": 0, "partition_max_bytes": 1 << 20} for one in partitions]
        topics = [{"topic": "events", "partitions": asked}]
        answer = ask(self.bootstrap, "fetch", 6, topics=topics, max_wait=timedelta(seconds=20), **fields)
        return [len(one.records) for one in answer.responses[0].partitions]


def take(consumer, count):
    """The partitions and offsets of the next records, sorted."""
    found = []

    def has_all():
        if isinstance(consumer, Consumer):
            found.extend((r.partition(), r.offset()) for r in consumer.consume(1000, 0.05) if not r.error())
        else:
            found.extend((r.partition, r.offset) for part in consumer.poll(50).values() for r in part)
        return len(found) >= count

    wait_for(f"{count} records", has_all, pause=0)
    return sorted(found)


def everywhere(*offsets):
    return [(partition, offset) for partition in PARTITIONS for offset in offsets]


def test_a_backlog_is_verified_once(system):
    site, size = Site(system), 50_000
    for _ in range(8):
        site.write(PARTITIONS, size)
    site.stop(1)
    site.start(1)
    limits = {"message.max.bytes": 1000, "max.partition.fetch.bytes": 110_000, "fetch.max.bytes": 400_000}
    factors = []
    for _ in range(2):
        before = site.io("rchar")
        with site.consumer(limits, offset=3) as consumer:
            assert take(consumer, 200) == everywhere(*range(3, 8))
        factors.append((site.io("rchar") - before) / (200 * size))
    # Sending counts as a read too. The second consumer finds the batches verified.
    assert factors[0] < 3.5 and factors[1] < 2, factors


def test_a_backlog_that_is_partly_on_the_disk_arrives_whole(system):
    site = Site(system, {"dmq.tail.memory.bytes": 0})
    for _ in range(4):
        site.write(PARTITIONS, 50_000)
    site.stop(1)
    site.start(1)
    for segment in site.data(1).glob("events-*[1-8]/*.log"):
        with segment.open("rb") as file:
            # The first header stays cached, so the records are measured before they turn out to be missing.
            os.posix_fadvise(file.fileno(), 1 << 16, 0, os.POSIX_FADV_DONTNEED)
    limits = {"message.max.bytes": 1000, "fetch.max.bytes": 500_000, "fetch.min.bytes": 300_000}
    with site.consumer(limits) as consumer:
        assert take(consumer, 160) == everywhere(0, 1, 2, 3)


def test_room_is_given_in_the_order_of_the_request(system):
    site = Site(system)
    site.write(PARTITIONS, 10_000)
    for limit, count in ((1, 1), (55_000, 5), (1 << 20, 40)):
        sizes = site.fetch(reversed(PARTITIONS), min_bytes=1, max_bytes=limit)
        assert [size > 0 for size in sizes] == [place < count for place in PARTITIONS]


def test_a_reader_of_an_older_segment_does_not_wait_for_more(system):
    site = Site(system, {"log.segment.bytes": 1 << 20})
    for _ in range(2):
        site.write([0], 600_000)
    start = time.monotonic()
    assert site.fetch([0, 1], min_bytes=1 << 20)[0] > 600_000
    assert time.monotonic() - start < 19


@pytest.mark.parametrize("has_session", [False, True])
def test_records_that_wait_for_the_minimum_are_not_read_again(system, has_session):
    site, size = Site(system, {"dmq.tail.memory.bytes": 0}), 20_000
    minimum = 120 * size
    if has_session:
        reader = kafka.KafkaConsumer(
            bootstrap_servers=site.bootstrap, fetch_min_bytes=minimum, fetch_max_wait_ms=25_000
        )
        reader.assign([kafka.TopicPartition("events", partition) for partition in PARTITIONS])
        for partition in reader.assignment():
            reader.seek(partition, 0)
        eventually(lambda: reader.poll(50) or site.total("dmq_fetch_sessions"))
        opened = contextlib.closing(reader)
    else:
        opened = site.consumer({"fetch.min.bytes": minimum, "fetch.wait.max.ms": 3000})
    with opened as consumer:
        if not has_session:
            eventually(lambda: site.total(REMEMBERED) == len(PARTITIONS))
        before = site.io("rchar")
        for partition in [*PARTITIONS] * 3:
            site.write([partition], size)
        assert take(consumer, 120) == everywhere(0, 1, 2)
        assert site.io("rchar") - before < 2 * minimum


def test_a_remembered_fetch_follows_the_consumer_the_acls_and_the_topic(system):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    site = Site(system, {"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": "true"})
    with site.consumer() as consumer:

        def wait_for_error(*codes):
            eventually(lambda: any(r.error() and r.error().code() in codes for r in consumer.consume(99, 0)))

        eventually(lambda: site.total(REMEMBERED) == 40)
        site.write([7, 30])
        assert take(consumer, 2) == [(7, 0), (30, 0)]
        consumer.seek(TopicPartition("events", 7, 0))
        assert take(consumer, 1) == [(7, 0)]
        assert consumer.get_watermark_offsets(TopicPartition("events", 30), cached=True) == (0, 1)

        consumer.pause([TopicPartition("events", 30)])
        eventually(lambda: site.total(REMEMBERED) == 39)
        site.write([30, 31])
        assert take(consumer, 1) == [(31, 0)]
        consumer.resume([TopicPartition("events", 30)])
        assert take(consumer, 1) == [(30, 1)]

        only_writes = ("TOPIC", "events", "LITERAL", "User:*", "*", "WRITE", "ALLOW")
        for change in site.admin.create_acls([AclBinding(*only_writes)]).values():
            change.result(PATIENCE_SECONDS)
        wait_for_error(KafkaError.TOPIC_AUTHORIZATION_FAILED)
        site.write([2])
        for change in site.admin.delete_acls([AclBindingFilter(*only_writes)]).values():
            change.result(PATIENCE_SECONDS)
        assert take(consumer, 1) == [(2, 0)]

        site.admin.delete_topics(["events"])["events"].result(PATIENCE_SECONDS)
        site.create()
        site.write([11])
        assert take(consumer, 1) == [(11, 0)]
    eventually(lambda: site.total(REMEMBERED) == 0)


@pytest.mark.release
@pytest.mark.seconds(20)
def test_a_remembered_fetch_follows_the_leaders(system):
    site = Site(system, nodes=3)
    site.stop(3)
    with site.consumer() as consumer:
        eventually(lambda: site.total(REMEMBERED) >= 16)
        site.write(PARTITIONS, 50_000)
        assert take(consumer, 40) == everywhere(0)
        site.start(3)

        def leads_again():
            site.admin.elect_leaders(ElectionType.PREFERRED).result(PATIENCE_SECONDS)
            return all(one["leader"] == one["replicas"][0] for one in site.partitions("events"))

        eventually(leads_again)
        site.write(PARTITIONS)
        assert take(consumer, 40) == everywhere(1)
