"""An idempotent producer that writes numbered records in the background, and a check of these."""

import itertools
import threading
import time
from collections.abc import Mapping
from types import TracebackType
from typing import Any, Self

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from scripts.waiting import wait_for

# This limit only ends what hangs.
SECONDS = 600


class CheckedTraffic:
    """Writes from the beginning of a `with` block to its end, and then checks the records.

    `client` has the properties of librdkafka that reach the cluster. The topic must exist, and be new.
    """

    def __init__(self, client: Mapping[str, object], topic: str, rate: int = 20, size: int = 100) -> None:
        self._client = {"log_level": 0, **client}
        self._topic, self._rate, self._size = topic, rate, size
        # The partitions and offsets of acknowledged records, by their numbers.
        self._acknowledged: dict[int, tuple[int, int]] = {}
        self._errors: list[str] = []
        self._is_ending = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        self.wait_for_progress()
        return self

    def __exit__(self, kind: object, error: object, trace: TracebackType | None) -> None:
        self._is_ending.set()
        if error is None:
            self._thread.join()
            self._check()

    @property
    def count(self) -> int:
        """The number of acknowledged records."""
        return len(self._acknowledged)

    def wait_for_progress(self, count: int = 40) -> None:
        wanted = self.count + count
        wait_for(f"{count} more records", lambda: self._errors or self.count >= wanted, SECONDS)
        assert not self._errors

    def _note(self, error: object, record: Any) -> None:
        if error:
            self._errors.append(str(error))
        else:
            self._acknowledged[int(record.key())] = (record.partition(), record.offset())

    def _write(self) -> None:
        # Without a time-out, each record must be acknowledged in the end.
        producer = Producer({**self._client, "enable.idempotence": True, "message.timeout.ms": 0})
        start = time.monotonic()
        for number in itertools.count():
            while len(producer) > 2 * self._rate or time.monotonic() < start + number / self._rate:
                producer.poll(0.02)
                # The time of an outage is not made up for.
                start = max(start, time.monotonic() - 1 - number / self._rate)
                if self._is_ending.is_set():
                    break
            if self._is_ending.is_set():
                break
            producer.produce(self._topic, self._value(number), str(number), on_delivery=self._note)
        if unsent := producer.flush(SECONDS):
            self._errors.append(f"{unsent} records were never acknowledged")

    def _value(self, number: int) -> bytes:
        return (b"%d " % number * self._size)[: self._size]

    def _check(self) -> None:
        assert not self._errors
        consumer = Consumer({**self._client, "group.id": "unused", "enable.partition.eof": True})
        unread = {partition for partition, _ in self._acknowledged.values()}
        consumer.assign([TopicPartition(self._topic, number, OFFSET_BEGINNING) for number in unread])
        stored: dict[int, tuple[int, int]] = {}

        def has_read_all() -> bool:
            for record in consumer.consume(1000, 1):
                if not record.error():
                    number = int(record.key())
                    assert number not in stored and record.value() == self._value(number)
                    stored[number] = (record.partition(), record.offset())
                elif record.error().code() == KafkaError._PARTITION_EOF:
                    unread.discard(record.partition())
            return not unread

        wait_for("the end of each partition", has_read_all, SECONDS, pause=0)
        consumer.close()
        assert stored == self._acknowledged
        print(f"{self.count} acknowledged records of {self._topic} are stored once, at their offsets")
