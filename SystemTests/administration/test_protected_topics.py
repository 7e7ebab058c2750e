"""`dmq.protected`, and the question before a shorter retention."""

import re

import pytest
from confluent_kafka import KafkaException, TopicPartition

from clusters import Cluster
from mirror_sites import Site, mirrored
from object_stores import QUICK_TIERING
from rest_client import Rest
from scripts.waiting import eventually
from single_requests import ask
from terminals import at_terminal

TOPIC, BROKER = 2, 4
POLICY_VIOLATION = 44
PROTECTED = {"dmq.protected": "true"}


def replace_settings(site, *resources):
    """The error codes of one non-incremental AlterConfigs."""
    asked = [
        {
            "resource_type": kind,
            "resource_name": name,
            "configs": [{"name": key, "value": value} for key, value in values.items()],
        }
        for kind, name, values in resources
    ]
    answer = ask(site.address, "alter_configs", 2, resources=asked, validate_only=False)
    return [one.error_code for one in answer.responses]


def follow_advice(site, refusal):
    site.dmq(re.search(r"first run dmq (config set --topic \S+ dmq.protected=false)", refusal)[1])


def test_no_api_removes_the_records_of_a_protected_topic(system):
    site = Site(system)
    site.create(config=PROTECTED)
    site.write("abc")
    for line in (
        "topic delete t --dry-run",
        "topic trim t --all",
        "topic alter t -c retention.ms=7",
        "topic alter t -c retention.bytes=1GB",
        "topic alter t -c cleanup.policy=compact",
        "topic alter t -c dmq.protected=false -c retention.ms=7",
        "config set --broker all log.retention.ms=7",
        "config set --broker 1 log.cleanup.policy=compact",
    ):
        assert "topic t is protected" in site.dmq(line, 1)
    rest = Rest(site.address)
    assert "protected" in str(rest.call("DELETE", "metadata/topics/t", status=400))
    assert "protected" in str(rest.post("metadata/topics/t/settings", {"retention.ms": 7}, 400))
    (trim,) = site.admin.delete_records([TopicPartition("t", 0, 3)]).values()
    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        trim.result()

    longer = (TOPIC, "t", {"retention.ms": "-1"})
    assert replace_settings(site, longer) == [0]
    assert replace_settings(site, (TOPIC, "t", {})) == [POLICY_VIOLATION]
    site.dmq("config set --broker all log.retention.ms=-1")
    # Each of the two would be harmless without the other.
    assert sorted(replace_settings(site, (TOPIC, "t", {}), (BROKER, "", {}))) == [0, POLICY_VIOLATION]
    site.dmq("topic alter t -p 2")
    assert site.text() == "abc"
    follow_advice(site, site.dmq("topic delete t", 1))
    site.dmq("topic delete t")


def test_an_internal_topic_is_deleted_only_after_its_protection_is_lifted(system):
    site = Site(system)
    site.create()
    site.commit(1)
    refusal = Rest(site.address).call("DELETE", "metadata/topics/__consumer_offsets", status=400)
    assert "the committed offsets of all consumer groups" in str(refusal)
    (deletion,) = site.admin.delete_topics(["__consumer_offsets"]).values()
    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        deletion.result()
    assert site.committed() == 1
    follow_advice(site, site.dmq("topic delete __consumer_offsets --force --dry-run", 1))
    site.dmq("topic delete __consumer_offsets --force")


def test_no_retention_empties_an_internal_topic(system):
    site = Site(system, {"log.retention.check.interval.ms": 50})
    site.create()
    site.commit(1)
    short = {"cleanup.policy": "delete", "retention.ms": "1"}
    assert replace_settings(site, (TOPIC, "__consumer_offsets", short)) == [0]
    site.create("witness", short)
    for _ in range(2):
        site.write("a", "witness")
        eventually(lambda: not site.read("witness"))
    site.broker.stop()
    site.start()
    assert site.committed() == 1


def test_the_state_of_groups_and_queues_can_be_protected(system):
    site = Site(system)
    site.create()
    site.commit(1)
    site.dmq("queue create jobs")
    site.dmq("topic alter __consumer_offsets jobs -c dmq.protected=true")
    for change in ("delete", "alter -p 9", "alter -c cleanup.policy=delete"):
        assert "is protected" in site.dmq(f"topic {change} __consumer_offsets --force", 1)
    assert site.committed() == 1
    assert "is protected" in site.dmq("queue delete jobs", 1)
    assert "jobs" in site.dmq("group list")


def test_a_separate_controller_goes_by_the_settings_file_of_the_broker(system):
    cluster = Cluster(system, voters=1, starts=False)
    own = {"listeners": f"CONTROLLER://{cluster.addresses[1]}", "controller.listener.names": "CONTROLLER"}
    cluster.launch(1, {"process.roles": "controller", **own}, name="controller")
    file = {"log.retention.hours": 24 * 365, "dmq.delete.grace.ms": "1h"}
    cluster.launch(2, {"process.roles": "broker", "controller.listener.names": "CONTROLLER", **file})
    eventually(lambda: cluster.is_ready(2))
    cluster.dmq("topic", "create", "t", "-c", "dmq.protected=true")
    assert "is protected" in cluster.dmq("topic", "alter", "t", "-c", "retention.ms=30d", status=1)
    cluster.dmq("topic", "create", "kept")
    cluster.dmq("topic", "create", "brief", "-c", "dmq.delete.grace.ms=1")
    cluster.dmq("topic", "delete", "kept", "brief")
    eventually(lambda: "brief" not in cluster.dmq("topic", "list", "--deleted"))
    cluster.dmq("topic", "undelete", "kept")


def test_a_protected_copy_does_not_follow_the_slips_of_its_source(system):
    east, west = mirrored(system)
    east.write("abc")
    eventually(lambda: "t" in west.dmq("topic list").split() and west.text() == "abc")
    west.dmq("topic alter t -c dmq.protected=true")
    east.dmq("topic trim t --all")
    east.dmq("topic alter t -c retention.ms=1h -p 2")
    east.write("d")
    eventually(lambda: "is protected" in str(west.status()) and len(west.field("state")) == 2)
    eventually(lambda: west.text() == "abcd")

    west.broker.stop()
    east.write("ef")
    east.dmq("topic trim t --all")
    west.start()
    eventually(lambda: "stopped" in west.field("state"))
    assert west.text() == "abcd"
    west.dmq("mirror failover m")
    east.dmq("topic alter t -c dmq.protected=true")
    assert "is protected" in west.dmq("mirror reverse m --save cut", 1)


def test_a_backup_restores_the_protection_after_the_default_retention(system):
    old, new = Site(system), Site(system)
    old.dmq("config set --broker all log.retention.ms=1d")
    old.create(config=PROTECTED)
    old.write("abc")
    old.dmq("backup saved")
    new.dmq("restore saved")
    assert "is protected" in new.dmq("topic delete t", 1)


def test_a_restore_fills_a_topic_that_is_protected_already(system):
    old, new = Site(system), Site(system)
    old.create(config={"retention.ms": "86400000"})
    old.create("other", PROTECTED)
    old.write("abc")
    old.dmq("config set --topic other retention.ms=30d")
    old.dmq("config set --broker all log.retention.ms=1d")
    old.dmq("backup saved")
    new.dmq("topic create t bystander -c dmq.protected=true")
    assert "log.retention.ms is not restored" in new.dmq("restore saved", 1)
    assert new.dmq("config get -t bystander retention.ms") != "86400000\n"
    assert (new.text(), new.dmq("config get -t t retention.ms")) == ("abc", "86400000\n")
    for topic in ("t", "other"):
        assert "is protected" in new.dmq(f"topic delete {topic}", 1)


def typed(site, line, answer):
    return at_terminal([site.system.dmq, *line.split(), "-b", site.address], answer)


def test_a_new_retention_that_deletes_records_needs_consent(system):
    site = Site(system, {"log.retention.check.interval.ms": 100})
    site.create(config={"segment.bytes": "1000"})
    for letter in "abcde":
        site.write([letter * 700])
    for line, effect in {
        "topic alter t -c retention.ms=0": "topic t: this deletes 5 records",
        "config set --broker all log.retention.bytes=1000": "topic t: this deletes 3 records",
        "config set --broker 1 log.retention.bytes=0": "topic t: this deletes 4 records",
        "config set --topic t cleanup.policy=compact": "of 5 records only the latest",
    }.items():
        status, shown = typed(site, line, "")
        assert (status, effect in shown) == (1, True), shown
        refusal = site.dmq(line, 1)
        assert effect in refusal and "add --yes" in refusal
    assert typed(site, "topic alter t -c retention.ms=1d", "n")[0] == 0
    site.dmq("config set --broker all log.retention.ms=0")
    assert "deletes 5 records" in site.dmq("config set --topic t retention.ms= --dry-run")
    assert len(site.read()) == 5

    assert typed(site, "topic alter t -c retention.bytes=1000", "y")[0] == 0
    eventually(lambda: len(site.read()) == 2)
    assert typed(site, "topic alter t -c retention.bytes=0 --yes", "n")[0] == 0
    assert "topic t: this deletes" in site.dmq("topic alter t -c retention.ms=0 --yes")
    eventually(lambda: not site.read())


def test_records_in_tiered_storage_are_counted_protected_and_brought_back(system):
    store = system.new_path("store")
    store.mkdir()
    site = Site(system, {**QUICK_TIERING, "dmq.remote.storage.url": f"file://{store}"})
    site.dmq(
        "topic create t -c remote.storage.enable=true -c local.retention.bytes=0 -c dmq.delete.grace.ms=1h"
    )
    site.write("abc")
    off = "topic alter t -c remote.storage.enable=false -c remote.log.delete.on.disable=true"
    eventually(lambda: "deletes 3 records" in site.dmq(f"{off} --dry-run"))
    assert "deletes 3 records" in site.dmq("topic alter t -c retention.ms=1 --dry-run")
    site.dmq("topic delete t")
    site.broker.kill()
    site.start()
    site.dmq("topic undelete t")
    site.dmq("topic alter t -c dmq.protected=true")
    assert "is protected" in site.dmq(off, 1)
    assert site.text() == "abc"
