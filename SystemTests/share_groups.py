"""A queue as confluent-kafka's clients see it, for the tests of share groups."""

from collections.abc import Iterable, Mapping
from typing import Any

from confluent_kafka import AcknowledgeType, Message, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from scripts.waiting import wait_for

PATIENCE_SECONDS = 90
POLL_SECONDS = 0.1

Settings = Mapping[str, Any]


def attempts(records: Iterable[Message]) -> list[tuple[int | None, int | None]]:
    """The offset and the delivery count of each record."""
    return [(record.offset(), record.delivery_count()) for record in records]


class Member:
    """A share consumer that acknowledges explicitly."""

    def __init__(self, topic: str, settings: Settings) -> None:
        own = {"share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 100}
        self.consumer = ShareConsumer({**own, **settings})
        self.consumer.subscribe([topic])

    def poll(self) -> list[Message]:
        records = list(self.consumer.poll(POLL_SECONDS))
        assert not [record.error() for record in records if record.error()]
        return records

    def receive(self) -> list[Message]:
        """The records of the next response that has any."""
        return wait_for("records", self.poll, PATIENCE_SECONDS, pause=0)

    def settle(self, records: list[Message], verdicts: Settings | None = None) -> list[int]:
        """Accepts each record unless `verdicts` has its value. Returns the broker's error codes."""
        for record in records:
            value = (record.value() or b"").decode()
            self.consumer.acknowledge(record, (verdicts or {}).get(value, AcknowledgeType.ACCEPT))
        errors = self.consumer.commit_sync(PATIENCE_SECONDS).values()
        return [error.args[0].code() for error in errors if error]

    def work(self, count: int, verdicts: Settings | None = None) -> list[Message]:
        """Receives and settles at least `count` records."""
        done: list[Message] = []
        while len(done) < count:
            records = self.receive()
            assert self.settle(records, verdicts) == []
            done += records
        return done


class Queue:
    """A topic, and a share group of the same name that begins at its first record."""

    def __init__(self, name: str, client: Settings) -> None:
        self.name = name
        self.client = {**client, "reconnect.backoff.max.ms": 200}
        self.admin = AdminClient(self.client)
        self._members: list[Member] = []

    def create(self, group: Settings, topic: Settings, partitions: int) -> None:
        settings = {"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": 60_000, **group}
        entries = [
            ConfigEntry(name, str(value), incremental_operation=AlterConfigOpType.SET)
            for name, value in settings.items()
        ]
        resource = ConfigResource(ConfigResource.Type.GROUP, self.name, incremental_configs=entries)
        self.admin.incremental_alter_configs([resource])[resource].result(PATIENCE_SECONDS)
        new = NewTopic(self.name, partitions, config=dict(topic))
        self.admin.create_topics([new])[self.name].result(PATIENCE_SECONDS)

    def producer(self, settings: Settings | None = None) -> Producer:
        """Sends only full batches until it is flushed."""
        producer = Producer({**self.client, "linger.ms": 30_000, **(settings or {})})
        producer.list_topics(self.name, PATIENCE_SECONDS)
        return producer

    def send(self, values: Iterable[object], producer: Producer | None = None, **fields: Any) -> None:
        """Writes one batch. The first character of each value is its key."""
        producer = self.producer() if producer is None else producer
        errors: list[object] = []
        for value in map(str, values):
            producer.produce(
                self.name, value, value[0], on_delivery=lambda error, _: errors.append(error), **fields
            )
        assert producer.flush(PATIENCE_SECONDS) == 0
        assert not any(errors)

    def member(self, settings: Settings | None = None) -> Member:
        self._members.append(Member(self.name, {**self.client, "group.id": self.name, **(settings or {})}))
        return self._members[-1]

    def close_members(self) -> None:
        while self._members:
            self._members.pop().consumer.close()
