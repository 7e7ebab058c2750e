"""Files that are removed or replaced under a running broker, and other brokers beside a journal."""

import json
import re
import shutil
from datetime import timedelta

import pytest
from confluent_kafka import Producer
from kafka.record.util import calc_crc32c

from clusters import ALONE, WITHOUT_BALANCER, Cluster
from scripts.waiting import PATIENCE_SECONDS, SHORT_PAUSE, wait_for
from single_requests import ask

# Only partitions that share a lane use the journal.
pytestmark = pytest.mark.lanes(1)

PARTITIONS = 8
CHECKPOINTS = ("log.flush.offset.checkpoint.interval.ms", "replica.high.watermark.checkpoint.interval.ms")


class Node(Cluster):
    """A single node whose topic has records in a journal."""

    def __init__(self, system, checkpoint_interval=600_000):
        settings = {**ALONE, **WITHOUT_BALANCER, **dict.fromkeys(CHECKPOINTS, checkpoint_interval)}
        super().__init__(system, settings, voters=1)
        self.dmq("topic", "create", "events", "--partitions", PARTITIONS)
        self.written = []
        self.producer = Producer({**self.client_settings, "log_level": 0})
        self.journal = self.data(1) / "dmq-journal-0"
        self.write_until(lambda: self.journal.exists() and b"<record" in self.journal.read_bytes())

    def write(self):
        for partition in range(PARTITIONS):
            self.written.append(f"<record {len(self.written):05}>")
            self.producer.produce("events", self.written[-1], partition=partition)
        assert self.producer.flush(PATIENCE_SECONDS) == 0

    def write_until(self, condition):
        wait_for("a condition under load", lambda: self.write() or condition(), pause=SHORT_PAUSE)
        self.write()

    def values(self, topic="events"):
        return sorted(re.findall(r"<record \d+>", self.dmq("consume", topic, "--exit")))

    def folders_that_stop_kafka(self):
        """Kafka's LogManager throws at any folder that is not named like a partition."""
        names = [path.name for path in self.data(1).iterdir() if path.is_dir()]
        return [name for name in names if not re.fullmatch(r".+-\d+(\.\w+-(delete|future|stray))?", name)]


def remove(path):
    path.unlink()


def replace(path):
    """As rsync and editors do."""
    shutil.copy(path, path.with_name("copy")).replace(path)


def empty(path):
    path.write_bytes(b"")


def remove_fence(path):
    path.with_name("start_and_stop_dmq_before_kafka").rmdir()


def rarely(change):
    return pytest.param(change, marks=pytest.mark.release)


@pytest.mark.parametrize("change", [remove, replace, rarely(empty), rarely(remove_fence)])
def test_a_changed_journal_costs_no_record(system, change):
    node = Node(system)
    change(node.journal)
    node.write_until(lambda: "damaged file repaired" in node.log(1))
    node.crash()
    assert node.values() == node.written
    node.dmq("cluster", "health")


@pytest.mark.parametrize("change", [remove, replace])
def test_a_changed_active_segment_costs_no_record(system, change):
    node = Node(system, checkpoint_interval=500)
    change(node.data(1) / "events-0" / f"{0:020}.log")
    node.write_until(lambda: "damaged file repaired" in node.log(1))
    node.crash()
    assert node.values() == node.written


@pytest.mark.parametrize("change", [remove, replace])
def test_a_changed_segment_of_the_metadata_log_costs_no_topic(system, change):
    node = Node(system)
    change(max(node.data(1).glob("__cluster_metadata-0/*.log")))
    wait_for("the repair", lambda: "metadata log repaired" in node.log(1))
    node.dmq("topic", "create", "later")
    node.crash()
    assert node.partitions("later")
    assert node.values() == node.written


def test_a_journal_that_is_missing_after_a_kill_is_reported(system):
    node = Node(system)
    node.stop(1, kills=True)
    node.journal.unlink()
    node.start(1)
    wait_for("the report", lambda: "damaged-journal" in node.health())
    node.dmq("set-aside", "discard", "dmq-journal", "--execute")
    node.dmq("cluster", "health")


def test_a_fence_that_an_earlier_release_has_left_is_no_loss(system):
    node = Node(system)
    node.stop(1)
    # Release 0.5.0 has replayed the journal, has written the inventory without the stage, and was killed.
    (node.data(1) / "start_and_stop_dmq_before_kafka").mkdir()
    (node.data(1) / ".kafka_cleanshutdown").unlink()
    inventory = node.data(1) / ".dmq_inventory"
    content = inventory.read_bytes()[:-5]
    inventory.write_bytes(content + calc_crc32c(content).to_bytes(4, "big"))
    node.start(1)
    assert "journal is damaged" not in node.log(1)
    assert node.values() == node.written


def test_kafka_is_kept_out_after_a_kill_until_an_orderly_stop(system):
    node = Node(system, checkpoint_interval=500)
    points = node.data(1) / "recovery-point-offset-checkpoint"
    node.write_until(lambda: points.exists() and "events" in points.read_text())
    topics = [{"name": "events", "partitions": [{"partition_index": 0, "offset": 1}]}]
    ask(node.addresses[1], "delete_records", 2, topics=topics, timeout=timedelta(seconds=PATIENCE_SECONDS))
    earlier = points.read_text()
    node.write_until(lambda: points.read_text() != earlier)
    node.stop(1, kills=True)
    assert node.folders_that_stop_kafka()
    # A failed start of Kafka leaves these files without entries.
    for name in ("recovery-point-offset-checkpoint", "log-start-offset-checkpoint"):
        (node.data(1) / name).write_text("0\n0\n")
    node.start(1)
    assert node.values() == node.written[1:]
    node.write_until(node.folders_that_stop_kafka)
    assert node.stop(1) == [0]
    assert not node.folders_that_stop_kafka()


def test_records_of_a_journal_that_another_broker_has_skipped_are_restored(system):
    node = Node(system)
    node.stop(1, kills=True)
    # The tails may have been written already.
    for segment in node.data(1).glob("events-0/*.log"):
        content = segment.read_bytes()
        segment.write_bytes(content.partition(node.written[-PARTITIONS].encode())[0])
    # Without the journal, dmq does to the directory what Kafka would.
    hidden = node.journal.rename(system.new_path("journal"))
    for name in node.folders_that_stop_kafka():
        (node.data(1) / name).rmdir()
    node.start(1)
    node.write()
    lost = sorted(set(node.written) - set(node.values()))
    assert lost
    node.stop(1)
    hidden.rename(node.journal)
    node.start(1)

    def counted():
        lines = node.dmq("set-aside", "list", "--json").splitlines()
        return sum(row["records"] or 0 for row in map(json.loads, lines) if row["isLoss"])

    wait_for("the count", lambda: counted() == len(lost))
    assert "skipped-journal" in node.health()
    node.dmq("set-aside", "restore", "events", "--to", "restored")
    assert node.values("restored") == lost
    node.dmq("set-aside", "discard", "events", "--execute")
    node.dmq("cluster", "health")
