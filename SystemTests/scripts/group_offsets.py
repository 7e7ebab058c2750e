"""Reads and commits the offsets of a group whose coordinator may be starting or moving.

Kafka's Java client repeats these requests by itself. librdkafka leaves that to its caller.
"""

import time
from collections.abc import Callable
from typing import TypeVar

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

_PATIENCE_SECONDS = 60
_COORDINATOR_ERRORS = (
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
)

Answer = TypeVar("Answer")


def ask_coordinator(request: Callable[[], Answer], seconds: float = _PATIENCE_SECONDS) -> Answer:
    deadline = time.monotonic() + seconds
    while True:
        try:
            return request()
        except KafkaException as error:
            if error.args[0].code() not in _COORDINATOR_ERRORS or time.monotonic() > deadline:
                raise
        time.sleep(0.05)


def fetch_offsets(
    consumer: Consumer, places: list[TopicPartition], seconds: float = _PATIENCE_SECONDS
) -> list[TopicPartition]:
    return list(ask_coordinator(lambda: consumer.committed(places, seconds), seconds))


def commit_offsets(consumer: Consumer, places: list[TopicPartition]) -> None:
    ask_coordinator(lambda: consumer.commit(offsets=places, asynchronous=False))
