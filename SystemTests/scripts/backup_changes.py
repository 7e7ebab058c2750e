"""Backups of topics that change between two runs, and the permissions of their files:

backup_changes.py CASE DMQ FOLDER      the name of a function below, the program, and a new folder
"""

import ctypes
import glob
import json
import os
import re
import shutil
import signal
import stat
import sys

import confluent_kafka

from backup import dmq as run_dmq
from backup import interrupt, producer
from brokers import single_node
from checks import confluent_admin_client, create
from group_offsets import fetch_offsets
from stored_data import read_partition, reader
from waiting import PATIENCE_SECONDS, wait_for

PR_CAPBSET_DROP, CAP_DAC_OVERRIDE = 24, 1


class Site:
    """A source broker, a target broker and a backup folder."""

    def __init__(self, program, folder):
        os.makedirs(folder)
        self.program, self.folder, self.backup = program, folder, f"{folder}/backup"
        self.source, self.target = (
            single_node(
                program, f"{folder}/{name}", [f"log.cleaner.backoff.ms={pause}", "quota.window.num=2"]
            )
            for name, pause in (("source", 100), ("target", 3_600_000))
        )
        for broker in (self.source, self.target):
            broker.start()

    def dmq(self, *words, **options):
        return run_dmq(self.program, self.source.bootstrap, *words, **options)

    def on_target(self, *words, **options):
        return run_dmq(self.program, self.target.bootstrap, *words, **options)

    def back_up(self, *words, status=0):
        return self.dmq("backup", self.backup, *words, status=status)

    def write(self, topic, *values, key=None):
        """Writes one batch."""
        client = producer(self.source.bootstrap)
        client.list_topics(topic, PATIENCE_SECONDS)
        for value in values:
            client.produce(topic, value, key=key, partition=0)
        assert client.flush(PATIENCE_SECONDS) == 0

    def trim(self, topic, offset):
        admin, place = (
            confluent_admin_client(self.source.bootstrap),
            confluent_kafka.TopicPartition(topic, 0, offset),
        )
        admin.delete_records([place])[place].result(PATIENCE_SECONDS)

    def delete(self, broker, topic):
        admin = confluent_admin_client(broker.bootstrap)
        admin.delete_topics([topic])[topic].result(PATIENCE_SECONDS)

    def restored(self, topic, *words, path=None):
        """The records of a topic after a restoration, which is then undone."""
        self.on_target("restore", path or self.backup, "--check")
        self.on_target("restore", path or self.backup, "-t", topic, *words)
        found = records(self.target, topic)
        self.delete(self.target, topic)
        return found

    def expect_equal(self, topic):
        expected, found = records(self.source, topic), self.restored(topic)
        assert found == expected, f"{topic}: {found} instead of {expected}"

    def files(self):
        return sorted(os.path.basename(path) for path in glob.glob(f"{self.backup}/records/*/*/*"))

    def version(self):
        with open(f"{self.backup}/content.json", encoding="utf-8") as file:
            return json.loads(file.readline())["version"]


def records(broker, topic):
    """Timestamp, key, value and headers of each record."""
    consumer = reader(broker.bootstrap)
    rows = read_partition(consumer, topic, 0, confluent_kafka.OFFSET_BEGINNING)
    consumer.close()
    return [row[1:] for row in rows]


def earlier_file(output):
    return re.search(r"'dmq restore (\S+)'", output)[1]


def create_compacted(site, topic, tombstone_ms):
    create(
        site.source.bootstrap,
        topic,
        cleanup_policy="compact",
        delete_retention_ms=tombstone_ms,
        segment_ms=50,
        min_cleanable_dirty_ratio=0.01,
    )


def compaction(site):
    """A tombstone comes and goes between two runs."""
    create_compacted(site, "accounts", 0)
    site.write("accounts", "1", key="kept")
    site.write("accounts", "private", key="erased")
    site.back_up()
    assert site.version() == 2
    site.write("accounts", None, key="erased")

    def is_forgotten():
        site.write("accounts", "x", key="other")
        return len({row[1] for row in records(site.source, "accounts")}) == 2

    wait_for("the key is forgotten", is_forgotten)
    # Compaction ends, so that the source stays as it is backed up.
    site.dmq("config", "set", "--topic", "accounts", "cleanup.policy=delete", "delete.retention.ms=1d")
    site.source.stop()
    site.source.start()
    site.back_up()
    site.expect_equal("accounts")
    assert site.files() == ["0.1.log"] and site.version() == 2, site.files()
    site.write("accounts", "2", key="kept")
    site.back_up()
    site.expect_equal("accounts")
    assert site.files() == ["0.1.log"], "without new gaps the copy is continued"


def slow_compacted_copy(site):
    """Copying takes longer than tombstones last, so one may be removed before the copy comes to it."""
    create_compacted(site, "accounts", 0)
    for number in range(4):
        site.write("accounts", os.urandom(700_000), key=f"large {number}")
        site.write("accounts", "x", key="small")

    def is_compacted():
        site.write("accounts", "x", key="small")
        # The last small records may stay: they are too few bytes for another compaction.
        keys = [row[1] for row in records(site.source, "accounts")]
        return keys[-1] not in keys[:3]

    wait_for("the topic is compacted", is_compacted)
    site.dmq("quota", "set", "--client", "slow", "consumer_byte_rate=1000000")
    assert "delete.retention.ms" in site.back_up("--client-id", "slow", status=1)
    assert "--incomplete" in site.on_target("restore", site.backup, status=1)
    site.dmq("config", "set", "--topic", "accounts", "delete.retention.ms=1d")
    site.back_up()
    assert site.files() == ["0.1.log"], site.files()


def trimming(site):
    """Records are deleted after the backup has them, and before."""
    for topic in ("events", "empty"):
        create(site.source.bootstrap, topic)
    site.write("events", "0", "1")
    site.write("events", "2", "3", "4")
    site.dmq("group", "reset-offsets", "readers", "--to-offset", "4", "-t", "events:0", "--execute")
    site.back_up()
    everything = records(site.source, "events")
    site.trim("events", 3)
    site.back_up()
    site.on_target("restore", site.backup, "-t", "events")
    assert records(site.target, "events") == everything[3:]
    consumer = confluent_kafka.Consumer({"bootstrap.servers": site.target.bootstrap, "group.id": "readers"})
    assert fetch_offsets(consumer, [confluent_kafka.TopicPartition("events", 0)])[0].offset == 1
    consumer.close()
    site.delete(site.target, "events")
    assert site.restored("events", "--all-records") == everything

    create(site.source.bootstrap, "new")
    for topic, start in (("events", 7), ("empty", 3), ("new", 1)):
        site.write(topic, "a", "b", "c")
        site.trim(topic, start)
    output = site.back_up(status=1)
    for missed in ("events-0: records 5 to 7", "empty-0: records 0 to 3", "new-0: records 0 to 1"):
        assert missed in output, output
    assert "deleted" not in site.back_up(), "a gap is reported once"
    for topic in ("events", "empty", "new"):
        site.expect_equal(topic)


def truncation(site):
    """The source returns to an earlier state. One log stays shorter than its backup, one grows past it."""
    topics, data = ("shorter", "longer"), site.source.data
    for topic in topics:
        create(site.source.bootstrap, topic)
        site.write(topic, "kept")
    site.source.stop()
    shutil.copytree(data, f"{data}-before")
    site.source.start()
    for topic in topics:
        site.write(topic, "lost")
    site.back_up()
    before = {topic: records(site.source, topic) for topic in topics}
    site.source.stop()
    shutil.rmtree(data)
    os.rename(f"{data}-before", data)
    site.source.start()
    site.write("longer", "other")
    site.write("longer", "more")
    output = site.back_up(status=1)
    assert output.count("has lost records") == 2, output
    site.back_up()
    earlier = earlier_file(output)
    for topic in topics:
        site.expect_equal(topic)
        assert site.restored(topic, path=earlier) == before[topic]
    os.remove(earlier)
    site.back_up()
    assert site.files() == ["0.1.log", "0.1.log"], site.files()


def compacted_truncation(site):
    """The source returns to an earlier state, and compaction leaves gaps behind the replaced batch."""
    data = site.source.data
    create_compacted(site, "accounts", 86_400_000)
    site.write("accounts", "1", key="kept")
    site.source.stop()
    shutil.copytree(data, f"{data}-before")
    site.source.start()
    site.write("accounts", "2", key="lost")
    site.back_up()
    before = records(site.source, "accounts")
    site.source.stop()
    shutil.rmtree(data)
    os.rename(f"{data}-before", data)
    site.source.start()
    site.write("accounts", "3", key="replacement")
    site.write("accounts", "first", key="other")
    first = records(site.source, "accounts")[-1]

    def has_gap():
        site.write("accounts", "later", key="other")
        return first not in records(site.source, "accounts")

    wait_for("a record is compacted away", has_gap)
    assert site.restored("accounts", path=earlier_file(site.back_up(status=1))) == before


def other_minimum(site):
    """The clusters differ in min.insync.replicas, which both have stored."""
    create(site.source.bootstrap, "events")
    site.dmq("config", "set", "--broker", "all", "min.insync.replicas=1")
    site.on_target("config", "set", "--broker", "all", "min.insync.replicas=3")
    site.back_up()
    output = site.on_target("restore", site.backup, status=1)
    assert "min.insync.replicas of the cluster stays 3; the backup has 1" in output, output


def recreation(site):
    create(site.source.bootstrap, "events")
    site.write("events", "old")
    site.back_up()
    before = records(site.source, "events")
    site.delete(site.source, "events")
    create(site.source.bootstrap, "events")
    site.write("events", "new", "newer")
    output = site.back_up(status=1)
    site.expect_equal("events")
    site.back_up()
    assert site.restored("events", path=earlier_file(output)) == before


def deleted_selection(site):
    for topic in ("first", "second"):
        create(site.source.bootstrap, topic)
        site.write(topic, "1")
    site.back_up("-t", "first", "-t", "second")
    before = records(site.source, "first")
    site.delete(site.source, "first")
    site.write("second", "2")
    assert "first does not exist any more" in site.back_up()
    site.expect_equal("second")
    assert site.restored("first") == before


def all_paths(folder):
    return [folder, *glob.glob(f"{folder}/**/*", recursive=True)]


def private_files(site):
    """New backups and exports, and backups that an earlier release has begun."""

    def shared(paths):
        return [path for path in paths if stat.S_IMODE(os.stat(path).st_mode) & 0o077]

    os.umask(0o022)
    create(site.source.bootstrap, "events")
    site.write("events", "secret")
    site.back_up()
    site.dmq("cluster", "export", f"{site.folder}/export.sqlite")
    paths = all_paths(site.backup)
    assert len(paths) == 8 and not shared([*paths, f"{site.folder}/export.sqlite"]), shared(paths)
    for path in paths:
        os.chmod(path, 0o755)
    site.back_up()
    assert not shared(paths), shared(paths)


def without_privilege():
    """Makes the modes of files apply to root too. For other users it fails, and is not needed."""
    ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, CAP_DAC_OVERRIDE, 0, 0, 0)


def write_large(site):
    create(site.source.bootstrap, "events")
    for _ in range(8):
        site.write("events", os.urandom(700_000))
    site.back_up()


def restore_part(site):
    """Begins to restore slowly, and kills the command when the target has some records."""

    def has_records():
        consumer = reader(site.target.bootstrap)
        is_known = "events" in consumer.list_topics(timeout=PATIENCE_SECONDS).topics
        consumer.close()
        return is_known and bool(records(site.target, "events"))

    site.on_target("quota", "set", "--client", "slow", "producer_byte_rate=100000")
    words = [
        site.program,
        "restore",
        site.backup,
        "--bootstrap",
        site.target.bootstrap,
        "--client-id",
        "slow",
    ]
    interrupt(words, signal.SIGKILL, has_records)


def read_only_folder(site):
    write_large(site)
    paths = all_paths(site.backup)
    for path in paths:
        os.chmod(path, 0o500)
    try:
        assert "denied" in site.dmq("backup", site.backup, status=1, preexec_fn=without_privilege)
        site.on_target("restore", site.backup, "--check", preexec_fn=without_privilege)
        site.on_target("restore", site.backup, preexec_fn=without_privilege)
    finally:
        for path in paths:
            os.chmod(path, 0o700)
    assert records(site.target, "events") == records(site.source, "events")


def changed_during_restore(site):
    """Records of another state of the backup are not continued."""
    write_large(site)
    restore_part(site)
    site.trim("events", 1)
    site.back_up()
    assert "before it changed" in site.on_target("restore", site.backup, status=1)


def refused_restore(site):
    """The topic exists without records, and its segments are smaller than the only batch."""
    create(site.source.bootstrap, "events")
    site.write("events", os.urandom(100_000))
    site.back_up()
    create(site.target.bootstrap, "events", segment_bytes=16384)
    assert "RECORD_LIST_TOO_LARGE" in site.on_target("restore", site.backup, status=1)


if __name__ == "__main__":
    globals()[sys.argv[1]](Site(*sys.argv[2:]))
