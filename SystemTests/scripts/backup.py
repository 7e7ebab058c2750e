"""dmq backup and dmq restore, interrupted and continued, with records of every kind:

    backup.py DMQ SOURCE TARGET FOLDER      the program, two brokers without topics, and an empty folder

The brokers need quota.window.num=2, so that quotas slow the commands down from their beginning, and an authorizer whose
super user is User:ANONYMOUS.

The restored topics must have the same records (keys, values, headers, timestamps) in the same order and the same
settings, every group must continue with the same record, and users must have the same permissions.
"""

import json
import os
import random
import signal
import subprocess
import sys
import time

import confluent_kafka
from confluent_kafka import admin

from group_offsets import commit_offsets, fetch_offsets
from records import PATIENCE_SECONDS

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
OLD = 1_500_000_000_000
SETTINGS = {
    "codecs": {"retention.ms": "-1", "max.message.bytes": "2000000"},
    "transactions": {"retention.ms": "-1"},
    "appended": {"message.timestamp.type": "LogAppendTime"},
    "compacted": {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01"},
    "trimmed": {},
    "empty": {"compression.type": "gzip"},
    "large": {"retention.ms": "-1"},
}
PARTITIONS = {"codecs": 3}
LARGE_RECORDS = 6000
ENTRIES = [
    ["alice", "read", "topic:codecs"], ["bob", "write", "topic:tr*", "--host", "10.0.0.1"],
    ["*", "all", "group:*", "--deny"]]


def dmq(program, bootstrap, *words, status=0, **options):
    done = subprocess.run([program, *words, "--bootstrap", bootstrap], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, check=False, **options)
    assert done.returncode == status, f"dmq {words}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def producer(bootstrap, **settings):
    named = {key.replace("_", "."): value for key, value in settings.items()}
    return confluent_kafka.Producer({"bootstrap.servers": bootstrap, "linger.ms": 20, **named})


def partitions(topic):
    return range(PARTITIONS.get(topic, 1))


def create_topics(bootstrap):
    client = admin.AdminClient({"bootstrap.servers": bootstrap})
    topics = [admin.NewTopic(name, PARTITIONS.get(name, 1), config=config) for name, config in SETTINGS.items()]
    for done in client.create_topics(topics).values():
        done.result(PATIENCE_SECONDS)


def write_records(bootstrap):
    for place, codec in enumerate(CODECS):
        client = producer(bootstrap, compression_type=codec)
        for number in range(200):
            client.produce(
                "codecs", partition=number % 3, key=None if number % 5 == 0 else f"key-{number}",
                value=None if number % 7 == 0 else f"{codec} {number} ".encode() * (number % 20),
                timestamp=OLD + place * 1000 + number, headers=[("codec", codec), ("empty", None)])
        client.flush()
    client = producer(bootstrap, transactional_id="backup")
    client.init_transactions()
    for number in range(12):
        client.begin_transaction()
        for part in range(5):
            client.produce("transactions", f"{number}.{part} {'aborted' if number % 3 == 1 else 'committed'}")
        client.flush()
        if number % 3 == 1:
            client.abort_transaction()
        else:
            client.commit_transaction()
    client = producer(bootstrap)
    for number in range(50):
        client.produce("appended", f"value {number}", timestamp=OLD)
        client.produce("trimmed", f"value {number}")
    client.flush()
    generator = random.Random(1)
    for _ in range(LARGE_RECORDS):
        client.produce("large", generator.randbytes(1000))
        client.poll(0)
    client.flush()
    place = confluent_kafka.TopicPartition("trimmed", 0, 17)
    client = admin.AdminClient({"bootstrap.servers": bootstrap})
    client.delete_records([place])[place].result(PATIENCE_SECONDS)


def compact(bootstrap):
    """Writes few keys often, and waits until compaction has removed records within batches."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    client = producer(bootstrap)
    for number in range(300):
        client.produce("compacted", f"value {number}", key=f"key {number % 7 if number % 2 else number}")
    client.flush()
    while len(read(bootstrap, "compacted", 0)) > 290:
        assert time.monotonic() < deadline, "nothing is compacted"
        client.produce("compacted", "later", key="later")
        client.flush()
        time.sleep(0.2)
    # Nothing more may be compacted between the backup and the comparison.
    changes = admin.ConfigResource(admin.ConfigResource.Type.BROKER, "1", incremental_configs=[
        admin.ConfigEntry("log.cleaner.backoff.ms", "3600000",
                          incremental_operation=admin.AlterConfigOpType.SET)])
    client = admin.AdminClient({"bootstrap.servers": bootstrap})
    for done in client.incremental_alter_configs([changes]).values():
        done.result(PATIENCE_SECONDS)
    time.sleep(1)


def read(bootstrap, topic, partition, offset=confluent_kafka.OFFSET_BEGINNING, limit=None):
    """The committed records from an offset on, without their offsets."""
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": bootstrap, "group.id": "none", "isolation.level": "read_committed",
        "enable.partition.eof": True, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, offset)])
    records = []
    while limit is None or len(records) < limit:
        message = consumer.poll(PATIENCE_SECONDS)
        assert message is not None, f"nothing comes from {topic}-{partition}"
        if message.error():
            assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
            break
        records.append((message.key(), message.value(), message.headers(), message.timestamp()[1]))
    consumer.close()
    return records


def content(bootstrap):
    return {(topic, partition): read(bootstrap, topic, partition)
            for topic in SETTINGS for partition in partitions(topic)}


def commit(bootstrap):
    """Groups at many places: in batches, in gaps, at markers of transactions, at the beginning and the end."""
    for number in range(12):
        consumer = confluent_kafka.Consumer({"bootstrap.servers": bootstrap, "group.id": f"group {number}"})
        places = []
        for topic in SETTINGS:
            for partition in partitions(topic):
                place = confluent_kafka.TopicPartition(topic, partition)
                first, last = consumer.get_watermark_offsets(place, PATIENCE_SECONDS)
                offset = first + (last - first) * number // 11
                places.append(confluent_kafka.TopicPartition(topic, partition, offset, f"note {number}"))
        commit_offsets(consumer, places)
        consumer.close()


def continuations(bootstrap):
    """The next record and the number of records left for each group and partition."""
    found = {}
    for number in range(12):
        consumer = confluent_kafka.Consumer({"bootstrap.servers": bootstrap, "group.id": f"group {number}"})
        places = [confluent_kafka.TopicPartition(topic, partition)
                  for topic in SETTINGS for partition in partitions(topic)]
        for place in fetch_offsets(consumer, places):
            records = read(bootstrap, place.topic, place.partition, place.offset, limit=20)
            found[number, place.topic, place.partition] = (place.metadata, records)
        consumer.close()
    return found


def interrupt(words, number, is_far_enough):
    """Starts a command and ends it with a signal in the midst of its work."""
    process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_far_enough():
        assert process.poll() is None, f"it has ended before the interruption:\n{process.stdout.read()}"
        assert time.monotonic() < deadline, "it makes no progress"
        time.sleep(0.02)
    process.send_signal(number)
    output = process.communicate(timeout=PATIENCE_SECONDS)[0]
    assert process.returncode == (1 if number == signal.SIGTERM else -number), output


def copied_bytes(folder):
    return sum(os.path.getsize(os.path.join(path, name))
               for path, _, names in os.walk(f"{folder}/records/large") for name in names)


def recorded_bytes(folder):
    """How much of the topic the next run will not copy again."""
    with open(f"{folder}/content.json", encoding="utf-8") as file:
        topics = json.loads(file.read().split("\n")[1])["topics"]
    return next(topic["partitions"][0]["bytes"] for topic in topics if topic["name"] == "large")


def main():
    program, source, target, folder = sys.argv[1:]
    create_topics(source)
    write_records(source)
    compact(source)
    commit(source)
    dmq(program, source, "quota", "set", "--client", "importer", "producer_byte_rate=1234567")
    for entry in ENTRIES:
        dmq(program, source, "acl", "add", *entry)
    # What the cluster has already is neither an error nor written twice.
    dmq(program, target, "acl", "add", *ENTRIES[0])
    for bootstrap in (source, target):
        for name in ("consumer_byte_rate", "producer_byte_rate"):
            dmq(program, bootstrap, "quota", "set", "--client", "slow", f"{name}=1000000")

    # A backup that is asked to stop, one that is killed, and one that completes the work of both.
    slow = [program, "backup", folder, "--bootstrap", source, "--client-id", "slow"]
    interrupt(slow, signal.SIGTERM, lambda: copied_bytes(folder) > 1_000_000)
    kept = copied_bytes(folder)
    assert recorded_bytes(folder) == kept, "a backup that was asked to stop must not copy anything again"
    assert "--incomplete" in dmq(program, target, "restore", folder, status=1)
    interrupt(slow, signal.SIGKILL, lambda: copied_bytes(folder) > kept + 1_000_000)
    output = dmq(program, source, "backup", folder)
    assert " copied" in output and copied_bytes(folder) > 6_000_000, output

    # A second backup copies new records only.
    client = producer(source)
    client.produce("large", "new")
    client.flush()
    output = dmq(program, source, "backup", folder)
    assert "71 B copied" in output, output
    dmq(program, source, "restore", folder, "--check")

    # A restoration that is killed, and one that completes it. Existing offsets of groups stay.
    def end_of_large():
        consumer = confluent_kafka.Consumer({"bootstrap.servers": target, "group.id": "none"})
        try:
            return consumer.get_watermark_offsets(confluent_kafka.TopicPartition("large", 0), 1)[1]
        except confluent_kafka.KafkaException:
            return 0
        finally:
            consumer.close()

    slow = [program, "restore", folder, "--bootstrap", target, "--client-id", "slow"]
    interrupt(slow, signal.SIGKILL, lambda: 0 < end_of_large() < LARGE_RECORDS)
    dmq(program, target, "restore", folder)
    expected, found = content(source), content(target)
    for place, records in expected.items():
        assert found[place] == records, f"{place}: {len(found[place])} records instead of {len(records)}"
    assert [len(expected[name, 0]) for name in ("transactions", "trimmed", "large")] == [40, 33, LARGE_RECORDS + 1]
    before, after = continuations(source), continuations(target)
    for place, records in before.items():
        assert after[place] == records, f"group {place} continues elsewhere"
    for topic in SETTINGS:
        words = ("config", "list", "--topic", topic, "--changed", "--json")
        assert dmq(program, source, *words) == dmq(program, target, *words), topic
    assert dmq(program, source, "quota", "list") == dmq(program, target, "quota", "list")
    entries = [sorted(dmq(program, bootstrap, "acl", "list", "--json").splitlines()) for bootstrap in (source, target)]
    assert len(entries[0]) == len(ENTRIES) and entries[0] == entries[1], entries

    # Again, it changes nothing, and it refuses to add to other records.
    assert "0 B written" in dmq(program, target, "restore", folder)
    client = producer(target)
    client.produce("empty", "other")
    client.flush()
    assert "empty is not restored" in dmq(program, target, "restore", folder, status=1)

    # A damaged file is found.
    path = next(os.path.join(path, names[0]) for path, _, names in os.walk(f"{folder}/records/large") if names)
    with open(path, "r+b") as file:
        file.seek(1_000_000)
        byte = file.read(1)[0]
        file.seek(1_000_000)
        file.write(bytes([byte ^ 1]))
    assert "damaged" in dmq(program, source, "restore", folder, "--check", status=1)
    print("backups work")


if __name__ == "__main__":
    main()
