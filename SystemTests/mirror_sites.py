"""The source or target of a mirror, with librdkafka as its client."""

import contextlib
import json
import subprocess
import urllib.request

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from harness import BROKER_SECONDS
from scripts.group_offsets import commit_offsets, fetch_offsets
from scripts.ports import free_port

QUICK = {
    "dmq.mirror.metadata.interval.ms": 200,
    "dmq.mirror.offsets.interval.ms": 100,
    "dmq.mirror.promotion.quiet.ms": 200,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 100,
    "share.coordinator.state.topic.num.partitions": 1,
}


class Site:
    """A cluster of one broker, which keeps its address when it starts again."""

    def __init__(self, system, settings=None, second_listener=None, data=None):
        self.system, self.data = system, data or system.new_path("data")
        self.address = f"127.0.0.1:{free_port()}"
        self.settings = {**QUICK, "listeners": f"PLAINTEXT://{self.address}", **(settings or {})}
        if second_listener:
            protocol, port, advertised = second_listener
            both = f"PLAINTEXT://{self.address},CLIENTS://127.0.0.1:"
            self.settings |= {
                "listeners": f"{both}{port}",
                "advertised.listeners": f"{both}{advertised}",
                "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CLIENTS:{protocol}",
            }
        self.client = {"bootstrap.servers": self.address, "log_level": 0}
        self.start()

    def start(self):
        self.broker = self.system.broker(self.settings, self.data)
        self.admin = AdminClient(self.client)

    def dmq(self, words, status=0):
        command = [self.system.dmq, *words.split(), "-b", self.address]
        done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=self.system.folder)
        print("$ dmq", words, "\n" + done.stdout + done.stderr)
        assert status in (None, done.returncode)
        return done.stdout + done.stderr

    def get(self, path):
        with urllib.request.urlopen(f"http://{self.address}{path}") as response:
            return response.read().decode()

    def status(self):
        return json.loads(self.get("/api/v1/mirrors?name=m&partitions=true"))["mirrors"][0]

    def field(self, name, topic="t"):
        return [p[name] for one in self.status()["topics"] if one["name"] == topic for p in one["partitions"]]

    def create(self, topic="t", config=None):
        self.admin.create_topics([NewTopic(topic, 1, config=config or {})])[topic].result()

    def producer(self, more=None):
        return Producer({**self.client, "enable.idempotence": True, **(more or {})})

    def write(self, values, topic="t", producer=None, key=None):
        """Returns the offsets, or the error codes."""
        producer, results = self.producer() if producer is None else producer, []

        def note(error, message):
            results.append(error.code() if error else message.offset())

        for value in values:
            producer.produce(topic, value, key, partition=0, on_delivery=note)
        producer.list_topics(topic)
        assert producer.flush(BROKER_SECONDS) == 0
        return results

    def transaction(self, values):
        producer = self.producer({"transactional.id": values, "compression.type": "zstd"})
        producer.list_topics()
        producer.init_transactions(BROKER_SECONDS)
        producer.begin_transaction()
        self.write(values, producer=producer)
        return producer

    def consumer(self, group):
        more = {"enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        return Consumer({**self.client, **more, "group.id": group, "auto.offset.reset": "earliest"})

    def read(self, topic="t", group="nobody"):
        with contextlib.closing(self.consumer(group)) as consumer:
            consumer.list_topics(topic)
            consumer.assign([TopicPartition(topic, 0)])
            found = []
            while not (message := consumer.poll(BROKER_SECONDS)).error():
                found.append((message.offset(), (message.value() or b"").decode(), message.timestamp()))
            return found

    def text(self, **where):
        return "".join(value for _, value, _ in self.read(**where))

    def commit(self, offset, group="g"):
        with contextlib.closing(self.consumer(group)) as consumer:
            commit_offsets(consumer, [TopicPartition("t", 0, offset)])

    def committed(self, group="g"):
        with contextlib.closing(self.consumer(group)) as consumer:
            return fetch_offsets(consumer, [TopicPartition("t", 0)])[0].offset


def mirrored(system):
    east, west = Site(system), Site(system)
    east.create()
    west.dmq(f"mirror create m --source {east.address} --topic t*")
    return east, west


def checksum(data):
    value = 0xFFFFFFFF
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return (value ^ 0xFFFFFFFF).to_bytes(4)


def restart_with(site, replacements):
    """Replaces texts in the metadata by others of the same length."""
    site.broker.stop()
    folder = site.data / "__cluster_metadata-0"
    for file in [*folder.glob("*.log"), *folder.glob("*.checkpoint")]:
        rest, written = file.read_bytes(), b""
        for old, new in replacements.items():
            rest = rest.replace(old.encode(), new.encode())
        while length := int.from_bytes(rest[8:12]):
            batch, rest = rest[: 12 + length], rest[12 + length :]
            written += batch[:17] + checksum(batch[21:]) + batch[21:]
        file.write_bytes(written + rest)
    site.start()
