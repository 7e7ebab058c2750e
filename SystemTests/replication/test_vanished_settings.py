"""A setting that has vanished since a node's last start, or differs from its cluster's, weakens nothing."""

import shutil
import time

import pytest
from confluent_kafka import Producer

from clusters import Cluster
from harness import AUTHORIZER
from scripts.waiting import PATIENCE_SECONDS, eventually

KEY = "authorizer.class.name"
GUARDED = {**AUTHORIZER, "super.users": "User:ANONYMOUS"}


def restart(cluster, without=()):
    nodes = cluster.nodes
    cluster.stop(*nodes)
    for key in without:
        del cluster.settings[key]
    cluster.start(*nodes)


def refusal(cluster, node):
    """The log of a node that ends at its start."""
    cluster.launch(node)
    process = cluster.running[node]
    eventually(lambda: process.poll() is not None or cluster.http(node, "/health/ready")[0] == 200)
    assert process.poll() == 1
    del cluster.running[node]
    return cluster.log(node)


def write_old_record(cluster, topic):
    producer = Producer(cluster.client_settings)
    producer.produce(topic, b"entry", b"key", timestamp=int(time.time() - 30 * 86_400) * 1000)
    assert producer.flush(PATIENCE_SECONDS) == 0


@pytest.mark.seconds(10)
@pytest.mark.parametrize(
    "voters, key, value",
    [(1, "log.retention.hours", -1), (1, "log.cleanup.policy", "compact"), (3, "log.retention.ms", -1)],
)
def test_only_an_explicit_value_deletes_more(system, voters, key, value):
    cluster = Cluster(system, {key: value, "log.retention.check.interval.ms": 100}, voters)
    cluster.catch_up()
    cluster.dmq("topic", "create", "ledger")
    write_old_record(cluster, "ledger")
    restart(cluster, without=[key])
    # The second start follows one that had no such line either.
    restart(cluster)

    # When this topic is empty, retention has run.
    explicit = ("-c", "cleanup.policy=delete", "-c", "retention.ms=1d")
    cluster.dmq("topic", "create", "witness", *explicit)
    write_old_record(cluster, "witness")
    eventually(lambda: "entry" not in cluster.dmq("consume", "witness", "-e"))
    assert "entry" in cluster.dmq("consume", "ledger", "-e")
    assert "setting is missing" in cluster.log(1)
    eventually(lambda: "is missing on broker" in cluster.health())

    cluster.settings |= {"log.retention.hours": 336, "log.cleanup.policy": "delete"}
    restart(cluster)
    eventually(lambda: "entry" not in cluster.dmq("consume", "ledger", "-e"))


def test_a_short_retention_ends_with_its_line(system):
    node = Cluster(system, {"log.retention.ms": 123_456}, voters=1)
    node.dmq("topic", "create", "t")
    restart(node, without=["log.retention.ms"])
    assert str(14 * 86_400_000) in node.dmq("config", "get", "--topic", "t", "retention.ms", "--json")


def test_rules_and_a_ban_on_deletion_outlast_their_lines(system):
    guards = {"dmq.topic.rules": "*:partitions=..2", "delete.topic.enable": "false"}
    node = Cluster(system, guards, voters=1)
    node.dmq("topic", "create", "t")
    restart(node, without=guards)
    assert "*:partitions=..2" in node.dmq("topic", "create", "wide", "--partitions", 3, status=1)
    assert "delete.topic.enable" in node.dmq("topic", "delete", "t", status=1)
    node.settings |= {"dmq.topic.rules": "", "delete.topic.enable": "true"}
    restart(node)
    node.dmq("topic", "create", "wide", "--partitions", 3)
    node.dmq("topic", "delete", "t")


def test_the_controller_enforces_the_guards_of_another_broker(system):
    cluster = Cluster(system, voters=1)
    cluster.dmq("topic", "create", "t")
    cluster.settings |= {"dmq.topic.rules": "*:partitions=..2", "delete.topic.enable": "false"}
    cluster.start(2)
    assert "*:partitions=..2" in cluster.dmq("topic", "create", "wide", "--partitions", 3, status=1)
    assert "delete.topic.enable" in cluster.dmq("topic", "delete", "t", status=1)


@pytest.mark.parametrize("reason", ["1 access control entry", "its last start had an authorizer"])
def test_a_single_node_drops_its_authorizer_only_on_purpose(system, reason):
    node = Cluster(system, GUARDED | {"log.retention.ms": -1}, voters=1)
    node.dmq("topic", "create", "t")
    write_old_record(node, "t")
    if "entry" in reason:
        node.dmq("acl", "add", "payroll", "read", "topic:t")
    node.stop(1)
    del node.settings[KEY]
    for attempt in (1, 2):
        assert refusal(node, 1).count(reason) == attempt
    node.settings[KEY] = ""
    node.start(1)
    assert "entry" in node.dmq("consume", "t", "-e")
    eventually(lambda: "all is well" in node.health())


@pytest.mark.seconds(10)
def test_a_node_without_the_authorizer_of_its_cluster_does_not_start(system):
    cluster = Cluster(system, GUARDED)
    del cluster.settings[KEY]
    assert "has an authorizer" in refusal(cluster, 4)
    cluster.dmq("acl", "add", "payroll", "read", "topic:t")
    cluster.stop(3)
    assert refusal(cluster, 3).count("node stops") == 1
    shutil.rmtree(cluster.data(3))
    assert refusal(cluster, 3).count("node stops") == 2
    cluster.settings |= AUTHORIZER
    cluster.start(3)


def test_entries_wait_until_every_broker_has_an_authorizer(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2)
    cluster.settings |= {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    add = (system.dmq, "acl", "add", "payroll", "read", "topic:t", "-b", cluster.addresses[1])
    cluster.stop(1)
    cluster.start(1)
    assert "broker 2 would not enforce" in system.run(*add).output
    cluster.stop(2)
    cluster.start(2)
    assert system.run(*add).status == 0


@pytest.mark.seconds(5)
def test_one_broker_cannot_open_the_resources_without_entries(system):
    def lists_topic():
        topics = cluster.http(2, "/api/v1/metadata/topics")[1]
        return "salaries" in str(topics)

    cluster = Cluster(system, {**GUARDED, "allow.everyone.if.no.acl.found": "false"}, voters=1)
    cluster.dmq("topic", "create", "salaries")
    # For broker 2, anonymous clients are no super users.
    cluster.settings |= {"allow.everyone.if.no.acl.found": "true", "super.users": "User:admin"}
    cluster.start(2)
    assert not lists_topic()
    cluster.settings |= GUARDED
    cluster.stop(1)
    cluster.start(1)
    eventually(lists_topic)
