"""A node spreads partitions over its lanes and disks, and its lanes list the current topics."""

import re

import pytest
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from clusters import FIXED_LEADERS, Cluster
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, wait_for
from single_requests import ask


def finish(futures):
    for future in futures.values():
        future.result(PATIENCE_SECONDS)


def logs_by_lane(cluster, node, total):
    def read():
        found = re.findall(r"^dmq_log_partitions{.*} (\d+)$", cluster.metrics_page(node), re.M)
        counts = [int(count) for count in found]
        return sum(counts) == total and counts

    return wait_for(f"{total} logs on node {node}", read)


def test_each_topic_is_spread_over_the_disks(system):
    cluster = Cluster(system, {"dmq.lanes": 16}, voters=1, starts=False)
    disks = [cluster.data(f"disk{number}") for number in range(4)]
    cluster.launch(1, {"log.dirs": ",".join(map(str, disks))})
    wait_for("the node", lambda: cluster.is_ready(1))
    admin = AdminClient(cluster.client_settings)
    finish(admin.create_topics([NewTopic("events", 16, 1)]))
    finish(admin.create_topics([NewTopic(f"small-{number}", 1, 1) for number in range(16)]))
    assert max(logs_by_lane(cluster, 1, 32)) <= 3
    for topic in "events", "small":
        assert [len(list(disk.glob(f"{topic}-*"))) for disk in disks] == [4] * 4


@pytest.mark.seconds(10)
def test_leaders_use_all_lanes_also_after_growth_a_restart_and_a_deletion(system):
    cluster = Cluster(system, {**FIXED_LEADERS, "dmq.lanes": 2}, voters=2)
    cluster.catch_up()
    admin = AdminClient(cluster.client_settings)

    def check(per_lane, records):
        for node in cluster.nodes:
            assert logs_by_lane(cluster, node, 2 * per_lane) == [per_lane] * 2
        cluster.fill(100, size=10)
        wait_for("the records", lambda: cluster.dmq("consume", "events", "-e").count("x" * 10) == records)

    create_topics(admin, NewTopic("events", 8, 1))
    check(2, 100)
    cluster.dmq("topic", "alter", "events", "--partitions", 12)
    check(3, 200)
    cluster.crash()
    cluster.catch_up()
    check(3, 300)
    cluster.dmq("topic", "delete", "events")
    admin = AdminClient(cluster.client_settings)
    create_topics(admin, NewTopic("events", 12, 1))
    cluster.catch_up()
    check(3, 100)


def test_the_list_of_all_topics_follows_each_change(system):
    address = system.broker({"dmq.lanes": "3", "auto.create.topics.enable": "false"}).address
    admin = AdminClient({"bootstrap.servers": address})

    def lists(expected):
        for version in 1, 7, 7:
            listed = ask(address, "metadata", version, topics=None)
            named = ask(address, "metadata", version, topics=[{"name": name} for name in expected])
            if listed != named or {topic.name: len(topic.partitions) for topic in listed.topics} != expected:
                return False
        return True

    assert lists({})
    finish(admin.create_topics([NewTopic("a", 1, 1), NewTopic("b", 2, 1)]))
    wait_for("the new topics", lambda: lists({"a": 1, "b": 2}))
    finish(admin.create_partitions([NewPartitions("a", 3)]))
    wait_for("the new partitions", lambda: lists({"a": 3, "b": 2}))
    finish(admin.delete_topics(["b"]))
    wait_for("the deletion", lambda: lists({"a": 3}))
