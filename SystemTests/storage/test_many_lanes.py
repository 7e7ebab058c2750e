"""What the lanes of a broker share: the memory for requests, and the address space."""

import re
from datetime import timedelta
from pathlib import Path

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import ALONE, Cluster
from scripts.waiting import PATIENCE_SECONDS, eventually
from single_requests import ask


def start(system, settings):
    cluster = Cluster(system, ALONE | settings, voters=1)
    admin = AdminClient(cluster.client_settings)
    topic = NewTopic("events", 1, 1, config={"file.delete.delay.ms": "0", "segment.bytes": str(24 << 20)})
    admin.create_topics([topic])["events"].result(PATIENCE_SECONDS)
    return cluster, admin, Path(f"/proc/{cluster.running[1].pid}")


def test_large_requests_leave_no_memory_with_each_lane(system, monkeypatch):
    lanes = 16
    monkeypatch.setenv("MALLOC_ARENA_MAX", str(8 * lanes))
    cluster, _, process = start(system, {"dmq.lanes": lanes, "dmq.memory.bytes": 256 << 20})

    def mebibytes():
        return int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1]) >> 10

    before, producers = mebibytes(), []
    for _ in range(lanes):
        # The connections stay open, so each gets another lane. The broker receives and refuses the batches.
        producers.append(Producer(cluster.client_settings | {"message.max.bytes": 20 << 20}))
        for size in (11 << 20, 9 << 20):
            producers[-1].produce("events", bytes(size))
            assert producers[-1].flush(PATIENCE_SECONDS) == 0
    assert mebibytes() - before < 48


def test_probes_of_the_page_cache_keep_their_mappings_until_the_file_is_deleted(system):
    cluster, admin, process = start(system, {"log.retention.check.interval.ms": 200})
    producer = Producer(cluster.client_settings)
    for _ in range(30):
        producer.produce("events", bytes(900_000))
    assert producer.flush(PATIENCE_SECONDS) == 0

    def windows():
        return re.findall(r".* ---s .*", (process / "maps").read_text())

    def read():
        for offset in range(24):
            asked = [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]
            fields = {"topics": [{"topic": "events", "partitions": asked}], "min_bytes": 1}
            answer = ask(cluster.bootstrap, "fetch", 6, max_wait=timedelta(seconds=20), **fields)
            assert len(answer.responses[0].partitions[0].records) > 900_000
        return {line for line in windows() if f"events-0/{0:020}.log" in line}

    first = read()
    assert len(first) == 2
    assert read() == first
    end = TopicPartition("events", 0, 30)
    admin.delete_records([end])[end].result(PATIENCE_SECONDS)
    inode = first.pop().split()[4]
    eventually(lambda: all(line.split()[4] != inode for line in windows()))
