"""Writes logs of several segments, and damages their files."""

from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import WITHOUT_BALANCER, Cluster
from harness import System
from scripts.waiting import PATIENCE_SECONDS

SETTINGS = {**WITHOUT_BALANCER, "offsets.topic.num.partitions": "1"}
# Each record is a batch, and five of them fill a segment.
VALUES = [f"record {number:02} ".encode() + b"x" * 3000 for number in range(22)]


def create(cluster: Cluster, replicas_by_topic: dict[str, list[int]]) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    topics = [
        NewTopic(name, 1, replica_assignment=[replicas], config={"segment.bytes": "16384"})
        for name, replicas in replicas_by_topic.items()
    ]
    for creation in admin.create_topics(topics).values():
        creation.result(PATIENCE_SECONDS)
    cluster.catch_up()


def write(cluster: Cluster, topics: list[str]) -> None:
    settings = {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "batch.num.messages": 1}
    producer = Producer(settings)
    for topic in topics:
        for value in VALUES:
            producer.produce(topic, value)
    assert producer.flush(PATIENCE_SECONDS) == 0


def segments(folder: Path) -> list[Path]:
    return sorted(folder.glob("*.log"))


def flip(file: Path, position: int, mask: int = 1) -> None:
    data = bytearray(file.read_bytes())
    data[position] ^= mask
    file.write_bytes(data)


def flip_within(folder: Path, pattern: bytes) -> None:
    file = next(file for file in segments(folder) if pattern in file.read_bytes())
    flip(file, file.read_bytes().index(pattern) + 5)


def damaged_node(system: System) -> Cluster:
    """A single node whose only copy of offset 7 of the topic "events" is damaged."""
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    flip_within(cluster.data(1) / "events-0", VALUES[7])
    cluster.start(1)
    return cluster
