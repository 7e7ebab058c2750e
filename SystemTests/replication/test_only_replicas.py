"""Reassignments neither hide what an only replica has lost, nor make a loss up."""

import json
import shutil

import pytest

from clusters import Cluster
from damaged_logs import SETTINGS, VALUES, create, flip_within, segments, write
from health_reports import finding
from scripts.waiting import wait_for


def move(cluster, topic, replicas):
    body = {"topic": topic, "partition": 0, "replicas": replicas}
    wait_for("the reassignment", lambda: cluster.http(1, "/api/v1/metadata/reassignments", body)[0] == 200)


def wait_in_sync(cluster, topic, replicas):
    wait_for("the copy", lambda: sorted(cluster.partitions(topic)[0]["isr"]) == replicas)


def losses(cluster):
    lines = cluster.dmq("set-aside", "list", "--json", status=None).splitlines()
    folders = [json.loads(line) for line in lines if line.startswith("{")]
    return [(folder["topic"], folder["reason"]) for folder in folders if folder["isLoss"]]


def wait_for_review(data):
    """Each review of the set-aside folders removes the empty ones that are no loss."""
    folder = data / f"events-0.5e7a51de15{0:022}-stray"
    # The second one shows that the first has ended.
    for _ in range(2):
        folder.mkdir()
        wait_for("the review", lambda: not folder.exists())


def lose_first_segment(cluster):
    cluster.stop(2)
    (cluster.data(2) / ".dmq_inventory").unlink()
    segments(cluster.data(2) / "events-0")[0].unlink()
    return "missing-segment"


def damage_last_batch(cluster):
    cluster.stop(2, kills=True)
    flip_within(cluster.data(2) / "events-0", VALUES[-1])
    return "damaged-tail"


@pytest.mark.seconds(20)
@pytest.mark.parametrize(
    ("damage", "is_moving"),
    [(lose_first_segment, False), (damage_last_batch, True)],
)
def test_a_new_replica_does_not_end_the_report_of_a_loss(system, damage, is_moving):
    checkpoints = ("log.flush.offset.checkpoint.interval.ms", "replica.high.watermark.checkpoint.interval.ms")
    cluster = Cluster(system, {**SETTINGS, **dict.fromkeys(checkpoints, 600_000)}, voters=1)
    cluster.start(2)
    create(cluster, {"events": [2]})
    write(cluster, ["events"])
    reason = damage(cluster)
    if is_moving:
        move(cluster, "events", [2, 1])
    cluster.start(2)
    if not is_moving:
        wait_for("the summary", lambda: list(cluster.data(2).glob("*-stray/set-aside.properties")))
        move(cluster, "events", [2, 1])
    wait_in_sync(cluster, "events", [1, 2])
    wait_for_review(cluster.data(2))
    assert cluster.dmq("consume", "events", "--exit").count("record ") < len(VALUES)
    assert losses(cluster) == [("events", reason)]
    cluster.dmq("cluster", "health", status=1)
    cluster.dmq("set-aside", "discard", "events", "--execute", "--yes")
    wait_for("health", lambda: "all is well" in cluster.health())


@pytest.mark.seconds(10)
def test_an_older_volume_is_a_loss_until_a_new_replica_has_caught_up(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    cluster.start(2, 3)
    create(cluster, {"copied": [2], "waiting": [2]})
    cluster.stop(2)
    shutil.copytree(cluster.data(2), cluster.data("snapshot"))
    cluster.start(2)
    write(cluster, ["copied", "waiting"])
    cluster.stop(3)
    move(cluster, "copied", [2, 1, 3])
    move(cluster, "waiting", [2, 3])
    wait_in_sync(cluster, "copied", [1, 2])
    cluster.stop(2)
    shutil.rmtree(cluster.data(2))
    cluster.data("snapshot").rename(cluster.data(2))
    cluster.start(2)
    wait_in_sync(cluster, "copied", [1, 2])
    finding(system, cluster.bootstrap, "volume-outdated")
    assert losses(cluster) == [("waiting", "older-volume")]
