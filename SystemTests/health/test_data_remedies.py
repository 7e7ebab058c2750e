"""Findings about disks and records end when the operator does what health prints."""

import json
import shutil
import time

import pytest

from clusters import ALONE, Cluster
from damaged_logs import SETTINGS, VALUES, create, segments, write
from health_reports import codes, gone, printed, told
from rest_client import Rest
from runbook_entries import following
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
    with following("records-set-aside", cluster, leads_to="records-truncated", TOPIC="events") as step:
        assert "events" in step("set-aside list", is_advised=True)
        step("set-aside restore")
        assert step("consume").count("record ") == len(VALUES)
        cluster.dmq("set-aside", "restore", "events", "--to", "events")
        step("discard")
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


def test_a_stray_log_is_discarded_only_on_request(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    shutil.copytree(cluster.data(1) / "events-0", cluster.data(1) / "unknown-0")
    (cluster.data(1) / "unknown-0/partition.metadata").write_text("version: 0\ntopic_id: " + "Q" * 22)
    cluster.start(1)
    told(cluster, "stray-folders")
    discard = ("set-aside", "discard", "unknown", "--execute")
    assert f"restore writes {len(VALUES)} records only with --all" in cluster.dmq(*discard, status=1)
    assert json.loads(cluster.dmq(*discard, "--all", "--yes", "--json"))["lastCopies"] == len(VALUES)
    gone(cluster, "stray-folders")


@pytest.mark.seconds(5)
@pytest.mark.parametrize("interim", ["written", "empty", "accepted"])
def test_a_volume_that_was_left_out_returns(system, interim):
    """The bounds of age and space would remove any other set-aside records at once."""
    bounds = {"dmq.set.aside.ms": 1, "dmq.set.aside.percent": 0}
    cluster = Cluster(system, {**SETTINGS, **bounds}, voters=1, starts=False)
    both = f"{cluster.data(1)},{cluster.data('second')}"

    def restart(directories):
        cluster.stop(*cluster.nodes)
        cluster.settings["log.dirs"] = directories
        cluster.start(1)

    def read(name):
        return cluster.dmq("consume", name, "--exit").split("\n")[:-1]

    restart(both)
    create(cluster, {"a": [1], "b": [1]})
    write(cluster, ["a", "b"])
    (topic,) = (name for name in "ab" if (cluster.data("second") / f"{name}-0").exists())
    old, new = read(topic), [] if interim == "empty" else ["later"]
    restart(cluster.data(1))
    found = told(cluster, "volume-missing")
    for value in new:
        assert cluster.http(1, f"/api/v1/storage/topics/{topic}/partitions/0", {"value": value})[0] < 300
    if interim == "accepted":
        cluster.dmq(*printed(found, "set-aside discard"))
    restart(both)
    served, aside = (new, old) if interim == "accepted" else (old, new)
    assert read(topic) == served
    if aside:
        told(cluster, "records-set-aside", f"second-log: {len(aside)} record")
        assert "volume-missing" not in codes(system, cluster.bootstrap)
        cluster.dmq("set-aside", "restore", topic, "--to", "restored")
        assert read("restored") == aside
        cluster.dmq("set-aside", "discard", topic, "--execute")
    gone(cluster, "stray-folders")
    restart(both)
    assert read(topic) == served


class Volumes(Cluster):
    """A single node whose partitions are on the volumes that the test attaches."""

    def __init__(self, system):
        super().__init__(system, SETTINGS, voters=1, starts=False)
        self.settings["metadata.log.dir"] = self.data("metadata")

    def attach(self, *names):
        self.stop(*self.nodes)
        self.settings["log.dirs"] = ",".join(str(self.data(name)) for name in names)
        self.start(1)

    def append(self, value):
        assert self.http(1, "/api/v1/storage/topics/events/partitions/0", {"value": value})[0] < 300

    def values(self):
        return self.dmq("consume", "events", "--exit").split()

    def lose_first_volume(self):
        """Leaves the partition on the volume `second`, while that of its first record is missing."""
        self.attach("first")
        create(self, {"events": [1]})
        self.append("one")
        self.attach("second")
        self.append("two")


def test_health_knows_a_loss_from_the_first_moment_of_a_run(system):
    node = Volumes(system)
    node.lose_first_volume()
    for _ in range(3):
        node.attach("second")
        assert "volume-missing" in codes(system, node.bootstrap)


@pytest.mark.parametrize("returned", ["first", "second"])
def test_a_volume_that_returns_ends_only_its_own_report(system, returned):
    node = Volumes(system)
    node.lose_first_volume()
    # The reports lie in the first log directory.
    node.attach("third", "second")
    for folder in node.data("second").glob("*-stray"):
        folder.rename(node.data("third") / folder.name)
    node.attach("third")
    node.attach("third", returned)
    assert node.values() == [{"first": "one", "second": "two"}[returned]]
    told(node, "volume-missing")


def test_a_forgotten_volume_does_not_answer_for_a_missing_one(system):
    node = Volumes(system)
    node.lose_first_volume()
    node.dmq("set-aside", "discard", "events", "--execute")
    node.attach("third")
    node.append("three")
    node.attach("third", "first")
    assert node.values() == ["three"]
    told(node, "volume-missing")


def with_a_noted_loss(system):
    """Broker 2 has lost the only replica. The controller's log tells when it has the note of that."""
    cluster = Cluster(system, {**SETTINGS, "min.insync.replicas": 1}, voters=1)
    cluster.start(2, 3)
    create(cluster, {"events": [2]})
    write(cluster, ["events"])
    cluster.stop(2)
    shutil.rmtree(cluster.data(2))
    cluster.start(2)
    told(cluster, "volume-missing")
    log = cluster.data(1) / "__cluster_metadata-0"
    eventually(lambda: any(b"/events/0" in path.read_bytes() for path in log.glob("*.log")))
    return cluster


@pytest.mark.seconds(10)
@pytest.mark.parametrize("fate", ["emptied", "drained"])
def test_the_report_of_a_loss_outlives_its_disk(system, fate):
    cluster = with_a_noted_loss(system)
    if fate == "drained":
        cluster.dmq("broker", "drain", 2)
    else:
        cluster.dmq("topic", "alter", "events", "--replicas", 3)
        eventually(lambda: len(cluster.partitions("events")[0]["isr"]) == 3)
    cluster.stop(2)
    shutil.rmtree(cluster.data(2))
    if fate == "emptied":
        cluster.start(2)
    else:
        cluster.wait_offline(2)
        cluster.dmq("broker", "unregister", 2)
    found = told(cluster, "records-set-aside", "records of events-0 may be missing")
    assert "earlier-loss" in cluster.dmq(*printed(found, "set-aside list"))
    cluster.dmq(*printed(found, "set-aside discard"))
    gone(cluster, "records-set-aside")


def test_an_unfinished_move_keeps_its_copy_if_the_source_is_lost(system):
    cluster = Cluster(system, SETTINGS, voters=1, starts=False)
    cluster.settings["log.dirs"] = f"{cluster.data(1)},{cluster.data('second')}"
    cluster.start(1)
    create(cluster, {"a": [1], "b": [1]})
    write(cluster, ["a", "b"])
    (topic,) = (name for name in "ab" if (cluster.data("second") / f"{name}-0").exists())
    cluster.stop(1)
    shutil.copytree(cluster.data("second") / f"{topic}-0", cluster.data(1) / f"{topic}-0.{'a' * 32}-future")
    del cluster.settings["log.dirs"]
    # The second start finds the empty log that the first has begun.
    cluster.start(1)
    cluster.stop(1)
    cluster.start(1)
    told(cluster, "stray-folders")
    restore = ("set-aside", "restore", topic, "--all", "--to", "saved")
    assert f"{len(VALUES)} records written" in cluster.dmq(*restore)


def test_a_trim_says_what_it_frees_and_frees_it(system):
    settings = {"log.retention.check.interval.ms": 100, "log.segment.delete.delay.ms": 0}
    cluster = Cluster(system, {**SETTINGS, **settings}, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    folder = cluster.data(1) / "events-0"

    def trim(*words):
        return cluster.dmq("topic", "trim", "events", *words)

    assert "3 records; this frees no space" in trim("--before-offset", 3, "--dry-run")
    assert trim("--before-offset", 3, "--whole-segments") == "nothing to delete\n"
    size = eventually(
        lambda: len(segments(folder)) == 5 and sum(one.stat().st_size for one in segments(folder)[:2])
    )
    done = json.loads(trim("--before-offset", 12, "--whole-segments", "--json"))
    assert (done["to"], done["records"], done["freedBytes"]) == (10, 10, size)
    eventually(lambda: len(segments(folder)) == 3)
    # The active segment goes too.
    assert "12 records; this frees 37 KiB" in trim("--all")
    eventually(lambda: [int(one.stem) for one in segments(folder)] == [len(VALUES)])


def test_the_dry_run_of_a_trim_promises_nothing_for_a_compacted_topic(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1], "states": [1]})
    write(cluster, ["events", "states"])
    cluster.dmq("topic", "alter", "events", "-c", "cleanup.policy=compact,delete", "--yes")
    cluster.dmq("topic", "alter", "states", "-c", "cleanup.policy=compact", "--yes")
    for options in (["--dry-run"], []):
        shown = cluster.dmq("topic", "trim", "events", "states", "--all", *options, status=1)
        assert "events-0: offsets" in shown and "states-0: offsets" not in shown


def test_a_deletion_and_a_purge_count_their_records(system):
    cluster = Cluster(system, {**SETTINGS, "dmq.delete.grace.ms": 600_000}, voters=1)
    cluster.start(2)
    create(cluster, {"events": [1], "absent": [2]})
    write(cluster, ["events"])
    cluster.stop(2)
    cluster.wait_offline(2)
    assert "with the uncounted records of 1 partition" in cluster.dmq(
        "topic", "delete", "absent", "--dry-run"
    )
    cluster.start(2)
    assert f"deleted with {len(VALUES)} records; dmq topic undelete" in cluster.dmq(
        "topic", "delete", "events"
    )
    cluster.catch_up()
    assert json.loads(cluster.dmq("topic", "purge", "events", "--dry-run", "--json"))["records"] == len(
        VALUES
    )
    assert cluster.dmq("topic", "purge", "events") == f"topic events purged with {len(VALUES)} records\n"


def test_rest_says_what_a_deletion_a_purge_and_an_unclean_election_remove(system):
    cluster = Cluster(
        system, {**SETTINGS, "dmq.delete.grace.ms": 600_000, "min.insync.replicas": 1}, voters=1
    )
    cluster.start(2, 3)
    create(cluster, {"own": [1], "other": [3], "absent": [2], "events": [2, 3]})
    write(cluster, ["own", "other", "absent", "events"])
    for node in (3, 2):
        cluster.stop(node)
        cluster.wait_offline(node)
    cluster.start(3)
    rest = Rest(cluster.addresses[1])
    eventually(lambda: cluster.partitions("other")[0]["leader"] == 3)
    for topic, counts in {"own": (len(VALUES), 0), "other": (len(VALUES), 0), "absent": (0, 1)}.items():
        for kind in ("topics", "deleted-topics"):
            answer = rest.call("DELETE", f"metadata/{kind}/{topic}")
            assert (answer["records"], answer["uncountedPartitions"]) == counts
            cluster.catch_up()
    elected = rest.post("metadata/elections", {"topic": "events", "partition": 0, "type": "UNCLEAN"})
    assert (elected["leader"], elected["endOffset"]) == (3, len(VALUES))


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
    with following("disk-failed", cluster) as step:
        assert remedy in step.found["remedy"]
        step("systemctl stop", node=2)
        if remedy == "replace":
            assert "no leader" not in step("cluster health", status=1)
        shutil.rmtree(disk / ".lock" if remedy == "repair" else disk)
        disk.mkdir(exist_ok=True)
        cluster.start(2)
    assert count(cluster) == len(VALUES)


@pytest.mark.seconds(70)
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
            with following("disk-not-relieved", cluster) as step:
                assert "add a broker" in step("balance", status=None, is_advised=True)
                # After the last sample of the traffic, no change of the load makes the node report its disk.
                time.sleep(20)
                (disk / "other").unlink()
        elif remedy == "lower the retention":
            cluster.dmq("topic", "alter", "events", "-c", "retention.ms=1", "--yes")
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
    with following("files-damaged", cluster) as step:
        index.rmdir()
        step("scrub", is_advised=True)
    assert count(cluster) == len(VALUES)
