"""The entries of the runbook about partitions, disks and buckets, whose faults no other test stages."""

import json
import re
import shutil
import time

import pytest
from confluent_kafka import Producer

from clusters import ALONE, Cluster
from damaged_logs import SETTINGS, VALUES, create, flip_within, write
from harness import SECURED_NODES
from object_stores import QUICK_TIERING, error
from rest_client import Rest
from runbook_entries import following, settings_file
from scripts.waiting import PATIENCE_SECONDS, eventually
from volumes import tmpfs

ALL = len(VALUES)


def count(cluster, topic="events"):
    return cluster.dmq("consume", topic, "--exit").count("record ")


def with_brokers(system, *brokers, settings=None):
    """Node 1 is the only voter."""
    cluster = Cluster(system, {**SETTINGS, **(settings or {})}, voters=1)
    cluster.start(*brokers)
    cluster.catch_up()
    return cluster


def mount(cluster, node, volume):
    """Restarts a broker on another volume, or on an empty one. Returns the one that it had."""
    cluster.stop(node)
    former = cluster.data(node).rename(cluster.system.new_path("volume"))
    if volume:
        volume.rename(cluster.data(node))
    cluster.start(node)
    return former


@pytest.mark.release
@pytest.mark.seconds(15)
def test_a_replica_that_was_out_of_sync_leads_and_the_loss_is_accepted(system):
    cluster = Cluster(
        system, {**SETTINGS, "min.insync.replicas": 1, "offsets.topic.replication.factor": 1}, 1
    )
    # The group's offsets are on node 1, which stays.
    cluster.dmq("group", "describe", "billing", status=None)
    cluster.start(2, 3)
    create(cluster, {"events": [2, 3]})
    for node in (3, 2):
        write(cluster, ["events"])
        cluster.dmq("group", "reset-offsets", "billing", "-t", "events", "--to-latest", "--execute")
        cluster.stop(node)
        cluster.wait_offline(node)
    lost = cluster.data(2).rename(system.new_path("volume"))
    cluster.start(3)
    with following(
        "no-leader", cluster, detail="no leader", leads_to="leader-outdated", TOPIC="events"
    ) as step:
        step("topic describe")
        step("--dry-run")
        assert cluster.partitions("events")[0]["leader"] != 3
        step("--unclean")
    cluster.start(2)
    with following("leader-outdated", cluster, TOPIC="events") as step:
        assert step("dmq-dump-log", FOLDER=lost / "events-0").count("record 21") == 2
        step("set-aside list")
        assert re.search(rf"\b{2 * ALL} +{ALL}\b", step("group describe", GROUP="billing"))
        step("reset-offsets", GROUP="billing", PARTITION=0, OFFSET=ALL)
        step("discard")
    assert count(cluster) == ALL
    cluster.fill(1, size=5)
    assert cluster.dmq("consume", "events", "--group", "billing", "--exit").split() == ["xxxxx"]


@pytest.mark.release
def test_a_user_with_more_rights_sees_the_topics_that_fail(system):
    cluster = Cluster(system, {**SECURED_NODES, "min.insync.replicas": 1}, voters=1, listener="CLIENTS")
    cluster.start(2)
    admin = "-X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=secret".split()
    cluster.dmq("acl", "add", "bob", "describe", "cluster", *admin)
    cluster.dmq("topic", "create", "secret", "-p", 2, "-r", 1, *admin)
    cluster.stop(2)
    with following("hidden-topics-fail", cluster, user="bob") as step:
        assert "secret-" in step("cluster health", user="admin", status=1)
        cluster.start(2)


@pytest.mark.release
def test_a_pair_gets_a_third_replica_and_loses_its_throttle(system):
    cluster = with_brokers(system, 2, 3)
    cluster.dmq("topic", "create", "events", "-p", 1, "-r", 2, "-c", "min.insync.replicas=2")
    write(cluster, ["events"])
    with following("all-replicas-needed", cluster, TOPIC="events") as step:
        step("topic alter")
    eventually(lambda: len(cluster.partitions("events")[0]["isr"]) == 3)
    cluster.throttle(1000)
    with following("throttle-left", cluster, TOPIC="events") as step:
        step("config set")
    assert count(cluster) == ALL


@pytest.mark.release
@pytest.mark.seconds(15)
def test_a_volume_that_was_not_attached_replaces_the_empty_one(system):
    cluster, folder = with_brokers(system, 2), system.new_path("saved")
    create(cluster, {"events": [2]})
    write(cluster, ["events"])
    volume = mount(cluster, 2, None)
    cluster.fill(1, size=5)
    with following("volume-missing", cluster, leads_to="volume-outdated", TOPIC="events") as step:
        step("dmq backup", NEW_FOLDER=folder)
        mount(cluster, 2, volume)
        step("dmq restore", NEW_FOLDER=folder)
    with following("volume-outdated", cluster, TOPIC="events") as step:
        step("set-aside list")
        step("discard")
    assert count(cluster) == ALL
    assert cluster.dmq("consume", "events-saved", "--exit").split() == ["xxxxx"]


@pytest.mark.release
def test_the_loss_of_a_volume_is_accepted(system):
    cluster = with_brokers(system, 2)
    create(cluster, {"events": [2]})
    write(cluster, ["events"])
    mount(cluster, 2, None)
    with following("volume-missing", cluster, TOPIC="events") as step:
        assert "events" in step("set-aside list")
        step("discard")
    write(cluster, ["events"])
    assert count(cluster) == ALL


@pytest.mark.release
@pytest.mark.seconds(15)
def test_the_later_volume_replaces_a_snapshot(system):
    cluster, folder = with_brokers(system, 2), system.new_path("saved")
    create(cluster, {"events": [2]})
    cluster.stop(2)
    snapshot = shutil.copytree(cluster.data(2), system.new_path("snapshot"))
    cluster.start(2)
    write(cluster, ["events"])
    later = mount(cluster, 2, snapshot)
    cluster.fill(1, size=5)
    with following("volume-outdated", cluster, NEW_FOLDER=folder, TOPIC="events") as step:
        step("dmq backup")
        mount(cluster, 2, later)
        step("dmq restore")
        # The later volume lacks the records that were written to the snapshot.
        step("discard")
    assert count(cluster) == ALL
    assert cluster.dmq("consume", "events-saved", "--exit").split() == ["xxxxx"]


def test_the_records_of_a_stray_log_are_copied_before_it_is_removed(system):
    cluster = Cluster(system, SETTINGS | ALONE, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    shutil.copytree(cluster.data(1) / "events-0", cluster.data(1) / "unknown-0")
    (cluster.data(1) / "unknown-0/partition.metadata").write_text("version: 0\ntopic_id: " + "Q" * 22)
    cluster.start(1)
    with following("stray-folders", cluster, TOPIC="unknown") as step:
        stray = json.loads(cluster.dmq("set-aside", "list", "--json"))["id"]
        assert stray in step("set-aside list")
        assert f"{ALL} records" in step("discard TOPIC --id ID", ID=stray)
        step("set-aside restore", ID=stray)
        step("--execute", ID=stray)
    assert count(cluster, "unknown-restored") == ALL


def fill_up(cluster, disk):
    """Writes 100 MB of records that are two days old, and leaves less room than the reserve."""
    cluster.dmq("topic", "create", "events", "-p", 1, "-c", "segment.bytes=20000000")
    producer = Producer(cluster.client_settings)
    for _ in range(200):
        producer.produce("events", bytes(500_000), timestamp=int(time.time() - 2 * 86_400) * 1000)
    assert producer.flush(PATIENCE_SECONDS) == 0
    (disk / "other").write_bytes(bytes(shutil.disk_usage(disk).free - (30 << 20)))


FULL = {
    **SETTINGS,
    **ALONE,
    "dmq.disk.reserve.bytes": 64 << 20,
    "log.retention.check.interval.ms": 200,
    "log.segment.delete.delay.ms": 0,
}


@pytest.mark.release
@pytest.mark.seconds(10)
def test_a_topic_moves_off_a_full_disk(system):
    with tmpfs(system, 256) as disk, tmpfs(system, 512) as spare:
        cluster = Cluster(system, FULL | {"log.dirs": disk / "data"}, voters=1)
        fill_up(cluster, disk)
        cluster.stop(1)
        cluster.settings["log.dirs"] = f"{disk}/data,{spare}/data"
        cluster.launch(1)
        with following("disk-full", cluster, TOPIC="events") as step:
            assert "events" in step("log-dirs")
            step("move-logs", ID=1, PATH=spare / "data")
        cluster.fill(1)
        assert cluster.dmq("consume", "events", "--exit", "--format", "%o\\n").split()[::200] == ["0", "200"]
        cluster.stop(1)


@pytest.mark.release
@pytest.mark.seconds(10)
def test_a_full_disk_is_trimmed(system):
    with tmpfs(system, 256) as disk:
        cluster = Cluster(system, FULL | {"log.dirs": disk / "data"}, voters=1)
        fill_up(cluster, disk)
        with following("disk-full", cluster, TOPIC="events") as step:
            step("topic trim")
            step("topic trim", without="--dry-run")
            # The retention of the last step would make room too.
            eventually(lambda: shutil.disk_usage(disk).free > 64 << 20)
            step("config set")
        cluster.fill(1)
        cluster.stop(1)


@pytest.mark.release
@pytest.mark.seconds(10)
def test_a_repair_that_is_throttled_ends_by_itself(system):
    cluster = with_brokers(system, 2)
    create(cluster, {"events": [1, 2]})
    write(cluster, ["events"])
    cluster.throttle(100)
    cluster.catch_up()
    for value in VALUES[:15]:
        flip_within(cluster.data(1) / "events-0", value)
    Rest(cluster.addresses[1]).post("scrub/start")
    with following("under-repair", cluster) as step:
        assert "events-0" in step("--status", status=1)
        cluster.throttle(None)
    assert count(cluster) == ALL


def test_the_access_to_a_bucket_is_tested_and_repaired(system, mock_store):
    settings = {**QUICK_TIERING, **ALONE, "dmq.remote.storage.endpoint": mock_store.url}
    cluster = Cluster(system, settings, voters=1)
    cluster.dmq("topic", "create", "events", "-p", 1, "-c", "remote.storage.enable=true")
    allowing, mock_store.intercept = mock_store.intercept, lambda _: error(403, "AccessDenied")
    write(cluster, ["events"])
    values = {"URL": settings["dmq.remote.storage.url"], "FILE": settings_file(cluster, 1)}
    with following("store-fails", cluster, **values) as step:
        assert "AccessDenied" in step("bucket check", status=1)
        mock_store.intercept = allowing
        step("bucket check")
    eventually(lambda: any("segments/" in key for key in mock_store.keys()))
