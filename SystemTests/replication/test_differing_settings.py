"""Brokers whose settings files differ, as during a rolling restart."""

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import WITHOUT_BALANCER, Cluster
from scripts.waiting import PATIENCE_SECONDS, wait_for

PAGE_CACHE = {"dmq.ack.durability": "page-cache"}
SMALL_LIMITS = {
    "message.max.bytes": 20_000,
    "log.segment.bytes": 30_000,
    "socket.request.max.bytes": 40_000,
    "fetch.max.bytes": 1024,
    "replica.fetch.max.bytes": 1024,
    "replica.fetch.response.max.bytes": 1024,
}
OTHER_STORAGE = {
    "dmq.lanes": 3,
    "dmq.tail.memory.bytes": 0,
    "compression.type": "gzip",
    "log.message.timestamp.type": "LogAppendTime",
    "log.flush.interval.messages": 1,
    "log.index.interval.bytes": 100,
}


@pytest.mark.parametrize(
    "settings",
    [
        pytest.param(PAGE_CACHE, id="durability"),
        pytest.param({**PAGE_CACHE, "dmq.replica.stream.enable": "false"}, id="durability-fetched"),
        pytest.param(SMALL_LIMITS, id="limits", marks=pytest.mark.release),
        pytest.param(OTHER_STORAGE, id="storage", marks=pytest.mark.release),
    ],
)
def test_each_broker_follows_the_other(system, settings):
    cluster = Cluster(system, WITHOUT_BALANCER, voters=1)
    cluster.launch(2, settings)
    wait_for("node 2", lambda: cluster.is_ready(2))
    admin = AdminClient(cluster.client_settings)
    topic = NewTopic("events", 2, replica_assignment=[[1, 2], [2, 1]], config={"min.insync.replicas": "2"})
    admin.create_topics([topic])["events"].result(PATIENCE_SECONDS)
    cluster.catch_up()
    producer = Producer({**cluster.client_settings, "acks": "all"})
    errors = []
    # The first records are fetched, and later ones are pushed.
    for _ in range(10):
        for partition, size in [(0, 100), (0, 100_000), (1, 100)]:
            producer.produce(
                "events", bytes(size), partition=partition, on_delivery=lambda error, _: errors.append(error)
            )
            assert producer.flush(PATIENCE_SECONDS) == 0
    assert not any(errors)
