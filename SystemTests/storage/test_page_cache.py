"""Nodes that are short of memory drop the records that no reader needs from the page cache."""

import subprocess
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, Cluster
from scripts.waiting import PATIENCE_SECONDS, wait_for

DROPPED = "dmq_page_cache_dropped_bytes_total"
LOADED = "dmq_log_cold_read_bytes_total"


def test_a_follower_drops_records_and_serves_them_after_a_failover(system):
    if subprocess.check_output(["stat", "-f", "-c", "%T", system.folder], text=True).strip() == "tmpfs":
        pytest.skip("tmpfs keeps all pages in memory")
    # After a pause the leader would be demoted for its silence, and the two brokers would swap their roles.
    cluster = Cluster(system, {**FIXED_LEADERS, "dmq.memory.bytes": 128 << 20}, voters=1)
    cluster.start(2)
    topic = NewTopic("events", 1, replica_assignment=[[2, 1]], config={"min.insync.replicas": "1"})
    admin = AdminClient(cluster.client_settings)
    admin.create_topics([topic])["events"].result(PATIENCE_SECONDS)
    cluster.catch_up()
    producer, values = Producer({**cluster.client_settings, "enable.idempotence": True}), []

    def write():
        for _ in range(4):
            values.append(len(values).to_bytes(4) * 125_000)
            producer.produce("events", values[-1])
        assert producer.flush(PATIENCE_SECONDS) == 0
        time.sleep(0.1)

    wait_for("the follower to drop records", lambda: write() or cluster.total(DROPPED, 1) > 4 << 20, pause=0)
    # The leader knows no consumer, so it keeps its records for the first one.
    assert cluster.total(DROPPED, 2) == 0

    cluster.dmq("config", "set", "--broker", "all", "dmq.page.cache.drop.enable=false")
    cluster.catch_up()
    write()
    dropped = cluster.total(DROPPED, 1)
    for _ in range(5):
        write()
    assert cluster.total(DROPPED, 1) == dropped

    cluster.stop(2)
    consumer = Consumer({**cluster.client_settings, "group.id": "readers", "enable.auto.commit": False})
    consumer.assign([TopicPartition("events", 0, OFFSET_BEGINNING)])
    for value in values:
        assert consumer.poll(PATIENCE_SECONDS).value() == value
    consumer.close()
    assert cluster.total(LOADED, 1) >= 2 << 20
