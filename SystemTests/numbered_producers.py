"""Idempotent and transactional producers that write numbered records until a file appears, and their check.

    numbered_producers.py SERVERS TOPIC NAME idempotent|transactional FILE

The program uses librdkafka, and java/Numbered.java does the same with Java's client. A value is the name and
a number. Each line of the output is an outcome: "stored FIRST END" or "aborted FIRST END" for a range of
numbers, "abortable ERROR" before a transaction is aborted for an error, "refused ERROR" and "fatal ERROR".
"""

import itertools
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

from harness import System
from kafka_installation import JAVA_OPTIONS, java_class_path
from scripts.waiting import PATIENCE_SECONDS, wait_for

# Longer than the clients linger, so that each record is a batch, and five are soon in flight.
RECORD_SECONDS = 0.012
# Consecutive records share a key, so that the batches in flight are for one partition.
RECORDS_PER_KEY, KEYS = 8, 31
# Of each three runs of this length, one has timestamps that are older than producer.id.expiration.ms.
RECORDS_PER_AGE, OLD_MILLISECONDS = 200, 2 * 86_400_000
RECORDS_PER_TRANSACTION = 24
# Where all brokers are down, librdkafka 2.16 gives up the connection for which its requests to a coordinator
# wait (its issue 5511).
LIBRDKAFKA = {"metadata.recovery.strategy": "none"}
JAVA = ["delivery.timeout.ms=300000"]
KINDS = ("idempotent", "transactional")


class NumberedProducer:
    """A running producer, and what it has printed so far."""

    def __init__(self, system: System, library: str, kind: str, servers: str, topic: str) -> None:
        self.name = f"{library}-{kind}"
        self.stored: set[int] = set()
        self.aborted: set[int] = set()
        self.errors: dict[str, list[str]] = {"abortable": [], "refused": [], "fatal": []}
        self._end = system.new_path("end")
        arguments = [topic, self.name, kind, self._end]
        if library == "java":
            file = system.new_path("client.properties")
            file.write_text("\n".join([f"bootstrap.servers={servers}", *JAVA]))
            command = [
                "java",
                *JAVA_OPTIONS,
                "-cp",
                java_class_path(),
                "Scenario",
                file,
                "numbered",
                *arguments,
            ]
        else:
            command = [sys.executable, "-B", __file__, servers, *arguments]
        self._process, self._log = system.start(self.name, *command)
        self._position = 0

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def count(self) -> int:
        """Reads the new outcomes, and returns the number of stored records."""
        with self._log.open("rb") as file:
            file.seek(self._position)
            lines, newline, _ = file.read().rpartition(b"\n")
        self._position += len(lines + newline)
        for line in lines.decode(errors="replace").splitlines():
            outcome, _, rest = line.partition(" ")
            if outcome in self.errors:
                self.errors[outcome].append(rest)
            elif outcome in ("stored", "aborted"):
                getattr(self, outcome).update(range(*map(int, rest.split())))
        return len(self.stored)

    def finish(self) -> None:
        self._end.touch()
        status = self._process.wait(PATIENCE_SECONDS)
        self.count()
        if status != 0 and not self.errors["fatal"]:
            self.errors["fatal"].append(f"exit status {status}")

    def faults(self, partitions: Iterable[list[int]]) -> dict[str, list[Any]]:
        """Compares the outcomes with the numbers that a reader has found in each partition."""
        lists = list(partitions)
        found = Counter(itertools.chain(*lists))
        firsts = [list(dict.fromkeys(numbers)) for numbers in lists]
        faults: dict[str, list[Any]] = {
            "fatal": self.errors["fatal"],
            "refused": self.errors["refused"],
            "lost": sorted(self.stored - found.keys()),
            "repeated": sorted(number for number, count in found.items() if count > 1),
            "reordered": [
                pair for numbers in firsts for pair in itertools.pairwise(numbers) if pair[0] > pair[1]
            ],
            "aborted, but visible": sorted(self.aborted & found.keys()),
        }
        return {name: instances for name, instances in faults.items() if instances}


def advance(producers: Iterable[NumberedProducer]) -> None:
    """Waits until each producer has stored some further records, or has ended."""

    def has_reached(producer: NumberedProducer, goal: int) -> bool:
        return producer.count() >= goal or not producer.is_running

    for producer, goal in [(one, one.count() + RECORDS_PER_KEY) for one in producers]:
        wait_for(f"records of {producer.name}", partial(has_reached, producer, goal), pause=0.05)


def read_numbers(servers: str, topic: str) -> dict[str, dict[int, list[int]]]:
    """The committed numbers of each producer and partition, in the order of the log."""
    own = {"group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True}
    consumer = Consumer({"bootstrap.servers": servers, "log_level": 0, **own})
    left = set(consumer.list_topics(topic, PATIENCE_SECONDS).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in left])
    found: dict[str, dict[int, list[int]]] = defaultdict(lambda: defaultdict(list))
    while left:
        record = consumer.poll(PATIENCE_SECONDS)
        assert record is not None, f"partitions {left} do not end"
        if error := record.error():
            assert error.code() == KafkaError._PARTITION_EOF, error
            left.discard(record.partition())
        else:
            name, number = record.value().decode().split()
            found[name][record.partition()].append(int(number))
    consumer.close()
    return found


def expect_once_and_in_order(producers: list[NumberedProducer], servers: str, topic: str) -> None:
    """Ends the producers, prints their figures, and fails for any fault."""
    for producer in producers:
        producer.finish()
    # A commit returns before the partitions have its markers.
    deadline = time.monotonic() + 30
    while True:
        found = read_numbers(servers, topic)
        faults = {one.name: one.faults(found[one.name].values()) for one in producers}
        if time.monotonic() > deadline or not any("lost" in own for own in faults.values()):
            break
        time.sleep(1)
    for one in producers:
        errors = {name: dict(Counter(texts).most_common(3)) for name, texts in one.errors.items() if texts}
        print(f"{one.name}: {len(one.stored)} stored, {len(one.aborted)} aborted, errors: {errors or 'none'}")
    lines = [
        f"{name}: {len(instances)} {fault}, first {instances[:3]}"
        for name, own in faults.items()
        for fault, instances in own.items()
    ]
    assert not lines, "\n".join(lines)


def send(producer: Any, topic: str, name: str, number: int, **options: object) -> None:
    age = OLD_MILLISECONDS if number // RECORDS_PER_AGE % 3 == 1 else 0
    key, timestamp = str(number // RECORDS_PER_KEY % KEYS), int(time.time() * 1000) - age
    producer.produce(topic, f"{name} {number}", key, timestamp=timestamp, **options)
    time.sleep(RECORD_SECONDS)
    producer.poll(0)


def write_idempotently(producer: Any, topic: str, name: str, end: Path) -> None:
    def settle(number: int, error: object, _: object) -> None:
        print(f"refused {error}" if error else f"stored {number} {number + 1}")

    for number in itertools.takewhile(lambda _: not end.exists(), itertools.count()):
        send(producer, topic, name, number, on_delivery=partial(settle, number))
    producer.flush()


def repeat(call: Callable[[float], None]) -> None:
    while True:
        try:
            return call(PATIENCE_SECONDS)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def write_transactions(producer: Any, topic: str, name: str, end: Path) -> None:
    """Every fourth transaction is aborted, after its records are in the log."""
    repeat(producer.init_transactions)
    for index in itertools.takewhile(lambda _: not end.exists(), itertools.count()):
        numbers = range(index * RECORDS_PER_TRANSACTION, (index + 1) * RECORDS_PER_TRANSACTION)
        outcome = "aborted"
        producer.begin_transaction()
        try:
            for number in numbers:
                send(producer, topic, name, number)
            producer.flush()
            if index % 4 != 3:
                repeat(producer.commit_transaction)
                outcome = "stored"
        except KafkaException as error:
            # After a fatal error the abort fails too.
            print(f"abortable {error.args[0].str()}")
        if outcome == "aborted":
            repeat(producer.abort_transaction)
        print(outcome, numbers.start, numbers.stop)


def main(servers: str, topic: str, name: str, kind: str, end: str) -> None:
    own = {"transactional.id": name} if kind == "transactional" else {"enable.idempotence": "true"}
    producer = Producer({"bootstrap.servers": servers, "log_level": 2, **own, **LIBRDKAFKA})
    try:
        (write_transactions if kind == "transactional" else write_idempotently)(
            producer, topic, name, Path(end)
        )
    except KafkaException as error:
        sys.exit(f"fatal {error.args[0].str()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
