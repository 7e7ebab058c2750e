"""`dmq.topic.rules` limits every way to create or change a topic, and only reports existing ones."""

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
)

from clusters import FIXED_LEADERS, Cluster
from health_reports import finding, told
from mirror_sites import Site
from rest_client import Rest
from runbook_entries import following
from scripts.waiting import eventually
from single_requests import ask

RULES = [
    "prod.*:replicas=2..",
    "prod.*:min.insync.replicas=2..",
    "*:partitions=..8",
    "*:retention.ms=1h..30d",
    "prod.archive:retention.ms=..",
]


def set_rules(place, rules):
    place.dmq("config", "set", "--broker", "all", "dmq.topic.rules=" + ",".join(rules))


def broken_rule(futures):
    """None if the request has succeeded."""
    (future,) = futures.values()
    if not future.exception():
        return None
    error = future.exception().args[0]
    assert error.code() == KafkaError.POLICY_VIOLATION, error
    (rule,) = (rule for rule in RULES if f" {rule} " in error.str())
    return rule


@pytest.mark.seconds(5)
@pytest.mark.filterwarnings("ignore:alter_configs")
def test_each_way_to_create_or_change_a_topic_is_refused_with_the_rule(system):
    cluster = Cluster(system, FIXED_LEADERS)
    eventually(lambda: len(cluster.http(1, "/api/v1/metadata/brokers")[1]["brokers"]) == 3)
    set_rules(cluster, RULES)
    admin = AdminClient(cluster.client_settings)

    def create(*arguments, validate_only=False, **more):
        return broken_rule(admin.create_topics([NewTopic(*arguments, **more)], validate_only=validate_only))

    def alter(name, setting, value):
        entry = ConfigEntry(setting, value, incremental_operation=AlterConfigOpType.SET)
        return broken_rule(
            admin.incremental_alter_configs([ConfigResource("topic", name, incremental_configs=[entry])])
        )

    assert create("prod.a", 1, 1, config={"min.insync.replicas": "2"}) == RULES[0]
    assert create("prod.a", 1, replica_assignment=[[1]], config={"min.insync.replicas": "2"}) == RULES[0]
    assert create("prod.a", 1, 3, config={"min.insync.replicas": "1"}) == RULES[1]
    assert create("other", 9, validate_only=True) == RULES[2]
    assert create("other", 1, config={"retention.ms": "-1"}) == RULES[3]
    assert create("other", 1, config={"cleanup.policy": ""}) == RULES[3]
    assert create("other", 1, 1, config={"cleanup.policy": "compact", "retention.ms": "1"}) is None
    assert create("prod.archive", 1, config={"retention.ms": "-1"}) is None
    assert create("prod.archive2", 1, config={"retention.ms": "-1"}) == RULES[3]
    assert create("prod.a", 8) is None
    cluster.catch_up()

    assert broken_rule(admin.create_partitions([NewPartitions("prod.a", 9)])) == RULES[2]
    assert alter("prod.a", "retention.ms", "60000") == RULES[3]
    assert alter("other", "cleanup.policy", "compact,delete") == RULES[3]
    replacement = ConfigResource("topic", "prod.a", {"min.insync.replicas": "1"})
    assert broken_rule(admin.alter_configs([replacement])) == RULES[1]
    assert RULES[0] in cluster.dmq("topic", "alter", "prod.a", "--replicas", 1, status=1)
    assert RULES[3] in cluster.dmq("config", "set", "--broker", "all", "log.retention.ms=60d", status=1)
    assert RULES[3] in cluster.dmq("config", "set", "--broker", 2, "log.retention.ms=60d", status=1)
    assert RULES[2] in cluster.dmq("queue", "create", "jobs", "--partitions", 9, status=1)
    assert RULES[2] in str(
        Rest(cluster.addresses[2]).post("metadata/topics", {"topicName": "r", "numPartitions": 9}, 400)
    )
    assert "for all brokers" in cluster.dmq(
        "config", "set", "--broker", 2, "dmq.topic.rules=*:replicas=1", status=1
    )
    cluster.dmq("config", "set", "--broker", "all", "log.retention.ms=20d")

    set_rules(cluster, ["*:partitions=100.."])
    for address in map(cluster.addresses.get, cluster.nodes):
        (topic,) = ask(
            address, "metadata", 4, topics=[{"name": "new"}], allow_auto_topic_creation=True
        ).topics
        assert topic.error_code == KafkaError.POLICY_VIOLATION
    # The coordinator's topic has four partitions.
    cluster.dmq("consume", "prod.a", "-e", "--group", "readers")
    cluster.catch_up()
    assert sorted(admin.list_topics().topics) == ["__consumer_offsets", "other", "prod.a", "prod.archive"]


@pytest.mark.seconds(5)
def test_existing_topics_are_reported_and_may_come_closer_to_the_rule(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "old", "--partitions", 2, "-c", "retention.ms=90d")
    set_rules(cluster, ["*:retention.ms=1h..30d"])
    assert "old-0" in str(told(cluster, "topic-rule-broken", "*:retention.ms=1h..30d"))
    cluster.dmq("topic", "alter", "old", "--partitions", 3, "-c", "max.message.bytes=2MB")
    assert "would be 91 days" in cluster.dmq("topic", "alter", "old", "-c", "retention.ms=91d", status=1)
    assert "would be 1 s" in cluster.dmq("topic", "alter", "old", "-c", "retention.ms=1s", status=1)
    cluster.dmq("topic", "alter", "old", "-c", "retention.ms=60d")
    with following("topic-rule-broken", cluster, TOPIC="old") as step:
        step("config get")
        step("topic alter")


def test_rules_in_the_settings_file_apply_and_a_mistake_is_named(system):
    site = Site(system, {"dmq.topic.rules": "*:partitions=..2"})
    assert "*:partitions=..2" in site.dmq("topic create t --partitions 3", status=1)
    assert "none of replicas" in site.dmq("config set --broker all dmq.topic.rules=*:replica=3", status=None)
    site.dmq("config set --broker all dmq.topic.rules=*:partitions=..3,safe:min.insync.replicas=2..")
    site.dmq("topic create t --partitions 3")
    assert "would be 1" in site.dmq("topic create safe -c min.insync.replicas=2", status=1)


def test_a_rule_can_name_any_setting(system):
    node = Cluster(system, voters=1)
    node.dmq("topic", "create", "old", "-c", "dmq.ack.durability=page-cache")
    rules = {
        "*:dmq.ack.durability=synced": "dmq.ack.durability=page-cache",
        "*:unclean.leader.election.enable=false": "unclean.leader.election.enable=TRUE",
        "*:max.message.bytes=..2MiB": "max.message.bytes=3MiB",
        "*:cleanup.policy=delete|delete+compact": "cleanup.policy=compact",
    }
    set_rules(node, [*rules, "cache.*:dmq.ack.durability=.."])
    for rule, setting in rules.items():
        assert rule in node.dmq("topic", "create", "t", "-c", setting, status=1)
    node.dmq("topic", "create", "t", "-c", "cleanup.policy=compact,delete")
    node.dmq("topic", "create", "cache.t", "-c", "dmq.ack.durability=page-cache")
    node.dmq("topic", "alter", "old", "-c", "max.message.bytes=2MiB")
    change = ("config", "set", "--broker", "all", "dmq.ack.durability=page-cache")
    assert "topic t would break" in node.dmq(*change, status=1)


def test_a_mirror_reports_a_refused_topic_and_copies_the_others(system):
    east, west = Site(system), Site(system, {"dmq.topic.rules": "*:retention.ms=..30d"})
    east.create("t")
    east.create("t-forever", {"retention.ms": "-1"})
    east.write("a")
    west.dmq(f"mirror create m --source {east.address} --topic t*")
    eventually(lambda: west.field("endOffset") == [1])
    assert "*:retention.ms=..30d" in str(finding(system, west.address, "mirror-problem"))
    east.dmq("topic alter t -c retention.ms=90d")
    east.dmq("topic alter t --partitions 2")
    east.write("b")
    east.create("t2")
    eventually(lambda: west.field("endOffset") == [2, 0] and west.field("endOffset", "t2") == [0])
    west.dmq("config set --broker all dmq.topic.rules=*:retention.ms=..")
    eventually(lambda: west.field("endOffset", "t-forever") == [0])


def test_a_restore_needs_an_exception_from_a_limit_of_the_retention(system):
    old, new = Site(system), Site(system, {"dmq.topic.rules": "*:retention.ms=..30d"})
    old.create()
    old.write("ab")
    old.dmq("backup saved")
    assert "*:retention.ms=..30d" in new.dmq("restore saved", status=1)
    new.dmq("config set --broker all dmq.topic.rules=*:retention.ms=..30d,t:retention.ms=..")
    new.dmq("restore saved")
    assert new.text() == "ab"


@pytest.mark.seconds(4)
def test_a_restore_is_judged_by_the_final_settings_before_it_writes(system):
    old, new = Site(system), Cluster(system)
    old.create("t", {"retention.ms": "7200000"})
    old.write("ab")
    old.dmq("backup saved")
    set_rules(new, ["*:retention.ms=1d.."])
    assert "*:retention.ms=1d.." in new.dmq("restore", system.folder / "saved", status=1)
    assert new.dmq("topic", "list") == ""

    eventually(lambda: len(new.http(1, "/api/v1/metadata/brokers")[1]["brokers"]) == 3)
    new.dmq("topic", "create", "safe", "--replicas", 3, "-c", "min.insync.replicas=3")
    new.catch_up()
    new.dmq("backup", system.folder / "second")
    set_rules(new, ["*:min.insync.replicas=3.."])
    new.dmq("restore", system.folder / "second", "--topic", "safe", "--to", "copy")
