"""librdkafka's clients in the background, whose records have numbers that show loss and disorder."""

import threading
import time
from collections import defaultdict
from collections.abc import Mapping
from typing import Any, Self

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from scripts.waiting import PATIENCE_SECONDS, wait_for

RECORD_BYTES = 1024


class Background:
    """Repeats `step` until the end of its `with` block."""

    def __init__(self) -> None:
        self.errors: list[object] = []
        self._is_stopping = False
        self._thread = threading.Thread(target=self._run, daemon=True)

    def step(self) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """Runs after a block that has not failed."""

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self._is_stopping = True
        self._thread.join()
        if not failure:
            self.finish()
        assert not self.errors, self.errors[:3]

    def _run(self) -> None:
        try:
            while not self._is_stopping:
                self.step()
        except Exception as error:
            self.errors.append(error)


class Writer(Background):
    """Writes `rate` records a second, each with its number as the key. All must be acknowledged."""

    def __init__(self, settings: Mapping[str, Any], topic: str, rate: int, size: int = RECORD_BYTES) -> None:
        super().__init__()
        self.topic, self.rate, self.size = topic, rate, size
        self.count = 0
        # For each acknowledged record, the seconds since it was due.
        self.latencies: list[float] = []
        self._value = bytes(size)
        self._began = 0.0
        self._producer = Producer({"enable.idempotence": True, "log_level": 0, **settings})
        self._producer.list_topics(topic, PATIENCE_SECONDS)

    @property
    def acknowledged_bytes(self) -> int:
        return len(self.latencies) * self.size

    def advance(self) -> None:
        """Waits until more records are acknowledged than have been written so far."""
        count = self.count
        wait_for("acknowledgements", lambda: len(self.latencies) > count or self.errors, pause=0.02)

    def step(self) -> None:
        self._began = self._began or time.monotonic()
        due = (time.monotonic() - self._began) * self.rate
        try:
            while self.count <= due:
                self._producer.produce(self.topic, self._value, b"%d" % self.count, on_delivery=self._note)
                self.count += 1
        except BufferError:
            pass
        self._producer.poll(0.002)

    def finish(self) -> None:
        assert self._producer.flush(PATIENCE_SECONDS) == 0

    def _note(self, error: object, record: Any) -> None:
        if error:
            self.errors.append(error)
        else:
            self.latencies.append(time.monotonic() - self._began - int(record.key()) / self.rate)


class Reader(Background):
    """Reads all partitions of a topic from their beginning."""

    def __init__(self, settings: Mapping[str, Any], topic: str) -> None:
        super().__init__()
        self._numbers: dict[int, list[int]] = defaultdict(list)
        self._seen: set[int] = set()
        own = {"group.id": "none", "enable.auto.commit": False, "check.crcs": True, "log_level": 0}
        self._consumer = Consumer({**own, **settings})
        partitions = wait_for(
            "the topic", lambda: self._consumer.list_topics(topic, PATIENCE_SECONDS).topics[topic].partitions
        )
        self._consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in partitions])

    def step(self) -> None:
        for record in self._consumer.consume(1000, 0.05):
            assert not record.error(), record.error()
            self._numbers[record.partition()].append(int(record.key()))
            self._seen.add(int(record.key()))

    def finish(self) -> None:
        self._consumer.close()

    def wait_for_count(self, count: int) -> None:
        wait_for(f"{count} different records", lambda: len(self._seen) >= count or self.errors, pause=0.02)

    def expect_in_order(self, count: int) -> None:
        """Each of the first `count` numbers must come once, and they must rise within each partition."""
        self.wait_for_count(count)
        assert sorted(sum(self._numbers.values(), [])) == list(range(count)), "records are lost or repeated"
        assert all(numbers == sorted(numbers) for numbers in self._numbers.values()), "records are reordered"
