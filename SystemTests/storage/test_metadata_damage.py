"""Damaged or older metadata, stray folders and failed disks, with real processes."""

import json
import os
import shutil

import pytest

from clusters import ALONE, NODES, Quorum
from scripts.waiting import PATIENCE_SECONDS, wait_for


@pytest.fixture
def cluster(system):
    return Quorum(system)


def flip(data, word):
    segment = min(data.glob("__cluster_metadata-0/*.log"))
    content = bytearray(segment.read_bytes())
    content[content.index(word)] ^= 1
    segment.write_bytes(content)


def create(cluster, topic, *options):
    cluster.must("topic", "create", topic, *options)
    cluster.must("produce", topic, "--no-progress", text="record\n")


def test_a_damaged_voter_returns_and_removes_only_deleted_topics(cluster):
    for node in NODES:
        cluster.launch(node)
    cluster.create_events()
    create(cluster, "deleted", "--replicas", 3)
    cluster.stop(1)
    cluster.must("topic", "delete", "deleted")
    data = cluster.data(1)
    flip(data, b"events")
    shutil.copytree(data / "deleted-0", data / "unknown-0")
    (data / "unknown-0/partition.metadata").write_text("version: 0\ntopic_id: " + "Q" * 22)
    cluster.launch(1)
    wait_for("the log is whole", lambda: "metadata log repaired" in cluster.log(1))
    wait_for("the deleted topic is gone", lambda: not list(data.glob("deleted-*")))
    cluster.wait_until_healthy()

    def has_advice():
        """The node measures its stray folders in the background, on a timer."""
        finished = cluster.attempt("cluster", "health")
        return finished.returncode == 0 and "KiB in stray folders" in finished.stdout

    wait_for("the advice", has_advice)
    assert list(data.glob("unknown-0.*-stray/*.log"))


def test_the_only_voter_gives_up_records_only_on_request(cluster):
    def recover(*words):
        return cluster.attempt("cluster", "recover-quorum", *cluster.options(1, ALONE), *words)

    cluster.launch(1, ALONE)
    for topic in ("events", "later"):
        create(cluster, topic)
    cluster.stop(1)
    flip(cluster.data(1), b"later")
    cluster.launch(1, ALONE)
    assert cluster.running[1].wait(PATIENCE_SECONDS) != 0
    assert "--accept-loss" in cluster.log(1)
    assert "is damaged" in recover().stderr
    assert recover("--accept-loss").returncode == 0
    cluster.launch(1, ALONE)
    assert cluster.count() == 1
    assert list(cluster.data(1).glob("later-0.*-stray"))


def test_the_only_voter_begins_no_new_cluster_beside_its_failed_disk(cluster):
    settings = ALONE | {"log.dirs": f"{cluster.data(1)},{cluster.data('second')}"}
    cluster.launch(1, settings)
    create(cluster, "events")
    cluster.stop(1)
    (cluster.data(1) / ".lock").unlink()
    (cluster.data(1) / ".lock").mkdir()
    cluster.launch(1, settings)
    assert cluster.running[1].wait(PATIENCE_SECONDS) != 0
    assert "it has the metadata log" in cluster.log(1)
    assert (cluster.data("second") / "events-0").exists()


def test_a_running_broker_keeps_replicas_that_a_recovered_quorum_lacks(cluster):
    for node in NODES:
        cluster.launch(node)
    cluster.wait_until_healthy()
    cluster.stop(1)
    create(cluster, "later", "--replicas", 2)
    cluster.stop(3, kills=True)
    wait_for(
        "the quorum is recovered",
        lambda: cluster.attempt("cluster", "recover-quorum", *cluster.options(1), seconds=1).returncode == 0,
    )
    cluster.launch(1)
    wait_for("the replica is closed", lambda: not (cluster.data(2) / "later-0").exists())
    assert b"record" in next(cluster.data(2).glob("later-0.*-stray/*.log")).read_bytes()


def test_a_fault_in_a_mapped_index_takes_only_its_directory_offline(cluster):
    def write():
        text = os.urandom(8000).hex() + "\n"
        # Less than replica.lag.time.max.ms: the leader must not wait for the replica on the failed disk.
        assert cluster.attempt("produce", "failing", "--no-progress", text=text, seconds=25).returncode == 0

    for node in NODES:
        directories = f"{cluster.data(node)},{cluster.data(f'second{node}')}"
        cluster.launch(node, {"log.dirs": directories, "replica.lag.time.max.ms": 300_000})
    cluster.wait_until_healthy()
    create(cluster, "failing", "--partitions", 1, "--replicas", 3)
    topic = json.loads(cluster.must("topic", "describe", "failing", "--json"))
    follower = topic["partitions"][0]["leader"] % 3 + 1
    index = next(cluster.data(f"second{follower}").glob("failing-0/*.index"))
    wait_for("the index is mapped", lambda: write() or index.stat().st_size)
    # The kernel answers an access beyond the end of a file as it answers a disk error: with SIGBUS.
    os.truncate(index, 0)
    for _ in range(3):
        write()
    assert cluster.running[follower].poll() is None
    assert cluster.log(follower).count('event="log directory offline"') == 1
    wait_for("the balancer knows", lambda: "has failed; in" in cluster.attempt("cluster", "balance").stdout)
