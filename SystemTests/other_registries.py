"""A broker with a `_schemas` that another registry has written."""

import http.client
import json
from collections.abc import Iterable, Sequence
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from commands import dmq
from harness import System
from scripts.waiting import PATIENCE_SECONDS


def call(address: str, line: str, body: object = None) -> Any:
    """The parsed response to a line such as `GET /subjects`."""
    connection = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)
    try:
        method, path = line.split()
        headers = {"Content-Type": "application/json", "Accept": "*/*"}
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        return json.load(connection.getresponse())
    finally:
        connection.close()


def version(subject: str, number: int, schema_id: int, text: str, kind: str = "", **key: int) -> list[Any]:
    """A key and a value. Redpanda adds `seq` and `node` to the key."""
    place = {"subject": subject, "version": number}
    value = place | {"id": schema_id, "schema": text, "deleted": False}
    return [{"keytype": "SCHEMA", **place, "magic": 1, **key}, value | ({"schemaType": kind} if kind else {})]


def level(subject: str | None, name: str, **key: int) -> list[Any]:
    return [{"keytype": "CONFIG", "subject": subject, "magic": 0, **key}, {"compatibilityLevel": name}]


class Node:
    def __init__(self, system: System, *records: Sequence[Any]) -> None:
        self.system = system
        self.broker = system.broker({"group.initial.rebalance.delay.ms": "0"})
        self.address = self.broker.address
        if records:
            self.run("topic create _schemas --partitions 1 -c cleanup.policy=compact")
            self.write("_schemas", records)

    def run(self, line: str, status: int = 0) -> str:
        return dmq(self.system, f"{line} -b {self.address}", status=status)

    def __call__(self, line: str, body: object = None) -> Any:
        return call(self.address, line, body)

    def register(self, subject: str, text: str, kind: str = "AVRO", ending: str = "/versions") -> Any:
        """The ID, or the error code."""
        answer = self(f"POST /subjects/{subject}{ending}", {"schemaType": kind, "schema": text})
        return answer.get("id") or answer["error_code"]

    def write(self, topic: str, records: Iterable[Sequence[Any]]) -> None:
        producer = Producer({"bootstrap.servers": self.address})
        for pair in records:
            key, value = (json.dumps(p, separators=(",", ":")) if isinstance(p, dict) else p for p in pair)
            producer.produce(topic, value, key, partition=0)
        assert producer.flush(PATIENCE_SECONDS) == 0

    def read(self, topic: str) -> list[tuple[Any, Any]]:
        settings = {"bootstrap.servers": self.address, "group.id": "readers", "fetch.wait.max.ms": 10}
        with Consumer(settings | {"enable.auto.commit": False}) as consumer:
            start = TopicPartition(topic, 0, 0)
            count = consumer.get_watermark_offsets(start, PATIENCE_SECONDS)[1]
            consumer.assign([start])
            return [(record.key(), record.value()) for record in consumer.consume(count, PATIENCE_SECONDS)]
