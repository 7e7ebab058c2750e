"""Backs up much data from a running node and restores it, with interruptions:
large_backup.py --program DMQ --directory D [--size BYTES].

Topics of every codec, transactions, a compacted topic, offsets of groups, settings, quotas and access control entries
are backed up while clients write. Both commands are killed, then interrupted with Ctrl-C, then completed. The restored
cluster must have the same records in the same order, every group must continue with the same record, and settings must
be the same. Prints time, processor time and memory of the commands. Needs twice the size on the disk.
"""

import argparse
import hashlib
import os
import random
import shutil
import signal
import subprocess
import sys
import time

import confluent_kafka

import access
import kill
from brokers import ScriptCluster
from group_offsets import commit_offsets, fetch_offsets
from waiting import wait_for

BROKER = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
    "log.cleaner.backoff.ms=500"]
# Codec, number of partitions and part of the data of each topic.
TOPICS = {
    "plain": ("none", 3, 0.25), "lz4": ("lz4", 3, 0.25), "zstd": ("zstd", 3, 0.2), "snappy": ("snappy", 1, 0.1),
    "gzip": ("gzip", 1, 0.03), "transactions": ("lz4", 2, 0.17)}
COMPACTED, LIVE, GROUPS = "compacted", "live", 20
SETTINGS = {
    "plain": ["max.message.bytes=2000000", "retention.ms=-1"], "lz4": ["retention.bytes=100000000000"],
    "gzip": ["compression.type=gzip"], COMPACTED: ["cleanup.policy=compact", "segment.ms=1000"]}
ENTRIES = [
    ["alice", "write", "topic:plain"], ["bob", "read", "topic:l*", "--host", "10.0.0.1"],
    ["*", "delete", "group:*", "--deny"]]


class Sum:
    """Time, processor time and memory of all runs of a command."""

    def __init__(self):
        self.seconds = self.processor = self.megabytes = 0


class Node:
    def __init__(self, options, name):
        self.broker = ScriptCluster(options.program, f"{options.directory}/{name}", BROKER).brokers[0]
        self.program, self.directory = options.program, self.broker.data
        self.bootstrap = self.broker.bootstrap

    def dmq(self, *words, status=0):
        done = subprocess.run(
            [self.program, *words, "--bootstrap", self.bootstrap], capture_output=True, text=True, check=False)
        assert done.returncode == status, f"dmq {words}: status {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def settings(self):
        """All that a backup has beside records and offsets."""
        found = {name: self.dmq("config", "list", "--topic", name, "--changed", "--json") for name in partitions()}
        found["broker"] = self.dmq("config", "list", "--broker", "all", "--changed", "--json")
        found["quotas"] = self.dmq("quota", "list", "--json")
        found["entries"] = sorted(self.dmq("acl", "list", "--json").splitlines())
        return found

    def processor_seconds(self):
        with open(f"/proc/{self.broker.process.pid}/stat", encoding="utf-8") as file:
            fields = file.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def end(self):
        """Stops the broker and deletes its data."""
        status = self.broker.stop()
        assert status == 0, f"the broker stopped with status {status}"
        shutil.rmtree(self.directory)


def partitions():
    counts = {name: count for name, (_, count, _) in TOPICS.items()}
    return counts | {COMPACTED: 1, LIVE: kill.PARTITIONS}


# Writing


class Values:
    """Values of random length, of which a part can be compressed."""

    def __init__(self):
        self.random = random.Random(1)
        self.bytes = self.random.randbytes(4 << 20)
        self.count = 0

    def next(self):
        self.count += 1
        length = self.random.randrange(100, 10_000)
        start = self.random.randrange(len(self.bytes) - length)
        return b'{"number": %09d, "content": "' % self.count + self.bytes[start:start + length]


def producer(bootstrap, codec, **settings):
    named = {key.replace("_", "."): value for key, value in settings.items()}
    return confluent_kafka.Producer({
        **access.librdkafka(bootstrap), "compression.type": codec, "enable.idempotence": True, "linger.ms": 20,
        "batch.size": 500_000, **named})


def produce(client, topic, value, **fields):
    while True:
        try:
            return client.produce(topic, value, **fields)
        except BufferError:
            client.poll(0.1)


def write(node, topic, size):
    codec, count, _ = TOPICS[topic]
    is_transactional = topic == "transactions"
    client = producer(node.bootstrap, codec, **({"transactional_id": "writer"} if is_transactional else {}))
    if is_transactional:
        client.init_transactions()
    values, written = Values(), 0
    while written < size:
        if is_transactional:
            client.begin_transaction()
        part = 0
        while part < min(20 << 20, size):
            number, value = values.count, values.next()
            produce(client, topic, value, partition=number % count, key=None if number % 3 else f"{number}",
                    headers=[("number", f"{number}")] if number % 5 == 0 else None)
            part += len(value)
            if number % 100 == 0:
                client.poll(0)
        written += part
        if is_transactional and random.Random(written).random() < 0.2:
            client.abort_transaction()
            written -= part
        elif is_transactional:
            client.commit_transaction()
    assert client.flush(kill.PATIENCE_SECONDS) == 0


def write_compacted(node, size):
    """Writes few keys often, and waits until compaction has deleted half of the records at least."""
    client, values = producer(node.bootstrap, "none"), Values()
    written = 0
    while written < size:
        value = values.next()
        produce(client, COMPACTED, value, key=f"{values.count % 50}")
        written += len(value)
    deadline = time.monotonic() + kill.PATIENCE_SECONDS
    while True:
        client.flush()
        count = len(read(node.bootstrap, COMPACTED, 0, []).hashes)
        if count < values.count / 2:
            break
        assert time.monotonic() < deadline, f"{count} of {values.count} records are left, nothing is compacted"
        time.sleep(1.1)
        produce(client, COMPACTED, values.next(), key="last")
    # The records of the cluster must stay the same from now on.
    node.dmq("config", "set", "--broker", "all", "log.cleaner.backoff.ms=3600000")
    time.sleep(2)


# Reading


class Content:
    """The committed records of a partition, and how many of them are before each of some offsets."""

    def __init__(self):
        self.hashes, self.before = [], {}

    def __eq__(self, other):
        return self.hashes == other.hashes


def read(bootstrap, topic, partition, offsets):
    consumer = confluent_kafka.Consumer({
        **access.librdkafka(bootstrap), "group.id": "none", "isolation.level": "read_committed",
        "enable.partition.eof": True, "enable.auto.commit": False, "check.crcs": True,
        "queued.max.messages.kbytes": 64 << 10, "fetch.message.max.bytes": 8 << 20})
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0)])
    content, waiting = Content(), sorted(offsets, reverse=True)
    progress = time.monotonic()
    while True:
        # Waits until all 1000 records are there, or for the whole time.
        messages = consumer.consume(1000, 0.1)
        progress = time.monotonic() if messages else progress
        assert time.monotonic() < progress + kill.PATIENCE_SECONDS, f"nothing comes from {topic}-{partition}"
        for message in messages:
            if message.error():
                assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
                consumer.close()
                content.before |= dict.fromkeys(waiting, len(content.hashes))
                return content
            while waiting and waiting[-1] <= message.offset():
                content.before[waiting.pop()] = len(content.hashes)
            found = hashlib.blake2b(message.value(), digest_size=16)
            found.update(repr((message.key(), message.headers(), message.timestamp())).encode())
            content.hashes.append(found.digest())


def commit(bootstrap):
    """Each group commits a random offset of every partition."""
    generator = random.Random(2)
    for number in range(GROUPS):
        consumer = confluent_kafka.Consumer({**access.librdkafka(bootstrap), "group.id": f"group-{number}"})
        places = []
        for topic, count in partitions().items():
            for partition in range(count):
                place = confluent_kafka.TopicPartition(topic, partition)
                first, end = consumer.get_watermark_offsets(place, kill.PATIENCE_SECONDS)
                places.append(confluent_kafka.TopicPartition(
                    topic, partition, generator.randint(first, end), f"note {number}"))
        commit_offsets(consumer, places)
        consumer.close()


def committed(bootstrap):
    """Offset and metadata of each group and partition."""
    found = {}
    for number in range(GROUPS):
        consumer = confluent_kafka.Consumer({**access.librdkafka(bootstrap), "group.id": f"group-{number}"})
        places = [confluent_kafka.TopicPartition(topic, partition)
                  for topic, count in partitions().items() for partition in range(count)]
        for place in fetch_offsets(consumer, places):
            found[number, place.topic, place.partition] = (place.offset, place.metadata)
        consumer.close()
    return found


def content(bootstrap):
    """All partitions, and for each group the number of records that it has read."""
    offsets = committed(bootstrap)
    found = {}
    for topic, count in partitions().items():
        for partition in range(count):
            own = {offset for (_, *place), (offset, _) in offsets.items() if place == [topic, partition]}
            found[topic, partition] = read(bootstrap, topic, partition, own)
    return found, {
        (number, topic, partition): (found[topic, partition].before.get(offset, offset), metadata)
        for (number, topic, partition), (offset, metadata) in offsets.items()}


# The commands


def peak_megabytes(process):
    """The most memory that a process has had. Its resource usage would include that of this script."""
    with open(f"/proc/{process}/status", encoding="utf-8") as file:
        return max((int(line.split()[1]) / 1024 for line in file if line.startswith("VmHWM:")), default=0)


def run_command(total, words, number=None, is_far_enough=None):
    """Runs a command, or ends it with a signal when it is far enough.

    Returns what it printed."""
    begin = time.monotonic()
    process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    is_interrupted = False
    # Its end stays to be waited for, as that tells the processor time.
    while os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
        total.megabytes = max(total.megabytes, peak_megabytes(process.pid))
        if number is not None and not is_interrupted and is_far_enough():
            process.send_signal(number)
            is_interrupted = True
        time.sleep(0.02)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    output = process.stdout.read()
    total.seconds += time.monotonic() - begin
    total.processor += usage.ru_utime + usage.ru_stime
    assert is_interrupted == (number is not None), f"it has ended before the interruption:\n{output}"
    assert (process.returncode != 0) == is_interrupted, f"status {process.returncode}: {output}"
    return output


def tree_size(directory):
    return sum(os.path.getsize(os.path.join(path, name)) for path, _, names in os.walk(directory) for name in names)


def record_count(bootstrap):
    """The number of records in a cluster whose logs have no gaps."""
    consumer = confluent_kafka.Consumer({**access.librdkafka(bootstrap), "group.id": "none", "log_level": 0})
    count = 0
    try:
        for topic, number in partitions().items():
            for partition in range(number):
                place = confluent_kafka.TopicPartition(topic, partition)
                count += consumer.get_watermark_offsets(place, 5)[1]
    except confluent_kafka.KafkaException:
        # Not all topics exist yet.
        pass
    finally:
        consumer.close()
    return count


def report(what, total, node_seconds, size):
    gigabytes = size / 1e9
    print(
        f"{what}: {total.seconds:.1f} s, {size / 1e6 / total.seconds:.0f} MB/s; processor time per GB: "
        f"{total.processor / gigabytes:.2f} s, broker {node_seconds / gigabytes:.2f} s; "
        f"peak memory {total.megabytes:.0f} MiB", flush=True)


def prepare(options):
    """A node with data of every kind."""
    begin = time.monotonic()
    source = Node(options, "source")
    for topic, count in partitions().items():
        source.dmq("topic", "create", topic, "--partitions", f"{count}",
                   *[word for setting in SETTINGS.get(topic, []) for word in ("--config", setting)])
    for topic, (_, _, part) in TOPICS.items():
        write(source, topic, options.size * part)
    write_compacted(source, options.size * 0.02)
    source.dmq("quota", "set", "--client", "importer", "producer_byte_rate=1234567")
    for entry in ENTRIES:
        source.dmq("acl", "add", *entry)
    print(f"{tree_size(source.directory) / 1e9:.2f} GB written in {time.monotonic() - begin:.0f} s", flush=True)
    return source


def back_up(options, source, folder):
    load = kill.Load(source.bootstrap, LIVE, b"live", True)
    load.start()
    wait_for("the first records", lambda: len(load.acknowledged) > 1000)
    commit(source.bootstrap)
    total, before = Sum(), source.processor_seconds()
    words = [options.program, "backup", folder, "--bootstrap", source.bootstrap]
    for number, part in ((signal.SIGKILL, 0.25), (signal.SIGINT, 0.5)):
        run_command(total, words, number, lambda part=part: tree_size(folder) > options.size * part)
    print(run_command(total, words), end="")
    report("backup", total, source.processor_seconds() - before, tree_size(folder))
    load.ending.set()
    load.join(kill.PATIENCE_SECONDS)
    assert not load.failed and len(load.acknowledged) == load.sent
    print("new records only:", run_command(Sum(), words), end="", flush=True)


def restore(options, target, folder, count):
    total, before = Sum(), target.processor_seconds()
    words = [options.program, "restore", folder, "--bootstrap", target.bootstrap]
    for number, part in ((signal.SIGKILL, 0.25), (signal.SIGINT, 0.5)):
        run_command(total, words, number, lambda part=part: record_count(target.bootstrap) > count * part)
    print(run_command(total, words), end="")
    report("restore", total, target.processor_seconds() - before, tree_size(folder))


def run(options):
    folder = f"{options.directory}/backup"
    source = prepare(options)
    back_up(options, source, folder)
    expected, positions = content(source.bootstrap)
    settings = source.settings()
    source.end()
    check = Sum()
    print(run_command(check, [options.program, "restore", folder, "--check"]), end="")
    report("check", check, 0, tree_size(folder))
    target = Node(options, "target")
    restore(options, target, folder, sum(len(one.hashes) for one in expected.values()))
    found, continued = content(target.bootstrap)
    for (topic, partition), records in expected.items():
        other = found[topic, partition]
        assert records == other, f"{topic}-{partition}: {len(other.hashes)} records, {len(records.hashes)} expected"
    moved = {place: (one, continued[place]) for place, one in positions.items() if continued[place] != one}
    assert not moved, f"{len(moved)} groups continue elsewhere: {list(moved.items())[:3]}"
    for name, text in target.settings().items():
        assert text == settings[name], f"{name}: {text}\ninstead of {settings[name]}"
    print(f"{sum(len(one.hashes) for one in found.values())} records, {len(positions)} offsets and all settings are "
          "the same")
    target.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--size", type=int, default=100 << 20, help="in bytes")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # Shells have programs in the background ignore it, and the commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    run(parser.parse_args())


if __name__ == "__main__":
    main()
