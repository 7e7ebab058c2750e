"""`metadata.log.dir` as a directory of its own, and nodes that have partitions and no metadata log."""

import json
import shutil

import pytest

from clusters import NODES, Quorum
from commands import dmq
from scripts.waiting import wait_for

LOG = "__cluster_metadata-0"
SERVER = "server --listen 127.0.0.1:0 --data-dir data"
OWN_DISK = "--set metadata.log.dir=metadata"


def add_record(system, *, has_setting=True, health=0):
    """Starts and stops the node. Returns the number of its records, and its health."""
    settings = {"metadata.log.dir": f"{system.folder}/metadata"} if has_setting else {}
    broker = system.broker(settings | {"num.partitions": "4"}, system.folder / "data")
    dmq(system, f"produce events -b {broker.address}", b"paid\n")
    count = dmq(system, f"consume events --exit -b {broker.address}").count("paid")
    report = dmq(system, f"cluster health -b {broker.address}", status=health)
    assert broker.stop() == 0
    return count, report


def folders(path):
    return sorted(entry.name for entry in path.iterdir() if entry.is_dir())


def test_all_commands_use_the_directory_and_it_gets_no_partitions(system):
    options = f"--data-dir data {OWN_DISK} --listen 127.0.0.1:0"
    formatting = f"cluster format {options} --add-scram SCRAM-SHA-256=[name=alice,password=a]"
    dmq(system, formatting)
    assert add_record(system)[0] == 1
    assert folders(system.folder / "metadata") == [LOG] and LOG not in folders(system.folder / "data")
    assert b"alice" in next(system.folder.glob(f"metadata/{LOG}/*.log")).read_bytes()
    assert "has run before" in dmq(system, formatting, status=1)
    assert "1 topic with 4 partitions" in dmq(system, f"cluster recover-quorum {options} --dry-run")
    assert add_record(system)[0] == 2
    shutil.rmtree(system.folder / "data")
    cluster = json.loads(dmq(system, f"cluster format {options} --json"))["clusterID"]
    assert cluster in (system.folder / "metadata/meta.properties").read_text()


def test_the_only_voter_does_not_start_without_the_directory(system):
    add_record(system)
    metadata = system.folder / "metadata"
    assert "no new cluster begins" in dmq(system, SERVER, status=1)
    unmounted = metadata.rename(system.folder / "unmounted")
    assert "no new cluster begins" in dmq(system, f"{SERVER} {OWN_DISK}", status=1)
    shutil.rmtree(metadata)
    metadata.touch()
    assert "it has the metadata log" in dmq(system, f"{SERVER} {OWN_DISK}", status=1)
    metadata.unlink()
    unmounted.rename(metadata)
    (metadata / "events-9").mkdir()
    assert "add it to log.dirs" in dmq(system, f"{SERVER} {OWN_DISK}", status=2)
    (metadata / "events-9").rmdir()
    assert add_record(system)[0] == 2


@pytest.mark.parametrize("content", ["nothing", "a log", "a link"])
def test_a_metadata_log_in_the_log_directories_stays_there(system, content):
    if content == "a log":
        add_record(system)
        shutil.rmtree(system.folder / "data")
    elif content == "a link":
        (system.folder / "metadata").symlink_to("data")
    add_record(system, has_setting=False)
    count, report = add_record(system, health=int(content != "a link"))
    assert count == 2 and ("metadata.log.dir has no effect" in report) == (content != "a link")
    assert ("is not used" in report) == (content == "a log")


@pytest.mark.seconds(15)
def test_voters_without_their_metadata_logs_elect_nobody_and_one_of_them_fetches_it(system):
    cluster = Quorum(system)

    def launch_with_disks():
        for node in NODES:
            cluster.launch(node, {"metadata.log.dir": cluster.data(f"metadata{node}")})

    launch_with_disks()
    cluster.create_events()
    cluster.stop(*NODES, kills=True)
    for node in NODES:
        cluster.launch(node)
    wait_for("the reports", lambda: all("no new cluster begins" in cluster.log(node) for node in NODES))
    assert cluster.attempt("topic", "create", "other", seconds=3).returncode != 0
    cluster.stop(*NODES, kills=True)
    assert not list(cluster.folder.glob("*/*-stray"))
    shutil.rmtree(cluster.data("metadata3"))
    launch_with_disks()
    cluster.wait_until_healthy()
    assert cluster.count() == 100


@pytest.mark.seconds(10)
def test_partitions_are_moved_by_hand_out_of_the_directory_of_the_metadata_log(system):
    cluster = Quorum(system)
    cluster.start(*NODES)
    cluster.create_events()
    cluster.stop(*NODES)
    for node in NODES:
        old, new = cluster.data(node), cluster.data(f"new{node}")
        settings = {"metadata.log.dir": old, "log.dirs": new}
        cluster.must("cluster", "format", *cluster.options(node, {"log.dirs": f"{old},{new}"}))
        for name in set(folders(old)) - {LOG}:
            (old / name).rename(new / name)
        cluster.launch(node, settings)
    cluster.wait_until_healthy()
    assert cluster.count() == 100


def test_log_directories_may_lie_inside_it(system):
    outer = system.folder / "outer"
    for _ in range(2):
        assert system.broker({"metadata.log.dir": str(outer)}, outer / "logs").stop() == 0
    assert folders(outer) == [LOG, "logs"]
