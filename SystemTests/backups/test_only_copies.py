"""Tiering, backup and restore keep the only copy of records when their input is older or incomplete."""

import json
import os
import re
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from harness import AUTHORIZER, Broker
from rest_client import TIMEOUT_SECONDS, Rest
from scripts.waiting import eventually

QUICK = {
    "dmq.lanes": 1,
    "group.initial.rebalance.delay.ms": 0,
    "dmq.remote.describe.interval.ms": 100,
    "dmq.remote.upload.interval.ms": 100,
    "dmq.remote.sweep.interval.ms": 100,
    "remote.log.manager.task.interval.ms": 50,
    "log.segment.delete.delay.ms": 0,
    "log.cleaner.backoff.ms": 50,
    "offsets.topic.num.partitions": 1,
}


class Node:
    """A cluster of one node. All nodes of a test share a bucket and a backup folder."""

    def __init__(self, system, settings=None):
        self.system, self.data = system, system.new_path("data")
        self.bucket, self.backup = system.folder / "bucket", system.folder / "backup"
        self.bucket.mkdir(exist_ok=True)
        self.url = f"file://{self.bucket}"
        self.start(settings)

    def start(self, settings=None):
        log = self.system.new_path("broker.log")
        own = {**QUICK, "dmq.remote.storage.url": self.url, **(settings or {})}
        self.broker = Broker(self.system.start_broker(own, self.data, log), log)

    def dmq(self, *words, status=0, text=""):
        command = [str(word) for word in (self.system.dmq, *words, "-b", self.broker.address)]
        done = subprocess.run(
            command, input=text, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False
        )
        assert status in (None, done.returncode), done.stdout + done.stderr
        return done.stdout + ("" if words[0] == "consume" else done.stderr)

    def create(self, topic="events"):
        self.dmq("topic", "create", topic, "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")

    def write(self, values, topic="events"):
        for value in values:
            self.dmq("produce", topic, text=f"{value}\n")

    def upload(self, values, topic="events"):
        """Each letter becomes a segment that is only in the bucket."""

        def is_done():
            found = json.loads(self.dmq("topic", "describe", topic, "--offsets", "--json"))
            end = found["partitions"][0]["nextOffset"]
            listed = self.system.run(
                self.system.dmq, "bucket", "verify", self.url, "--quick", "--json"
            ).output
            return found["tiers"][0]["localStartOffset"] == end and re.search(
                f'"{topic}".*"nextOffset":{end},', listed
            )

        for value in values:
            self.write(value, topic)
            eventually(is_done)

    def read(self, topic="events"):
        return "".join(self.dmq("consume", topic, "--exit").split())

    def await_health(self, text):
        eventually(lambda: text in " ".join(self.dmq("cluster", "health", status=None).split()))

    def objects(self, folder="segments"):
        return sorted(self.bucket.glob(f"{folder}/*/*/*"))

    def snapshot(self):
        self.broker.stop()
        shutil.copytree(self.data, f"{self.data}-before")
        self.start()

    def roll_back(self, keeps_token=False):
        """Without the owner token, as in the bucket of release 0.5.0, only the manifests show the loss."""
        self.broker.kill()
        for token in [] if keeps_token else self.bucket.glob("clusters/*/owner"):
            token.unlink()
        shutil.rmtree(self.data)
        shutil.move(f"{self.data}-before", self.data)
        self.start()

    def content(self):
        return json.loads((self.backup / "content.json").read_text().splitlines()[1])


@pytest.fixture
def node(system):
    return Node(system)


@pytest.mark.parametrize(("local", "keeps_token"), [("x", False), ("xxy", False), ("xxy", True)])
def test_an_older_disk_leaves_the_bucket_alone_until_it_is_reclaimed(node, local, keeps_token):
    node.create()
    node.upload("a")
    node.snapshot()
    node.upload("bc")
    node.create("later")
    node.upload("z", "later")
    before = node.objects()
    node.roll_back(keeps_token)
    node.dmq("config", "set", "--topic", "events", "local.retention.ms=-2")
    node.write(local)
    # The metadata log grows past the offset of the newer description.
    node.dmq("topic", "create", "wide", "-p", 40)
    assert node.objects() == before
    node.await_health("--reclaim")
    assert node.read() == f"a{local}"
    assert "--discard-local" in node.dmq("restore", node.url, "--reclaim", "-t", "events", status=1)
    assert node.objects() == before
    node.dmq("restore", node.url, "--reclaim", "--discard-local")
    kept = node.read()
    assert kept in ("abc", f"abc{local[2:]}")
    node.dmq("config", "set", "--topic", "events", "local.retention.ms=1")
    node.upload("d")
    assert (node.read(), node.read("later")) == (f"{kept}d", "z")
    node.await_health("all is well")


def test_a_running_cluster_keeps_its_topics_unless_they_are_taken_and_gets_them_back(system, node):
    node.create()
    node.upload("ab")
    # A longer interval gives a busy machine more time for the next heartbeat.
    node.broker.stop()
    node.start({"dmq.remote.describe.interval.ms": 1500})
    other = Node(system)
    assert "still runs, so nothing" in other.dmq("restore", node.url, status=1)

    def state():
        return node.objects() + node.objects("manifests") + list(node.bucket.glob("clusters/*"))

    before = state()
    for _ in range(2):
        other.dmq("restore", node.url, "--read-only")
    other.write("x")
    assert other.read() == "abx"
    other.dmq("topic", "alter", "events", "-p", 2)
    other.await_health("all is well")
    other.dmq("topic", "delete", "events")
    # The folder is free again once the purge has ended.
    eventually(lambda: "1 topic and" in other.dmq("restore", node.url, "--read-only", status=None))
    assert state() == before

    taker = Node(system)
    manifests = node.objects("manifests")
    taker.dmq("restore", node.url, "--take-over")
    eventually(lambda: node.objects("manifests") != manifests)
    node.write("c")
    node.await_health("another cluster has restored")
    node.dmq("restore", node.url, "--reclaim")
    node.upload("d")
    taker.await_health("another cluster has restored")
    assert node.read() == "abcd"
    node.await_health("all is well")


def test_a_restore_reports_missing_objects_and_a_backup_leaves_its_topic_alone(system, node):
    node.create()
    node.upload("a")
    node.dmq("backup", node.backup)
    older = {path: path.read_bytes() for path in node.objects("manifests")[-1:]}
    node.upload("bcd")
    node.dmq("backup", system.folder / "later")
    node.broker.kill()
    for heartbeat in node.bucket.glob("clusters/*/heartbeat"):
        heartbeat.unlink()
    new = Node(system)

    def swap_manifests(others):
        present = {path: path.read_bytes() for path in node.objects("manifests")}
        for path in present:
            path.unlink()
        for path, content in others.items():
            path.write_bytes(content)
        return present

    newest = swap_manifests(older)
    assert "has segments after offset 1" in new.dmq("restore", node.url, status=1)
    swap_manifests(newest)
    last = node.objects()[-1]
    last.unlink()
    assert f"{last.name} is missing" in new.dmq("restore", node.url, status=1)
    assert "offsets 3 to 3" in new.dmq("restore", node.url, "--incomplete", status=1)
    assert "events is skipped" in new.dmq("restore", node.backup)
    report = new.dmq("restore", system.folder / "later", status=1)
    assert "only the backup has events-0 from offset 3" in report and "delete" not in report
    new.upload("e")
    assert new.read() == "abce"


def test_damaged_objects_are_repaired_before_their_local_copies_are_evicted(node):
    node.dmq("topic", "create", "events", "-c", "remote.storage.enable=true")
    for count, value in enumerate("abcde", 1):
        node.write(value)
        eventually(lambda count=count: len(node.objects()) == count)
    missing, cut, flipped, replaced, intact = node.objects()
    missing.unlink()
    cut.write_bytes(cut.read_bytes()[:-9])
    flipped.write_bytes(flipped.read_bytes().replace(b"c", b"b"))
    replaced.write_bytes(intact.read_bytes())
    node.dmq("config", "set", "--topic", "events", "local.retention.ms=1")
    node.upload("f")
    assert node.system.run(node.system.dmq, "bucket", "verify", node.url).status == 0
    assert node.read() == "abcdef"
    node.await_health("all is well")


def test_a_scrub_fails_while_the_bucket_has_damage(node):
    node.create()
    node.upload("ab")
    lost = node.objects()[0]
    content = lost.read_bytes()
    lost.unlink()
    assert f"{lost.name} is missing" in node.dmq("cluster", "scrub", status=1)
    assert not json.loads(node.dmq("cluster", "scrub", "--status", "--json", status=1))["isIntact"]
    assert "--give-up" not in node.dmq("cluster", "health", status=None)
    lost.write_bytes(content)
    assert "no damage remains" in node.dmq("cluster", "scrub")


def test_an_older_disk_does_not_replace_the_group_offsets_of_newer_records(system, node):
    def commit(group, *topics):
        for topic in topics:
            node.dmq("group", "reset-offsets", group, "-t", topic, "--to-latest", "--execute")

    def is_stored(group):
        with suppress(FileNotFoundError):
            return any(group in path.read_bytes() for path in node.bucket.glob("clusters/*/groups/0/0*[0-9]"))
        return False

    node.create()
    node.upload("a")
    node.dmq("topic", "create", "wide", "-p", 8)
    commit("readers", "events")
    node.snapshot()
    node.create("later")
    node.upload("b")
    node.upload("y", "later")
    commit("readers", "events", "later")
    commit("before", "events")
    node.upload("c")
    node.upload("z", "later")
    eventually(lambda: is_stored(b"before"))
    node.roll_back()
    # The log of offsets grows past the version in the bucket.
    commit("afterwards", "wide")
    eventually(lambda: is_stored(b"afterwards"))
    node.broker.kill()
    for heartbeat in node.bucket.glob("clusters/*/heartbeat"):
        heartbeat.unlink()
    new = Node(system)
    new.dmq("restore", node.url)
    for topic, unread in [("events", "c"), ("later", "z")]:
        assert new.dmq("consume", topic, "--group", "readers", "-n", 1).split() == [unread]


def test_a_cached_download_that_the_disk_has_damaged_is_downloaded_again(node):
    if node.system.run("stat", "-f", "-c", "%T", node.data).output.strip() == "tmpfs":
        pytest.skip("tmpfs has no disk to read pages from")
    node.create()
    node.upload([["original"]])
    assert node.read() == "original"
    cached = []
    for path in Path(f"/proc/{node.broker.process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            if "remotecache" in path.readlink().name:
                cached.append(path)
    with cached[0].open("r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"O", file.read().index(b"original"))
        os.fsync(file.fileno())

        def is_whole_after_eviction():
            # A socket may hold the page for a while after sendfile.
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return node.dmq("consume", "events", "--exit", status=None).split() == ["original"]

        eventually(is_whole_after_eviction)


def test_an_older_content_file_does_not_cost_the_later_records_of_a_backup(system, node):
    content = node.backup / "content.json"
    node.write("a")
    node.dmq("backup", node.backup)
    older = content.read_bytes()
    node.write("bc")
    node.dmq("backup", node.backup)
    node.dmq("topic", "trim", "events:0", "--before-offset", 2)
    content.write_bytes(older)
    assert "content.json is older" in node.dmq("backup", node.backup)
    (node.backup / "content-copy.json").write_text("damaged")
    new = Node(system)
    new.dmq("restore", node.backup, "--all-records")
    assert new.read() == "abc"


def test_a_backup_without_its_content_file_is_not_overwritten(node):
    node.write("a")
    node.dmq("backup", node.backup)
    node.dmq("topic", "delete", "events")
    (node.backup / "content.json").unlink()
    assert "no content.json" in node.dmq("backup", node.backup, status=1)
    assert list(node.backup.glob("records/events/*/0.log"))


def test_a_backup_keeps_offsets_and_permissions_that_the_cluster_cannot_show(system):
    node = Node(system, {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    node.write("a")
    node.dmq("consume", "events", "--group", "readers", "-n", 1)
    Rest(node.broker.address).allow("other", "Describe", "Topic", "secrets")
    node.dmq("config", "set", "--broker", "all", "log.retention.ms=-1")
    node.dmq("backup", node.backup)
    before = node.content()
    node.broker.stop()
    node.start({"authorizer.class.name": ""})
    node.dmq("backup", node.backup)
    node.dmq("topic", "delete", "events")
    node.dmq("config", "set", "--broker", "all", "log.retention.ms=1", "--yes")
    node.dmq("backup", node.backup)
    fields = ["commits", "acls", "brokerSettings"]
    assert [field for field in fields if before[field] and node.content()[field] == before[field]] == fields


def test_a_backup_keeps_its_records_when_the_log_start_goes_back(system, node):
    node.write("abc")
    node.dmq("backup", node.backup)
    node.dmq("topic", "trim", "events:0", "--before-offset", 1)
    node.snapshot()
    node.dmq("topic", "trim", "events:0", "--before-offset", 2)
    node.dmq("backup", node.backup)
    node.roll_back()
    node.dmq("backup", node.backup, status=1)
    new = Node(system)
    new.dmq("restore", *node.backup.glob("earlier-*"), "--all-records")
    assert new.read() == "abc"


def test_a_backup_keeps_its_records_when_a_topic_without_compaction_has_gaps(node):
    node.dmq("topic", "create", "events", "-c", "segment.ms=1", "-c", "min.cleanable.dirty.ratio=0")
    node.dmq("produce", "events", "--key", "k", text="a\n")
    node.dmq("backup", node.backup)
    node.dmq("config", "set", "--topic", "events", "cleanup.policy=compact", "--yes")

    def has_gap():
        node.dmq("produce", "events", "--key", "k", text="b\n")
        return "a" not in node.read()

    eventually(has_gap)
    node.dmq("config", "set", "--topic", "events", "cleanup.policy=delete")
    assert "restores the earlier records" in node.dmq("backup", node.backup, status=1)


def test_pruning_does_not_take_a_damaged_batch_for_an_old_one(node):
    node.write("abc")
    node.dmq("backup", node.backup)
    node.dmq("topic", "trim", "events:0", "--before-offset", 1)
    (file,) = node.backup.glob("records/events/*/0.log")
    content = bytearray(file.read_bytes())
    content[len(content) // 3 + 7] ^= 1
    file.write_bytes(content)
    reports = [node.dmq("backup", node.backup, "--prune", "1ms", status=None) for _ in range(2)]
    assert "is damaged" in reports[1]
    assert file.read_bytes() == content
