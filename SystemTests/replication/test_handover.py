"""Producers while a broker stops and forwards their records to the next leader."""

import contextlib
import signal
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from kafka.record import MemoryRecordsBuilder

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from harness import suspend
from leaders import partition_leader, quorum_leader
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, wait_for

NOT_LEADER_OR_FOLLOWER = 6
# One topic with one partition, as requests and responses of version 10 name them.
PARTITION = b"\x02\x07events\x02" + bytes(4)


def produce_request():
    builder = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=100)
    builder.append(None, None, b"x")
    builder.close()
    batch = bytes(builder.buffer())
    frame = struct.pack(">hhihxxhi", 0, 10, 1, 0, -1, 30_000) + PARTITION
    frame += bytes([len(batch) + 1]) + batch + bytes(3)
    return struct.pack(">i", len(frame)) + frame


def produce_until_refused(address, codes):
    """Like Java's client, it ignores the leader that a response without an error names."""
    request, code = produce_request(), 0
    with (
        socket.create_connection(address.split(":"), PATIENCE_SECONDS) as peer,
        peer.makefile("rb") as responses,
        contextlib.suppress(ConnectionError),
    ):
        while code == 0:
            peer.sendall(request)
            if not (size := responses.read(4)):
                return
            (code,) = struct.unpack_from(">h", responses.read(int.from_bytes(size)), 5 + len(PARTITION))
            codes.append(code)


@pytest.mark.seconds(5)
def test_a_broker_that_stops_leaves_no_forwarded_record_in_doubt(system):
    cluster, codes = Cluster(system, FIXED_LEADERS), []
    cluster.dmq("topic", "create", "events", "--partitions", "1")
    cluster.fill(1)
    leader = partition_leader(cluster, "events")
    with ThreadPoolExecutor(8) as pool:
        producers = [pool.submit(produce_until_refused, cluster.addresses[leader], codes) for _ in range(8)]
        wait_for("records", lambda: len(codes) > 100)
        assert cluster.stop(leader) == [0]
    for producer in producers:
        producer.result()
    assert set(codes) <= {0, NOT_LEADER_OR_FOLLOWER}
    stored = cluster.dmq("consume", "events", "--exit").split()
    assert stored.count("x") == codes.count(0)


@pytest.mark.seconds(8)
def test_no_forwarded_batch_overtakes_one_that_waits_for_a_stalled_follower(system):
    cluster, errors = Cluster(system, WITHOUT_BALANCER), []
    # The active controller stays, so that leaders move during the stall.
    controller = quorum_leader(cluster.addresses[1])
    stopping, stalled = (node for node in cluster.nodes if node != controller)
    admin = AdminClient(cluster.client_settings | {"log_level": 0})
    topic = NewTopic("events", 1, replica_assignment=[[stopping, stalled, controller]])
    create_topics(admin, topic)
    settings = {"enable.idempotence": True, "enable.sparse.connections": False, "log_level": 0}
    known, new = (Producer(cluster.client_settings | settings) for _ in range(2))
    sent = []

    def send(*producers):
        for producer in producers:
            sent.append(str(len(sent)))
            producer.produce("events", sent[-1], on_delivery=lambda error, _: errors.append(error))
        time.sleep(0.1)

    send(known)
    new.list_topics("events")
    new.produce("other", "gets a producer ID")
    assert known.flush(PATIENCE_SECONDS) + new.flush(PATIENCE_SECONDS) == 0
    suspend(cluster.running[stalled])
    # The first batch answers the follower's last fetch, so it never gets the next ones.
    send(known)
    send(known, new)
    cluster.running[stopping].terminate()
    for _ in range(8):
        send(known, new)
    cluster.running[stalled].send_signal(signal.SIGCONT)
    assert known.flush(PATIENCE_SECONDS) + new.flush(PATIENCE_SECONDS) == 0
    assert cluster.running.pop(stopping).wait(PATIENCE_SECONDS) == 0
    assert errors == [None] * len(sent)
    assert sorted(cluster.dmq("consume", "events", "--exit").split(), key=int) == sent
