"""Load must move no leader: false_alarms.py --program DMQ --directory D [--seconds N].

Three nodes with their default settings share the processors with two clients for each core, which write keyed
records to 100 partitions as fast as they can, and read them. No broker may be demoted or step down, and
no leader may move. Prints how busy the processors were, and how often a broker was reported as silent.
"""

import argparse
import multiprocessing
import os
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from brokers import ScriptCluster
from topic_creation import create_topics
from waiting import wait_for

TOPIC = "load"
PARTITIONS = 100
# Keeps ten minutes of records from filling the disk.
RETENTION = {"retention.bytes": "4000000", "segment.bytes": "2000000", "file.delete.delay.ms": "0"}
ALARMS = ["broker demoted", "steps down", "broker fenced"]


def work(bootstrap, seconds, counts):
    settings = {"bootstrap.servers": bootstrap, "log_level": 0}
    producer = Producer({**settings, "queue.buffering.max.messages": 20_000})
    consumer = Consumer({**settings, "group.id": "none", "enable.auto.commit": False})
    consumer.assign([TopicPartition(TOPIC, partition) for partition in range(PARTITIONS)])
    end, number = time.monotonic() + seconds, 0
    while time.monotonic() < end:
        # It spins while its queue is full, so that the processors are never idle.
        for _ in range(100 if len(producer) < 10_000 else 0):
            number += 1
            producer.produce(TOPIC, b"x" * 500, b"%d" % number)
        producer.poll(0)
        consumer.consume(1000, 0)
    counts.put(number - len(producer))


def processor_times():
    """The ticks of all processors: in total, and idle."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return sum(ticks), ticks[3] + ticks[4]


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--seconds", type=float, default=600)
    options = parser.parse_args()
    settings = ["log.retention.check.interval.ms=2000"]
    cluster = ScriptCluster(options.program, options.directory, settings, 3)
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    create_topics(admin, NewTopic(TOPIC, PARTITIONS, 3, config=RETENTION))

    def leaders():
        found = admin.list_topics(TOPIC, 60).topics[TOPIC].partitions
        return {number: partition.leader for number, partition in found.items()}

    before = wait_for("the topic", leaders)
    spawner = multiprocessing.get_context("spawn")
    counts = spawner.Queue()
    arguments = (cluster.bootstrap, options.seconds, counts)
    clients = [spawner.Process(target=work, args=arguments) for _ in range(2 * (os.cpu_count() or 1))]
    total, idle = processor_times()
    for client in clients:
        client.start()
    written = sum(counts.get(timeout=options.seconds + 120) for _ in clients)
    later_total, later_idle = processor_times()
    for client in clients:
        client.join()
    after = leaders()
    lines = cluster.all_logs().splitlines()
    cluster.kill_all()
    busy = 100 - 100 * (later_idle - idle) / (later_total - total)
    reports = sum("broker does not answer" in line for line in lines)
    print(f"{written} records in {options.seconds:.0f} s, processors {busy:.0f} % busy, {reports} reports")
    alarms = [line for line in lines if any(alarm in line for alarm in ALARMS)]
    assert written > 0, "nothing was written"
    assert not alarms, "\n".join(alarms)
    assert after == before, "leaders have moved"


if __name__ == "__main__":
    main()
