"""The entries of the runbook that start from what an operator sees."""

import json
import re
import time

import pytest
from confluent_kafka import Producer

from clusters import ALONE, Cluster
from damaged_logs import SETTINGS, VALUES, create, write
from harness import SECURED_NODES
from runbook_entries import TEXTS, following
from scripts.waiting import eventually

ALL = len(VALUES)


def with_events(system, settings=None):
    cluster = Cluster(system, {**SETTINGS, **ALONE, **(settings or {})}, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    return cluster


def count(cluster, topic="events"):
    if topic not in cluster.dmq("topic", "list").split():
        return 0
    return cluster.dmq("consume", topic, "--exit").count("record ")


@pytest.mark.release
def test_producers_time_out_because_of_the_minimum_of_replicas(system):
    cluster = with_events(system)
    cluster.launch(2)
    eventually(lambda: cluster.is_ready(2))
    create(cluster, {"pair": [1, 2]})
    cluster.dmq("topic", "alter", "pair", "-c", "min.insync.replicas=2")
    cluster.stop(2)

    def times_out():
        errors = []
        producer = Producer(cluster.client_settings | {"message.timeout.ms": 2000})
        producer.produce("pair", b"x", on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        return errors[0]

    with following("producers-time-out", cluster, symptom=times_out, TOPIC="pair") as step:
        assert "next steps: dmq runbook node-stopped" in step("cluster health", status=1)
        step("quota list")
        assert "min.insync.replicas" in step("topic describe")
        with following("node-stopped", cluster) as inner:
            inner("systemctl start", node=2)


def test_a_deleted_topic_is_brought_back_and_protected(system):
    cluster = with_events(system, {"dmq.delete.grace.ms": "1h"})
    cluster.dmq("topic", "delete", "events")
    with following("topic-deleted", cluster, symptom=lambda: count(cluster) != ALL, TOPIC="events") as step:
        assert "events" in step("--deleted")
        step("undelete")
        step("dmq.protected")
    assert "protected" in cluster.dmq("topic", "delete", "events", status=1)


def test_a_deleted_topic_is_restored_from_a_backup(system):
    cluster, folder = with_events(system, {"dmq.delete.grace.ms": 0}), system.new_path("backup")
    cluster.dmq("backup", folder)
    cluster.dmq("topic", "delete", "events")
    with following("topic-deleted", cluster, symptom=lambda: count(cluster) != ALL, TOPIC="events") as step:
        assert "events" not in step("--deleted")
        step("dmq restore", FOLDER=folder)


def test_records_that_a_short_retention_has_removed_are_restored_beside_their_topic(system):
    cluster = with_events(system, {"log.retention.check.interval.ms": 100})
    folder = system.new_path("backup")
    cluster.dmq("backup", folder)
    cluster.dmq("config", "set", "--topic", "events", "retention.ms=1", "--yes")
    # The command fails if retention overtakes it, which can happen until the last segment has gone.
    eventually(lambda: not cluster.dmq("consume", "events", "--exit", status=None))

    def lacks_records():
        return count(cluster) == count(cluster, "events-restored") == 0

    with following("topic-trimmed", cluster, symptom=lacks_records, TOPIC="events") as step:
        step("config set")
        cluster.catch_up()
        cluster.fill(1, size=5)
        step("dmq restore", FOLDER=folder)
        assert step("consume").count("record ") == ALL
    assert cluster.dmq("consume", "events", "--exit").split() == ["xxxxx"]


def test_the_offsets_of_a_group_are_put_back(system):
    cluster = with_events(system)
    # In milliseconds, and later than the first records.
    time.sleep(0.002)
    moment = time.time_ns() // 1_000_000
    write(cluster, ["events"])

    def reset(*words):
        return cluster.dmq("group", "reset-offsets", "billing", "-t", "events", *words, "--execute")

    def lag():
        return json.loads(cluster.dmq("group", "describe", "billing", "--json"))["offsets"][0]["lag"]

    reset("--to-offset", 30)
    (column,) = re.findall(r"column `(\w+)`", TEXTS["group-reset"])
    header, row = (line.split() for line in reset("--to-latest").splitlines()[:2])
    with following("group-reset", cluster, symptom=lambda: lag() == 0, GROUP="billing") as step:
        step("--to-offset", TOPIC="events", PARTITION=0, OFFSET=row[header.index(column)])
        assert re.search(r"\b30\b", step("group describe"))
    assert lag() == 2 * ALL - 30

    reset("--to-latest")
    with following("group-reset", cluster, symptom=lambda: lag() == 0, GROUP="billing") as step:
        step("--to-time", TIME=moment)
    assert lag() == ALL


def test_an_administrator_gets_the_cluster_back(system):
    without = {"super.users": "User:node"}
    cluster = Cluster(system, {**SECURED_NODES, **ALONE, **without}, voters=1, listener="CLIENTS")

    def is_denied():
        login = "-X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=secret"
        line = f"acl add bob read topic:events {login}"
        return "lacks the permission" in cluster.dmq(*line.split(), status=None)

    def restart(settings):
        cluster.stop(1)
        cluster.settings |= settings
        cluster.start(1)

    with following("locked-out", cluster, symptom=is_denied, user="admin", USER="admin") as step:
        restart({"super.users": "User:node;User:admin"})
        step("acl list")
        step("acl add")
        restart(without)
