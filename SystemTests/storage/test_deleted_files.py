"""Deleted records leave the disk after file.delete.delay.ms, without a check of retention."""

from confluent_kafka.admin import AdminClient

from commands import dmq
from scripts.waiting import wait_for


def test_the_files_of_a_deleted_topic_go_after_their_delay(system):
    data = system.new_path("data")
    settings = {"log.retention.check.interval.ms": "1d", "log.segment.delete.delay.ms": "1"}
    address = system.broker(settings, data).address
    dmq(system, f"topic create events --partitions 1 -b {address}")
    dmq(system, f"produce events -b {address}", b"record\n")
    admin = AdminClient({"bootstrap.servers": address})
    admin.delete_topics(["events"])["events"].result()
    wait_for("the removal of the topic", lambda: not list(data.glob("events-0*")))


def test_a_start_removes_the_deleted_files_of_the_metadata_log(system):
    data = system.new_path("data")
    assert system.broker(data=data).stop() == 0
    folder = data / "__cluster_metadata-0"
    # What a node of dmq or of Kafka leaves if it ends within file.delete.delay.ms.
    for ending in (".log", ".index", ".timeindex", ".snapshot", "-0000000001.checkpoint"):
        (folder / f"{3:020}{ending}.deleted").touch()
    assert system.broker(data=data).stop() == 0
    assert not list(folder.glob("*.deleted"))
