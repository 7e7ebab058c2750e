"""A replica loses its folder before its first checkpoint, and an operator changes the replicas."""

import shutil
import time

import pytest

from clusters import Cluster
from damaged_logs import SETTINGS, VALUES, create, segments, write
from scripts.waiting import eventually


@pytest.fixture
def cluster(system):
    settings = {"min.insync.replicas": 1, "dmq.replica.comparison.timeout.ms": 300}
    cluster = Cluster(system, {**SETTINGS, **settings}, voters=1)
    cluster.start(2, 3)
    create(cluster, {"events": [2, 3]})
    write(cluster, ["events"])
    return cluster


def move(cluster, replicas):
    body = {"topic": "events", "partition": 0, "replicas": replicas}
    assert cluster.http(1, "/api/v1/metadata/reassignments", body)[0] < 300


def stored_count(cluster, node):
    return sum(file.read_bytes().count(b"record ") for file in segments(cluster.data(node) / "events-0"))


@pytest.mark.parametrize("kills", [False, True])
def test_neither_the_empty_replica_nor_a_new_one_is_elected(cluster, kills):
    cluster.stop(3)
    cluster.stop(2, kills=kills)
    shutil.rmtree(cluster.data(2) / "events-0")
    if not kills:
        (cluster.data(2) / ".dmq_inventory").unlink()
    cluster.start(2, waits=False)
    eventually(lambda: (cluster.data(2) / "events-0").exists())
    move(cluster, [2, 1])
    # A wrong election would come after the time-out of the comparison.
    time.sleep(2)
    cluster.start(3)
    eventually(lambda: 1 in cluster.partitions("events")[0]["isr"])
    assert stored_count(cluster, 1) == len(VALUES)


def test_the_other_replica_stays_until_removed_files_are_written_again(cluster):
    shutil.rmtree(cluster.data(3) / "events-0")
    move(cluster, [3])
    eventually(lambda: cluster.partitions("events")[0]["replicas"] == [3])
    cluster.stop(3, kills=True)
    assert stored_count(cluster, 3) == len(VALUES)


def test_a_directory_of_kafka_is_not_marked_as_used_by_an_adoption(system):
    data = system.new_path("data")
    data.mkdir()
    (data / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=ZGF0YS1kaXJlY3RvcnktMA\n")
    assert "has not run" in system.run(system.dmq, "cluster", "adopt", data).output
    assert [file.name for file in data.iterdir()] == ["meta.properties"]
