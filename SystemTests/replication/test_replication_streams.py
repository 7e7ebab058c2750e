"""Replication streams and tails in memory, with real processes and librdkafka."""

import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, NODES, Cluster, EncryptedCluster
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, SHORT_PAUSE, wait_for

PARTITIONS = 12


class UnevenCluster(Cluster):
    """Most partitions are on different lanes of their leader and their followers.

    The lanes of node 3 share their connections, and those of the others do not.
    """

    def settings_of(self, node):
        return {**super().settings_of(node), **FIXED_LEADERS, "dmq.lanes": {1: 1, 2: 2, 3: 8}[node]}


class SecuredCluster(UnevenCluster, EncryptedCluster):
    pass


class Traffic:
    """Writes rounds of one record for each partition, and remembers the acknowledged ones."""

    def __init__(self, cluster, config=None):
        self.settings = {**cluster.client_settings, "log_level": 0}
        admin = AdminClient(self.settings)
        topic = NewTopic("events", PARTITIONS, len(cluster.nodes), config=config or {})
        create_topics(admin, topic)
        self.producers = {acks: Producer({**self.settings, "acks": acks}) for acks in ("all", "1")}
        self.acknowledged = set()

    def write(self, acks="all", padding=0):
        first = len(self.acknowledged)
        for partition in range(PARTITIONS):
            value = b"%d" % (first + partition) + bytes(padding)
            self.producers[acks].produce("events", value, partition=partition, on_delivery=self._note)
        assert self.producers[acks].flush(PATIENCE_SECONDS) == 0

    def _note(self, error, message):
        assert error is None
        self.acknowledged.add(message.value())

    def write_until(self, what, condition):
        wait_for(what, lambda: self.write() or condition(), pause=SHORT_PAUSE)

    def expect_all(self):
        consumer = Consumer({**self.settings, "group.id": "none", "enable.auto.commit": False})
        consumer.assign([TopicPartition("events", partition, 0) for partition in range(PARTITIONS)])
        missing = set(self.acknowledged)

        def read():
            missing.difference_update(message.value() for message in consumer.consume(10_000, 0.05))
            return not missing

        wait_for("all acknowledged records", read, pause=SHORT_PAUSE)
        consumer.close()


def stream_all(cluster, traffic):
    wanted = (len(NODES) - 1) * PARTITIONS
    traffic.write_until("streams for all followers", lambda: cluster.total("dmq_streamed_replicas") == wanted)


@pytest.mark.parametrize(
    ("back_end", "durability"), [("auto", "synced"), ("epoll", "synced"), ("auto", "page-cache")]
)
def test_pushed_records_survive_a_kill_of_all_nodes(system, back_end, durability):
    cluster = UnevenCluster(system, {"dmq.io.back.end": back_end})
    traffic = Traffic(cluster, {"dmq.ack.durability": durability})
    stream_all(cluster, traffic)
    if durability == "synced":
        traffic.write_until("a tail", lambda: cluster.total("dmq_tail_memory_bytes") > 0)
    traffic.write()
    cluster.crash()
    traffic.expect_all()


@pytest.mark.parametrize("back_end", ["auto", "epoll"])
def test_records_with_acks_1_are_in_their_segments_with_the_tail_before_them(system, back_end):
    cluster = UnevenCluster(system, {"dmq.io.back.end": back_end}, voters=1)
    traffic = Traffic(cluster)
    traffic.write("1")
    traffic.write_until("a tail", lambda: cluster.total("dmq_tail_memory_bytes") > 0)
    traffic.write("1")
    cluster.stop(1, kills=True)
    (journal,) = cluster.data(1).glob("dmq-journal-*")
    journal.unlink()
    cluster.start(1)
    traffic.expect_all()


def test_streams_are_switched_off_and_on_under_traffic(system):
    cluster = UnevenCluster(system)
    traffic = Traffic(cluster)
    stream_all(cluster, traffic)
    cluster.dmq("config", "set", "--broker", "all", "dmq.replica.stream.enable=false")
    traffic.write_until("the end of all streams", lambda: cluster.total("dmq_streamed_replicas") == 0)
    cluster.dmq("config", "set", "--broker", "all", "dmq.replica.stream.enable=true")
    stream_all(cluster, traffic)
    traffic.expect_all()
    wait_for("idle nodes to write their tails", lambda: cluster.total("dmq_tail_memory_bytes") == 0)


def test_heavy_streams_leave_the_shared_connection(system):
    class EvenCluster(UnevenCluster):
        def settings_of(self, node):
            return super().settings_of(node) | {"dmq.lanes": 8}

    cluster = EvenCluster(system, {"replica.fetch.response.max.bytes": 2_000_000})
    traffic = Traffic(cluster)
    stream_all(cluster, traffic)
    shared = cluster.total("dmq_connections")
    # Each record exceeds a quarter of the window.
    traffic.write(padding=600_000)
    # Each of six pairs of brokers had one connection, and gets one for each of four partitions.
    traffic.write_until(
        "a connection for each stream", lambda: cluster.total("dmq_connections") >= shared + 18
    )
    stream_all(cluster, traffic)
    traffic.expect_all()


def test_streams_log_in_again_while_they_carry_records(system):
    cluster = SecuredCluster(system, {"connections.max.reauth.ms": 4000})
    traffic = Traffic(cluster)
    stream_all(cluster, traffic)
    end = time.monotonic() + 5
    traffic.write_until("the end of the first sessions", lambda: time.monotonic() > end)
    stream_all(cluster, traffic)
    traffic.expect_all()
    assert not any("replication stream" in cluster.log(node) for node in NODES)
