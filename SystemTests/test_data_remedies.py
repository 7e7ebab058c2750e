"""Findings about disks and records end when the operator does what health prints."""

import shutil

import pytest

from clusters import ALONE, Cluster
from damaged_logs import SETTINGS, VALUES, create, segments, write
from health_reports import gone, printed, told
from scripts.waiting import eventually
from volumes import tmpfs


def count(cluster):
    return cluster.dmq("consume", "events", "--exit").count("record ")


def test_the_loss_of_a_volume_with_group_offsets_is_accepted(system):
    cluster = Cluster(
        system,
        {**SETTINGS, "offsets.topic.num.partitions": 4, "offsets.topic.replication.factor": 1},
        voters=1,
    )
    cluster.start(2)
    create(cluster, {"events": [2]})
    write(cluster, ["events"])
    for group in "abcd":
        cluster.dmq("group", "reset-offsets", group, "-t", "events", "--to-earliest", "--execute")
    cluster.stop(2)
    shutil.rmtree(cluster.data(2))
    cluster.start(2)
    found = told(cluster, "volume-missing", "discard __consumer_offsets events")
    cluster.dmq(*printed(found, "set-aside list"))
    cluster.dmq(*printed(found, "set-aside discard"))
    gone(cluster, "volume-missing")


def test_records_that_an_unclean_election_has_cut_are_restored(system):
    cluster = Cluster(system, {**SETTINGS, "min.insync.replicas": 1}, voters=1)
    cluster.start(2, 3)
    create(cluster, {"events": [2, 3]})
    for node in (3, 2):
        write(cluster, ["events"])
        cluster.stop(node)
        cluster.wait_offline(node)
    cluster.start(3)
    found = told(cluster, "node-stopped", "impossible, dmq topic elect-leaders")
    cluster.dmq(*printed(found, "topic elect-leaders")[:4])
    cluster.start(2)
    remedy = told(cluster, "records-truncated")["remedy"]
    assert "dmq set-aside list" in remedy and "when broker 2 restarts" in remedy
    assert "events" in cluster.dmq(*printed(told(cluster, "records-set-aside")))
    cluster.dmq("set-aside", "restore", "events", "--to", "events")
    cluster.dmq("set-aside", "discard", "events", "--execute")
    eventually(lambda: not list(cluster.data(2).glob("*-stray")))
    assert count(cluster) == 2 * len(VALUES)
    # The broker remembers the truncation for a day, or until it restarts.
    cluster.stop(2)
    cluster.start(2)
    gone(cluster, "records-truncated")


@pytest.mark.seconds(10)
def test_stray_folders_are_listed_and_removed(system):
    data = system.new_path("user's data")
    cluster = Cluster(system, {**ALONE, "log.dirs": data}, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    shutil.copytree(data / "events-0", data / "unknown-0")
    (data / "unknown-0/partition.metadata").write_text("version: 0\ntopic_id: " + "Q" * 22)
    cluster.start(1)
    listed = system.run("sh", "-c", told(cluster, "stray-folders")["command"])
    assert listed.status == 0
    shutil.rmtree(listed.output.strip().split("\t")[1])
    gone(cluster, "stray-folders")
    assert count(cluster) == len(VALUES)


@pytest.mark.parametrize("remedy", [pytest.param("repair", marks=pytest.mark.release), "replace"])
def test_a_failed_disk_is_put_right(system, remedy):
    cluster = Cluster(system, SETTINGS, voters=1)
    disk = cluster.data("second")
    cluster.settings["log.dirs"] = f"{cluster.data(2)},{disk}"
    cluster.start(2)
    create(cluster, {"events": [2, 1]})
    write(cluster, ["events"])
    cluster.stop(2)
    assert (disk / "events-0").exists()
    (disk / ".lock").unlink()
    (disk / ".lock").mkdir()
    cluster.launch(2)
    assert remedy in told(cluster, "disk-failed")["remedy"]
    cluster.stop(2)
    shutil.rmtree(disk / ".lock" if remedy == "repair" else disk)
    disk.mkdir(exist_ok=True)
    cluster.start(2)
    gone(cluster, "disk-failed")
    assert count(cluster) == len(VALUES)


@pytest.mark.seconds(10)
@pytest.mark.parametrize("remedy", ["free some space", "lower the retention", "add a disk"])
@pytest.mark.release
def test_a_disk_that_fills_up_gets_room(system, remedy):
    with tmpfs(system, 256) as disk, tmpfs(system, 256) as spare:
        settings = {
            "log.dirs": disk / "data",
            "dmq.disk.reserve.bytes": 64 << 20,
            "log.retention.check.interval.ms": 200,
            "dmq.balancer.delay.ms": 200,
            "log.segment.delete.delay.ms": 0,
        }
        cluster = Cluster(system, ALONE | settings, voters=1)
        cluster.dmq("topic", "create", "events", "-p", 2)
        cluster.fill(200, size=500_000)
        (disk / "other").write_bytes(bytes(shutil.disk_usage(disk).free - (30 << 20)))
        assert remedy in told(cluster, "disk-full")["remedy"]
        if remedy == "free some space":
            assert "add a broker" in cluster.dmq(*printed(told(cluster, "disk-not-relieved")), status=None)
            (disk / "other").unlink()
        elif remedy == "lower the retention":
            cluster.dmq("topic", "alter", "events", "-c", "retention.ms=1")
        else:
            cluster.stop(1)
            cluster.settings["log.dirs"] = f"{disk}/data,{spare}/data"
            cluster.launch(1)
        gone(cluster, "disk-not-relieved")
        cluster.fill(10)
        cluster.stop(1)


@pytest.mark.release
def test_a_nearly_full_disk_is_examined(system):
    with tmpfs(system, 128) as disk:
        cluster = Cluster(system, ALONE | {"log.dirs": disk / "data", "dmq.disk.reserve.bytes": 0}, voters=1)
        create(cluster, {"events": [1]})
        write(cluster, ["events"])
        system.run("fallocate", "-l", shutil.disk_usage(disk).free - (5 << 20), disk / "other")
        assert str(disk) in cluster.dmq(*printed(told(cluster, "disk-nearly-full")))
        (disk / "other").unlink()
        gone(cluster, "disk-nearly-full")
        cluster.stop(1)


@pytest.mark.release
@pytest.mark.seconds(10)
def test_an_index_is_rebuilt_when_it_can_be_written_again(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    cluster.start(1)
    index = segments(cluster.data(1) / "events-0")[0].with_suffix(".index")
    index.unlink()
    index.mkdir()
    cluster.dmq("cluster", "scrub", status=1)
    found = told(cluster, "files-damaged")
    index.rmdir()
    cluster.dmq(*printed(found))
    gone(cluster, "files-damaged")
    assert count(cluster) == len(VALUES)
