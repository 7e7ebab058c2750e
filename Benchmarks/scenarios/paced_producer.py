"""Writes keyed records of 1 KiB at a fixed rate, with a client at its defaults. For `tools/bench producers`.

Prints "begun" when its clock starts. The last line has, for each acknowledged record, the seconds at which it
was due and at which it was acknowledged. SystemTests/java/Load.java does the same.
"""

import argparse
import asyncio
import json
import os
import time
from collections.abc import Iterator
from typing import Any

VALUE = bytes(1024)


class Pace:
    def __init__(self, rate: int, seconds: float) -> None:
        self.rate, self.seconds = rate, seconds
        self.times: list[tuple[float, float]] = []
        self._count = 0
        self._began = time.monotonic()
        print("begun", flush=True)

    def passed(self) -> float:
        return time.monotonic() - self._began

    def is_running(self) -> bool:
        return self.passed() < self.seconds

    def due(self) -> Iterator[int]:
        """The numbers of the records that are due now."""
        end = self.passed() * self.rate
        while self._count < end and self.is_running():
            self._count += 1
            yield self._count - 1

    def note(self, number: int, error: object = None) -> None:
        if error:
            print(error, flush=True)
            os._exit(1)
        self.times.append((number / self.rate, self.passed()))

    def finish(self) -> None:
        """Does not wait for the backlog of a producer that has fallen behind."""
        print(json.dumps(list(self.times)), flush=True)
        os._exit(0)


def librdkafka(options: argparse.Namespace) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": options.bootstrap})
    producer.list_topics(options.topic)
    pace = Pace(options.rate, options.seconds)

    def note(error: object, record: Any) -> None:
        pace.note(int(record.key()), error)

    while pace.is_running():
        for number in pace.due():
            producer.produce(options.topic, VALUE, b"%d" % number, on_delivery=note)
        producer.poll(0.002)
    pace.finish()


def kafka_python(options: argparse.Namespace) -> None:
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=options.bootstrap.split(","))
    producer.partitions_for(options.topic)
    pace = Pace(options.rate, options.seconds)
    while pace.is_running():
        for number in pace.due():
            sent = producer.send(options.topic, VALUE, b"%d" % number)
            sent.add_callback(lambda _, number=number: pace.note(number))
            sent.add_errback(pace.note, number)
        time.sleep(0.002)
    pace.finish()


async def aiokafka(options: argparse.Namespace) -> None:
    from aiokafka import AIOKafkaProducer

    producer = AIOKafkaProducer(bootstrap_servers=options.bootstrap.split(","))
    await producer.start()
    await producer.partitions_for(options.topic)
    pace = Pace(options.rate, options.seconds)
    while pace.is_running():
        for number in pace.due():
            sent = await producer.send(options.topic, VALUE, b"%d" % number)
            sent.add_done_callback(lambda done, number=number: pace.note(number, done.exception()))
        await asyncio.sleep(0.002)
    pace.finish()


CLIENTS: dict[str, Any] = {
    "librdkafka": librdkafka,
    "kafka-python": kafka_python,
    "aiokafka": lambda options: asyncio.run(aiokafka(options)),
}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("client", choices=CLIENTS)
    parser.add_argument("bootstrap")
    parser.add_argument("topic")
    parser.add_argument("rate", type=int)
    parser.add_argument("seconds", type=float)
    arguments = parser.parse_args()
    CLIENTS[arguments.client](arguments)
